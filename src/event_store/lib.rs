//! The event store: the command log and the event log, which are memory-mapped, append-only, and
//! read by many.
//!
//! Each log has one [`Writer`], which appends frames and moves the commit position. Any number of
//! [`Reader`]s, in this or in other processes, see the frames before the commit position. The store
//! does not decide what is committed or when it becomes durable, and does not interpret records.
//!
//! | module | subject |
//! |---|---|
//! | `writer`, `reader` | append, commit and read frames: every order passes here |
//! | `indexed` | the writer of a cluster's command log, which finds frames by index |
//! | `log` | the mapped segments that writer and readers share, from preparation to retirement |
//! | `journal` | makes commands durable before their commit |
//! | `durability` | writes hot segments to the disk, and syncs them |
//! | `examination` | whether a stopped node's files have all confirmed commands |
//! | `integrity` | finds the end of a log; checks and repairs |
//! | `node_state` | control file, identity and snapshots |
//! | `copies` | copies of a log on other nodes and in the archive |
//! | `following` | cursors, digests and freshness for programs that follow the logs |
//! | `records` | fields of records and joined trades, for tools and services |
//!
//! ```no_run
//! use std::path::Path;
//!
//! use rialto_event_store::{LogKind, Options, Writer};
//! use rialto_protocol::types::{Cause, FrameKind, Line, Nanos};
//!
//! # fn main() -> Result<(), rialto_event_store::StoreError> {
//! let options = Options::new(LogKind::Commands, 64 << 20);
//! let (mut writer, recovered) = Writer::open(Path::new("/dev/shm/rialto/commands"), options)?;
//! let mut reader = writer.reader();
//!
//! let mut record = Line::ZERO;
//! record.0[1] = 1;
//! let cause = Cause { index: recovered.chain.index + 1, term: 1, time: Nanos(1) };
//! let header = writer.seal(FrameKind::Normal, cause, 1, &[record])?;
//! assert!(reader.next_frame()?.is_none());
//! writer.commit(writer.chain().end);
//! let frame = reader.next_frame()?.expect("it is committed");
//! assert_eq!(frame.header, &header);
//! # Ok(())
//! # }
//! ```
//!
//! See `docs/reference/formats/log.md`.

mod copies;
mod durability;
mod error;
mod examination;
mod following;
mod indexed;
mod integrity;
mod journal;
mod log;
mod node_state;
mod reader;
mod records;
mod writer;

pub use copies::columns::ColumnWriter;
pub use copies::copy::{LogCopy, LogRange, OpenRange};
pub use copies::manifest;
pub use copies::stream::{FrameStream, Frames};
pub use copies::walk::{Cause, Causes, LogWalk, Passed, WalkError, WalkStart};
pub use durability::left_behind::write_out;
pub use durability::rewriting::write_again;
pub use durability::syncing::{HotStatistics, Watermark, sync_committed};
pub use error::{Damage, StoreError};
pub use examination::{Examination, Finding, StoppedLog, examine, has_kept_memory};
pub use following::cursor::{Cursor, Place};
pub use following::digest::Digests;
pub use following::node_counters::NodeCounters;
pub use following::tail::{LogTail, Stall, TailState};
pub use following::{checkpoint, freshness};
pub use indexed::IndexedWriter;
pub use integrity::frame_check::FrameCheck;
pub use integrity::recovery::{CHECKED_AGAIN_BYTES, Landmark, Recovered, Torn, is_blank_log};
pub use integrity::recovery::{may_continue, sound_end};
pub use integrity::repair::{Repair, RepairError, RepairedRange, repair};
pub use integrity::survey::{Known, SegmentSurvey, Survey, survey, survey_knowing};
pub use integrity::{damage, scrub};
pub use journal::{
    JOURNAL_FILE, Journal, JournalFault, JournalId, JournalMonitor, JournalOptions,
    JournalStatistics, JournaledEnd, journal_bytes,
};
pub use log::beginning::beginning_of;
pub use log::retirement::{Retention, Retirement};
pub use log::segment::{LogKind, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN};
pub use node_state::control::FailedSyncs;
pub use node_state::control::{Control, ControlError, ControlFile, MEMBERS_MAX, MemberRecord};
pub use node_state::identity::{ExchangeId, Identity};
pub use node_state::snapshots::{SNAPSHOTS_KEPT, SnapshotFileError, SnapshotMark, Snapshots};
pub use reader::{Frame, LogRecord, Reader, Records};
pub use records::limits::venue_limits;
pub use records::{difference, fields, trades};
pub use rialto_runtime::sys::log_memory::HotPlace;
pub use rialto_runtime::sys::log_positions::WriterState;
pub use writer::{Durability, Options, Writer, check_space};

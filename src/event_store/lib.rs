//! The event store: the command log and the event log, which are memory-mapped, append-only, and
//! read by many.
//!
//! Each log has one [`Writer`], which appends frames and moves the commit position. Any number of
//! [`Reader`]s, in this or in other processes, see the frames before the commit position. The store
//! does not decide what is committed or when it becomes durable, and does not interpret records.
//!
//! An inner crate of Rialto: only what the crate `rialto` re-exports is promised to stay.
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

mod background;
mod beginning;
#[doc(hidden)]
pub mod checkpoint;
mod columns;
mod control;
mod copy;
mod cursor;
#[doc(hidden)]
pub mod damage;
#[doc(hidden)]
pub mod difference;
mod digest;
mod error;
#[doc(hidden)]
pub mod fields;
mod frame_check;
#[doc(hidden)]
pub mod freshness;
mod identity;
mod index;
mod indexed;
mod limits;
mod loading;
mod log;
#[doc(hidden)]
pub mod manifest;
mod node_counters;
mod pace;
mod preparer;
mod reader;
mod record_starts;
mod recovery;
mod repair;
mod retirement;
mod rewriting;
#[doc(hidden)]
pub mod scrub;
mod segment;
mod snapshots;
mod stream;
mod survey;
mod syncer;
mod tail;
#[doc(hidden)]
pub mod trades;
mod walk;
mod writer;

pub use background::{BackgroundSync, Watermark};
#[doc(hidden)]
pub use beginning::beginning_of;
#[doc(hidden)]
pub use columns::ColumnWriter;
#[doc(hidden)]
pub use control::FailedSyncs;
pub use control::{Control, ControlError, ControlFile, MEMBERS_MAX, MemberRecord};
pub use copy::{LogCopy, LogRange, OpenRange};
#[doc(hidden)]
pub use cursor::{Cursor, Place};
#[doc(hidden)]
pub use digest::Digests;
pub use error::{Damage, StoreError};
#[doc(hidden)]
pub use frame_check::FrameCheck;
#[doc(hidden)]
pub use identity::{ExchangeId, Identity};
pub use indexed::IndexedWriter;
pub use limits::venue_limits;
#[doc(hidden)]
pub use node_counters::NodeCounters;
pub use reader::{Frame, LogRecord, Reader, Records};
pub use recovery::{CHECKED_AGAIN_BYTES, Landmark, Recovered, Torn, is_blank_log};
#[doc(hidden)]
pub use recovery::{may_continue, sound_end};
pub use repair::{Mended, Repair, RepairError, repair};
pub use retirement::{Retention, Retirement};
#[doc(hidden)]
pub use rewriting::{sync_committed, write_again};
pub use rialto_runtime::sys::log_positions::WriterState;
pub use segment::{LogKind, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN};
pub use snapshots::{SNAPSHOTS_KEPT, SnapshotFileError, SnapshotMark, Snapshots};
pub use stream::{FrameStream, Frames};
pub use survey::{Known, SegmentSurvey, Survey, survey, survey_knowing};
pub use syncer::Syncer;
#[doc(hidden)]
pub use tail::{LogTail, Stall, TailState};
pub use walk::{Cause, Causes, LogWalk, Passed, WalkError, WalkStart};
pub use writer::{Durability, Options, Writer, check_space};

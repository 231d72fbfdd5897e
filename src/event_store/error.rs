//! Errors of opening, extending and reading a log.
//!
//! Each message says what is wrong, where, and how to repair it. Participants never get these
//! messages.
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

use std::io;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{FrameError, Position};
use rialto_runtime::sys::disk::file;

use crate::JournalFault;
use crate::log::segment::{LogKind, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN};

/// The remedy for a node's file that is missing, damaged, or not of the same moment as the others.
pub(crate) const PUT_BACK_OR_ACCEPT: &str = "Nothing was changed. Put back the files as the node \
    has last written them; an earlier copy will not do. Otherwise start once with `rialto run \
    --new-incarnation`. A host of a cluster then gets the log from the others. A lone node may \
    lose its last confirmed orders, cancels all open ones, and begins a new session. It also loses \
    all orders after the first damaged frame, so first run `rialto log verify` with the directory \
    of the command log";

/// Why a log cannot be opened, extended or read.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The operating system refused.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The failed action.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A sync failed. The written data may be only in memory, and not on the disk.
    #[error(
        "{}: the disk did not take what was written ({source}), so it may be only in memory: make \
         room on the disk or repair it, and restart the node before the file system is unmounted \
         or the machine stops",
        path.display()
    )]
    Unsynced {
        /// The segment or the journal.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The file system has too little space for the next segment.
    #[error(
        "{}: {need} bytes needed, {free} free; make room on this file system, or choose a smaller \
         segment size for a new log", path.display()
    )]
    NoSpace {
        /// The file or directory that needs it.
        path: PathBuf,
        /// Bytes needed.
        need: u64,
        /// Bytes free.
        free: u64,
    },
    /// Another process has the log open.
    #[error(
        "{}: another process has this log open, or reads it while no node runs; stop that process \
         first (`fuser -v` shows it)", path.display()
    )]
    Locked {
        /// The log's directory.
        path: PathBuf,
    },
    /// The segment size is not possible.
    #[error(
        "segment size of {bytes} bytes: must be a power of two from {SEGMENT_BYTES_MIN} to \
         {SEGMENT_BYTES_MAX}"
    )]
    SegmentSizeRange {
        /// The size asked for.
        bytes: u64,
    },
    /// The log has another segment size than configured.
    #[error(
        "{}: the log has segments of {found} bytes, but {wanted} are configured; the size of an \
         existing log cannot change, so configure {found}", path.display()
    )]
    SegmentSize {
        /// The first segment.
        path: PathBuf,
        /// The segment size of the log.
        found: u64,
        /// The configured size.
        wanted: u64,
    },
    /// The directory has the other kind of log.
    #[error(
        "{}: this is a log of {found}, not of {wanted}; is the directory right?", path.display()
    )]
    Kind {
        /// The first segment.
        path: PathBuf,
        /// The log's kind.
        found: LogKind,
        /// The expected kind.
        wanted: LogKind,
    },
    /// A later version of Rialto wrote the log.
    #[error(
        "{}: the log has format version {found}, but this program reads version \
         {reads}", path.display()
    )]
    Version {
        /// The segment.
        path: PathBuf,
        /// The format version of the segment.
        found: u16,
        /// The format version of this program.
        reads: u16,
    },
    /// The directory has no log.
    #[error("{}: no log here (no segment file)", path.display())]
    NoLog {
        /// The directory.
        path: PathBuf,
    },
    /// No segment has a valid header, so the size of the segments is unknown.
    #[error(
        "{}: no segment has a valid header, so their contents are unknown; repair the log with \
         `rialto log repair --from` a copy", path.display()
    )]
    NoFormat {
        /// The directory.
        path: PathBuf,
    },
    /// Data that the log had is damaged or missing. Nothing was removed.
    #[error(
        "{}: the frame at position {position}, after index {index} and before sequence {sequence}, \
         is damaged: {damage}; the log was not changed; repair it with `rialto log repair --from` \
         a copy that has this frame", path.display()
    )]
    Damaged {
        /// The segment of the frame.
        path: PathBuf,
        /// The frame's position.
        position: Position,
        /// Index of the last sound frame before it.
        index: u64,
        /// The sequence of the damaged frame's first record.
        sequence: u64,
        /// The kind of damage.
        damage: Damage,
    },
    /// The page cache was lost, and the journal does not prove that the log is whole.
    #[error(
        "{}: the journal {fault}, and the last confirmed orders may have been only in it. \
         {PUT_BACK_OR_ACCEPT}", path.display()
    )]
    Journal {
        /// The journal.
        path: PathBuf,
        /// What is wrong with it.
        fault: JournalFault,
    },
    /// The name of a running node's journal no longer leads to the file that the node writes.
    #[error(
        "{}: the journal was removed or replaced while the node ran, so a power cut would have \
         lost confirmed orders. The node has stopped, and the segments have all of them: start it \
         again, and leave that file alone", path.display()
    )]
    JournalReplaced {
        /// The journal.
        path: PathBuf,
    },
    /// The hot segments of a running node have lost their names.
    #[error(
        "the hot segments of the log in {} were removed while the node ran, so other programs could \
         not read it. The node has stopped, and its files have the whole log: start it again. If \
         systemd's RemoveIPC has emptied /dev/shm at a logout, run the node as a system user, or \
         set logs.hot_directory to another tmpfs", path.display()
    )]
    HotRemoved {
        /// The log's directory.
        path: PathBuf,
    },
    /// The hot segments of a node that did not stop in order are gone, or belong to another copy.
    #[error(
        "the log in {} may lack its last frames, because its node did not stop in order and its \
         hot segments are gone: start the node first", path.display()
    )]
    HotLost {
        /// The log's directory.
        path: PathBuf,
    },
    /// The end of the log is only in the hot segments of a node that was killed.
    #[error(
        "the log in {} is on the disk only up to position {durable}, and its node has ended without \
         writing the rest: start the node", path.display()
    )]
    WriterDied {
        /// The log's directory.
        path: PathBuf,
        /// The log's durable position.
        durable: Position,
    },
    /// The command log is empty, but the control file says that it was durable.
    #[error(
        "the log in {} is empty, but according to the control file it was durable up to position \
         {durable}. Nothing was changed. Bring the directory back as the node has last written it. \
         Otherwise, if other hosts have the log, start once with --new-incarnation to fetch it. A \
         lone venue needs `rialto restore` with a backup, which undoes all later trades; a bare \
         node can give up all its data with --new-incarnation --market FILE", path.display()
    )]
    LogMissing {
        /// The log's directory.
        path: PathBuf,
        /// The position up to which it was durable.
        durable: Position,
    },
    /// There is a log, but its control file is missing.
    #[error(
        "there is a log in {}, but no control file {}. {PUT_BACK_OR_ACCEPT}",
        path.display(), control.display()
    )]
    ControlMissing {
        /// The log's directory.
        path: PathBuf,
        /// The control file.
        control: PathBuf,
    },
    /// The command log has frames of a later start or election than the control file knows.
    #[error(
        "{}: the control file is older than the log in {}, or they are not of the same node. \
         {PUT_BACK_OR_ACCEPT}", control.display(), path.display()
    )]
    OlderControl {
        /// The log's directory.
        path: PathBuf,
        /// The control file.
        control: PathBuf,
    },
    /// The journal and the control file were not written together.
    #[error(
        "the journal {} and the control file {} do not belong together: one is an earlier copy, or \
         of another node. If only the journal was replaced, and the node had stopped in order, \
         move the journal away, which loses nothing. {PUT_BACK_OR_ACCEPT}",
        path.display(), control.display()
    )]
    OtherJournal {
        /// The journal.
        path: PathBuf,
        /// The control file.
        control: PathBuf,
    },
    /// The event log has events whose commands the command log lacks.
    #[error(
        "the log in {} has events of commands that the log in {} and its journal lack: commands \
         were lost, or the logs are not of the same node. {PUT_BACK_OR_ACCEPT}",
        path.display(), commands.display()
    )]
    OtherEvents {
        /// The event log's directory.
        path: PathBuf,
        /// The command log's directory.
        commands: PathBuf,
    },
    /// A file has the name of a segment, but is none.
    #[error(
        "{}: this file is no segment of the log, although it is named like one: move it out of the \
         directory", path.display()
    )]
    Stray {
        /// The file.
        path: PathBuf,
    },
    /// The page cache was lost, and no node has copied the journal into the segments since.
    #[error(
        "{}: the machine went down, and the end of the log, up to position {end}, is only in this \
         journal: start the node, which copies it into the segments", path.display()
    )]
    OnlyInJournal {
        /// The journal.
        path: PathBuf,
        /// The end of the confirmed frames.
        end: Position,
    },
    /// A reader does not find a committed frame. The log is not changed.
    #[error(
        "{}: cannot read the frame at position {position}: {damage}; the log on {} is damaged, \
         unless it is an incomplete copy. If `rialto doctor` shows no repair, use `rialto \
         log repair`", path.display(), host_name()
    )]
    Unreadable {
        /// The segment of the frame.
        path: PathBuf,
        /// The frame's position.
        position: Position,
        /// The kind of damage.
        damage: Damage,
    },
    /// The requested position, or the next one of a reader that fell behind, was retired.
    #[error(
        "position {position} was retired: the log begins at position {first}; continue from \
         sequence {sequence}, and take earlier records from the archive"
    )]
    Retired {
        /// The requested position.
        position: Position,
        /// The beginning of the first segment that is kept.
        first: Position,
        /// The sequence of the first record there.
        sequence: u64,
    },
    /// No record has the requested sequence yet.
    #[error("no record has sequence {sequence}: the next one gets {next}")]
    NoSequence {
        /// The requested sequence.
        sequence: u64,
        /// The sequence that the next record will get.
        next: u64,
    },
    /// The file that records the beginning of the log is damaged.
    #[error(
        "{}: this file, which tells which segments were retired, is damaged: restore it from a \
         copy of this log",
        path.display()
    )]
    Beginning {
        /// The file.
        path: PathBuf,
    },
    /// The requested position is not committed.
    #[error("position {position} is not below the commit position {committed}")]
    NotCommitted {
        /// The requested position.
        position: Position,
        /// The commit position.
        committed: Position,
    },
    /// No record begins at the requested position.
    #[error("no record begins at position {position}")]
    NoRecord {
        /// The requested position.
        position: Position,
    },
}

/// The kinds of damage of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// The frame's bytes do not match its checksums.
    #[error("{0}")]
    Frame(#[from] FrameError),
    /// The frame is blank, although it was written or later frames exist.
    #[error("blank")]
    Blank,
    /// The header of the frame's segment is damaged, or belongs to another log.
    #[error("the segment's header is damaged")]
    SegmentHeader,
    /// The frame's segment does not exist.
    #[error("the segment is missing")]
    SegmentMissing,
    /// The segment's file ends before the end of the frame, or the disk cannot read a sector of it.
    #[error("the file is cut short, or has an unreadable sector")]
    Short,
    /// The frame has a higher index than the log should have: see
    /// [`Options::last_index`](crate::Options::last_index).
    #[error("it comes after the last valid index")]
    BehindLast,
    /// The journal's frame at this position does not continue the frames before it.
    #[error("the journal does not continue the segments, which may be of another node")]
    NotJournaled,
}

fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname");
    name.map_or_else(|_| "this host".to_owned(), |name| format!("host {}", name.trim()))
}

impl StoreError {
    /// For `map_err`: the operating system refused to `action` the file at `path`.
    #[doc(hidden)]
    pub fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }

    /// For `map_err`: a sync of the segment at `path` failed.
    pub(crate) fn unsynced(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Unsynced { path, source }
    }

    /// For `map_err`: the `need` bytes of the file at `path` could not be allocated.
    pub(crate) fn allocating(path: &Path, need: u64) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| {
            if !file::is_full(&source) {
                return Self::Io { action: "allocate", path, source };
            }
            let free = path.parent().and_then(|parent| file::free_bytes(parent).ok());
            Self::NoSpace { path, need, free: free.unwrap_or(0) }
        }
    }
}

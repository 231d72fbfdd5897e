//! Errors of `rialto log`.

use std::path::PathBuf;

use rialto_engine::CommandError;
use rialto_event_store::difference::Difference;
use rialto_event_store::{LogKind, fields};
use rialto_node::shadow::NoLimits;
use rialto_protocol::types::{FrameError, Position, RecordError};

/// Why a subcommand of `rialto log` failed, except for errors of the log itself.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The directory contains logs, but is not a log.
    #[error(
        "{path}: this directory contains logs but is not one: give its subdirectory commands or \
         events", path = .0.display()
    )]
    Parent(PathBuf),
    /// The log has no committed record.
    #[error("{path}: this log has no records yet", path = .0.display())]
    Empty(PathBuf),
    /// The payload of a frame does not have the frame's checksum.
    #[error(
       "{path}: the frame at position {position}, from sequence {sequence} on, is damaged: {why}; \
         none of it was used (run `rialto log verify` for details)", path = .path.display()
    )]
    Damaged {
        /// The log.
        path: PathBuf,
        /// Position of the frame.
        position: Position,
        /// Sequence of the frame's first record.
        sequence: u64,
        /// The defect of the frame.
        why: FrameError,
    },
    /// A frame has the right checksum, but a record in it is malformed.
    #[error(
       "{path}: the frame from sequence {sequence} on has a malformed record at position \
         {position}: {why}; it was written like this", path = .path.display()
    )]
    Record {
        /// The log.
        path: PathBuf,
        /// Position of the record.
        position: Position,
        /// Sequence of the frame's first record.
        sequence: u64,
        /// The defect of the record.
        why: RecordError,
    },
    /// No record passed the filters.
    #[error("{path}: no record of this log matches the filters", path = .0.display())]
    NothingMatches(PathBuf),
    /// `--kind` names a kind of record that does not exist.
    #[error(
        "this log has no records of kind {name:?}; its kinds are \
         {}", fields::kind_names(*.kind).join(", ")
    )]
    Kind {
        /// The given name.
        name: String,
        /// The kind of log.
        kind: LogKind,
    },
    /// CSV to standard output needs a single kind of record, whose fields are the columns.
    #[error(
        "a CSV table holds one kind of record: choose it with --kind, or write all kinds to a \
         directory with --out"
    )]
    OneKind,
    /// A table cannot be written.
    #[error("{path}: {source}", path = .path.display())]
    Table {
        /// The table's file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The log is of the wrong kind.
    #[error("{path}: this is a log of {found}, not of {wanted}", path = .path.display())]
    WrongKind {
        /// The log.
        path: PathBuf,
        /// The log's kind.
        found: LogKind,
        /// The required kind.
        wanted: LogKind,
    },
    /// A command log and an event log cannot be compared.
    #[error("cannot compare a log of {first} with a log of {second}", first = .0, second = .1)]
    Incomparable(LogKind, LogKind),
    /// The first commands of the log were retired.
    #[error(
       "{path}: the log begins with command {first}, because earlier commands were retired: replay \
         it from a snapshot (--snapshot DIR, with a copy of the node's \
         snapshots)", path = .path.display()
    )]
    BeginsLate {
        /// The log.
        path: PathBuf,
        /// Sequence of its first command.
        first: u64,
    },
    /// The log does not have the limits from which an engine is made.
    #[error(transparent)]
    NoLimits(#[from] NoLimits),
    /// The engine cannot apply a command.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// The replayed events differ from the event log.
    #[error(
        "the events of commands {first} to {last} differ from the event log at {difference}; \
         another version wrote the event log, or the two logs are not of the same exchange"
    )]
    Diverged {
        /// The first command of the frame whose events differ.
        first: u64,
        /// The last command of this frame.
        last: u64,
        /// The difference, with its place in the event log.
        difference: Difference,
    },
    /// The event log has more events than the commands give.
    #[error(
       "{path}: the event log continues at position {position}, after the events of the last \
         command: commands were lost, or the two logs are not of the same \
         node", path = .path.display()
    )]
    CommandsLost {
        /// The event log.
        path: PathBuf,
        /// Position of the first such event.
        position: Position,
    },
}

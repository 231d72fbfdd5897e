//! Errors of the engine when it applies a command frame. They stop the node; participants' mistakes
//! are answered with events instead.

use rialto_protocol::types::RecordError;

/// Why a command frame could not be applied. The engine must not be used after this error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError<E> {
    /// The sink refused an event frame.
    #[error("{0}")]
    Sink(E),
    /// A command cannot be applied.
    #[error("{0}")]
    Command(CommandError),
}

impl<E> From<CommandError> for ApplyError<E> {
    fn from(error: CommandError) -> Self {
        Self::Command(error)
    }
}

/// Why a committed command cannot be applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// The command's kind is unknown, or its size does not fit the kind. Skipping it would give
    /// another state than that of the node that wrote the log.
    #[error(
        "command {sequence} cannot be applied: {why}; another version of this program wrote the \
         log: start that version"
    )]
    Unreadable {
        /// The command's sequence.
        sequence: u64,
        /// The defect of its record.
        why: RecordError,
    },
    /// A frame holds data after the last command that it counts.
    #[error(
        "the frame that ends with command {sequence} has data after it: keep the log for inspection"
    )]
    Surplus {
        /// The sequence of the frame's last command.
        sequence: u64,
    },
    /// The command activates a version of the engine's rules that this program does not know.
    #[error(
        "command {sequence} activates version {version} of the engine's rules, but this program \
         knows only versions up to {knows}: start the program that the other nodes run"
    )]
    UnknownVersion {
        /// The sequence of the command that activates the version.
        sequence: u64,
        /// The version to activate.
        version: u32,
        /// The highest version that this program knows.
        knows: u32,
    },
    /// This node's state differs from that of the leader that proposed the hash. One of the two is
    /// wrong, and this node cannot know which.
    #[error(
        "the state after command {at_sequence} has the hash {ours:016x} here, but had \
         {theirs:016x} on the node that proposed command {sequence}: keep both logs for \
         inspection, and start the version that wrote them"
    )]
    OtherState {
        /// The sequence of the command with the leader's hash.
        sequence: u64,
        /// The last command that the compared states include.
        at_sequence: u64,
        /// This node's hash.
        ours: u64,
        /// The leader's hash.
        theirs: u64,
    },
    /// The command comes before the one that sets the venue's limits, with which a log begins.
    #[error(
        "command {sequence} comes before the venue's limits, with which a command log must begin; \
         another version of this program wrote the log; start that version"
    )]
    BeforeLimits {
        /// The command's sequence.
        sequence: u64,
    },
}

//! The result of a start, from which the node's stages are made.

use rialto_engine::{OnClose, RecoveredEngine};
use rialto_event_store::{Journal, JournalMonitor, Reader, Writer};
use rialto_protocol::types::command::TermStart;
use rialto_protocol::types::{ClusterKey, Line, ResumePoint, SessionId};
use rialto_runtime::counters::{CounterBlock, CounterFile};

use crate::DurabilitySwitch;
use crate::cluster::ClusterMember;
use crate::storage::durable::SharedControl;
use crate::storage::retention::Held;
use crate::storage::scrub::BlockClient;

/// The recovered parts from which the node's stages are made.
pub(crate) struct Booted {
    pub(crate) sequencing: SequencingMode,
    pub(crate) engine: RecoveredEngine,
    pub(crate) engine_counters: CounterBlock,
    /// Writes the books to a file when the engine stops, if the start asked for that.
    pub(crate) on_close: Option<OnClose>,
    /// A reader before the first command.
    pub(crate) commands: Reader,
    /// A reader before the first event, to be cloned.
    pub(crate) events: Reader,
    /// Where gateways and feed begin in the event log.
    pub(crate) resume: ResumePoint,
    /// Limits the retirement of old segments in both logs.
    pub(crate) held: Held,
    /// `None` if the logs are in memory, and so have no journal.
    pub(crate) journal: Option<JournalMonitor>,
    /// For repairs from the other hosts.
    pub(crate) blocks: Option<BlockClient>,
    pub(crate) cluster_key: ClusterKey,
    pub(crate) control: SharedControl,
    pub(crate) counters: CounterFile,
    /// The session id of a day that starts with the node. It is recorded as used right before the
    /// stages run, so that a start that fails earlier uses up none.
    pub(crate) session: Option<SessionId>,
}

/// How the node orders commands, with the recovered state for that.
pub(crate) enum SequencingMode {
    /// The sequencer of a node without a cluster.
    Alone(Box<Alone>),
    /// The node's replica of the cluster's log.
    Replicated(Box<ClusterMember>),
}

impl SequencingMode {
    /// The node as a member of its cluster; `None` without a cluster.
    pub(crate) fn member(&self) -> Option<&ClusterMember> {
        match self {
            Self::Alone(_) => None,
            Self::Replicated(member) => Some(member),
        }
    }

    /// `None` if the durability never changes: commits always wait for the disk, or there is none.
    pub(crate) fn durability_switch(&self) -> Option<&DurabilitySwitch> {
        match self {
            Self::Alone(alone) => alone.durability_switch.as_ref(),
            Self::Replicated(member) => member.durability_switch.as_ref(),
        }
    }
}

/// The state with which the sequencer of a node without a cluster starts.
pub(crate) struct Alone {
    /// Declared before `log`, because its thread reads the log.
    pub(crate) journal: Option<Journal>,
    pub(crate) log: Writer,
    pub(crate) durability_switch: Option<DurabilitySwitch>,
    /// The command that starts the node's term.
    pub(crate) start: TermStart,
    /// Commands that the sequencer proposes after `start`.
    pub(crate) proposals: Vec<Line>,
    /// The session of the trading day that starts with `proposals`, if any.
    pub(crate) day: Option<SessionId>,
}

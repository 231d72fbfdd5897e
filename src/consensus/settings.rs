//! Settings of a node of the cluster.

use rialto_event_store::Durability;
use rialto_protocol::types::{ClusterKey, Nanos};

use crate::replication::repair::Patience;
use crate::{NodeId, PayloadMode};

/// Default maximum size of received payloads that are not in the log yet.
pub const STAGING_BYTES_MAX: usize = 64 << 20;

/// The settings of one node.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Number of the cluster.
    pub cluster: u64,
    /// Key of the cluster, which authenticates its messages.
    pub key: ClusterKey,
    /// Identity of this node.
    pub id: NodeId,
    /// The hosts that vote. A new incarnation of them is promoted once it has caught up.
    pub voters: Vec<u32>,
    /// The hosts that receive all frames but do not vote.
    pub learners: Vec<u32>,
    /// How payloads reach the followers.
    pub payload: PayloadMode,
    /// When an entry counts as persisted on this node.
    pub durability: Durability,
    /// Whether the node starts an election when it hears no leader. Otherwise an operator starts
    /// it.
    pub campaigns: bool,
    /// Whether the node is an observer. An observer is never promoted and founds no cluster,
    /// whatever operators or the files of other nodes say about its host.
    pub observes: bool,
    /// Timing of consensus and repair.
    pub timing: Timing,
    /// Maximum size of received payloads that are not in the log yet. Default:
    /// [`STAGING_BYTES_MAX`].
    pub staging_bytes_max: usize,
    /// The highest version of the rules that this node supports.
    pub supports: u32,
    /// Seed of the election timeouts. Nodes can share it.
    pub seed: u64,
}

/// Intervals and timeouts.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// Unit of the other intervals.
    pub tick: Nanos,
    /// Ticks between heartbeats.
    pub heartbeat_ticks: usize,
    /// Ticks without a leader after which a node starts an election. Each node waits a random time
    /// between this number and twice as many.
    pub election_ticks: usize,
    /// Timing of the repair.
    pub patience: Patience,
}

impl Timing {
    /// Tick 5 ms, heartbeat 20 ms, election timeout 100 to 200 ms. This tolerates a lost heartbeat
    /// and a stall of 50 ms.
    pub const DEFAULT: Self = Self {
        tick: Nanos::from_millis(5),
        heartbeat_ticks: 4,
        election_ticks: 20,
        patience: Patience { delay: Nanos::from_micros(500), timeout: Nanos::from_millis(5) },
    };

    /// The shortest time without a leader after which a node starts an election.
    pub(crate) const fn election_timeout(&self) -> Nanos {
        Nanos(self.tick.0 * self.election_ticks as u64)
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self::DEFAULT
    }
}

/// A moment on both clocks of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// Time of a clock that never steps. Elections and repair use it.
    pub monotonic: Nanos,
    /// Time of day, which can step. The times stamped on frames approach it gradually.
    pub wall: Nanos,
}

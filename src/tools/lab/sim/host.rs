//! A simulated host: its replica, its disk and its engine.

use rialto_consensus::{Fitness, Members, Node, NodeId, Troubles};
use rialto_node::{DurabilitySwitch, Replica};
use rialto_protocol::types::Nanos;
use rialto_runtime::ring::Producer;

use super::disk::{ControlFile, Fuse, SimLog};
use super::images::SimImages;
use super::machine::{Machine, MachineState};
use super::network::SimTransport;
use super::promises::Vote;

pub(super) type SimNode = Node<SimLog, ControlFile>;

/// A running node: the real replica, and the other ends of its transport and its rings.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) replica: Replica<SimLog, ControlFile>,
    pub(super) transport: SimTransport,
    pub(super) commands: Producer,
    pub(super) samples: Producer,
    /// The last term in which the brokers have logged in here.
    pub(super) login_term: u32,
    pub(super) durability_switch: Option<DurabilitySwitch>,
    /// Index and term of the last frame that it has acknowledged.
    pub(super) acknowledged: Option<(u64, u32)>,
    /// The last vote that it has stored, which may be for itself.
    pub(super) vote: Option<Vote>,
    /// The index of the last change of members that it has applied, and its log's end at that time.
    pub(super) last_change: (u64, u64),
}

/// The data that a disk has lost since its node last ran, the worst case last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Loss {
    None,
    /// A power cut has taken the page cache.
    Cache,
    /// Damage has reached the end of the log. Its repair has brought back only the frames that the
    /// control file calls durable.
    End,
    /// The log is damaged or wiped, so the operator passes `--new-incarnation`.
    Log,
}

/// A host, and the node on it while it is up.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) id: NodeId,
    /// Further commands of the market, if it founds the cluster.
    pub(super) large_market: Vec<rialto_protocol::types::Line>,
    pub(super) process: Option<Process>,
    /// Log and control file while the node is stopped.
    pub(super) disk: Option<(SimLog, ControlFile)>,
    pub(super) loss: Loss,
    pub(super) fuse: Fuse,
    pub(super) images: SimImages,
    /// The members in an image that the next start installs, and the index of their last change.
    pub(super) installed: Option<(Members, u64)>,
    pub(super) machine: Machine,
    /// The state for the next image, if a sabotage makes images stale.
    pub(super) stale: Option<MachineState>,
    /// Index of the frame after which the next image is made.
    pub(super) next_image: u64,
    /// The host is paused until this time.
    pub(super) paused_until: Nanos,
    /// No sync of the host's disk ends before this time.
    pub(super) stalled_until: Nanos,
    /// How far the host's wall clock is ahead of the simulated time.
    pub(super) ahead: Nanos,
    /// How far it is behind the simulated time.
    pub(super) behind: Nanos,
    pub(super) wake: Nanos,
    /// Number of starts, to recognise events that were meant for an earlier process.
    pub(super) starts: u32,
    pub(super) cuts: u64,
    pub(super) fetches: u64,
    /// Whether the host stopped for good because its state differed from that of most nodes.
    pub(super) has_halted: bool,
    /// Whether the host does not belong to the cluster: not yet, or no longer.
    pub(super) is_away: bool,
    /// The fitness that the node reports.
    pub(super) fitness: Fitness,
}

impl Host {
    /// A host with an empty disk.
    pub(super) fn new(host: u32, is_away: bool) -> Self {
        Self {
            id: NodeId::first(host),
            process: None,
            large_market: Vec::new(),
            disk: Some((SimLog::new(), ControlFile::default())),
            loss: Loss::None,
            fuse: Fuse::default(),
            images: SimImages::default(),
            machine: Machine::new(),
            installed: None,
            stale: None,
            next_image: 0,
            paused_until: Nanos::ZERO,
            stalled_until: Nanos::ZERO,
            ahead: Nanos::ZERO,
            behind: Nanos::ZERO,
            wake: Nanos::ZERO,
            starts: 0,
            cuts: 0,
            fetches: 0,
            has_halted: false,
            is_away,
            fitness: Fitness::default(),
        }
    }

    pub(super) fn node(&self) -> Option<&SimNode> {
        self.process.as_ref().map(|process| process.replica.node())
    }

    pub(super) fn node_mut(&mut self) -> Option<&mut SimNode> {
        self.process.as_mut().map(|process| process.replica.node_mut())
    }

    /// Its log and its control file, whether or not the node runs.
    pub(super) fn files(&self) -> (&SimLog, &ControlFile) {
        let stopped = self.disk.as_ref().map(|(log, file)| (log, file));
        self.node().map(|node| (node.log(), node.control())).or(stopped).expect("one or the other")
    }

    /// Tells the node, if it runs, how fit its host is.
    pub(super) fn tell_fitness(&mut self) {
        if let Some(process) = &mut self.process {
            process.replica.set_fitness(self.fitness);
        }
    }

    /// Changes the troubles of the host.
    pub(super) fn suffer(&mut self, troubles: Troubles) {
        self.fitness.troubles = troubles;
        self.tell_fitness();
    }
}

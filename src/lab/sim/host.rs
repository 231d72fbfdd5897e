//! A simulated host: its node, its disk and its engine.

use std::collections::VecDeque;

use rialto_consensus::{Fitness, NodeId, SettingHashes, Troubles};
use rialto_protocol::types::Nanos;

use super::disk::{SimControl, SimLog};
use super::images::SimImages;
use super::machine::{Machine, MachineState};
use super::world::SimNode;

/// A host, and the node on it while it is up.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) id: NodeId,
    pub(super) node: Option<SimNode>,
    /// Log and control file while the node is stopped.
    pub(super) disk: Option<(SimLog, SimControl)>,
    pub(super) images: SimImages,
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
    /// Whether the host lost frames that it may have acknowledged.
    pub(super) has_lost: bool,
    /// Proposed frames: index, term and order numbers.
    pub(super) proposed: VecDeque<(u64, u64, Vec<u64>)>,
    /// The last term that the host announced or has proposed to announce.
    pub(super) announced: u64,
    pub(super) wake: Nanos,
    /// Number of starts, to recognise events that were meant for an earlier process.
    pub(super) life: u32,
    pub(super) cuts: u64,
    pub(super) fetches: u64,
    /// Whether the host stopped for good because its state differed from that of most nodes.
    pub(super) has_halted: bool,
    /// Whether the host does not belong to the cluster: not yet, or no longer.
    pub(super) is_away: bool,
    /// What the node reports about its host; `None` for a release that knows no reports.
    pub(super) fitness: Option<Fitness>,
}

impl Host {
    pub(super) fn new(host: u32, disk: (SimLog, SimControl)) -> Self {
        Self {
            id: NodeId::first(host),
            node: None,
            disk: Some(disk),
            images: SimImages::default(),
            machine: Machine::new(),
            stale: None,
            next_image: 0,
            paused_until: Nanos::ZERO,
            stalled_until: Nanos::ZERO,
            ahead: Nanos::ZERO,
            has_lost: false,
            proposed: VecDeque::new(),
            announced: 0,
            wake: Nanos::ZERO,
            life: 0,
            cuts: 0,
            fetches: 0,
            has_halted: false,
            is_away: false,
            fitness: Some(Fitness::default()),
        }
    }

    /// Tells the node, if it runs, how fit its host is.
    pub(super) fn tell_fitness(&mut self) {
        if let (Some(node), Some(fitness)) = (&mut self.node, self.fitness) {
            node.set_health(fitness, SettingHashes::default());
        }
    }

    /// Changes the troubles of the host.
    pub(super) fn suffer(&mut self, troubles: Troubles) {
        self.fitness = self.fitness.map(|fitness| Fitness { troubles, ..fitness });
        self.tell_fitness();
    }
}

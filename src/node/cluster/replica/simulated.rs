//! The simulator's access to a replica, in place of the node's other threads.

use rialto_consensus::{Control, Fitness, Node};
use rialto_control_plane::requests::{Queue, Task};
use rialto_protocol::types::{Line, Nanos};
use rialto_runtime::agent::Alarm;
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::ring::Consumer;

use super::{AddressCheck, HeapReserve, Link, Peers, Replica, ReplicaLog, ReplicaParts, Role};
use crate::cluster::SharedSettings;
use crate::startup::boot::TERM_GRACE_MS;

impl<L: ReplicaLog, C: Control> Replica<L, C> {
    /// A replica without counters, which begins an empty log with `market`.
    #[must_use]
    pub fn simulated(
        node: Node<L, C>,
        link: Box<dyn Link>,
        market: Vec<Line>,
        (commands, samples): (Consumer, Consumer),
        durability_switch: Option<crate::DurabilitySwitch>,
    ) -> Self {
        let parts = ReplicaParts {
            node,
            link,
            heap: HeapReserve::new(false),
            role: Role::default(),
            requests: Queue::default(),
            peers: Peers::new(SharedSettings::default(), CounterBlock::none()),
            address: AddressCheck::simulated(),
            market,
            again: Vec::new(),
            stall_max: Nanos::MAX,
            grace_ms: TERM_GRACE_MS,
            outage: rialto_config::Outage::default(),
            durability_switch,
        };
        let counters = (CounterBlock::none(), CounterBlock::none());
        let no_timer = Alarm::default();
        no_timer.set(Nanos::MAX);
        Self::new(parts, vec![commands], (samples, no_timer), counters)
    }

    /// Consensus.
    pub const fn node(&self) -> &Node<L, C> {
        &self.parts.node
    }

    /// Consensus.
    pub const fn node_mut(&mut self) -> &mut Node<L, C> {
        &mut self.parts.node
    }

    /// Ends the replica as a kill does.
    pub fn into_node(self) -> Node<L, C> {
        self.parts.node
    }

    /// The term in which the gateways serve; 0 = none.
    pub fn served_term(&self) -> u32 {
        self.parts.role.term()
    }

    /// Queues an operator's request.
    pub fn request(&self, task: Task) {
        self.parts.requests.put(task);
    }

    /// Says whether anybody else answers at the service address.
    pub fn find_address(&mut self, is_taken: bool) {
        self.parts.address.answer(is_taken);
    }

    /// Sets the result of the health checks.
    pub fn set_fitness(&mut self, fitness: Fitness) {
        self.parts.peers.fitness.renew(fitness, Nanos::MAX);
        self.parts.peers.tell(&mut self.parts.node, Nanos::ZERO);
    }
}

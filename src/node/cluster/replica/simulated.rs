//! The simulator's access to a replica, in place of the node's other threads.

use rialto_consensus::{Control, Fitness, Node};
use rialto_control_plane::requests::Request;
use rialto_protocol::types::Nanos;

use super::{Replica, ReplicaLog};

impl<L: ReplicaLog, C: Control> Replica<L, C> {
    /// Consensus.
    pub const fn node(&self) -> &Node<L, C> {
        &self.node
    }

    /// Consensus.
    pub const fn node_mut(&mut self) -> &mut Node<L, C> {
        &mut self.node
    }

    /// Ends the replica as a kill does.
    pub fn into_node(self) -> Node<L, C> {
        self.node
    }

    /// The term in which the gateways serve; 0 = none.
    pub fn served_term(&self) -> u32 {
        self.role.term()
    }

    /// Queues an operator's request.
    pub fn request(&self, request: Request) {
        self.requests.put(request);
    }

    /// Says whether anybody else answers at the service address.
    pub fn find_address(&mut self, is_taken: bool) {
        self.address_check.answer(is_taken);
    }

    /// Sets the result of the health checks.
    pub fn set_fitness(&mut self, fitness: Fitness) {
        self.peers.fitness.renew(fitness, Nanos::MAX);
        self.peers.update_consensus(&mut self.node, Nanos::ZERO);
    }
}

//! An index of each port's open orders by instrument, for mass cancels of one symbol.
//!
//! Only those requests update it, so that entering an order costs nothing more. Each adds the
//! orders that its port has entered since the last one, and drops the stale entries that it meets.
//! Every order is thus added and dropped once. The index is not part of the state.

use rialto_protocol::types::{InstrumentId, OrderHandle, PortId};

use super::table::index;
use super::{IndexSeed, OpenOrder, Port};

/// With so many buckets, no two instruments of a port share one.
const BUCKETS_MAX: u32 = 1 << u16::BITS;

/// A hash table whose buckets are circular lists in the order of entry.
#[derive(Debug)]
pub(super) struct ByInstrument {
    /// The head of each bucket, and then a node for each handle. A node in no list links to itself.
    nodes: Vec<Node>,
    buckets: u32,
    /// For each port, its youngest open order that was added. All older ones were added too.
    added: Vec<OrderHandle>,
    seed: IndexSeed,
}

#[derive(Clone, Copy, Debug)]
struct Node {
    previous: u32,
    next: u32,
}

impl ByInstrument {
    /// Reserves memory, which is mapped as it is used.
    pub(super) fn new(orders: u32, ports: u32, seed: IndexSeed) -> Self {
        let buckets = orders.clamp(1, BUCKETS_MAX).next_power_of_two();
        let nodes = Vec::with_capacity(buckets as usize + orders as usize);
        Self { nodes, buckets, added: Vec::with_capacity(ports as usize), seed }
    }

    /// Must be called for each order that leaves its port's list.
    #[inline(always)]
    pub(super) fn note_removal(&mut self, handle: OrderHandle, order: &OpenOrder) {
        if let Some(added) = self.added.get_mut(index(order.port.0))
            && *added == handle
        {
            *added = order.older;
        }
    }

    /// Visits the open orders of a port in an instrument, the oldest first. `orders` is indexed by
    /// handle. Returns the number of entries that it has looked at.
    pub(super) fn visit(
        &mut self,
        orders: &[OpenOrder],
        (port, instrument): (&Port, InstrumentId),
        mut found: impl FnMut(OrderHandle),
    ) -> usize {
        let mut steps = self.catch_up(orders, port);
        let head = self.bucket(port.id, instrument);
        let mut next = self.node(head).next;
        while next != head {
            let (at, handle) = (next, OrderHandle(next - self.buckets + 1));
            next = self.node(at).next;
            let order = &orders[index(handle.0)];
            if (order.port, order.instrument) == (port.id, instrument) {
                found(handle);
            } else if order.port.is_none() || self.bucket(order.port, order.instrument) != head {
                self.unlink(at);
            }
            steps += 1;
        }
        steps
    }

    /// Adds the port's orders that the index lacks, and returns their number.
    fn catch_up(&mut self, orders: &[OpenOrder], port: &Port) -> usize {
        let [known, handles] =
            [self.nodes.len(), orders.len()].map(|len| u32::try_from(len).expect("handles fit"));
        self.nodes
            .extend((known..self.buckets + handles).map(|at| Node { previous: at, next: at }));
        self.added.resize(self.added.len().max(port.id.0 as usize), OrderHandle::NONE);

        let added = std::mem::replace(&mut self.added[index(port.id.0)], port.youngest);
        let mut handle = if added.is_none() { port.oldest } else { orders[index(added.0)].younger };
        let mut count = 0;
        while !handle.is_none() {
            let order = &orders[index(handle.0)];
            let (at, head) = (self.buckets + handle.0 - 1, self.bucket(port.id, order.instrument));
            // An earlier order with this handle may still have the node.
            self.unlink(at);
            let previous = std::mem::replace(&mut self.node(head).previous, at);
            self.node(previous).next = at;
            *self.node(at) = Node { previous, next: head };
            (handle, count) = (order.younger, count + 1);
        }
        count
    }

    fn unlink(&mut self, at: u32) {
        let Node { previous, next } = *self.node(at);
        self.node(previous).next = next;
        self.node(next).previous = previous;
        *self.node(at) = Node { previous: at, next: at };
    }

    fn node(&mut self, at: u32) -> &mut Node {
        &mut self.nodes[at as usize]
    }

    #[expect(clippy::cast_possible_truncation, reason = "any bits of the hash will do")]
    fn bucket(&self, port: PortId, instrument: InstrumentId) -> u32 {
        let first = self.seed.key_of([u64::from(port.0)]) as u32;
        first.wrapping_add(instrument.0.into()) & (self.buckets - 1)
    }
}

//! Indexes of each port's open orders, one for each combination of a mass cancel's filters.
//!
//! Only those requests update one, so that entering an order costs nothing more. Each adds the
//! orders that its port has entered since the last one, and drops the stale entries that it meets.
//! Every order is thus added and dropped once. They are not part of the state.

use rialto_protocol::types::{InstrumentId, OrderHandle, PortId, Side};

use super::table::index;
use super::{IndexSeed, OpenOrder, Port};

/// With this many buckets, no two instruments of a port share one.
const BUCKETS_MAX: u32 = 1 << u16::BITS;

/// The orders of a port that a mass cancel names. Zero matches all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Filter([u16; 4]);

impl Filter {
    /// All kinds of sale are one side here, because a Modify turns one into another.
    pub(crate) fn new(
        instrument: InstrumentId,
        side: Option<Side>,
        group: u16,
        channel: u8,
    ) -> Self {
        Self([instrument.0, side.map_or(0, |it| 1 + u16::from(it.is_buy())), group, channel.into()])
    }

    pub(crate) const fn instrument(self) -> InstrumentId {
        InstrumentId(self.0[0])
    }

    /// The order's values of the fields that this filter has.
    fn project(self, order: &OpenOrder) -> Self {
        let all = Self::new(order.instrument, Some(order.side), order.group_id, order.user_ref_idx);
        Self(std::array::from_fn(|at| if self.0[at] == 0 { 0 } else { all.0[at] }))
    }

    /// A bit for each field that it has.
    fn shape(self) -> usize {
        self.0.iter().rev().fold(0, |bits, value| bits << 1 | usize::from(*value != 0))
    }
}

#[derive(Debug)]
pub(super) struct ByFilter {
    /// By [`Filter::shape`].
    indexes: Box<[Index; 16]>,
    /// A bit for each index that has been used.
    used: u16,
}

impl ByFilter {
    /// Reserves the memory of the index by symbol. The others are rare, and take theirs when used.
    pub(super) fn new(orders: u32, ports: u32, seed: IndexSeed) -> Self {
        let buckets = orders.clamp(1, BUCKETS_MAX).next_power_of_two();
        let new = |_| Index { nodes: Vec::new(), buckets, added: Vec::new(), seed };
        let mut indexes = Box::new(std::array::from_fn(new));
        indexes[1].nodes.reserve(buckets as usize + orders as usize);
        indexes[1].added.reserve(ports as usize);
        Self { indexes, used: 0 }
    }

    /// Must be called for each order that leaves its port's list.
    #[inline(always)]
    pub(super) fn note_removal(&mut self, handle: OrderHandle, order: &OpenOrder) {
        let mut used = self.used;
        while used != 0 {
            let added = &mut self.indexes[used.trailing_zeros() as usize].added;
            if let Some(added) = added.get_mut(index(order.port.0)).filter(|it| **it == handle) {
                *added = order.older;
            }
            used &= used - 1;
        }
    }

    pub(super) fn index_for(&mut self, filter: Filter) -> &mut Index {
        self.used |= 1 << filter.shape();
        &mut self.indexes[filter.shape()]
    }
}

/// A hash table whose buckets are circular lists in the order of entry.
#[derive(Debug)]
pub(super) struct Index {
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

impl Index {
    /// Visits the open orders of a port that pass a filter, the oldest first. `orders` is indexed
    /// by handle. Returns the number of entries that it has looked at.
    pub(super) fn visit(
        &mut self,
        orders: &[OpenOrder],
        port: &Port,
        filter: Filter,
        mut found: impl FnMut(OrderHandle),
    ) -> usize {
        let mut steps = self.catch_up(orders, port, filter);
        let head = self.bucket(port.id, filter);
        let mut next = self.node(head).next;
        while next != head {
            let at = next;
            let handle = OrderHandle(next - self.buckets + 1);
            next = self.node(at).next;
            let order = &orders[index(handle.0)];
            if (order.port, filter.project(order)) == (port.id, filter) {
                found(handle);
            } else if order.port.is_none() || self.bucket(order.port, filter.project(order)) != head
            {
                self.unlink(at);
            }
            steps += 1;
        }
        steps
    }

    /// Adds the port's orders that the index lacks, and returns their number.
    fn catch_up(&mut self, orders: &[OpenOrder], port: &Port, filter: Filter) -> usize {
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
            let at = self.buckets + handle.0 - 1;
            let head = self.bucket(port.id, filter.project(order));
            // An earlier order with this handle may still have the node.
            self.unlink(at);
            let previous = std::mem::replace(&mut self.node(head).previous, at);
            self.node(previous).next = at;
            *self.node(at) = Node { previous, next: head };
            handle = order.younger;
            count += 1;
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
    fn bucket(&self, port: PortId, Filter([instrument, side, group, channel]): Filter) -> u32 {
        let rest = u64::from(group) << 16 | u64::from(channel << 8 | side);
        let first = self.seed.key_of([rest << 32 | u64::from(port.0)]) as u32;
        first.wrapping_add(instrument.into()) & (self.buckets - 1)
    }
}

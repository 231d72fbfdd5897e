//! The tickets of open orders, by the order's reference.

use rialto_protocol::types::OrderRef;

use super::Ticket;
use crate::matching::Slab;
use crate::order_manager::{IdMap, IndexSeed};

#[derive(Debug)]
pub(super) struct Tickets {
    rows: Slab<(OrderRef, Ticket)>,
    index: IdMap,
}

impl Tickets {
    /// Pages are mapped when they are used. Only more than `room` tickets allocate.
    pub(super) fn with_room(room: u32, seed: IndexSeed) -> Self {
        Self { rows: Slab::sparse(room), index: IdMap::with_spare_capacity(room as usize, seed) }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.len() == 0
    }

    pub(super) fn get(&self, order: OrderRef) -> Option<&Ticket> {
        Some(&self.rows.get(self.slot(order)?).1)
    }

    pub(super) fn get_mut(&mut self, order: OrderRef) -> Option<&mut Ticket> {
        Some(&mut self.rows.get_mut(self.slot(order)?).1)
    }

    pub(super) fn insert(&mut self, order: OrderRef, ticket: Ticket) {
        self.remove(order);
        let slot = self.rows.insert((order, ticket)).expect("fewer than 2^32 tickets");
        self.index.insert(order.0, slot, |_| false);
    }

    pub(super) fn remove(&mut self, order: OrderRef) -> Option<Ticket> {
        let slot = self.slot(order)?;
        let (_, ticket) = *self.rows.get(slot);
        self.index.remove(order.0, slot);
        self.rows.remove(slot);
        Some(ticket)
    }

    /// A snapshot changes their order, so no outcome may depend on it.
    pub(super) fn unordered(&self) -> impl Iterator<Item = &(OrderRef, Ticket)> {
        self.rows.iter().map(|(_, row)| row).filter(|(order, _)| !order.is_none())
    }

    fn slot(&self, order: OrderRef) -> Option<u32> {
        // A market without such orders never touches the index.
        if self.is_empty() {
            return None;
        }
        self.index.get(order.0, |slot| self.rows.get(slot).0 == order)
    }
}

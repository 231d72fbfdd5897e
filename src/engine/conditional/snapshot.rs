//! Tickets and parked orders in a snapshot, after the books.

use std::collections::{BTreeMap, BTreeSet};

use rialto_protocol::types::{
    Conditions, OrderRef, Price, SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};

use super::{Conditional, Parked, Ticket};
use crate::Engine;
use crate::matching::BookSide;
use crate::order_manager::OpenOrder;

impl Conditional {
    pub(crate) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { open, parked, logins, is_busy: _, stops: _, ready: _, parked_by_number: _ } =
            self;
        out.put(&(open, parked, logins));
    }
}

impl Ticket {
    fn suits(&self, row: &OpenOrder) -> bool {
        let is_held =
            if row.side.is_buy() { self.price == row.worth() } else { self.price <= row.worth() };
        row.expires
            && row.cross_type == b'N'
            && !row.is_cancel_pending()
            && self.conditions != Conditions::NONE
            && self.conditions.stop <= Price::MAX
            && (is_held || self.trigger.is_some())
    }
}

impl Engine {
    /// Reads them for these open orders, and adds the holds of parked orders to `held`.
    pub(crate) fn read_conditional(
        &mut self,
        input: &mut SnapshotReader<'_>,
        orders: &[OpenOrder],
        held: &mut [i64],
    ) -> Result<(), SnapshotError> {
        let before = input.rest();
        let mut open: BTreeMap<OrderRef, Ticket> = input.take()?;
        (self.conditional.parked, self.conditional.logins) = input.take()?;
        let next = OrderRef(self.events.next_sequence());
        let mut ranks: BTreeSet<_> = self.conditional.parked.keys().copied().collect();
        for row in orders.iter().filter(|row| row.expires) {
            let Some(ticket) = open.remove(&row.order) else { continue };
            let handle = self
                .manager
                .orders
                .find(row.port, row.user_ref_idx, row.user_ref_num)
                .expect("it is open");
            let rank = self.books.rank(handle);
            let is_sound = ticket.suits(row)
                && ranks.insert(rank)
                && ticket.trigger.is_none_or(|trigger| trigger.rank == rank)
                && self.deadlines.expiry.deadline(handle.0) == Some(ticket.deadline);
            consistent(is_sound, "conditions that do not fit their order")?;
            self.keep(row, ticket);
            self.watch(row);
        }
        let ladders =
            self.instrument_ids().flat_map(|id| [(id, BookSide::Bids), (id, BookSide::Asks)]);
        let aside: BTreeSet<_> = ladders
            .flat_map(|(id, side)| self.books.orders_of(id, None, side))
            .map(|it| it.handle)
            .collect();
        consistent(
            aside == self.conditional.stops.values().copied().collect(),
            "a stop order without its trigger",
        )?;

        let Conditional { parked, parked_by_number, .. } = &mut self.conditional;
        for (&rank, it @ Parked { row, open, ticket, .. }) in &*parked {
            let is_sound =
                rank < next && ticket.suits(row) && self.manager.check_parked(row, *open, held);
            consistent(
                is_sound && parked_by_number.insert(it.key(), rank).is_none(),
                "an invalid parked order",
            )?;
        }
        let may_wait = |login: &(_, _, _)| {
            self.is_carrying() && self.manager.ports.rows().iter().any(|port| port.id == login.0)
        };
        consistent(self.conditional.logins.iter().all(may_wait), "a login that cannot wait")?;
        self.conditional.is_busy |= self.is_carrying();

        let mut again = SnapshotWriter::comparing(&before[..before.len() - input.rest().len()]);
        self.conditional.write(&mut again);
        consistent(again.is_as_expected(), "conditions are not in canonical form")
    }
}

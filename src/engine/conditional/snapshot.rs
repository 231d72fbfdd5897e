//! Tickets and parked orders in a snapshot, after the books.

use std::collections::{BTreeMap, BTreeSet};

use rialto_protocol::types::{
    ClientOrderId, Conditions, OrderHistory, OrderRef, Price, Quantity, SnapshotError,
    SnapshotReader, SnapshotWriter, consistent,
};

use super::{Conditional, Parked, Ticket};
use crate::Engine;
use crate::matching::BookSide;
use crate::order_manager::OpenOrder;

/// A ticket, with the references of its fills in place of its chain.
type StoredTicket = (Conditions, ClientOrderId, OrderRef, OrderHistory, Vec<OrderRef>, Ticket);
type StoredParked = (OpenOrder, Quantity, StoredTicket, u32, Option<u8>);

impl Conditional {
    pub(crate) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self {
            open,
            parked,
            logins,
            traded_as: _,
            is_busy: _,
            stops: _,
            ready: _,
            parked_by_number: _,
            parked_by_instrument: _,
        } = self;
        let stored = |it: &Ticket| -> StoredTicket {
            (it.conditions, it.id, it.first, it.history, self.traded_as(it.chain).collect(), *it)
        };
        let mut open: Vec<_> = open.unordered().collect();
        open.sort_unstable_by_key(|(order, _)| *order);
        out.put(&open.len());
        for (order, ticket) in open {
            out.put(&(order, stored(ticket)));
        }
        out.put(&parked.len());
        for (rank, Parked { row, open, ticket, date, lapse }) in parked {
            out.put(&(rank, row, open, stored(ticket), date, lapse));
        }
        out.put(logins);
    }

    fn restored(&mut self, (conditions, id, first, history, fills, rest): StoredTicket) -> Ticket {
        let chain = fills.first().copied().unwrap_or_default();
        for order in fills {
            self.traded_as.insert((chain, order), ());
        }
        Ticket { conditions, id, first, history, chain, ..rest }
    }
}

impl Ticket {
    fn suits(&self, row: &OpenOrder) -> bool {
        let is_held =
            if row.side.is_buy() { self.price == row.worth() } else { self.price <= row.worth() };
        let fits = if self.conditions == Conditions::NONE {
            row.cross_type == b'C'
                && self.trigger.is_none()
                && (is_held || self.price == Price::MARKET)
        } else {
            row.cross_type == b'N'
                && !row.is_cancel_pending()
                && (is_held || self.trigger.is_some())
        };
        fits && row.expires && self.conditions.stop <= Price::MAX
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
        let mut open: BTreeMap<OrderRef, StoredTicket> = input.take()?;
        for (rank, (row, open, ticket, date, lapse)) in input.take::<Vec<(_, StoredParked)>>()? {
            let ticket = self.conditional.restored(ticket);
            self.conditional.parked.insert(rank, Parked { row, open, ticket, date, lapse });
        }
        self.conditional.logins = input.take()?;
        let next = OrderRef(self.events.next_sequence());
        let mut ranks: BTreeSet<_> = self.conditional.parked.keys().copied().collect();
        for row in orders.iter().filter(|row| row.expires) {
            let Some(ticket) = open.remove(&row.order) else { continue };
            let ticket = self.conditional.restored(ticket);
            let handle = self
                .manager
                .orders
                .find(row.port, row.user_ref_idx, row.user_ref_num)
                .expect("it is open");
            let rank = self.books.rank(handle);
            let due = self.deadlines.expiry.deadline(handle.0).expect("it expires");
            let may_follow = self.manager.rules.stops_persist() && ticket.trigger.is_none();
            let is_sound = ticket.suits(row)
                && ranks.insert(rank)
                && ticket.trigger.is_none_or(|trigger| trigger.rank == rank)
                && (due == ticket.deadline || may_follow && due < ticket.deadline);
            consistent(is_sound, "conditions that do not fit their order")?;
            self.keep(row, ticket);
            self.watch(row);
            self.deadlines.expiry.arm_ranked(handle.0, row.order.0, due);
        }
        let ladders =
            self.instrument_ids().flat_map(|id| [(id, BookSide::Bids), (id, BookSide::Asks)]);
        let aside: BTreeSet<_> = ladders
            .flat_map(|(id, side)| self.books.orders_of(id, None, side))
            .map(|it| it.handle)
            .collect();
        consistent(
            aside == self.conditional.stops.iter().map(|(_, handle)| *handle).collect(),
            "a stop order without its trigger",
        )?;

        let Conditional { parked, parked_by_number, parked_by_instrument, .. } =
            &mut self.conditional;
        for (&rank, it @ Parked { row, open, ticket, .. }) in &*parked {
            let is_sound =
                rank < next && ticket.suits(row) && self.manager.check_parked(row, *open, held);
            consistent(
                is_sound && parked_by_number.insert(it.key(), rank).is_none(),
                "an invalid parked order",
            )?;
            parked_by_instrument.insert((row.instrument, it.key()), rank);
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

//! The activation of version 6 gives each stop-market order the limit that it would get now, unless
//! its own is tighter. No order is canceled. One that rests moves to that limit with its timer.

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{ClientOrderId, OrderHandle, OrderHistory, Price, Quantity};
use zerocopy::FromZeros as _;

use super::Ticket;
use super::following::tighter;
use crate::Engine;
use crate::events::{EventSink, Route};
use crate::matching::{BookSide, Incoming, ladders};
use crate::order_manager::OpenOrder;
use crate::orders::trading::{identified, value};

impl Engine {
    pub(crate) fn protect_stops(&mut self, out: &mut dyn EventSink) {
        let mut open = Vec::new();
        for id in self.instrument_ids() {
            for (section, side) in ladders() {
                let handles = self.books.orders_of(id, section, side).map(|it| it.handle);
                open.extend(handles.filter(|handle| self.ticket(*handle).is_some()));
            }
        }
        // Waiting buys are set aside anew, and those of one price must stay in their order.
        open.sort_unstable_by_key(|handle| self.books.rank(*handle));
        for handle in open {
            let mut row = *self.manager.orders.get(handle);
            let mut ticket = *self.ticket(handle).expect("it was found");
            self.protect(&mut row, &mut ticket, out);
            *self.conditional.open.get_mut(row.order).expect("as above") = ticket;
            if ticket.trigger.is_some() && row.side.is_buy() {
                self.hold_anew(handle, &row);
            }
        }
        for rank in self.conditional.parked.keys().copied().collect::<Vec<_>>() {
            let mut parked = self.take_parked(rank);
            self.protect(&mut parked.row, &mut parked.ticket, out);
            self.add_parked(rank, parked);
        }
    }

    /// Sets the limit of a stop-market order, and tells it to the readers of the log.
    fn protect(&mut self, row: &mut OpenOrder, ticket: &mut Ticket, out: &mut dyn EventSink) {
        let is_market = ticket.asked_price() == Price::MARKET;
        let Some(stop) = ticket.conditions.stop().filter(|_| is_market) else { return };
        let owner = self.owner_of(row);
        let fresh = self.manager.protection(owner, row.instrument, stop, row.side.is_buy());
        let limit = tighter(row.side.into(), ticket.limit(), fresh);
        ticket.history = ticket.history.with_prices(Price::MARKET, limit);
        if ticket.trigger.is_some() && row.side.is_buy() {
            row.worth = ticket.history.held_price;
        }
        let OpenOrder { user_ref_num, user_ref_idx, .. } = *row;
        let order = NewOrder { user_ref_num, user_ref_idx, ..NewOrder::new_zeroed() };
        let event = identified(&order, row.instrument, row.account, row.order, ClientOrderId::NONE)
            .with_history(OrderHistory::default().with_prices(Price::MARKET, limit));
        self.emit(Route::about(row.port), &event, out);
    }

    /// Lets a waiting buy hold cash at the price in `row`, which is not above its former one.
    fn hold_anew(&mut self, handle: OrderHandle, row: &OpenOrder) {
        let open = self.books.order(handle).open;
        let rank = self.books.rank(handle);
        let price = row.worth();
        let scale = self.instrument_row(row.instrument).scale;
        let before = std::mem::replace(self.manager.orders.get_mut(handle), *row);
        self.manager.release_resting(&before, open);
        self.manager.hold_resting(row, open, value(price, open, scale));
        self.books.remove(handle);
        let hidden = Incoming {
            order: row.order,
            side: BookSide::Bids,
            price,
            open,
            display: Quantity::ZERO,
        };
        let again = self.books.set_aside(row.instrument, &hidden);
        assert_eq!(again, handle, "the handle that was freed last is used first");
        self.books.rename(handle, row.order, rank);
    }
}

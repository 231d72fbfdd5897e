//! A Replace that only makes its order smaller, and keeps its place. Like a Modify it passes no
//! risk check; unlike one it gives the order a new number, id and reference.

use rialto_protocol::types::command::{Identity, NewOrder, Replace};
use rialto_protocol::types::{Conditions, OrderHandle, OrderRef, Price, Quantity, TimeInForce};
use zerocopy::FromZeros as _;

use crate::Engine;
use crate::events::{EventSink, Route};
use crate::matching::ALL_SHOWN_AS_OTHER;
use crate::order_manager::OpenOrder;
use crate::orders::display::display_of;
use crate::orders::replacing::{Original, Successor, replaced};
use crate::orders::trading::EntryOutcome;

impl Engine {
    /// Reduces an order and keeps its time priority. Returns false, and changes nothing, if the
    /// Replace does anything but reduce the order's shares.
    #[inline(never)]
    pub(crate) fn replace_in_place(
        &mut self,
        replace: &Replace,
        identity: Option<&Identity>,
        handle: OrderHandle,
        out: &mut dyn EventSink,
    ) -> bool {
        let original = *self.manager.orders.get(handle);
        let conditions = identity.map_or(Conditions::NONE, Identity::conditions);
        let order = self.manager.successor_of(replace, &original).ok();
        let order = order.map(|it| NewOrder { max_floor: self.floor_meant(handle, replace), ..it });
        let Some(order) = order.filter(|it| self.only_shrinks(handle, it, conditions)) else {
            return false;
        };
        let cut =
            self.withdraw(handle, Quantity(self.books.order(handle).open.0 - order.quantity.0));
        let waits = self.ticket(handle).is_some_and(|ticket| ticket.trigger.is_some());
        let successor = Successor {
            order: &order,
            price: order.price,
            executed: original.executed,
            shown: Quantity::ZERO,
            outcome: EntryOutcome::Rests,
        };
        let event =
            replaced(replace, Original { order: &original, shown_as: OrderRef::NONE }, successor)
                .with_self_match(replace.self_match())
                .with_conditions(conditions, waits)
                .continuing(OrderRef::NONE, true);
        let reference =
            OrderRef(self.emit(Route::order_entry(original.port, original.firm), &event, out));
        let row = OpenOrder { order: reference, user_ref_num: order.user_ref_num, ..original };
        self.books.rename(handle, reference, self.books.rank(handle));
        self.manager.close_order(handle);
        self.manager.open_order(handle, row, self.owner_of(&row));
        if let Some(deadline) = self.deadlines.expiry.deadline(handle.0) {
            self.deadlines.expiry.arm_ranked(handle.0, reference.0, deadline);
        }
        let identity = identity.copied().unwrap_or_else(Identity::new_zeroed);
        let mut history = None;
        if let Some(ticket) = self.conditional.open.remove(original.order) {
            let ticket = ticket.succeeded(&order, &identity, reference, self.now);
            self.conditional.open.insert(reference, ticket);
            history = identity.has_conditions().then_some(ticket.history);
        }
        self.name_order(&order, &row, identity.id, history.unwrap_or_default(), out);
        self.emit_reduced(&row, &cut, out);
        true
    }

    /// A program that does not know that its display was raised repeats the one it has asked for.
    fn floor_meant(&self, handle: OrderHandle, &Replace { max_floor, .. }: &Replace) -> Quantity {
        let row = self.manager.orders.get(handle);
        let lot = self.instrument_row(row.instrument).lot_size;
        if max_floor.is_zero() || !row.shows_least() || !max_floor.0.is_multiple_of(lot) {
            return max_floor;
        }
        max_floor
            .max(self.ticket(handle).map_or(self.books.order(handle).display, |it| it.max_floor))
    }

    fn only_shrinks(&self, handle: OrderHandle, order: &NewOrder, conditions: Conditions) -> bool {
        let row = self.manager.orders.get(handle);
        let resting = self.books.order(handle);
        let is_continuous = row.cross_type == b'N';
        let has_same_terms = if let Some(ticket) = self.ticket(handle).filter(|_| is_continuous) {
            let is_stop = conditions.stop().is_some() && self.manager.rules.stops_persist();
            let repeats_limit = is_stop && order.price == ticket.asked_price();
            let price = if repeats_limit { ticket.price } else { order.price };
            (
                ticket.conditions,
                ticket.price,
                ticket.time_in_force,
                ticket.max_floor,
                ticket.display == b'N',
            ) == (conditions, price, order.time_in_force, order.max_floor, order.display == b'N')
        } else {
            let life = if row.expires && is_continuous {
                TimeInForce::GoodTillTime
            } else {
                TimeInForce::Day
            };
            let price = if resting.price == Price(0) { Price::MARKET } else { resting.price };
            let [was, is] =
                [resting.display, display_of(order)].map(|it| it.min(ALL_SHOWN_AS_OTHER));
            (Conditions::NONE, price, life.byte(), was)
                == (conditions, order.price, order.time_in_force, is)
        };
        has_same_terms
            && (1..resting.open.0).contains(&order.quantity.0)
            && order.self_match == row.self_match()
            && self.manager.takes_terms(order, row.instrument)
    }
}

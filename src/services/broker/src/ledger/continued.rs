//! Orders that the exchange enters again, at their stop price or on another day. Clients know them
//! by their first reference, so the ledger does too.

use rialto_protocol::types::event::{Accepted, OrderIdentified, Replaced};
use rialto_protocol::types::{CancelReason, Nanos, OrderRef, OrderState, Price, Quantity, Rules};
use zerocopy::FromZeros as _;

use super::{Details, Entry, Ledger, Order, Status};

impl Ledger {
    /// The rules in force.
    #[doc(hidden)]
    #[must_use]
    pub const fn rules(&self) -> Rules {
        self.rules
    }

    /// The reference under which the ledger has the order that an event names.
    pub(super) fn first_of(&self, order: OrderRef) -> OrderRef {
        *self.continued.get(&order).unwrap_or(&order)
    }

    pub(super) fn continue_order(
        &mut self,
        event: &Replaced,
        first: OrderRef,
        sequence: u64,
        time: Nanos,
    ) {
        if !self.accounts.contains_key(&event.account) {
            return;
        }
        if !self.orders.contains_key(&first) {
            let &Replaced { header, account, side, cross_type, symbol, .. } = event;
            let fixed = Accepted { account, side, cross_type, symbol, ..Accepted::new_zeroed() };
            let original = Order::accepted(&fixed, &header, 0, time);
            self.enter(
                original.replaced_by(event, &header, first.0, time),
                Details::replacing(&original, event),
            );
            // A bust can name it by its reference of the morning.
            self.continued.insert(event.original, first);
        }
        self.continued.insert(OrderRef(sequence), first);
        let hold = self.tariff.hold(event.header.firm, event.header.instrument);
        self.reduce(first, event.quantity, Status::Canceled, |entry| {
            (entry.order.number, entry.order.price) = (event.user_ref_num, event.price);
            (entry.details.is_waiting, entry.hold, entry.latest) =
                (event.waits(), hold, OrderRef(sequence));
        });
        if event.order_state == OrderState::Dead.byte() {
            self.cancel(first, Quantity::ZERO, CancelReason::ImmediateOrCancel.byte());
        }
    }

    pub(super) fn identify(&mut self, event: &OrderIdentified) {
        let (first, history) = (self.first_of(event.order), event.history());
        let Some(Entry { order, details, .. }) = self.orders.get_mut(&first) else { return };
        order.client_id = event.client_order_id;
        if !order.client_id.is_none() {
            self.by_client_id.insert(self.spill.scope.id_of(order), first);
        }
        if history.asked_price != 0 {
            details.asked_price = Price(history.asked_price.into());
        }
        if first != event.order {
            (order.time, order.value) = (history.entered, history.value.into());
            (order.busted, details.busted_before) = (history.busted, history.busted_before);
        }
        if details.is_waiting {
            let (leaves, price) = (Quantity(order.leaves), Price(history.held_price.into()));
            self.reduce(first, leaves, Status::Canceled, |entry| entry.hold.price = Some(price));
        }
    }
}

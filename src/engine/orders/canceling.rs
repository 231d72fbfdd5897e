//! Canceling: removes some or all shares of a resting order and releases the cash or shares held
//! for them.
//!
//! A cancel without effect gets no answer. A final order, whose auction is near, cannot be canceled
//! at once: a cancel of all its remaining shares is noted, and carried out on what its auction
//! leaves, or as soon as the order is no longer final. A cancel of only some shares of a final
//! order is rejected.

use rialto_protocol::types::command::Cancel;
use rialto_protocol::types::event::{CancelRejected, Canceled};
use rialto_protocol::types::{CancelReason, OrderHandle, Quantity};

use crate::events::{EventSink, Route};
use crate::matching::OrderView;
use crate::order_manager::{OpenOrder, Remainder};
use crate::orders::display::Reduction;
use crate::orders::trading::value;
use crate::{Engine, header_of};

impl Engine {
    /// Cancels an order or reduces it. A cancel gets no answer if it has no effect, would leave
    /// part of a lot, or has a form error.
    pub(crate) fn cancel(&mut self, cancel: &Cancel, out: &mut dyn EventSink) {
        if !self.may_trade(&cancel.header) {
            return;
        }
        if cancel.header.form_error != 0 {
            self.counters.malformed_cancels += 1;
            return;
        }
        let found =
            self.manager.find_order(cancel.header.port, cancel.user_ref_idx, cancel.user_ref_num);
        let decrement = found.and_then(|handle| {
            self.decrement(
                self.manager.orders.get(handle),
                self.books.order(handle).open,
                cancel.quantity,
            )
        });
        let (Some(handle), Some(decrement)) = (found, decrement) else {
            self.counters.idle_cancels += u64::from(!self.cancel_parked(cancel, out));
            return;
        };
        if !self.is_final(handle) {
            self.take_shares(handle, decrement, CancelReason::User, out);
        } else if !self.manager.rules.late_cancels_are_noted() {
            self.reject_cancel(handle, out);
        } else if self.manager.orders.get(handle).is_cancel_pending() {
            self.counters.idle_cancels += 1;
        } else if decrement == self.books.order(handle).open {
            self.note_cancel(handle, out);
        } else {
            self.reject_cancel(handle, out);
        }
    }

    /// Cancels the remaining shares of a resting order.
    pub(crate) fn cancel_remainder(
        &mut self,
        handle: OrderHandle,
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        let open = self.books.order(handle).open;
        self.take_shares(handle, open, reason, out);
    }

    /// The shares to remove so that `intended` is the order's total size, executed shares included;
    /// all remaining ones if `intended` is less than the executed shares. `None` if that removes
    /// none or leaves part of a lot.
    pub(crate) fn decrement(
        &self,
        order: &OpenOrder,
        open: Quantity,
        intended: Quantity,
    ) -> Option<Quantity> {
        let &OpenOrder { executed, instrument, .. } = order;
        let leaves = intended.0.saturating_sub(executed.0);
        let instrument = self.manager.instruments.get(instrument.0.into()).expect("it trades");
        (leaves < open.0 && leaves.is_multiple_of(instrument.lot_size))
            .then(|| Quantity(open.0 - leaves))
    }

    /// Removes shares from a resting order and emits the event.
    fn take_shares(
        &mut self,
        handle: OrderHandle,
        quantity: Quantity,
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        let order = *self.manager.orders.get(handle);
        let cut = self.withdraw(handle, quantity);
        self.record_best_prices(order.instrument);
        self.emit_canceled(&order, &cut, reason, out);
    }

    /// Removes shares from a resting order and releases the cash or shares held for them.
    pub(crate) fn withdraw(&mut self, handle: OrderHandle, quantity: Quantity) -> Reduction {
        let view = self.books.order(handle);
        let OrderView { open, .. } = view;
        let order = self.manager.orders.get(handle);
        let &OpenOrder { side, firm, cash, shares, instrument, fee, .. } = order;
        let worth = order.worth();
        let instrument = self.manager.instruments.get(instrument.0.into());
        let scale = instrument.expect("it trades").scale;
        let (all, gone) = (value(worth, open, scale), value(worth, quantity, scale));
        self.manager.release(&Remainder { side, firm, cash, shares, value: gone, quantity });
        if side.is_buy() {
            self.manager.release_fee(cash, fee.hold(all) - fee.hold(all - gone));
        }
        let leaves = self.books.reduce(handle, quantity);
        if leaves.is_zero() {
            self.close_order(handle);
        }
        Reduction::of(&view, quantity)
    }

    /// Whether an order is final: its auction is near, so it can be neither canceled nor replaced.
    pub(crate) fn is_final(&self, handle: OrderHandle) -> bool {
        let order = self.manager.orders.get(handle);
        order.is_final(self.trading_of(order.instrument).phase)
    }

    /// Marks a final order, to be canceled as soon as it is no longer final.
    fn note_cancel(&mut self, handle: OrderHandle, out: &mut dyn EventSink) {
        self.counters.late_cancels += 1;
        let order = self.manager.orders.get_mut(handle);
        order.note_cancel();
        let route = Route::order_entry(order.port, order.firm);
        let noted = cancel_rejected(order).pending();
        self.emit(route, &noted, out);
    }

    pub(crate) fn reject_cancel(&mut self, handle: OrderHandle, out: &mut dyn EventSink) {
        self.counters.late_cancels += 1;
        let order = self.manager.orders.get(handle);
        self.emit(Route::order_entry(order.port, order.firm), &cancel_rejected(order), out);
    }
}

fn cancel_rejected(order: &OpenOrder) -> CancelRejected {
    CancelRejected {
        header: header_of::<CancelRejected>(order.instrument),
        user_ref_num: order.user_ref_num,
        user_ref_idx: order.user_ref_idx,
        reserved: [0; 19],
    }
}

/// The participant's event for shares canceled from a resting order, with the numbers of canceled
/// and remaining shares.
#[inline]
pub(crate) fn canceled(
    order: &OpenOrder,
    (decrement, leaves): (Quantity, Quantity),
    reason: CancelReason,
) -> Canceled {
    Canceled {
        header: header_of::<Canceled>(order.instrument),
        order: order.order,
        user_ref_num: order.user_ref_num,
        decrement,
        leaves,
        user_ref_idx: order.user_ref_idx,
        reason: reason.byte(),
        reserved: [0; 2],
    }
}

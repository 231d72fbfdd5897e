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
        let Some(handle) = found else { return self.cancel_outside_book(cancel, out) };
        let order = self.manager.orders.get(handle);
        let open = self.books.order(handle).open;
        let Some(decrement) = self.decrement(order, open, cancel.quantity) else {
            return self.cancel_outside_book(cancel, out);
        };
        if !self.is_final(handle) {
            return self.cancel_shares(handle, decrement, CancelReason::User, out);
        }

        // The order's auction is near, so only a cancel of all its shares is kept for later.
        if !self.manager.rules.late_cancels_are_noted() {
            self.reject_cancel(handle, out);
        } else if order.is_cancel_pending() {
            self.counters.idle_cancels += 1;
        } else if decrement == open {
            self.defer_cancel(handle, out);
        } else {
            self.reject_cancel(handle, out);
        }
    }

    /// Handles a cancel that changes no resting order. It may name an order that is parked between
    /// two trading days.
    fn cancel_outside_book(&mut self, cancel: &Cancel, out: &mut dyn EventSink) {
        if !self.cancel_parked(cancel, out) {
            self.counters.idle_cancels += 1;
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
        self.cancel_shares(handle, open, reason, out);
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
        let is_valid = leaves < open.0 && leaves.is_multiple_of(instrument.lot_size);
        is_valid.then(|| Quantity(open.0 - leaves))
    }

    /// Removes shares from a resting order and emits the event.
    fn cancel_shares(
        &mut self,
        handle: OrderHandle,
        quantity: Quantity,
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        // A copy, because an order without shares is closed before its event is emitted.
        let order = *self.manager.orders.get(handle);
        let cut = self.withdraw(handle, quantity);
        self.record_best_prices(order.instrument);
        self.emit_canceled(&order, &cut, reason, out);
    }

    /// Removes shares from a resting order and releases the cash or shares held for them.
    pub(crate) fn withdraw(&mut self, handle: OrderHandle, quantity: Quantity) -> Reduction {
        let view = self.books.order(handle);
        let order = self.manager.orders.get(handle);
        let &OpenOrder { side, firm, cash, shares, instrument, fee, .. } = order;
        let worth = order.worth();
        let instrument = self.manager.instruments.get(instrument.0.into());
        let scale = instrument.expect("it trades").scale;
        let value_before = value(worth, view.open, scale);
        let removed = value(worth, quantity, scale);
        self.manager.release(&Remainder { side, firm, cash, shares, value: removed, quantity });
        if side.is_buy() {
            // Fee holds are rounded, so the release is the difference of two holds.
            let fee_released = fee.hold(value_before) - fee.hold(value_before - removed);
            self.manager.release_fee(cash, fee_released);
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
    fn defer_cancel(&mut self, handle: OrderHandle, out: &mut dyn EventSink) {
        self.counters.late_cancels += 1;
        let order = self.manager.orders.get_mut(handle);
        order.note_cancel();
        let route = Route::order_entry(order.port, order.firm);
        let noted = cancel_rejected(order).pending();
        self.emit(route, &noted, out);
    }

    /// Tells the owner of a final order that its request is too late.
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
    decrement: Quantity,
    leaves: Quantity,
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

//! The fast path of the most frequent commands: entering, canceling and replacing a simple limit
//! order.
//!
//! [`OrderManager::enter_fast`] says which orders are eligible. The fast path only saves time: any
//! other command, and any that might be refused, goes through the full checks, with the same result
//! as if this module did not exist. A test compares both paths.
//!
//! All of it is compiled as one function, so what it calls has the attribute `#[inline(always)]`.
//! Calls took up to a tenth of the time.
//!
//! [`OrderManager::enter_fast`]: crate::order_manager::OrderManager::enter_fast

use rialto_protocol::types::command::{Cancel, CommandHeader, NewOrder, Replace};
use rialto_protocol::types::{
    CancelReason, Line, OrderHandle, OrderRef, OrderState, Quantity, Record, Side, UserRefNum,
};

use super::Engine;
use super::canceling::canceled;
use super::events::{Outlet, Route};
use super::replacing::replaced;
use super::trading::{Arrival, accepted};
use crate::matching::{BookSide, Incoming, Section};
use crate::order_manager::{Admitted, OpenOrder, Touch};

impl Engine {
    /// Carries out the command that begins at `lines[0]`, if it can take the fast path. Returns the
    /// lines after it, or `None` if nothing has changed.
    pub(super) fn apply_fast<'a>(
        &mut self,
        lines: &'a [Line],
        out: &mut dyn Outlet,
    ) -> Option<&'a [Line]> {
        #[cfg(test)]
        if self.checks_fully {
            return None;
        }
        let &[kind, size, ..] = &lines.first()?.0;
        let is_done = match (kind, size) {
            (NewOrder::KIND, NewOrder::LINES) => self.enter_fast(NewOrder::view(lines)?, out),
            (Cancel::KIND, Cancel::LINES) => self.cancel_fast(Cancel::view(lines)?, out),
            (Replace::KIND, Replace::LINES) => self.replace_fast(Replace::view(lines)?, out),
            _ => false,
        };
        #[cfg(test)]
        {
            self.fast_path_commands += u64::from(is_done);
        }
        is_done.then(|| &lines[usize::from(size)..])
    }

    fn enter_fast(&mut self, order: &NewOrder, out: &mut dyn Outlet) -> bool {
        if self.manager.guess.instrument.is_none() {
            // Nothing is prefetched for a command that is alone in its frame. The order's index
            // entry is needed last, so it has time to arrive.
            self.manager.orders.prefetch_number(order.header.port, 0, order.user_ref_num);
        }
        let Some(admitted) = self.admit_fast(order, false) else { return false };
        if admitted.trades {
            let admission = self.manager.admission(order, &admitted);
            self.enter(order, &admission, None, out);
            return true;
        }
        let terms = (admitted.instrument, order.price, admitted.account);
        let accepted = || accepted(order, terms, OrderState::Live, order.quantity);
        let route = Route::order_entry(order.header.port, admitted.firm).and_feed(true);
        let shown_as = OrderRef(self.emit_new(route, accepted, out));
        self.rest_fast(order, admitted, (shown_as, Quantity::ZERO));
        true
    }

    fn cancel_fast(&mut self, cancel: &Cancel, out: &mut dyn Outlet) -> bool {
        let &Cancel { ref header, user_ref_num, quantity, user_ref_idx, .. } = cancel;
        // Only ports for order entry have orders, so the port's kind need not be checked.
        let has_session = self.manager.session(header.port, header.epoch).is_some();
        if !(has_session && header.form_error == 0 && quantity.is_zero()) {
            return false;
        }
        let found = self.find_fast(header, user_ref_idx, user_ref_num);
        let Some((handle, order, open)) = found else { return false };
        self.manager.release_fast(&order, open);
        self.manager.close_order(handle);
        self.books.remove(handle);
        let canceled = || canceled(&order, (open, Quantity::ZERO), CancelReason::User);
        let route = Route::order_entry(order.port, order.firm).and_feed(true);
        self.emit_new(route, canceled, out);
        true
    }

    fn replace_fast(&mut self, replace: &Replace, out: &mut dyn Outlet) -> bool {
        let number = replace.orig_user_ref_num;
        let found = self.find_fast(&replace.header, replace.user_ref_idx, number);
        let Some((handle, original, open)) = found else { return false };
        let is_eligible = replace.self_match() == 0 && original.attribution().is_none();
        let order = if is_eligible { self.manager.successor(replace, &original) } else { None };
        let Some(order) = order else { return false };
        // The successor can use what the original held.
        let held = self.manager.release_fast(&original, open);
        let Some(admitted) = self.admit_fast(&order, true) else {
            self.manager.hold_fast(&original, &held);
            return false;
        };
        self.manager.close_order(handle);
        self.books.remove(handle);
        let terms = (order.price, original.executed);
        let shown_as = original.order;
        let replaced = || replaced(replace, (&original, shown_as), &order, terms, Arrival::Rests);
        let route = Route::order_entry(original.port, original.firm).and_feed(true);
        let shown_as = OrderRef(self.emit_new(route, replaced, out));
        self.rest_fast(&order, admitted, (shown_as, original.executed));
        true
    }

    #[inline(always)]
    fn admit_fast(&mut self, order: &NewOrder, replaces: bool) -> Option<Admitted> {
        let Self { manager, books, now, .. } = self;
        manager.enter_fast(order, *now, replaces, |id, side: Side| Touch {
            bid: books.best_bid(id),
            crosses: books.crosses(id, BookSide::from(side), order.price),
        })
    }

    #[inline(always)]
    fn rest_fast(
        &mut self,
        order: &NewOrder,
        admitted: Admitted,
        (shown_as, executed): (OrderRef, Quantity),
    ) {
        let incoming = Incoming {
            order: shown_as,
            side: admitted.side.into(),
            price: order.price,
            open: order.quantity,
            display: Quantity::MAX,
        };
        let handle = self.books.collect(admitted.instrument, Section::Continuous, &incoming);
        self.manager.open_fast(handle, order, admitted, (shown_as, executed));
    }

    /// Finds an order and its open shares, if its owner and the feed get the same event when all
    /// these shares are removed, and nothing else follows from that.
    #[inline(always)]
    fn find_fast(
        &self,
        header: &CommandHeader,
        channel: u8,
        number: UserRefNum,
    ) -> Option<(OrderHandle, OpenOrder, Quantity)> {
        let handle = self.manager.find_order(header.port, channel, number)?;
        let order = self.manager.orders.get(handle);
        let open = self.books.all_shown(handle)?;
        let is_eligible = order.cross_type == b'N'
            && !order.expires
            && self.trading_of(order.instrument).band_bps == 0;
        is_eligible.then_some((handle, *order, open))
    }
}

//! The fast path: what the most frequent commands skip.
//!
//! - Every order and Replace skips the general parser and dispatch, unless a timer is due.
//! - An ordinary order in continuous trading, also that of a Replace, is admitted as `is_fast`: see
//!   `order_manager::terms`. It skips the checks of rare terms, and if it rests on arrival, also
//!   matching. All other checks are the same code for every order.
//! - A cancel has a shorter handler if it removes a whole order that is fully displayed and does
//!   not expire.
//!
//! The fast path only saves time: the result is the same as without it, which a test compares.
//!
//! The small steps of this path are `#[inline(always)]`: calls took up to a tenth of the time.

use rialto_protocol::types::command::{Cancel, Identity, NewOrder, Replace};
use rialto_protocol::types::{CancelReason, Line, OrderRef, Quantity, Record};

use crate::Engine;
use crate::events::{EventSink, Route};
use crate::matching::{Incoming, Section};
use crate::order_manager::AdmittedOrder;
use crate::orders::canceling::canceled;

/// Sizes in lines of an order and a Replace with a client order id.
const ORDER_WITH_ID: u8 = NewOrder::LINES + 1;
const REPLACE_WITH_ID: u8 = Replace::LINES + 1;

impl Engine {
    /// Carries out the command that begins at `lines[0]` without the general parser, if it is any
    /// order or Replace, or a simple cancel. Returns the lines after it. `None` means that nothing
    /// has changed, and the command must take the general path.
    pub(super) fn apply_fast<'a>(
        &mut self,
        lines: &'a [Line],
        out: &mut dyn EventSink,
    ) -> Option<&'a [Line]> {
        if !(self.limits_set && self.manager.has_fast_path()) {
            return None;
        }
        let &[kind, size, ..] = &lines.first()?.0;
        let (record, after) = lines.split_at_checked(size.into())?;
        let identity = match (kind, size) {
            (Cancel::KIND, Cancel::LINES) => {
                return self.cancel_fast(Cancel::view(record)?, out).then_some(after);
            }
            (NewOrder::KIND, NewOrder::LINES) | (Replace::KIND, Replace::LINES) => None,
            (NewOrder::KIND, ORDER_WITH_ID) | (Replace::KIND, REPLACE_WITH_ID)
                if self.manager.rules.orders_have_ids() =>
            {
                Some(Identity::view(record)?)
            }
            _ => return None,
        };
        match kind {
            NewOrder::KIND => self.new_order(NewOrder::view(record)?, identity, out),
            _ => self.replace(Replace::view(record)?, identity, out),
        }
        Some(after)
    }

    /// Lets an accepted fast-path order rest with all its shares. It is displayed, so the best
    /// prices get no worse, and the price band need not note them.
    #[inline(always)]
    pub(super) fn rest_fast(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        reference: OrderRef,
    ) {
        let incoming = Incoming {
            order: reference,
            side: admitted.side.into(),
            price: admitted.limit,
            open: order.quantity,
            display: Quantity::MAX,
        };
        let handle = self.books.collect(admitted.instrument, Section::Continuous, &incoming);
        let open = self.open_order(order, admitted, reference, admitted.executed);
        self.manager.hold_resting(&open, order.quantity, admitted.notional);
        self.manager.open_order(handle, open, admitted.owner);
    }

    /// Cancels a whole order, if its owner and the feed get the same event and nothing else follows
    /// from it. Otherwise returns false, and nothing has changed.
    fn cancel_fast(&mut self, cancel: &Cancel, out: &mut dyn EventSink) -> bool {
        let &Cancel { ref header, user_ref_num, quantity, user_ref_idx, .. } = cancel;
        // Only ports for order entry have orders, so the port's kind need not be checked.
        let has_session = self.manager.session(header.port, header.epoch).is_some();
        if !(has_session && header.form_error == 0 && quantity.is_zero()) {
            return false;
        }
        let found = self.manager.find_order(header.port, user_ref_idx, user_ref_num);
        let Some(handle) = found else { return false };
        let order = *self.manager.orders.get(handle);
        let is_simple = order.cross_type == b'N' && !order.expires;
        let Some(open) = self.books.all_shown(handle).filter(|_| is_simple) else { return false };

        // This reads the order's place in the book, so it comes before the removal.
        let moves_band = self.may_move_band(order.instrument, handle);
        self.manager.release_resting(&order, open);
        self.manager.close_order(handle);
        self.books.remove(handle);
        if moves_band {
            self.record_best_prices(order.instrument);
        }
        let event = || canceled(&order, open, Quantity::ZERO, CancelReason::User);
        let route = Route::order_entry(order.port, order.firm).and_feed(true);
        self.emit_with(route, event, out);
        self.fast_path_commands += 1;
        true
    }
}

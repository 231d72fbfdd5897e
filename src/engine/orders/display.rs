//! Display: how much of an order the feed shows, and the events when that changes.
//!
//! A hidden order is in no message of the feed until it trades. Of a reserve (iceberg) order the
//! feed shows one part at a time: the first under the order's own reference, each later one under
//! the reference of the event that showed it. Shares removed from a reserve order are taken from
//! the part that is not shown first. This includes fills of an auction, so that an order keeps its
//! place until the auction is over. Orders that wait for an auction are hidden.

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::event::{Reduced, Restated};
use rialto_protocol::types::{CancelReason, Liquidity, OrderRef, Quantity, RestateReason};

use crate::events::{EventSink, Route};
use crate::matching::{Fill, OrderView};
use crate::order_manager::{OpenOrder, cross_of};
use crate::orders::canceling::canceled;
use crate::{Engine, header_of};

/// Shares removed from a resting order, and how many of them the feed had shown.
#[derive(Clone, Copy)]
pub(crate) struct Reduction {
    /// Shares removed.
    quantity: Quantity,
    /// Shares that remain.
    pub(crate) leaves: Quantity,
    /// The reference under which the feed showed the order, none if it was hidden.
    pub(crate) shown_as: OrderRef,
    /// Removed shares that the feed had shown.
    pub(crate) shown: Quantity,
    /// Shown shares that remain.
    shown_leaves: Quantity,
}

impl Reduction {
    /// Computes the removal of `quantity` shares; `order` is the state before it.
    pub(crate) fn of(order: &OrderView, quantity: Quantity) -> Self {
        let leaves = Quantity(order.open.0 - quantity.0);
        let shown_leaves = order.shown.min(leaves);
        let shown = Quantity(order.shown.0 - shown_leaves.0);
        Self { quantity, leaves, shown_as: order.shown_as, shown, shown_leaves }
    }

    /// Whether the owner's event is right for the feed too. It is not for a hidden order, nor for a
    /// reserve order that is shown under another reference or loses shares that were not shown.
    pub(crate) fn suits_feed(&self, order: &OpenOrder) -> bool {
        let is_all_shown = self.leaves.is_zero() || self.shown == self.quantity;
        self.shown_as == order.order && is_all_shown
    }
}

/// The most shares of a resting order that are shown at a time; none while it waits for an auction.
pub(crate) fn display_of(order: &NewOrder) -> Quantity {
    if cross_of(order).is_some() {
        return Quantity::ZERO;
    }
    match (order.display, order.max_floor) {
        (b'N', _) => Quantity::ZERO,
        (_, Quantity::ZERO) => Quantity::MAX,
        (_, floor) => floor,
    }
}

/// Shares that the feed shows of an order that rests with `open` shares.
pub(crate) fn shown_of(order: &NewOrder, open: Quantity) -> Quantity {
    display_of(order).min(open)
}

/// The liquidity flag for a fill of a resting order; `shown_as` is none if the order is hidden.
pub(crate) const fn liquidity_of(shown_as: OrderRef) -> Liquidity {
    if shown_as.is_none() { Liquidity::AddedHidden } else { Liquidity::Added }
}

impl Engine {
    /// Shows the next part of a reserve order, after the part that was shown has traded.
    pub(crate) fn restate(&mut self, fill: &Fill, order: &OpenOrder, out: &mut dyn EventSink) {
        let restated = Restated {
            header: header_of::<Restated>(order.instrument),
            order: order.order,
            price: fill.price,
            user_ref_num: order.user_ref_num,
            quantity: fill.refresh,
            user_ref_idx: order.user_ref_idx,
            side: order.side.byte(),
            reason: RestateReason::Refresh.byte(),
            reserved: [0; 61],
        }
        .attributed_to(order.attribution());
        let route = Route::order_entry(order.port, order.firm).and_feed(true);
        let shown_as = OrderRef(self.emit(route, &restated, out));
        self.books.refresh(fill.handle, shown_as);
    }

    /// Emits the cancel of shares of a resting order: one event for owner and feed if it is right
    /// for both, else one for each.
    pub(crate) fn emit_canceled(
        &mut self,
        order: &OpenOrder,
        cut: &Reduction,
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        let &Reduction { quantity, leaves, .. } = cut;
        let suits_feed = cut.suits_feed(order);
        let route = Route::order_entry(order.port, order.firm).and_feed(suits_feed);
        self.emit(route, &canceled(order, quantity, leaves, reason), out);
        if !suits_feed {
            self.emit_reduced(order, cut, out);
        }
    }

    /// Emits to the feed alone that shown shares were removed, if any were.
    pub(crate) fn emit_reduced(
        &mut self,
        order: &OpenOrder,
        cut: &Reduction,
        out: &mut dyn EventSink,
    ) {
        if cut.shown.is_zero() {
            return;
        }
        let reduced = Reduced {
            header: header_of::<Reduced>(order.instrument),
            shown_as: cut.shown_as,
            quantity: cut.shown,
            leaves: cut.shown_leaves,
            reserved: [0; 8],
        };
        self.emit(Route::FEED, &reduced, out);
    }
}

//! Self-match prevention: orders of one owner never trade with each other.
//!
//! Each firm defines what counts as one owner: the firm, an account or a group. If an incoming
//! order would trade with an order of its owner, the incoming order's strategy applies instead, and
//! matching continues:
//!
//! | strategy | resting order | incoming order |
//! |---|---|---|
//! | `W` cancel newest, the default | unchanged | loses all remaining shares |
//! | `O` cancel oldest | loses all remaining shares | unchanged |
//! | `D` decrement both | loses the shares that would have traded | loses as many |
//!
//! A reserve order counts with all its shares, not only with the shown ones. The owner of an order
//! that loses shares gets an OUCH `D`; the feed reports removed shares of resting orders as it does
//! for any cancel. The successor of a Replace that names no strategy has its original's. Each
//! prevented match counts towards the number of orders with which an order may trade.
//!
//! An order with a minimum quantity dies on arrival if prevented matches would leave less than
//! that.
//!
//! Auctions do not prevent self-matches: see [`crossing`](crate::crossing).

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::event::SelfMatchCanceled;
use rialto_protocol::types::{Liquidity, OrderHandle, Quantity, SelfMatchKey, SelfMatchStrategy};

use crate::events::{EventSink, Route};
use crate::matching::{Incoming, OrderView};
use crate::order_manager::{AdmittedOrder, OpenOrder, Remainder, SelfMatch};
use crate::orders::display::liquidity_of;
use crate::orders::trading::value;
use crate::{Engine, header_of};

impl Engine {
    /// Applies the strategy if the next resting order that an incoming one matches has the same
    /// owner. Returns false if the two may trade, or if none matches.
    pub(crate) fn prevent_self_match(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        incoming: &mut Incoming,
        out: &mut dyn EventSink,
    ) -> bool {
        let instrument = admitted.instrument;
        if incoming.open.is_zero() || !self.books.crosses(instrument, incoming.side, incoming.price)
        {
            return false;
        }
        let first = self.books.first(instrument, incoming.side.opposite()).expect("it crosses");
        let Some(strategy) = self.prevention(first, order, admitted) else { return false };
        let met = self.books.order(first);
        let resting = *self.manager.orders.get(first);
        let prevented = met.open.min(incoming.open);
        let (of_resting, of_incoming) = match strategy {
            SelfMatchStrategy::CancelOldest => (met.open, Quantity::ZERO),
            SelfMatchStrategy::CancelNewest => (Quantity::ZERO, incoming.open),
            SelfMatchStrategy::DecrementBoth => (prevented, prevented),
        };
        if !of_resting.is_zero() {
            let cut = self.withdraw(met.handle, of_resting);
            let canceled = SelfMatchCanceled {
                decrement: of_resting,
                leaves: cut.leaves,
                prevented,
                ..resting_canceled(&resting, &met, incoming, strategy)
            };
            let suits_feed = cut.suits_feed(&resting);
            let route = Route::order_entry(resting.port, resting.firm).and_feed(suits_feed);
            self.emit(route, &canceled, out);
            if !suits_feed {
                self.emit_reduced(&resting, &cut, out);
            }
        }
        if !of_incoming.is_zero() {
            incoming.open.0 -= of_incoming.0;
            let &AdmittedOrder { side, firm, cash, shares, .. } = admitted;
            let value = value(admitted.worth, of_incoming, admitted.scale);
            let quantity = of_incoming;
            self.manager.release(&Remainder { side, firm, cash, shares, value, quantity });
            let canceled = SelfMatchCanceled {
                order: incoming.order,
                contra: met.order,
                user_ref_num: order.user_ref_num,
                decrement: of_incoming,
                leaves: incoming.open,
                prevented,
                user_ref_idx: order.user_ref_idx,
                liquidity: Liquidity::Removed.byte(),
                ..resting_canceled(&resting, &met, incoming, strategy)
            };
            self.emit(Route::order_entry(order.header.port, firm), &canceled, out);
        }
        true
    }

    /// The strategy that applies between an incoming and a resting order; `None` if they may trade.
    pub(crate) fn prevention(
        &self,
        resting: OrderHandle,
        order: &NewOrder,
        admitted: &AdmittedOrder,
    ) -> Option<SelfMatchStrategy> {
        let resting = self.manager.orders.get(resting);
        if resting.firm != admitted.firm {
            return None;
        }
        let SelfMatch { key, strategy } = self.manager.self_match_of(order, admitted.firm)?;
        let is_own = match key {
            SelfMatchKey::None => false,
            SelfMatchKey::Firm => true,
            SelfMatchKey::Account => resting.account == admitted.account,
            SelfMatchKey::Group => resting.group_id == order.group_id,
        };
        is_own.then_some(strategy)
    }
}

/// The event for the resting order, before the numbers of shares are filled in.
fn resting_canceled(
    resting: &OpenOrder,
    met: &OrderView,
    incoming: &Incoming,
    strategy: SelfMatchStrategy,
) -> SelfMatchCanceled {
    SelfMatchCanceled {
        header: header_of::<SelfMatchCanceled>(resting.instrument),
        order: resting.order,
        contra: incoming.order,
        price: met.price,
        user_ref_num: resting.user_ref_num,
        decrement: Quantity::ZERO,
        leaves: met.open,
        prevented: Quantity::ZERO,
        user_ref_idx: resting.user_ref_idx,
        liquidity: liquidity_of(met.shown_as).byte(),
        strategy: strategy.byte(),
        reserved: [0; 45],
    }
}

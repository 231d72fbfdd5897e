//! Replacing: an open order is replaced by a successor with new terms and a new time priority.
//!
//! One command removes the original from the book and enters its successor. The cash or shares held
//! for the original are available to the successor, and no other command comes in between. The
//! first rule that applies decides:
//!
//! | situation | answer | the new number |
//! |---|---|---|
//! | the session has ended | none | stays unused |
//! | a carried order has taken the new number | `J` 0x83; the original stays | stays taken |
//! | the original is not open, or the new number is not a higher one | none | stays unused |
//! | the port exceeds a message rate | `J` 0x29 or 0x28; the original stays | is used up |
//! | the original is final: its auction is near | `J` 0x15; the original stays | is used up |
//! | the client order id was used, or has no room | `J` 0x80, 0x0F; the original stays | is used |
//! | the exchange's disk is nearly full | `J` 0x84; the original stays | is used up |
//! | the successor would be refused | `C` of the original, reason `U` | stays unused |
//! | it asks for no more shares than are executed | the same `C` | stays unused |
//! | either, with option 0x84 | `J` with the reason; the original stays | is used up |
//! | none of these | `U`, then the events that follow an Accepted | is used up |
//!
//! Above a message rate the original stays, as the specification demands for final orders. It also
//! stays if the client order id was used, because the Replace is then most likely a repetition.
//!
//! The quantity includes the executed shares of the whole chain of replaced orders. The successor
//! has the original's instrument, side and account; a Replace that names another side is refused.
//! It also has the original's self-match strategy, unless the Replace names another.

use rialto_protocol::types::command::{Identity, NewOrder, Replace};
use rialto_protocol::types::event::{EventHeader, Rejected, Replaced};
use rialto_protocol::types::{
    CancelReason, OrderHandle, OrderRef, PortId, Price, Quantity, RejectReason,
};

use crate::events::{EventSink, Route};
use crate::order_manager::{AdmittedOrder, NamedRows, OpenOrder};
use crate::orders::trading::{EntryOutcome, accepted_price};
use crate::{Engine, header_of};

/// The order that a Replace removes.
#[derive(Clone, Copy)]
pub(crate) struct Original<'a> {
    pub(crate) order: &'a OpenOrder,
    /// The reference under which the feed showed it; none if it was hidden.
    pub(crate) shown_as: OrderRef,
}

/// The order that a Replace enters.
#[derive(Clone, Copy)]
pub(crate) struct Successor<'a> {
    pub(crate) order: &'a NewOrder,
    /// The price that applies to it.
    pub(crate) price: Price,
    /// The executed shares of the whole chain of replaced orders.
    pub(crate) executed: Quantity,
    /// The shares that the feed shows.
    pub(crate) shown: Quantity,
    pub(crate) outcome: EntryOutcome,
}

impl Engine {
    /// Replaces an order by the table above.
    pub(crate) fn replace(
        &mut self,
        replace: &Replace,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) {
        let port = replace.header.port;
        let channel = replace.user_ref_idx;
        let Some(row) = self.trading_port(&replace.header) else { return };
        let is_new = row.user_refs.is_new(channel, replace.user_ref_num);
        if !is_new && self.manager.rejects_request_number(port, channel, replace.user_ref_num) {
            let reason = RejectReason::NumberTakenByCarriedOrder.code();
            return self.reject_replace(replace, identity, reason, out);
        }
        let Some(handle) = self.manager.find_order(port, channel, replace.orig_user_ref_num) else {
            if is_new && self.find_parked(port, channel, replace.orig_user_ref_num).is_some() {
                self.reject_replace(replace, identity, RejectReason::PostMarket.code(), out);
            } else {
                self.counters.idle_replaces += 1;
            }
            return;
        };
        if !is_new {
            self.counters.duplicate_orders += 1;
            return;
        }
        let original = *self.manager.orders.get(handle);
        let named = self.manager.named_by_successor(&original);
        if let Err(reason) = self.check_replace(port, handle, named, identity) {
            return self.reject_replace(replace, identity, reason.code(), out);
        }

        if replace.keeps_place()
            && self.manager.rules.has_conditions()
            && self.replace_in_place(replace, identity, handle, out)
        {
            return;
        }

        // The successor may use what the original holds, so that is released first. The original
        // stays in the book during the checks, or a refusal would cost it its time priority. They
        // read the best bid only for a sale, whose original is not among the bids.
        let resting = self.books.order(handle);
        let released = self.manager.release_resting(&original, resting.open);
        if let Some(conditions) = identity
            && conditions.has_conditions()
            && self.manager.rules.has_conditions()
        {
            let accepted = self.manager.successor_of(replace, &original).and_then(|order| {
                self.accept_conditional(&order, named, conditions, Some((replace, handle)), out)
            });
            if let Err(reason) = accepted {
                self.refuse_successor(replace, identity, handle, released, reason, out);
            }
            return;
        }
        let best_bid = |id| self.books.best_bid(id);
        let (mut order, admitted) =
            match self.manager.admit_successor(replace, named, &original, best_bid) {
                Ok(successor) => successor,
                Err(reason) => {
                    return self.refuse_successor(replace, identity, handle, released, reason, out);
                }
            };

        // This reads the original's place in the book, so it comes before the removal.
        let moves_band = self.may_move_band(original.instrument, handle);
        self.close_order(handle);
        self.books.remove(handle);
        order.display = self.display_as_before(&order, &original, resting.shown_as);
        let removed = Original { order: &original, shown_as: resting.shown_as };
        self.enter_successor(replace, identity, removed, &order, &admitted, out);
        if moves_band {
            self.record_best_prices(original.instrument);
        }
    }

    /// Counts a Replace towards its port's message rates, and makes the checks whose failure leaves
    /// the original at `handle` as it is.
    #[inline(always)]
    fn check_replace(
        &mut self,
        port: PortId,
        handle: OrderHandle,
        named: NamedRows,
        identity: Option<&Identity>,
    ) -> Result<(), RejectReason> {
        self.manager.check_message_rates(port, named.instrument, self.now)?;
        if self.is_final(handle) {
            return Err(RejectReason::ReplaceNotAllowed);
        }
        let Some(identity) = identity else { return Ok(()) };
        self.manager.check_client_order_id(named.account, identity)
    }

    /// Gives the original its holds back, and cancels it unless the Replace asks that it stays.
    /// `released` is the value of its shares.
    #[cold]
    fn refuse_successor(
        &mut self,
        replace: &Replace,
        identity: Option<&Identity>,
        handle: OrderHandle,
        released: i64,
        reason: u16,
        out: &mut dyn EventSink,
    ) {
        let original = *self.manager.orders.get(handle);
        self.manager.hold_resting(&original, self.books.order(handle).open, released);
        let asks_to_keep =
            replace.keeps_original() && self.manager.rules.replace_may_keep_original();
        // A full disk is no fault of the Replace.
        if asks_to_keep || reason == RejectReason::DiskFull.code() {
            self.reject_replace(replace, identity, reason, out);
        } else {
            self.cancel_remainder(handle, CancelReason::User, out);
        }
    }

    /// Rejects a Replace, which uses up its number. The original stays.
    fn reject_replace(
        &mut self,
        replace: &Replace,
        identity: Option<&Identity>,
        reason: u16,
        out: &mut dyn EventSink,
    ) {
        let port = self.manager.ports.get_mut(replace.header.port.0).expect("it has a session");
        port.user_refs.consume(replace.user_ref_idx, replace.user_ref_num);
        self.emit_rejected(replace.header.port, &rejected(replace, reason), identity, out);
    }

    /// Emits `Replaced` for a successor that passed the checks, and trades it like a new order.
    #[inline(always)]
    fn enter_successor(
        &mut self,
        replace: &Replace,
        identity: Option<&Identity>,
        original: Original<'_>,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        out: &mut dyn EventSink,
    ) {
        let port = self.manager.ports.get_mut(replace.header.port.0).expect("it has a session");
        let is_new = port.user_refs.consume(replace.user_ref_idx, replace.user_ref_num);
        assert!(is_new, "number {} was used before", replace.user_ref_num);

        let outcome = self.entry_outcome(order, admitted);
        let shown = outcome.shown_of(order, admitted.is_fast);
        let price = accepted_price(order, admitted);
        let successor = Successor { order, price, executed: admitted.executed, shown, outcome };
        let has_strategy = self.manager.rules.replace_keeps_self_match();
        let firm = self.attribution(order, admitted);
        let event = || {
            replaced(replace, original, successor)
                .with_self_match(if has_strategy { replace.self_match() } else { 0 })
                .attributed_to(firm)
        };
        let in_feed = !original.shown_as.is_none() || !shown.is_zero();
        let route = Route::order_entry(original.order.port, original.order.firm).and_feed(in_feed);
        let reference = OrderRef(self.emit_with(route, event, out));
        self.identify(order, admitted, identity, reference, out);
        self.trade(order, admitted, outcome, reference, out);
        if order.cross_type == b'C' {
            self.keep_for_close(order, identity);
        }
    }

    /// The successor's `display`. If both orders are shown, the feed names the successor's firm if
    /// and only if it named the original's: ITCH's Order Replace has no firm, so readers keep the
    /// original's.
    pub(crate) fn display_as_before(
        &self,
        order: &NewOrder,
        original: &OpenOrder,
        shown_as: OrderRef,
    ) -> u8 {
        let both_shown = !shown_as.is_none() && order.display != b'N';
        if !both_shown || !self.manager.rules.feed_names_firms_and_bans() {
            return order.display;
        }
        match order.display {
            _ if !original.attribution().is_none() => b'A',
            b'A' => b'Y',
            other => other,
        }
    }
}

fn rejected(replace: &Replace, reason: u16) -> Rejected {
    Rejected {
        header: EventHeader::new::<Rejected>(),
        user_ref_num: replace.user_ref_num,
        reason,
        user_ref_idx: replace.user_ref_idx,
        reserved: 0,
        cl_ord_id: replace.cl_ord_id,
        reserved2: [0; 2],
    }
}

/// The event for a replaced order.
#[inline(always)]
pub(crate) fn replaced(
    replace: &Replace,
    original: Original<'_>,
    successor: Successor<'_>,
) -> Replaced {
    let Original { order: original, shown_as } = original;
    let Successor { order, price, executed, shown, outcome } = successor;
    Replaced {
        header: header_of::<Replaced>(original.instrument),
        original: original.order,
        original_shown_as: shown_as,
        price,
        discretion_price: order.discretion_price,
        symbol: order.symbol,
        orig_user_ref_num: replace.orig_user_ref_num,
        user_ref_num: order.user_ref_num,
        quantity: order.quantity,
        executed,
        shown,
        min_quantity: order.min_quantity,
        max_floor: order.max_floor,
        expire_time_s: order.expire_time_s,
        peg_offset: order.peg_offset,
        discretion_peg_offset: order.discretion_peg_offset,
        random_reserves: order.random_reserves,
        locate_broker: order.locate_broker,
        account: original.account,
        cl_ord_id: order.cl_ord_id,
        group_id: order.group_id,
        user_ref_idx: order.user_ref_idx,
        side: order.side,
        time_in_force: order.time_in_force,
        display: order.display,
        capacity: order.capacity,
        intermarket_sweep: order.intermarket_sweep,
        cross_type: order.cross_type,
        order_state: outcome.order_state().byte(),
        post_only: order.post_only,
        handling: order.handling,
        price_type: order.price_type,
        shares_located: order.shares_located,
        discretion_price_type: order.discretion_price_type,
        trade_now: order.trade_now,
        rests: u8::from(outcome == EntryOutcome::Rests),
        reserved: [0; 29],
    }
}

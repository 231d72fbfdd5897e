//! Replacing: an open order is replaced by a successor with new terms and a new time priority.
//!
//! One command removes the original from the book and enters its successor. The cash or shares held
//! for the original are available to the successor, and no other command comes in between. The
//! first rule that applies decides:
//!
//! | situation | answer | the new number |
//! |---|---|---|
//! | the session has ended | none | stays unused |
//! | the original is not open, or the new number is not a higher one | none | stays unused |
//! | the port exceeds a message rate | `J` 0x29 or 0x28; the original stays | is used up |
//! | the original is final: its auction is near | `J` 0x15; the original stays | is used up |
//! | the client order id was used, or has no room | `J` 0x80, 0x0F; the original stays | is used |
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
use rialto_protocol::types::{CancelReason, OrderHandle, OrderRef, Price, Quantity, RejectReason};

use crate::events::{EventSink, Route};
use crate::order_manager::{AdmittedOrder, NamedRows, OpenOrder};
use crate::orders::display::Reduction;
use crate::orders::trading::{EntryOutcome, accepted_price};
use crate::{Engine, header_of};

impl Engine {
    /// Replaces an order by the table above.
    pub(crate) fn replace(
        &mut self,
        replace: &Replace,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) {
        let (now, port, channel) = (self.now, replace.header.port, replace.user_ref_idx);
        let Some(row) = self.trading_port(&replace.header) else { return };
        let is_new = row.user_refs.is_new(channel, replace.user_ref_num);
        let Some(handle) = self.manager.find_order(port, channel, replace.orig_user_ref_num) else {
            if is_new && self.find_parked(port, channel, replace.orig_user_ref_num).is_some() {
                return self.reject_replace(
                    (replace, identity),
                    RejectReason::PostMarket.code(),
                    out,
                );
            }
            self.counters.idle_replaces += 1;
            return;
        };
        if !is_new {
            self.counters.duplicate_orders += 1;
            return;
        }
        let original = *self.manager.orders.get(handle);
        let named @ NamedRows { instrument, account } = self.manager.named_by_successor(&original);
        let taken = self.manager.check_message_rates(port, instrument, now);
        let refused = taken
            .err()
            .or_else(|| self.is_final(handle).then_some(RejectReason::ReplaceNotAllowed))
            .or_else(|| self.manager.check_client_order_id(account, identity?).err());
        if let Some(reason) = refused {
            return self.reject_replace((replace, identity), reason.code(), out);
        }

        if replace.keeps_place()
            && self.manager.rules.has_conditions()
            && self.replace_in_place((replace, identity), handle, out)
        {
            return;
        }

        // An order that left the book would lose its time priority, so the checks come first. They
        // read the best bid only for a sale, whose original is not among the bids.
        let resting = self.books.order(handle);
        let held = (resting.open, self.manager.release_resting(&original, resting.open));
        if let Some(it) = identity
            && it.has_conditions()
            && self.manager.rules.has_conditions()
        {
            let order = self.manager.successor_of(replace, &original);
            let accepted = order.and_then(|order| {
                self.accept_conditional((&order, named), it, Some((replace, handle)), out)
            });
            return accepted.unwrap_or_else(|reason| {
                self.refuse_successor((replace, identity), (handle, held), reason, out);
            });
        }
        let bid = |id| self.books.best_bid(id);
        let (mut order, admitted) =
            match self.manager.admit_successor((replace, named), &original, bid) {
                Ok(admitted) => admitted,
                Err(reason) => {
                    return self.refuse_successor((replace, identity), (handle, held), reason, out);
                }
            };
        let moves_band = self.may_move_band(original.instrument, handle);
        self.close_order(handle);
        self.books.remove(handle);
        let cut = Reduction::of(&resting, resting.open);
        order.display = self.display_as_before(&order, &original, cut.shown_as);
        self.enter_successor((replace, identity), (&original, &cut), &order, &admitted, out);
        if moves_band {
            self.record_best_prices(original.instrument);
        }
    }

    /// Gives the original its holds back, and cancels it unless the Replace asks that it stays.
    #[cold]
    fn refuse_successor(
        &mut self,
        asked: (&Replace, Option<&Identity>),
        (handle, held): (OrderHandle, (Quantity, i64)),
        reason: u16,
        out: &mut dyn EventSink,
    ) {
        let original = *self.manager.orders.get(handle);
        self.manager.hold_resting(&original, held);
        if asked.0.keeps_original() && self.manager.rules.replace_may_keep_original() {
            return self.reject_replace(asked, reason, out);
        }
        self.cancel_remainder(handle, CancelReason::User, out);
    }

    /// Rejects a Replace, which uses up its number. The original stays.
    fn reject_replace(
        &mut self,
        (replace, identity): (&Replace, Option<&Identity>),
        reason: u16,
        out: &mut dyn EventSink,
    ) {
        let port = self.manager.ports.get_mut(replace.header.port.0).expect("it has a session");
        port.user_refs.consume(replace.user_ref_idx, replace.user_ref_num);
        self.emit_rejected(replace.header.port, &rejected(replace, reason), identity, out);
    }

    #[inline(always)]
    fn enter_successor(
        &mut self,
        (replace, identity): (&Replace, Option<&Identity>),
        (original, cut): (&OpenOrder, &Reduction),
        order: &NewOrder,
        admitted: &AdmittedOrder,
        out: &mut dyn EventSink,
    ) {
        let port = self.manager.ports.get_mut(replace.header.port.0).expect("it has a session");
        let is_new = port.user_refs.consume(replace.user_ref_idx, replace.user_ref_num);
        assert!(is_new, "number {} was used before", replace.user_ref_num);

        let outcome = self.entry_outcome(order, admitted);
        let shown = outcome.shown_of(order, admitted.is_fast);
        let terms = (accepted_price(order, admitted), admitted.executed, shown);
        let has_strategy = self.manager.rules.replace_keeps_self_match();
        let firm = self.attribution(order, admitted);
        let replaced = || {
            replaced(replace, (original, cut.shown_as), order, terms, outcome)
                .with_self_match(if has_strategy { replace.self_match() } else { 0 })
                .attributed_to(firm)
        };
        let is_seen = !cut.shown_as.is_none() || !shown.is_zero();
        let route = Route::order_entry(original.port, original.firm).and_feed(is_seen);
        let reference = OrderRef(self.emit_with(route, replaced, out));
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

/// The event for a replaced order, with the price that applies to its successor, the executed
/// shares of the whole chain, and the shares that the feed shows.
#[inline(always)]
pub(crate) fn replaced(
    replace: &Replace,
    (original, shown_as): (&OpenOrder, OrderRef),
    order: &NewOrder,
    (price, executed, shown): (Price, Quantity, Quantity),
    outcome: EntryOutcome,
) -> Replaced {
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

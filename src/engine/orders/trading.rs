//! Trading: takes a new order through checks, hold and matching, and puts what remains into a book.
//!
//! 1. [`Engine::new_order`] has the order manager check the order, and rejects it if a check fails.
//! 2. [`Engine::accept`] emits `Accepted`. That event's sequence is the order's reference.
//! 3. [`Engine::trade`] holds its cash or shares, matches it, and books or cancels the remainder.
//!
//! An order that has matched [`FILLS_MAX`](crate::order_manager::FILLS_MAX) others and would match
//! more loses its remaining shares: resting, it would cross the book, and more fills would delay
//! other commands.

use rialto_protocol::types::command::{CommandHeader, Identity, NewOrder};
use rialto_protocol::types::event::{
    Accepted, Canceled, EventHeader, OrderIdentified, Rejected, Rested,
};
use rialto_protocol::types::{
    AccountId, CancelReason, ClientOrderId, FirmId, InstrumentId, OrderHandle, OrderHistory,
    OrderRef, OrderState, Phase, PortId, Price, Quantity, RejectReason, Side, notional,
};

use crate::events::{EventSink, Route};
use crate::matching::{Incoming, Section};
use crate::order_manager::{
    ATTRIBUTED, AdmittedOrder, FeeMeter, NamedRows, OpenOrder, Port, Remainder, cross_of,
};
use crate::orders::display::{display_of, shown_of};
use crate::orders::executing::{MatchEnd, TakerTotals};
use crate::phases::crossing::section_of;
use crate::{Engine, header_of};

/// The first thing that happens to an order that has passed the checks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EntryOutcome {
    /// No resting order matches, or the instrument collects orders for an auction: the order rests
    /// as it is.
    Rests,
    /// A resting order matches.
    Trades,
    /// The order may not rest, and no resting order matches, or too few to reach its minimum
    /// quantity.
    Dies,
    /// The order is post-only, and a resting order matches.
    WouldTake,
    /// The order is a market order, and only its price bound keeps it from trading.
    Collared,
}

impl Engine {
    /// Enters an order: accepts or rejects it. An order of an ended session gets no answer, and
    /// neither does a retransmission.
    pub(crate) fn new_order(
        &mut self,
        order: &NewOrder,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) {
        let Some(port) = self.trading_port(&order.header) else { return };
        // The number is used up even if the order is rejected.
        if !port.user_refs.consume(order.user_ref_idx, order.user_ref_num) {
            return self.refuse_used_number(order, identity, out);
        }
        if self.manager.guess.instrument.is_none() {
            // Nothing is prefetched for a command that is alone in its frame. The order's index
            // entry is needed last, so it has time to arrive.
            let &NewOrder { ref header, user_ref_idx, user_ref_num, .. } = order;
            self.manager.orders.prefetch_number(header.port, user_ref_idx, user_ref_num);
        }

        // The client order id is checked before funds and limits. A resent order could fail those
        // only because its first copy was accepted, and their reject codes would mislead.
        let named = self.manager.named_by(order);
        if let Err(reason) = self.check_rates_and_id(order, named, identity) {
            return self.reject(order, identity, reason.code(), out);
        }

        // An iceberg that would show less than the minimum shows the minimum instead.
        let least_display = named
            .instrument
            .and_then(|id| self.manager.least_display(id, order.quantity, order.max_floor));
        let order = match least_display {
            Some(max_floor) => &NewOrder { max_floor, ..*order },
            None => order,
        };

        if let Some(conditions) = identity
            && conditions.has_conditions()
            && self.manager.rules.has_conditions()
        {
            if let Err(reason) = self.accept_conditional(order, named, conditions, None, out) {
                self.reject(order, identity, reason, out);
            }
            return;
        }
        // `admit` checks the cash or shares, but only `trade` holds them.
        match self.manager.admit(order, named, self.now, |id| self.books.best_bid(id)) {
            Ok(admitted) => self.accept(order, &admitted, identity, out),
            Err(reason) => self.reject(order, identity, reason, out),
        }
    }

    /// An order with a used number is a retransmission, which has had its answer. But the client
    /// never used a number that a carried order has taken, so such an order is rejected.
    #[cold]
    fn refuse_used_number(
        &mut self,
        order: &NewOrder,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) {
        let carried = &self.manager.carried_numbers;
        if carried.has(order.header.port, order.user_ref_idx, order.user_ref_num) {
            self.reject(order, identity, RejectReason::NumberTakenByCarriedOrder.code(), out);
        } else {
            self.counters.duplicate_orders += 1;
        }
    }

    /// Counts the order towards its port's message rates, and checks that its client order id is
    /// new.
    #[inline(always)]
    fn check_rates_and_id(
        &mut self,
        order: &NewOrder,
        named: NamedRows,
        identity: Option<&Identity>,
    ) -> Result<(), RejectReason> {
        self.manager.check_message_rates(order.header.port, named.instrument, self.now)?;
        let Some(identity) = identity else { return Ok(()) };
        self.manager.check_client_order_id(named.account, identity)
    }

    /// Whether the command comes from the session of an order entry port.
    pub(crate) fn may_trade(&mut self, header: &CommandHeader) -> bool {
        self.trading_port(header).is_some()
    }

    /// The command's port, if it comes from the session of an order entry port.
    #[inline(always)]
    pub(crate) fn trading_port(&mut self, header: &CommandHeader) -> Option<&mut Port> {
        let port = self.manager.ports.get_mut(header.port.0);
        let Some(port) = port.filter(|port| port.is_up() && port.epoch == header.epoch) else {
            self.counters.stale_epochs += 1;
            return None;
        };
        if !port.enters_orders() {
            self.counters.not_allowed += 1;
            return None;
        }
        Some(port)
    }

    /// Accepts an order that passed the checks, and trades it.
    #[inline(always)]
    fn accept(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) {
        // The outcome is determined first, because `Accepted` tells the owner whether the order is
        // live, and adds it to the feed if it rests at once.
        let outcome = self.entry_outcome(order, admitted);
        let shown = outcome.shown_of(order, admitted.is_fast);
        let route = Route::order_entry(order.header.port, admitted.firm).and_feed(!shown.is_zero());
        let firm = self.attribution(order, admitted);
        let event = || accepted(order, admitted, outcome, shown).attributed_to(firm);
        let reference = OrderRef(self.emit_with(route, event, out));
        self.identify(order, admitted, identity, reference, out);
        self.trade(order, admitted, outcome, reference, out);
        let is_on_close = order.cross_type == b'C';
        if is_on_close {
            self.keep_for_close(order, identity);
        }
    }

    /// Records the client order id of an accepted order, and emits it to the event log.
    #[inline(always)]
    pub(crate) fn identify(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        identity: Option<&Identity>,
        reference: OrderRef,
        out: &mut dyn EventSink,
    ) {
        if self.logs_hold_price(order) {
            return self.identify_with_hold_price(order, admitted, identity, reference, out);
        }
        let Some(identity) = identity else { return };
        self.manager.use_client_order_id(order, admitted.owner, admitted.firm, identity);
        let route = Route::about(order.header.port);
        let event =
            || identified(order, admitted.instrument, admitted.account, reference, identity.id);
        if accepted_price(order, admitted) != order.price && self.manager.rules.has_conditions() {
            // The price band has changed the limit, so the event keeps the one that was asked for.
            let asked = OrderHistory::default().with_prices(order.price, Price(0));
            self.emit(route, &event().with_history(asked), out);
        } else {
            self.emit_with(route, event, out);
        }
    }

    /// Whether the log states the price that the order holds: it is a market buy for an auction.
    #[inline(always)]
    pub(crate) fn logs_hold_price(&self, order: &NewOrder) -> bool {
        order.cross_type != b'N'
            && order.price == Price::MARKET
            && order.side == Side::Buy.byte()
            && self.manager.rules.auction_holds_are_told()
    }

    /// As [`Engine::identify`], but always emits the event, with the price at which cash is held.
    #[cold]
    fn identify_with_hold_price(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        identity: Option<&Identity>,
        reference: OrderRef,
        out: &mut dyn EventSink,
    ) {
        if let Some(identity) = identity {
            self.manager.use_client_order_id(order, admitted.owner, admitted.firm, identity);
        }
        let id = identity.map_or(ClientOrderId::NONE, |identity| identity.id);
        let event = identified(order, admitted.instrument, admitted.account, reference, id)
            .with_history(OrderHistory::default().with_prices(order.price, admitted.worth));
        self.emit(Route::about(order.header.port), &event, out);
    }

    /// The firm that the feed names with an order; none if the order does not ask for it.
    pub(crate) const fn attribution(&self, order: &NewOrder, admitted: &AdmittedOrder) -> FirmId {
        let is_named = order.display == b'A' && self.manager.rules.feed_names_firms_and_bans();
        if is_named { admitted.firm } else { FirmId::NONE }
    }

    /// Determines from the book whether an order will rest, trade or neither.
    #[inline(always)]
    pub(crate) fn entry_outcome(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
    ) -> EntryOutcome {
        let &AdmittedOrder { instrument, side, limit, immediate, .. } = admitted;
        let matches_now = admitted.is_fast
            || (self.trading_of(instrument).phase == Phase::Continuous
                && cross_of(order).is_none());
        if !matches_now {
            return EntryOutcome::Rests;
        }
        if !self.books.crosses(instrument, side.into(), limit) {
            return if immediate { self.untraded(order, admitted) } else { EntryOutcome::Rests };
        }
        if order.post_only == b'P' {
            return EntryOutcome::WouldTake;
        }
        if immediate && !self.can_fill_minimum(order, admitted) {
            self.searches += 1;
            return self.untraded(order, admitted);
        }
        EntryOutcome::Trades
    }

    /// The outcome of an immediate order that cannot trade.
    fn untraded(&mut self, order: &NewOrder, admitted: &AdmittedOrder) -> EntryOutcome {
        if !self.has_orders_beyond_bound(order, admitted) {
            return EntryOutcome::Dies;
        }
        self.searches += u64::from(!order.min_quantity.is_zero());
        let unbounded = AdmittedOrder { limit: any_price(admitted.side), ..*admitted };
        let could_trade = self.can_fill_minimum(order, &unbounded);
        if could_trade { EntryOutcome::Collared } else { EntryOutcome::Dies }
    }

    /// Whether this is a market order that has stopped although the other side has orders.
    fn has_orders_beyond_bound(&self, order: &NewOrder, admitted: &AdmittedOrder) -> bool {
        let &AdmittedOrder { instrument, side, .. } = admitted;
        order.price == Price::MARKET
            && self.manager.rules.collars_are_told()
            && self.books.crosses(instrument, side.into(), any_price(side))
    }

    /// Holds the cash or shares of an accepted order, trades it, and lets its remaining shares rest
    /// or cancels them.
    #[inline(always)]
    pub(crate) fn trade(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        outcome: EntryOutcome,
        reference: OrderRef,
        out: &mut dyn EventSink,
    ) {
        self.fast_path_commands += u64::from(admitted.is_fast);
        if admitted.is_fast && outcome == EntryOutcome::Rests {
            return self.rest_fast(order, admitted, reference);
        }
        self.trade_or_rest(order, admitted, outcome, reference, out);
        self.record_best_prices(admitted.instrument);
    }

    /// The general case of [`Engine::trade`].
    fn trade_or_rest(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        outcome: EntryOutcome,
        reference: OrderRef,
        out: &mut dyn EventSink,
    ) {
        let mut incoming = Incoming {
            order: reference,
            side: admitted.side.into(),
            price: admitted.limit,
            open: order.quantity,
            display: display_of(order),
        };
        match outcome {
            // `Accepted` has said so already, and nothing is held yet.
            EntryOutcome::Dies => return,
            EntryOutcome::WouldTake => {
                let reason = CancelReason::PostOnly;
                return self.emit_unbooked_cancel(order, admitted, &incoming, reason, out);
            }
            EntryOutcome::Collared => {
                let reason = CancelReason::Collars;
                return self.emit_unbooked_cancel(order, admitted, &incoming, reason, out);
            }
            EntryOutcome::Rests | EntryOutcome::Trades => {}
        }

        // The whole order is held first; each fill then pays out of that hold.
        self.manager.hold_incoming(admitted, order.quantity);
        let mut totals = TakerTotals {
            executed: admitted.executed,
            fee: FeeMeter::new(admitted.rates.taker),
            fee_hold: admitted.fee_hold,
        };
        let end = if outcome == EntryOutcome::Trades {
            self.match_order(order, admitted, &mut incoming, &mut totals, out)
        } else {
            MatchEnd::Done
        };

        // The fee hold is released, except for the maker's fee of a buy's resting remainder.
        let rests = !incoming.open.is_zero() && end != MatchEnd::FillLimit && !admitted.immediate;
        let fee_kept = if rests && admitted.side.is_buy() {
            let remainder = value(admitted.worth, incoming.open, admitted.scale);
            FeeMeter::new(admitted.rates.maker).hold(remainder)
        } else {
            0
        };
        self.manager.release_fee(admitted.cash, totals.fee_hold - fee_kept);
        if incoming.open.is_zero() {
            return;
        }

        match end {
            MatchEnd::Done => {}
            MatchEnd::FillLimit => {
                return self.cancel_unbooked(order, admitted, &incoming, CancelReason::System, out);
            }
            // Trading pauses before the remainder is booked, because it still crosses the book.
            MatchEnd::OutOfBand => self.pause(admitted.instrument, out),
        }
        if admitted.immediate {
            let reason = if end == MatchEnd::Done && self.has_orders_beyond_bound(order, admitted) {
                CancelReason::Collars
            } else {
                CancelReason::ImmediateOrCancel
            };
            self.cancel_unbooked(order, admitted, &incoming, reason, out);
        } else {
            self.rest_remainder(order, admitted, outcome, &incoming, totals.executed, out);
        }
    }

    /// Makes the remaining shares of an order, which are held already, an open order.
    #[inline(always)]
    fn rest_remainder(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        outcome: EntryOutcome,
        incoming: &Incoming,
        executed: Quantity,
        out: &mut dyn EventSink,
    ) {
        let handle = self.add_to_book(order, admitted.instrument, incoming);
        let open = self.open_order(order, admitted, incoming.order, executed);
        self.manager.open_order(handle, open, admitted.owner);
        self.arm_expiry(handle, incoming.order, order.expire_time_s);

        // An order that rests at once is in the feed through `Accepted`. One that has traded first
        // needs an event of its own.
        let shown = shown_of(order, incoming.open);
        if outcome == EntryOutcome::Trades && !shown.is_zero() {
            let rested = Rested {
                header: header_of::<Rested>(admitted.instrument),
                order: incoming.order,
                price: incoming.price,
                quantity: shown,
                side: order.side,
                reserved: [0; 3],
            };
            self.emit(Route::FEED, &rested.attributed_to(open.attribution()), out);
        }
    }

    /// The row of an order that begins to rest.
    #[inline(always)]
    pub(crate) fn open_order(
        &self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        reference: OrderRef,
        executed: Quantity,
    ) -> OpenOrder {
        let attributed = if self.attribution(order, admitted).is_none() { 0 } else { ATTRIBUTED };
        let has_marks = self.manager.rules.replace_keeps_self_match();
        let mut row = OpenOrder {
            order: reference,
            cash: admitted.cash,
            shares: admitted.shares,
            port: order.header.port,
            user_ref_num: order.user_ref_num,
            account: admitted.account,
            executed,
            fee: FeeMeter::new(admitted.rates.maker),
            worth: u32::try_from(admitted.worth.0).expect("a price has fewer bits"),
            older: OrderHandle::NONE,
            younger: OrderHandle::NONE,
            firm: admitted.firm,
            instrument: admitted.instrument,
            group_id: order.group_id,
            user_ref_idx: order.user_ref_idx,
            side: admitted.side,
            capacity: order.capacity,
            cross_type: order.cross_type,
            expires: order.expire_time_s != 0,
            marks: if has_marks { order.self_match | attributed } else { 0 },
        };
        if self.manager.least_display(row.instrument, order.quantity, order.max_floor).is_some() {
            row.note_least_display();
        }
        row
    }

    /// Puts the remaining shares of an order into the section of the book where they belong.
    fn add_to_book(
        &mut self,
        order: &NewOrder,
        instrument: InstrumentId,
        incoming: &Incoming,
    ) -> OrderHandle {
        if let Some(cross) = cross_of(order) {
            let no_limit = incoming.price == Price::MARKET;
            let price = if no_limit { incoming.side.no_limit() } else { incoming.price };
            let waiting = Incoming { price, ..*incoming };
            return self.books.collect(instrument, section_of(cross), &waiting);
        }
        if self.trading_of(instrument).phase == Phase::Continuous {
            return self.books.rest(instrument, incoming);
        }
        self.books.collect(instrument, Section::Continuous, incoming)
    }

    /// Cancels the remaining shares of an order that may not rest. The feed has never shown them
    /// and gets no message.
    fn cancel_unbooked(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        incoming: &Incoming,
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        let &AdmittedOrder { side, firm, cash, shares, worth, scale, .. } = admitted;
        let quantity = incoming.open;
        let value = value(worth, quantity, scale);
        self.manager.release(&Remainder { side, firm, cash, shares, value, quantity });
        self.emit_unbooked_cancel(order, admitted, incoming, reason, out);
    }

    /// Emits the cancel of shares that have never rested.
    fn emit_unbooked_cancel(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        incoming: &Incoming,
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        let &AdmittedOrder { instrument, firm, .. } = admitted;
        let canceled = Canceled {
            header: header_of::<Canceled>(instrument),
            order: incoming.order,
            user_ref_num: order.user_ref_num,
            decrement: incoming.open,
            leaves: Quantity::ZERO,
            user_ref_idx: order.user_ref_idx,
            reason: reason.byte(),
            reserved: [0; 2],
        };
        self.emit(Route::order_entry(order.header.port, firm), &canceled, out);
    }

    /// Rejects an order. While no day is open, the reject code says so, whichever check has failed.
    fn reject(
        &mut self,
        order: &NewOrder,
        identity: Option<&Identity>,
        reason: u16,
        out: &mut dyn EventSink,
    ) {
        let reason = if self.day.is_some() { reason } else { RejectReason::PostMarket.code() };
        let rejected = Rejected {
            header: EventHeader::new::<Rejected>(),
            user_ref_num: order.user_ref_num,
            reason,
            user_ref_idx: order.user_ref_idx,
            reserved: 0,
            cl_ord_id: order.cl_ord_id,
            reserved2: [0; 2],
        };
        self.emit_rejected(order.header.port, &rejected, identity, out);
    }

    /// Emits the rejection of an order or a Replace, with its client order id if that is valid.
    pub(crate) fn emit_rejected(
        &mut self,
        port: PortId,
        rejected: &Rejected,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) {
        let firm = self.manager.ports.get(port.0).expect("it has a session").firm;
        let route = Route::order_entry(port, firm);
        let identity = identity.filter(|_| self.manager.rules.rejections_have_ids());
        match identity.filter(|identity| identity.id.is_sound()) {
            Some(identity) => self.emit(route, &rejected.with_id(identity.id), out),
            None => self.emit(route, rejected, out),
        };
    }
}

impl EntryOutcome {
    /// Shares that the feed shows of an order on its arrival.
    #[inline(always)]
    pub(crate) fn shown_of(self, order: &NewOrder, is_fast: bool) -> Quantity {
        match self {
            Self::Rests if is_fast => order.quantity,
            Self::Rests => shown_of(order, order.quantity),
            Self::Trades | Self::Dies | Self::WouldTake | Self::Collared => Quantity::ZERO,
        }
    }

    /// The state that the acceptance reports.
    pub(crate) const fn order_state(self) -> OrderState {
        match self {
            // A dead order gets no cancel, which alone can carry a reason.
            Self::Rests | Self::Trades | Self::WouldTake | Self::Collared => OrderState::Live,
            Self::Dies => OrderState::Dead,
        }
    }
}

/// A limit that every resting order of the other side matches.
const fn any_price(side: Side) -> Price {
    if side.is_buy() { Price::MAX } else { Price(0) }
}

/// The cash value of some shares of an order that has passed the checks.
pub(crate) fn value(price: Price, quantity: Quantity, scale: i64) -> i64 {
    // A fill's price is at most the buyer's limit, and a part is less than the whole.
    notional(price, quantity, scale).expect("the value of the whole order was checked")
}

/// The price in an order's acceptance: its own, or the edge of the price band if that is nearer.
pub(crate) const fn accepted_price(order: &NewOrder, admitted: &AdmittedOrder) -> Price {
    if order.price.0 == Price::MARKET.0 { order.price } else { admitted.limit }
}

/// The event that gives an order's client order id to the readers of the log.
#[inline(always)]
pub(crate) fn identified(
    order: &NewOrder,
    instrument: InstrumentId,
    account: AccountId,
    reference: OrderRef,
    client_order_id: ClientOrderId,
) -> OrderIdentified {
    OrderIdentified {
        header: header_of::<OrderIdentified>(instrument),
        order: reference,
        account,
        user_ref_num: order.user_ref_num,
        client_order_id,
        user_ref_idx: order.user_ref_idx,
        reserved: [0; 35],
    }
}

/// The acceptance of an order. The feed shows `shown` of its shares.
#[inline(always)]
pub(crate) fn accepted(
    order: &NewOrder,
    admitted: &AdmittedOrder,
    outcome: EntryOutcome,
    shown: Quantity,
) -> Accepted {
    Accepted {
        header: header_of::<Accepted>(admitted.instrument),
        price: accepted_price(order, admitted),
        discretion_price: order.discretion_price,
        symbol: order.symbol,
        user_ref_num: order.user_ref_num,
        quantity: order.quantity,
        shown,
        min_quantity: order.min_quantity,
        max_floor: order.max_floor,
        expire_time_s: order.expire_time_s,
        account: admitted.account,
        peg_offset: order.peg_offset,
        discretion_peg_offset: order.discretion_peg_offset,
        random_reserves: order.random_reserves,
        firm: order.firm,
        route: order.route,
        locate_broker: order.locate_broker,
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
        customer_type: order.customer_type,
        post_only: order.post_only,
        handling: order.handling,
        price_type: order.price_type,
        shares_located: order.shares_located,
        self_match: order.self_match,
        bbo_weight: order.bbo_weight,
        discretion_price_type: order.discretion_price_type,
        trade_now: order.trade_now,
        reserved: [0; 43],
    }
}

//! Trading: takes a new order through checks, hold and matching, and puts what remains into a book.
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

/// The outcome of an order's arrival.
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
}

impl Engine {
    /// Enters an order: accepts or rejects it. An order of an ended session or with a used number
    /// gets no answer.
    pub(crate) fn new_order(
        &mut self,
        order: &NewOrder,
        identity: Option<&Identity>,
        out: &mut dyn EventSink,
    ) {
        let now = self.now;
        let Some(port) = self.trading_port(&order.header) else { return };
        if !port.user_refs.consume(order.user_ref_idx, order.user_ref_num) {
            self.counters.duplicate_orders += 1;
            return;
        }
        if self.manager.guess.instrument.is_none() {
            // Nothing is prefetched for a command that is alone in its frame. The order's index
            // entry is needed last, so it has time to arrive.
            let &NewOrder { ref header, user_ref_idx, user_ref_num, .. } = order;
            self.manager.orders.prefetch_number(header.port, user_ref_idx, user_ref_num);
        }
        let named @ NamedRows { instrument, account } = self.manager.named_by(order);
        // If the order is a repetition, the checks after that of its id could fail only because the
        // first one was accepted.
        let taken = self.manager.check_message_rates(order.header.port, instrument, now);
        let refused =
            taken.err().or_else(|| self.manager.check_client_order_id(account, identity?).err());
        if let Some(reason) = refused {
            return self.reject(order, identity, reason.code(), out);
        }
        let order = match instrument
            .and_then(|id| self.manager.least_display(id, order.quantity, order.max_floor))
        {
            Some(max_floor) => &NewOrder { max_floor, ..*order },
            None => order,
        };
        if let Some(it) = identity
            && it.has_conditions()
            && self.manager.rules.has_conditions()
        {
            let accepted = self.accept_conditional((order, named), it, None, out);
            return accepted.unwrap_or_else(|reason| self.reject(order, identity, reason, out));
        }
        match self.manager.admit((order, named), now, |id| self.books.best_bid(id)) {
            Ok(admitted) => self.accept(order, &admitted, identity, out),
            Err(reason) => self.reject(order, identity, reason, out),
        }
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
        let outcome = self.entry_outcome(order, admitted);
        let route = Route::order_entry(order.header.port, admitted.firm);
        let shown = outcome.shown_of(order, admitted.is_fast);
        let route = route.and_feed(!shown.is_zero());
        let terms = (admitted.instrument, accepted_price(order, admitted), admitted.account);
        let firm = self.attribution(order, admitted);
        let accepted = || accepted(order, terms, outcome.order_state(), shown).attributed_to(firm);
        let reference = OrderRef(self.emit_with(route, accepted, out));
        self.identify(order, admitted, identity, reference, out);
        self.trade(order, admitted, outcome, reference, out);
        if order.cross_type == b'C' {
            self.keep_for_close(order, identity);
        }
    }

    /// Notes the client order id of an accepted order, and emits it to the event log.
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
        self.manager.use_client_order_id(order, (admitted.owner, admitted.firm), identity);
        let identified =
            || identified(order, (admitted.instrument, admitted.account), reference, identity.id);
        if accepted_price(order, admitted) != order.price && self.manager.rules.has_conditions() {
            let asked = OrderHistory::default().with_prices(order.price, Price(0));
            self.emit(Route::about(order.header.port), &identified().with_history(asked), out);
            return;
        }
        self.emit_with(Route::about(order.header.port), identified, out);
    }

    /// Whether the log states the price that the order holds: it is a market buy for an auction.
    #[inline(always)]
    pub(crate) fn logs_hold_price(&self, order: &NewOrder) -> bool {
        order.cross_type != b'N'
            && (order.price, order.side) == (Price::MARKET, Side::Buy.byte())
            && self.manager.rules.auction_holds_are_told()
    }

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
            self.manager.use_client_order_id(order, (admitted.owner, admitted.firm), identity);
        }
        let id = identity.map_or(ClientOrderId::NONE, |it| it.id);
        let event = identified(order, (admitted.instrument, admitted.account), reference, id)
            .with_history(OrderHistory::default().with_prices(order.price, admitted.worth));
        self.emit(Route::about(order.header.port), &event, out);
    }

    /// The firm that the feed names with an order; none if the order does not ask for it.
    pub(crate) const fn attribution(&self, order: &NewOrder, admitted: &AdmittedOrder) -> FirmId {
        let is_named = order.display == b'A' && self.manager.rules.feed_names_firms_and_bans();
        if is_named { admitted.firm } else { FirmId::NONE }
    }

    /// The outcome on arrival of an order that has passed the checks.
    #[inline(always)]
    pub(crate) fn entry_outcome(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
    ) -> EntryOutcome {
        let &AdmittedOrder { instrument, side, limit, immediate, .. } = admitted;
        let is_continuous = || self.trading_of(instrument).phase == Phase::Continuous;
        if !(admitted.is_fast || is_continuous() && cross_of(order).is_none()) {
            return EntryOutcome::Rests;
        }
        match (self.books.crosses(instrument, side.into(), limit), immediate) {
            (true, _) if order.post_only == b'P' => EntryOutcome::WouldTake,
            (true, true) if !self.can_fill_minimum(order, admitted) => {
                self.searches += 1;
                EntryOutcome::Dies
            }
            (true, _) => EntryOutcome::Trades,
            (false, false) => EntryOutcome::Rests,
            (false, true) => EntryOutcome::Dies,
        }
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

    fn trade_or_rest(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        outcome: EntryOutcome,
        reference: OrderRef,
        out: &mut dyn EventSink,
    ) {
        match outcome {
            EntryOutcome::Dies => return,
            EntryOutcome::WouldTake => {
                let rest = (reference, order.quantity);
                return self.emit_unbooked_cancel(
                    order,
                    admitted,
                    rest,
                    CancelReason::PostOnly,
                    out,
                );
            }
            EntryOutcome::Rests | EntryOutcome::Trades => {}
        }
        let &AdmittedOrder { instrument, side, immediate, .. } = admitted;
        self.manager.hold_incoming(admitted, order.quantity);
        let mut incoming = Incoming {
            order: reference,
            side: side.into(),
            price: admitted.limit,
            open: order.quantity,
            display: display_of(order),
        };
        let mut totals = TakerTotals {
            executed: admitted.executed,
            fee: FeeMeter::new(admitted.rates.taker),
            fee_hold: admitted.fee_hold,
        };
        let ended = match outcome {
            EntryOutcome::Trades => {
                self.match_order(order, admitted, &mut incoming, &mut totals, out)
            }
            EntryOutcome::Rests | EntryOutcome::Dies | EntryOutcome::WouldTake => MatchEnd::Done,
        };
        let rests = !(incoming.open.is_zero() || ended == MatchEnd::FillLimit || immediate);
        let kept = if rests && side.is_buy() {
            let left = value(admitted.worth, incoming.open, admitted.scale);
            FeeMeter::new(admitted.rates.maker).hold(left)
        } else {
            0
        };
        self.manager.release_fee(admitted.cash, totals.fee_hold - kept);
        if incoming.open.is_zero() {
            return;
        }
        match ended {
            MatchEnd::Done => {}
            MatchEnd::FillLimit => {
                self.cancel_unbooked(order, admitted, &incoming, CancelReason::System, out);
                return;
            }
            MatchEnd::OutOfBand => self.pause(instrument, out),
        }
        if immediate {
            self.cancel_unbooked(order, admitted, &incoming, CancelReason::ImmediateOrCancel, out);
            return;
        }
        let handle = self.add_to_book(order, instrument, &incoming);
        let open = self.open_order(order, admitted, incoming.order, totals.executed);
        self.manager.open_order(handle, open, admitted.owner);
        self.arm_expiry(handle, incoming.order, order.expire_time_s);
        let shown = shown_of(order, incoming.open);
        if outcome == EntryOutcome::Trades && !shown.is_zero() {
            let rested = Rested {
                header: header_of::<Rested>(instrument),
                order: incoming.order,
                price: incoming.price,
                quantity: shown,
                side: order.side,
                reserved: [0; 3],
            }
            .attributed_to(open.attribution());
            self.emit(Route::FEED, &rested, out);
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
        let (quantity, value) = (incoming.open, value(worth, incoming.open, scale));
        self.manager.release(&Remainder { side, firm, cash, shares, value, quantity });
        self.emit_unbooked_cancel(order, admitted, (incoming.order, incoming.open), reason, out);
    }

    /// Emits the cancel of shares that have never rested.
    fn emit_unbooked_cancel(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        (reference, decrement): (OrderRef, Quantity),
        reason: CancelReason,
        out: &mut dyn EventSink,
    ) {
        let &AdmittedOrder { instrument, firm, .. } = admitted;
        let canceled = Canceled {
            header: header_of::<Canceled>(instrument),
            order: reference,
            user_ref_num: order.user_ref_num,
            decrement,
            leaves: Quantity::ZERO,
            user_ref_idx: order.user_ref_idx,
            reason: reason.byte(),
            reserved: [0; 2],
        };
        self.emit(Route::order_entry(order.header.port, firm), &canceled, out);
    }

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
            Self::Trades | Self::Dies | Self::WouldTake => Quantity::ZERO,
        }
    }

    pub(crate) const fn order_state(self) -> OrderState {
        match self {
            Self::Rests | Self::Trades | Self::WouldTake => OrderState::Live,
            Self::Dies => OrderState::Dead,
        }
    }
}

/// The cash value of some shares of an order that has passed the checks.
pub(crate) fn value(price: Price, quantity: Quantity, scale: i64) -> i64 {
    // A fill's price is at most the buyer's limit, and a part is less than the whole.
    notional(price, quantity, scale).expect("the checks found that the whole order's fits")
}

/// The price in an order's acceptance: its own, or the edge of the price band if that is nearer.
pub(crate) const fn accepted_price(order: &NewOrder, admitted: &AdmittedOrder) -> Price {
    if order.price.0 == Price::MARKET.0 { order.price } else { admitted.limit }
}

#[inline(always)]
pub(crate) fn identified(
    order: &NewOrder,
    (instrument, account): (InstrumentId, AccountId),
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

/// The acceptance of an order, with the price that applies and its account.
#[inline(always)]
pub(crate) fn accepted(
    order: &NewOrder,
    (instrument, price, account): (InstrumentId, Price, AccountId),
    state: OrderState,
    shown: Quantity,
) -> Accepted {
    Accepted {
        header: header_of::<Accepted>(instrument),
        price,
        discretion_price: order.discretion_price,
        symbol: order.symbol,
        user_ref_num: order.user_ref_num,
        quantity: order.quantity,
        shown,
        min_quantity: order.min_quantity,
        max_floor: order.max_floor,
        expire_time_s: order.expire_time_s,
        account,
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
        order_state: state.byte(),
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

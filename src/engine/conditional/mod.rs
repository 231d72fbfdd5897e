//! Orders with [`Conditions`]: stop orders, and orders with an exact expiry or a last date.
//!
//! Such an order is an open order with a timer, and has a [`Ticket`] beside it. When it is
//! triggered or carried into another day, the exchange replaces it by itself: readers of the log
//! see a `Replaced` that names the order's first reference.

mod activation;
mod chasing;
mod following;
mod in_place;
mod parking;
mod snapshot;
mod sorted;
mod stops;
mod tickets;

use std::collections::BTreeMap;

use rialto_protocol::types::command::{CommandHeader, Identity, NewOrder, Replace};
use rialto_protocol::types::{
    ClOrdId, ClientOrderId, Conditions, Connection, Epoch, InstrumentId, Nanos, OrderHandle,
    OrderHistory, OrderRef, PortId, Price, Quantity, TradeTerms,
};
use serde::{Deserialize, Serialize};
use zerocopy::FromZeros as _;

use self::parking::{Number, Parked};
use self::sorted::SortedMap;
use self::stops::{Queue, Trigger};
use self::tickets::Tickets;
use crate::Engine;
use crate::events::{EventSink, Route};
use crate::matching::Incoming;
use crate::order_manager::{AdmittedOrder, IndexSeed, NamedRows, OpenOrder, StopState, lifetime};
use crate::orders::replacing::{Original, Successor, replaced};
use crate::orders::trading::{EntryOutcome, accepted, accepted_price, identified};

/// The state of all orders with conditions.
#[derive(Debug)]
pub(crate) struct Conditional {
    /// Whether work may be left for the end of a command.
    pub(crate) is_busy: bool,
    open: Tickets,
    /// By [`Ticket::chain`]: the references under which an order and its originals have traded on
    /// this date. A bust names one of them.
    traded_as: SortedMap<(OrderRef, OrderRef), ()>,
    stops: SortedMap<(Queue, Trigger), OrderHandle>,
    /// Includes every instrument whose triggered stops can enter.
    ready: SortedMap<InstrumentId, ()>,
    /// By time priority. These three allocate, but only between sessions.
    pub(crate) parked: BTreeMap<OrderRef, Parked>,
    parked_by_number: BTreeMap<Number, OrderRef>,
    parked_by_instrument: BTreeMap<(InstrumentId, Number), OrderRef>,
    /// Logins that wait until all parked orders are carried.
    pub(crate) logins: Vec<(PortId, Connection, Epoch)>,
}

impl Conditional {
    pub(crate) fn new(orders: u32, instruments: u16, seed: IndexSeed) -> Self {
        Self {
            is_busy: false,
            // An immediate order has a ticket while it trades.
            open: Tickets::with_room(orders + 1, seed),
            traded_as: SortedMap::with_room(orders + 1),
            stops: SortedMap::with_room(orders),
            ready: SortedMap::with_room(instruments.into()),
            parked: BTreeMap::new(),
            parked_by_number: BTreeMap::new(),
            parked_by_instrument: BTreeMap::new(),
            logins: Vec::new(),
        }
    }

    fn traded_as(&self, chain: OrderRef) -> impl Iterator<Item = OrderRef> {
        let later = self.traded_as.from((chain, OrderRef::NONE));
        later.map_while(move |((of, order), ())| (of == chain).then_some(order))
    }

    /// Forgets the fills of an order that has ended, or whose fills can no longer be busted.
    fn forget_fills(&mut self, chain: OrderRef) {
        while let Some(order) = { self.traded_as(chain).next() } {
            self.traded_as.remove((chain, order));
        }
    }
}

/// The terms with which an order is entered again. `snapshot` stores the skipped fields.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Ticket {
    #[serde(skip)]
    conditions: Conditions,
    #[serde(skip)]
    id: ClientOrderId,
    #[serde(skip)]
    first: OrderRef,
    #[serde(skip)]
    history: OrderHistory,
    /// The first reference under which it or an original has traded on this date.
    #[serde(skip)]
    chain: OrderRef,
    deadline: Nanos,
    /// 0 for an order of one session.
    last_date: u32,
    /// Set until a stop order enters the book.
    trigger: Option<Trigger>,
    pub(crate) price: Price,
    min_quantity: Quantity,
    max_floor: Quantity,
    expire_time_s: u32,
    text: ClOrdId,
    locate: (u8, [u8; 4]),
    time_in_force: u8,
    display: u8,
    post_only: u8,
}

impl Ticket {
    /// The record of a new order, or of the successor of `self`.
    fn succeeded(
        self,
        order: &NewOrder,
        identity: &Identity,
        first: OrderRef,
        entered: Nanos,
    ) -> Self {
        let history = OrderHistory { entered, busted_before: self.history.busted, ..self.history };
        Self {
            conditions: identity.conditions(),
            id: identity.id,
            first,
            history: history.with_prices(order.price, Price(history.held_price.into())),
            min_quantity: order.min_quantity,
            max_floor: order.max_floor,
            expire_time_s: order.expire_time_s,
            text: order.cl_ord_id,
            locate: (order.shares_located, order.locate_broker),
            time_in_force: order.time_in_force,
            display: order.display,
            post_only: order.post_only,
            ..self
        }
    }

    /// The Replace that enters the order again as it is.
    fn as_replace(&self, order: &OpenOrder, open: Quantity) -> Replace {
        Replace {
            header: CommandHeader::new::<Replace>(order.port, Epoch::NONE, Nanos::ZERO),
            price: self.price,
            orig_user_ref_num: order.user_ref_num,
            user_ref_num: order.user_ref_num,
            user_ref_idx: order.user_ref_idx,
            quantity: Quantity(order.executed.0 + open.0),
            min_quantity: self.min_quantity.min(open),
            max_floor: self.max_floor,
            expire_time_s: self.expire_time_s,
            cl_ord_id: self.text,
            shares_located: self.locate.0,
            locate_broker: self.locate.1,
            time_in_force: self.time_in_force,
            display: self.display,
            intermarket_sweep: b'N',
            post_only: self.post_only,
            ..Replace::new_zeroed()
        }
    }
}

impl Engine {
    /// Carries orders and enters triggered stops, as many as one command may.
    #[cold]
    pub(crate) fn process_conditional_orders(&mut self, out: &mut dyn EventSink) {
        self.carry_batch(out);
        if !self.is_carrying() {
            self.enter_triggered(out);
        }
        self.conditional.is_busy = self.is_carrying() || !self.conditional.ready.is_empty();
    }

    /// Accepts a new order, or the successor of an open one whose holds are released.
    #[cold]
    pub(crate) fn accept_conditional(
        &mut self,
        order: &NewOrder,
        named: NamedRows,
        identity: &Identity,
        replaces: Option<(&Replace, OrderHandle)>,
        out: &mut dyn EventSink,
    ) -> Result<(), u16> {
        if order.header.form_error != 0 {
            return Err(order.header.form_error);
        }
        let conditions = identity.conditions();
        let (deadline, mut last_date) = lifetime(order, conditions, self.now, self.last_day.0)?;
        let original = replaces.map(|(_, handle)| *self.manager.orders.get(handle));
        let before = original.and_then(|it| self.conditional.open.get(it.order));
        // Only orders that outlive the day are known with the prices of all their fills.
        let has_traded = original.is_some_and(|it| !it.executed.is_zero());
        let may_last = !has_traded || before.is_some_and(|it| it.last_date != 0);
        if let Some(date) = self.date_of_expiry(conditions.expires)
            && (may_last || date > self.last_day.0)
        {
            last_date = date;
        }
        if last_date != 0 && !may_last {
            return Err(Conditions::INVALID_EXPIRY);
        }
        let was_triggered =
            before.is_some_and(|it| it.trigger.is_none() && it.conditions.stop == conditions.stop);
        // A stop-market order gets its limit only by waiting, if only until this command ends.
        let needs_limit = order.price == Price::MARKET && self.manager.rules.stops_persist();
        let stop = conditions.stop().filter(|_| !was_triggered || needs_limit);
        let bid = |id| self.books.best_bid(id);
        let admitted = self.manager.admit_conditional(
            order,
            named,
            StopState { waits_for: stop, was_triggered },
            original.as_ref(),
            self.now,
            &bid,
        )?;

        let first = OrderRef(self.events.next_sequence());
        let before = original.and_then(|it| self.forget(&it)).unwrap_or_default();
        let trigger = stop.map(|stop| Trigger::new(admitted.side, stop, first));
        let trigger = trigger.map(|it| if was_triggered { it.fired_by(first.0) } else { it });
        let mut ticket = Ticket { deadline, last_date, trigger, ..before }
            .succeeded(order, identity, first, self.now);
        let is_protected = needs_limit && self.manager.rules.stops_have_protection();
        let held = if is_protected { admitted.limit } else { admitted.worth };
        ticket.history = ticket.history.with_prices(order.price, held);
        self.book_ticket(order, &admitted, ticket, replaces, out);
        Ok(())
    }

    /// Announces an admitted order, and trades it or sets it aside.
    fn book_ticket(
        &mut self,
        order: &NewOrder,
        admitted: &AdmittedOrder,
        mut ticket: Ticket,
        replaces: Option<(&Replace, OrderHandle)>,
        out: &mut dyn EventSink,
    ) {
        let mut order = *order;
        let waits = ticket.trigger.is_some();
        let reference = OrderRef(self.events.next_sequence());
        let outcome =
            if waits { EntryOutcome::Rests } else { self.entry_outcome(&order, admitted) };
        let shown = if waits { Quantity::ZERO } else { outcome.shown_of(&order, false) };
        let route = Route::order_entry(order.header.port, admitted.firm);
        ticket.price = accepted_price(&order, admitted);
        if let Some((replace, handle)) = replaces {
            let original = *self.manager.orders.get(handle);
            let shown_as = self.books.order(handle).shown_as;
            self.close_order(handle);
            self.books.remove(handle);
            order.display = self.display_as_before(&order, &original, shown_as);
            ticket.display = order.display;
            let successor = Successor {
                order: &order,
                price: ticket.price,
                executed: admitted.executed,
                shown,
                outcome,
            };
            let event = replaced(replace, Original { order: &original, shown_as }, successor)
                .with_self_match(replace.self_match())
                .attributed_to(self.attribution(&order, admitted))
                .with_conditions(ticket.conditions, waits)
                .continuing(
                    if ticket.first == reference { OrderRef::NONE } else { ticket.first },
                    false,
                );
            self.emit(route.and_feed(!shown_as.is_none() || !shown.is_zero()), &event, out);
        } else {
            let event = accepted(&order, admitted, outcome, shown)
                .attributed_to(self.attribution(&order, admitted))
                .with_conditions(ticket.conditions, waits);
            self.emit(route.and_feed(!shown.is_zero()), &event, out);
        }
        let row = self.open_order(&order, admitted, reference, admitted.executed);
        if ticket.chases(self.manager.rules) {
            ticket.fix_limit(&row, &mut self.manager);
        }
        if ticket.first == reference {
            self.name_order(&order, &row, ticket.id, ticket.history, out);
        }
        self.keep(&row, ticket);
        if waits {
            self.hold_aside(&row, order.quantity, admitted.notional);
            self.record_best_prices(admitted.instrument);
        } else {
            self.trade(&order, admitted, outcome, reference, out);
        }
        self.watch(&row);
    }

    /// Uses up the number and the id of an order, and emits the id with the order's history.
    fn name_order(
        &mut self,
        order: &NewOrder,
        row: &OpenOrder,
        id: ClientOrderId,
        history: OrderHistory,
        out: &mut dyn EventSink,
    ) {
        let port = self.manager.ports.get_mut(row.port.0).expect("orders come from ports");
        port.user_refs.consume(row.user_ref_idx, row.user_ref_num);
        let owner = self.owner_of(row);
        let identity = Identity { id, reserved: [0; 28] };
        if self.manager.check_client_order_id(Some(owner), &identity).is_ok() {
            self.manager.use_client_order_id(order, owner, row.firm, &identity);
        }
        if (id, history) != Default::default() {
            let event = identified(order, row.instrument, row.account, row.order, id);
            self.emit(Route::about(row.port), &event.with_history(history), out);
        }
    }

    fn owner_of(&self, row: &OpenOrder) -> u32 {
        self.manager.account(row.account).expect("accounts stay")
    }

    /// Opens a waiting stop order with `open` shares of this value, and holds its cash or shares.
    fn hold_aside(&mut self, row: &OpenOrder, open: Quantity, value: i64) {
        let hidden = Incoming {
            order: row.order,
            side: row.side.into(),
            price: row.worth(),
            open,
            display: Quantity::ZERO,
        };
        let handle = self.books.set_aside(row.instrument, &hidden);
        self.manager.hold_resting(row, open, value);
        self.manager.open_order(handle, *row, self.owner_of(row));
    }

    fn keep(&mut self, row: &OpenOrder, ticket: Ticket) {
        self.instrument_mut(row.instrument).controls.conditional += 1;
        self.conditional.open.insert(row.order, ticket);
    }

    /// Sets the timer and the trigger of a kept order, or forgets one that did not stay open.
    fn watch(&mut self, row: &OpenOrder) {
        let Some(handle) = self.manager.orders.find(row.port, row.user_ref_idx, row.user_ref_num)
        else {
            return self.discard_ticket(row);
        };
        let ticket = *self.ticket(handle).expect("it was kept");
        self.manager.orders.get_mut(handle).expires = true;
        self.deadlines.expiry.arm_ranked(handle.0, row.order.0, self.first_due(&ticket));
        if let Some(trigger) = ticket.trigger {
            self.conditional.stops.insert(trigger.key(row.instrument, &ticket), handle);
            self.resume_stops(row.instrument);
        }
    }

    /// Removes all state of an order that has ended.
    pub(crate) fn discard_ticket(&mut self, row: &OpenOrder) {
        if let Some(ticket) = self.forget(row) {
            self.conditional.forget_fills(ticket.chain);
        }
    }

    /// Takes the ticket of an order that goes on, if it has one.
    #[cold]
    pub(crate) fn forget(&mut self, row: &OpenOrder) -> Option<Ticket> {
        let ticket = self.conditional.open.remove(row.order)?;
        self.instrument_mut(row.instrument).controls.conditional -= 1;
        if let Some(trigger) = ticket.trigger {
            self.conditional.stops.remove(trigger.key(row.instrument, &ticket));
        }
        Some(ticket)
    }

    pub(crate) fn ticket(&self, handle: OrderHandle) -> Option<&Ticket> {
        self.conditional.open.get(self.manager.orders.get(handle).order)
    }

    pub(crate) fn is_good_till_canceled(&self, handle: OrderHandle) -> bool {
        self.ticket(handle).is_some_and(|ticket| ticket.conditions.last_date != 0)
    }

    /// Records a fill in an instrument that has orders with conditions, and triggers stop orders.
    #[cold]
    pub(crate) fn note_fill(
        &mut self,
        id: InstrumentId,
        orders: [OrderRef; 2],
        price: Price,
        quantity: Quantity,
    ) {
        for order in orders {
            if let Some(Ticket { history, chain, .. }) = self.conditional.open.get_mut(order) {
                history.value = history.value.saturating_add(price.0 * u64::from(quantity.0));
                *chain = if chain.is_none() { order } else { *chain };
                self.conditional.traded_as.insert((*chain, order), ());
            }
        }
        self.trigger(id, price);
    }

    /// Updates the orders' histories for a trade that has another price now; 0 if it was busted.
    pub(crate) fn note_amendment(&mut self, trade: &TradeTerms, price: Price) {
        let [was, is] = [trade.price, price].map(|price| price.0 * u64::from(trade.quantity.0));
        let Conditional { open, traded_as, .. } = &mut self.conditional;
        let sides = [trade.buyer.order, trade.seller.order];
        let is_party = |chain| sides.iter().any(|order| traded_as.get((chain, *order)).is_some());
        let mut last = OrderRef::NONE;
        for _ in sides {
            let parties =
                open.unordered().filter(|(order, it)| *order > last && is_party(it.chain));
            let Some(order) = parties.map(|(order, _)| *order).min() else { break };
            last = order;
            let history = &mut open.get_mut(order).expect("it was found").history;
            history.value = history.value.saturating_sub(was).saturating_add(is);
            history.busted =
                history.busted.saturating_add(if is == 0 { trade.quantity.0 } else { 0 });
        }
    }
}

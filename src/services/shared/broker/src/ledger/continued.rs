//! Orders that the engine enters again under a new reference: a stop order when it is triggered,
//! and an order that is carried into the next session. Clients know them by their first reference,
//! so the ledger does too.

use foldhash::HashMap;
use rialto_protocol::types::event::{Accepted, OrderIdentified, Replaced};
use rialto_protocol::types::{
    AccountId, CancelReason, ClientOrderId, Conditions, Nanos, OrderRef, OrderState, Price,
    Quantity,
};
use serde::{Deserialize, Serialize};
use zerocopy::FromZeros as _;

use super::{Details, Entry, Ledger, Order, Scope, ScopedId, Stamp, Status};
use crate::terms::CONTINUOUS;

/// A carried order can be found through at most this many of the orders that it has replaced.
const FORMER_MAX: usize = 8;

/// The past of carried orders, which the events of a new session do not repeat.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Carried {
    /// The order that each has replaced, or none. An order is missing if the ledger began after it.
    predecessors: HashMap<OrderRef, OrderRef>,
    /// The orders that can be carried and have traded on this date, by the reference in the fill.
    pub(super) traded: HashMap<OrderRef, Traded>,
    /// The last orders of each one's replace chain, newest first. A client that was disconnected
    /// during a replace may know only one of them.
    former: HashMap<OrderRef, Vec<FormerName>>,
    /// The carried order, by the references and by the ids in `former`.
    heirs: HashMap<OrderRef, OrderRef>,
    heirs_by_id: HashMap<ScopedId, OrderRef>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Traded {
    /// The order's first reference.
    pub(super) order: OrderRef,
    /// This session's first order of its replace chain.
    chain: OrderRef,
}

/// The two names of a replaced order.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct FormerName {
    reference: OrderRef,
    id: ClientOrderId,
}

impl Carried {
    pub(super) fn adopt(&mut self, other: Self) {
        self.predecessors.extend(other.predecessors);
        self.former.extend(other.former);
        self.heirs.extend(other.heirs);
        self.heirs_by_id.extend(other.heirs_by_id);
    }

    fn add_former_name(&mut self, heir: OrderRef, owner: u32, name: FormerName) {
        self.former.entry(heir).or_default().push(name);
        self.heirs.insert(name.reference, heir);
        if !name.id.is_none() {
            self.heirs_by_id.insert(ScopedId { owner, id: name.id }, heir);
        }
    }
}

impl Ledger {
    /// The carried orders whose predecessors are unknown, because the ledger began after them.
    pub fn untraced(&self) -> impl Iterator<Item = (AccountId, OrderRef)> {
        let orders = self.all_open_orders().filter(|order| !self.is_traced(order.reference));
        orders.map(|order| (order.account, order.reference))
    }

    /// Records the order that a carried one has replaced, or that it has replaced none.
    pub fn trace(&mut self, order: OrderRef, predecessor: OrderRef) {
        self.carried.predecessors.insert(order, predecessor);
        if let Some(entry) = self.orders.get_mut(&order) {
            entry.details.predecessor = predecessor;
        }
    }

    /// The carried order that replaced an order of an earlier session.
    #[must_use]
    pub fn heir(&self, former: OrderRef) -> Option<Order> {
        self.find_last(*self.carried.heirs.get(&former)?)
    }

    /// The carried order that replaced an earlier session's order with this client order id.
    #[must_use]
    pub fn heir_by_id(&self, owner: u32, id: ClientOrderId) -> Option<Order> {
        self.find_last(*self.carried.heirs_by_id.get(&ScopedId { owner, id })?)
    }

    /// The reference under which the ledger has the order that an event names.
    pub(super) fn first_of(&self, order: OrderRef) -> OrderRef {
        *self.continued.get(&order).unwrap_or(&order)
    }

    /// The carried order whose totals include the fills of an earlier session's order.
    pub(super) fn heir_of(&self, named: OrderRef) -> Option<OrderRef> {
        let is_of_earlier_session = named.0 < self.day_start.sequence;
        let traded = self.carried.traded.get(&named).filter(|_| is_of_earlier_session)?;
        Some(traded.chain)
    }

    /// Remembers that an order which can be carried has traded, for a bust in a later session. A
    /// ledger with [`Scope::Port`] keeps all orders of the date, and does not need this.
    pub(super) fn note_traded(&mut self, named: OrderRef) {
        let order = self.first_of(named);
        if self.settings.scope == Scope::Account
            && let Some(entry) = self.orders.get(&order)
            && entry.details.conditions != Conditions::NONE
        {
            self.carried.traded.insert(named, Traded { order, chain: entry.first });
        }
    }

    /// The past of the open orders, for a session on this date.
    pub(super) fn carried_into(&self, date: u32) -> Carried {
        let mut carried = Carried::default();
        // Trades can be busted only on their own date.
        if date == self.date {
            for (&named, &traded) in &self.carried.traded {
                let chain = *self.chains.get(&traded.chain).unwrap_or(&traded.chain);
                carried.traded.insert(named, Traded { chain, ..traded });
            }
        }
        for order in self.all_open_orders() {
            if self.is_traced(order.reference)
                && let Some(details) = self.details(order.reference)
            {
                carried.predecessors.insert(order.reference, details.predecessor);
            }
            let owner = self.settings.scope.id_of(order).owner;
            for name in self.former_names(order.reference) {
                carried.add_former_name(order.reference, owner, name);
            }
        }
        carried
    }

    /// Applies the event that enters the order `first` again.
    pub(super) fn continue_order(&mut self, event: &Replaced, first: OrderRef, stamp: Stamp) {
        if !self.accounts.contains_key(&event.account) {
            return;
        }
        if !self.orders.contains_key(&first) {
            self.insert_carried(event, first, stamp.time);
        }
        let latest = OrderRef(stamp.sequence);
        self.continued.insert(latest, first);
        let hold = self.tariff.hold(event.header.firm, event.header.instrument);
        self.update_order(first, |entry| {
            entry.order.number = event.user_ref_num;
            entry.order.price = event.price;
            entry.order.set_leaves(event.quantity, Status::Canceled);
            entry.details.is_waiting = event.waits();
            entry.hold = hold;
            entry.latest = latest;
        });
        self.show_asked_price(first);
        if event.order_state == OrderState::Dead.byte() {
            self.cancel(first, Quantity::ZERO, CancelReason::ImmediateOrCancel.byte());
        }
    }

    /// Applies the event that follows an order's acceptance, with its id and further terms.
    pub(super) fn identify(&mut self, event: &OrderIdentified) {
        let first = self.first_of(event.order);
        let Some(entry) = self.orders.get_mut(&first) else { return };
        let Entry { order, details, .. } = &mut **entry;
        if !event.client_order_id.is_none() {
            order.client_id = event.client_order_id;
            self.by_client_id.insert(self.settings.scope.id_of(order), first);
        }
        let history = event.history();
        if history.asked_price != 0 {
            details.asked_price = Price(history.asked_price.into());
        }
        let is_continued = first != event.order;
        if is_continued && history.entered != Nanos::ZERO {
            order.time = history.entered;
            order.value = history.value.into();
            order.busted = history.busted;
            details.busted_before = history.busted_before;
        }
        let held_price = Price(history.held_price.into());
        let is_stop = details.conditions.stop().is_some();
        if is_stop && details.asked_price == Price::MARKET && self.rules.stops_have_protection() {
            details.protection = Some(held_price);
        }
        let is_priced_for_auction = order.cross != CONTINUOUS && held_price != Price(0);
        if details.is_waiting || is_priced_for_auction {
            self.update_order(first, |entry| entry.hold.price = Some(held_price));
        } else if is_stop {
            self.show_asked_price(first);
        }
    }

    /// Adds an order of an earlier session, of which the ledger knows only this event.
    fn insert_carried(&mut self, event: &Replaced, first: OrderRef, time: Nanos) {
        // The event has the form of a replace, so it is applied to an original that has only the
        // terms which a replace cannot change.
        let &Replaced { header, account, side, cross_type, symbol, .. } = event;
        let fixed_terms = Accepted { account, side, cross_type, symbol, ..Accepted::new_zeroed() };
        let original = Order::accepted(&fixed_terms, &header, Stamp { sequence: 0, time });
        let order = original.replaced_by(event, &header, Stamp { sequence: first.0, time });
        self.insert_order(order, Details::replacing(&original, event));
        if let Some(&predecessor) = self.carried.predecessors.get(&first) {
            self.trace(first, predecessor);
        }
        // A bust can name the order by its last reference in the earlier session.
        self.continued.insert(event.original, first);
    }

    /// A triggered stop order can move with the band, and holds cash at its price in the book. Its
    /// owner sees the limit that was asked for, which a replace then keeps.
    fn show_asked_price(&mut self, reference: OrderRef) {
        let Some(entry) = self.orders.get(&reference) else { return };
        let is_triggered = entry.details.conditions.stop().is_some() && !entry.details.is_waiting;
        if is_triggered && entry.order.is_open() && self.rules.stops_persist() {
            self.update_order(reference, |entry| {
                entry.hold.price.get_or_insert(entry.order.price);
                entry.order.price = entry.details.asked_price;
            });
        }
    }

    /// Whether the ledger knows which order this one has replaced.
    fn is_traced(&self, order: OrderRef) -> bool {
        order.0 > self.day_start.sequence || self.carried.predecessors.contains_key(&order)
    }

    /// The orders before this one in its replace chain, newest first.
    fn former_names(&self, mut order: OrderRef) -> Vec<FormerName> {
        let mut names = Vec::new();
        while names.len() < FORMER_MAX
            && let Some(predecessor) = self.predecessor(order)
        {
            order = predecessor.reference;
            names.push(FormerName { reference: order, id: predecessor.client_id });
        }
        let of_earlier_sessions = self.carried.former.get(&order).into_iter().flatten();
        names.extend(of_earlier_sessions.take(FORMER_MAX - names.len()));
        names
    }

    fn predecessor(&self, order: OrderRef) -> Option<Order> {
        let predecessor = self.find(order)?.details.predecessor;
        if predecessor.is_none() {
            return None;
        }
        Some(self.find(predecessor)?.order)
    }
}

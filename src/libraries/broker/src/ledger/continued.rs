//! Orders that the exchange enters again, at their stop price or on another day. Clients know them
//! by their first reference, so the ledger does too.

use foldhash::HashMap;
use rialto_protocol::types::event::{Accepted, OrderIdentified, Replaced};
use rialto_protocol::types::{
    AccountId, CancelReason, ClientOrderId, Conditions, Nanos, OrderRef, OrderState, Price,
    Quantity, Rules,
};
use serde::{Deserialize, Serialize};
use zerocopy::FromZeros as _;

use super::{Details, Entry, Ledger, Order, Scope, Status};

/// The most replaced orders whose names still lead to a carried one.
const FORMER_MAX: usize = 8;

/// The past of carried orders, which their events do not repeat.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Carried {
    /// The order that each has replaced, if any. An order is missing if the ledger began after it.
    predecessors: HashMap<OrderRef, OrderRef>,
    /// The orders that can be carried and have traded on this date, by the reference of the fill.
    pub(super) traded: HashMap<OrderRef, Traded>,
    /// The last orders that each has replaced in turn, newest first. A client whose line broke may
    /// know only one of them.
    former: HashMap<OrderRef, Vec<(OrderRef, ClientOrderId)>>,
    /// The carried order, by the references and by the ids of `former`.
    heirs: HashMap<OrderRef, OrderRef>,
    heirs_by_id: HashMap<(u32, ClientOrderId), OrderRef>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Traded {
    /// The first reference.
    pub(super) order: OrderRef,
    /// This session's first order of its replace chain.
    chain: OrderRef,
}

impl Carried {
    pub(super) fn adopt(&mut self, other: Self) {
        self.predecessors.extend(other.predecessors);
        self.former.extend(other.former);
        self.heirs.extend(other.heirs);
        self.heirs_by_id.extend(other.heirs_by_id);
    }
}

impl Ledger {
    /// The carried orders whose predecessors are unknown, because the ledger began after them.
    pub fn untraced(&self) -> impl Iterator<Item = (AccountId, OrderRef)> {
        let orders = self.all_open_orders().map(|order| (order.account, order.reference));
        orders.filter(|(_, order)| !self.is_traced(*order))
    }

    /// Names the order that a carried one has replaced, or none.
    pub fn trace(&mut self, order: OrderRef, predecessor: OrderRef) {
        self.carried.predecessors.insert(order, predecessor);
        self.orders.entry(order).and_modify(|entry| entry.details.predecessor = predecessor);
    }

    fn is_traced(&self, order: OrderRef) -> bool {
        order.0 > self.day.0 || self.carried.predecessors.contains_key(&order)
    }

    /// The order history for the next session. Trades can be busted only on their own date.
    pub(super) fn carried_into(&self, date: u32) -> Carried {
        let open = self.all_open_orders().map(|order| order.reference);
        let predecessor = |order| Some((order, self.details(order)?.predecessor));
        let traded = self.carried.traded.iter().filter(|_| date == self.date);
        let last_of = |chain| *self.chains.get(&chain).unwrap_or(&chain);
        let mut carried = Carried {
            predecessors: open.filter(|it| self.is_traced(*it)).filter_map(predecessor).collect(),
            traded: traded
                .map(|(named, it)| (*named, Traded { chain: last_of(it.chain), ..*it }))
                .collect(),
            ..Carried::default()
        };
        for order in self.all_open_orders() {
            let (heir, (owner, _)) = (order.reference, self.spill.scope.id_of(order));
            for (former, id) in self.former_names(heir) {
                carried.former.entry(heir).or_default().push((former, id));
                carried.heirs.insert(former, heir);
                carried.heirs_by_id.extend((!id.is_none()).then_some(((owner, id), heir)));
            }
        }
        carried
    }

    fn former_names(&self, mut order: OrderRef) -> Vec<(OrderRef, ClientOrderId)> {
        let original = |of| Some(self.find(of)?.1.predecessor).filter(|it| !it.is_none());
        let mut names = Vec::new();
        while names.len() < FORMER_MAX
            && let Some((it, _)) = original(order).and_then(|it| self.find(it))
        {
            order = it.reference;
            names.push((order, it.client_id));
        }
        let earlier = self.carried.former.get(&order).into_iter().flatten();
        names.extend(earlier.take(FORMER_MAX - names.len()));
        names
    }

    /// The carried order that replaced an order of an earlier session.
    #[must_use]
    pub fn heir(&self, former: OrderRef) -> Option<Order> {
        self.find_last(*self.carried.heirs.get(&former)?)
    }

    /// As [`Ledger::heir`], by the arguments of [`Ledger::find_by_id`].
    #[must_use]
    pub fn heir_by_id(&self, owner: u32, id: ClientOrderId) -> Option<Order> {
        self.find_last(*self.carried.heirs_by_id.get(&(owner, id))?)
    }

    /// With [`Scope::Port`] the ledger keeps all orders of the date, and needs no note.
    pub(super) fn note_traded(&mut self, named: OrderRef) {
        let order = self.first_of(named);
        if self.spill.scope == Scope::Account
            && let Some(entry) = self.orders.get(&order)
            && entry.details.conditions != Conditions::NONE
        {
            self.carried.traded.insert(named, Traded { order, chain: entry.first });
        }
    }

    /// The carried order whose totals include the fills of an earlier session's order.
    pub(super) fn heir_of(&self, named: OrderRef) -> Option<OrderRef> {
        self.carried.traded.get(&named).filter(|_| named.0 < self.day.0).map(|it| it.chain)
    }

    /// The rules in force.
    #[must_use]
    pub const fn rules(&self) -> Rules {
        self.rules
    }

    /// The reference under which the ledger has the order that an event names.
    pub(super) fn first_of(&self, order: OrderRef) -> OrderRef {
        *self.continued.get(&order).unwrap_or(&order)
    }

    pub(super) fn continue_order(
        &mut self,
        event: &Replaced,
        first: OrderRef,
        sequence: u64,
        time: Nanos,
    ) {
        if !self.accounts.contains_key(&event.account) {
            return;
        }
        if !self.orders.contains_key(&first) {
            let &Replaced { header, account, side, cross_type, symbol, .. } = event;
            let fixed = Accepted { account, side, cross_type, symbol, ..Accepted::new_zeroed() };
            let original = Order::accepted(&fixed, &header, 0, time);
            self.enter(
                original.replaced_by(event, &header, first.0, time),
                Details::replacing(&original, event),
            );
            if let Some(&predecessor) = self.carried.predecessors.get(&first) {
                self.trace(first, predecessor);
            }
            // A bust can name it by its reference of the morning.
            self.continued.insert(event.original, first);
        }
        self.continued.insert(OrderRef(sequence), first);
        let hold = self.tariff.hold(event.header.firm, event.header.instrument);
        self.reduce(first, event.quantity, Status::Canceled, |entry| {
            (entry.order.number, entry.order.price) = (event.user_ref_num, event.price);
            (entry.details.is_waiting, entry.hold, entry.latest) =
                (event.waits(), hold, OrderRef(sequence));
        });
        self.show_asked_price(first);
        if event.order_state == OrderState::Dead.byte() {
            self.cancel(first, Quantity::ZERO, CancelReason::ImmediateOrCancel.byte());
        }
    }

    pub(super) fn identify(&mut self, event: &OrderIdentified) {
        let (first, history) = (self.first_of(event.order), event.history());
        let Some(entry) = self.orders.get_mut(&first) else { return };
        let Entry { order, details, .. } = &mut **entry;
        if !event.client_order_id.is_none() {
            order.client_id = event.client_order_id;
            self.by_client_id.insert(self.spill.scope.id_of(order), first);
        }
        if history.asked_price != 0 {
            details.asked_price = Price(history.asked_price.into());
        }
        if first != event.order && history.entered != Nanos::ZERO {
            (order.time, order.value) = (history.entered, history.value.into());
            (order.busted, details.busted_before) = (history.busted, history.busted_before);
        }
        let (leaves, price) = (Quantity(order.leaves), Price(history.held_price.into()));
        let is_stop = details.conditions.stop().is_some();
        if is_stop && details.asked_price == Price::MARKET && self.rules.stops_have_protection() {
            details.protection = Some(price);
        }
        if details.is_waiting || order.cross != b'N' && price != Price(0) {
            self.reduce(first, leaves, Status::Canceled, |entry| entry.hold.price = Some(price));
        } else if is_stop {
            self.show_asked_price(first);
        }
    }

    /// A triggered stop order can move with the band, and holds its price in the book. Its owner
    /// sees the limit that was asked for, which a replace then keeps.
    fn show_asked_price(&mut self, order: OrderRef) {
        if let Some(Entry { order: it, details, .. }) = self.orders.get(&order).map(Box::as_ref)
            && self.rules.stops_persist()
            && details.conditions.stop().is_some()
            && !details.is_waiting
            && it.end.is_none()
        {
            self.reduce(order, Quantity(it.leaves), Status::Canceled, |entry| {
                entry.hold.price.get_or_insert(entry.order.price);
                entry.order.price = entry.details.asked_price;
            });
        }
    }
}

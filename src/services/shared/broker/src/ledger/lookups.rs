//! Finds orders and fills in memory or where they were spilled. If a row is in both places, the one
//! in memory is current.

use std::ops::Range;

use rialto_protocol::types::{
    AccountId, ClientOrderId, InstrumentId, MatchNumber, Nanos, OrderRef, Side,
};

use super::store::Row;
use super::{Details, Entry, Fill, Ledger, Order, ScopedId, Stamp};

/// An order with its details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderRecord {
    /// The order.
    pub order: Order,
    /// Its less common terms, and its history.
    pub details: Details,
}

/// A page of an account's orders or fills.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The account.
    pub account: AccountId,
    /// Only this instrument.
    pub instrument: Option<InstrumentId>,
    /// Only the fills of this order.
    pub order: Option<OrderRef>,
    /// The page begins after the event with this sequence.
    pub after: u64,
    /// Only rows with a log time in this range.
    pub times: Range<Nanos>,
    /// The maximum number of rows.
    pub limit: usize,
}

impl Selection {
    /// Everything of an account.
    #[must_use]
    pub const fn all(account: AccountId) -> Self {
        let times = Nanos::ZERO..Nanos::MAX;
        Self { account, instrument: None, order: None, after: 0, times, limit: usize::MAX }
    }

    fn has_order(&self, entry: &Entry) -> bool {
        entry.order.account == self.account && self.has(entry, entry.order.instrument)
    }

    fn has_fill(&self, fill: &Fill) -> bool {
        self.has(fill, fill.instrument) && self.order.is_none_or(|order| order == fill.order)
    }

    fn has(&self, row: &impl Row, instrument: InstrumentId) -> bool {
        let Stamp { sequence, time } = row.stamp();
        sequence > self.after
            && self.times.contains(&time)
            && self.instrument.is_none_or(|wanted| wanted == instrument)
    }
}

impl Ledger {
    /// Any order of the day.
    #[must_use]
    pub fn find(&self, order: OrderRef) -> Option<OrderRecord> {
        self.entry(order).map(|Entry { order, details, .. }| OrderRecord { order, details })
    }

    /// The session's last order with this client order id. `owner` is an account or a port,
    /// according to the [`Scope`](super::Scope).
    #[must_use]
    pub fn find_by_id(&self, owner: u32, id: ClientOrderId) -> Option<Order> {
        let key = ScopedId { owner, id };
        let spilled = || self.spill.newest(|store| store.last_with_id(key));
        let reference = self.by_client_id.get(&key).copied().or_else(spilled)?;
        let entry = self.entry(reference)?;
        // The ids of an earlier session are free again, unless their order was carried.
        let is_of_this_session = entry.latest.0 > self.day_start.sequence;
        is_of_this_session.then_some(entry.order)
    }

    /// The latest order in this order's replace chain.
    #[must_use]
    pub fn find_last(&self, order: OrderRef) -> Option<Order> {
        let Entry { order, first, .. } = self.entry(order)?;
        if order.successor.is_none() {
            return Some(order);
        }
        let spilled = || self.spill.newest(|store| store.last_of_chain(first));
        let last = self.chains.get(&first).copied().or_else(spilled)?;
        Some(self.entry(last)?.order)
    }

    /// An order's side of a trade.
    #[must_use]
    pub fn find_fill(
        &self,
        account: AccountId,
        number: MatchNumber,
        order: OrderRef,
    ) -> Option<Fill> {
        let account = self.account(account)?;
        let fill = match account.find_fill(number, order) {
            Some(index) => account.fills[index],
            None => self.spilled_sides(number).find(|fill| fill.order == order)?,
        };
        Some(self.as_amended(fill))
    }

    /// The first reference of the order that a bust or correction names. `order` and `side` are the
    /// fields of that event.
    #[must_use]
    pub fn order_of_fill(
        &self,
        account: AccountId,
        number: MatchNumber,
        order: OrderRef,
        side: u8,
    ) -> OrderRef {
        if let Some(traded) = self.carried.traded.get(&order) {
            return traded.order;
        }
        let first = self.first_of(order);
        if self.entry(first).is_some() {
            return first;
        }
        // A spilled order is not known under its later references, but its fill has the first.
        let in_memory = self.account(account).into_iter().flat_map(|account| &account.fills);
        let in_memory = in_memory.filter(|fill| fill.match_number == number).copied();
        let is_buy = side == Side::Buy.byte();
        let fill = in_memory.chain(self.spilled_sides(number)).find(|fill| fill.is_buy == is_buy);
        fill.map_or(order, |fill| fill.order)
    }

    /// The selected open orders, oldest first.
    #[must_use]
    pub fn select_open_orders(&self, selection: &Selection) -> Vec<Order> {
        let Some(account) = self.account(selection.account) else { return Vec::new() };
        let open = account.open_after(OrderRef(selection.after));
        let selected = open.filter_map(|order| self.selected_in_memory(selection, order));
        selected.take(selection.limit).collect()
    }

    /// The selected orders, open or closed, oldest first.
    #[must_use]
    pub fn select_orders(&self, selection: &Selection) -> Vec<Order> {
        if self.account(selection.account).is_none() {
            return Vec::new();
        }
        let in_memory = |order| self.selected_in_memory(selection, order);
        let mut found = self.select_open_orders(selection);
        found.extend(self.spill.closed.iter().copied().filter_map(in_memory));
        for entry in self.spill.stores.iter().flat_map(|store| store.select::<Entry>(selection)) {
            if selection.has_order(&entry) {
                found.push(in_memory(entry.order.reference).unwrap_or(entry.order));
            }
        }
        found.sort_by_key(|order| order.reference);
        found.dedup_by_key(|order| order.reference);
        found.truncate(selection.limit);
        found
    }

    /// The selected fills, oldest first.
    #[must_use]
    pub fn select_fills(&self, selection: &Selection) -> Vec<Fill> {
        let Some(account) = self.account(selection.account) else { return Vec::new() };
        let spilled = self.spill.stores.iter().flat_map(|store| store.select(selection));
        let spilled = spilled.filter(|fill| account.has_forgotten(fill));
        let fills = spilled.chain(account.fills.iter().copied());
        let selected = fills.filter(|fill| selection.has_fill(fill));
        selected.take(selection.limit).map(|fill| self.as_amended(fill)).collect()
    }

    /// An account's last fills, oldest first.
    #[must_use]
    pub fn last_fills(&self, account: AccountId, count: usize) -> Vec<Fill> {
        let Some(known) = self.account(account) else { return Vec::new() };
        let spilled = self.spill.stores.iter().flat_map(|store| store.last_fills(account, count));
        let spilled = spilled.filter(|fill| known.has_forgotten(fill));
        let last: Vec<_> = known.fills.iter().rev().copied().chain(spilled).take(count).collect();
        last.into_iter().rev().map(|fill| self.as_amended(fill)).collect()
    }

    /// The fills of an account's last busts and corrections, oldest first.
    pub fn last_amended(&self, account: AccountId, count: usize) -> impl Iterator<Item = &Fill> {
        let all = self.account(account).map_or(&[][..], |account| &account.amendments);
        all[all.len().saturating_sub(count)..].iter().map(|sequence| &self.amended[sequence])
    }

    /// Whether the price of a fill was corrected, and the fill was not busted afterwards.
    #[must_use]
    pub fn is_corrected(&self, fill: &Fill) -> bool {
        !fill.is_busted && self.amended.contains_key(&fill.sequence)
    }

    fn entry(&self, order: OrderRef) -> Option<Entry> {
        let in_memory = self.orders.get(&order).map(|entry| Entry::clone(entry));
        in_memory.or_else(|| self.spill.order(order))
    }

    fn selected_in_memory(&self, selection: &Selection, order: OrderRef) -> Option<Order> {
        let entry = self.orders.get(&order)?;
        selection.has_order(entry).then(|| entry.order.clone())
    }

    /// The spilled fills of a trade. Its match number is the sequence of the first of the two.
    fn spilled_sides(&self, number: MatchNumber) -> impl Iterator<Item = Fill> {
        let rows = self.spill.stores.iter().flat_map(move |store| store.rows_from(number.0, 2));
        rows.filter(move |fill: &Fill| fill.match_number == number)
    }

    fn as_amended(&self, fill: Fill) -> Fill {
        *self.amended.get(&fill.sequence).unwrap_or(&fill)
    }
}

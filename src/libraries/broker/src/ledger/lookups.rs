//! Finds orders and fills in memory or where they were spilled. While a row is in both places, that
//! in memory counts.

use std::ops::Range;

use rialto_protocol::types::{
    AccountId, ClientOrderId, InstrumentId, MatchNumber, Nanos, OrderRef, Side,
};

use super::store::Row;
use super::{Details, Entry, Fill, Ledger, Order};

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
    /// Log times.
    pub times: Range<Nanos>,
    /// The most rows.
    pub limit: usize,
}

impl Selection {
    /// Everything of an account.
    #[must_use]
    pub const fn all(account: AccountId) -> Self {
        let times = Nanos::ZERO..Nanos::MAX;
        Self { account, instrument: None, order: None, after: 0, times, limit: usize::MAX }
    }

    fn has(&self, row: &impl Row, instrument: InstrumentId) -> bool {
        let (sequence, time) = row.place();
        sequence > self.after
            && self.times.contains(&time)
            && self.instrument.is_none_or(|wanted| wanted == instrument)
    }
}

impl Ledger {
    fn entry(&self, order: OrderRef) -> Option<Entry> {
        self.orders.get(&order).map(|it| Entry::clone(it)).or_else(|| self.spill.order(order))
    }

    /// Any order of the day.
    #[must_use]
    pub fn find(&self, order: OrderRef) -> Option<(Order, Details)> {
        self.entry(order).map(|entry| (entry.order, entry.details))
    }

    /// The last order with this client order id. `owner` is an account or a port, by the [`Scope`].
    #[must_use]
    pub fn find_by_id(&self, owner: u32, id: ClientOrderId) -> Option<Order> {
        let spilled = || self.spill.newest(|store| store.last_with_id((owner, id)));
        let order = self.by_client_id.get(&(owner, id)).copied().or_else(spilled);
        self.entry(order?).filter(|entry| entry.latest.0 > self.day.0).map(|entry| entry.order)
    }

    /// The latest order in this order's replace chain.
    #[must_use]
    pub fn find_last(&self, order: OrderRef) -> Option<Order> {
        let Entry { order, first, .. } = self.entry(order)?;
        if order.successor.is_none() {
            return Some(order);
        }
        let spilled = || self.spill.newest(|store| store.last_of_chain(first));
        Some(self.find(self.chains.get(&first).copied().or_else(spilled)?)?.0)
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
        let in_memory = account.find_fill(number, order).map(|index| account.fills[index]);
        // A match number is the sequence of the first of a trade's two fills.
        let mut sides = self.spill.stores.iter().flat_map(|store| store.rows_from(number.0, 2));
        let is_it = |fill: &Fill| (fill.match_number, fill.order) == (number, order);
        in_memory.or_else(|| sides.find(is_it)).map(|fill| self.as_amended(fill))
    }

    /// The first reference of the order that a bust or correction names, with its side.
    #[must_use]
    pub fn order_of_fill(
        &self,
        account: AccountId,
        number: MatchNumber,
        (order, side): (OrderRef, u8),
    ) -> OrderRef {
        let in_memory = self.account(account).into_iter().flat_map(|it| it.fills.iter().copied());
        let spilled = self.spill.stores.iter().flat_map(|store| store.rows_from(number.0, 2));
        let is_it =
            |fill: &Fill| fill.match_number == number && fill.is_buy == (side == Side::Buy.byte());
        let traded = self.carried.traded.get(&order);
        let first = traded.map_or_else(|| self.first_of(order), |it| it.order);
        if traded.is_some() || self.entry(first).is_some() {
            return first;
        }
        in_memory.chain(spilled).find(is_it).map_or(order, |fill| fill.order)
    }

    fn as_amended(&self, fill: Fill) -> Fill {
        *self.amended.get(&fill.sequence).unwrap_or(&fill)
    }

    /// The selected orders, oldest first.
    #[must_use]
    pub fn select_orders(&self, selection: &Selection, only_open: bool) -> Vec<Order> {
        let Some(account) = self.account(selection.account) else { return Vec::new() };
        let is_selected = |it: &Entry| {
            it.order.account == selection.account && selection.has(it, it.order.instrument)
        };
        let in_memory =
            |order| self.orders.get(&order).map(Box::as_ref).filter(|it| is_selected(it)).cloned();
        let open = account.open_after(OrderRef(selection.after)).filter_map(in_memory);
        let mut found: Vec<_> = open.take(selection.limit).collect();
        if !only_open {
            found.extend(self.spill.closed.iter().copied().filter_map(in_memory));
            let spilled = self.spill.stores.iter().flat_map(|store| store.select(selection));
            found.extend(
                spilled.filter(is_selected).map(|it| in_memory(it.order.reference).unwrap_or(it)),
            );
            found.sort_by_key(|it| it.order.reference);
            found.dedup_by_key(|it| it.order.reference);
        }
        found.into_iter().take(selection.limit).map(|it| it.order).collect()
    }

    /// The selected fills, oldest first.
    #[must_use]
    pub fn select_fills(&self, selection: &Selection) -> Vec<Fill> {
        let Some(account) = self.account(selection.account) else { return Vec::new() };
        let spilled = self.spill.stores.iter().flat_map(|store| store.select(selection));
        let spilled = spilled.filter(|fill| account.has_forgotten(fill));
        let fills = spilled.chain(account.fills.iter().copied()).filter(|fill: &Fill| {
            selection.has(fill, fill.instrument)
                && selection.order.is_none_or(|it| it == fill.order)
        });
        fills.take(selection.limit).map(|fill| self.as_amended(fill)).collect()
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
        let all = self.account(account).map_or(&[][..], |it| &it.amendments);
        all[all.len().saturating_sub(count)..].iter().map(|sequence| &self.amended[sequence])
    }
}

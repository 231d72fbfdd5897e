//! Keeps a ledger's memory flat: closed orders and fills move to a [`Store`], and the lookups here
//! find them in either place. The ledger's other lookups see only what is in memory.

use std::error::Error;
use std::ops::Range;
use std::path::PathBuf;

use rialto_protocol::types::{
    AccountId, ClientOrderId, InstrumentId, MatchNumber, Nanos, OrderRef, PortId, Side,
};
use serde::{Deserialize, Serialize};

use super::store::{Row, Store};
use super::{Details, Entry, Fill, Ledger, Order, Status};

/// Closed orders and fills that are worth a transaction, during which requests wait.
const BATCH: usize = 256;

/// Whose orders a gateway is asked for, and within what a client order id names an order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Scope {
    /// An account's, also as lists.
    #[default]
    Account,
    /// A port's, and only by id. Holds are not computed.
    Port,
}

impl Scope {
    pub(super) const fn id_of(self, order: &Order) -> (u32, ClientOrderId) {
        match self {
            Self::Account => (order.account.0, order.client_id),
            Self::Port => (order.port.0, order.client_id),
        }
    }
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

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Spill {
    /// `None` keeps everything in memory.
    pub(super) directory: Option<PathBuf>,
    pub(super) scope: Scope,
    /// The first is written, and its rows are the newest.
    stores: Vec<Store>,
    /// The closed orders in memory.
    closed: Vec<OrderRef>,
    /// The account of each fill in memory.
    traded: Vec<AccountId>,
    /// The number of rows that the last write has failed to store.
    failed: usize,
}

impl Spill {
    pub(super) fn note_closed(&mut self, order: OrderRef) {
        self.closed.extend(self.directory.is_some().then_some(order));
    }

    pub(super) fn note_fill(&mut self, account: AccountId) {
        self.traded.extend(self.directory.is_some().then_some(account));
    }

    pub(super) fn next_day(&mut self) -> Self {
        let stores = std::mem::take(&mut self.stores);
        if !stores.is_empty() {
            // Freeing a file of gigabytes takes seconds.
            drop(std::thread::Builder::new().spawn(|| stores.into_iter().for_each(Store::remove)));
        }
        Self { directory: self.directory.take(), scope: self.scope, ..Self::default() }
    }

    fn write(
        &mut self,
        orders: &[&Entry],
        fills: &[(AccountId, &Fill)],
    ) -> Result<(), Box<dyn Error>> {
        let has_rows = !orders.is_empty() || !fills.is_empty();
        let Some(directory) = self.directory.as_ref().filter(|_| has_rows) else { return Ok(()) };
        let named = |error| format!("{}: {error}", directory.display());
        if self.stores.is_empty() {
            self.stores.push(Store::create(directory, self.scope).map_err(named)?);
        }
        Ok(self.stores[0].write(self.scope, orders, fills).map_err(named)?)
    }

    fn newest(&self, find: impl Fn(&Store) -> Option<Entry>) -> Option<OrderRef> {
        self.stores.iter().filter_map(find).map(|entry| entry.order.reference).max()
    }

    pub(super) fn order(&self, order: OrderRef) -> Option<Entry> {
        self.stores.iter().find_map(|store| store.order(order))
    }
}

/// A bust reaches an open order through the orders that it has replaced.
fn is_link(order: &Order) -> bool {
    order.end == Some(Status::Replaced) && order.executed > 0
}

#[doc(hidden)]
impl Ledger {
    /// Lets [`Ledger::spill`] write to a file in `directory`.
    #[must_use]
    pub fn spilling(self, directory: PathBuf, scope: Scope) -> Self {
        Self { spill: Spill { directory: Some(directory), scope, ..Spill::default() }, ..self }
    }

    /// Removes the files that earlier processes have spilled to, except those of this ledger.
    pub fn remove_leftovers(&self) {
        if let Some(directory) = &self.spill.directory {
            Store::remove_others(directory, &self.spill.stores);
        }
    }

    /// Moves closed orders and fills out of memory, if there are enough. Those of ports that are
    /// not `wanted` are dropped. It invalidates the indexes of earlier [`Change`](super::Change)s.
    pub fn spill(&mut self, wanted: impl FnMut(PortId) -> bool) {
        let count = self.spill.closed.len() + self.spill.traded.len();
        if self.is_within_command || count < BATCH + 2 * self.spill.failed {
            return;
        }
        self.spill.failed = 0;
        if let Err(error) = self.spill_now(wanted) {
            tracing::error!(
                "{error}; {count} closed orders and fills stay in memory until it has room"
            );
            self.spill.failed = count;
        }
    }

    /// As [`Ledger::spill`], however few there are.
    ///
    /// # Errors
    /// They cannot be written, and stay in memory.
    pub fn spill_now(
        &mut self,
        mut wanted: impl FnMut(PortId) -> bool,
    ) -> Result<(), Box<dyn Error>> {
        let Self { spill, accounts, orders, .. } = self;
        let mut traded = spill.traded.clone();
        traded.sort_unstable();
        traded.dedup();
        let fills = traded.iter().filter_map(|id| Some((*id, accounts.get(id)?)));
        let mut fills: Vec<_> = fills
            .flat_map(|(id, account)| account.fills.iter().map(move |fill| (id, fill)))
            .filter(|(_, fill)| orders.get(&fill.order).is_none_or(|it| wanted(it.order.port)))
            .collect();
        fills.sort_unstable_by_key(|(_, fill)| fill.sequence);
        let closed = spill.closed.iter().filter_map(|order| Some(&**orders.get(order)?));
        let closed: Vec<_> =
            closed.filter(|it| is_link(&it.order) || wanted(it.order.port)).collect();
        spill.write(&closed, &fills)?;

        spill.traded.clear();
        for account in traded {
            accounts.entry(account).and_modify(super::Account::forget_fills);
        }
        for order in std::mem::take(&mut spill.closed) {
            self.forget(order);
        }
        Ok(())
    }

    /// Removes a closed order from memory.
    fn forget(&mut self, reference: OrderRef) {
        let Some(entry) = self.orders.remove(&reference) else { return };
        let id = self.spill.scope.id_of(&entry.order);
        if entry.latest != reference {
            self.continued.remove(&entry.latest);
        }
        if !id.1.is_none() && self.by_client_id.get(&id) == Some(&reference) {
            self.by_client_id.remove(&id);
        }
        if entry.first != reference && self.chains.get(&entry.first) == Some(&reference) {
            self.chains.remove(&entry.first);
        }
    }

    /// Takes the orders of another ledger with [`Scope::Port`] that has reached the same event, and
    /// has just spilled.
    pub fn adopt(&mut self, mut other: Self) {
        self.orders.extend(other.orders);
        self.by_client_id.extend(other.by_client_id);
        self.chains.extend(other.chains);
        self.continued.extend(other.continued);
        self.amended.extend(other.amended);
        self.carried.adopt(other.carried);
        self.spill.stores.append(&mut other.spill.stores);
    }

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
        let fills = spilled.chain(account.fills.iter().copied()).filter(|fill: &Fill| {
            selection.has(fill, fill.instrument)
                && selection.order.is_none_or(|it| it == fill.order)
        });
        fills.take(selection.limit).map(|fill| self.as_amended(fill)).collect()
    }

    /// An account's last fills, oldest first.
    #[must_use]
    pub fn last_fills(&self, account: AccountId, count: usize) -> Vec<Fill> {
        let in_memory = self.account(account).into_iter().flat_map(|it| it.fills.iter().rev());
        let spilled = self.spill.stores.iter().flat_map(|store| store.last_fills(account, count));
        let last: Vec<_> = in_memory.copied().chain(spilled).take(count).collect();
        last.into_iter().rev().map(|fill| self.as_amended(fill)).collect()
    }

    /// The fills of an account's last busts and corrections, oldest first.
    pub fn last_amended(&self, account: AccountId, count: usize) -> impl Iterator<Item = &Fill> {
        let all = self.account(account).map_or(&[][..], |it| &it.amendments);
        all[all.len().saturating_sub(count)..].iter().map(|sequence| &self.amended[sequence])
    }
}

//! Keeps a ledger's memory flat: a thread copies closed orders and fills to a [`Store`], and then
//! they leave the memory.

use std::error::Error;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::PathBuf;
use std::thread::{self, JoinHandle};

use foldhash::HashMap;
use rialto_protocol::types::{AccountId, ClientOrderId, OrderRef, PortId};
use serde::{Deserialize, Serialize};

use super::store::{Store, Writer};
use super::{Entry, Ledger, Order, Status};

/// Closed orders and fills that are worth a transaction.
const BATCH: usize = if cfg!(test) { 2 } else { 256 };
/// The most of each in a transaction: requests wait while they are copied, and later removed.
const BATCH_MAX: usize = if cfg!(test) { 4 } else { 8_192 };
/// With more in memory, some 60 MB, the log's reader waits for the disk. A command on all orders
/// that a firm may have by default stays below.
const BACKLOG_MAX: usize = 1 << 18;

/// The owner by which a gateway looks up orders, and within which a client order id is unique.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Scope {
    /// An account's, also as lists.
    #[default]
    Account,
    /// A port's: by id, and the open ones as a list. Holds are not computed.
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

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Spill {
    /// `None` keeps everything in memory.
    pub(super) directory: Option<PathBuf>,
    pub(super) scope: Scope,
    /// The first is written, and its rows are the newest.
    pub(super) stores: Vec<Store>,
    /// The closed orders in memory.
    pub(super) closed: Vec<OrderRef>,
    /// The account of each fill in memory.
    traded: Vec<AccountId>,
    /// The number of rows that the last write has failed to store.
    failed: usize,
    #[serde(skip)]
    write: Option<Write>,
}

// A released `Ledger` has both. A store changes only in transactions, which a panic rolls back.
impl UnwindSafe for Spill {}
impl RefUnwindSafe for Spill {}

/// A transaction under way, with the oldest closed orders and fills.
#[derive(Debug, Default)]
struct Write {
    /// Each order's [`Order::busted`] and [`Order::value`], which a bust or correction can change.
    orders: Vec<Option<(u32, u128)>>,
    /// The number of fills of each account.
    fills: HashMap<AccountId, usize>,
    /// `None` if no row is wanted.
    thread: Option<JoinHandle<Result<(), String>>>,
}

impl Write {
    fn join(&mut self) -> Result<(), String> {
        let panicked = |_| Err("the thread that spills has panicked".to_owned());
        self.thread.take().map_or(Ok(()), |thread| thread.join().unwrap_or_else(panicked))
    }
}

impl Drop for Write {
    fn drop(&mut self) {
        let _not_needed = self.join();
    }
}

impl Spill {
    pub(super) fn note_closed(&mut self, order: OrderRef) {
        self.closed.extend(self.directory.is_some().then_some(order));
    }

    pub(super) fn note_fill(&mut self, account: AccountId) {
        self.traded.extend(self.directory.is_some().then_some(account));
    }

    pub(super) fn next_day(&mut self) -> Self {
        let (stores, write) = (std::mem::take(&mut self.stores), self.write.take());
        stores.iter().for_each(Store::remove);
        if !stores.is_empty() {
            // Freeing a file of gigabytes takes seconds.
            drop(thread::Builder::new().spawn(|| drop((write, stores))));
        }
        Self { directory: self.directory.take(), scope: self.scope, ..Self::default() }
    }

    const fn backlog(&self) -> usize {
        self.closed.len() + self.traded.len()
    }

    fn writer(&mut self) -> Result<Writer, String> {
        if let (Some(directory), []) = (&self.directory, &self.stores[..]) {
            let named = |error| format!("{}: {error}", directory.display());
            self.stores.push(Store::create(directory, self.scope).map_err(named)?);
        }
        Ok(self.stores[0].writer())
    }

    pub(super) fn newest(&self, find: impl Fn(&Store) -> Option<Entry>) -> Option<OrderRef> {
        self.stores.iter().filter_map(find).map(|entry| entry.order.reference).max()
    }

    pub(super) fn order(&self, order: OrderRef) -> Option<Entry> {
        self.stores.iter().find_map(|store| store.order(order))
    }
}

const fn amendable(entry: &Entry) -> (u32, u128) {
    (entry.order.busted, entry.order.value)
}

/// A bust reaches an open order through the orders that it has replaced.
fn is_link(order: &Order) -> bool {
    order.end == Some(Status::Replaced) && order.executed > 0
}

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
    /// Each call takes a step, and waits for the disk only if the backlog is large.
    pub fn spill(&mut self, mut wanted: impl FnMut(PortId) -> bool) {
        let thread = self.spill.write.as_ref().and_then(|write| write.thread.as_ref());
        let is_busy = thread.is_some_and(|thread| !thread.is_finished());
        if self.is_within_command || is_busy && self.spill.backlog() < BACKLOG_MAX {
            return;
        }
        let mut stepped = self.finish_write();
        let count = self.spill.backlog();
        if stepped.is_ok() && count >= BATCH + 2 * self.spill.failed {
            self.spill.failed = 0;
            stepped = self.begin_write(&mut wanted);
        }
        if let Err(error) = stepped {
            tracing::error!(
                "{error}; {count} closed orders and fills stay in memory until it has room"
            );
            self.spill.failed = count;
        }
    }

    /// As [`Ledger::spill`], until none is left.
    ///
    /// # Errors
    /// They cannot be written, and stay in memory.
    pub fn spill_now(
        &mut self,
        mut wanted: impl FnMut(PortId) -> bool,
    ) -> Result<(), Box<dyn Error>> {
        self.finish_write()?;
        while self.spill.backlog() > 0 {
            self.begin_write(&mut wanted)?;
            self.finish_write()?;
        }
        Ok(())
    }

    fn begin_write(&mut self, wanted: &mut dyn FnMut(PortId) -> bool) -> Result<(), String> {
        let Self { spill, accounts, orders, .. } = self;
        let (mut write, mut closed, mut fills) = (Write::default(), Vec::new(), Vec::new());
        for id in spill.traded.iter().take(BATCH_MAX) {
            let count = write.fills.entry(*id).or_default();
            let fill = accounts.get(id).and_then(|account| account.fills.get(*count));
            let fill =
                fill.filter(|it| orders.get(&it.order).is_none_or(|it| wanted(it.order.port)));
            fills.extend(fill.map(|fill| (*id, *fill)));
            *count += 1;
        }
        for order in spill.closed.iter().take(BATCH_MAX) {
            let entry = orders.get(order).map(Box::as_ref);
            write.orders.push(entry.map(amendable));
            closed.extend(entry.filter(|it| is_link(&it.order) || wanted(it.order.port)).cloned());
        }
        if !closed.is_empty() || !fills.is_empty() {
            let (writer, scope) = (spill.writer()?, spill.scope);
            let thread = thread::Builder::new().name("spill".to_owned());
            let thread = thread.spawn(move || writer.write(scope, &closed, &fills));
            write.thread = Some(thread.map_err(|error| error.to_string())?);
        }
        spill.write = Some(write);
        Ok(())
    }

    fn finish_write(&mut self) -> Result<(), String> {
        let Some(mut write) = self.spill.write.take() else { return Ok(()) };
        write.join()?;
        self.spill.traded.drain(..write.fills.values().sum::<usize>());
        for (account, count) in &write.fills {
            self.accounts.entry(*account).and_modify(|account| account.forget_fills(*count));
        }
        let closed: Vec<_> = self.spill.closed.drain(..write.orders.len()).collect();
        for (order, stored) in closed.into_iter().zip(&write.orders) {
            match self.orders.get(&order) {
                Some(entry) if Some(amendable(entry)) != *stored => self.spill.closed.push(order),
                _ => self.forget(order),
            }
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
        self.open_by_port.extend(other.open_by_port);
        self.by_client_id.extend(other.by_client_id);
        self.chains.extend(other.chains);
        self.continued.extend(other.continued);
        self.amended.extend(other.amended);
        self.carried.adopt(other.carried);
        self.spill.stores.append(&mut other.spill.stores);
    }
}

//! Keeps a ledger's memory flat: a thread copies closed orders and fills to a [`Store`], and then
//! they leave the memory.

use std::error::Error;
use std::path::PathBuf;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use foldhash::HashMap;
use rialto_protocol::types::{AccountId, OrderRef, PortId, stored};
use serde::{Deserialize, Serialize};

use super::store::{AccountFill, Rows, Store, Writer};
use super::{Entry, Ledger, Order, Scope, Settings, Status};

/// The fewest closed orders and fills for which a transaction is started.
const BATCH_MIN: usize = if cfg!(test) { 2 } else { 256 };
/// Transactions begin this far apart, unless [`BATCH_DUE`] rows wait. More of them would cost more,
/// because each writes nearly the same index pages however few rows it has.
const INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 0 } else { 100 });
const BATCH_DUE: usize = 4_096;
/// The most closed orders, and the most fills, in a transaction. Requests wait while these are
/// copied, and again while they are removed.
const BATCH_MAX: usize = if cfg!(test) { 4 } else { 8_192 };
/// With more closed orders and fills in memory, about 60 MB, the log's reader waits for the disk.
/// A mass cancel of a firm's default maximum of open orders stays below this.
const BACKLOG_MAX: usize = 1 << 18;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Spill {
    /// `None` keeps everything in memory.
    directory: Option<PathBuf>,
    /// Only the first store is written to. The others come from [`Ledger::adopt`].
    pub(super) stores: Vec<Store>,
    /// The closed orders in memory, oldest first.
    pub(super) closed: Vec<OrderRef>,
    /// The account of each fill in memory, oldest first.
    traded: Vec<AccountId>,
    /// The backlog at the last failed write. The next attempt waits until it has doubled.
    #[serde(deserialize_with = "stored::number")]
    failed: usize,
    #[serde(skip)]
    write: Option<Write>,
    /// When the last write began.
    #[serde(skip)]
    began: Option<Instant>,
}

/// A transaction under way, with the oldest closed orders and fills.
#[derive(Debug, Default)]
struct Write {
    /// For each of the oldest closed orders, its totals as they are being stored.
    orders: Vec<Option<AmendableTotals>>,
    /// The number of fills of each account.
    fills: HashMap<AccountId, usize>,
    /// `None` if no row is wanted.
    thread: Option<JoinHandle<Result<(), String>>>,
}

/// The fields of a closed order that a bust or a correction can still change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct AmendableTotals {
    busted: u32,
    value: u128,
}

impl Write {
    fn is_running(&self) -> bool {
        self.thread.as_ref().is_some_and(|thread| !thread.is_finished())
    }

    fn join(&mut self) -> Result<(), String> {
        let Some(thread) = self.thread.take() else { return Ok(()) };
        thread.join().unwrap_or_else(|_| Err("the thread that spills has panicked".to_owned()))
    }
}

impl Drop for Write {
    fn drop(&mut self) {
        let _not_needed = self.join();
    }
}

impl AmendableTotals {
    const fn of(entry: &Entry) -> Self {
        Self { busted: entry.order.busted, value: entry.order.value }
    }
}

impl Spill {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            directory: settings.spill_directory.clone(),
            stores: Vec::new(),
            closed: Vec::new(),
            traded: Vec::new(),
            failed: 0,
            write: None,
            began: None,
        }
    }

    pub(super) fn note_closed(&mut self, order: OrderRef) {
        if self.directory.is_some() {
            self.closed.push(order);
        }
    }

    pub(super) fn note_fill(&mut self, account: AccountId) {
        if self.directory.is_some() {
            self.traded.push(account);
        }
    }

    /// Deletes the stores of a day that has ended.
    pub(super) fn discard(&mut self) {
        let write = self.write.take();
        let stores = std::mem::take(&mut self.stores);
        for store in &stores {
            store.delete_on_drop();
        }
        if !stores.is_empty() {
            // Freeing a file of gigabytes takes seconds, so another thread does it.
            let _detached = thread::Builder::new().spawn(|| drop((write, stores)));
        }
    }

    /// The newest of the orders that `find` returns for the stores.
    pub(super) fn newest(&self, find: impl Fn(&Store) -> Option<Entry>) -> Option<OrderRef> {
        self.stores.iter().filter_map(find).map(|entry| entry.order.reference).max()
    }

    pub(super) fn order(&self, order: OrderRef) -> Option<Entry> {
        self.stores.iter().find_map(|store| store.order(order))
    }

    /// Without a directory there is no backlog.
    pub(super) const fn is_possible(&self) -> bool {
        self.directory.is_some() || self.backlog() == 0
    }

    const fn backlog(&self) -> usize {
        self.closed.len() + self.traded.len()
    }

    fn is_due(&self) -> bool {
        let backlog = self.backlog();
        let has_waited = || self.began.is_none_or(|began| began.elapsed() >= INTERVAL);
        backlog >= BATCH_MIN + 2 * self.failed && (backlog >= BATCH_DUE || has_waited())
    }

    fn writer(&mut self, scope: Scope, rows: Rows) -> Result<Writer, String> {
        if self.stores.is_empty() {
            let directory = self.directory.as_ref().expect("without one there is no backlog");
            let named = |error| format!("{}: {error}", directory.display());
            self.stores.push(Store::create(directory, scope).map_err(named)?);
        }
        Ok(self.stores[0].writer(scope, rows))
    }
}

/// Whether a bust of one of this order's fills must follow it to its replacement.
fn leads_to_replacement(order: &Order) -> bool {
    order.end == Some(Status::Replaced) && order.executed > 0
}

impl Ledger {
    /// Removes the files that earlier processes have spilled to, except those of this ledger.
    pub fn remove_leftovers(&self) {
        if let Some(directory) = &self.spill.directory {
            Store::remove_others(directory, &self.spill.stores);
        }
    }

    /// Moves closed orders and fills out of memory, if there are enough. Those of ports that are
    /// not `wanted` are dropped. It invalidates the indexes of earlier [`Change`](super::Change)s.
    ///
    /// Each call finishes the last write and begins the next if it is due. It waits for the disk
    /// only if the backlog is large.
    pub fn spill(&mut self, mut wanted: impl FnMut(PortId) -> bool) {
        if self.is_within_command {
            return;
        }
        let is_writing = self.spill.write.as_ref().is_some_and(Write::is_running);
        if is_writing && self.spill.backlog() < BACKLOG_MAX {
            return;
        }
        let mut outcome = self.finish_write();
        let backlog = self.spill.backlog();
        if outcome.is_ok() && self.spill.is_due() {
            self.spill.failed = 0;
            self.spill.began = Some(Instant::now());
            outcome = self.begin_write(&mut wanted);
        }
        if let Err(error) = outcome {
            tracing::error!(
                "{error}; {backlog} closed orders and fills stay in memory until it has room"
            );
            self.spill.failed = backlog;
        }
    }

    /// Moves all closed orders and fills out of memory, and waits for the disk.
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

    /// Copies the oldest closed orders and fills, and starts the thread that stores them.
    fn begin_write(&mut self, wanted: &mut dyn FnMut(PortId) -> bool) -> Result<(), String> {
        let mut write = Write::default();
        let mut rows = Rows::default();
        for &account in self.spill.traded.iter().take(BATCH_MAX) {
            let count = write.fills.entry(account).or_default();
            let fill = self.account(account).and_then(|account| account.fills.get(*count));
            *count += 1;
            if let Some(&fill) = fill
                && self.orders.get(&fill.order).is_none_or(|entry| wanted(entry.order.port))
            {
                rows.fills.push(AccountFill { account, fill });
            }
        }
        for order in self.spill.closed.iter().take(BATCH_MAX) {
            let entry = self.orders.get(order).map(Box::as_ref);
            write.orders.push(entry.map(AmendableTotals::of));
            if let Some(entry) = entry
                && (leads_to_replacement(&entry.order) || wanted(entry.order.port))
            {
                rows.orders.push(entry.clone());
            }
        }
        if !rows.orders.is_empty() || !rows.fills.is_empty() {
            let writer = self.spill.writer(self.settings.scope, rows)?;
            let thread = thread::Builder::new().name("spill".to_owned());
            let thread = thread.spawn(move || writer.write());
            write.thread = Some(thread.map_err(|error| error.to_string())?);
        }
        self.spill.write = Some(write);
        Ok(())
    }

    /// Waits for the write under way, and removes its orders and fills from memory.
    fn finish_write(&mut self) -> Result<(), String> {
        let Some(mut write) = self.spill.write.take() else { return Ok(()) };
        write.join()?;
        self.spill.traded.drain(..write.fills.values().sum::<usize>());
        for (account, count) in &write.fills {
            if let Some(account) = self.accounts.get_mut(account) {
                account.forget_fills(*count);
            }
        }
        let closed: Vec<_> = self.spill.closed.drain(..write.orders.len()).collect();
        for (order, stored) in closed.into_iter().zip(&write.orders) {
            let Some(entry) = self.orders.get(&order) else { continue };
            if Some(AmendableTotals::of(entry)) == *stored {
                self.forget(order);
            } else {
                // It was amended during the write, so the next one stores it again.
                self.spill.closed.push(order);
            }
        }
        Ok(())
    }

    /// Removes a closed order from memory.
    fn forget(&mut self, reference: OrderRef) {
        let Some(entry) = self.orders.remove(&reference) else { return };
        if entry.latest != reference {
            self.continued.remove(&entry.latest);
        }
        let key = self.settings.scope.id_of(&entry.order);
        if !key.id.is_none() && self.by_client_id.get(&key) == Some(&reference) {
            self.by_client_id.remove(&key);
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

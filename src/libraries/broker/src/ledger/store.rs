//! A scratch database for the closed orders and the fills of one day.
//!
//! The file is never synced. It outlives its process only if a checkpoint names it.

use std::error::Error;
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use parking_lot::{Mutex, MutexGuard};
use rialto_protocol::types::{AccountId, ClientOrderId, InstrumentId, Nanos, OrderRef};
use rusqlite::{Connection, OpenFlags, Params};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};

use super::{Entry, Fill, Scope, Selection};

/// The columns of both tables. `parent` is the order of a fill, or the first order of a
/// replacement's chain. `id` is the client order id with its owner.
const COLUMNS: &str = "(sequence INTEGER PRIMARY KEY, account, instrument, parent, id, value)";

/// Begins the names of the files, and of their rollback journals.
const PREFIX: &str = "closed-orders-";

/// Rows after which a write lets lookups pass.
const TURN_ROWS: usize = 32;

/// A row of one of the tables.
pub(super) trait Row: Serialize + DeserializeOwned {
    const TABLE: &str;

    /// The sequence and the log time of its event, which rise together.
    fn place(&self) -> (u64, Nanos);
}

impl Row for Entry {
    const TABLE: &str = "orders";

    fn place(&self) -> (u64, Nanos) {
        (self.order.reference.0, self.order.time)
    }
}

impl Row for Fill {
    const TABLE: &str = "fills";

    fn place(&self) -> (u64, Nanos) {
        (self.sequence, self.time)
    }
}

#[derive(Debug, Deserialize)]
#[serde(try_from = "(PathBuf, [i64; 2])")]
pub(super) struct Store {
    database: Arc<Mutex<Connection>>,
    path: PathBuf,
    is_kept: AtomicBool,
}

/// A checkpoint has the file's name and the last sequence in each table.
impl Serialize for Store {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        self.is_kept.store(true, Relaxed);
        let last = [Entry::TABLE, Fill::TABLE].map(|table| {
            let query = format!("SELECT ifnull(max(sequence), 0) FROM {table}");
            self.or_exit(self.database.lock().query_row(&query, [], |row| row.get::<_, i64>(0)))
        });
        (&self.path, last).serialize(output)
    }
}

/// Deletes the later rows. An earlier order that was stored later is in the checkpoint's memory,
/// which hides its row.
impl TryFrom<(PathBuf, [i64; 2])> for Store {
    type Error = rusqlite::Error;

    fn try_from((path, [order, fill]): (PathBuf, [i64; 2])) -> rusqlite::Result<Self> {
        let store = Self::open(path)?;
        store.database.lock().execute_batch(&format!(
            "DELETE FROM orders WHERE sequence > {order}; DELETE FROM fills WHERE sequence > {fill}"
        ))?;
        store.is_kept.store(true, Relaxed);
        Ok(store)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        if !self.is_kept.load(Relaxed) {
            let _removed_at_the_next_start = fs::remove_file(&self.path);
        }
    }
}

fn integer(sequence: u64) -> i64 {
    sequence.try_into().unwrap_or(i64::MAX)
}

fn id_key((owner, id): (u32, ClientOrderId)) -> String {
    format!("{owner} {id}")
}

/// A store, for another thread.
pub(super) struct Writer {
    database: Arc<Mutex<Connection>>,
    path: PathBuf,
}

impl Writer {
    /// Stores all of these rows or none. Lookups meanwhile find some of them.
    pub(super) fn write(
        &self,
        scope: Scope,
        orders: &[Entry],
        fills: &[(AccountId, Fill)],
    ) -> Result<(), String> {
        let mut database = self.database.lock();
        let mut transaction = || {
            database.execute_batch("BEGIN")?;
            insert(&mut database, orders, |entry @ Entry { order, first, .. }| {
                let id = (!order.client_id.is_none()).then(|| id_key(scope.id_of(order)));
                let parent = (*first != order.reference).then_some(*first);
                (entry, (order.account, order.instrument, parent, id))
            })?;
            insert(&mut database, fills, |(account, fill)| {
                (fill, (*account, fill.instrument, Some(fill.order), None))
            })?;
            Ok::<_, Box<dyn Error>>(database.execute_batch("COMMIT")?)
        };
        transaction().map_err(|error| {
            let _has_ended_by_itself = database.execute_batch("ROLLBACK");
            format!("{}: {error}", self.path.display())
        })
    }
}

/// The [`COLUMNS`] between `sequence` and `value`.
type Keys = (AccountId, InstrumentId, Option<OrderRef>, Option<String>);

fn insert<T, R: Row>(
    database: &mut MutexGuard<'_, Connection>,
    rows: &[T],
    split: impl Fn(&T) -> (&R, Keys),
) -> Result<(), Box<dyn Error>> {
    let (text, mut bytes) =
        (format!("REPLACE INTO {} VALUES (?, ?, ?, ?, ?, ?)", R::TABLE), [0; 512]);
    for turn in rows.chunks(TURN_ROWS) {
        MutexGuard::bump(database);
        let mut statement = database.prepare_cached(&text)?;
        for (row, (account, instrument, parent, id)) in turn.iter().map(&split) {
            let (sequence, parent) = (integer(row.place().0), parent.map(|it| integer(it.0)));
            let value = &*postcard::to_slice(row, &mut bytes)?;
            statement.execute((sequence, account.0, instrument.0, parent, id, value))?;
        }
    }
    Ok(())
}

impl Store {
    fn open(path: PathBuf) -> rusqlite::Result<Self> {
        let flags = OpenFlags::default() - OpenFlags::SQLITE_OPEN_CREATE;
        let database = Connection::open_with_flags(&path, flags)?;
        // The rollback journal undoes a write that a kill or a full disk has interrupted.
        database.execute_batch(
            "PRAGMA synchronous = OFF; PRAGMA locking_mode = EXCLUSIVE; PRAGMA temp_store = MEMORY;
             PRAGMA cache_size = -16384",
        )?;
        Ok(Self { database: Arc::new(Mutex::new(database)), path, is_kept: AtomicBool::new(false) })
    }

    pub(super) fn create(directory: &Path, scope: Scope) -> Result<Self, Box<dyn Error>> {
        let file = tempfile::NamedTempFile::with_prefix_in(PREFIX, directory)?;
        let store = Self::open(file.into_temp_path().keep()?)?;
        let database = store.database.lock();
        database.execute_batch(&format!(
            "CREATE TABLE orders {COLUMNS}; CREATE TABLE fills {COLUMNS};
             CREATE INDEX chains ON orders (parent) WHERE parent IS NOT NULL;
             CREATE INDEX ids ON orders (id) WHERE id IS NOT NULL;"
        ))?;
        if scope == Scope::Account {
            database.execute_batch(
                "CREATE INDEX orders_of ON orders (account);
                 CREATE INDEX orders_in ON orders (account, instrument);
                 CREATE INDEX fills_of ON fills (account);
                 CREATE INDEX fills_in ON fills (account, instrument);
                 CREATE INDEX fills_for ON fills (account, parent);",
            )?;
        }
        drop(database);
        Ok(store)
    }

    pub(super) fn remove(&self) {
        self.is_kept.store(false, Relaxed);
    }

    pub(super) fn remove_others(directory: &Path, kept: &[Self]) {
        for file in fs::read_dir(directory).into_iter().flatten().flatten() {
            let name = file.file_name().to_string_lossy().replace("-journal", "");
            if name.starts_with(PREFIX) && !kept.iter().any(|store| store.path.ends_with(&name)) {
                let _removed_at_the_next_start = fs::remove_file(file.path());
            }
        }
    }

    /// Without its rows the gateway would deny orders that exist, and could enter one twice.
    fn or_exit<T>(&self, read: Result<T, impl Display>) -> T {
        read.unwrap_or_else(|error| {
            tracing::error!("{}: {error}; a restart rebuilds the file", self.path.display());
            let _absent = fs::remove_file(&self.path);
            std::process::exit(1)
        })
    }

    pub(super) fn writer(&self) -> Writer {
        Writer { database: Arc::clone(&self.database), path: self.path.clone() }
    }

    fn read<T: Row>(&self, condition: &str, values: impl Params, limit: usize) -> Vec<T> {
        let database = self.database.lock();
        let query = format!("SELECT value FROM {} WHERE {condition}", T::TABLE);
        let mut query = self.or_exit(database.prepare_cached(&query));
        let rows =
            query.query_map(values, |row| Ok(postcard::from_bytes(row.get_ref(0)?.as_blob()?)));
        self.or_exit(rows).take(limit).map(|row| self.or_exit(self.or_exit(row))).collect()
    }

    /// The first rows from this sequence on.
    pub(super) fn rows_from<T: Row>(&self, sequence: u64, limit: usize) -> Vec<T> {
        self.read("sequence >= ? ORDER BY sequence", [integer(sequence)], limit)
    }

    pub(super) fn order(&self, order: OrderRef) -> Option<Entry> {
        self.read("sequence = ?", [integer(order.0)], 1).pop()
    }

    pub(super) fn last_with_id(&self, id: (u32, ClientOrderId)) -> Option<Entry> {
        self.read("id = ? ORDER BY sequence DESC", [id_key(id)], 1).pop()
    }

    pub(super) fn last_of_chain(&self, first: OrderRef) -> Option<Entry> {
        self.read("parent = ? ORDER BY sequence DESC", [integer(first.0)], 1).pop()
    }

    /// Newest first.
    pub(super) fn last_fills(&self, account: AccountId, limit: usize) -> Vec<Fill> {
        self.read("account = ? ORDER BY sequence DESC", [account.0], limit)
    }

    /// The first rows of a selection, perhaps with some after its end.
    pub(super) fn select<T: Row>(&self, selection: &Selection) -> Vec<T> {
        let &Selection { account, instrument, order, after, ref times, limit } = selection;
        let first = integer(self.first_at::<T>(times.start).max(after.saturating_add(1)));
        let (key, value) = match (order, instrument) {
            (Some(order), _) => ("parent", integer(order.0)),
            (None, Some(instrument)) => ("instrument", instrument.0.into()),
            (None, None) => ("0", 0),
        };
        let condition = format!("account = ? AND {key} = ? AND sequence >= ? ORDER BY sequence");
        self.read(&condition, (account.0, value, first), limit)
    }

    /// The sequence after the last row before `time`, by bisection.
    fn first_at<T: Row>(&self, time: Nanos) -> u64 {
        let (mut low, mut high) = (0, if time == Nanos::ZERO { 0 } else { u64::MAX });
        while low < high {
            let middle = u64::midpoint(low, high);
            match self.rows_from::<T>(middle, 1).pop().map(|row| row.place()) {
                Some((sequence, at)) if at < time => low = sequence + 1,
                _ => high = middle,
            }
        }
        low
    }
}

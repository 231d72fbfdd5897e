//! A scratch database for the closed orders and the fills of one day.
//!
//! The file is never synced. It outlives its process only if a checkpoint names it.

use std::error::Error;
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use fastbloom::BloomFilter;
use foldhash::quality::RandomState;
use parking_lot::{Mutex, MutexGuard};
use rialto_protocol::types::{AccountId, InstrumentId, Nanos, OrderRef, STORED_NUMBER_LIMIT};
use rusqlite::{Connection, OpenFlags, Params};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};

use super::{Entry, Fill, Scope, ScopedId, Selection, Stamp};

/// The columns of both tables. `parent` is the order of a fill, or the first order of a
/// replacement's chain. `id` is the client order id with its owner.
const COLUMNS: &str = "(sequence INTEGER PRIMARY KEY, account, instrument, parent, id, value)";

/// Begins the names of the files, and of their rollback journals.
const PREFIX: &str = "closed-orders-";

/// A write releases the database after this many rows, so that lookups do not wait for all of it.
const TURN_ROWS: usize = 32;

/// The size of the filter of client order ids, 8 MiB. With three hashes it takes one new id in a
/// thousand for a stored one after 2 million orders, and one in twenty after 10 million.
const FILTER_BITS: usize = if cfg!(test) { 64 } else { 64 << 20 };
const FILTER_HASHES: u32 = 3;

/// No order reaches this value, and below it a further fill or correction cannot overflow.
const VALUE_LIMIT: u128 = 1 << 127;

/// A row of one of the tables.
pub(super) trait Row: Serialize + DeserializeOwned {
    const TABLE: &str;

    /// The place of its event in the log.
    fn stamp(&self) -> Stamp;

    /// Whether events can have led to its amounts, on which later arithmetic relies.
    fn is_possible(&self) -> bool {
        true
    }
}

impl Row for Entry {
    const TABLE: &str = "orders";

    fn stamp(&self) -> Stamp {
        Stamp { sequence: self.order.reference.0, time: self.order.time }
    }

    fn is_possible(&self) -> bool {
        let order = &self.order;
        // The busts of replaced orders are a part of each of these quantities.
        let totals = [order.asked_quantity, order.quantity, order.busted];
        totals.iter().all(|total| *total >= self.details.busted_before)
            && (order.successor.is_none() || order.successor > order.reference)
            && order.value < VALUE_LIMIT
    }
}

impl Row for Fill {
    const TABLE: &str = "fills";

    fn stamp(&self) -> Stamp {
        Stamp { sequence: self.sequence, time: self.time }
    }
}

/// A fill with its owner.
pub(super) struct AccountFill {
    pub(super) account: AccountId,
    pub(super) fill: Fill,
}

#[derive(Debug, Deserialize)]
#[serde(try_from = "Saved")]
pub(super) struct Store {
    database: Arc<Mutex<Connection>>,
    path: PathBuf,
    /// Whether a checkpoint names the file, so that it must outlive this process.
    is_kept: AtomicBool,
    /// Has every client order id in the file, so that a new order need not wait for the database.
    /// `None` for the file of an earlier process, whose ids would take long to read.
    ids: Option<BloomFilter<RandomState>>,
}

/// A store in a checkpoint: its file, and the last sequence in each table.
#[derive(Serialize, Deserialize)]
struct Saved {
    path: PathBuf,
    last_order: i64,
    last_fill: i64,
}

impl Serialize for Store {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        self.is_kept.store(true, Relaxed);
        let last = |table: &str| {
            let query = format!("SELECT ifnull(max(sequence), 0) FROM {table}");
            self.or_exit(self.database.lock().query_row(&query, [], |row| row.get::<_, i64>(0)))
        };
        let path = self.path.clone();
        Saved { path, last_order: last(Entry::TABLE), last_fill: last(Fill::TABLE) }
            .serialize(output)
    }
}

/// Deletes the rows after the checkpoint. An earlier order that was stored later is in the
/// checkpoint's memory, which hides its row.
impl TryFrom<Saved> for Store {
    type Error = rusqlite::Error;

    fn try_from(Saved { path, last_order, last_fill }: Saved) -> rusqlite::Result<Self> {
        let store = Self::open(path)?;
        store.database.lock().execute_batch(&format!(
            "DELETE FROM orders WHERE sequence > {last_order};
             DELETE FROM fills WHERE sequence > {last_fill}"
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

/// Parses the value of the row with this sequence. The file has no checksums.
pub(super) fn parse<T: Row>(sequence: i64, value: &[u8]) -> Result<T, String> {
    let row: T = postcard::from_bytes(value).map_err(|error| error.to_string())?;
    let own = row.stamp().sequence;
    // A bisection would never end at a row that names an earlier sequence than its key.
    let is_sound = own < STORED_NUMBER_LIMIT && integer(own) == sequence && row.is_possible();
    if is_sound { Ok(row) } else { Err(format!("a number in row {sequence} is out of range")) }
}

fn id_key(ScopedId { owner, id }: ScopedId) -> String {
    format!("{owner} {id}")
}

/// The contents of a transaction.
#[derive(Default)]
pub(super) struct Rows {
    pub(super) orders: Vec<Entry>,
    pub(super) fills: Vec<AccountFill>,
}

/// A transaction, which another thread writes to a store.
pub(super) struct Writer {
    database: Arc<Mutex<Connection>>,
    path: PathBuf,
    scope: Scope,
    rows: Rows,
}

impl Writer {
    /// Stores all of the rows or none. Lookups meanwhile find some of them.
    pub(super) fn write(&self) -> Result<(), String> {
        let Rows { orders, fills } = &self.rows;
        let mut database = self.database.lock();
        let mut transaction = || {
            database.execute_batch("BEGIN")?;
            insert(&mut database, orders, |entry| Columns::of_order(entry, self.scope))?;
            insert(&mut database, fills, Columns::of_fill)?;
            Ok::<_, Box<dyn Error>>(database.execute_batch("COMMIT")?)
        };
        transaction().map_err(|error| {
            let _has_ended_by_itself = database.execute_batch("ROLLBACK");
            format!("{}: {error}", self.path.display())
        })
    }
}

/// The values of the [`COLUMNS`]. The sequence is that of `value`.
struct Columns<'a, R> {
    account: AccountId,
    instrument: InstrumentId,
    parent: Option<OrderRef>,
    id: Option<String>,
    value: &'a R,
}

impl<'a> Columns<'a, Entry> {
    fn of_order(entry: &'a Entry, scope: Scope) -> Self {
        let order = &entry.order;
        Self {
            account: order.account,
            instrument: order.instrument,
            parent: (entry.first != order.reference).then_some(entry.first),
            id: (!order.client_id.is_none()).then(|| id_key(scope.id_of(order))),
            value: entry,
        }
    }
}

impl<'a> Columns<'a, Fill> {
    const fn of_fill(AccountFill { account, fill }: &'a AccountFill) -> Self {
        Self {
            account: *account,
            instrument: fill.instrument,
            parent: Some(fill.order),
            id: None,
            value: fill,
        }
    }
}

fn insert<'a, T, R: Row + 'a>(
    database: &mut MutexGuard<'_, Connection>,
    rows: &'a [T],
    columns_of: impl Fn(&'a T) -> Columns<'a, R>,
) -> Result<(), Box<dyn Error>> {
    let text = format!("REPLACE INTO {} VALUES (?, ?, ?, ?, ?, ?)", R::TABLE);
    let mut bytes = [0; 512];
    for turn in rows.chunks(TURN_ROWS) {
        MutexGuard::bump(database);
        let mut statement = database.prepare_cached(&text)?;
        for row in turn {
            let Columns { account, instrument, parent, id, value } = columns_of(row);
            let sequence = integer(value.stamp().sequence);
            let parent = parent.map(|order| integer(order.0));
            let value = &*postcard::to_slice(value, &mut bytes)?;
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
        let database = Arc::new(Mutex::new(database));
        Ok(Self { database, path, is_kept: AtomicBool::new(false), ids: None })
    }

    pub(super) fn create(directory: &Path, scope: Scope) -> Result<Self, Box<dyn Error>> {
        let file = tempfile::NamedTempFile::with_prefix_in(PREFIX, directory)?;
        let mut store = Self::open(file.into_temp_path().keep()?)?;
        let filter = BloomFilter::with_num_bits(FILTER_BITS).hasher(RandomState::default());
        store.ids = Some(filter.hashes(FILTER_HASHES));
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

    pub(super) fn delete_on_drop(&self) {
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

    /// Ends the process if a read has failed. Without its rows the gateway would deny orders that
    /// exist, and could enter one twice.
    fn or_exit<T>(&self, read: Result<T, impl Display>) -> T {
        read.unwrap_or_else(|error| {
            tracing::error!("{}: {error}; a restart rebuilds the file", self.path.display());
            let _absent = fs::remove_file(&self.path);
            std::process::exit(1)
        })
    }

    /// Prepares the write of these rows.
    pub(super) fn writer(&mut self, scope: Scope, rows: Rows) -> Writer {
        if let Some(ids) = &mut self.ids {
            for entry in rows.orders.iter().filter(|entry| !entry.order.client_id.is_none()) {
                ids.insert(&scope.id_of(&entry.order));
            }
        }
        Writer { database: Arc::clone(&self.database), path: self.path.clone(), scope, rows }
    }

    fn read<T: Row>(&self, condition: &str, values: impl Params, limit: usize) -> Vec<T> {
        let database = self.database.lock();
        let query = format!("SELECT sequence, value FROM {} WHERE {condition}", T::TABLE);
        let mut query = self.or_exit(database.prepare_cached(&query));
        let rows =
            query.query_map(values, |row| Ok(parse::<T>(row.get(0)?, row.get_ref(1)?.as_blob()?)));
        self.or_exit(rows).take(limit).map(|row| self.or_exit(self.or_exit(row))).collect()
    }

    /// The first rows from this sequence on.
    pub(super) fn rows_from<T: Row>(&self, sequence: u64, limit: usize) -> Vec<T> {
        self.read("sequence >= ? ORDER BY sequence", [integer(sequence)], limit)
    }

    pub(super) fn order(&self, order: OrderRef) -> Option<Entry> {
        self.read("sequence = ?", [integer(order.0)], 1).pop()
    }

    pub(super) fn last_with_id(&self, id: ScopedId) -> Option<Entry> {
        if self.ids.as_ref().is_some_and(|ids| !ids.contains(&id)) {
            return None;
        }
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
        if time == Nanos::ZERO {
            return 0;
        }
        let mut low = 0;
        let mut high = u64::MAX;
        while low < high {
            let middle = u64::midpoint(low, high);
            match self.rows_from::<T>(middle, 1).pop().map(|row| row.stamp()) {
                Some(stamp) if stamp.time < time => low = stamp.sequence + 1,
                _ => high = middle,
            }
        }
        low
    }
}

//! The database as a SQLite file.

use std::path::Path;
use std::time::Duration;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags, Statement, Transaction, TransactionBehavior};

use super::{RECOMPUTE_CANDLE, SET_VERSION, See, check_current, is_due, known_version, migrating};
use crate::answer::{Columns, Value};
use crate::batch::{Batch, Tables};
use crate::cell::{Cells, Row};
use crate::rows::PositionRow;
use crate::schema::{Index, VERSIONS, VIEWS, drop_views, indexes, is_searched_by_row, newest};
use crate::{Location, ReportError, question};

/// An open file.
#[derive(Debug)]
pub(crate) struct Sqlite {
    connection: Connection,
    pub(super) location: Location,
    /// Whether all indexes are known to exist.
    is_indexed: bool,
}

/// The time to wait for another program that has locked the file.
const BUSY: Duration = Duration::from_secs(10);
/// The number of statements that stay prepared: one for each table, and the latest queries.
const STATEMENTS: usize = 64;
/// The cache. It is this large because indexes by account are written at as many places as there
/// are accounts.
const CACHE_KIB: i32 = 128 << 10;
/// The cache while indexes are made.
const SORTED_KIB: i32 = 4 << 10;
/// The write-ahead log grows while a query lasts. Afterwards it is cut back to this size.
const WAL_BYTES: i32 = 16 << 20;

impl Sqlite {
    pub(super) fn open(path: &Path, location: &Location) -> Result<Self, ReportError> {
        let failed = ReportError::sqlite(location);
        let connection = Connection::open(path).map_err(&failed)?;
        let mut database = Self { connection, location: location.clone(), is_indexed: false };
        database.migrate()?;
        database.prepare().map_err(&failed)?;
        Ok(database)
    }

    pub(super) fn open_to_read(path: &Path, location: &Location) -> Result<Self, ReportError> {
        let unreachable = |source| ReportError::Unreachable { database: location.clone(), source };
        if !path.try_exists().map_err(unreachable)? {
            return Err(ReportError::NoDatabase(location.clone()));
        }
        let failed = ReportError::sqlite(location);
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = Connection::open_with_flags(path, flags).map_err(&failed)?;
        connection.busy_timeout(BUSY).map_err(&failed)?;
        check_current(version(&connection, location)?, location)?;
        Ok(Self { connection, location: location.clone(), is_indexed: true })
    }

    pub(super) fn peek(
        path: &Path,
        location: &Location,
    ) -> Result<Option<PositionRow>, ReportError> {
        let failed = ReportError::sqlite(location);
        let connection = Connection::open(path).map_err(&failed)?;
        connection.busy_timeout(BUSY).map_err(&failed)?;
        if version(&connection, location)? == 0 {
            return Ok(None);
        }
        position(&connection).map_err(&failed)
    }

    fn prepare(&self) -> Result<(), rusqlite::Error> {
        self.connection.set_prepared_statement_cache_capacity(STATEMENTS);
        self.connection.pragma_update(None, "journal_mode", "WAL")?;
        // A commit waits for the disk, because the node may then remove the segments of the log.
        self.connection.pragma_update(None, "synchronous", "FULL")?;
        self.connection.pragma_update(None, "journal_size_limit", WAL_BYTES)?;
        self.keep_pages(CACHE_KIB)
    }

    /// Sets the size of the cache. SQLite takes KiB as negative numbers.
    fn keep_pages(&self, kib: i32) -> Result<(), rusqlite::Error> {
        self.connection.pragma_update(None, "cache_size", -kib)
    }

    /// From now on deleted data is overwritten in the file.
    pub(super) fn overwrite_deleted(&self) -> Result<(), ReportError> {
        let done = self.connection.pragma_update(None, "secure_delete", true);
        done.map_err(ReportError::sqlite(&self.location))
    }

    pub(super) fn empty_wal(&self) -> Result<(), ReportError> {
        let sql = "PRAGMA wal_checkpoint(TRUNCATE)";
        let is_busy = self.connection.query_row(sql, [], |row| row.get(0));
        if is_busy.map_err(ReportError::sqlite(&self.location))? {
            return Err(ReportError::NotOverwritten(self.location.clone()));
        }
        Ok(())
    }

    fn migrate(&mut self) -> Result<(), ReportError> {
        let failed = ReportError::sqlite(&self.location);
        self.connection.busy_timeout(BUSY).map_err(&failed)?;
        let change = TransactionBehavior::Immediate;
        let transaction = self.connection.transaction_with_behavior(change).map_err(&failed)?;
        let found = version(&transaction, &self.location)?;
        let update = || {
            let sql = "SELECT views FROM schema_version";
            let views = transaction.query_row(sql, [], |row| row.get::<_, String>(0));
            if found == newest() && views.is_ok_and(|text| text == VIEWS) {
                return Ok(());
            }
            migrating(&self.location, found, || {
                for sql in drop_views() {
                    transaction.execute_batch(&sql)?;
                }
                for text in VERSIONS.iter().skip(usize::try_from(found).unwrap_or_default()) {
                    transaction.execute_batch(text)?;
                }
                transaction.execute_batch(VIEWS)?;
                transaction.execute(SET_VERSION, (newest(), VIEWS)).map(drop)
            })
        };
        update().map_err(&failed)?;
        transaction.commit().map_err(&failed)
    }

    pub(super) fn position(&mut self) -> Result<Option<PositionRow>, ReportError> {
        position(&self.connection).map_err(ReportError::sqlite(&self.location))
    }

    pub(super) fn write(
        &mut self,
        batch: &Batch,
        from: Option<&PositionRow>,
        to: &PositionRow,
    ) -> Result<(), ReportError> {
        let failed = ReportError::sqlite(&self.location);
        let change = TransactionBehavior::Immediate;
        let transaction = self.connection.transaction_with_behavior(change).map_err(&failed)?;
        let found = position(&transaction).map_err(&failed)?;
        if !is_due(found.as_ref(), from, to, &self.location)? {
            return Ok(());
        }
        if from.is_none() {
            for index in indexes().filter(|index| !is_searched_by_row(index.name)) {
                let sql = format!("DROP INDEX IF EXISTS {}", index.name);
                transaction.execute_batch(&sql).map_err(&failed)?;
            }
        }
        let mut writer = Writer(&transaction);
        batch.write(&mut writer).map_err(&failed)?;
        writer.rows([to].into_iter()).map_err(&failed)?;
        for amendment in &batch.amendments {
            for sql in RECOMPUTE_CANDLE {
                let number = amendment.match_number.0.cast_signed();
                transaction.execute(sql, [number]).map_err(&failed)?;
            }
        }
        transaction.commit().map_err(&failed)
    }

    pub(super) fn put(&mut self, batch: &Batch) -> Result<(), ReportError> {
        let failed = ReportError::sqlite(&self.location);
        let change = TransactionBehavior::Immediate;
        let transaction = self.connection.transaction_with_behavior(change).map_err(&failed)?;
        batch.write(&mut Writer(&transaction)).map_err(&failed)?;
        transaction.commit().map_err(&failed)
    }

    pub(super) fn index(&mut self) -> Result<(), ReportError> {
        if self.is_indexed {
            return Ok(());
        }
        let create = || {
            // A second thread sorts the rows of a new index, as many at once as the cache has room
            // for. With few of them it works while others are read.
            self.connection.pragma_update(None, "threads", 1)?;
            self.keep_pages(SORTED_KIB)?;
            for Index { name, table, terms } in indexes() {
                let sql = format!("CREATE INDEX IF NOT EXISTS {name} ON {table} {terms}");
                self.connection.execute_batch(&sql)?;
            }
            self.keep_pages(CACHE_KIB)
        };
        create().map_err(ReportError::sqlite(&self.location))?;
        self.is_indexed = true;
        Ok(())
    }

    pub(super) fn ask(
        &mut self,
        question: &question::Statement,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        let failed = ReportError::sqlite(&self.location);
        let mut statement = self.connection.prepare_cached(&question.text).map_err(&failed)?;
        let names = statement.column_names().map(str::to_owned).collect();
        let columns = Columns::new(names);
        // Statements have the parameters of PostgreSQL, `$1`. SQLite takes these for names.
        for (value, number) in question.parameters.iter().zip(1..) {
            let place = statement.parameter_index(&format!("${number}")).map_err(&failed)?;
            let place = place.expect("a statement has all its parameters");
            let bound = match value {
                Value::Integer(value) => statement.raw_bind_parameter(place, value),
                Value::Text(value) => statement.raw_bind_parameter(place, value),
            };
            bound.map_err(&failed)?;
        }
        let mut rows = statement.raw_query();
        let mut values = vec![Value::Integer(0); columns.count()];
        while let Some(row) = rows.next().map_err(&failed)? {
            for (index, value) in values.iter_mut().enumerate() {
                let text = match row.get_ref(index).map_err(&failed)? {
                    ValueRef::Integer(number) => {
                        *value = Value::Integer(number);
                        continue;
                    }
                    ValueRef::Text(text) => String::from_utf8_lossy(text),
                    // Tables have no other values, and views make none.
                    _ => "".into(),
                };
                value.set_text(&text);
            }
            see(&columns.record(&values))?;
        }
        Ok(columns)
    }
}

/// The version of the schema; 0 in an empty database.
fn version(connection: &Connection, location: &Location) -> Result<i64, ReportError> {
    let failed = ReportError::sqlite(location);
    let number = |sql| connection.query_row(sql, [], |row| row.get::<_, i64>(0));
    if number("SELECT COUNT(*) FROM sqlite_schema").map_err(&failed)? == 0 {
        return Ok(0);
    }
    let ours =
        "SELECT COUNT(*) FROM sqlite_schema WHERE name IN ('schema_version', 'log_position')";
    if number(ours).map_err(&failed)? != 2 {
        return Err(ReportError::NotOurs(location.clone()));
    }
    known_version(number("SELECT version FROM schema_version").map_err(&failed)?, location)
}

fn position(connection: &Connection) -> Result<Option<PositionRow>, rusqlite::Error> {
    let sql = format!("SELECT {} FROM log_position", PositionRow::COLUMNS.join(", "));
    let mut statement = connection.prepare_cached(&sql)?;
    let mut rows = statement.query([])?;
    let Some(row) = rows.next()? else { return Ok(None) };
    PositionRow::read(|column| row.get(column)).map(Some)
}

/// Writes rows with a statement for each table, and each row for itself: SQLite notes how to undo a
/// part of a statement for several rows, which takes more time than it saves.
struct Writer<'a>(&'a Transaction<'a>);

impl Tables for Writer<'_> {
    type Error = rusqlite::Error;

    fn rows<'a, R: Row + 'a>(
        &mut self,
        rows: impl ExactSizeIterator<Item = &'a R>,
    ) -> Result<(), rusqlite::Error> {
        if rows.len() == 0 {
            return Ok(());
        }
        let mut statement = self.0.prepare_cached(&insert::<R>())?;
        for row in rows {
            let mut binder = Binder { statement: &mut statement, column: 0, error: None };
            row.put(&mut binder);
            if let Some(error) = binder.error {
                return Err(error);
            }
            statement.raw_execute()?;
        }
        Ok(())
    }
}

fn insert<R: Row>() -> String {
    let places: Vec<_> = (1..=R::COLUMNS.len()).map(|number| format!("?{number}")).collect();
    let columns = R::COLUMNS.join(", ");
    let places = places.join(", ");
    format!("INSERT INTO {} ({columns}) VALUES ({places}) {}", R::TABLE, R::MERGE)
}

/// Binds cells to the parameters of a statement.
struct Binder<'a, 'c> {
    statement: &'a mut Statement<'c>,
    column: usize,
    error: Option<rusqlite::Error>,
}

impl Binder<'_, '_> {
    fn bind(&mut self, value: impl rusqlite::ToSql) {
        self.column += 1;
        if let Err(error) = self.statement.raw_bind_parameter(self.column, value) {
            self.error.get_or_insert(error);
        }
    }
}

impl Cells for Binder<'_, '_> {
    fn integer(&mut self, value: i64) {
        self.bind(value);
    }

    fn text(&mut self, value: &str) {
        self.bind(value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Store;

    #[test]
    fn a_position_out_of_range_is_an_error_that_names_its_table() {
        let path = Path::new(":memory:");
        let location = Location::File(path.to_owned());
        for forged in ["event_sequence", "event_frame", "command_sequence", "command_frame", "day"]
        {
            let database = Sqlite::open(path, &location).unwrap();
            let value = |column: &&str| if *column == forged { "-1" } else { "1" };
            let values: Vec<_> = PositionRow::COLUMNS.iter().map(value).collect();
            let (columns, values) = (PositionRow::COLUMNS.join(", "), values.join(", "));
            let sql = format!("INSERT INTO log_position ({columns}) VALUES ({values})");
            database.connection.execute_batch(&sql).unwrap();
            let error = Store::Sqlite(database).position().unwrap_err().to_string();
            assert!(error.contains("log_position"), "{error}");
        }
    }
}

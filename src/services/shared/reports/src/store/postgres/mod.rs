//! The database on a PostgreSQL server.
//!
//! The tables of events have a partition for each day, so that a whole day can be detached or
//! dropped. A server executes the statements of a connection on a single core. So two connections
//! store the rows of a long part of the log, and make indexes.

mod connection;
mod copy;
mod days;
mod indexes;

use std::sync::Mutex;
use std::thread;

use postgres::Transaction;
use postgres::fallible_iterator::FallibleIterator as _;
use postgres::types::{ToSql, Type};

use self::connection::Connection;
pub(super) use self::days::{dropped, within};
use super::{RECOMPUTE_CANDLE, SET_VERSION, See, check_current, is_due, known_version, migrating};
use crate::answer::{Columns, Value};
use crate::batch::Batch;
use crate::cell::Row as _;
use crate::question::Statement;
use crate::rows::PositionRow;
use crate::schema::{VIEWS, is_searched_by_row, migration_for_postgres, newest, tables_by_day};
use crate::{Location, ReportError, Server};

/// A server.
#[derive(Debug)]
pub(crate) struct Postgres {
    first: Connection,
    /// Used while the database is behind the log.
    second: Connection,
    /// The last day whose partitions exist.
    partitioned: u64,
    /// The last day whose partitions are known to have all indexes.
    indexed: u64,
    /// Events written on this day, and the number at which its statistics are next renewed.
    events: (u64, u64),
}

/// From this number of events of a day on the server gets statistics, again after each doubling.
/// Without them it answers queries by reading whole tables, until it makes some by itself.
const ANALYZED_FROM: u64 = 50_000;
/// From this number of events on a batch is stored over both connections.
const SHARED_FROM: u64 = 4_096;

/// A large batch changes most balances. If the new version of a row fits into the same page, the
/// index needs no new entry, which halves the time.
const LEAVE_ROOM: &str = "ALTER TABLE balances SET (fillfactor = 45)";

/// Whether the second connection stores this table, if both are used. It has half of the work.
fn is_of_second(table: &str) -> bool {
    ["orders", "trades"].contains(&table)
}

impl Postgres {
    pub(super) fn open(server: &Server, location: &Location) -> Result<Self, ReportError> {
        let mut store = Self::new(server, location, false);
        store.migrate()?;
        Ok(store)
    }

    pub(super) fn open_to_read(server: &Server, location: &Location) -> Result<Self, ReportError> {
        let mut store = Self::new(server, location, true);
        let found = store.first.transact(version)?;
        check_current(found, location)?;
        Ok(store)
    }

    pub(super) fn peek(
        server: &Server,
        location: &Location,
    ) -> Result<Option<PositionRow>, ReportError> {
        Connection::new(server, location, false).transact(|transaction, location| {
            if version(transaction, location)? == 0 {
                return Ok(None);
            }
            position(transaction).map_err(ReportError::postgres(location))
        })
    }

    fn new(server: &Server, location: &Location, is_read_only: bool) -> Self {
        let connection = || Connection::new(server, location, is_read_only);
        let first = connection();
        let second = connection();
        let events = (0, ANALYZED_FROM);
        Self { first, second, partitioned: 0, indexed: 0, events }
    }

    fn migrate(&mut self) -> Result<(), ReportError> {
        self.first.transact(|transaction, location| {
            let failed = ReportError::postgres(location);
            // If two reporters start at the same time, the second waits for the first to make the
            // schema.
            let lock = format!("SELECT pg_advisory_xact_lock({SCHEMA_LOCK})");
            transaction.batch_execute(&lock).map_err(&failed)?;
            let found = version(transaction, location)?;
            let mut update = || {
                if found == newest() {
                    let views = transaction.query_one("SELECT views FROM schema_version", &[])?;
                    if views.get::<_, &str>(0) == VIEWS {
                        return Ok(());
                    }
                }
                migrating(location, found, || {
                    transaction.batch_execute(&migration_for_postgres(found))?;
                    transaction.execute(SET_VERSION, &[&newest(), &VIEWS]).map(drop)
                })
            };
            update().map_err(&failed)
        })
    }

    pub(super) fn position(&mut self) -> Result<Option<PositionRow>, ReportError> {
        self.first.transact(|transaction, location| {
            position(transaction).map_err(ReportError::postgres(location))
        })
    }

    pub(super) fn write(
        &mut self,
        batch: &Batch,
        from: Option<&PositionRow>,
        to: &PositionRow,
    ) -> Result<(), ReportError> {
        if let Some(coverage) = &batch.coverage {
            self.partitioned = coverage.closed_day.cast_unsigned();
        }
        self.partition(from, to)?;
        if !batch.amendments.is_empty() && self.indexed < self.partitioned {
            // Each searches its trade, and those of the same minute.
            self.make_indexes(|index| index.starts_with("trades_"))?;
        }
        let events = to.event_sequence - from.map_or(0, |from| from.event_sequence);
        let Self { first, second, .. } = self;
        // One connection does if the server gives no second one.
        let second = (events >= SHARED_FROM && second.open().is_ok()).then_some(second);
        first.transact(|transaction, location| {
            let failed = ReportError::postgres(location);
            let found = position(transaction).map_err(&failed)?;
            if !is_due(found.as_ref(), from, to, location)? {
                return Ok(());
            }
            if let Some(second) = second {
                let (ours, theirs) = thread::scope(|scope| {
                    let theirs = scope.spawn(|| {
                        second.transact(|transaction, location| {
                            let failed = ReportError::postgres(location);
                            // The commit of the other transaction waits for the disk, for both.
                            let sql = "SET LOCAL synchronous_commit = off";
                            transaction.batch_execute(sql).map_err(&failed)?;
                            write_orders(transaction, batch, from, to).map_err(&failed)
                        })
                    });
                    let ours = copy::copy(transaction, batch, |table| !is_of_second(table));
                    (ours, theirs.join().expect("writing does not panic"))
                });
                ours.map_err(&failed)?;
                theirs?;
            } else {
                write_orders(transaction, batch, from, to).map_err(&failed)?;
                copy::copy(transaction, batch, |table| !is_of_second(table)).map_err(&failed)?;
            }
            copy::copy_row(transaction, to).map_err(&failed)?;
            for amendment in &batch.amendments {
                for sql in RECOMPUTE_CANDLE {
                    let number = amendment.match_number.0.cast_signed();
                    transaction.execute(sql, &[&number]).map_err(&failed)?;
                }
            }
            Ok(())
        })?;
        self.events.0 += events;
        if self.events.0 >= self.events.1 && self.indexed == self.partitioned {
            let day = to.day;
            self.analyze(tables_by_day().map(|table| format!("{table}_day_{day}")).collect());
        }
        Ok(())
    }

    pub(super) fn put(&mut self, batch: &Batch) -> Result<(), ReportError> {
        self.first.transact(|transaction, location| {
            copy::copy(transaction, batch, |_| true).map_err(ReportError::postgres(location))
        })
    }

    pub(super) const fn location(&self) -> &Location {
        &self.first.location
    }

    /// Makes the partitions of the days up to that of `to`.
    fn partition(
        &mut self,
        from: Option<&PositionRow>,
        to: &PositionRow,
    ) -> Result<(), ReportError> {
        let known = self.partitioned.max(from.map_or(0, |from| from.day));
        if known < to.day {
            self.first.transact(|transaction, location| {
                let failed = ReportError::postgres(location);
                let found = position(transaction).map_err(&failed)?;
                if !is_due(found.as_ref(), from, to, location)? {
                    return Ok(());
                }
                if from.is_none() {
                    transaction.batch_execute(&indexes::removal()).map_err(&failed)?;
                    transaction.batch_execute(LEAVE_ROOM).map_err(&failed)?;
                }
                for day in known + 1..=to.day {
                    for table in tables_by_day() {
                        days::add_partition(transaction, table, day).map_err(&failed)?;
                    }
                }
                Ok(())
            })?;
            self.make_indexes(is_searched_by_row)?;
            self.events = (0, ANALYZED_FROM);
        }
        self.partitioned = to.day;
        Ok(())
    }

    /// Makes the indexes that are missing.
    pub(super) fn index(&mut self) -> Result<(), ReportError> {
        if self.indexed < self.partitioned {
            let tables = self.make_indexes(|_| true)?;
            self.analyze(tables);
            self.indexed = self.partitioned;
            self.second.close();
        }
        Ok(())
    }

    /// Makes the missing indexes with some names. Returns the partitions that have new ones.
    fn make_indexes(&mut self, is_wanted: fn(&str) -> bool) -> Result<Vec<String>, ReportError> {
        let relations = self.first.transact(|transaction, location| {
            indexes::relations(transaction).map_err(ReportError::postgres(location))
        })?;
        let (mut partitions, statements): (Vec<_>, Vec<_>) =
            indexes::missing(&relations, is_wanted).into_iter().unzip();
        self.execute_all(statements)?;
        partitions.sort();
        partitions.dedup();
        Ok(partitions)
    }

    /// Executes statements over both connections, each in a transaction of its own.
    fn execute_all(&mut self, statements: Vec<String>) -> Result<(), ReportError> {
        let is_shared = statements.len() > 1 && self.second.open().is_ok();
        let statements = Mutex::new(statements.into_iter());
        let next = || statements.lock().expect("no thread panics").next();
        let execute = |connection: &mut Connection| -> Result<(), ReportError> {
            while let Some(sql) = next() {
                connection.execute(&sql)?;
            }
            Ok(())
        };
        let Self { first, second, .. } = self;
        thread::scope(|scope| {
            let theirs = is_shared.then(|| scope.spawn(|| execute(second)));
            let ours = execute(first);
            let theirs = theirs.map(|theirs| theirs.join().expect("no statement panics"));
            ours.and(theirs.unwrap_or(Ok(())))
        })
    }

    /// Renews the statistics of partitions, and of the other tables that grow fast.
    fn analyze(&mut self, partitions: Vec<String>) {
        self.events.1 = ANALYZED_FROM.max(2 * self.events.0);
        let others = ["balances", "candles"].map(str::to_owned);
        let tables = partitions.into_iter().chain(others);
        // If this fails, only queries take longer.
        let _ = self.execute_all(tables.map(|table| format!("ANALYZE {table}")).collect());
    }

    pub(super) fn ask(
        &mut self,
        statement: &Statement,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        self.first.transact(|transaction, location| {
            let failed = ReportError::postgres(location);
            let prepared = transaction.prepare(&statement.text).map_err(&failed)?;
            let columns = prepared.columns().iter().map(|column| column.name().to_owned());
            let columns = Columns::new(columns.collect());
            let parameters = statement.parameters.iter().map(|value| match value {
                Value::Integer(value) => value as &(dyn ToSql + Sync),
                Value::Text(value) => value as &(dyn ToSql + Sync),
            });
            let mut rows = transaction.query_raw(&prepared, parameters).map_err(&failed)?;
            let mut values = Vec::new();
            while let Some(row) = rows.next().map_err(&failed)? {
                values.clear();
                for (index, column) in row.columns().iter().enumerate() {
                    let value = match *column.type_() {
                        Type::INT8 => row.try_get(index).map(Value::Integer),
                        Type::INT4 => {
                            row.try_get::<_, i32>(index).map(|value| Value::Integer(value.into()))
                        }
                        _ => row.try_get(index).map(Value::Text),
                    };
                    values.push(value.map_err(&failed)?);
                }
                see(&columns.record(&values))?;
            }
            Ok(columns)
        })
    }
}

/// The advisory lock for changes of the schema: a number that nothing else in the database locks.
const SCHEMA_LOCK: i64 = 0x5249_414C_544F;

/// The version of the schema; 0 in an empty database.
fn version(transaction: &mut Transaction<'_>, location: &Location) -> Result<i64, ReportError> {
    let failed = ReportError::postgres(location);
    let mut tables = |which: &str| {
        let sql =
            format!("SELECT COUNT(*) FROM pg_tables WHERE schemaname = current_schema() {which}");
        transaction.query_one(&sql, &[]).map(|row| row.get::<_, i64>(0)).map_err(&failed)
    };
    // By name first: every connection asks, and each day adds partitions.
    if tables("AND tablename IN ('schema_version', 'log_position')")? != 2 {
        return if tables("")? == 0 { Ok(0) } else { Err(ReportError::NotOurs(location.clone())) };
    }
    let row = transaction.query_one("SELECT version FROM schema_version", &[]);
    known_version(row.map_err(&failed)?.get(0), location)
}

/// The position up to which the logs were read. It is locked until the transaction ends, so another
/// reporter waits here.
fn position(transaction: &mut Transaction<'_>) -> Result<Option<PositionRow>, postgres::Error> {
    let sql = format!("SELECT {} FROM log_position FOR UPDATE", PositionRow::COLUMNS.join(", "));
    let Some(row) = transaction.query_opt(&sql, &[])? else { return Ok(None) };
    PositionRow::read(|column| row.try_get(column)).map(Some)
}

/// Stores orders and trades, and their position.
fn write_orders(
    transaction: &mut Transaction<'_>,
    batch: &Batch,
    from: Option<&PositionRow>,
    to: &PositionRow,
) -> Result<(), postgres::Error> {
    // Locks the row, so an earlier reporter's transaction ends first.
    let sql = "SELECT event_sequence, event_hash FROM order_position FOR UPDATE";
    let found = transaction.query_opt(sql, &[])?;
    let found = found.map(|row| (row.get::<_, i64>(0), row.get::<_, i64>(1)));
    let place = (to.event_sequence.cast_signed(), to.event_hash.cast_signed());
    if found == Some(place) {
        return Ok(());
    }
    let (day, stored) = from.map_or((1, 0), |from| (from.day, from.event_sequence));
    let day = day.cast_signed();
    let stored = stored.cast_signed();
    if found.is_some_and(|(sequence, _)| sequence > stored) {
        // A reporter was killed between the two transactions of a batch, and this one has another
        // end.
        for sql in [
            "DELETE FROM orders WHERE day >= $1 AND order_number > $2",
            "DELETE FROM trades WHERE day >= $1 AND match_number > $2",
        ] {
            transaction.execute(sql, &[&day, &stored])?;
        }
    }
    copy::copy(transaction, batch, is_of_second)?;
    let sql = "INSERT INTO order_position (id, event_sequence, event_hash) VALUES (1, $1, $2) ON \
               CONFLICT (id) DO UPDATE SET event_sequence = excluded.event_sequence, event_hash = \
               excluded.event_hash";
    transaction.execute(sql, &[&place.0, &place.1]).map(drop)
}

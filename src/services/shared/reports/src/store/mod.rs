//! The database: a SQLite file or a PostgreSQL server. Both have the same tables and answer the
//! same statements.

mod coverage;
mod postgres;
mod sqlite;

use std::collections::BTreeMap;

use rialto_protocol::types::STORED_NUMBER_LIMIT;
use rialto_runtime::logging::tell;

use self::postgres::Postgres;
use self::sqlite::Sqlite;
use crate::answer::{Columns, Record, Value};
use crate::batch::Batch;
use crate::cell::Row;
use crate::question::Statement;
use crate::rows::PositionRow;
use crate::{Location, ReportError};

/// An open database.
#[derive(Debug)]
pub(crate) enum Store {
    Sqlite(Sqlite),
    Postgres(Box<Postgres>),
}

/// A function that receives each row of an answer.
pub(crate) type See<'a> = &'a mut dyn FnMut(&Record<'_>) -> Result<(), ReportError>;

/// Refuses a stored position that no log can reach.
fn possible(
    position: Option<PositionRow>,
    location: &Location,
) -> Result<Option<PositionRow>, ReportError> {
    let numbers = position.iter().flat_map(|it| {
        [it.event_sequence, it.event_frame, it.command_sequence, it.command_frame, it.day]
    });
    if numbers.max() >= Some(STORED_NUMBER_LIMIT) {
        return Err(ReportError::Changed(location.clone(), PositionRow::TABLE));
    }
    Ok(position)
}

impl Store {
    /// Opens a database to write, and updates its schema to the newest version. Creates a missing
    /// SQLite file.
    pub(crate) fn open(location: &Location) -> Result<Self, ReportError> {
        match location {
            Location::File(path) => Ok(Self::Sqlite(Sqlite::open(path, location)?)),
            Location::Server(server) => {
                Ok(Self::Postgres(Box::new(Postgres::open(server, location)?)))
            }
        }
    }

    /// The position of a database of any known version, whose schema stays as it is.
    pub(crate) fn peek(location: &Location) -> Result<Option<PositionRow>, ReportError> {
        let position = match location {
            Location::File(path) if !path.exists() => None,
            Location::File(path) => Sqlite::peek(path, location)?,
            Location::Server(server) => Postgres::peek(server, location)?,
        };
        possible(position, location)
    }

    /// Opens an existing database to read.
    pub(crate) fn open_to_read(location: &Location) -> Result<Self, ReportError> {
        match location {
            Location::File(path) => Ok(Self::Sqlite(Sqlite::open_to_read(path, location)?)),
            Location::Server(server) => {
                Ok(Self::Postgres(Box::new(Postgres::open_to_read(server, location)?)))
            }
        }
    }

    /// From now on a SQLite file does not keep deleted data. A server overwrites it at its next
    /// `VACUUM`.
    pub(crate) fn overwrite_deleted(&self) -> Result<(), ReportError> {
        match self {
            Self::Sqlite(database) => database.overwrite_deleted(),
            Self::Postgres(_) => Ok(()),
        }
    }

    /// Removes the earlier versions of all pages of a SQLite file.
    pub(crate) fn empty_wal(&self) -> Result<(), ReportError> {
        match self {
            Self::Sqlite(database) => database.empty_wal(),
            Self::Postgres(_) => Ok(()),
        }
    }

    /// The position up to which the logs were read; `None` in a new database.
    pub(crate) fn position(&mut self) -> Result<Option<PositionRow>, ReportError> {
        let position = match self {
            Self::Sqlite(database) => database.position()?,
            Self::Postgres(database) => database.position()?,
        };
        possible(position, self.location())
    }

    /// Writes the rows, and replaces the position `from` by `to`, in one transaction.
    ///
    /// # Errors
    /// [`ReportError::AnotherWriter`] if the database has neither of these positions. After any
    /// other error the call can be repeated: if the transaction was committed, nothing is written
    /// twice.
    pub(crate) fn write(
        &mut self,
        batch: &Batch,
        from: Option<&PositionRow>,
        to: &PositionRow,
    ) -> Result<(), ReportError> {
        match self {
            Self::Sqlite(database) => database.write(batch, from, to),
            Self::Postgres(database) => database.write(batch, from, to),
        }
    }

    /// Makes the indexes that are missing. Call this when the database has all events of the log.
    ///
    /// # Errors
    /// Those that were made remain, and the next call makes the others.
    pub(crate) fn index(&mut self) -> Result<(), ReportError> {
        match self {
            Self::Sqlite(database) => database.index(),
            Self::Postgres(database) => database.index(),
        }
    }

    /// Writes rows that belong to no position in the log.
    pub(crate) fn put(&mut self, batch: &Batch) -> Result<(), ReportError> {
        match self {
            Self::Sqlite(database) => database.put(batch),
            Self::Postgres(database) => database.put(batch),
        }
    }

    pub(crate) fn location(&self) -> &Location {
        match self {
            Self::Sqlite(database) => &database.location,
            Self::Postgres(database) => database.location(),
        }
    }

    pub(crate) fn damaged(&self, table: &'static str) -> impl Fn() -> ReportError + use<> {
        let database = self.location().clone();
        move || ReportError::Changed(database.clone(), table)
    }

    pub(crate) fn execute(&mut self, statement: &Statement) -> Result<(), ReportError> {
        self.ask(statement, &mut |_| Ok(())).map(drop)
    }

    /// All integers of an answer, row after row.
    pub(crate) fn numbers(&mut self, text: &str) -> Result<Vec<i64>, ReportError> {
        let mut numbers = Vec::new();
        self.ask(&Statement::new(text, []), &mut |row| {
            let number = |it: &Value| if let Value::Integer(it) = it { Some(*it) } else { None };
            numbers.extend(row.values().iter().filter_map(number));
            Ok(())
        })?;
        Ok(numbers)
    }

    /// Rows of a table. `which` ends the statement.
    pub(crate) fn rows<R: Row>(&mut self, which: &str) -> Result<Vec<R>, ReportError> {
        let mut rows = Vec::new();
        let damaged = self.damaged(R::TABLE);
        self.ask(&select::<R>(which), &mut |row| {
            rows.push(R::get(row.values()).ok_or_else(&damaged)?);
            Ok(())
        })?;
        Ok(rows)
    }

    /// Restricts a statement that needs only rows of these days.
    pub(crate) fn within(&self, statement: Statement, days: (i64, i64)) -> Statement {
        match self {
            Self::Sqlite(_) => statement,
            Self::Postgres(_) => Statement {
                text: postgres::within(&statement.text, days, &BTreeMap::new()),
                ..statement
            },
        }
    }

    /// As [`Store::within`], with the views that the database has instead of this program's.
    pub(crate) fn within_stored(
        &mut self,
        statement: Statement,
        days: (i64, i64),
    ) -> Result<Statement, ReportError> {
        let Self::Postgres(server) = self else { return Ok(statement) };
        let text = "SELECT viewname::text, RTRIM(definition, ';') AS query FROM pg_views WHERE \
                    schemaname = current_schema()";
        let mut stored = BTreeMap::new();
        server.ask(&Statement::new(text, []), &mut |row| {
            stored.insert(row.text("viewname").to_owned(), row.text("query").to_owned());
            Ok(())
        })?;
        Ok(Statement { text: postgres::within(&statement.text, days, &stored), ..statement })
    }

    /// Executes a statement, and passes each row of the result to `see`.
    pub(crate) fn ask(
        &mut self,
        statement: &Statement,
        see: See<'_>,
    ) -> Result<Columns, ReportError> {
        match self {
            Self::Sqlite(database) => database.ask(statement, see),
            Self::Postgres(database) => database.ask(statement, see),
        }
    }
}

pub(crate) fn select<R: Row>(which: &str) -> Statement {
    Statement::new(format!("SELECT {} FROM {} {which}", R::COLUMNS.join(", "), R::TABLE), [])
}

/// Computes the candle of a busted or corrected trade again from all trades of its minute, because
/// the trade may have had the highest or the lowest price. The parameter is the match number.
const RECOMPUTE_CANDLE: [&str; 2] = [
    "DELETE FROM candles WHERE (instrument, time, day) = (SELECT w.instrument, w.time - w.time % \
     60000000000, w.day FROM trades w WHERE w.match_number = $1)",
    "INSERT INTO candles (instrument, time, day, open, high, low, close, volume, notional, trades) \
     SELECT g.instrument, g.time, g.day, o.price, g.high, g.low, c.price, g.volume, g.notional, \
         g.trades FROM ( SELECT t.instrument, MIN(t.time) - MIN(t.time) % 60000000000 AS time, \
             t.day, MIN(t.match_number) AS first_match, MAX(t.match_number) AS last_match, \
             MAX(t.price) AS high, MIN(t.price) AS low, CAST(SUM(t.quantity) AS BIGINT) AS volume, \
             CAST(SUM(t.notional) AS BIGINT) AS notional, COUNT(*) AS trades \
         FROM trades w CROSS JOIN days d CROSS JOIN standing_trades t \
     WHERE w.match_number = $1 AND d.day = w.day AND t.instrument = w.instrument AND t.day = w.day \
     AND t.match_number > COALESCE((SELECT p.match_number FROM trades p \
         WHERE p.instrument = w.instrument AND p.day = w.day AND p.match_number < $1 \
         AND p.match_number > d.start_sequence AND p.time / 60000000000 < w.time / 60000000000 \
         ORDER BY p.match_number DESC LIMIT 1), d.start_sequence) \
     AND t.match_number < COALESCE((SELECT p.match_number FROM trades p \
         WHERE p.instrument = w.instrument AND p.day = w.day AND p.match_number > $1 \
         AND p.time / 60000000000 > w.time / 60000000000 \
         ORDER BY p.match_number LIMIT 1), 9223372036854775807) \
     GROUP BY t.instrument, t.day) g \
     JOIN standing_trades o ON o.match_number = g.first_match AND o.day = g.day \
     JOIN standing_trades c ON c.match_number = g.last_match AND c.day = g.day",
];

/// Records the version of the schema, and the text of its views.
const SET_VERSION: &str = "INSERT INTO schema_version (id, version, views) VALUES (1, $1, $2) ON \
                           CONFLICT (id) DO UPDATE SET version = excluded.version, views = \
                           excluded.views";

/// Logs what `change` does to a schema of the version `found`, unless the database is new.
fn migrating<E>(
    location: &Location,
    found: i64,
    change: impl FnOnce() -> Result<(), E>,
) -> Result<(), E> {
    let what = match crate::schema::newest() {
        _ if found == 0 => return change(),
        newest if found == newest => "replacing the reporter's views".to_owned(),
        newest => format!("migrating schema {found} to {newest}, which earlier reporters refuse"),
    };
    tell("rialto", format!("{location}: {what}; this waits for open transactions"));
    change().map(|()| tell("rialto", format!("{location}: migrated; your views and grants stay")))
}

/// Whether a transaction must be written: not if the database has it already.
fn is_due(
    found: Option<&PositionRow>,
    from: Option<&PositionRow>,
    to: &PositionRow,
    location: &Location,
) -> Result<bool, ReportError> {
    let place = |position: &PositionRow| (position.event_sequence, position.event_hash);
    let found = found.map(place);
    if found == Some(place(to)) {
        Ok(false)
    } else if found == from.map(place) {
        Ok(true)
    } else {
        Err(ReportError::AnotherWriter(location.clone()))
    }
}

/// Returns the version `found` of a schema, if this program knows it.
fn known_version(found: i64, location: &Location) -> Result<i64, ReportError> {
    let known = crate::schema::newest();
    if (0..=known).contains(&found) {
        Ok(found)
    } else {
        Err(ReportError::NewerSchema { database: location.clone(), found, known })
    }
}

/// Checks that a schema has the version that queries need.
fn check_current(found: i64, location: &Location) -> Result<(), ReportError> {
    let known = crate::schema::newest();
    match found {
        0 => Err(ReportError::NoDatabase(location.clone())),
        found if found < known => {
            Err(ReportError::OlderSchema { database: location.clone(), found, known })
        }
        _ => Ok(()),
    }
}

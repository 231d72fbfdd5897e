//! The database: a SQLite file or a PostgreSQL server. Both have the same tables and answer the
//! same statements.

mod postgres;
mod sqlite;

use self::postgres::Postgres;
use self::sqlite::Sqlite;
use crate::answer::{Columns, Record};
use crate::batch::Batch;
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

impl Store {
    /// Opens a database to write, and updates its schema to the newest version. Creates a missing
    /// SQLite file.
    pub(crate) fn open(location: &Location) -> Result<Self, ReportError> {
        match location {
            Location::File(path) => Ok(Self::Sqlite(Sqlite::open(path, location)?)),
            Location::Server(config) => {
                Ok(Self::Postgres(Box::new(Postgres::open(config, location)?)))
            }
        }
    }

    /// Opens an existing database to read.
    pub(crate) fn open_to_read(location: &Location) -> Result<Self, ReportError> {
        match location {
            Location::File(path) => Ok(Self::Sqlite(Sqlite::open_to_read(path, location)?)),
            Location::Server(config) => {
                Ok(Self::Postgres(Box::new(Postgres::open_to_read(config, location)?)))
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
        match self {
            Self::Sqlite(database) => database.position(),
            Self::Postgres(database) => database.position(),
        }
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

    /// Fails if a table that the query `text` reads has lost one of these days.
    pub(crate) fn require(&mut self, text: &str, days: (i64, i64)) -> Result<(), ReportError> {
        match self {
            Self::Sqlite(_) => Ok(()),
            Self::Postgres(database) => database.require(text, days),
        }
    }

    /// The same statement, for one that needs only rows of these days.
    pub(crate) fn within(&self, statement: Statement, days: (i64, i64)) -> Statement {
        match self {
            Self::Sqlite(_) => statement,
            Self::Postgres(_) => {
                Statement { text: postgres::within(&statement.text, days), ..statement }
            }
        }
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

/// Computes the candle of a busted or corrected trade again from all trades of its minute, because
/// the trade may have had the highest or the lowest price. The parameter is the match number.
const MEND_CANDLE: [&str; 2] = [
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

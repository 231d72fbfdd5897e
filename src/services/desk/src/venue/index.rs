//! Derives the table `audit` from the log and the archive, and adds to it through the log.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rialto_admin::AdminError;
use rialto_config::Config;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::registry::{Expect, Table, Write};
use rialto_event_store::{Cursor, Place, Reader, TailState};
use rialto_runtime::agent::real_time;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::notes::{self, Found};
use super::rows::PROPOSAL;
use super::{Ledger, archive};
use crate::audit_log::{AuditLog, SCHEMA};
use crate::case::Event;
use crate::entry::{Batch, NO_ACTION};
use crate::error::DeskError;

/// `batches` has every batch that was found, by the sequence of its event; NULL = unreadable.
/// `searched` has the ranges of events in which none was missed. `cursor` is in the host's log.
const TABLES: &str = "
CREATE TABLE IF NOT EXISTS batches (sequence INTEGER PRIMARY KEY, json TEXT) STRICT;
CREATE INDEX IF NOT EXISTS unreadable ON batches (sequence) WHERE json IS NULL;
CREATE TABLE IF NOT EXISTS searched (first INTEGER NOT NULL, last INTEGER NOT NULL,
    PRIMARY KEY (first)) STRICT;
CREATE TABLE IF NOT EXISTS cursor (one INTEGER PRIMARY KEY, text TEXT NOT NULL) STRICT;
";
const SEARCHED: &str = "INSERT INTO searched VALUES (?1, ?2) ON CONFLICT (first) DO UPDATE SET \
                        last = max(last, excluded.last)";
/// How long a live log may end before the cursor until it counts as another history.
const SHORTER_MAX: Duration = Duration::from_secs(5);
/// While no batch comes, the cursor is stored this often.
const STORE_INTERVAL: Duration = Duration::from_secs(5);

/// The state that an audit log has besides its table.
#[derive(Debug)]
pub(crate) struct Index {
    pub(crate) ledger: Ledger,
    /// The opening of the logs against which the stored cursor was checked, and their first event.
    checked: Option<(u64, u64)>,
    shorter_since: Option<Instant>,
    /// When the cursor was stored, and at which event.
    stored: (Instant, u64),
    /// The opening of the logs and the term in which this desk has caught up as the leader's.
    leads: Option<(u64, u32)>,
    /// Archived days that could not be read, and when.
    unreadable: Vec<(PathBuf, Instant)>,
}

impl AuditLog {
    /// An index in memory, for a command of an operator on any host.
    pub(crate) fn of_operator(config: &Config) -> Result<Self, DeskError> {
        super::of(config)?;
        let plane = ControlPlane::operator(config)?;
        let mut audit_log = Self::in_memory(Ledger::new(&plane, plane.writer()))?;
        audit_log.follow()?;
        Ok(audit_log)
    }

    /// The log of the venue.
    pub(crate) const fn ledger(&mut self) -> &mut Ledger {
        &mut self.index.ledger
    }

    /// Checks that this host's node leads, and catches up with all that earlier leaders committed.
    pub(crate) fn lead(&mut self) -> Result<(), DeskError> {
        self.follow()?;
        let index = &mut self.index;
        let term = index.ledger.plane.role().term().ok_or(DeskError::Follows)?;
        let leads = Some((index.ledger.events.openings(), term));
        if index.leads != leads {
            index.ledger.synchronise()?;
            index.leads = leads;
        }
        self.follow()
    }

    /// Adds the batches that the host's log has got since the last call.
    pub(crate) fn follow(&mut self) -> Result<(), DeskError> {
        let failed = self.failed();
        let index = &mut self.index;
        let (events, state) = index.ledger.poll()?;
        let Some(cursor) = Cursor::of(&events).map_err(AdminError::from)? else {
            return Err(DeskError::Stalled("the log on this host is still empty".to_owned()));
        };
        let first = match index.checked {
            Some((opening, first)) if opening == index.ledger.events.openings() => first,
            _ => {
                if !index.continues(&self.connection, &events, state, &failed)? {
                    start_anew(&self.connection, &self.path).map_err(&failed)?;
                }
                let first = events.beginning().next_sequence;
                (index.checked, index.stored.1) =
                    (Some((index.ledger.events.openings(), first)), 0);
                first
            }
        };
        let (at, stored) = index.stored;
        let is_due = stored == 0 || (stored != cursor.sequence && at.elapsed() > STORE_INTERVAL);
        if index.ledger.events.projection.found.is_empty() && !is_due {
            return Ok(());
        }
        let store = || {
            let transaction = self.connection.unchecked_transaction()?;
            for found in &index.ledger.events.projection.found {
                if let (true, (_, Some(batch))) = (keep(&transaction, found)?, found) {
                    batch.apply(&transaction)?;
                }
            }
            transaction.execute(SEARCHED, [first, cursor.sequence].map(u64::cast_signed))?;
            transaction.execute("REPLACE INTO cursor VALUES (1, ?1)", [cursor.to_string()])?;
            transaction.commit()
        };
        store().map_err(failed)?;
        index.ledger.events.projection.found.clear();
        index.stored = (Instant::now(), cursor.sequence);
        Ok(())
    }

    /// Commits a batch to the log. Returns whether it was then added to the table.
    pub(crate) fn publish(&mut self, batch: &Batch) -> Result<bool, DeskError> {
        let Some(first) = batch.entries.first() else { return Ok(false) };
        let ledger = self.ledger();
        let is_new = batch.action() != NO_ACTION && batch.after == 0;
        ledger.count_action(if is_new { batch.action() } else { NO_ACTION })?;
        if batch.entries.len() == 1 && first.is(Event::Proposed) {
            let key = format!("{PROPOSAL}{}", first.action);
            ledger.write(&Write::store(Table::PROPOSALS, &key, Expect::Absent, batch))?;
        }
        notes::writes(batch).iter().try_for_each(|write| ledger.write(write))?;
        self.follow()?;
        if batch.action() == NO_ACTION {
            return Ok(true);
        }
        let sql = "SELECT COUNT(*) > 0 FROM audit WHERE action = ?1 AND time = ?2 AND event = ?3";
        let values = params![first.action.cast_signed(), first.time.cast_signed(), first.event];
        self.connection.query_row(sql, values, |row| row.get(0)).map_err(self.failed())
    }

    /// Deletes the row of a proposal that was decided. This comes before its commands are sent, so
    /// that a host that lacks the notes of the decision cannot have it approved again.
    pub(crate) fn close_proposal(&mut self, number: u64) -> Result<(), DeskError> {
        let ledger = self.ledger();
        let key = format!("{PROPOSAL}{number}");
        let Some(version) = ledger.registry().version(Table::PROPOSALS, &key) else {
            return Ok(());
        };
        ledger.write(&Write::delete(Table::PROPOSALS, &key, Expect::Version(version)))
    }

    /// Deletes the rows of all proposals that were decided.
    pub(crate) fn close_proposals(&mut self) -> Result<(), DeskError> {
        self.follow()?;
        for (_, batch) in self.ledger().rows_after::<Batch>(PROPOSAL)? {
            let number = batch.action();
            if self.case(number).is_ok_and(|case| case.state != "proposed") {
                self.close_proposal(number)?;
            }
        }
        Ok(())
    }

    /// The ranges of events whose audit rows this host lacks.
    pub(crate) fn missing(&self) -> Result<Vec<RangeInclusive<u64>>, DeskError> {
        let mut missing = self.unsearched_ranges()?;
        let unreadable = self.numbers("SELECT sequence FROM batches WHERE json IS NULL")?;
        missing.extend(unreadable.into_iter().map(|event| event..=event));
        Ok(missing)
    }

    fn unsearched_ranges(&self) -> Result<Vec<RangeInclusive<u64>>, DeskError> {
        let Some(mut next) = self.index.ledger.audit_begins()? else { return Ok(Vec::new()) };
        let firsts = self.numbers("SELECT first FROM searched ORDER BY first")?;
        let lasts = self.numbers("SELECT last FROM searched ORDER BY first")?;
        let mut gaps = Vec::new();
        for (first, last) in firsts.into_iter().zip(lasts) {
            if next < first {
                gaps.push(next..=first - 1);
            }
            next = next.max(last + 1);
        }
        Ok(gaps)
    }
}

/// Adds the archived days that an audit log lacks. `borrow` lends it, so that requests are served
/// while a day is read.
pub(crate) fn read_archive<L: std::ops::DerefMut<Target = AuditLog>>(
    archived: impl FnOnce() -> Vec<archive::Day>,
    borrow: impl Fn() -> L,
) -> Result<(), DeskError> {
    let gaps = borrow().unsearched_ranges()?;
    if gaps.is_empty() {
        return Ok(());
    }
    let mut audit_log = borrow();
    let index = &mut audit_log.index;
    index.unreadable.retain(|(_, at)| at.elapsed() < Duration::from_mins(1));
    let grant = index.ledger.plane.grant().clone();
    let checked = index.checked;
    let unreadable = index.unreadable.clone();
    drop(audit_log);

    let mut days = Vec::new();
    let mut failures = Vec::new();
    for day in archived() {
        let events = day.events();
        let fills =
            |gap: &RangeInclusive<u64>| gap.start() <= events.end() && events.start() <= gap.end();
        if gaps.iter().any(fills) && unreadable.iter().all(|(path, _)| *path != day.directory) {
            match day.read(&grant) {
                Ok(found) => days.push((events, found)),
                Err(error) => {
                    tracing::error!("the audit of an archived day cannot be read: {error}");
                    failures.push((day.directory, Instant::now()));
                }
            }
        }
    }
    let mut audit_log = borrow();
    let index = &mut audit_log.index;
    // If the logs were opened again meanwhile, the days may belong to another history.
    if index.checked != checked {
        return Ok(());
    }
    index.unreadable.extend(failures);
    let stored = index.stored.1;
    if days.is_empty() {
        return Ok(());
    }
    let add = || {
        let transaction = audit_log.connection.unchecked_transaction()?;
        for (events, found) in &days {
            // Later events come from the log.
            for found in found.iter().filter(|found| found.0 <= stored) {
                keep(&transaction, found)?;
            }
            let range = [*events.start(), stored.min(*events.end())];
            transaction.execute(SEARCHED, range.map(u64::cast_signed))?;
        }
        derive_again(&transaction)?;
        transaction.commit()
    };
    add().map_err(audit_log.failed())
}

impl Index {
    /// Adds the tables of the index to a database that lacks them.
    pub(crate) fn new(connection: &Connection, ledger: Ledger) -> Result<Self, rusqlite::Error> {
        connection.execute_batch(TABLES)?;
        Ok(Self {
            ledger,
            checked: None,
            shorter_since: None,
            stored: (Instant::now(), 0),
            leads: None,
            unreadable: Vec::new(),
        })
    }

    /// Whether the log continues the history from which the database was derived.
    fn continues(
        &mut self,
        connection: &Connection,
        events: &Reader,
        state: TailState,
        failed: &impl Fn(rusqlite::Error) -> DeskError,
    ) -> Result<bool, DeskError> {
        let text = connection.query_row("SELECT text FROM cursor", [], |row| row.get(0));
        let text: Option<String> = text.optional().map_err(failed)?;
        let Some(cursor) = text.and_then(|text| text.parse::<Cursor>().ok()) else {
            return Ok(false);
        };
        let since = self.shorter_since.take().filter(|_| state == TailState::Live);
        match cursor.find(events).map_err(AdminError::from)? {
            Place::Found(_) => Ok(true),
            Place::Shorter if since.is_none_or(|since| since.elapsed() < SHORTER_MAX) => {
                self.shorter_since = since.or((state == TailState::Live).then(Instant::now));
                Err(DeskError::Stalled("the log on this host is still catching up".to_owned()))
            }
            // After an image nothing shows that the history before it is the same.
            Place::Shorter | Place::Diverged | Place::Retired { .. } => Ok(false),
        }
    }
}

/// Stores a batch that was found. Returns whether it is new.
fn keep(connection: &Connection, (sequence, batch): &Found) -> Result<bool, rusqlite::Error> {
    let json = batch.as_ref().and_then(|batch| serde_json::to_string(batch).ok());
    let mut insert = connection.prepare_cached("INSERT OR IGNORE INTO batches VALUES (?1, ?2)")?;
    Ok(insert.execute(params![sequence.cast_signed(), json])? == 1)
}

/// Applies all batches again in the order of the log, after older ones were found.
fn derive_again(connection: &Connection) -> Result<(), rusqlite::Error> {
    connection.execute_batch("DROP TABLE audit")?;
    connection.execute_batch(SCHEMA)?;
    let sql = "SELECT json FROM batches WHERE json IS NOT NULL ORDER BY sequence";
    let mut statement = connection.prepare(sql)?;
    for json in statement.query_map([], |row| row.get::<_, String>(0))? {
        if let Ok(batch) = serde_json::from_str::<Batch>(&json?) {
            batch.apply(connection)?;
        }
    }
    Ok(())
}

/// Empties the database. Its rows are kept in a copy, since they may show what a restore lost.
fn start_anew(connection: &Connection, path: &Path) -> Result<(), rusqlite::Error> {
    if connection.query_row("SELECT EXISTS (SELECT 1 FROM audit)", [], |row| row.get(0))? {
        let copy = format!("{}.{}", path.display(), real_time().0 / 1_000_000);
        connection.execute("VACUUM INTO ?1", [&copy])?;
        tracing::warn!(
            "the log does not continue the audit index, as after an image or a restore; the index \
             is built again, and the old one is kept as {copy}"
        );
    }
    let transaction = connection.unchecked_transaction()?;
    transaction.execute_batch("DELETE FROM batches; DELETE FROM searched; DELETE FROM cursor")?;
    derive_again(&transaction)?;
    transaction.commit()
}

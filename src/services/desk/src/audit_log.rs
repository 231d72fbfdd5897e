//! The audit log: every step of every action, in an append-only SQLite table. The state of an
//! action is derived from its rows. The table is an index of the replicated log.

use std::collections::{BTreeSet, HashSet};
use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rialto_protocol::types::AccountStatus;
use rusqlite::{Connection, OptionalExtension as _, Row};

use crate::action::Action;
use crate::case::{Case, Event, Proposal, apply_row};
use crate::entry::{Batch, Entry, NO_ACTION};
use crate::error::DeskError;
use crate::onboarding::subject;
use crate::refusals::Refusals;
use crate::venue::{Index, Ledger};

/// `event` is one of the names of [`Event`]. `step` counts the commands of an action from 1.
/// `request` is the command's request number in the node's logs.
pub(crate) const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS audit (
    entry INTEGER PRIMARY KEY,
    time INTEGER NOT NULL,
    action INTEGER NOT NULL,
    event TEXT NOT NULL,
    person TEXT NOT NULL,
    step INTEGER NOT NULL,
    request INTEGER NOT NULL,
    subject TEXT NOT NULL,
    text TEXT NOT NULL,
    data TEXT NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS audit_of_action ON audit (action, entry);
CREATE INDEX IF NOT EXISTS audit_of_event ON audit (event);
CREATE INDEX IF NOT EXISTS audit_of_subject ON audit (subject, action) WHERE subject <> '';
CREATE UNIQUE INDEX IF NOT EXISTS audit_decisions ON audit (action)
    WHERE event IN ('approved', 'declined');
CREATE UNIQUE INDEX IF NOT EXISTS audit_ends ON audit (action) WHERE event IN ('done', 'failed');
CREATE UNIQUE INDEX IF NOT EXISTS audit_answers ON audit (action, step)
    WHERE event IN ('carried out', 'refused');
CREATE INDEX IF NOT EXISTS audit_requests ON audit (request) WHERE request <> 0;
CREATE TRIGGER IF NOT EXISTS audit_is_not_changed BEFORE UPDATE ON audit
    BEGIN SELECT RAISE(ABORT, 'rows of the audit table are never changed'); END;
CREATE TRIGGER IF NOT EXISTS audit_is_not_shortened BEFORE DELETE ON audit
    BEGIN SELECT RAISE(ABORT, 'rows of the audit table are never removed'); END;
";

/// The most bytes in the text of a refused request.
const DENIED_TEXT_MAX: usize = 500;
/// How long to wait for another program that writes the database.
const BUSY: Duration = Duration::from_secs(5);

/// The open database.
#[derive(Debug)]
pub(crate) struct AuditLog {
    pub(crate) connection: Connection,
    pub(crate) path: PathBuf,
    pub(crate) index: Index,
    /// Set for a dry run of the migration: new rows go into the table alone, and not into the log.
    pub(crate) is_dry_run: bool,
    refusals: Refusals,
    /// Locked, so that only one desk at a time executes actions.
    _lock: Option<File>,
}

impl AuditLog {
    /// Opens the database of this host's desk. A missing file is created.
    pub(crate) fn open(path: &Path, ledger: Ledger) -> Result<Self, DeskError> {
        let lock = lock_database(path)?;
        let audit_log = Self::new(open_database(path)?, path.to_owned(), ledger, Some(lock))?;
        audit_log.checkpoint();
        Ok(audit_log)
    }

    pub(crate) fn in_memory(ledger: Ledger) -> Result<Self, DeskError> {
        let path = PathBuf::from("the audit in memory");
        let open =
            || Connection::open_in_memory().and_then(|db| db.execute_batch(SCHEMA).map(|()| db));
        let connection = open().map_err(|source| Self::error(&path, source))?;
        Self::new(connection, path, ledger, None)
    }

    fn new(
        connection: Connection,
        path: PathBuf,
        ledger: Ledger,
        lock: Option<File>,
    ) -> Result<Self, DeskError> {
        let index = Index::new(&connection, ledger).map_err(|source| Self::error(&path, source))?;
        let refusals = Refusals::new(Instant::now());
        Ok(Self { connection, path, index, is_dry_run: false, refusals, _lock: lock })
    }

    /// Moves all rows from the WAL file into the database file, so that a copy of that file alone
    /// is complete. Waits for no reader: the rows are durable anyway, and a later call moves them.
    fn checkpoint(&self) {
        let connection = &self.connection;
        let moved = connection
            .busy_timeout(Duration::ZERO)
            .and_then(|()| connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_| Ok(())));
        if let Err(error) = moved.and(connection.busy_timeout(BUSY)) {
            tracing::warn!("{}: checkpoint failed: {error}", self.path.display());
        }
    }

    /// Periodic work: records how many refused requests got no row, and repeats a checkpoint that a
    /// reader has held up.
    pub(crate) fn maintain(&mut self, now: Instant) -> Result<(), DeskError> {
        for (name, count) in self.refusals.end_period(now) {
            let text = format!("{count} more refused requests in the last hour");
            self.record(Event::Denied, &name, &text)?;
        }
        self.checkpoint();
        Ok(())
    }

    /// Records that a staff member read the personal data of an application.
    pub(crate) fn record_read(&mut self, name: &str, application: u64) -> Result<(), DeskError> {
        self.record(Event::Read, name, &subject(application))
    }

    /// Records a refused request, or only counts it if the caller has had too many.
    pub(crate) fn record_denied(&mut self, name: &str, text: &str) -> Result<(), DeskError> {
        if !self.refusals.count(name) {
            return Ok(());
        }
        let text = &text[..text.floor_char_boundary(DENIED_TEXT_MAX)];
        self.record(Event::Denied, name, text)
    }

    /// Adds a row that belongs to no action.
    pub(crate) fn record(&mut self, event: Event, name: &str, text: &str) -> Result<(), DeskError> {
        self.commit(&Batch { after: 0, entries: vec![Entry::new((NO_ACTION, event, name), text)] })
    }

    fn error(path: &Path, source: rusqlite::Error) -> DeskError {
        DeskError::Journal { path: path.to_owned(), source }
    }

    pub(crate) fn failed(&self) -> impl Fn(rusqlite::Error) -> DeskError + use<> {
        let path = self.path.clone();
        move |source| Self::error(&path, source)
    }

    /// Adds an action, already approved unless it needs four-eyes approval. Returns its number.
    ///
    /// # Errors
    /// [`DeskError::Conflict`] if another action has the same subject.
    pub(crate) fn propose(
        &mut self,
        proposal: &Proposal,
        person: &str,
        reason: &str,
        needs_approval: bool,
    ) -> Result<u64, DeskError> {
        let subject = proposal.action.subject();
        self.check_unique(&subject)?;
        let number = self.next_number()?;
        let data = serde_json::to_string(proposal).expect("strings and numbers serialise");
        let first =
            Entry { subject, data, ..Entry::new((number, Event::Proposed, person), reason) };
        let approval = (!needs_approval).then(|| Entry::new((number, Event::Approved, person), ""));
        self.commit(&Batch { after: 0, entries: [first].into_iter().chain(approval).collect() })?;
        Ok(number)
    }

    /// The number of the next action.
    pub(crate) fn next_number(&self) -> Result<u64, DeskError> {
        let known = self.numbers("SELECT COALESCE(MAX(action), 0) FROM audit")?;
        let elsewhere = self.index.ledger.last_action()?;
        Ok(known.into_iter().fold(elsewhere, u64::max) + 1)
    }

    /// Checks that no other action has this subject.
    ///
    /// # Errors
    /// [`DeskError::Conflict`].
    pub(crate) fn check_unique(&self, subject: &str) -> Result<(), DeskError> {
        let Some(case) = self.by_subject(subject)? else { return Ok(()) };
        let Case { number, state, action, doubt, .. } = case;
        // The node knows whether it still has the transfer, and pays a reference only once.
        let is_transfer = matches!(action, Action::Deposit(_) | Action::Withdraw(_));
        if is_transfer && state == "done" && !doubt.is_empty() {
            return Ok(());
        }
        let message = format!("{subject}: duplicate of action {number}, which is {state}");
        Err(DeskError::Conflict(message))
    }

    /// The latest action with this subject that was not declined and did not fail.
    pub(crate) fn by_subject(&self, subject: &str) -> Result<Option<Case>, DeskError> {
        if subject.is_empty() {
            return Ok(None);
        }
        let sql = "SELECT a.action FROM audit a WHERE a.subject = ?1 AND a.subject <> '' AND NOT \
                   EXISTS (SELECT 1 FROM audit b WHERE b.action = a.action AND b.event IN \
                   ('declined', 'failed')) ORDER BY a.action DESC";
        let number = self.connection.query_row(sql, [subject], |row| row.get::<_, i64>(0));
        let number = number.optional().map_err(self.failed())?;
        number.map(|number| self.case(number.cast_unsigned())).transpose()
    }

    /// Appends a row to an action, unless the action has changed since `case` was read. Returns
    /// the action as it is then.
    pub(crate) fn append(
        &mut self,
        case: &Case,
        (event, person): (Event, &str),
        (step, request): (usize, u64),
        text: &str,
    ) -> Result<Case, DeskError> {
        let step = step as u64;
        let entry = Entry { step, request, ..Entry::new((case.number, event, person), text) };
        self.commit(&Batch { after: case.rows, entries: vec![entry] })?;
        self.case(case.number)
    }

    /// Adds rows durably, through the venue's log.
    pub(crate) fn commit(&mut self, batch: &Batch) -> Result<(), DeskError> {
        let is_added = if self.is_dry_run {
            batch.apply(&self.connection).map_err(self.failed())?
        } else {
            self.publish(batch)?
        };
        let action = batch.action();
        let message = || format!("action {action} was already decided, or has just changed");
        is_added.then_some(()).ok_or_else(|| DeskError::Conflict(message()))
    }

    /// At most `count` rows after the one with the number `after`, with their numbers.
    pub(crate) fn entries(&self, after: u64, count: usize) -> Result<Vec<(u64, Entry)>, DeskError> {
        let query = || {
            let sql = "SELECT * FROM audit WHERE entry > ?1 ORDER BY entry";
            let mut statement = self.connection.prepare(sql)?;
            let rows = statement.query_map([i64::try_from(after).unwrap_or(i64::MAX)], |row| {
                Ok((row.get::<_, i64>("entry")?.cast_unsigned(), Entry::of(row)?))
            })?;
            rows.take(count).collect::<Result<_, _>>()
        };
        query().map_err(self.failed())
    }

    /// The highest request number that was sent.
    pub(crate) fn last_request(&self) -> Result<u64, DeskError> {
        let sql = "SELECT COALESCE(MAX(request), 0) FROM audit WHERE request <> 0";
        self.connection.query_row(sql, [], unsigned).map_err(self.failed())
    }

    /// The actions that were approved and are not done, oldest first.
    pub(crate) fn unfinished(&self) -> Result<Vec<u64>, DeskError> {
        self.numbers(
            "SELECT action FROM audit a WHERE event = 'approved' AND NOT EXISTS (SELECT 1 FROM \
             audit b WHERE b.action = a.action AND b.event IN ('done', 'failed')) ORDER BY entry",
        )
    }

    /// The actions that await four-eyes approval, oldest first.
    pub(crate) fn waiting(&self) -> Result<Vec<u64>, DeskError> {
        self.numbers(
            "SELECT action FROM audit a WHERE event = 'proposed' AND NOT EXISTS (SELECT 1 FROM \
             audit b WHERE b.action = a.action AND b.event IN ('approved', 'declined')) ORDER BY \
             entry",
        )
    }

    /// The latest actions, newest first.
    pub(crate) fn latest(&self, count: u16) -> Result<Vec<u64>, DeskError> {
        self.numbers(&format!(
            "SELECT action FROM audit WHERE event = 'proposed' ORDER BY entry DESC LIMIT {count}"
        ))
    }

    /// The application for which an account was opened.
    pub(crate) fn admitted(&self, account: u32) -> Result<Option<u64>, DeskError> {
        let numbers = self.numbers(&format!(
            "SELECT action FROM audit a WHERE event = 'proposed' AND json_extract(data, \
             '$.action.kind') = 'admit' AND json_extract(data, '$.action.account') = {account} AND \
             EXISTS (SELECT 1 FROM audit b WHERE b.action = a.action AND b.event = 'done')"
        ))?;
        let Some(&number) = numbers.first() else { return Ok(None) };
        match self.case(number)?.action {
            Action::Admit { application, .. } => Ok(Some(application)),
            _ => Ok(None),
        }
    }

    /// Whether `suspend`, and not `reinstate`, is what the node last executed for an account.
    pub(crate) fn is_suspended(&self, account: u32) -> Result<bool, DeskError> {
        Ok(self.suspension(account)?.is_some())
    }

    /// The `suspend` action that is in force for an account, if there is one.
    pub(crate) fn suspension(&self, account: u32) -> Result<Option<Case>, DeskError> {
        let numbers = self.numbers(&format!(
            "SELECT action FROM audit WHERE event = 'carried out' AND action IN (SELECT action \
             FROM audit WHERE event = 'proposed' AND json_extract(data, '$.action.kind') IN \
             ('suspend', 'reinstate') AND json_extract(data, '$.action.account') = {account}) \
             ORDER BY request DESC LIMIT 1"
        ))?;
        let Some(&number) = numbers.first() else { return Ok(None) };
        Ok(Some(self.case(number)?).filter(|case| matches!(case.action, Action::Suspend { .. })))
    }

    /// The subjects of all actions that were not declined and did not fail.
    pub(crate) fn subjects(&self) -> Result<HashSet<String>, DeskError> {
        let query = || {
            let sql = "SELECT a.subject FROM audit a WHERE a.subject <> '' AND NOT EXISTS \
                       (SELECT 1 FROM audit b WHERE b.action = a.action AND b.event IN \
                       ('declined', 'failed'))";
            let mut statement = self.connection.prepare(sql)?;
            let subjects = statement.query_map([], |row| row.get(0))?;
            subjects.collect::<Result<_, _>>()
        };
        query().map_err(self.failed())
    }

    /// The `stop-firm` of a firm, unless a `start-firm` came after it.
    pub(crate) fn stop(&self, firm: &str) -> Result<Option<Case>, DeskError> {
        let sql = "SELECT action FROM audit WHERE event = 'proposed' AND json_extract(data, \
                   '$.action.kind') IN ('stop-firm', 'start-firm') AND upper(json_extract(data, \
                   '$.action.firm')) = upper(?1) ORDER BY time DESC LIMIT 1";
        let last = self.connection.query_row(sql, [firm], |row| row.get::<_, i64>(0));
        let last = last.optional().map_err(self.failed())?;
        let last = last.map(|number| self.case(number.cast_unsigned())).transpose()?;
        Ok(last.filter(|case| matches!(case.action, Action::StopFirm { .. })))
    }

    /// Whether an action after the one with this number has given the account a key.
    pub(crate) fn has_later_key(&self, account: u32, number: u64) -> Result<bool, DeskError> {
        let later = self.numbers(&format!(
            "SELECT action FROM audit a WHERE action > {number} AND event = 'proposed' AND \
             json_extract(data, '$.action.kind') = 'key' AND json_extract(data, '$.action.account') \
             = {account} AND EXISTS (SELECT 1 FROM audit b WHERE b.action = a.action AND b.event = \
             'done')"
        ))?;
        Ok(!later.is_empty())
    }

    /// The accounts that a firm's kill switch suspended by the status in their definitions, except
    /// those whose status the desk has changed again since.
    pub(crate) fn stopped(&self, firm: &str) -> Result<Vec<u32>, DeskError> {
        let done = self.numbers(
            "SELECT action FROM audit WHERE event IN ('done', 'failed') AND action IN (SELECT \
             action FROM audit WHERE event = 'proposed' AND json_extract(data, '$.action.kind') IN \
             ('stop-firm', 'start-firm', 'suspend', 'reinstate')) ORDER BY time",
        )?;
        let mut accounts = BTreeSet::new();
        for number in done {
            let case = self.case(number)?;
            let is_stop = match &case.action {
                Action::StopFirm { firm: stopped } => stopped.eq_ignore_ascii_case(firm),
                _ => false,
            };
            for step in case.steps.iter().filter(|step| step.state == "carried out") {
                let Some(update) = step.definition() else { continue };
                if is_stop && update.status == AccountStatus::Suspended.byte() {
                    accounts.insert(update.account.0);
                } else {
                    accounts.remove(&update.account.0);
                }
            }
        }
        Ok(accounts.into_iter().collect())
    }

    pub(crate) fn numbers(&self, sql: &str) -> Result<Vec<u64>, DeskError> {
        let query = || {
            let mut statement = self.connection.prepare(sql)?;
            let numbers = statement.query_map([], unsigned)?;
            numbers.collect::<Result<Vec<_>, _>>()
        };
        query().map_err(self.failed())
    }

    /// An action.
    ///
    /// # Errors
    /// [`DeskError::Unknown`].
    pub(crate) fn case(&self, number: u64) -> Result<Case, DeskError> {
        let mut case = None;
        let mut count = 0;
        let mut query = || {
            let sql = "SELECT time, event, person, step, request, text, data FROM audit WHERE \
                       action = ?1 ORDER BY entry";
            let mut statement = self.connection.prepare_cached(sql)?;
            let mut rows = statement.query([number.cast_signed()])?;
            while let Some(row) = rows.next()? {
                apply_row(&mut case, number, row)?;
                count += 1;
            }
            Ok(())
        };
        query().map_err(self.failed())?;
        let case = case.map(|case| Case { rows: count, ..case });
        case.ok_or_else(|| DeskError::Unknown(format!("there is no action {number}")))
    }
}

/// The first column, which is the number of an action, a request or an event. A negative one is
/// damage, and any other has a successor.
fn unsigned(row: &Row<'_>) -> Result<u64, rusqlite::Error> {
    let number: i64 = row.get(0)?;
    u64::try_from(number).map_err(|_| rusqlite::Error::IntegralValueOutOfRange(0, number))
}

/// Locks the database's file against a second desk. A missing file is created.
fn lock_database(path: &Path) -> Result<File, DeskError> {
    let opened = File::options().mode(0o600).read(true).append(true).create(true).open(path);
    let file = opened.map_err(|source| DeskError::File { path: path.to_owned(), source })?;
    if file.try_lock().is_err() {
        let why = "another desk uses this database; stop that desk first".to_owned();
        return Err(DeskError::Content { path: path.to_owned(), why });
    }
    Ok(file)
}

fn open_database(path: &Path) -> Result<Connection, DeskError> {
    let unfit = |why: &str| DeskError::Content { path: path.to_owned(), why: why.to_owned() };
    let failed = |source: rusqlite::Error| match source.sqlite_error_code() {
        Some(rusqlite::ErrorCode::DatabaseBusy) => {
            unfit("another program has locked this database; close it, and start again")
        }
        _ => AuditLog::error(path, source),
    };
    let connection = Connection::open(path).map_err(failed)?;
    connection.busy_timeout(BUSY).map_err(failed)?;
    // In this mode a reader never blocks the desk.
    let mode: String = connection
        .pragma_update_and_check(None, "journal_mode", "WAL", |row| row.get(0))
        .map_err(failed)?;
    if mode != "wal" {
        return Err(unfit("SQLite has no WAL mode here; move the file to a local file system"));
    }
    // Commits are durable, because retention and pruning remove the events that the rows are
    // derived from.
    connection.pragma_update(None, "synchronous", "EXTRA").map_err(failed)?;
    connection.execute_batch(SCHEMA).map_err(failed)?;
    Ok(connection)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_desk_cannot_use_the_database() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("desk.db");
        let _first = lock_database(&path).unwrap();
        let error = lock_database(&path).unwrap_err().to_string();
        assert!(error.contains("another desk uses this database"), "{error}");
    }

    #[test]
    fn a_negative_number_is_damage() {
        let connection = Connection::open_in_memory().unwrap();
        assert_eq!(connection.query_row("SELECT 7", [], unsigned).unwrap(), 7);
        let error = connection.query_row("SELECT -1", [], unsigned).unwrap_err().to_string();
        assert!(error.contains("out of range"), "{error}");
    }
}

//! The audit log: every step of every action, in an append-only SQLite table. The state of an
//! action is derived from its rows.

use std::collections::{BTreeSet, HashSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rialto_protocol::types::AccountStatus;
use rialto_runtime::agent::real_time;
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension as _, params};

use crate::action::Action;
use crate::case::{Case, Event, Proposal, apply_row};
use crate::error::DeskError;
use crate::execute::DESK;
use crate::onboarding::subject;
use crate::refusals::Refusals;
use crate::restore::LogEnd;

/// `event` is one of the names of [`Event`]. `step` counts the commands of an action from 1.
/// `request` is the command's request number in the node's logs. `log_ends` has a [`LogEnd`] for
/// each action that a restore can undo or falsify.
const SCHEMA: &str = "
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
CREATE TABLE IF NOT EXISTS log_ends (
    action INTEGER PRIMARY KEY,
    cursor TEXT NOT NULL,
    time INTEGER NOT NULL
) STRICT;
";

/// The number in the column `action` of rows that belong to no action.
const NO_ACTION: u64 = 0;
/// The most bytes in the text of a refused request.
const DENIED_TEXT_MAX: usize = 500;
/// How long to wait for another program that writes the database.
const BUSY: Duration = Duration::from_secs(5);

/// The open database.
#[derive(Debug)]
pub(crate) struct AuditLog {
    connection: Connection,
    path: PathBuf,
    refusals: Refusals,
    /// Locked, so that only one desk at a time executes actions.
    _lock: File,
}

impl AuditLog {
    pub(crate) fn open(path: &Path) -> Result<Self, DeskError> {
        let failed = |source| DeskError::File { path: path.to_owned(), source };
        let mut options = File::options();
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let lock = options.read(true).append(true).create(true).open(path).map_err(failed)?;
        if lock.try_lock().is_err() {
            let why = "another desk uses this database; stop that desk first".to_owned();
            return Err(DeskError::Content { path: path.to_owned(), why });
        }
        let open = || {
            let connection = Connection::open(path)?;
            connection.busy_timeout(BUSY)?;
            // In this mode a reader never blocks the desk.
            let mode: String =
                connection
                    .pragma_update_and_check(None, "journal_mode", "WAL", |row| row.get(0))?;
            // Each row is durable before its command is sent.
            connection.pragma_update(None, "synchronous", "EXTRA")?;
            connection.execute_batch(SCHEMA)?;
            Ok((connection, mode))
        };
        let unfit = |why: &str| DeskError::Content { path: path.to_owned(), why: why.to_owned() };
        let (connection, mode) =
            open().map_err(|source: rusqlite::Error| match source.sqlite_error_code() {
                Some(rusqlite::ErrorCode::DatabaseBusy) => {
                    unfit("another program has locked this database; close it, and start again")
                }
                _ => Self::error(path, source),
            })?;
        if mode != "wal" {
            return Err(unfit("SQLite has no WAL mode here; move the file to a local file system"));
        }
        let refusals = Refusals::new(Instant::now());
        let audit_log = Self { connection, path: path.to_owned(), refusals, _lock: lock };
        audit_log.checkpoint();
        Ok(audit_log)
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
            self.append((NO_ACTION, Event::Denied, &name), (0, 0), &text)?;
        }
        self.checkpoint();
        Ok(())
    }

    /// Records that a staff member read the personal data of an application.
    pub(crate) fn record_read(&mut self, name: &str, application: u64) -> Result<(), DeskError> {
        self.append((NO_ACTION, Event::Read, name), (0, 0), &subject(application))
    }

    /// Records a refused request, or only counts it if the caller has had too many.
    pub(crate) fn record_denied(&mut self, name: &str, text: &str) -> Result<(), DeskError> {
        if !self.refusals.count(name) {
            return Ok(());
        }
        let text = &text[..text.floor_char_boundary(DENIED_TEXT_MAX)];
        self.append((NO_ACTION, Event::Denied, name), (0, 0), text)
    }

    fn error(path: &Path, source: rusqlite::Error) -> DeskError {
        DeskError::Journal { path: path.to_owned(), source }
    }

    fn failed(&self) -> impl Fn(rusqlite::Error) -> DeskError + use<> {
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
        (person, reason): (&str, &str),
        needs_approval: bool,
        log_end: Option<LogEnd>,
    ) -> Result<u64, DeskError> {
        let subject = proposal.action.subject();
        self.check_unique(&subject)?;
        let sql = "SELECT COALESCE(MAX(action), 0) + 1 FROM audit";
        let number = self.connection.query_row(sql, [], |row| row.get::<_, i64>(0));
        let number = number.map_err(self.failed())?.cast_unsigned();
        let data = serde_json::to_string(proposal).expect("strings and numbers serialise");
        let transaction = self.connection.unchecked_transaction().map_err(self.failed())?;
        self.insert((number, Event::Proposed, person), (0, 0), (&subject, reason, &data))?;
        self.keep_log_end(number, log_end)?;
        if !needs_approval {
            self.insert((number, Event::Approved, person), (0, 0), ("", "", ""))?;
        }
        transaction.commit().map_err(self.failed())?;
        self.checkpoint();
        Ok(number)
    }

    /// Keeps the end of the command log that an action depends on, if it is known.
    pub(crate) fn keep_log_end(&self, action: u64, end: Option<LogEnd>) -> Result<(), DeskError> {
        let Some(LogEnd { cursor, time }) = end else { return Ok(()) };
        let values = params![action.cast_signed(), cursor.to_string(), time.cast_signed()];
        let sql = "INSERT OR REPLACE INTO log_ends VALUES (?1, ?2, ?3)";
        self.connection.execute(sql, values).map(drop).map_err(self.failed())
    }

    /// The log ends of the actions that may have an effect and are not in doubt, oldest action
    /// first. An action that lacks one, as those of earlier releases do, gets `current`.
    pub(crate) fn log_ends(&self, current: LogEnd) -> Result<Vec<(u64, LogEnd)>, DeskError> {
        let query = || {
            self.connection.execute(
                "INSERT OR IGNORE INTO log_ends SELECT action, ?1, ?2 FROM audit WHERE event = \
                 'carried out' OR (event = 'proposed' AND json_extract(data, '$.action.kind') IN \
                 ('bust', 'correct'))",
                params![current.cursor.to_string(), current.time.cast_signed()],
            )?;
            let mut statement = self.connection.prepare(
                "SELECT action, cursor, time FROM log_ends e WHERE NOT EXISTS (SELECT 1 FROM audit \
                 a WHERE a.action = e.action AND (a.event IN ('declined', 'in doubt') OR (a.event \
                 = 'failed' AND NOT EXISTS (SELECT 1 FROM audit b WHERE b.action = e.action AND \
                 b.event = 'carried out')))) ORDER BY action",
            )?;
            let ends = statement.query_map([], |row| {
                let cursor = row.get::<_, String>(1)?.parse();
                let cursor = cursor.map_err(|why: &str| FromSqlError::Other(why.into()))?;
                let time = row.get::<_, i64>(2)?.cast_unsigned();
                Ok((row.get::<_, i64>(0)?.cast_unsigned(), LogEnd { cursor, time }))
            })?;
            ends.collect::<Result<_, _>>()
        };
        query().map_err(self.failed())
    }

    /// Records that a restore may have lost these actions.
    pub(crate) fn doubt(&mut self, actions: &[u64], warning: &str) -> Result<(), DeskError> {
        let transaction = self.connection.unchecked_transaction().map_err(self.failed())?;
        for &action in actions {
            self.insert((action, Event::InDoubt, DESK), (0, 0), ("", warning, ""))?;
        }
        transaction.commit().map_err(self.failed())?;
        self.checkpoint();
        Ok(())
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

    /// Appends a row to an action.
    pub(crate) fn append(
        &mut self,
        (action, event, person): (u64, Event, &str),
        (step, request): (usize, u64),
        text: &str,
    ) -> Result<(), DeskError> {
        self.insert((action, event, person), (step, request), ("", text, ""))?;
        self.checkpoint();
        Ok(())
    }

    fn insert(
        &self,
        (action, event, person): (u64, Event, &str),
        (step, request): (usize, u64),
        (subject, text, data): (&str, &str, &str),
    ) -> Result<(), DeskError> {
        let sql = "INSERT INTO audit (time, action, event, person, step, request, subject, text, \
                   data) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)";
        let time = real_time().0.cast_signed();
        let step = i64::try_from(step).unwrap_or(i64::MAX);
        let values = params![
            time,
            action.cast_signed(),
            event.name(),
            person,
            step,
            request.cast_signed(),
            subject,
            text,
            data
        ];
        self.connection.execute(sql, values).map(drop).map_err(|source| match source {
            rusqlite::Error::SqliteFailure(error, _)
                if error.code == rusqlite::ErrorCode::ConstraintViolation =>
            {
                DeskError::Conflict(format!("action {action} was already decided"))
            }
            source => Self::error(&self.path, source),
        })
    }

    /// The highest request number that was sent.
    pub(crate) fn last_request(&self) -> Result<u64, DeskError> {
        let sql = "SELECT COALESCE(MAX(request), 0) FROM audit WHERE request <> 0";
        let last = self.connection.query_row(sql, [], |row| row.get::<_, i64>(0));
        last.map(i64::cast_unsigned).map_err(self.failed())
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

    /// That `suspend`, if so.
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

    /// Whether `stop-firm`, and not `start-firm`, is what was last approved for a firm.
    pub(crate) fn is_stopped(&self, firm: &str) -> Result<bool, DeskError> {
        let sql = "SELECT json_extract(data, '$.action.kind') = 'stop-firm' FROM audit WHERE event \
                   = 'proposed' AND json_extract(data, '$.action.kind') IN ('stop-firm', \
                   'start-firm') AND upper(json_extract(data, '$.action.firm')) = upper(?1) ORDER \
                   BY entry DESC LIMIT 1";
        let last = self.connection.query_row(sql, [firm], |row| row.get(0));
        Ok(last.optional().map_err(self.failed())?.unwrap_or(false))
    }

    /// The accounts that a firm's kill switch suspended by the status in their definitions, except
    /// those whose status the desk has changed again since.
    pub(crate) fn stopped(&self, firm: &str) -> Result<Vec<u32>, DeskError> {
        let done = self.numbers(
            "SELECT action FROM audit WHERE event IN ('done', 'failed') AND action IN (SELECT \
             action FROM audit WHERE event = 'proposed' AND json_extract(data, '$.action.kind') IN \
             ('stop-firm', 'start-firm', 'suspend', 'reinstate')) ORDER BY entry",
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

    fn numbers(&self, sql: &str) -> Result<Vec<u64>, DeskError> {
        let query = || {
            let mut statement = self.connection.prepare(sql)?;
            let numbers = statement.query_map([], |row| row.get::<_, i64>(0))?;
            numbers.map(|number| number.map(i64::cast_unsigned)).collect::<Result<Vec<_>, _>>()
        };
        query().map_err(self.failed())
    }

    /// An action.
    ///
    /// # Errors
    /// [`DeskError::Unknown`].
    pub(crate) fn case(&self, number: u64) -> Result<Case, DeskError> {
        let mut case = None;
        let mut query = || {
            let sql = "SELECT time, event, person, step, request, text, data FROM audit WHERE \
                       action = ?1 ORDER BY entry";
            let mut statement = self.connection.prepare_cached(sql)?;
            let mut rows = statement.query([number.cast_signed()])?;
            while let Some(row) = rows.next()? {
                apply_row(&mut case, number, row)?;
            }
            Ok(())
        };
        query().map_err(self.failed())?;
        case.ok_or_else(|| DeskError::Unknown(format!("there is no action {number}")))
    }
}

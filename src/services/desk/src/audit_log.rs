//! The audit log: every step of every action, in an append-only SQLite table. The state of an
//! action is derived from its rows.

use std::collections::HashSet;
use std::fs::File;
use std::path::{Path, PathBuf};

use rialto_runtime::agent::real_time;
use rusqlite::{Connection, OptionalExtension as _, params};

use crate::action::Action;
use crate::case::{Case, Event, Proposal, Step, apply_row};
use crate::error::DeskError;

/// `event` is one of the names of [`Event`]. `step` counts the commands of an action from 1.
/// `request` is the command's request number in the node's logs.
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

/// The open database.
#[derive(Debug)]
pub(crate) struct AuditLog {
    connection: Connection,
    path: PathBuf,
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
            // Write-ahead: each row is durable before its command is sent.
            connection.pragma_update(None, "synchronous", "EXTRA")?;
            connection.execute_batch(SCHEMA)?;
            Ok(connection)
        };
        let connection = open().map_err(|source| Self::error(path, source))?;
        Ok(Self { connection, path: path.to_owned(), _lock: lock })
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
        person: &str,
        reason: &str,
    ) -> Result<u64, DeskError> {
        let subject = proposal.action.subject();
        self.check_unique(&subject)?;
        let sql = "SELECT COALESCE(MAX(action), 0) + 1 FROM audit";
        let number = self.connection.query_row(sql, [], |row| row.get::<_, i64>(0));
        let number = number.map_err(self.failed())?.cast_unsigned();
        let data = serde_json::to_string(proposal).expect("strings and numbers serialise");
        let transaction = self.connection.unchecked_transaction().map_err(self.failed())?;
        self.insert((number, Event::Proposed, person), (0, 0), (&subject, reason, &data))?;
        if !proposal.action.needs_approval() {
            self.insert((number, Event::Approved, person), (0, 0), ("", "", ""))?;
        }
        transaction.commit().map_err(self.failed())?;
        Ok(number)
    }

    /// Checks that no other action has this subject.
    ///
    /// # Errors
    /// [`DeskError::Conflict`].
    pub(crate) fn check_unique(&self, subject: &str) -> Result<(), DeskError> {
        let Some(Case { number, state, .. }) = self.by_subject(subject)? else { return Ok(()) };
        let message = format!("{subject}: duplicate of action {number}, which is {state}");
        Err(DeskError::Conflict(message))
    }

    /// The action with this subject that was not declined and did not fail.
    pub(crate) fn by_subject(&self, subject: &str) -> Result<Option<Case>, DeskError> {
        if subject.is_empty() {
            return Ok(None);
        }
        let sql = "SELECT a.action FROM audit a WHERE a.subject = ?1 AND a.subject <> '' AND NOT \
                   EXISTS (SELECT 1 FROM audit b WHERE b.action = a.action AND b.event IN \
                   ('declined', 'failed'))";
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
        self.insert((action, event, person), (step, request), ("", text, ""))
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

    /// The accounts that a firm's kill switch suspended, except those that were suspended
    /// individually since.
    pub(crate) fn stopped(&self, firm: &str) -> Result<Vec<u32>, DeskError> {
        let done = self.numbers(
            "SELECT action FROM audit WHERE event IN ('done', 'failed') AND action IN (SELECT \
             action FROM audit WHERE event = 'proposed' AND json_extract(data, '$.action.kind') IN \
             ('stop-firm', 'suspend')) ORDER BY entry",
        )?;
        let mut accounts = Vec::new();
        for number in done {
            let case = self.case(number)?;
            match &case.action {
                Action::StopFirm { firm: stopped } if stopped.eq_ignore_ascii_case(firm) => {
                    let own = case.steps.iter().filter(|step| step.state == "carried out");
                    accounts.extend(own.filter_map(Step::account));
                }
                Action::Suspend { account } => accounts.retain(|stopped| stopped != account),
                _ => {}
            }
        }
        accounts.sort_unstable();
        accounts.dedup();
        Ok(accounts)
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

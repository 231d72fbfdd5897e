//! Errors of the reporter and of queries.
//!
//! Each message names the file or database, the problem and the remedy.

use std::io;
use std::path::{Path, PathBuf};

use postgres::error::SqlState;
use rialto_event_store::{StoreError, WalkError};
use rialto_protocol::types::Date;

use crate::{Location, LocationError, SealError};

/// Why events cannot be stored, or a query cannot be answered.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReportError {
    /// Erased data is still in the files of a SQLite database.
    #[error(
        "{0}: the data is erased, but stays in the files while another program has a transaction \
         open: end that, and erase again"
    )]
    NotOverwritten(Location),
    /// A log cannot be read.
    #[error(transparent)]
    Log(#[from] WalkError),
    /// An event is damaged or contradicts those before it.
    #[error("{}: event {sequence}: {what}; check the log with rialto log verify", path.display())]
    Event {
        /// The event log.
        path: PathBuf,
        /// The event.
        sequence: u64,
        /// A description of the problem.
        what: String,
    },
    /// The log is still empty.
    #[error("{}: the log is empty; start a node that writes to it", path.display())]
    EmptyLog {
        /// The log.
        path: PathBuf,
    },
    /// The log is not the one that the database was filled from.
    #[error(
        "{}: not the log that {database} was filled from; nothing was written. Keep the database: \
         after a restore it shows the trades that were lost, and it has the applicants. Then give \
         this exchange a database of its own", path.display()
    )]
    OtherLog {
        /// The log.
        path: PathBuf,
        /// The database.
        database: Location,
    },
    /// The log ends before the last event in the database.
    #[error(
        "{}: ends before event {sequence}, up to which {database} is filled; nothing was written. \
         If this node is still catching up, wait; else its log was restored or is of another \
         exchange: keep the database, and name a new one",
        path.display()
    )]
    ShortLog {
        /// The log.
        path: PathBuf,
        /// The last event in the database.
        sequence: u64,
        /// The database.
        database: Location,
    },
    /// The node removed records of a log that the database needs.
    #[error(
        "{}: begins with record {first}, but {database} needs those from {needed} on; \
         nothing was written. Name the archive of rialto archive eod with --archive, or read the \
         log of another node of the exchange, or a copy, that has them", path.display()
    )]
    Hole {
        /// The log.
        path: PathBuf,
        /// The first record in the log.
        first: u64,
        /// The first record that is needed.
        needed: u64,
        /// The database.
        database: Location,
    },
    /// An archive cannot be read.
    #[error("{}: {what}; rialto archive verify checks it", path.display())]
    Archive {
        /// The archive of a day, or its manifest.
        path: PathBuf,
        /// A description of the problem.
        what: String,
    },
    /// No database is named.
    #[error("no database: name it with --database, or set RIALTO_DATABASE")]
    NoDatabaseNamed,
    /// The command line has the password of a database.
    #[error(
        "--database has a password, which other users of this host can read: put the URL into \
         RIALTO_DATABASE, or the password into PGPASSWORD"
    )]
    PasswordInArguments,
    /// The address of a database is invalid.
    #[error(transparent)]
    Location(#[from] LocationError),
    /// There is no database.
    #[error("{0}: no database here; rialto report run makes it")]
    NoDatabase(Location),
    /// This user cannot tell whether there is a database.
    #[error("{database}: {source}; check the path, or run this as root or as the database's owner")]
    Unreachable {
        /// The database.
        database: Location,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The export of a date would be empty, although there was trading on it.
    #[error("{0}, and no session of that date has any: export --date {date}", date = .0.date)]
    InnerDate(crate::LongDay),
    /// The database has tables of another program.
    #[error(
        "{0}: holds something else than a reporter's tables; nothing was written: give it \
         another place"
    )]
    NotOurs(Location),
    /// A later version of this program made the schema.
    #[error(
        "{database}: its schema is version {found}, and this program knows none after {known}; \
         use the program that made it, or a later one"
    )]
    NewerSchema {
        /// The database.
        database: Location,
        /// The schema's version.
        found: i64,
        /// The newest that this program knows.
        known: i64,
    },
    /// An earlier version of this program made the schema, and queries do not change it.
    #[error(
        "{database}: its schema is version {found}, older than this program's; rialto report run \
         brings it to version {known}"
    )]
    OlderSchema {
        /// The database.
        database: Location,
        /// The schema's version.
        found: i64,
        /// The version that queries need.
        known: i64,
    },
    /// Another reporter writes into the database.
    #[error(
        "{0}: another reporter writes into it; one is enough: stop the other, or give this one a \
         database of its own"
    )]
    AnotherWriter(Location),
    /// No ended day to reconcile.
    #[error(
        "{database}: no such trading day has ended here; rialto report run brings it, and market \
         day-end ends it"
    )]
    NoDay {
        /// The database.
        database: Location,
    },
    /// An export would lack events of its dates.
    #[error(
        "{database}: the export could be incomplete, because {why}. Repeat it later or for earlier \
         dates, or add --partial for what is there, marked as partial"
    )]
    Incomplete {
        /// The database.
        database: Location,
        /// The reason.
        why: String,
    },
    /// A search for alerts has no session to search.
    #[error(
        "{0}: has no session of these dates yet, so nothing was searched; see rialto report status"
    )]
    NothingToSearch(Location),
    /// The events of an order have a gap.
    #[error(
        "{database}: order {order}: {what}; gaps in all: {gaps}. Nothing was exported; rialto \
         report reconcile compares the day with the log"
    )]
    BrokenChain {
        /// The database.
        database: Location,
        /// The first order with a gap.
        order: u64,
        /// A description of the problem.
        what: String,
        /// The number of gaps, of all orders.
        gaps: u64,
    },
    /// A report needs rows that were removed from the database, or omitted.
    #[error(
        "{database}: this report needs the {table} of {date}, which were removed or omitted; load \
         them from the archive or its copies, with --to for only some days or --logs for the open \
         day too: rialto report load --archive ARCHIVE --from {date}{firm} --database NEW"
    )]
    #[non_exhaustive]
    DayRemoved {
        /// The database.
        database: Location,
        /// The date of the first such day, YYYY-MM-DD.
        date: String,
        /// The date of the last such day.
        last: String,
        /// A table that lacks it, or `rows` for all.
        table: String,
        /// The option that names the firm, if one is enough.
        firm: String,
    },
    /// A report is about dates after those that were loaded.
    #[error(
        "{database}: was loaded only up to {last}; end the report there with --to, or load a new \
         database, with this one's --firm and --from if it had them: rialto report load \
         --archive ARCHIVE --logs LOGS --from {from} --database NEW"
    )]
    #[non_exhaustive]
    NotLoaded {
        /// The database.
        database: Location,
        /// Its last date.
        last: Date,
        /// The first date of the report.
        from: Date,
    },
    /// The archive lacks a day.
    #[error(
        "{}: lacks {what}; name the directory with the copies of all days, or try again in a \
         moment if that day has just ended",
        path.display()
    )]
    NotArchived {
        /// The archive.
        path: PathBuf,
        /// The missing part.
        what: String,
    },
    /// An old day stays in the database, because it has no sound copy.
    #[error(
        "{}: {what}; move a damaged copy away, and copy the day there, as rialto backup --days does",
        path.display()
    )]
    NoCopy {
        /// The place of the copy.
        path: PathBuf,
        /// A description of the problem.
        what: String,
    },
    /// Days are loaded only into an empty database.
    #[error("{0}: has events already; nothing was written: name a new database")]
    NotEmpty(Location),
    /// A load has failed, or still runs.
    #[error(
        "{0}: its load has not finished; if it failed, repeat rialto report load with a new one"
    )]
    LoadUnfinished(Location),
    /// A chosen firm does not exist.
    #[error("no firm has the code {0:?}, so no orders are stored for it; see the market file")]
    NoFirm(String),
    /// A table has a row that no reporter writes, or lacks one that others need.
    #[error("{0}: its table {1} was changed; rialto report load makes a new database")]
    Changed(Location, &'static str),
    /// The commands cannot be replayed.
    #[error("{}: cannot be replayed: {what}", path.display())]
    Engine {
        /// The command log.
        path: PathBuf,
        /// Description of the problem.
        what: String,
    },
    /// There is no key for personal data.
    #[error(
        "no key for personal data: name its file with --key, or set RIALTO_PEOPLE_KEY to the key"
    )]
    NoKey,
    /// There is no such applicant.
    #[error("no applicant has number {applicant}; rialto report people list shows the numbers")]
    NoApplicant {
        /// The number.
        applicant: u64,
    },
    /// The applicant cannot be approved.
    #[error("the personal data of applicant {applicant} was erased; a new application is needed")]
    Erased {
        /// The number.
        applicant: u64,
    },
    /// A key is invalid, or sealed data cannot be opened.
    #[error(transparent)]
    Seal(#[from] SealError),
    /// There is no such order.
    #[error("no order has number {number}; rialto report orders shows the numbers")]
    NoOrder {
        /// The number.
        number: u64,
    },
    /// The query does not have this filter.
    #[error("{option} does not belong to this question; leave it out")]
    NoSuchFilter {
        /// The option of the command line.
        option: &'static str,
    },
    /// An answer cannot be written.
    #[error("cannot write the answer: {0}")]
    Output(io::Error),
    /// SQLite returned an error.
    #[error("{database}: {}", sqlite_text(source))]
    Sqlite {
        /// The database.
        database: Location,
        /// Why.
        source: rusqlite::Error,
    },
    /// PostgreSQL returned an error or cannot be reached.
    #[error("{database}: {}", postgres_text(source))]
    Postgres {
        /// The database.
        database: Location,
        /// Why.
        source: Box<postgres::Error>,
    },
    /// A system call failed.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The action that failed, in words that follow "cannot".
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
}

impl From<StoreError> for ReportError {
    fn from(error: StoreError) -> Self {
        Self::Log(error.into())
    }
}

impl ReportError {
    /// Whether the same call may succeed later, so that the reporter should wait and repeat it.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        use rusqlite::ErrorCode;
        match self {
            Self::EmptyLog { .. } | Self::ShortLog { .. } => true,
            // A node creates its logs when it starts.
            Self::Log(WalkError::Store(StoreError::Io { source, .. })) => {
                source.kind() == io::ErrorKind::NotFound
            }
            Self::Sqlite { source, .. } => matches!(
                source.sqlite_error_code(),
                Some(
                    ErrorCode::DiskFull
                        | ErrorCode::DatabaseBusy
                        | ErrorCode::DatabaseLocked
                        | ErrorCode::ReadOnly
                        | ErrorCode::CannotOpen
                )
            ),
            // Without a code the error is of the connection, not of the server.
            Self::Postgres { source, .. } => source.code().is_none_or(|code| {
                let class = code.code().get(..2).unwrap_or_default();
                // The classes of connections, resources, interventions of operators, rollbacks,
                // states of objects and system errors; and a server that is read-only.
                ["08", "53", "57", "40", "55", "58"].contains(&class)
                    || *code == SqlState::READ_ONLY_SQL_TRANSACTION
            }),
            _ => false,
        }
    }

    /// The same error for a user who may have named an `archive`, and is not to be asked for it.
    #[must_use]
    pub fn given(self, archive: Option<&Path>) -> Self {
        match (self, archive) {
            (Self::Hole { path, first, needed, .. }, Some(archive)) => {
                let log = path.display();
                let what =
                    format!("the day with record {needed}, and {log} begins with record {first}");
                Self::NotArchived { path: archive.to_owned(), what }
            }
            (error, _) => error,
        }
    }

    /// Returns a function for `map_err`, for an error of SQLite about `database`.
    pub(crate) fn sqlite(database: &Location) -> impl Fn(rusqlite::Error) -> Self + use<> {
        let database = database.clone();
        move |source| Self::Sqlite { database: database.clone(), source }
    }

    /// Returns a function for `map_err`, for an error of PostgreSQL about `database`.
    pub(crate) fn postgres(database: &Location) -> impl Fn(postgres::Error) -> Self + use<> {
        let database = database.clone();
        move |source| Self::Postgres { database: database.clone(), source: Box::new(source) }
    }

    /// Returns a function for `map_err`, for a failed `action` on the file at `path`.
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { action, path: path.to_owned(), source }
    }
}

/// The error, followed by its remedy if there is one.
fn sqlite_text(error: &rusqlite::Error) -> String {
    use rusqlite::{ErrorCode, ffi};
    // SQLite's own text speaks of an attempt to write, also to a program that only reads.
    let code = error.sqlite_error().map(|error| error.extended_code.get());
    if code == Some(ffi::SQLITE_READONLY_DIRECTORY) {
        return "no reporter has the database open, and this program may not create its \
                write-ahead log; wait until the reporter has started, or read a copy in a \
                writable directory"
            .to_owned();
    }
    let remedy = match error.sqlite_error_code() {
        Some(ErrorCode::DiskFull) => "make room: nothing is lost, and the reporter continues",
        Some(ErrorCode::ReadOnly) => {
            "it is read-only: check its owner, its permissions and the mount"
        }
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            "another program has locked it: wait for that program, or end its transaction"
        }
        Some(ErrorCode::CannotOpen) => "check the path and its permissions",
        Some(ErrorCode::DatabaseCorrupt) => {
            "it is damaged: restore a copy, or move it away, and rialto report run makes a new one"
        }
        Some(ErrorCode::NotADatabase) => "the file is no SQLite database; nothing was written",
        Some(ErrorCode::SystemIoFailure) => "the disk failed; see the kernel's log",
        _ => return error.to_string(),
    };
    format!("{error}; {remedy}")
}

/// The message of the server, followed by its remedy if there is one.
fn postgres_text(error: &postgres::Error) -> String {
    let Some(database) = error.as_db_error() else {
        let cause = std::error::Error::source(error).map(|cause| format!(": {cause}"));
        let cause = cause.unwrap_or_default();
        let remedy = if cause.contains("certificate") {
            "the server's certificate needs its host in subjectAltName, basicConstraints CA:FALSE, \
             and itself or its authority in the file of sslrootcert"
        } else {
            "check that the server runs, and its address"
        };
        return format!("{error}{cause}; {remedy}");
    };
    let remedy = match *database.code() {
        SqlState::INVALID_PASSWORD | SqlState::INVALID_AUTHORIZATION_SPECIFICATION => {
            "; check the user and the password"
        }
        SqlState::DISK_FULL => "; make room: nothing is lost, and the reporter continues",
        SqlState::READ_ONLY_SQL_TRANSACTION => "; the server is read-only: connect to the primary",
        SqlState::INSUFFICIENT_PRIVILEGE => "; the user needs the right to create tables there",
        SqlState::UNDEFINED_DATABASE => "; create it first: createdb",
        _ => "",
    };
    format!("{}{remedy}", database.message())
}

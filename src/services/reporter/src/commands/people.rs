//! `rialto report people`: commands for the exchange's staff who decide about applicants.

use std::env;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use rialto_reports::{Decision, OpenKey, People, ReportError};
use rialto_runtime::sys::disk::file::sync_output;
use serde_json::Value as Json;

use super::database::Database;
use super::output::{Format, Output, write_value};
use super::{now, say};

/// Applicants for accounts.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Make a pair of keys for personal data. Prints the public key.
    Key {
        /// New file for the secret key, readable by the owner alone.
        file: PathBuf,
    },
    /// List applicants, with the last decision about each.
    List {
        #[command(flatten)]
        database: Database,
        /// Format of the answer.
        #[arg(long, value_enum, default_value_t)]
        format: Format,
    },
    /// List who has read or erased personal data with these commands, or tried to.
    Accesses {
        #[command(flatten)]
        database: Database,
        /// Format of the answer.
        #[arg(long, value_enum, default_value_t)]
        format: Format,
    },
    /// Print the personal data of an applicant. The access is recorded.
    Show {
        /// The applicant's number.
        applicant: u64,
        #[command(flatten)]
        database: Database,
        #[arg(long, value_name = "FILE", help = KEY_FILE)]
        key: Option<PathBuf>,
    },
    /// Record a decision about an applicant.
    Decide {
        /// The applicant's number.
        applicant: u64,
        /// The decision in a word: approved, refused, suspended.
        decision: String,
        #[command(flatten)]
        database: Database,
        /// Who decides.
        #[arg(long)]
        by: String,
        /// Why.
        #[arg(long, default_value = "")]
        reason: String,
        /// The account of the applicant from now on.
        #[arg(long, default_value_t = 0, hide_default_value = true)]
        account: u32,
    },
    /// Erase the personal data of an applicant for good. The decisions remain.
    Erase {
        /// The applicant's number.
        applicant: u64,
        #[command(flatten)]
        database: Database,
    },
}

/// The help of `--key`.
const KEY_FILE: &str =
    "File with the secret key [default: RIALTO_PEOPLE_KEY in the environment is the key]";
/// The environment variable with the secret key.
const KEY_VARIABLE: &str = "RIALTO_PEOPLE_KEY";

pub(crate) fn run(command: &Command) -> Result<(), ReportError> {
    // Before root becomes the owner of the database.
    let user = user();
    match command {
        Command::Key { file } => make_key(file),
        Command::List { database, format } => {
            let mut out = Output::new(*format);
            let columns = open(database)?.list(&mut |row| out.row(row))?;
            out.finish(&columns)
        }
        Command::Accesses { database, format } => {
            let mut out = Output::new(*format);
            let columns = open(database)?.accesses(&mut |row| out.row(row))?;
            out.finish(&columns)
        }
        Command::Show { applicant, database, key } => {
            let key = read_key(key.as_deref())?;
            let mut people = open(database)?;
            let personal = people.personal(*applicant, &key);
            // Nothing is shown unless its trace is stored.
            let action = if matches!(personal, Ok(Some(_))) { "read" } else { "read refused" };
            people.record_access(*applicant, (action, &user), now())?;
            if let Some(personal) = personal? {
                return write_value(&Json::Object(personal), true);
            }
            say("the personal data of this applicant was erased");
            Ok(())
        }
        Command::Decide { applicant, decision, database, by, reason, account } => {
            let mut people = open(database)?;
            if decision == "approved" && people.is_erased(*applicant)? {
                return Err(ReportError::Erased { applicant: *applicant });
            }
            let decision = Decision { decision, account: *account, decided_by: by, reason };
            people.decide(*applicant, &decision, now())
        }
        Command::Erase { applicant, database } => {
            let mut people = open(database)?;
            people.erase(*applicant)?;
            people.record_access(*applicant, ("erased", &user), now())
        }
    }
}

/// The user id of this process, with the login name that its environment gives.
fn user() -> String {
    let id = rialto_runtime::sys::owner::user();
    format!("uid {id} {}", rialto_runtime::sys::process::operator().escape_debug())
}

fn make_key(path: &Path) -> Result<(), ReportError> {
    let key = OpenKey::generate();
    let file = File::options().write(true).create_new(true).mode(0o600).open(path);
    let written = file.and_then(|mut file| {
        writeln!(file, "{}", key.reveal())?;
        sync_output(path)
    });
    let failed = |source| ReportError::Io { action: "write", path: path.to_owned(), source };
    written.map_err(failed)?;
    write_value(&key.seal_key(), true)
}

fn read_key(path: Option<&Path>) -> Result<OpenKey, ReportError> {
    let text = match path {
        Some(path) => rialto_text::file::read(path).map_err(|source| ReportError::Io {
            action: "read",
            path: path.to_owned(),
            source,
        })?,
        None => env::var(KEY_VARIABLE).map_err(|_| ReportError::NoKey)?,
    };
    Ok(text.parse::<OpenKey>()?)
}

fn open(database: &Database) -> Result<People, ReportError> {
    let database = &database.location()?;
    super::become_owner_of(database);
    People::open(database)
}

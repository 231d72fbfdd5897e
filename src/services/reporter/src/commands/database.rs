//! The option `--database`. Other users of a host can read command lines, so a URL with a password
//! must come from the environment.

use std::env;

use rialto_config::venue::without_password;
use rialto_reports::{Location, ReportError};

const VARIABLE: &str = "RIALTO_DATABASE";

/// The database of a command.
#[derive(Debug, clap::Args)]
pub(crate) struct Database {
    /// The path of a SQLite file, or `postgres://USER@HOST/DATABASE` [default: the variable
    /// `RIALTO_DATABASE`, which may also have a password].
    #[arg(id = "database", long = "database", value_name = "DATABASE")]
    given: Option<String>,
}

impl Database {
    /// Whether the command line names it.
    pub(super) const fn is_given(&self) -> bool {
        self.given.is_some()
    }

    /// The location from the command line, or else from the environment.
    pub(super) fn location(&self) -> Result<Location, ReportError> {
        self.location_or(None)
    }

    /// As [`Database::location`], with the location in a configuration as the last choice.
    pub(super) fn location_or(&self, configured: Option<&str>) -> Result<Location, ReportError> {
        if self.given.as_deref().and_then(without_password).is_some() {
            return Err(ReportError::PasswordInArguments);
        }
        let named = self.given.clone().or_else(|| env::var(VARIABLE).ok());
        Ok(named.as_deref().or(configured).ok_or(ReportError::NoDatabaseNamed)?.parse()?)
    }
}

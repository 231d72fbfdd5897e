//! How a program connects to a live venue: its choices, and the credentials file.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use std::{env, fs, io};

use rialto_protocol::wire::itch::PRICE_DECIMALS;
use serde_json::Value;

use crate::failover::SEARCH_TIME_MAX;
use crate::{ClientError, Credentials};

/// The choices of [`Venue::connect_with`](crate::Venue::connect_with) and
/// [`DropCopy::connect`](crate::DropCopy::connect).
#[derive(Clone, Debug)]
#[must_use]
pub struct Settings {
    credentials: Option<PathBuf>,
    user: Option<String>,
    pub(crate) has_feed: bool,
    pub(crate) patience: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self { credentials: None, user: None, has_feed: true, patience: SEARCH_TIME_MAX }
    }
}

impl Settings {
    /// The credentials file, in place of the one in `RIALTO_CREDENTIALS`.
    pub fn credentials(self, file: impl Into<PathBuf>) -> Self {
        Self { credentials: Some(file.into()), ..self }
    }

    /// Another port of the file than its `ouch.user`.
    pub fn user(self, port: &str) -> Self {
        Self { user: Some(port.to_owned()), ..self }
    }

    /// Trades without the feed, as on a network without multicast. Asking for a book is then an
    /// error.
    pub fn without_feed(self) -> Self {
        Self { has_feed: false, ..self }
    }

    /// How long an outage may last before it is an error; 30 seconds by default.
    pub fn patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }
}

/// The JSON file of `rialto sandbox --credentials`.
#[derive(Debug)]
pub(crate) struct CredentialsFile(Value);

impl CredentialsFile {
    pub(crate) fn read(settings: &Settings) -> Result<Self, ClientError> {
        let named = || env::var_os("RIALTO_CREDENTIALS").map(PathBuf::from);
        let Some(path) = settings.credentials.clone().or_else(named) else {
            let source = io::Error::other("set RIALTO_CREDENTIALS to the file of --credentials");
            return Err(ClientError::Io { action: "find the venue", source });
        };
        let bytes =
            fs::read(&path).map_err(|why| unreadable(&format!("{}: {why}", path.display())))?;
        let text = rialto_text::file::decode(&bytes).map_err(|why| unreadable(&why))?;
        serde_json::from_str(&text).map(Self).map_err(|why| unreadable(&why))
    }

    pub(crate) fn get<T: FromStr>(&self, table: &str, key: &str) -> Result<T, ClientError> {
        let text = match &self.0[table][key] {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        };
        let value = text.and_then(|text| text.parse().ok());
        value.ok_or_else(|| unreadable(&format!("{table}.{key} is missing or invalid")))
    }

    pub(crate) fn login(&self, settings: &Settings) -> Result<Credentials, ClientError> {
        let user = settings.user.clone().map_or_else(|| self.get("ouch", "user"), Ok)?;
        let secret: String = self.get("secrets", &user)?;
        Credentials::new(&user, &secret)
            .ok_or_else(|| unreadable(&"the user or its secret is too long"))
    }

    pub(crate) fn feed_decimals(&self) -> Result<u8, ClientError> {
        if self.0["feed"]["price_decimals"].is_null() {
            return Ok(PRICE_DECIMALS);
        }
        self.get("feed", "price_decimals")
    }
}

fn unreadable(why: &dyn ToString) -> ClientError {
    ClientError::Io {
        action: "read the credentials file",
        source: io::Error::other(why.to_string()),
    }
}

//! The location of a database: a file or a server.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use std::{env, fmt};

use clap::builder::{TypedValueParser, ValueParser, ValueParserFactory};
use clap::error::ErrorKind;
use clap::{Arg, Command};
use rialto_config::venue::ServerUrl;

/// For each host of an address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a server's host may leave TCP segments and keepalives unanswered.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The location of a reporter's database.
#[derive(Clone)]
pub enum Location {
    /// The file of a SQLite database.
    File(PathBuf),
    /// A PostgreSQL server.
    Server(Box<Server>),
}

/// How to connect to a PostgreSQL server. The password is never displayed.
#[derive(Clone, Debug)]
pub struct Server {
    /// The hosts, the login and the other settings that the driver knows.
    pub config: postgres::Config,
    /// The file of `sslrootcert`: the only certificates to trust. Without it, the system's.
    pub root_certificate: Option<PathBuf>,
}

/// The text is no valid address of a PostgreSQL server.
#[derive(Debug, thiserror::Error)]
#[error("{0}; write postgres://USER@HOST/DATABASE, or the path of a SQLite file")]
pub struct LocationError(Box<dyn std::error::Error + Send + Sync>);

impl FromStr for Location {
    type Err = LocationError;

    fn from_str(text: &str) -> Result<Self, LocationError> {
        let Some(url) = ServerUrl::parse(text).map_err(|why| LocationError(why.into()))? else {
            return Ok(Self::File(text.into()));
        };
        let config = url.for_driver.parse::<postgres::Config>();
        let mut config = config.map_err(|error| LocationError(error.into()))?;
        // As libpq does, so that no command line needs the password.
        if config.get_password().is_none()
            && let Ok(password) = env::var("PGPASSWORD")
        {
            config.password(password);
        }
        Ok(Self::Server(Box::new(Server { config, root_certificate: url.root_certificate })))
    }
}

/// Parses an argument. Unlike clap's own parser, it does not repeat an invalid one.
#[derive(Clone)]
struct QuietParser;

impl TypedValueParser for QuietParser {
    type Value = Location;

    fn parse_ref(
        &self,
        command: &Command,
        _: Option<&Arg>,
        value: &OsStr,
    ) -> Result<Location, clap::Error> {
        let parsed = value.to_str().map_or_else(|| Ok(Location::File(value.into())), str::parse);
        parsed.map_err(|why| {
            command.clone().error(ErrorKind::ValueValidation, format!("invalid database: {why}"))
        })
    }
}

impl ValueParserFactory for Location {
    type Parser = ValueParser;

    fn value_parser() -> ValueParser {
        ValueParser::new(QuietParser)
    }
}

impl Location {
    /// This location with time limits, unless its address has its own: somebody waits for each
    /// request, so a server that is gone must be noticed within seconds.
    pub(crate) fn for_short_requests(&self) -> Self {
        let Self::Server(server) = self else { return self.clone() };
        let mut server = server.clone();
        let config = &mut server.config;
        if config.get_connect_timeout().is_none() {
            config.connect_timeout(CONNECT_TIMEOUT);
        }
        if config.get_tcp_user_timeout().is_none() {
            config.tcp_user_timeout(SILENCE_MAX).keepalives_idle(SILENCE_MAX);
            config.keepalives_interval(Duration::from_secs(1));
        }
        Self::Server(server)
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Server(server) => {
                let config = &server.config;
                write!(f, "postgres://")?;
                for (at, host) in config.get_hosts().iter().enumerate() {
                    f.write_str(if at == 0 { "" } else { "," })?;
                    match host {
                        postgres::config::Host::Tcp(host) => write!(f, "{host}")?,
                        postgres::config::Host::Unix(path) => write!(f, "{}", path.display())?,
                    }
                    if let Some(port) = config.get_ports().get(at) {
                        write!(f, ":{port}")?;
                    }
                }
                write!(f, "/{}", config.get_dbname().or(config.get_user()).unwrap_or_default())
            }
        }
    }
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_argument_is_not_repeated() {
        let command =
            Command::new("x").arg(Arg::new("database").value_parser(clap::value_parser!(Location)));
        let error = command
            .try_get_matches_from(["x", "postgres://me:hunter2@db:port/"])
            .unwrap_err()
            .to_string();
        assert!(error.contains("a port") && !error.contains("hunter2"), "{error}");
    }

    #[test]
    fn the_root_certificate_stays_apart_from_the_options_that_the_server_gets() {
        let url = "postgres://me@db/reports?options=-cjit%3Doff&sslrootcert=/etc/root.pem";
        let location = url.parse::<Location>().unwrap().for_short_requests();
        let Location::Server(server) = location else { panic!("a server") };
        assert_eq!(server.root_certificate, Some("/etc/root.pem".into()));
        assert_eq!(server.config.get_options(), Some("-cjit=off"));
    }

    #[test]
    fn a_server_is_shown_without_its_password() {
        let location: Location = "postgres://me:secret@db.example:5433/reports".parse().unwrap();
        assert_eq!(location.to_string(), "postgres://db.example:5433/reports");
        assert_eq!(format!("{location:?}"), "postgres://db.example:5433/reports");
        let pair: Location = "postgres://me:secret@a,b:5433/people".parse().unwrap();
        assert_eq!(pair.to_string(), "postgres://a:5432,b:5433/people");
        let wrong = "postgres://db.example:port/".parse::<Location>().unwrap_err().to_string();
        assert!(wrong.contains("write postgres://USER@HOST/DATABASE"), "{wrong}");
        let file: Location = "a/b.db".parse().unwrap();
        assert!(matches!(file, Location::File(path) if path.ends_with("b.db")));
    }
}

//! The location of a database: a file or a server.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// For each host of an address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a server's host may leave TCP segments and keepalives unanswered.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The location of a reporter's database.
#[derive(Clone)]
pub enum Location {
    /// The file of a SQLite database.
    File(PathBuf),
    /// A PostgreSQL server with its login. The password is never displayed.
    Server(Box<postgres::Config>),
}

/// The text is no valid address of a PostgreSQL server.
#[derive(Debug, thiserror::Error)]
#[error("{0}; write postgres://USER@HOST/DATABASE, or the path of a SQLite file")]
pub struct LocationError(postgres::Error);

impl FromStr for Location {
    type Err = LocationError;

    fn from_str(text: &str) -> Result<Self, LocationError> {
        if text.starts_with("postgres://") || text.starts_with("postgresql://") {
            Ok(Self::Server(Box::new(text.parse().map_err(LocationError)?)))
        } else {
            Ok(Self::File(text.into()))
        }
    }
}

impl Location {
    /// This location with time limits, unless its address has its own: somebody waits for each
    /// request, so a server that is gone must be noticed within seconds.
    pub(crate) fn for_short_requests(&self) -> Self {
        let Self::Server(config) = self else { return self.clone() };
        let mut config = config.clone();
        if config.get_connect_timeout().is_none() {
            config.connect_timeout(CONNECT_TIMEOUT);
        }
        if config.get_tcp_user_timeout().is_none() {
            config.tcp_user_timeout(SILENCE_MAX).keepalives_idle(SILENCE_MAX);
            config.keepalives_interval(Duration::from_secs(1));
        }
        Self::Server(config)
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Server(config) => {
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

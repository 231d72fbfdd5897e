//! The location of a database: a file or a server.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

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

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Server(config) => {
                write!(f, "postgres://")?;
                match config.get_hosts().first() {
                    Some(postgres::config::Host::Tcp(host)) => write!(f, "{host}")?,
                    Some(postgres::config::Host::Unix(path)) => write!(f, "{}", path.display())?,
                    None => {}
                }
                if let Some(port) = config.get_ports().first() {
                    write!(f, ":{port}")?;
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
        let wrong = "postgres://db.example:port/".parse::<Location>().unwrap_err().to_string();
        assert!(wrong.contains("write postgres://USER@HOST/DATABASE"), "{wrong}");
        let file: Location = "a/b.db".parse().unwrap();
        assert!(matches!(file, Location::File(path) if path.ends_with("b.db")));
    }
}

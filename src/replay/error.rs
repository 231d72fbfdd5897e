//! Why a replay failed.

use std::fmt::Display;
use std::io;
use std::path::Path;

use rialto_admin::CliError;
use rialto_client::ClientError;
use rialto_lab::network::LabError;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// A cause and its remedy.
    #[error("{0}")]
    Text(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Process(#[from] LabError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Error {
    pub(crate) fn in_file(path: &Path, cause: impl Display) -> Self {
        Self::Text(format!("{}: {cause}", path.display()))
    }
}

impl From<String> for Error {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<Error> for CliError {
    fn from(error: Error) -> Self {
        Self::Io(io::Error::other(error))
    }
}

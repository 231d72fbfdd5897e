//! Why a local venue or one of its clients failed.

use std::fmt::Display;
use std::io;
use std::path::Path;

use rialto_admin::AdminError;
use rialto_client::ClientError;

use crate::children::ProcessError;

/// A result with an [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A failure, with a text for the user.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A cause and its remedy.
    #[error("{0}")]
    Text(String),
    /// A port's secret cannot be read.
    #[error(transparent)]
    Secret(#[from] AdminError),
    /// A session failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// A process failed.
    #[error(transparent)]
    Process(#[from] ProcessError),
    /// An error of the operating system.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Error {
    /// An error that names a file.
    pub fn in_file(path: &Path, cause: impl Display) -> Self {
        Self::Text(format!("{}: {cause}", path.display()))
    }
}

impl From<String> for Error {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

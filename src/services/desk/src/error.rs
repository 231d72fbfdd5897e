//! Errors, in words for the staff.

use std::io;
use std::path::PathBuf;

use axum::http::StatusCode;
use rialto_admin::CliError;
use rialto_reporter::ReportError;

/// Why the desk does not do what it was asked.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DeskError {
    /// The request is wrong, whoever sends it.
    #[error("{0}")]
    Invalid(String),
    /// The request names something that does not exist.
    #[error("{0}")]
    Unknown(String),
    /// The person may not do this.
    #[error("{0}")]
    Forbidden(String),
    /// The action is not possible in its present state.
    #[error("{0}")]
    Conflict(String),
    /// The request has no secret, or one that nobody on the staff has.
    #[error("nobody on the staff has this secret; `rialto desk person` adds people")]
    Stranger,
    /// The desk was started without what this needs.
    #[error("the desk was started without {0}")]
    Without(&'static str),
    /// The node, its logs or its configuration.
    #[error(transparent)]
    Node(#[from] CliError),
    /// The database of applicants.
    #[error(transparent)]
    People(#[from] ReportError),
    /// The database of actions.
    #[error("{}: {source}", path.display())]
    Journal {
        /// The database.
        path: PathBuf,
        /// What is wrong.
        source: rusqlite::Error,
    },
    /// A file.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        source: io::Error,
    },
    /// The contents of a file.
    #[error("{}: {why}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        why: String,
    },
    /// The desk did not answer a command, or refused it.
    #[error("{0}")]
    Desk(String),
    /// The operating system.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl DeskError {
    /// The status of an answer with this error.
    pub(crate) const fn status(&self) -> StatusCode {
        match self {
            Self::Invalid(_) => StatusCode::BAD_REQUEST,
            Self::Unknown(_) | Self::People(ReportError::NoApplicant { .. }) => {
                StatusCode::NOT_FOUND
            }
            Self::Forbidden(_) => StatusCode::FORBIDDEN,
            Self::Conflict(_) => StatusCode::CONFLICT,
            Self::Stranger => StatusCode::UNAUTHORIZED,
            Self::Node(_) => StatusCode::UNPROCESSABLE_ENTITY,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

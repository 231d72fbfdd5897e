//! The desk's errors and their HTTP status codes.

use std::io;
use std::path::PathBuf;

use axum::http::StatusCode;
use rialto_admin::AdminError;
use rialto_control_plane::registry::RegistryError;
use rialto_reports::ReportError;

/// Why a request or a command of the desk failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DeskError {
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The request names something that does not exist.
    #[error("{0}")]
    Unknown(String),
    /// The staff member is not authorised for the request.
    #[error("{0}")]
    Forbidden(String),
    /// The action is not possible in its current state.
    #[error("{0}")]
    Conflict(String),
    /// Authentication failed: the secret is missing or unknown.
    #[error("authentication failed: no staff member has this secret; see `rialto desk person`")]
    Unauthenticated,
    /// The desk was started without a setting that the request needs.
    #[error("the desk was started without {0}")]
    Without(&'static str),
    /// The node's logs are not current, for this reason.
    #[error(
        "nothing was done, because {0}: repeat the command when the node is back, or at the desk \
         on the leader's host"
    )]
    Stalled(String),
    /// This host's node does not lead, so its desk only follows.
    #[error(
        "nothing was done, because this host does not lead: repeat the command, without --desk, so \
         that it reaches the leader's desk"
    )]
    Follows,
    /// The database of applications does not answer, for this reason.
    #[error("onboarding is unavailable until the database of applications is back: {0}")]
    Away(String),
    /// The venue's registry cannot be read or written.
    #[error(transparent)]
    Registry(#[from] RegistryError),
    /// The node, its logs or its configuration.
    #[error(transparent)]
    Node(#[from] AdminError),
    /// The database of applicants.
    #[error(transparent)]
    People(#[from] ReportError),
    /// The database of the audit log.
    #[error("{}: {source}", path.display())]
    Journal {
        /// The database.
        path: PathBuf,
        /// The cause.
        source: rusqlite::Error,
    },
    /// A file cannot be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The contents of a file are invalid.
    #[error("{}: {why}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The cause.
        why: String,
    },
    /// The desk's server did not respond, or rejected the request.
    #[error("{0}")]
    Desk(String),
    /// The operating system.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl DeskError {
    /// The HTTP status of a response with this error.
    pub(crate) const fn status(&self) -> StatusCode {
        match self {
            Self::Invalid(_) => StatusCode::BAD_REQUEST,
            Self::Unknown(_) | Self::People(ReportError::NoApplicant { .. }) => {
                StatusCode::NOT_FOUND
            }
            Self::Forbidden(_) => StatusCode::FORBIDDEN,
            Self::Conflict(_) => StatusCode::CONFLICT,
            Self::Unauthenticated => StatusCode::UNAUTHORIZED,
            Self::Node(_) => StatusCode::UNPROCESSABLE_ENTITY,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

//! Errors of operators' commands, each with its remedy.

use std::io;

use rialto_config::ConfigError;
use serde::{Deserialize, Serialize};

/// Why a command or a request failed. Only after [`Error::Unanswered`] may it have had an effect.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The node of this host does not run.
    #[error("the node of this host does not run: start it, or run the command on another host")]
    Down,
    /// The configuration is not a venue's.
    #[error(
        "this node is no venue: its configuration lacks the table [venue], which `rialto init`, \
         `join` and `migrate` write"
    )]
    NoVenue,
    /// An election takes too long.
    #[error(
        "this host hears no leader, so nothing was sent: `rialto cluster status` shows whether a \
         quorum is missing"
    )]
    NoLeader,
    /// This host's logs do not catch up.
    #[error(
        "this host's logs lag behind the leader's, so nothing was sent: wait until `rialto cluster \
         status` shows no lag, or run the command on another host"
    )]
    Lags,
    /// The leader takes no login.
    #[error(
        "cannot log in at the leader, so nothing was sent: {0}. See `rialto cluster status` and \
         `rialto doctor`"
    )]
    NoLogin(Box<Self>),
    /// A host's request handler cannot be reached.
    #[error("cannot reach the node of host {host}, so nothing was sent: {source}")]
    Unreachable {
        /// The host.
        host: u32,
        /// The cause.
        source: io::Error,
    },
    /// The node of this host has not taken the request.
    #[error(
        "no node is running there, or it is starting or hangs, so nothing was done: see `rialto \
         doctor`"
    )]
    NotTaken,
    /// The node has taken the request, and has not answered.
    #[error("{UNANSWERED}")]
    Unanswered,
    /// The node has refused the request.
    #[error(transparent)]
    Refused(Refusal),
    /// The connection to an administrative port.
    #[error(transparent)]
    Client(#[from] rialto_client::ClientError),
    /// The registry or a grant.
    #[error(transparent)]
    Registry(#[from] crate::registry::RegistryError),
    /// The configuration or the cluster key.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The operating system.
    #[error(transparent)]
    Io(#[from] io::Error),
}

pub(crate) const UNANSWERED: &str = "the node has not answered, but may have carried out the \
                                     request: see `rialto cluster status`";

/// Why a node has not carried out a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Refusal {
    /// The cause, for programs.
    pub cause: Cause,
    /// Cause and remedy, for people.
    pub text: String,
}

/// The causes of a [`Refusal`] that a program acts on. Their names cross the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Cause {
    /// Only the leader can do that.
    NotLeader,
    /// The host is not in the cluster.
    NotMember,
    /// The node is stopping.
    Stopping,
    /// The outcome is not known. Clients get [`Error::Unanswered`].
    Unanswered,
    /// Any other, also one of a later release.
    #[serde(other)]
    Other,
}

impl Refusal {
    /// A refusal with this cause.
    pub fn new(cause: Cause, text: impl std::fmt::Display) -> Self {
        Self { cause, text: text.to_string() }
    }

    /// A refusal that only a person can act on.
    pub fn other(text: impl std::fmt::Display) -> Self {
        Self::new(Cause::Other, text)
    }
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        Self::other(error)
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        if refusal.cause == Cause::Unanswered { Self::Unanswered } else { Self::Refused(refusal) }
    }
}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Io(error) => error,
            Error::NotTaken | Error::Unanswered => Self::new(io::ErrorKind::TimedOut, error),
            Error::Unreachable { .. } => Self::new(io::ErrorKind::NotConnected, error),
            error => Self::other(error),
        }
    }
}

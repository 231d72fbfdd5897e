//! Errors of the load generator.

use std::io;
use std::time::Duration;

use rialto_client::ClientError;
use rialto_protocol::wire::ouch::OuchError;

/// Why a session has ended, or could not begin.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The connection or the login has failed.
    #[error(transparent)]
    Session(#[from] ClientError),
    /// The exchange has ended its day.
    #[error("the exchange ended the session")]
    EndOfSession,
    /// Nothing has arrived in this time.
    #[error("the exchange has not answered within {0:?}")]
    Silent(Duration),
    /// An answer is not OUCH.
    #[error("the exchange sent {0}")]
    Ouch(#[from] OuchError),
    /// The flow cannot go on after this answer.
    #[error("{0}")]
    Answer(String),
    /// A socket has failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

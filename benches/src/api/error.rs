//! Errors of the API benchmark.

use std::io;

use rialto::client::ClientError;
use tokio_tungstenite::tungstenite;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("cannot run wrk: {0}; install it with apt-get install wrk")]
    NoWrk(io::Error),
    #[error("wrk failed: {0}")]
    Wrk(String),
    #[error("unexpected response: {0}")]
    Response(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("WebSocket error: {0}")]
    WebSocket(#[from] Box<tungstenite::Error>),
    #[error(transparent)]
    Io(#[from] io::Error),
}

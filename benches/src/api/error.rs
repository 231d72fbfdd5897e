//! Errors of the API benchmark.

use std::io;

use tokio_tungstenite::tungstenite;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("cannot run wrk: {0}; install it with apt-get install wrk")]
    NoWrk(io::Error),
    #[error("wrk failed: {0}")]
    Wrk(String),
    #[error("WebSocket error: {0}")]
    WebSocket(#[from] Box<tungstenite::Error>),
    #[error(transparent)]
    Machine(#[from] procfs::ProcError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

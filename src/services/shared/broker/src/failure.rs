//! The fatal errors of a gateway, worded for its operator.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use rialto_config::ConfigError;
use rialto_market_data::views::ViewError;
use rialto_protocol::types::PortName;
use rialto_runtime::logging::UnknownFormat;

/// An error that stops a gateway.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    View(#[from] ViewError),
    #[error(transparent)]
    Log(#[from] UnknownFormat),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("cannot listen on {address}: {source}")]
    Listen { address: SocketAddr, source: io::Error },
    #[error("{}: {why}", path.display())]
    File { path: PathBuf, why: String },
    #[error("{}: no secret for port {port}", path.display())]
    NoSecret { path: PathBuf, port: PortName },
    #[error("{0}")]
    Other(String),
}

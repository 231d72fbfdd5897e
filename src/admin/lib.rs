//! Administration of a running node, for `rialto market` and `rialto desk`, and the units of the
//! market as text.
#![warn(clippy::print_stderr)]

mod error;
pub mod market;
pub mod units;

use std::path::Path;

pub use error::AdminError;
use error::quiet_end;
use rialto_config::secrets::PortSecrets;
use rialto_protocol::types::{PortName, PortSecret};

/// Reads the secret of a port from a file that `rialto run --secrets` wrote.
///
/// # Errors
/// The file cannot be read, or has no secret for the port.
pub fn secret_in(path: &Path, port: &str) -> Result<String, AdminError> {
    let secrets = PortSecrets::read(path)?;
    let secret = PortName::new(port).and_then(|name| secrets.get(name));
    let no_secret = || AdminError::NoSecret { port: port.to_owned(), path: path.to_owned() };
    secret.map(PortSecret::reveal).ok_or_else(no_secret)
}

//! Another FIX acceptor, which `--peer` names.

use std::io;
use std::path::Path;
use std::process::{Child, Stdio};

use rialto_harness::{Port, tied};
use rialto_local::scratch::{Scratch, temp_dir_on_disk};

use super::client::Client;
use crate::harness::scratch;

/// A running acceptor. It is killed when this is dropped.
pub(super) struct Peer {
    child: Child,
    port: Port,
    _folder: Scratch,
}

impl Peer {
    /// Starts `program` with a TCP port, a directory for its messages, and the brokers' `CompID`s.
    pub(super) fn start(program: &Path, brokers: impl Iterator<Item = String>) -> io::Result<Self> {
        let named = |error| io::Error::other(format!("--peer {}: {error}", program.display()));
        let program = program.canonicalize().map_err(named)?;
        let folder = scratch(temp_dir_on_disk(), "peer");
        let folder = folder.map_err(|error| io::Error::other(error.to_string()))?;
        let port = Port::claim();
        let mut command = tied(&program);
        command.arg(port.address.port().to_string()).arg(folder.path()).args(brokers);
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).spawn()?;
        Ok(Self { child, port, _folder: folder })
    }

    pub(super) fn process(&self) -> u32 {
        self.child.id()
    }

    pub(super) fn log_on(&self, broker: &str) -> io::Result<Client> {
        Client::log_on_at(self.port.address, broker, "unused")
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        let _ended_already = self.child.kill().and_then(|()| self.child.wait());
    }
}

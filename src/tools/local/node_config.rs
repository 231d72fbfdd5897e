//! Writes the `node.toml` of every node that a tool or a test starts, or the settings that
//! `rialto init` gets for it: a base, and changes to it in TOML.
#![expect(clippy::missing_panics_doc, reason = "the TOML is the program's own, never a user's")]

use std::net::{SocketAddr, SocketAddrV4};
use std::path::Path;
use std::{fs, io};

use rialto_config::venue::merge;
use toml::Table;

/// The configuration of a node.
#[derive(Clone, Debug, Default)]
pub struct NodeConfig(pub Table);

/// A path as a TOML string.
pub fn quoted(path: &Path) -> toml::Value {
    path.to_string_lossy().as_ref().into()
}

impl NodeConfig {
    /// Node 1 without a venue. It has no host checks, because its machine is not meant to be tuned
    /// for an exchange.
    pub fn new(logs: &Path, control: &Path) -> Self {
        Self::default()
            .with("node = { id = 1, name = 'test', host_checks = 'off' }")
            .with(&format!("logs.directory = {}", quoted(logs)))
            .with(&format!("control.directory = {}", quoted(control)))
    }

    /// A small node on the DPDK port of `hwconfig/lab.sh`, at 10.9.0.1:9001, with `logs` and
    /// `control` in `directory`.
    pub fn in_lab(directory: &Path) -> Self {
        Self::new(&directory.join("logs"), &directory.join("control")).segments(4).with(
            "order_entry = { backend = 'dpdk', listen = '10.9.0.1:9001', allow = ['10.9.0.0/24'] }
             feed.group = '239.9.9.9:9100'
             snapshots.every_commands = 0
             capacity = { orders = 1024, ports = 16, accounts = 16, instruments = 16 }",
        )
    }

    /// Reads a file that a tool or a test has written.
    pub fn read(path: &Path) -> Self {
        Self::default().with(&fs::read_to_string(path).expect("the node has its file"))
    }

    /// Adds or replaces the keys in `changes`.
    #[must_use]
    #[track_caller]
    pub fn with(mut self, changes: &str) -> Self {
        merge(&mut self.0, changes.parse().expect("the changes are TOML"));
        self
    }

    /// Sets the size of the segments of both logs.
    #[must_use]
    pub fn segments(self, mib: u32) -> Self {
        self.with(&format!("logs = {{ command_segment_mib = {mib}, event_segment_mib = {mib} }}"))
    }

    /// Serves over kernel sockets on the loopback interface.
    #[must_use]
    pub fn on_loopback(self, listen: SocketAddr, admin: SocketAddr, feed: SocketAddrV4) -> Self {
        self.with(&format!(
            "order_entry = {{ backend = 'kernel', listen = '{listen}', allow = ['127.0.0.0/8'] }}
             feed = {{ group = '{feed}', source = '127.0.0.1' }}
             admin.listen = '{admin}'"
        ))
    }

    /// Writes the file.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        fs::write(path, self.0.to_string())
    }

    /// The `directory` of a section.
    pub fn directory(&self, section: &str) -> &Path {
        Path::new(self.0[section]["directory"].as_str().expect("a path is a string"))
    }
}

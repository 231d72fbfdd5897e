//! Writes `node.toml`: a base with the keys that every node needs, and changes to it in TOML.

use std::net::{SocketAddr, SocketAddrV4};
use std::path::Path;
use std::{fs, io};

use rialto_config::venue::merge;
use toml::Table;

/// The configuration of a node.
#[derive(Clone, Debug)]
pub struct NodeConfig(pub Table);

impl NodeConfig {
    /// Node 1, without host checks and without services.
    pub fn new(logs: &Path, control: &Path) -> Self {
        Self(Table::new())
            .with("node = { id = 1, name = 'test', host_checks = 'off' }")
            .with(&format!("logs.directory = '{}'", logs.display()))
            .with(&format!("control.directory = '{}'", control.display()))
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

    /// Reads a file. Panics if it is missing or not TOML.
    pub fn read(path: &Path) -> Self {
        Self(fs::read_to_string(path).unwrap().parse().unwrap())
    }

    /// Adds or replaces the keys in `changes`. Panics if that is not TOML.
    #[must_use]
    #[track_caller]
    pub fn with(mut self, changes: &str) -> Self {
        merge(&mut self.0, changes.parse().unwrap());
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
    pub fn write(&self, path: &Path) -> io::Result<()> {
        fs::write(path, self.0.to_string())
    }

    /// The `directory` of a section.
    pub(crate) fn directory(&self, section: &str) -> &Path {
        Path::new(self.0[section]["directory"].as_str().unwrap())
    }
}

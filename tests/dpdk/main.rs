//! DPDK ports, our network stack and whole nodes in the private network of `hwconfig/lab.sh`.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

#[cfg(feature = "dpdk")]
mod lab;
#[cfg(feature = "dpdk")]
mod memif;
#[cfg(feature = "dpdk")]
mod node;
#[cfg(feature = "dpdk")]
mod port;
mod selftest;
#[cfg(feature = "dpdk")]
mod stack;
mod unprivileged;

use std::fs;
use std::path::Path;

use tempfile::TempDir;

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/lab.sh");
const MARKET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/market-small.toml");
/// The keys of `[order_entry]` for a node on the DPDK port of the lab.
#[cfg(feature = "dpdk")]
const OVER_DPDK: &str = "backend = \"dpdk\"\nlisten = \"10.9.0.1:7001\"\n";

/// A new directory in `parent` with `market.toml` and `node.toml`, whose paths are relative to it.
/// The configuration ends with `[order_entry]`, which `more` continues.
fn node_directory(parent: impl AsRef<Path>, feed: &str, more: &str) -> TempDir {
    let directory = tempfile::tempdir_in(parent).unwrap();
    let config = format!(
        "node = {{ id = 1, name = \"node\", host_checks = \"off\" }}\n\
         logs = {{ directory = \"logs\", command_segment_mib = 4, event_segment_mib = 4 }}\n\
         control = {{ directory = \"control\" }}\n\
         [feed]\ngroup = \"239.9.9.9:9100\"\n{feed}\n\
         [order_entry]\nallow = [\"10.9.0.0/16\"]\n{more}"
    );
    fs::write(directory.path().join("node.toml"), config).unwrap();
    fs::copy(MARKET, directory.path().join("market.toml")).unwrap();
    directory
}

//! DPDK ports, our network stack and whole nodes in the private network of `hwconfig/lab.sh`.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

#[cfg(feature = "dpdk")]
mod cluster;
mod drill;
#[cfg(feature = "dpdk")]
mod lab;
#[cfg(feature = "dpdk")]
mod loss;
#[cfg(feature = "dpdk")]
mod memif;
#[cfg(feature = "dpdk")]
mod network;
#[cfg(feature = "dpdk")]
mod node;
#[cfg(feature = "dpdk")]
mod port;
mod selftest;
#[cfg(feature = "dpdk")]
mod stack;
#[cfg(feature = "dpdk")]
mod switch;
mod unprivileged;

use std::fs;
use std::path::Path;

use rialto_harness::{NodeConfig, Scratch};

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/lab.sh");
const MARKET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/market-small.toml");

/// Writes `market.toml` and `node.toml`, for a node in the lab with these changes in TOML. Its
/// paths are relative to the directory.
fn with_node_files(directory: Scratch, changes: &str) -> Scratch {
    NodeConfig::in_lab(Path::new("")).with(changes).write(&directory.join("node.toml")).unwrap();
    fs::copy(MARKET, directory.join("market.toml")).unwrap();
    directory
}

//! `rialto demo-clients`: all brokers and the subscriber of a demo over memif, as one process with
//! a DPDK port of its own.
//!
//! The demo steers it by lines on standard input, and it answers on standard output:
//!
//! | input | what it does | then it prints |
//! |---|---|---|
//! | | logs in, and catches up with the feed | `ready` |
//! | `go` | trades, and prints its figures each second | `traded` |
//! | `stop` | ends the trading early | |
//! | `park` | reads the rest of the feed, stops polling, and writes its books | `parked` |
//! | the end of the input | exits, which closes its port | |
//!
//! When one end of memif closes, the driver of the other unmaps the shared memory, even under a
//! thread that is reading it. So the node is stopped only after `parked`, and this process ends
//! only after the node.

#[cfg(feature = "dpdk")]
mod process;

use std::io;
use std::net::SocketAddrV4;
use std::path::PathBuf;

/// Arguments of `rialto demo-clients`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The DPDK device that leads to the node.
    #[arg(long)]
    device: String,
    /// The core to spin on. Without it, the loop sleeps while it has no work.
    #[arg(long)]
    core: Option<usize>,
    /// The node's server for lost messages of the feed.
    #[arg(long)]
    recover: SocketAddrV4,
    /// Discard the N-th datagram with messages, and request nothing.
    #[arg(long, value_name = "N")]
    drop: Option<u64>,
    /// Write the subscriber's order books to this file at the end.
    #[arg(long)]
    books_out: PathBuf,
    #[command(flatten)]
    trading: super::broker::Trading,
}

pub(super) const STOP: &str = "stop";
pub(super) const PARK: &str = "park";
pub(super) const TRADED: &str = "traded";
pub(super) const PARKED: &str = "parked";
/// A line with the subscriber's figures begins with this.
pub(super) const FEED_PREFIX: &str = "feed ";

/// Runs the brokers and the subscriber until standard input ends.
///
/// # Errors
/// The port, a session or a file has failed.
pub fn run(args: &Args) -> io::Result<()> {
    cfg_select! {
        feature = "dpdk" => process::run(args).map_err(io::Error::other),
        _ => Err(io::Error::other(format!("{}: this build has no DPDK", args.device))),
    }
}

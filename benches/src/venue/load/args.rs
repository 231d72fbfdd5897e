//! The command line of `rialto bench load`.

use std::path::PathBuf;

use crate::harness::{Common, report_file};
use crate::venue::options::{Transport, VenueOptions};

/// The rates that are held if the command line names no load.
const USUAL_RATES: [u64; 2] = [1_000, 43_000];

/// Arguments of `rialto bench load`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench load --rates 5,1000,43000,215000 --plot load.svg\n  \
    rialto bench load --one-in-flight --highest --backend kernel,memif --spin\n  \
    rialto bench load --rates 43000 --backend dpdk --transport aeron")]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line")]
pub(crate) struct Args {
    /// Hold these rates of requests a second, one after the other [default: 1000,43000, unless
    /// another load is named].
    #[arg(long, value_name = "RATES", value_delimiter = ',')]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    rates: Vec<u64>,
    /// Send one order at a time, in turns with an echo on the same port.
    #[arg(long)]
    pub(super) one_in_flight: bool,
    /// Measure the full load, and search the highest rate at which OUCH, FIX and
    /// REST all keep up.
    #[arg(long)]
    pub(super) highest: bool,
    /// Send each request in a packet of its own at a random time, as many independent brokers do.
    #[arg(long)]
    pub(super) singles: bool,
    /// Let the node spin, also where `rialto init` lets it sleep.
    #[arg(long)]
    pub(super) spin: bool,
    /// This many of the eight OUCH sessions belong to the firm of the API.
    #[arg(long, value_name = "N", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=8))]
    pub(super) api_sessions: u32,
    /// After the loads, time the first FIX logon of a port that has traded over OUCH.
    #[arg(long)]
    pub(super) first_logon: bool,
    /// How long each load is held.
    #[arg(long, value_name = "N", default_value_t = 60)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The network stacks of OUCH and the feed. Each gets a new venue.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "kernel")]
    pub(super) backend: Vec<Backend>,
    /// Run three hosts, with this transport between them.
    #[arg(long, value_enum)]
    pub(super) transport: Option<Transport>,
    /// Write a plot of the latencies to this SVG file.
    #[arg(long, value_name = "FILE", value_parser = report_file)]
    pub(super) plot: Option<PathBuf>,
    #[command(flatten)]
    pub(super) venue: VenueOptions,
    #[command(flatten)]
    pub(crate) options: Common,
}

/// The network of OUCH, the feed and the echo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Backend {
    /// Kernel sockets.
    Kernel,
    /// DPDK on a veth pair, with kernel sockets at the brokers' end.
    Dpdk,
    /// DPDK at both ends of shared memory: no kernel, but also no card, bus or wire.
    Memif,
}

impl Args {
    pub(super) fn rates(&self) -> &[u64] {
        let has_load = !self.rates.is_empty() || self.one_in_flight || self.highest;
        if has_load { &self.rates } else { &USUAL_RATES }
    }

    pub(super) fn seconds(&self) -> u64 {
        self.options.at_most(self.seconds, 2)
    }
}

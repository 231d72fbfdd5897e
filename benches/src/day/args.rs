//! The command line of `rialto bench day`, in groups of options that belong together.

use std::path::PathBuf;

use clap::builder::ArgPredicate;
use rialto_local::scratch::temp_dir_on_disk;

use crate::commit::setup::Transport;
use crate::harness::durability::Durability;
use crate::harness::{Common, report_file};

/// Arguments of `rialto bench day`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench day --headline\n  \
    rialto bench day --headline --backend dpdk --transport aeron\n  \
    rialto bench day --orders 20000000 --plot day.svg\n  \
    rialto bench day --orders 1000000000 --rate 200000 --drop-segments\n  \
    rialto bench day --orders 200000 --days 30 --large\n  \
    rialto bench day --hold 5,1000,43000,215000 --plot held.svg\n  \
    rialto bench day --one-in-flight --hold 1000 --highest --backend kernel,memif\n  \
    rialto bench day --hold 43000 --backend dpdk --transport aeron")]
// The group `held` has the options that choose held rates or the headline figures.
#[command(group(clap::ArgGroup::new("held").multiple(true).conflicts_with_all(["orders", "rate"])))]
pub(crate) struct Args {
    /// Instead of a day, time the exchange itself at these rates of orders a second, and search the
    /// highest rate: a node that spins, 32 sessions over memif, and single requests at random
    /// times. With --transport, measure the leader's own time instead [default: 43000,215000].
    #[arg(long, value_name = "RATES", value_delimiter = ',', group = "held")]
    #[arg(num_args = 0..=1, default_missing_value = "43000,215000")]
    #[arg(value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    #[arg(conflicts_with_all = [
        "hold", "one_in_flight", "highest", "api_sessions", "first_logon", "large", "drop_segments",
        "plot",
    ])]
    pub(super) headline: Option<Vec<u64>>,
    /// Write a plot of each program's memory over the day, or of the latencies at the held rates,
    /// to this SVG file.
    #[arg(long, value_name = "FILE", value_parser = report_file)]
    pub(super) plot: Option<PathBuf>,
    #[command(flatten)]
    pub(super) flow: OrderFlow,
    #[command(flatten)]
    pub(super) history: History,
    #[command(flatten)]
    pub(super) loads: HeldLoads,
    #[command(flatten)]
    pub(super) passes: Passes,
    #[command(flatten)]
    pub(super) venue: VenueOptions,
    #[command(flatten)]
    pub(crate) options: Common,
}

/// The orders of a trading day.
#[derive(Clone, Copy, Debug, clap::Args)]
#[command(next_help_heading = "A trading day")]
pub(super) struct OrderFlow {
    /// New orders and replaces of the day. Cancels come on top.
    #[arg(long, value_name = "N", default_value_t = 2_000_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1_000..=10_000_000_000))]
    pub(super) orders: u64,
    /// Mean orders a second. One second in twenty has five times as many.
    #[arg(long, value_name = "N", default_value_t = 43_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    pub(super) rate: u64,
}

/// The options of `--days`.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Many days")]
pub(super) struct History {
    /// Trade for this many days, and compare the last with the first day of a second venue: the
    /// cost of each program, and of reports, REST requests, a backup and a new host's database.
    #[arg(long, value_name = "N", conflicts_with_all = ["held", "drop_segments", "plot"])]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub(super) days: Option<u64>,
    /// Two empty PostgreSQL databases for the reporters, instead of their files: one for the last
    /// date, and one for the first.
    #[arg(long, value_name = "URL", num_args = 2, requires = "days")]
    pub(super) database: Vec<String>,
}

/// The loads that are held, and the brokers that send them.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Held rates")]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line")]
pub(super) struct HeldLoads {
    /// Instead of a day, hold these rates of requests a second one after the other, and measure the
    /// latencies of OUCH, feed, FIX and REST.
    #[arg(long, value_name = "RATES", value_delimiter = ',', group = "held")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub(super) hold: Vec<u64>,
    /// Instead of a day, send one order at a time, in turns with an echo on the same port.
    #[arg(long, group = "held")]
    pub(super) one_in_flight: bool,
    /// Instead of a day, measure the full load, and search the highest rate at which OUCH, FIX and
    /// REST all keep up.
    #[arg(long, group = "held")]
    pub(super) highest: bool,
    /// Send each request in a packet of its own at a random time, as many independent brokers do.
    #[arg(long, requires = "held")]
    pub(super) singles: bool,
    /// Let the node spin, also where `rialto init` lets it sleep.
    #[arg(long, requires = "held")]
    pub(super) spin: bool,
    /// This many of the eight OUCH sessions belong to the firm of the API.
    #[arg(long, value_name = "N", default_value_t = 0, requires = "held")]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=8))]
    pub(super) api_sessions: u32,
    /// After the loads, time the first FIX logon of a port that has traded over OUCH.
    #[arg(long, requires = "held")]
    pub(super) first_logon: bool,
}

/// The length and the network of each pass, for held rates and for the headline figures.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Held rates and headline figures")]
pub(super) struct Passes {
    /// How long each rate is held; with --headline, 10 by default.
    #[arg(long, value_name = "N", default_value_t = 60, requires = "held")]
    #[arg(default_value_if("headline", ArgPredicate::IsPresent, "10"))]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub(super) seconds: u64,
    /// The network stacks of OUCH and the feed. Each gets a new venue. With --headline the default
    /// is `memif`, and `dpdk` means the same.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "kernel", requires = "held")]
    #[arg(default_value_if("headline", ArgPredicate::IsPresent, "memif"))]
    pub(super) backend: Vec<Backend>,
    /// Hold the rates on three hosts, with this transport between them.
    #[arg(long, value_enum, requires = "held")]
    pub(super) transport: Option<Transport>,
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

/// The settings of the venue that is measured.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "The venue")]
pub(super) struct VenueOptions {
    /// The settings of a large venue: two days on the host, and rows of only the API's orders.
    #[arg(long, conflicts_with = "drop_segments")]
    pub(super) large: bool,
    /// Open orders that each of the ten firms may have. Its window of client order ids has eight
    /// times as many.
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(6_000..=100_000))]
    pub(super) open_orders: u32,
    /// When the venue confirms an order [default: disk; with --headline, disk and then memory].
    #[arg(long, value_enum)]
    pub(super) durability: Option<Durability>,
    /// A directory on the disk for the venue's files.
    #[arg(long, value_name = "DIR", default_value_os_t = temp_dir_on_disk())]
    pub(super) disk: PathBuf,
    /// For a day that the disk cannot hold: drop old segments, and leave out reporter, archive,
    /// desk and restarts.
    #[arg(long)]
    pub(super) drop_segments: bool,
    /// Measure the programs in this directory, such as those of an earlier release.
    #[arg(long, value_name = "DIR")]
    pub(super) programs: Option<PathBuf>,
}

impl HeldLoads {
    /// Whether the command line names no load.
    pub(super) const fn is_empty(&self) -> bool {
        self.hold.is_empty() && !self.one_in_flight && !self.highest
    }
}

impl VenueOptions {
    /// The durability of a single venue.
    pub(super) fn durability(&self) -> Durability {
        self.durability.unwrap_or_default()
    }
}

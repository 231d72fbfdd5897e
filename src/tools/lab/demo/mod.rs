//! `rialto demo`: a node, brokers that trade on it, a subscriber that sees only the feed, and in
//! the end a comparison of what node and subscriber believe.
//!
//! Over memif, brokers and subscriber are one process with a DPDK port (`clients`). Otherwise each
//! is a process with kernel sockets (`broker`), and all run in a private network.
//!
//! The command runs twice: the outer process (`outside`) prepares and cleans up, and the inner one
//! (`show`) starts the processes and counts.

mod backend;
mod broker;
mod clients;
mod commands;
mod diff;
mod error;
mod files;
mod history;
mod outside;
mod page;
mod place;
mod report;
mod screen;
mod show;
mod status;

use std::io::{self, IsTerminal as _, Write as _};
use std::os::fd::RawFd;
use std::path::PathBuf;

pub use broker::{Args as BrokerArgs, BrokerError, run as run_broker};
pub use clients::{Args as ClientsArgs, run as run_clients};
pub use diff::{Args as DiffArgs, DiffError, Difference, run as run_diff};
pub use error::DemoError;
#[cfg(feature = "dpdk")]
use rialto_console::eprintln;
use rialto_local::demo_market::DemoMarket;

use self::backend::Backend;

/// Arguments of `rialto demo`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto demo --backend memif\n  \
    rialto demo --duration 20\n  \
    rialto demo --rate 50000 --symbols 500\n  \
    rialto demo --backend kernel\n  \
    rialto demo --duration 20 --report --dir demo\n\n\
    A terminal shows the page's link and a live status, and then a summary. Without one, the last \
    line on standard output is the result, one JSON object. Logs of all processes are in the \
    directory. The demo keeps no orders, so it runs with durability \"memory\".")]
pub struct Args {
    /// How long brokers trade, in seconds [default: until Ctrl-C on a terminal, else 60].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    duration: Option<u32>,
    /// Enter messages a second, of all brokers together; cancels come on top [default: 20000, or
    /// 2000 until Ctrl-C].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    rate: Option<u32>,
    /// Brokers. Each is a process, except over memif.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=DemoMarket::BROKERS_MAX))]
    brokers: u64,
    /// Instruments.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=DemoMarket::SYMBOLS_MAX))]
    symbols: u64,
    /// Network backend of order entry and feed.
    #[arg(long, value_enum, default_value_t = BACKEND)]
    backend: Backend,
    /// Where its files go. While another demo uses it, they go to a numbered directory in it
    /// [default: rialto/demo under the XDG state home].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Prices and orders are the same for the same seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The market has traded this many minutes when the brokers begin [default: 120 until Ctrl-C,
    /// else 0].
    #[arg(long, value_name = "MINUTES", conflicts_with = "drop")]
    #[arg(value_parser = clap::value_parser!(u64).range(..=600))]
    history: Option<u64>,
    /// The subscriber discards the N-th datagram with messages, to show the effect of a gap.
    #[arg(long, value_name = "N")]
    drop: Option<u64>,
    /// Afterwards load all events into the database `report.db` in the directory;
    /// needs rialto-reporter beside this program.
    #[arg(long)]
    report: bool,
    /// Order entry is ready to echo, as in a benchmark: set by the training of `make dist`.
    #[arg(long, hide = true)]
    bench_echo: bool,
    /// The logs are in the directory, with the default durability: set by the same training.
    #[arg(long, hide = true)]
    on_disk: bool,
    /// Set for the inner process: the directory of the node's logs.
    #[arg(long, hide = true)]
    inside_with_logs: Option<PathBuf>,
    /// Set for the inner process: the file descriptor on which the web page is served.
    #[arg(long, hide = true)]
    page: Option<RawFd>,
}

/// Seconds and rate of a demo that shows what the exchange can do and ends.
const SHORT: (u32, u32) = (60, 20_000);
/// Seconds and rate of a demo that runs while somebody watches. The rate is lower, because all that
/// is traded stays in the logs.
const LONG: (u32, u32) = (86_400, 2_000);
/// Minutes that fill a chart.
const HISTORY: u64 = 120;

impl Args {
    /// How long brokers trade, and how many orders they enter a second.
    fn pace(&self) -> (u32, u32) {
        let usual = if self.is_endless() { LONG } else { SHORT };
        (self.duration.unwrap_or(usual.0), self.rate.unwrap_or(usual.1))
    }

    /// Minutes of trading before the start.
    fn history(&self) -> u64 {
        self.history.unwrap_or(if self.is_endless() && self.drop.is_none() { HISTORY } else { 0 })
    }

    /// Whether the demo goes on until somebody ends it.
    fn is_endless(&self) -> bool {
        self.duration.is_none() && io::stdout().is_terminal()
    }
}

const BACKEND: Backend = if cfg!(feature = "dpdk") { Backend::Dpdk } else { Backend::Kernel };

/// Runs the demo. The page's address, live lines and the result go to standard output, everything
/// else to standard error.
///
/// # Errors
/// [`DemoError`]: which process failed, and the end of its log.
pub fn run(args: &Args) -> Result<(), DemoError> {
    match &args.inside_with_logs {
        None => outside::run(&Args { backend: available(args.backend), ..args.clone() }),
        Some(logs) => show::run(args, logs),
    }
}

/// The `wanted` backend, or kernel sockets if the installed DPDK lacks its driver.
fn available(wanted: Backend) -> Backend {
    #[cfg(feature = "dpdk")]
    if let Some(driver) = wanted.missing_driver() {
        eprintln!("demo: this DPDK has no driver {driver}, so the demo uses `--backend kernel`");
        return Backend::Kernel;
    }
    wanted
}

/// Prints a line. A closed pipe is ignored, so that the demo still ends in order.
fn say(line: &str) {
    print(&format!("{line}\n"));
}

fn print(text: &str) {
    let mut output = io::stdout().lock();
    let _nobody_reads = output.write_all(text.as_bytes()).and_then(|()| output.flush());
}

//! `rialto bench engine`: measures what a command costs in the order books and in the whole engine.
//! A simple baseline and an oracle run the same commands, and must make the same trades.
//!
//! Times are CPU times of the thread, so that other load disturbs less. Each figure is the median
//! of several rounds in which the engines take turns. Only [`path`] measures by the clock: how long
//! a request takes through all agents of a node.

mod bulk;
mod crowded;
mod flows;
mod limits;
mod measure;
mod path;
mod report;

use std::path::PathBuf;

use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::outcome::Outcome;

/// Arguments of `rialto bench engine`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench engine\n  \
    rialto bench engine --json --rounds 9\n  \
    rialto bench engine --recorded 01302020.NASDAQ_ITCH50.gz\n  \
    rialto bench engine --limits\n  \
    rialto bench engine --only-path --rounds 9\n\n\
    The main workload is an ordinary market: 2.7 million commands on 100 books with price bands, \
    tick tables and daily limits, with client order ids, immediate and post-only orders, \
    self-match strategies, channels and replaces that trade. It runs with 64 commands in a frame \
    and with one, as does the flow of a record. Plain limit orders then compare the books with \
    simpler engines: (a) 100 books with 2.7 million commands, (b) one book with 2 million, (c) a \
    million orders at different prices, of which half are canceled and the others traded. The \
    whole engine has 1,000 firms, all risk limits, fees and self-match prevention, none of which \
    changes a trade. Also measures the memory of 10 million resting orders, single commands for a \
    firm with 100,000 open orders, and 200,000 requests that pass all agents of a node on one \
    thread. Build with --release.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Also measure the first 2.7 million commands of a recorded market, in a format of `rialto
    /// replay`.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    recorded: Vec<PathBuf>,
    /// Also measure what each risk limit and fees cost, compared with no rules.
    #[arg(long)]
    limits: bool,
    /// Measure only the path of requests through all agents of a node.
    #[arg(long, conflicts_with_all = ["limits", "recorded"])]
    only_path: bool,
    /// The core for the agents of that node.
    #[arg(long, default_value_t = 0)]
    core: usize,
    /// Number of rounds in which the engines take turns.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Run only one in so many commands.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    shorten: u32,
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    if args.only_path { measure::path_alone(args) } else { Ok(measure::measure(args)?.outcome()) }
}

//! `rialto bench engine`: measures what a command costs in the order books and in the whole engine.
//! A simple baseline and an oracle run the same commands, and must make the same trades.
//!
//! Times are CPU times of the thread, so that other load disturbs less. Each figure is the median
//! of several rounds in which the engines take turns. Only [`path`] measures by the clock: how long
//! a request takes through all agents of a node.

mod bulk;
#[path = "../../../src/services/reporter/src/bench/commands.rs"]
mod commands;
mod crowded;
mod limits;
mod measure;
mod path;
mod report;

use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::outcome::Outcome;

/// Arguments of `rialto bench engine`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench engine\n  \
    rialto bench engine --json --rounds 9\n  \
    rialto bench engine --limits\n  \
    rialto bench engine --only-path --rounds 9\n\n\
    First measures the memory of 10 million resting orders. Then runs (a) 100 books with 2.7 \
    million commands, (b) one book with 2 million, (c) a million orders at different prices, of \
    which half are canceled and the others traded. Then measures single commands for a firm with \
    100,000 open orders. The whole engine runs (a) and (b) with 1,000 firms, all risk limits, fees \
    and self-match prevention, none of which changes a trade. At last, 200,000 requests pass all \
    agents of a node on one thread, from the bytes that the gateway receives to those that it \
    sends. Build with --release.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Also measure what each risk limit and fees cost, compared with no rules.
    #[arg(long)]
    limits: bool,
    /// Measure only the path of requests through all agents of a node.
    #[arg(long, conflicts_with = "limits")]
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

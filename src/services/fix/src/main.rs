//! The `rialto-fix` program, which `rialto fix` runs: a gateway for brokers who speak FIX.
//!
//! It accepts sessions of FIX 4.4 and 5.0 SP2, sends their orders as a broker does, over OUCH, and
//! writes their execution reports from the event log. `docs/connecting/fix.md` says what brokers see.

mod encode;
mod bench;
mod counters;
mod session_state;
mod listener;
mod fields;
mod log_follower;
mod application;
mod journal;
mod market_data;
mod session;
mod orders;
mod outbox;
mod report;
mod rules;
mod execution_reports;
mod serve;
mod settings;

use std::io::{self, Write as _, stderr};
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto_broker::failure::Failure;
use rialto_runtime::logging::{LogArgs, fail};

/// Accepts FIX sessions of brokers, and trades for them.
#[derive(Debug, Parser)]
#[command(name = "rialto fix", version, arg_required_else_help = true)]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Accept sessions until SIGINT or SIGTERM.
    Serve(Box<serve::Args>),
    /// Print the messages with their tags, as docs/connecting/fix.md has them.
    Messages,
    /// Compare an order's way through this program with that over OUCH.
    Bench(bench::Args),
}

/// The engine warns of each session that continues after a gap, which is what sessions are for.
const LEVELS: &str = "info,ironfix=error";

fn main() -> ExitCode {
    rialto_manual::on_request::<Arguments>("rialto-fix");
    let arguments = Arguments::parse();
    let done = arguments.log.start_with(LEVELS, stderr).map_err(Failure::from).and_then(|()| {
        match &arguments.command {
            Command::Serve(args) => serve::run(args),
            Command::Messages => writeln!(io::stdout(), "{}", rules::page()).map_err(Failure::from),
            Command::Bench(args) => bench::run(args),
        }
    });
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
    }
}

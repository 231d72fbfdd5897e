//! `rialto log`: inspects the log of a running or a stopped node. Only `repair` writes to a log.

mod check;
mod diff;
mod dump;
mod error;
mod export;
mod feed;
mod filter;
mod repair;
mod replay;
mod shadow;
mod walk;

use std::process::ExitCode;

pub use rialto_event_store::fields::event_details;
pub(crate) use shadow::start_shadow;

pub use self::error::LogError;
use crate::{CliError, quiet_end};

/// Arguments of `rialto log`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Summarize a log: segments, frames, records, terms, times and its end.
    Info(check::InfoArgs),
    /// Print committed records for people, one per line: sequence, log time, position, record.
    Dump(dump::Args),
    /// Repair a damaged log from a copy of it.
    Repair(repair::Args),
    /// Check every header, payload and link of a log, and report the first damage.
    Verify(check::VerifyArgs),
    /// Find the first difference between two logs, or that one is the beginning of the other.
    Diff(diff::Args),
    /// Write committed records for programs, as JSON lines or CSV with all fields.
    Export(export::Args),
    /// Write the feed of a trading day as an ITCH file or a pcap capture.
    Feed(feed::Args),
    /// Apply a command log to a new engine, and compare the events with the event log.
    Replay(replay::Args),
}

/// Runs the command. `diff` has exit status 1 if the logs differ, and 2 if they cannot be compared.
///
/// # Errors
/// Errors of the log, including damage, and of writing to standard output. A closed pipe is not an
/// error.
pub fn run(args: &Args) -> Result<ExitCode, CliError> {
    let done = match &args.command {
        Command::Info(args) => check::info(args),
        Command::Repair(args) => repair::run(args),
        Command::Dump(args) => dump::run(args),
        Command::Verify(args) => check::verify(args),
        Command::Diff(args) => return Ok(diff::run(args)),
        Command::Export(args) => export::run(args),
        Command::Feed(args) => feed::run(args),
        Command::Replay(args) => replay::run(args),
    };
    quiet_end(done).map(|()| ExitCode::SUCCESS)
}

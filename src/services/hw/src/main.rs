//! The `rialto-hw` program, which `rialto hw` runs: checks and tunes hosts.

mod apply;
mod c2c;
mod capture;
mod cards;
mod change;
mod checks;
mod commands;
mod cpus;
mod ethtool;
mod guard;
mod host;
mod jitter;
mod journal;
mod nic;
mod plan;
mod ports;
mod profile;
mod report;
mod snapshot;
mod target;
mod topo;
mod topology;
mod users;

use std::fmt::Display;
use std::io::{self, ErrorKind, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};

use host::Host;

/// Checks and tunes a host for Rialto. All changes can be reverted.
#[derive(Debug, Parser)]
#[command(
    name = "rialto hw",
    bin_name = "rialto hw",
    version,
    arg_required_else_help = true,
    after_help = EXIT_CODES
)]
struct Arguments {
    /// Read a snapshot, or a directory with proc and sys, instead of this machine
    #[arg(long, global = true, value_name = "PATH")]
    root: Option<PathBuf>,
    #[command(subcommand)]
    command: Command,
}

const EXIT_CODES: &str = "Exit status:\n  \
    0  success; check: no check fails\n  \
    1  check --strict: a check warns\n  \
    2  check: a check fails; apply, revert: a setting could not be changed;\n     \
       status: a setting was changed by something else;\n     \
       nic probe, selftest: the card or port does not work; jitter: over the budget\n  \
    3  error\n  \
    4  invalid arguments";
const ERROR: u8 = 3;
const INVALID_ARGUMENTS: u8 = 4;

#[derive(Debug, Subcommand)]
enum Command {
    /// Check the host and print fixes; changes nothing
    Check(commands::CheckArgs),
    /// Explain a check: what it reads, the recommended value, reasons and drawbacks
    Explain {
        /// Id of the check; without it, all checks are listed
        id: Option<String>,
    },
    /// Print the settings that apply would change, kernel parameters to add, and manual steps
    Plan(commands::PlanArgs),
    /// Change settings whose checks warn or fail and bind the node's cards, until the next boot
    Apply(commands::ApplyArgs),
    /// Restore all settings that apply changed, except cards and huge pages that are in use
    Revert(commands::RevertArgs),
    /// List changed settings, later changes by others, and missing kernel parameters
    Status(commands::JournalArgs),
    /// Show NUMA nodes, caches and network cards, and propose the node's placement
    Topo(topo::TopoArgs),
    /// List network cards, find what DPDK lacks to use one, bind cards to DPDK and back
    #[command(subcommand)]
    Nic(cards::NicCommand),
    /// Measure interruptions of a busy thread on each core
    Jitter(jitter::JitterArgs),
    /// Measure the latency between cores
    C2c(c2c::C2cArgs),
    /// Print everything that the checks read, without network addresses and serial numbers
    Snapshot(target::TargetArgs),
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-hw");
    let arguments = rialto_console::help::try_parse::<Arguments>(Arguments::command);
    let arguments = arguments.unwrap_or_else(|error| {
        // Fails only if the output is closed.
        let _ = error.print();
        let status = if error.use_stderr() { INVALID_ARGUMENTS } else { 0 };
        std::process::exit(i32::from(status));
    });
    match run(&arguments) {
        Ok(status) => ExitCode::from(status),
        Err(error) => {
            // `eprintln!` panics if standard error is closed.
            let _ = writeln!(io::stderr(), "rialto hw: {error}");
            ExitCode::from(ERROR)
        }
    }
}

/// Prints a line. Unlike `println!` it does not panic if a pipe is closed.
fn say(text: impl Display) {
    match writeln!(io::stdout(), "{text}") {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            let _ = writeln!(io::stderr(), "rialto hw: cannot write to standard output: {error}");
            std::process::exit(i32::from(ERROR));
        }
        _ => {}
    }
}

fn run(arguments: &Arguments) -> Result<u8, commands::HwError> {
    let host = Host::open(arguments.root.as_deref())?;
    match &arguments.command {
        Command::Check(args) => commands::check(&host, args),
        Command::Explain { id } => commands::explain(id.as_deref()),
        Command::Plan(args) => commands::plan(&host, args),
        Command::Apply(args) => commands::apply(&host, args),
        Command::Revert(args) => commands::revert(&host, args),
        Command::Status(args) => commands::status(&host, args),
        Command::Topo(args) => topo::run(&host, args),
        Command::Nic(command) => cards::run(&host, command),
        Command::Jitter(args) => jitter::run(&host, args),
        Command::C2c(args) => c2c::run(&host, args),
        Command::Snapshot(args) => capture::run(host, args),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A host with the given parts of a snapshot.
    pub(crate) fn host(parts: &[&str]) -> Host {
        Host::from_snapshot(parts.concat().parse().unwrap())
    }
}

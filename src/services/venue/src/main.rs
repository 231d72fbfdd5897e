//! The `rialto-venue` program: the commands that set up and keep a venue. `rialto` runs it with
//! the subcommand as it was typed, so `rialto init` is `rialto-venue init`.
#![warn(clippy::print_stderr)]

mod backup;
mod copies;
mod days;
mod init;
mod join;
mod key;
mod link;
mod migrate;
mod node_build;
mod restore;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto_runtime::logging::{LogArgs, fail, queued_stderr};

/// An error whose text names cause and remedy.
type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Sets up and keeps a venue.
#[derive(Debug, Parser)]
#[command(name = "rialto", bin_name = "rialto", version, arg_required_else_help = true)]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Set up a venue, once, on its first host.
    Init(init::Args),
    /// Set up another host of a venue, also a new or a wiped one.
    Join(join::Args),
    /// Turn a node with separate services into a host of a venue, and import their files.
    Migrate(migrate::Args),
    /// Follow the calendar, and archive; the node starts it.
    #[command(hide = true)]
    Days(days::Args),
    /// Copy everything that a venue cannot rebuild, while it trades.
    Backup(backup::Args),
    /// Continue a lost venue from a backup, or from the log of an observer.
    Restore(restore::Args),
    /// Connect this host with the others; the node starts it.
    #[command(hide = true)]
    Link(link::Args),
    /// Rotate the cluster key while the venue trades.
    Key(key::Args),
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-venue");
    run(rialto_console::help::parse::<Arguments>()).unwrap_or_else(|error| {
        fail("rialto", rialto_console::help::wrapped_error(error));
        ExitCode::FAILURE
    })
}

fn run(Arguments { log, command }: Arguments) -> Result<ExitCode, Failure> {
    log.start(queued_stderr())?;
    rialto_runtime::sys::process::keep_files_private();
    match command {
        Command::Init(args) => init::run(&args)?,
        Command::Join(args) => join::run(&args)?,
        Command::Migrate(args) => migrate::run(&args)?,
        Command::Days(args) => days::run(&args)?,
        Command::Backup(args) => backup::run(&args)?,
        Command::Restore(args) => restore::run(&args)?,
        Command::Link(args) => link::run(&args)?,
        Command::Key(args) => key::run(&args)?,
    }
    rialto_console::output::written()?;
    Ok(ExitCode::SUCCESS)
}

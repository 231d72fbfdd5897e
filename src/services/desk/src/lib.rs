//! The desk of the exchange's staff: people with names and scopes decide on applications for
//! accounts and administer a node, with a second person where money or trades change.
//!
//! `rialto desk` runs this package's program, `rialto-desk`. One process, `rialto desk serve`, has
//! the secrets and listens on the loopback interface; every other command asks it. `docs/operating/desk.md`
//! is the manual.

mod action;
mod api_keys;
mod audit_log;
mod blocklist;
mod case;
mod client;
mod desk;
mod error;
mod files;
mod onboarding;
mod prepare;
mod serve;
mod staff;

use std::io::{self, Write as _};

use action::Action;
use clap::{Parser, Subcommand};
pub use error::DeskError;
use rialto_runtime::logging::LogArgs;

/// Opens accounts and administers a node, as the exchange's staff.
#[derive(Debug, Parser)]
#[command(name = "rialto desk", version, arg_required_else_help = true)]
#[command(after_help = "Example:\n  \
    rialto desk deposit 1017 25000.00 USD --reference 4711 --reason \"bank transfer 99-1\"\n  \
    rialto desk approve 12\n\n\
    docs/operating/desk.md is the manual.")]
pub struct Arguments {
    /// The form of the log.
    #[command(flatten)]
    pub log: LogArgs,
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    caller: client::Caller,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the desk: the process that has the secrets.
    Serve(Box<serve::Args>),
    /// Add a person to the staff, or give one new scopes; prints the person's new secret.
    Person(staff::Args),
    #[command(flatten)]
    Ask(client::Question),
    #[command(flatten)]
    Do(Action),
}

/// Runs a command.
///
/// # Errors
/// [`DeskError`].
pub fn run(arguments: &Arguments) -> Result<(), DeskError> {
    match &arguments.command {
        Command::Serve(args) => serve::run(args),
        Command::Person(args) => Ok(writeln!(io::stdout(), "secret {}", staff::add(args)?)?),
        Command::Ask(question) => arguments.caller.ask(question),
        Command::Do(action) => arguments.caller.propose(action),
    }
}

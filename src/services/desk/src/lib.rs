//! The exchange's back office: named staff with scopes onboard customers (KYC) and administer a
//! node. Changes to money or trades need four-eyes approval, and an audit log records every action.
//!
//! `rialto desk` runs this package's program, `rialto-desk`. One process, `rialto desk serve`,
//! holds the credentials and listens on loopback; the other commands are its HTTP clients. The
//! node runs it on every host of a venue. It keeps its state in the log, and answers on the
//! leader's host.
//! `docs/operating/desk.md` is the manual.

mod action;
mod api_keys;
mod audit_log;
mod background;
mod blocklist;
mod case;
mod client;
mod desk;
mod entry;
mod error;
mod execute;
mod files;
mod log_watch;
mod onboarding;
mod prepare;
mod refusals;
mod screening;
mod serve;
mod settings;
mod staff;
mod suspensions;
mod venue;

use action::Action;
use clap::{Parser, Subcommand};
pub use error::DeskError;
use rialto_runtime::logging::LogArgs;

/// The back office: KYC onboarding and administration of a node, with four-eyes approval.
#[derive(Debug, Parser)]
#[command(name = "rialto desk", version, arg_required_else_help = true)]
#[command(after_help = "Example:\n  \
    rialto desk deposit 1017 25000.00 USD --reference 4711 --reason \"bank transfer 99-1\"\n  \
    rialto desk approve 12\n\n\
    docs/operating/desk.md is the manual.")]
pub struct Arguments {
    /// The log format.
    #[command(flatten)]
    pub log: LogArgs,
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    client: client::Client,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the desk's server, which holds the administrative credentials; the node starts it.
    Serve(serve::Args),
    /// Add or remove a staff member, or replace a member's scopes; prints the member's new secret.
    Person(staff::Args),
    /// Import the files of a former separate desk into a venue; `rialto migrate` runs this.
    #[command(hide = true)]
    Migrate(venue::migrate::Args),
    #[command(flatten)]
    Query(client::Query),
    #[command(flatten)]
    Propose(Action),
}

/// Runs a command.
///
/// # Errors
/// [`DeskError`].
pub fn run(arguments: &Arguments) -> Result<(), DeskError> {
    match &arguments.command {
        Command::Serve(args) => serve::run(args),
        Command::Person(args) => staff::run(args),
        Command::Migrate(args) => venue::migrate::run(args),
        Command::Query(query) => arguments.client.query(query),
        Command::Propose(action) => arguments.client.propose(action),
    }
}

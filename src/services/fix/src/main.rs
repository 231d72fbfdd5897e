//! The `rialto-fix` program, which `rialto fix` runs: the FIX gateway.
//!
//! It accepts FIX 4.2, 4.4 and 5.0 SP2 sessions, forwards their orders over OUCH, and
//! builds execution reports from the event log. `docs/connecting/fix.md` is the specification for
//! brokers.
//!
//! An order and its report take these steps:
//!
//! 1. `connection` reads the broker's socket, and `wire` splits the bytes into messages.
//! 2. `protocol`, the FIX session layer, checks the header and the sequence number.
//! 3. `application` checks the order with `rules`, and `translation` turns it into OUCH. From now
//!    on it is pending in `requests`.
//! 4. `ouch_sender` sends it to the node, whose engine writes events to the event log.
//! 5. `log_follower` reads the events, and `execution_reports` builds the report. It waits in the
//!    session's `outbox`.
//! 6. `connection` takes it from there. `encode` writes its fields, and `protocol` numbers it.
//! 7. `journal` stores it, which ends the pending request. Only then is it written to the socket.
//!
//! `session` ties these parts together for one broker, and states the lock order. `port_login`
//! decides when the gateway uses the broker's port. In a venue, `takeover` continues the sessions
//! on whichever host leads.

mod access;
mod application;
mod checkpoint;
mod connection;
mod control;
mod counters;
mod encode;
mod execution_reports;
mod fields;
mod gateway;
mod journal;
mod listener;
mod log_follower;
mod market_data;
mod message_log;
mod order_entry;

mod outbox;
mod protocol;
mod recovery;
mod report;
mod rules;
mod serve;
mod session;
mod session_state;
mod settings;
mod tag;
mod takeover;
mod wire;

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto_broker::failure::Failure;
use rialto_runtime::logging::{LogArgs, fail, queued_stderr};

use crate::settings::Version;

/// The FIX gateway: accepts brokers' FIX sessions and forwards their orders to the exchange.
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
    /// Log a broker out of a running gateway.
    Logout(control::Args),
    /// Print the supported messages and their tags, as in docs/reference/fix-messages.md.
    Messages,
    /// Print a data dictionary for QuickFIX with the supported messages and tags.
    #[expect(clippy::doc_markdown, reason = "this is help text")]
    Dictionary {
        /// The FIX version.
        #[arg(value_name = "VERSION")]
        fix_version: Version,
    },
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-fix");
    rialto_runtime::sys::process::keep_files_private();
    let arguments = rialto_console::help::parse::<Arguments>();
    let result =
        arguments.log.start(queued_stderr()).map_err(Failure::from).and_then(|()| match &arguments
            .command
        {
            Command::Serve(args) => serve::run(args),
            Command::Logout(args) => control::run(args),
            Command::Messages => writeln!(io::stdout(), "{}", rules::page()).map_err(Failure::from),
            Command::Dictionary { fix_version } => {
                write!(io::stdout(), "{}", rules::dictionary_file(*fix_version))
                    .map_err(Failure::from)
            }
        });
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
    }
}

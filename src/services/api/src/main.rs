//! The `rialto-api` program, which `rialto api` runs: REST, WebSocket and the web page of an
//! exchange.
//!
//! It is a program of its own, so that public traffic shares no process, core or queue with
//! trading. It reads the event log of a node through shared memory and sends orders as a broker
//! does. `docs/connecting/api.md` says what callers see.

mod admission;
mod app;
mod bench;
mod error;
mod history;
mod host_allowlist;
mod hub;
mod keys;
mod market;
mod number;
mod onboarding;
mod openapi;
mod order_entry;
mod page;
mod params;
mod rate_limit;
mod rejects;
mod replay;
mod request_id;
mod rest;
mod router;
mod serve;
mod server;
mod sessions;
mod soak;
mod stream;
mod views;

use std::io::stderr;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto_broker::failure::Failure;
use rialto_runtime::logging::{LogArgs, fail};

/// Serves the exchange's REST and WebSocket interfaces and its web page.
#[derive(Debug, Parser)]
#[command(name = "rialto api", version, arg_required_else_help = true)]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Serve REST, the WebSocket and the web page.
    Serve(Box<serve::Args>),
    /// Make a key for an account.
    Key(keys::Args),
    /// Measure this program beside a node of its own; `rialto bench api` runs this.
    Bench(bench::Args),
    /// Use a server as people and programs do, until the standard input ends; `rialto cluster soak`
    /// runs this.
    #[command(hide = true)]
    Visit(soak::Args),
    /// Print the `OpenAPI` document, as `/openapi.json` has it.
    Openapi,
}

fn main() -> ExitCode {
    rialto_manual::on_request::<Arguments>("rialto-api");
    let arguments = Arguments::parse();
    let done = arguments.log.start(stderr).map_err(Failure::from).and_then(|()| {
        match &arguments.command {
            Command::Serve(args) => serve::run(args),
            Command::Key(args) => keys::make(args),
            Command::Bench(args) => bench::run(args),
            Command::Visit(args) => soak::run(args),
            Command::Openapi => openapi::print(),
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

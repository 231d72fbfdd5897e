//! The `rialto-api` program, which `rialto api` runs: the exchange's REST API, WebSocket API and
//! web page.
//!
//! It is a separate process, so that public traffic shares no process, core or queue with trading.
//! It reads a node's event log through shared memory and sends orders as a broker does.
//! `docs/connecting/api.md` documents the API.
//!
//! Modules import in one direction: `commands` starts the `server`, which calls the handlers
//! (`rest`, `stream`), which use the shared state (`app`), which consists of independent parts.
//!
//! An order passes through these modules:
//!
//! 1. `server` reads the HTTP request, and `admission` authenticates it.
//! 2. `rest::orders::enter` validates the order, queues it in `order_entry`, and waits.
//! 3. `order_entry::dispatcher` registers it in `market::pending`, and sends it over OUCH.
//! 4. `market::follower` applies the engine's events to the ledger, and wakes the handler, which
//!    makes its response from the ledger with `views`.
//! 5. `hub::accounts` queues the same changes for subscribers, and `stream::output` writes them.

mod admission;
mod app;
mod auth;
mod commands;
mod databases;
mod hub;
mod market;
mod network;
mod order_entry;
mod rest;
mod server;
mod stream;
mod views;
mod wire;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto_broker::failure::Failure;
use rialto_runtime::logging::{LogArgs, fail, queued_stderr};

use crate::commands::{key, link, migrate, serve};
use crate::server::openapi;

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
    Serve(Box<serve::args::Args>),
    /// Create, list, renew and revoke API keys.
    Key(key::Args),
    /// Print a link that signs a browser in to the web page.
    Link(link::Args),
    /// Move the keys of a keys file into the venue's log; a step of `rialto migrate`.
    #[command(hide = true)]
    Migrate(migrate::Args),
    /// Print the `OpenAPI` document that `/openapi.json` serves.
    Openapi,
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-api");
    rialto_runtime::sys::process::keep_files_private();
    let arguments = rialto_console::help::parse::<Arguments>();
    let done =
        arguments.log.start(queued_stderr()).map_err(Failure::from).and_then(|()| match &arguments
            .command
        {
            Command::Serve(args) => serve::run(args),
            Command::Key(args) => key::run(args),
            Command::Link(args) => link::run(args),
            Command::Migrate(args) => migrate::run(args),
            Command::Openapi => openapi::print(),
        });
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    /// The modules, bottom first. A module may import only those that are listed before it. A
    /// module that is not listed counts as a part of its parent.
    const LAYERS: &str = "wire::number wire::request_id wire::error wire::params wire::rejects \
        wire auth::keys auth::new_key auth::key_store auth::sessions auth::replay auth \
        network::rate_limit network::connections network::proxies network::relay \
        network::host_allowlist network::low_priority network market::term market::pending \
        market::tape market::fair_shares market::books market::day_start market order_entry \
        databases::onboarding databases::history databases views market::long hub \
        hub::open_streams app app::reload app::rows admission rest stream::publisher stream \
        server::openapi server::page server::router server commands::link commands::key \
        commands::migrate commands::serve::args commands::serve commands main";

    /// The place in [`LAYERS`] of the innermost module that contains `path`.
    fn rank(path: &str) -> usize {
        LAYERS.split(' ').position(|layer| layer == path).unwrap_or_else(|| {
            let (parent, _) = path.rsplit_once("::").unwrap_or_else(|| panic!("{path}: no layer"));
            rank(parent)
        })
    }

    /// The paths that a file imports from this crate.
    fn imports(text: &str) -> Vec<String> {
        let mut paths = Vec::new();
        for rest in text.split("\nuse crate::").skip(1) {
            let import = rest.split(';').next().unwrap();
            let (prefix, names) = import.split_once('{').unwrap_or(("", import));
            let names = names.split([',', '}']).map(str::trim).filter(|name| !name.is_empty());
            paths.extend(names.map(|name| format!("{prefix}{name}")));
        }
        paths
    }

    #[test]
    fn modules_import_in_one_direction() {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let mut files = vec![source.clone()];
        while let Some(file) = files.pop() {
            if let Ok(entries) = fs::read_dir(&file) {
                files.extend(entries.map(|entry| entry.unwrap().path()));
                continue;
            }
            let module = file.strip_prefix(&source).unwrap().with_extension("");
            let own = rank(&module.to_str().unwrap().replace('/', "::"));
            for import in imports(&fs::read_to_string(&file).unwrap()) {
                assert!(rank(&import) < own, "{} imports {import}", file.display());
            }
        }
    }
}

//! The `rialto-api` program, which `rialto api` runs: the exchange's REST API, WebSocket API and
//! web page.
//!
//! It is a separate process, so that public traffic shares no process, core or queue with trading.
//! It reads a node's event log through shared memory and sends orders as a broker does.
//! `docs/connecting/api.md` documents the API.
//!
//! Modules import in one direction: `serve` starts the `router`, which calls the handlers (`rest`,
//! `stream`), which use the shared state (`app`), which consists of independent parts.

mod admission;
mod app;
mod books;
mod connections;
mod day_start;
mod error;
mod history;
mod host_allowlist;
mod hub;
mod key_commands;
mod key_store;
mod keys;
mod link;
mod low_priority;
mod market;
mod migrate;
mod new_key;
mod number;
mod onboarding;
mod open_streams;
mod openapi;
mod order_entry;
mod page;
mod params;
mod pending;
mod proxies;
mod rate_limit;
mod rejects;
mod relay;
mod reload;
mod replay;
mod request_id;
mod rest;
mod router;
mod rows;
mod serve;
mod server;
mod sessions;
mod settings;
mod shares;
mod stream;
mod tape;
mod term;
mod viewers;
mod views;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto_broker::failure::Failure;
use rialto_runtime::logging::{LogArgs, fail, queued_stderr};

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
    Serve(Box<settings::Args>),
    /// Create, list, renew and revoke API keys.
    Key(key_commands::Args),
    /// Print a link that signs a browser in to the web page.
    Link(link::Args),
    /// Move the keys of a keys file into the venue's log; a step of `rialto migrate`.
    #[command(hide = true)]
    Migrate(migrate::Args),
    /// Print the `OpenAPI` document that `/openapi.json` serves.
    Openapi,
}

fn main() -> ExitCode {
    rialto_manual::on_request::<Arguments>("rialto-api");
    let arguments = rialto_manual::help::parse::<Arguments>();
    let done =
        arguments.log.start(queued_stderr()).map_err(Failure::from).and_then(|()| match &arguments
            .command
        {
            Command::Serve(args) => serve::run(args),
            Command::Key(args) => key_commands::run(args),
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

    /// The modules, bottom first. A module may import only those that are listed before it.
    const LAYERS: &str = "number request_id error params rejects keys new_key key_store link \
        key_commands migrate sessions rate_limit replay term connections proxies relay settings \
        reload host_allowlist onboarding pending tape shares books day_start market order_entry \
        history views hub open_streams app viewers rows admission rest stream openapi page router \
        low_priority server serve main";

    #[test]
    fn modules_import_in_one_direction() {
        let rank = |module: &str| {
            let rank = LAYERS.split(' ').position(|layer| layer == module);
            rank.unwrap_or_else(|| panic!("{module} is not in LAYERS"))
        };
        for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src")).unwrap() {
            let path = entry.unwrap().path();
            let own = rank(path.file_stem().unwrap().to_str().unwrap());
            let mut files = vec![path];
            while let Some(file) = files.pop() {
                if let Ok(entries) = fs::read_dir(&file) {
                    files.extend(entries.map(|entry| entry.unwrap().path()));
                    continue;
                }
                let text = fs::read_to_string(&file).unwrap();
                for import in text.lines().filter_map(|line| line.strip_prefix("use crate::")) {
                    let modules = import.split("::").next().unwrap().split(',');
                    for module in modules.map(|module| module.trim_matches([' ', '{', '}', ';'])) {
                        assert!(rank(module) < own, "{} imports {module}", file.display());
                    }
                }
            }
        }
    }
}

//! The `rialto-metrics` program, which `rialto metrics` runs.

use std::process::ExitCode;

use clap::Parser;
use rialto_runtime::logging::{LogArgs, fail, queued_stderr};
use rialto_top::serve::{Args, run};

/// Prometheus exporter of a node's counters, with liveness and readiness probes.
#[derive(Debug, Parser)]
#[command(name = "rialto metrics", version)]
#[command(after_help = "Examples:\n  \
    rialto metrics /dev/shm/rialto\n  \
    rialto metrics --config node.toml --listen 10.9.1.1:9464 --allow 10.9.1.0/24\n  \
    curl http://127.0.0.1:9464/readyz\n\n\
    /metrics has the counters, which `rialto stat --describe` explains. /healthz is the liveness \
    probe and /readyz the readiness probe: each returns 200, or 503 with one line per problem.")]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(flatten)]
    serve: Args,
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-metrics");
    let arguments = rialto_console::help::parse::<Arguments>();
    if let Err(error) = arguments.log.start(queued_stderr()) {
        fail("rialto", error);
        return ExitCode::FAILURE;
    }
    match run(&arguments.serve) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
    }
}

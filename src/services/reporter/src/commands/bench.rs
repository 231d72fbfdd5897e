//! `rialto report bench`.

use std::path::PathBuf;

use rialto_reports::{Bench, Location, ReportError};

use super::output::write_value;
use super::say;

/// Arguments of `rialto report bench`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto report bench --json --events 10000000 --dir /srv/bench\n  \
    rialto report bench --json --database postgres://me@localhost/bench\n\n\
    A real engine trades first. A log of ten million events needs 2 GB, and the database another \
    2 GB.")]
pub(crate) struct Args {
    /// Events in the log.
    #[arg(long, default_value_t = 1_000_000)]
    events: u64,
    /// Directory for the logs and the SQLite file, on the disk to measure. It is created, and
    /// removed afterwards.
    #[arg(long, value_name = "DIR", default_value = "rialto-report-bench")]
    dir: PathBuf,
    /// An empty database on a server, instead of a SQLite file.
    #[arg(long)]
    database: Option<Location>,
    /// Reconcile the database with the log and the engine afterwards.
    #[arg(long)]
    reconcile: bool,
    /// Print the result in one line.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), ReportError> {
    let Args { events, dir, database, reconcile, json } = args;
    let bench = Bench {
        events: *events,
        directory: dir,
        database: database.as_ref(),
        reconciles: *reconcile,
    };
    let measured = bench.run(&mut |words| say(words))?;
    write_value(&measured, !json)
}

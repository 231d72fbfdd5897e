//! `rialto bench report`: measures how fast the reporter stores a log in a database, and how fast
//! the database answers queries.
//!
//! This program writes the log. The reporter's program takes the times, so that this one links no
//! database, and the memory of the log's engine does not count.

mod market;

use std::fs;
use std::path::{Path, PathBuf};

use rialto_console::eprintln;
use serde_json::{Value, json};

use self::market::Market;
use crate::error::BenchError;
use crate::harness::figures::Better;
use crate::harness::host::Host;
use crate::harness::outcome::{Outcome, Pointer};
use crate::harness::programs::{beside, last_json};
use crate::harness::{Common, scratch};

pub(crate) const PROGRAM: &str = "rialto-reporter";
const FIGURES: [Pointer; 4] = [
    Pointer { name: "events_per_s", place: "/events_per_s", better: Better::Higher },
    Pointer { name: "memory_peak_kib", place: "/memory_peak_kib", better: Better::Lower },
    Pointer { name: "database_bytes", place: "/database_bytes", better: Better::Lower },
    Pointer { name: "log_bytes", place: "/log_bytes", better: Better::Lower },
];

/// Arguments of `rialto bench report`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench report --json --events 10000000 --dir /srv/bench\n  \
    rialto bench report --json --database postgres://me@localhost/bench\n\n\
    A real engine trades first. A log of ten million events needs 2 GB, and the database another \
    2 GB. Only --json has the times of the queries.")]
pub(crate) struct Args {
    /// Events in the log.
    #[arg(long, default_value_t = 1_000_000)]
    events: u64,
    /// Directory for the logs and the SQLite file, on the disk to measure. It is created, and
    /// removed afterwards [default: one below $TMPDIR].
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// The URL of an empty database on a server, instead of a SQLite file.
    #[arg(long, value_name = "URL")]
    database: Option<String>,
    /// Reconcile the database with the log and the engine afterwards.
    #[arg(long)]
    reconcile: bool,
    #[command(flatten)]
    pub(crate) options: Common,
}

pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let host = Host::probe(&[0])?;
    let mut json = if let Some(directory) = &args.dir {
        // A directory that exists is refused, so no file of the user is removed.
        fs::create_dir(directory).map_err(BenchError::file(directory))?;
        let measured = measure(args, directory);
        fs::remove_dir_all(directory).map_err(BenchError::file(directory))?;
        measured?
    } else {
        let folder = scratch(rialto_local::scratch::temp_dir_on_disk(), "report")?;
        measure(args, folder.path())?
    };
    json["host"] = json!(host);
    Ok(Outcome::of_program(&host, json, &FIGURES))
}

fn measure(args: &Args, directory: &Path) -> Result<Value, BenchError> {
    let mut reporter = beside(PROGRAM)?;
    eprintln!("bench: an engine trades to make the log");
    let mut market = Market::open(&directory.join("logs"))?;
    while market.events() < args.options.at_most(args.events, 200_000) {
        market.trade()?;
    }
    let orders = market.orders;
    let log_bytes = market.log_bytes();
    market.finish()?;

    reporter.arg("measure").arg(directory).args(args.reconcile.then_some("--reconcile"));
    if let Some(database) = &args.database {
        reporter.args(["--database", database]);
    }
    // The usual error would show the command line, whose URL may have a password.
    let mut json = last_json(&mut reporter).map_err(|error| match error {
        BenchError::Program { said, .. } => BenchError::Program { program: PROGRAM.into(), said },
        error => error,
    })?;
    json["orders"] = json!(orders);
    json["log_bytes"] = json!(log_bytes);
    Ok(json)
}

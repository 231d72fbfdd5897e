//! The entry point of the child process of `rialto bench report`.

use std::path::PathBuf;

use rialto_reports::{Bench, Location, ReportError};

use super::output::write_value;
use super::say;

/// The arguments that the benchmark passes.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The directory that has the logs in `logs`, and gets the SQLite file.
    directory: PathBuf,
    /// An empty database on a server, instead of a SQLite file.
    #[arg(long)]
    database: Option<Location>,
    /// Reconcile the database with the log and the engine afterwards.
    #[arg(long)]
    reconcile: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), ReportError> {
    let Args { directory, database, reconcile } = args;
    let bench = Bench { directory, database: database.as_ref(), reconciles: *reconcile };
    write_value(&bench.run(&mut |words| say(words))?, false)
}

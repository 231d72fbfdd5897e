//! Tests the reporter with logs of a real engine, in a SQLite file and on a PostgreSQL server.

#![allow(clippy::unwrap_used)]

#[path = "../../../archive/tests/archive/exchange.rs"]
mod exchange;
#[path = "../../../archive/tests/archive/trading.rs"]
mod trading;

mod answers;
mod archived;
mod connections;
mod past;
mod people;
mod process;
mod regulators;
mod schema;
mod server;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use rialto_reporter::{
    Filter, Location, Question, Reconciled, Record, ReportError, Reporter, Reports, reconcile,
};
use serde_json::Value as Json;

/// A separate directory for a test, removed at the end.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let name = format!("rialto-reporter-{}-{number}", std::process::id());
        let path = Path::new("/dev/shm").join(name);
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    /// Directory of the logs.
    fn logs(&self) -> PathBuf {
        self.0.join("logs")
    }

    /// Directory of archived days.
    fn archives(&self) -> PathBuf {
        self.0.join("archives")
    }

    /// A SQLite database.
    fn file(&self) -> Location {
        Location::File(self.0.join("report.db"))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Stores all events of the logs in the database.
fn catch_up(scratch: &Scratch, database: &Location) {
    let mut reporter = Reporter::open(&scratch.logs(), database).unwrap();
    while !reporter.step().unwrap().is_current() {}
}

/// The rows that `answer` passes on, as JSON.
fn rows<T>(answer: impl FnOnce(See<'_>) -> Result<T, ReportError>) -> Vec<Json> {
    let mut rows = Vec::new();
    let see = &mut |row: &Record<'_>| {
        rows.push(row.json());
        Ok(())
    };
    answer(see).unwrap();
    rows
}

/// Receives the rows of an answer.
type See<'a> = &'a mut dyn FnMut(&Record<'_>) -> Result<(), ReportError>;

/// The rows that answer a question.
fn ask(database: &Location, question: Question, filter: &Filter) -> Vec<Json> {
    rows(|see| Reports::open(database)?.ask(question, filter, see))
}

/// Reconciles a database, which must have no differences.
fn reconciled(scratch: &Scratch, database: &Location) -> Reconciled {
    let see = &mut |row: &Record<'_>| panic!("{}", row.json());
    reconcile(&scratch.logs(), database, None, see).unwrap().0
}

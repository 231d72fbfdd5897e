//! Tests the reporter with logs of a real engine, in a SQLite file and on a PostgreSQL server.

#![allow(clippy::unwrap_used)]

mod answers;
mod archived;
mod completeness;
mod connections;
mod databases;
mod following;
mod forged;
mod history;
mod listing_rules;
mod lived_in;
mod old_days;
mod past;
mod people;
mod process;
mod pruned;
mod reconciling;
mod regulators;
mod released;
mod schema;
mod shortfall;
mod supervision;
mod year;

use rialto_harness::{Scratch, eventually as until};
use rialto_reports::{
    Filter, Location, Question, Reconciled, Record, ReportError, Reporter, Reports, reconcile,
};
use serde_json::Value as Json;

/// Stores all events of the logs in the database.
fn catch_up(scratch: &Scratch, database: &Location) {
    let mut reporter = Reporter::open(&scratch.logs(), None, database).unwrap();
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

/// The rows that answer a query.
fn ask(database: &Location, question: Question, filter: &Filter) -> Vec<Json> {
    rows(|see| Reports::open(database)?.ask(question, filter, see))
}

/// Reconciles a database, which must have no differences.
fn reconciled(scratch: &Scratch, database: &Location) -> Reconciled {
    let see = &mut |row: &Record<'_>| panic!("{}", row.json());
    reconcile(&scratch.logs(), None, database, None, see).unwrap().0
}

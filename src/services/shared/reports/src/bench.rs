//! The reporter's part of `rialto bench report`: it stores the log that the benchmark has written
//! in a database, and times that and the queries.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use rialto_runtime::sys::cpu_time::process_cpu_time;
use serde_json::{Value as Json, json};

use crate::question::Statement;
use crate::store::Store;
use crate::{Filter, Location, Question, ReportError, Reporter, Reports, reconcile};

/// The settings of a benchmark.
#[derive(Clone, Debug)]
pub struct Bench<'a> {
    /// The directory that has the logs in `logs`, and gets the SQLite file.
    pub directory: &'a Path,
    /// An empty database on a server, used instead of the SQLite file.
    pub database: Option<&'a Location>,
    /// Whether to reconcile the database afterwards.
    pub reconciles: bool,
}

impl Bench<'_> {
    /// Runs the benchmark, and passes a line about each phase to `say`.
    ///
    /// # Errors
    /// [`ReportError`].
    pub fn run(&self, say: &mut dyn FnMut(&str)) -> Result<Json, ReportError> {
        let logs = self.directory.join("logs");
        let file = Location::File(self.directory.join("report.db"));
        let database = self.database.unwrap_or(&file);
        say("the events are stored in the database");
        let begun = Instant::now();
        let used = process_cpu_time();
        let mut reporter = Reporter::open(&logs, None, database)?;
        let events = loop {
            let progress = reporter.step()?;
            if progress.is_current() {
                break progress.sequence;
            }
        };
        let elapsed = begun.elapsed();
        let used = process_cpu_time().since(used);
        let memory = memory_peak_kib();
        drop(reporter);
        let bytes = fs::metadata(self.directory.join("report.db")).map_or(0, |file| file.len());

        say("queries are timed");
        let questions = questions(database)?;
        let differences = if self.reconciles {
            say("the database is reconciled");
            let (done, _) = reconcile(&logs, None, database, None, &mut |_| Ok(()))?;
            Some(done.differences)
        } else {
            None
        };
        Ok(json!({
            "database": if self.database.is_some() { "postgres" } else { "sqlite" },
            "events": events,
            "executions": executions(database)?,
            "elapsed_ms": millis(elapsed),
            "events_per_s": u128::from(events) * 1_000 / u128::from(millis(elapsed).max(1)),
            "cpu_ms": used.0 / 1_000_000,
            "database_bytes": (bytes > 0).then_some(bytes),
            "bytes": sizes(database)?,
            "memory_peak_kib": memory,
            "fdatasync_us": sync_micros(self.directory)?,
            "questions_ms": questions,
            "differences": differences,
        }))
    }
}

/// Executions in the database: two for each trade.
fn executions(database: &Location) -> Result<i64, ReportError> {
    let text = "SELECT COUNT(*) AS executions FROM executions".to_owned();
    let mut executions = 0;
    let statement = Statement { text, parameters: Vec::new() };
    Store::open_to_read(database)?.ask(&statement, &mut |row| {
        executions = row.integer("executions");
        Ok(())
    })?;
    Ok(executions)
}

/// The size of each table and each index that has more than 1 MiB, largest first.
fn sizes(database: &Location) -> Result<Json, ReportError> {
    let text = match database {
        Location::File(_) => {
            "SELECT name, SUM(pgsize) AS bytes FROM dbstat WHERE aggregate = TRUE GROUP BY name \
             ORDER BY bytes DESC"
        }
        Location::Server(_) => {
            "SELECT c.relname::text AS name, pg_relation_size(c.oid) AS bytes FROM pg_class c JOIN \
             pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = current_schema() AND \
             c.relkind IN ('r', 'i') ORDER BY bytes DESC"
        }
    };
    let statement = Statement { text: text.to_owned(), parameters: Vec::new() };
    let mut sizes = Vec::new();
    Store::open_to_read(database)?.ask(&statement, &mut |row| {
        let bytes = row.integer("bytes");
        if bytes > 1 << 20 {
            sizes.push(json!([row.text("name"), bytes]));
        }
        Ok(())
    })?;
    Ok(Json::Array(sizes))
}

/// The time that each query takes, in milliseconds: the fastest of three runs.
fn questions(database: &Location) -> Result<Json, ReportError> {
    const ACCOUNT: Option<u32> = Some(4_711);
    let mut reports = Reports::open(database)?;
    let mut answers = serde_json::Map::new();
    let of_account = Filter { account: ACCOUNT, ..Filter::default() };
    let newest = Filter { limit: Some(1_000), ..Filter::default() };
    let symbol = Some("SYM42".to_owned());
    let of_symbol = Filter { symbol, limit: Some(1_000), ..Filter::default() };
    for (name, question, filter) in [
        ("orders of an account", Question::Orders, &of_account),
        ("executions of an account", Question::Executions, &of_account),
        ("trades of an account", Question::Trades, &of_account),
        ("positions of an account", Question::Positions, &of_account),
        ("cash of an account", Question::Cash, &of_account),
        ("fees of an account", Question::Fees, &of_account),
        ("counterparties of an account", Question::Counterparties, &of_account),
        ("best execution of an account", Question::BestExecution, &of_account),
        ("newest 1000 executions", Question::Executions, &newest),
        ("newest 1000 trades of a symbol", Question::Trades, &of_symbol),
        ("newest 1000 candles of a symbol", Question::Candles, &of_symbol),
    ] {
        let time = fastest(|| reports.ask(question, filter, &mut |_| Ok(())).map(drop))?;
        answers.insert(name.to_owned(), time);
    }
    let time = fastest(|| reports.gains(&of_account, &mut |_| Ok(())).map(drop))?;
    answers.insert("gains of an account".to_owned(), time);
    let time = fastest(|| reports.statement(4_711, &newest, &mut |_| Ok(())).map(drop))?;
    answers.insert("statement of an account".to_owned(), time);
    Ok(Json::Object(answers))
}

fn fastest(mut act: impl FnMut() -> Result<(), ReportError>) -> Result<Json, ReportError> {
    let mut fastest = Duration::MAX;
    for _ in 0..3 {
        let begun = Instant::now();
        act()?;
        fastest = fastest.min(begun.elapsed());
    }
    Ok(Json::from(millis(fastest)))
}

/// The peak of this process's memory.
fn memory_peak_kib() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    peak.split_whitespace().next()?.parse().ok()
}

/// The time that the disk takes to make 4 KiB durable: the median of 100 writes.
fn sync_micros(directory: &Path) -> Result<u64, ReportError> {
    let path = directory.join("sync");
    let failed = || ReportError::io("write", &path);
    let file = File::create(&path).map_err(failed())?;
    let mut times = Vec::new();
    for page in 0..100 {
        file.write_all_at(&[1; 4_096], page * 4_096).map_err(failed())?;
        let begun = Instant::now();
        file.sync_data().map_err(failed())?;
        times.push(u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX));
    }
    Ok(rialto_runtime::quantile::median(&times))
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

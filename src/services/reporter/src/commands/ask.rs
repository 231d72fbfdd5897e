//! The commands that answer queries.

use std::path::PathBuf;
use std::process::ExitCode;

use rialto_protocol::types::Date;
use rialto_reports::{
    Exported, Filter, Location, Question, Reconciled, Record, ReportError, Reports, Supervision,
    export_day, export_partial_day,
};

use super::database::Database;
use super::output::{Format, Output, write_value};
use super::status::{current_logs, is_behind};
use super::{ARCHIVE, become_owner_of, say};

/// Arguments of a query.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    from: Source,
    /// Only of this account.
    #[arg(long)]
    account: Option<u32>,
    /// Only of the instrument that has or had this symbol.
    #[arg(long)]
    symbol: Option<String>,
    #[command(flatten)]
    days: Days,
    /// At most this many rows; the newest are taken.
    #[arg(long, value_name = "ROWS")]
    limit: Option<u32>,
    /// Only rows of events before this one. With the first number of a page, this is the page
    /// before.
    #[arg(long, value_name = "NUMBER")]
    before: Option<u64>,
}

/// Arguments of `rialto report tax`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "It fails unless the database has every session of its dates. Without --to \
    they reach to the present."
)]
pub(crate) struct TaxArgs {
    #[command(flatten)]
    of: Selection,
    #[command(flatten)]
    completeness: Completeness,
}

/// The options of an export that must have all of its dates.
#[derive(Debug, clap::Args)]
struct Completeness {
    /// A node's logs, which show that the last date has no further session [default: those of the
    /// venue on this host that fills the database].
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
    /// If events of the dates may be missing, give those that are there, marked as partial.
    #[arg(long)]
    partial: bool,
}

/// The rows of a report that has no pages.
#[derive(Debug, clap::Args)]
struct Selection {
    #[command(flatten)]
    from: Source,
    /// Only of this account.
    #[arg(long)]
    account: Option<u32>,
    /// Only of the instrument that has or had this symbol.
    #[arg(long)]
    symbol: Option<String>,
    #[command(flatten)]
    days: Days,
}

/// Arguments of a report of supervision.
#[derive(Debug, clap::Args)]
#[command(after_help = "Without --from and --to it covers the last trading date.")]
pub(crate) struct SupervisionArgs {
    #[command(flatten)]
    of: Selection,
    /// Only the rows with an alert; exit status 2 if there is one.
    #[arg(long)]
    alerts: bool,
    /// The `percent`, `ratio` or `move_bps` that raises an alert [default: self-trades none,
    /// order-ratios 500, price-moves 300, closes 100].
    #[arg(long, value_name = "NUMBER")]
    threshold: Option<u32>,
}

/// Arguments of `rialto report statement`.
#[derive(Debug, clap::Args)]
pub(crate) struct StatementArgs {
    /// The account.
    account: u32,
    #[command(flatten)]
    from: Source,
    #[command(flatten)]
    days: Days,
}

/// Arguments of `rialto report order`.
#[derive(Debug, clap::Args)]
pub(crate) struct OrderArgs {
    /// The exchange's number of the order.
    number: u64,
    #[command(flatten)]
    from: Source,
}

/// Arguments of `rialto report reconcile`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto report reconcile --logs /var/lib/rialto --database /srv/report.db --date 2026-11-23\n\n\
    Builds every row of the day again from the log, and replays the commands in an engine for the \
    balances. Exit status 2 means differences; each line of the output is one.")]
pub(crate) struct ReconcileArgs {
    /// The node's logs: the directory with commands/ and events/.
    #[arg(long, value_name = "DIR")]
    logs: PathBuf,
    #[arg(long, value_name = "DIR", help = ARCHIVE)]
    archive: Option<PathBuf>,
    /// The trading day, YYYY-MM-DD [default: all that have ended].
    #[arg(long)]
    date: Option<Date>,
    #[command(flatten)]
    from: Source,
}

/// Arguments of `rialto report regulators`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto report regulators --database /srv/report.db --date 2026-11-23 --out /srv/cat\n\n\
    It fails unless the database has every session of the date. Exit status 2 means that the \
    events of an order have a gap; the error names the order, and nothing is written.")]
pub(crate) struct RegulatorsArgs {
    #[command(flatten)]
    database: Database,
    /// Take the orders from this archive, which is faster and has those of all firms.
    #[arg(long, value_name = "DIR")]
    archive: Option<PathBuf>,
    /// The trading day, YYYY-MM-DD.
    #[arg(long)]
    date: Date,
    /// Directory for the files. Those of an earlier export of the day are replaced.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    completeness: Completeness,
}

/// The database, and the format of the answer.
#[derive(Debug, clap::Args)]
struct Source {
    #[command(flatten)]
    database: Database,
    /// Format of the answer.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

/// Trading days.
#[derive(Debug, clap::Args)]
struct Days {
    /// From this trading day on, YYYY-MM-DD.
    #[arg(long, value_name = "DATE")]
    from: Option<Date>,
    /// Up to this trading day.
    #[arg(long, value_name = "DATE")]
    to: Option<Date>,
}

/// Answers a query.
pub(crate) fn run(question: Question, args: &Args) -> Result<(), ReportError> {
    let Args { from, account, symbol, days, limit, before } = args;
    let filter = Filter {
        account: *account,
        symbol: symbol.clone(),
        limit: *limit,
        before: *before,
        ..days.filter()
    };
    let (mut reports, mut out) = from.open(&filter)?;
    let columns = reports.ask(question, &filter, &mut |row| out.row(row))?;
    out.finish(&columns)
}

/// Realised gains.
pub(crate) fn tax(args: &TaxArgs) -> Result<(), ReportError> {
    let Selection { from, account, symbol, days } = &args.of;
    let filter = Filter { account: *account, symbol: symbol.clone(), ..days.filter() };
    let database = from.database.location()?;
    become_owner_of(&database);
    let mut reports = Reports::open(&database)?;
    let is_whole = args.completeness.check(&mut reports, &database, &filter)?;
    let mut out = Output::new(from.format);
    let see = &mut |row: &Record<'_>| out.row(row);
    let columns = if is_whole {
        reports.gains(&filter, see)?
    } else {
        reports.partial_gains(&filter, see)?
    };
    out.finish(&columns)
}

/// A report of supervision.
pub(crate) fn supervise(
    report: Supervision,
    args: &SupervisionArgs,
) -> Result<ExitCode, ReportError> {
    let Selection { from, account, symbol, days } = &args.of;
    let filter = Filter { account: *account, symbol: symbol.clone(), ..days.filter() };
    let ((mut reports, mut out), mut alerts) = (from.open(&filter)?, 0);
    if args.alerts && !reports.has_reached(&filter)? {
        return Err(ReportError::NothingToSearch(from.database.location()?));
    }
    let columns = reports.supervise(report, &filter, args.threshold, &mut |row| {
        alerts += row.integer("alert");
        if args.alerts && row.integer("alert") == 0 { Ok(()) } else { out.row(row) }
    })?;
    out.finish(&columns)?;
    Ok(ExitCode::from(if args.alerts && alerts > 0 { 2 } else { 0 }))
}

/// An account's statement.
pub(crate) fn statement(args: &StatementArgs) -> Result<(), ReportError> {
    let (mut reports, mut out) = args.from.open(&args.days.filter())?;
    let columns = reports.statement(args.account, &args.days.filter(), &mut |row| out.row(row))?;
    out.finish(&columns)
}

/// The life of an order.
pub(crate) fn order(args: &OrderArgs) -> Result<(), ReportError> {
    let (mut reports, mut out) = args.from.open(&Filter::default())?;
    let columns = reports.order(args.number, &mut |row| out.row(row))?;
    out.finish(&columns)
}

/// Compares the database with the logs.
pub(crate) fn reconcile(args: &ReconcileArgs) -> Result<ExitCode, ReportError> {
    let ReconcileArgs { logs, archive, date, from } = args;
    let database = from.database.location()?;
    become_owner_of(&database);
    let mut out = Output::new(from.format);
    let see = &mut |row: &Record<'_>| out.row(row);
    let (done, columns) =
        rialto_reports::reconcile(logs, archive.as_deref(), &database, *date, see)
            .map_err(|error| error.given(archive.as_deref()))?;
    let Reconciled { days, rows, balances, differences } = done;
    if differences > 0 {
        out.finish(&columns)?;
    }
    say(&format!(
        "{days} days, {rows} rows, {balances} balances of the engine: {differences} differences"
    ));
    Ok(if differences == 0 { ExitCode::SUCCESS } else { ExitCode::from(2) })
}

/// Exports a day for regulators.
pub(crate) fn regulators(args: &RegulatorsArgs) -> Result<ExitCode, ReportError> {
    let RegulatorsArgs { database, archive, date, out, completeness } = args;
    let database = &database.location()?;
    become_owner_of(database);
    let filter = Filter { from: Some(*date), to: Some(*date), ..Filter::default() };
    let mut reports = Reports::open(database)?;
    let is_whole = completeness.check(&mut reports, database, &filter)?;
    let export = if is_whole { export_day } else { export_partial_day };
    match export(database, archive.as_deref(), *date, out) {
        Ok(files) => {
            tell_long_day(&mut reports, &filter)?;
            for Exported { path, events } in files {
                write_value(&format_args!("{}: {events} events", path.display()), false)?;
            }
            Ok(ExitCode::SUCCESS)
        }
        Err(error @ ReportError::BrokenChain { .. }) => {
            say(&error.to_string());
            Ok(ExitCode::from(2))
        }
        Err(error) => Err(error),
    }
}

impl Completeness {
    /// Returns whether the database has all of the filter's dates. Only `--partial` allows less.
    fn check(
        &self,
        reports: &mut Reports,
        database: &Location,
        filter: &Filter,
    ) -> Result<bool, ReportError> {
        let logs = self.logs.clone().or_else(|| current_logs(database));
        match reports.incompleteness(filter, logs.as_deref())? {
            None => Ok(true),
            Some(why) if self.partial => {
                say(&format!("{database}: the export is partial, because {why}"));
                Ok(false)
            }
            Some(why) => Err(ReportError::Incomplete { database: database.clone(), why }),
        }
    }
}

impl Source {
    fn open(&self, filter: &Filter) -> Result<(Reports, Output), ReportError> {
        let database = self.database.location()?;
        become_owner_of(&database);
        let mut reports = Reports::open(&database)?;
        if reports.cursor()?.is_none() {
            say(&format!("{database}: has no events yet; its reporter's log says why"));
        } else if let Some(why) = reports.shortfall(filter, is_behind(&database))? {
            say(&format!("{database} {why}"));
        }
        tell_long_day(&mut reports, filter)?;
        Ok((reports, Output::new(self.format)))
    }
}

/// Says so if an answer lacks a part of its first date, because it goes by trading days.
fn tell_long_day(reports: &mut Reports, filter: &Filter) -> Result<(), ReportError> {
    if let Some(date) = filter.from
        && let Some(day) = reports.long_day(date)?
    {
        say(&format!("{day}, which this answer leaves out"));
    }
    Ok(())
}

impl Days {
    fn filter(&self) -> Filter {
        Filter { from: self.from, to: self.to, ..Filter::default() }
    }
}

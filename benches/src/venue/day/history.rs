//! `rialto bench history`: a venue trades for many days, and its last day is compared with a first
//! one.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::process::Stdio;
use std::time::Instant;

use rialto::agent::real_time;
use rialto::types::{Date, Nanos};
use rialto_harness::http::{Caller, now};
use rialto_harness::output;
use serde_json::json;

use super::processes::Processes;
use super::trading::{OrderFlow, trade};
use crate::error::BenchError;
use crate::harness::figures::{Better, Figure, Figures, float, hundredths};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::{Common, scratch};
use crate::venue::market::{REST_FIRM, account, code};
use crate::venue::options::VenueOptions;
use crate::venue::site::{KEPT_DAYS, SubscribedVenue, bytes_below, stop};
use crate::venue::{Failure, check_disk, failed, gateways, retry, with_warnings};

/// Arguments of `rialto bench history`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Example:\n  rialto bench history --days 30 --orders 200000 --large")]
pub(crate) struct Args {
    /// The days that the old venue trades.
    #[arg(long, value_name = "N", default_value_t = 30)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000))]
    days: u64,
    /// Two empty PostgreSQL databases for the reporters, instead of their files: one for the last
    /// date, and one for the first.
    #[arg(long, value_name = "URL", num_args = 2)]
    database: Vec<String>,
    #[command(flatten)]
    flow: OrderFlow,
    #[command(flatten)]
    venue: VenueOptions,
    #[command(flatten)]
    pub(crate) options: Common,
}

/// The figures of a day, by names that end in their units.
type Costs = BTreeMap<String, f64>;

/// A query counts with the median of this many runs.
const RUNS: usize = 9;

/// The benchmark of many trading days.
struct ManyDays<'a> {
    venue: &'a VenueOptions,
    flow: OrderFlow,
    days: u64,
    /// None, or the URLs of two PostgreSQL databases: that of the old venue, and that of the young.
    databases: &'a [String],
}

/// A venue that goes from date to date.
struct Life<'a> {
    bench: &'a ManyDays<'a>,
    subscribed: &'a mut SubscribedVenue,
    /// The reporter's database, if that is no file.
    database: Option<&'a str>,
    caller: Caller,
    /// The date that is open.
    date: Date,
    past: PastDay,
    costs: Costs,
}

/// The last date that was traded, with its times in Unix milliseconds.
#[derive(Clone, Copy)]
struct PastDay {
    date: Date,
    began: u64,
    ended: u64,
}

/// A day that was traded and archived.
struct ClosedDay {
    processes: Processes,
    orders: f64,
}

pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let Args { days, database, flow, venue, options } = args;
    if venue.drop_segments {
        return Err(failed("a history needs the archive: leave out --drop-segments".into()));
    }
    let bench = ManyDays { venue, flow: flow.within(options), days: *days, databases: database };
    // The young venue trades one day.
    check_disk(&venue.disk, venue.bytes_for(bench.flow.orders * (days + 1)))?;
    let host = Host::probe(&[])?;
    let folder = scratch(&venue.disk, "venue")?;
    let mut old =
        SubscribedVenue::start(venue, bench.database(0), folder.path()).map_err(failed)?;
    let outcome = bench.measure(&mut old, &host);
    let mut outcome = outcome.map_err(|why| failed(with_warnings(&why, &old.venue.log_text(1))))?;
    outcome.json["host"]["durability"] = json!(venue.durability());
    Ok(outcome)
}

impl ManyDays<'_> {
    fn database(&self, index: usize) -> Option<&str> {
        self.databases.get(index).map(String::as_str)
    }

    /// The machine's speed changes within minutes. So the first day is that of a second, young
    /// venue, which takes turns with the old one.
    fn measure(&self, old: &mut SubscribedVenue, host: &Host) -> Result<Outcome, Failure> {
        let mut old = Life::new(self, old, self.database(0))?;
        for day in 1..self.days {
            old.trade(false)?;
            // The backup of the day before is the last that the measured one can build on.
            if self.venue.large || day + 1 == self.days {
                old.backup()?;
            }
            old.subscribed.venue.start_date(old.date)?;
        }
        let folder = scratch(&self.venue.disk, "first-day").map_err(|error| error.to_string())?;
        let start_young = || SubscribedVenue::start(self.venue, self.database(1), folder.path());
        let mut young = (self.days > 1).then(start_young).transpose()?;
        let young = young.as_mut().map(|it| Life::new(self, it, self.database(1))).transpose()?;
        let mut lives: Vec<_> = young.into_iter().chain([old]).collect();
        let closed = lives.iter_mut().map(|it| it.trade(true)).collect::<Result<Vec<_>, _>>()?;
        in_turns(&mut lives, "backup_ms", 1, Life::backup)?;
        lives.iter_mut().zip(closed).try_for_each(|(life, day)| life.begin_next(day))?;
        queries(self.venue, &mut lives)?;
        Ok(outcome(self, &lives[0].costs, &lives[lives.len() - 1].costs, host))
    }
}

/// Notes the median of the milliseconds that `run` returns for each venue.
fn in_turns<'a>(
    lives: &mut [Life<'a>],
    name: &str,
    runs: usize,
    run: impl Fn(&Life<'a>) -> Result<f64, Failure>,
) -> Result<(), Failure> {
    let mut all = vec![Vec::new(); lives.len()];
    for _ in 0..runs {
        for (life, times) in lives.iter().zip(&mut all) {
            times.push(run(life)?);
        }
    }
    for (life, times) in lives.iter_mut().zip(all) {
        life.costs.insert(name.to_owned(), Figure::lower(times).value);
    }
    Ok(())
}

fn millis_since(start: Instant) -> f64 {
    start.elapsed().as_secs_f64() * 1e3
}

impl<'a> Life<'a> {
    fn new(
        bench: &'a ManyDays<'a>,
        subscribed: &'a mut SubscribedVenue,
        database: Option<&'a str>,
    ) -> Result<Self, Failure> {
        stop(&mut subscribed.subscriber);
        let caller = gateways::caller(&subscribed.venue)?;
        let date = Date::of(real_time());
        let past = PastDay { date, began: 0, ended: 0 };
        Ok(Self { bench, subscribed, database, caller, date, past, costs: Costs::new() })
    }

    /// Trades a day, and waits for its archive.
    fn trade(&mut self, is_measured: bool) -> Result<ClosedDay, Failure> {
        let subscribed = &*self.subscribed;
        let mut processes = Processes::of(subscribed)?;
        let began = now();
        let stored = subscribed.stored();
        let ManyDays { venue: options, flow, .. } = *self.bench;
        let traded = trade(&subscribed.venue, options, flow, &self.caller, &mut processes)?;
        if is_measured {
            processes.end_trading()?;
            processes.close(subscribed)?;
        } else {
            subscribed.venue.operate(&["day-end"]);
        }
        let archived =
            subscribed.venue.directory(1).join("archive").join(self.date.session(1).text());
        retry(|| Ok(archived.exists().then_some(()).ok_or("the day was not archived")?))?;
        let orders = float(traded.orders);
        let grown = subscribed.stored()["reporter"].saturating_sub(stored["reporter"]);
        self.costs.insert("archive.stored_bytes".into(), float(bytes_below(&archived)) / orders);
        self.costs.insert("reporter.grown_bytes".into(), float(grown) / orders);
        self.past = PastDay { date: self.date, began, ended: now() };
        self.date = Date::of(self.date.midnight().after(Nanos::from_secs(86_400)));
        Ok(ClosedDay { processes, orders })
    }

    /// Starts the next date, whose first work counts as a part of the close.
    fn begin_next(&mut self, day: ClosedDay) -> Result<(), Failure> {
        let ClosedDay { mut processes, orders } = day;
        processes.add_to_close(|| Ok(self.subscribed.venue.start_date(self.date)?))?;
        for (name, it) in processes.measured() {
            let cpu_us = float(it.cpu_ns + it.close_cpu_ns) / orders / 1e3;
            self.costs.insert(format!("{name}.cpu_us"), cpu_us);
            self.costs.insert(format!("{name}.written_bytes"), float(it.written_bytes) / orders);
            let close = self.costs.entry("close_ms".into()).or_default();
            *close = close.max(float(it.close_ns.unwrap_or(0)) / 1e6);
        }
        Ok(())
    }

    /// Milliseconds of a command.
    fn rialto(&self, words: &[&str]) -> Result<f64, Failure> {
        let start = Instant::now();
        output(self.subscribed.venue.command(1, words).stdout(Stdio::null()))?;
        Ok(millis_since(start))
    }

    fn backup(&self) -> Result<f64, Failure> {
        let backup = self.subscribed.venue.path("backup");
        let time = self.rialto(&["backup", &backup, "--days", &self.subscribed.copies])?;
        fs::remove_dir_all(backup)?;
        Ok(time)
    }

    /// Milliseconds of `rialto report`. Words in capitals stand for this venue's date and paths.
    fn report(&self, words: &str) -> Result<f64, Failure> {
        let venue = &self.subscribed.venue;
        let out = venue.path("out");
        let own = |name| venue.directory(1).join(name).display().to_string();
        let words = words.split(' ').map(|word| match word {
            "DATE" => self.past.date.to_string(),
            "DB" => self.database.map_or_else(|| own("reporter/report.db"), str::to_owned),
            "LOGS" => own("logs"),
            "ARCHIVE" => own("archive"),
            "OUT" => out.clone(),
            "NEW" => format!("{out}/new.db"),
            word => word.to_owned(),
        });
        let words: Vec<_> = ["report".to_owned()].into_iter().chain(words).collect();
        fs::create_dir_all(&out)?;
        let time = self.rialto(&words.iter().map(String::as_str).collect::<Vec<_>>())?;
        fs::remove_dir_all(out)?;
        Ok(time)
    }

    fn get(&self, path: &str) -> Result<f64, Failure> {
        let PastDay { date, began, ended } = self.past;
        let span = format!("startTime={began}&endTime={ended}");
        let path = path.replace("SPAN", &span).replace("DATE", &date.to_string());
        let start = Instant::now();
        match self.caller.get(&path) {
            answer if answer.status == 200 => Ok(millis_since(start)),
            answer => Err(format!("{path}: {}", answer.text()).into()),
        }
    }
}

/// The reports and REST requests about the past date, its export, and a new host's database.
fn queries(options: &VenueOptions, lives: &mut [Life<'_>]) -> Result<(), Failure> {
    let account = account(if options.large { REST_FIRM } else { 1 }, 0);
    let mut report = |words: &str| {
        let name = format!("report.{}_ms", words.split(' ').next().unwrap_or_default());
        in_turns(lives, &name, RUNS, |life| life.report(&format!("{words} --database DB")))
    };
    let of_account = ["orders --account", "trades --account", "tax --account", "statement"];
    let of_all = ["positions", "candles", "audit", "order-ratios", "closes"].map(str::to_owned);
    for words in of_account.map(|words| format!("{words} {account}")).iter().chain(&of_all) {
        report(&format!("{words} --from DATE --to DATE --format=csv"))?;
    }
    report("reconcile --date DATE --logs LOGS --archive ARCHIVE")?;
    report("regulators --date DATE --out OUT --archive ARCHIVE")?;
    for (name, path) in [
        ("orders", "/v1/orders?SPAN"),
        ("executions", "/v1/execution?SPAN"),
        ("statement", "/v1/account/statement?date=DATE"),
        ("holdings", "/v1/account/holdings"),
    ] {
        in_turns(lives, &format!("rest.{name}_ms"), RUNS, |life| life.get(path))?;
    }
    let mut fill = "run --once".to_owned();
    if options.large {
        let is_pruned = || lives.iter().all(|life| life.subscribed.archived() <= KEPT_DAYS);
        retry(|| Ok(is_pruned().then_some(()).ok_or("old days stay")?))?;
        fill = format!("load --from DATE --firm {}", code(REST_FIRM));
    }
    let fill = format!("{fill} --logs LOGS --archive ARCHIVE --database NEW");
    in_turns(lives, "new_database_ms", 1, |life| life.report(&fill))
}

fn outcome(bench: &ManyDays<'_>, first: &Costs, last: &Costs, host: &Host) -> Outcome {
    let ManyDays { venue, flow, days, .. } = *bench;
    let mut json =
        json!({ "host": host, "orders": flow.orders, "days": days, "large": venue.large });
    let mut text = format!("{:26}{:>12}{:>12}{:>8}\n", "", "day 1", format!("day {days}"), "ratio");
    let mut figures = Figures::new();
    for ((name, first), last) in first.iter().zip(last.values()) {
        let ratio = if *first > 0.0 { format!("{:.2}", last / first) } else { "-".to_owned() };
        let _infallible = writeln!(text, "{name:26}{first:12.2}{last:12.2}{ratio:>8}");
        json["first"][name] = hundredths(*first).into();
        json["last"][name] = hundredths(*last).into();
        figures.insert(name.clone(), Figure::once(Better::Lower, *last));
    }
    text.push_str(
        "CPU times and bytes are for each order. CPU times include close and next start.\n",
    );
    Outcome::new(host, json, text, &figures)
}

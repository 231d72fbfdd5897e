//! `--days`: the venue lives through many dates, and the first and the last are measured.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::process::Stdio;
use std::time::Instant;

use rialto::agent::real_time;
use rialto::types::{Date, Nanos};
use rialto_site::http::{Caller, now};
use rialto_site::output;
use serde_json::json;

use super::processes::Processes;
use super::site::{KEPT_DAYS, REST_FIRM, Site, account, bytes_below, code, retry, stop};
use super::{Args, Failure, brokers, trade};
use crate::harness::figures::{Better, Figure, Figures, float, hundredths};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;

/// The figures of a day, by names that end in their units.
type Costs = BTreeMap<String, f64>;

/// A query counts with the fastest of so many runs.
const RUNS: usize = 5;

pub(super) fn run(
    args: &Args,
    days: u64,
    site: &mut Site,
    host: &Host,
) -> Result<Outcome, Failure> {
    stop(&mut site.subscriber);
    let (caller, mut measured) = (brokers::caller(&site.venue)?, Vec::new());
    let mut date = Date::of(real_time());
    for day in 1..=days {
        let (mut processes, began, stored) = (Processes::of(site)?, now(), site.stored());
        let (progress, ..) = trade(args, site, &caller, &mut processes)?;
        let is_measured = day == 1 || day == days;
        if is_measured {
            processes.end_trading()?;
            processes.close(site)?;
        } else {
            site.venue.operate(&["day-end"]);
        }
        let archived = site.venue.directory(1).join("archive").join(date.session(1).text());
        retry(|| Ok(archived.metadata()?))?;
        let (times, next) =
            ((began, now()), Date::of(date.midnight().after(Nanos::from_secs(86_400))));
        // The backup of the day before is the last that this one can build on.
        let backup = (args.large || is_measured || day + 1 == days).then(|| backup(args, site));
        let backup = backup.transpose()?.unwrap_or_default();
        if !is_measured {
            site.venue.start_date(next)?;
            date = next;
            continue;
        }
        let grown = site.stored()["reporter"].saturating_sub(stored["reporter"]);
        processes.add_to_close(|| Ok(site.venue.start_date(next)?))?;
        let orders = float(progress.orders.into_inner());
        let mut costs = queries(args, site, date, &caller, times)?;
        costs.insert("backup_ms".into(), backup);
        costs.insert("archive.stored_bytes".into(), float(bytes_below(&archived)) / orders);
        costs.insert("reporter.grown_bytes".into(), float(grown) / orders);
        for (name, it) in processes.measured() {
            costs.insert(
                format!("{name}.cpu_us"),
                float(it.cpu_ns + it.close_cpu_ns) / orders / 1e3,
            );
            costs.insert(format!("{name}.written_bytes"), float(it.written_bytes) / orders);
            let close = costs.entry("close_ms".into()).or_default();
            *close = close.max(float(it.close_ns.unwrap_or(0)) / 1e6);
        }
        measured.push(costs);
        date = next;
    }
    Ok(outcome(args, days, [&measured[0], &measured[measured.len() - 1]], host))
}

/// Milliseconds of the fastest run.
fn timed(runs: usize, mut run: impl FnMut() -> Result<(), Failure>) -> Result<f64, Failure> {
    (0..runs).try_fold(f64::MAX, |least, _| {
        let start = Instant::now();
        run().map(|()| least.min(start.elapsed().as_secs_f64() * 1e3))
    })
}

fn rialto(site: &Site, words: &[&str]) -> Result<(), Failure> {
    Ok(output(site.venue.command(1, words).stdout(Stdio::null())).map(drop)?)
}

fn backup(args: &Args, site: &Site) -> Result<f64, Failure> {
    let backup = site.venue.path("backup");
    let words = ["backup", &backup, "--days", &site.copies];
    // An earlier release has no such option.
    let time = timed(1, || rialto(site, &words[..if args.programs.is_some() { 2 } else { 4 }]))?;
    fs::remove_dir_all(backup)?;
    Ok(time)
}

/// The reports and REST requests about a date, its export, and a new host's database.
fn queries(
    args: &Args,
    site: &Site,
    date: Date,
    caller: &Caller,
    (began, ended): (u64, u64),
) -> Result<Costs, Failure> {
    let own = |name| site.venue.directory(1).join(name).display().to_string();
    let database = args.database.clone().unwrap_or_else(|| own("reporter/report.db"));
    let (logs, archive, out, date) =
        (own("logs"), own("archive"), site.venue.path("out"), date.to_string());
    let account = account(if args.large { REST_FIRM } else { 1 }, 0);
    let report = |runs, words: &str, database: &str, more: &[&str]| {
        let words = [
            &["report"],
            &words.split(' ').collect::<Vec<_>>()[..],
            more,
            &["--database", database],
        ];
        timed(runs, || rialto(site, &words.concat()))
    };
    let mut costs = Costs::new();
    let of_account = ["orders --account", "trades --account", "tax --account", "statement"];
    let of_all = ["positions", "candles", "audit", "order-ratios", "closes"].map(str::to_owned);
    for words in of_account.map(|words| format!("{words} {account}")).iter().chain(&of_all) {
        let time =
            report(RUNS, words, &database, &["--from", &date, "--to", &date, "--format=csv"])?;
        costs.insert(format!("report.{}_ms", words.split(' ').next().unwrap_or_default()), time);
    }
    let span = format!("startTime={began}&endTime={ended}");
    for (name, path) in [
        ("orders", format!("/v1/orders?{span}")),
        ("executions", format!("/v1/execution?{span}")),
        ("statement", format!("/v1/account/statement?date={date}")),
        ("holdings", "/v1/account/holdings".to_owned()),
    ] {
        let ask = || match caller.get(&path) {
            answer if answer.status == 200 => Ok(()),
            answer => Err(format!("{path}: {}", answer.text()).into()),
        };
        costs.insert(format!("rest.{name}_ms"), timed(RUNS, ask)?);
    }
    let places = ["--logs", &logs, "--archive", &archive];
    let time = report(1, &format!("reconcile --date {date}"), &database, &places)?;
    costs.insert("report.reconcile_ms".into(), time);
    let export = ["--out", &out, "--archive", &archive];
    let export = &export[..if args.programs.is_some() { 2 } else { 4 }];
    let time = report(1, &format!("regulators --date {date}"), &database, export)?;
    costs.insert("report.regulators_ms".into(), time);
    let mut fill = "run --once".to_owned();
    if args.large {
        retry(|| Ok((site.archived() <= KEPT_DAYS).then_some(()).ok_or("old days stay")?))?;
        fill = format!("load --from {date} --firm {}", code(REST_FIRM));
    }
    costs.insert("new_database_ms".into(), report(1, &fill, &format!("{out}/new.db"), &places)?);
    fs::remove_dir_all(out)?;
    Ok(costs)
}

fn outcome(args: &Args, days: u64, [first, last]: [&Costs; 2], host: &Host) -> Outcome {
    let mut json =
        json!({ "host": host, "orders": args.orders, "days": days, "large": args.large });
    let mut text = format!("{:26}{:>12}{:>12}{:>8}\n", "", "day 1", format!("day {days}"), "ratio");
    let mut figures = Figures::new();
    for ((name, first), last) in first.iter().zip(last.values()) {
        let ratio = if *first > 0.0 { format!("{:.2}", last / first) } else { "-".to_owned() };
        let _infallible = writeln!(text, "{name:26}{first:12.2}{last:12.2}{ratio:>8}");
        (json["first"][name], json["last"][name]) =
            (hundredths(*first).into(), hundredths(*last).into());
        figures.insert(name.clone(), Figure::once(Better::Lower, *last));
    }
    text.push_str(
        "CPU times and bytes are for each order. CPU times include close and next start.\n",
    );
    Outcome::new(host, json, text, &figures)
}

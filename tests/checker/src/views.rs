//! Reads the databases and views of a host.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::Failure;
use crate::clients::Shared;
use crate::log::Log;
use crate::records::{DeskAction, FillRow, OrderRow, Time, Views, number};
use crate::upkeep::{COPIES, date_of, numbered};

/// After each end of a day, REST's history is unavailable until the reporter has stored that day. A
/// long run has no time to read all views again for that.
const HISTORY_WAIT: Duration = Duration::from_mins(2);
const HISTORY_PAUSE: Duration = Duration::from_millis(500);
const UNAVAILABLE: u16 = 503;
/// Paths as a host sees them.
const DATABASE: &str = "--database /var/lib/rialto/reporter/report.db";
const ARCHIVE: &str = "/var/lib/rialto/archive";
const LOGS: &str = "/var/lib/rialto/logs";

pub(crate) fn read(shared: &Shared, host: u32, log: &Log, first_day: usize) -> Views {
    let mut views = Views { first_day, ..Views::default() };
    let first = log.days.get(first_day).filter(|_| first_day > 0);
    let from = first.and_then(|day| date_of(&day.session)).map(|date| format!(" --from {date}"));
    let errors = [
        read_rest(shared, host, first.map_or(1, |day| day.began + 1), &mut views).err(),
        read_reporter(shared, host, &from.unwrap_or_default(), &mut views).err(),
        read_archive(shared, host, &mut views).err(),
        read_desk(shared, host, &mut views).err(),
    ];
    let copies = numbered(&shared.site.directory.join(COPIES)).into_iter();
    views.archived.extend(copies.filter(|copy| first.is_some_and(|day| *copy < day.session)));
    views.errors = errors.iter().flatten().map(ToString::to_string).collect();
    views
}

fn read_rest(shared: &Shared, host: u32, from: Time, views: &mut Views) -> Result<(), Failure> {
    let deadline = Instant::now() + HISTORY_WAIT;
    let all = |path: &str, rows: &str, (parameter, next): (&str, &str)| -> Result<_, Failure> {
        let (mut all, mut after) = (Vec::new(), Some(0));
        while let Some(at) = after {
            let path = format!("/v1/{path}?startTime={from}&limit=1000&{parameter}={at}");
            let (status, page) = shared.key.call(Some(host), ("GET", &path, ""), 60);
            if status == UNAVAILABLE && Instant::now() < deadline {
                thread::sleep(HISTORY_PAUSE);
                continue;
            }
            let rows = page[rows].as_array().ok_or_else(|| format!("{path}: {status} {page}"))?;
            all.extend_from_slice(rows);
            after = number(&page[next]);
        }
        Ok(all)
    };
    let orders = all("orders", "orders", ("after", "next"))?;
    views.orders = orders.iter().filter_map(OrderRow::new).collect();
    let fills = all("execution", "executions", ("cursor", "nextCursor"))?;
    let keys = ["executionId", "orderId"];
    views.fills = fills.iter().filter_map(|fill| FillRow::new(fill, keys)).collect();
    Ok(())
}

fn read_reporter(shared: &Shared, host: u32, from: &str, views: &mut Views) -> Result<(), Failure> {
    let report = |line: &str| shared.site.rialto(host, &format!("report {line} {DATABASE}"));
    for line in report(&format!("orders --format json{from}"))?.lines() {
        let row: Value = serde_json::from_str(line)?;
        let numbers = ["order_number", "leaves", "executed"].map(|name| number(&row[name]));
        let is_open = row["state"] == "open" || row["state"] == "partly filled";
        views.reported_orders.push((numbers.map(|number| number.unwrap_or(u64::MAX)), is_open));
    }
    for line in report(&format!("executions --format json{from}"))?.lines() {
        let row = FillRow::new(&serde_json::from_str(line)?, ["match_number", "order_number"]);
        views.reported_fills.extend(row);
    }
    report(&format!("reconcile --logs {LOGS} --archive {ARCHIVE}")).map(drop)
}

fn read_archive(shared: &Shared, host: u32, views: &mut Views) -> Result<(), Failure> {
    for day in fs::read_dir(shared.site.data(host).join("archive"))? {
        views.archived.insert(day?.file_name().to_string_lossy().into_owned());
    }
    // A short run may end before its first day does.
    if numbered(&shared.site.data(host).join("archive")).is_empty() {
        return Ok(());
    }
    shared.site.rialto(host, &format!("archive verify {ARCHIVE}")).map(drop)
}

fn read_desk(shared: &Shared, host: u32, views: &mut Views) -> Result<(), Failure> {
    let actions = shared.desk(host, 1, "actions --all")?;
    views.actions = actions.as_array().into_iter().flatten().filter_map(DeskAction::new).collect();
    Ok(())
}

//! `rialto bench day`: four benchmarks of a venue as `rialto init` makes it. This file chooses one,
//! and gives it only its own options.
//!
//! | option | benchmark |
//! |---|---|
//! | none | [`OneDay`]: what each program costs over a trading day |
//! | `--days` | [`ManyDays`]: whether a venue gets slower as its history grows |
//! | `--hold`, `--one-in-flight`, `--highest` | [`HeldRates`]: latencies of OUCH, feed, FIX, REST |
//! | `--headline` | `Headline`: the latency and the highest rate of the exchange itself |

mod args;
mod brokers;
mod flow;
#[cfg(feature = "dpdk")]
mod headline;
mod held;
mod many_days;
mod one_day;
mod orders;
mod processes;
mod report;
mod schedule;
mod search;
mod sessions;
mod threads;
mod trading;
mod venue;

use std::error::Error;
use std::path::Path;

use rialto_runtime::sys::disk::file::{free_bytes, is_volatile};
use serde_json::json;

pub(crate) use self::args::Args;
use self::args::OrderFlow;
use self::held::HeldRates;
use self::many_days::ManyDays;
use self::one_day::OneDay;
use crate::error::BenchError;
use crate::harness::outcome::Outcome;

type Failure = Box<dyn Error + Send + Sync>;

pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let Args { headline, plot, flow, history, loads, passes, venue, options } = args;
    let flow = OrderFlow { orders: options.at_most(flow.orders, 200_000), ..*flow };
    let seconds = options.at_most(passes.seconds, 2);
    let plot = plot.as_deref();

    let mut outcome = if let Some(rates) = headline {
        run_headline(args, rates, seconds)?
    } else if !loads.is_empty() {
        let backends = &passes.backend;
        let transport = passes.transport;
        HeldRates { venue, loads, seconds, backends, transport, plot }.run(options)?
    } else if let Some(days) = history.days {
        ManyDays { venue, flow, days, databases: &history.database }.run()?
    } else {
        OneDay { venue, flow, plot }.run()?
    };
    outcome.json["host"]["durability"] = json!(venue.durability());
    Ok(outcome)
}

#[cfg(feature = "dpdk")]
fn run_headline(args: &Args, rates: &[u64], seconds: u64) -> Result<Outcome, BenchError> {
    let Args { passes, venue, options, .. } = args;
    if passes.backend.contains(&args::Backend::Kernel) {
        let why = "--headline measures DPDK; for kernel sockets use --hold RATES --singles --spin";
        return Err(BenchError::Hosts(why.to_owned()));
    }
    headline::Headline { venue, rates, seconds, transport: passes.transport }.run(options)
}

#[cfg(not(feature = "dpdk"))]
fn run_headline(_: &Args, _: &[u64], _: u64) -> Result<Outcome, BenchError> {
    Err(BenchError::Hosts("--headline needs a build with DPDK".to_owned()))
}

/// Checks that `disk` is on a disk, and has `need` bytes free.
fn check_disk(disk: &Path, need: u64) -> Result<(), BenchError> {
    if is_volatile(disk).map_err(BenchError::file(disk))? {
        return Err(BenchError::NoDisk(disk.to_owned()));
    }
    let free = free_bytes(disk).map_err(BenchError::file(disk))?;
    if free < need {
        return Err(BenchError::NoRoom { path: disk.to_owned(), need, free });
    }
    Ok(())
}

#[expect(clippy::needless_pass_by_value, reason = "it is for `map_err`")]
fn failure(error: BenchError) -> Failure {
    error.to_string().into()
}

/// The error of a benchmark that has failed, with the last warnings in its node's `log`.
fn day_failed(why: &Failure, log: &str) -> BenchError {
    let said = format!("{why}\n{}", venue::last_warnings(log));
    BenchError::Program { program: "the day".to_owned(), said: said.trim_end().to_owned() }
}

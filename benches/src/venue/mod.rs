//! The four benchmarks of a venue as `rialto init` makes it.
//!
//! | command | question |
//! |---|---|
//! | [`headline`] | How fast is the exchange itself, over shared memory or between two hosts? |
//! | [`load`] | How long do OUCH, the feed, FIX and REST take at each rate, up to the highest? |
//! | [`day`] | What does each program cost over a trading day? |
//! | [`day::history`] | Does a venue get slower as its history grows? |
//!
//! They share the `market`, the `site` that runs it, and its brokers: `ouch`, whose requests come
//! from `orders`, and those of the two `gateways`.

pub(crate) mod day;
mod gateways;
#[cfg(feature = "dpdk")]
pub(crate) mod headline;
pub(crate) mod load;
mod market;
mod options;
mod orders;
mod ouch;
mod pauses;
mod search;
mod site;

use std::error::Error;
use std::ffi::OsString;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rialto_lab::network::{self, Lab};
use rialto_local::scratch::temp_dir_on_disk;
use rialto_runtime::sys::disk::file::{free_bytes, is_volatile};

use crate::error::BenchError;
use crate::harness::outcome::Outcome;
use crate::harness::scratch;

type Failure = Box<dyn Error + Send + Sync>;

/// The longest wait for a program or an answer.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The interval at which waiting loops poll.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Repeats an attempt while a program starts.
fn retry<T>(mut attempt: impl FnMut() -> Result<T, Failure>) -> Result<T, Failure> {
    let start = Instant::now();
    loop {
        match attempt() {
            Err(_) if start.elapsed() < TIMEOUT => thread::sleep(POLL_INTERVAL / 5),
            result => return result,
        }
    }
}

/// Runs this program again inside a lab, with the same arguments, and returns its result.
fn in_lab() -> Result<Outcome, BenchError> {
    network::check(Lab::Wire)?;
    let folder = scratch(temp_dir_on_disk(), "lab")?;
    let inside = [OsString::from("--inside"), folder.path().into()];
    let status = network::run(Lab::Wire, std::env::args_os().skip(1).chain(inside))?;
    if status.success() { Outcome::left_in(folder.path()) } else { Err(BenchError::Inside) }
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

/// Adds the last warnings in a node's `log` to the cause of a failure.
fn with_warnings(why: &Failure, log: &str) -> Failure {
    let warnings: Vec<_> = log.lines().filter(|line| !line.contains("INFO")).collect();
    format!("{why}\n{}", warnings[warnings.len().saturating_sub(10)..].join("\n")).into()
}

/// The error of a benchmark that has failed.
#[expect(clippy::needless_pass_by_value, reason = "it is for `map_err`")]
fn failed(why: Failure) -> BenchError {
    let said = why.to_string().trim_end().to_owned();
    BenchError::Program { program: "the benchmark".to_owned(), said }
}

//! `rialto bench api`: measures this program beside a node of its own, on the loopback interface.
//!
//! Requests for books come from wrk, a load tool of others, which also measures the smallest
//! request there is, as a floor. Orders are signed beforehand, and sent when they are due, whether
//! the answers to earlier ones have come or not. A broker enters orders over OUCH meanwhile.

mod broker;
pub(crate) mod call;
mod orders;
mod report;
mod site;
mod watchers;
mod wrk;

use std::time::Duration;
use std::{fs, io, thread};

use report::Report;
use rialto_client::ClientError;
use rialto_runtime::sys::process::raise_file_limit;
use site::Site;
use tokio_tungstenite::tungstenite;

use crate::Failure;

/// Arguments of `rialto bench api`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The program rialto of the same build must lie beside this one, and wrk on \
    the PATH (Debian: apt-get install wrk). All connections stay on the loopback interface."
)]
pub(crate) struct Args {
    /// How long each part takes, in seconds: 1 to 50.
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=50))]
    seconds: u32,
    /// Orders a second.
    #[arg(long, value_name = "N", default_value_t = 2_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=20_000))]
    rate: u32,
    /// WebSocket clients that get the changes of a book. Each number is measured.
    #[arg(long, value_name = "N,...", value_delimiter = ',', default_values_t = [1_000, 10_000])]
    clients: Vec<usize>,
    /// Print the results as a line of JSON.
    #[arg(long)]
    json: bool,
}

/// Why a bench fails, in words for who runs it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BenchError {
    #[error("wrk cannot be run: {0}; apt-get install wrk")]
    NoWrk(io::Error),
    #[error("wrk failed: {0}")]
    Wrk(String),
    #[error("an answer was not the expected one: {0}")]
    Answer(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("a WebSocket failed: {0}")]
    WebSocket(#[from] Box<tungstenite::Error>),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<BenchError> for Failure {
    fn from(error: BenchError) -> Self {
        Self::Other(error.to_string())
    }
}

/// The book that is read and watched, by its symbol.
const BOOK: &str = "ACME";
/// The book in which the broker's orders are measured.
const OTHER: &str = "GLOBX";

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    measure(args)?.print(args.json)
}

fn measure(args: &Args) -> Result<Report, BenchError> {
    raise_file_limit()?;
    let load = fs::read_to_string("/proc/loadavg")?;
    let site = Site::start()?;
    let time = Duration::from_secs(args.seconds.into());
    let idle = || {
        thread::sleep(time);
        Ok(())
    };
    broker::fill_book(&site, BOOK)?;
    let mut watchers = Vec::new();
    // First, because the server later has memory that it can use again.
    for &clients in &args.clients {
        // The broker changes the book that they watch.
        let (watched, _) = broker::beside(&site, BOOK, || watchers::watch(&site, clients, time))?;
        watchers.push(watched);
    }
    let ((), broker_alone) = broker::beside(&site, OTHER, idle)?;
    let path = format!("/v1/marketdata/orderBook/L2?symbol={BOOK}");
    let reads = || wrk::read(&site, &path, args.seconds);
    let (reads, broker_during_reads) = broker::beside(&site, OTHER, reads)?;
    let reads_floor = wrk::read(&site, "/v1/time", args.seconds)?;
    let enter = || orders::enter(&site, args.rate, args.seconds);
    let (orders, broker_during_orders) = broker::beside(&site, OTHER, enter)?;
    Ok(Report {
        seconds: args.seconds,
        cores: thread::available_parallelism().map_or(1, usize::from),
        load: load.split(' ').next().unwrap_or_default().to_owned(),
        reads,
        reads_floor,
        orders,
        broker_alone,
        broker_during_reads,
        broker_during_orders,
        watchers,
    })
}

/// p50, p99 and the longest of times in any order.
fn quantiles(mut nanos: Vec<u64>) -> [u64; 3] {
    nanos.sort_unstable();
    let at = |place: usize| nanos.get(place).copied().unwrap_or(0);
    [at(nanos.len() / 2), at(nanos.len() * 99 / 100), nanos.last().copied().unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_measured_values() {
        assert_eq!(quantiles((1..=1_000).rev().collect()), [501, 991, 1_000]);
        assert_eq!(quantiles(Vec::new()), [0; 3]);
    }
}

//! `rialto bench api`: measures `rialto-api` in a venue of its own, over loopback.
//!
//! The third-party load generator wrk requests order books and, as a floor, the cheapest endpoint.
//! Orders are signed in advance and sent on a fixed schedule (open loop), which avoids coordinated
//! omission. Meanwhile a broker measures its latency over OUCH.

mod broker;
mod crowd;
mod error;
mod orders;
mod report;
mod round_trips;
mod site;
mod subscribers;
mod wrk;

use std::thread;
use std::time::Duration;

use rialto::sys::process::raise_file_limit;
use rialto_console::println;
use serde_json::{Value, json};

use self::error::Error;
use self::report::Report;
use self::site::{ApiVenue, BOOK, OTHER};
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::durability::Durability;
use crate::harness::figures::{Better, Figure, Figures};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::has_venue;

/// The program under test.
const SERVER: &str = "rialto-api";

/// Arguments of `rialto bench api`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "rialto, rialto-venue and rialto-api of the same build must be in this program's \
    directory, and wrk on the PATH (Debian: apt-get install wrk). All connections stay on the \
    loopback interface."
)]
pub(crate) struct Args {
    /// Duration of each phase, in seconds: 1 to 50.
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=50))]
    seconds: u32,
    /// Orders per second.
    #[arg(long, value_name = "N", default_value_t = 2_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=20_000))]
    rate: u32,
    /// Numbers of WebSocket subscribers to an order book; each number is measured.
    #[arg(long, value_name = "N,...", value_delimiter = ',', default_values_t = [1_000, 10_000])]
    clients: Vec<usize>,
    /// Measure only a crowd of so many customers with the web page's subscriptions: through a day's
    /// start, an auction, trading and a restart of the server. It needs no wrk.
    #[arg(long, value_name = "N", conflicts_with_all = ["rate", "clients"])]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=30_000))]
    crowd: Option<u32>,
    /// When the node confirms an order.
    #[arg(long, value_enum, default_value_t)]
    durability: Durability,
    #[command(flatten)]
    options: Common,
}

pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    let options = &args.options;
    has_venue(SERVER)?;
    let needs_host = options.json || options.has_files();
    let host = needs_host.then(|| Host::probe(&[0])).transpose()?;
    let measured = match args.crowd {
        Some(size) => crowd::measure(size, options.at_most(args.seconds, 2), args.durability)
            .map(|it| (json!({ "crowd": it }), it.text())),
        None => measure(args).map(|report| (json!(report), report.text())),
    };
    let (mut json, text) = measured.map_err(|error| BenchError::Program {
        program: "the bench".to_owned(),
        said: error.to_string(),
    })?;
    if let Some(host) = host {
        json["host"] = json!(host);
        json["host"]["durability"] = json!(args.durability);
        let figures = figures(&json);
        return Outcome::new(&host, json, text + "\n", &figures).finish("api", options);
    }
    println!("{text}");
    Ok(())
}

/// Why the benchmark cannot run on this machine; `None` if it can.
pub(crate) fn lacks() -> Option<String> {
    let no_server = has_venue(SERVER).err().map(|error| error.to_string());
    no_server
        .or_else(|| wrk::is_missing().then(|| "wrk is missing: apt-get install wrk".to_owned()))
}

/// The figures that `--compare` uses.
fn figures(report: &Value) -> Figures {
    let figures = [
        ("reads_per_s", "/reads/per_second", Better::Higher),
        ("reads_floor_per_s", "/reads_floor/per_second", Better::Higher),
        ("order_p50_ns", "/orders/p50_ns", Better::Lower),
        ("order_p99_ns", "/orders/p99_ns", Better::Lower),
        ("single_order_p50_ns", "/round_trips/rest/p50_ns", Better::Lower),
        ("watcher_p50_ns", "/watchers/0/p50_ns", Better::Lower),
        ("crowd_book_age_p99_ns", "/crowd/phases/3/book_age/p99_ns", Better::Lower),
        ("crowd_cancel_p99_ns", "/crowd/phases/3/cancels/p99_ns", Better::Lower),
    ];
    let found = figures.into_iter().filter_map(|(name, pointer, better)| {
        Some((name.to_owned(), Figure::once(better, report.pointer(pointer)?.as_f64()?)))
    });
    found.collect()
}

fn measure(args: &Args) -> Result<Report, Error> {
    raise_file_limit()?;
    let load = crate::harness::host::load()?;
    let site = ApiVenue::start(args.durability)?;
    let seconds = args.options.at_most(args.seconds, 2);
    let mut counts: Vec<_> = args.clients.iter().map(|&n| args.options.at_most(n, 1_000)).collect();
    if args.options.quick {
        counts.dedup();
    }
    let time = Duration::from_secs(seconds.into());
    let idle = || {
        thread::sleep(time);
        Ok(())
    };
    broker::fill_book(&site, BOOK)?;
    let mut watchers = Vec::new();
    // This phase runs first: later the server would reuse freed memory and hide the cost per
    // client.
    for clients in counts {
        // The broker's orders generate the book updates.
        let (fan_out, _) =
            broker::during(&site, BOOK, || subscribers::measure(&site, clients, time))?;
        watchers.push(fan_out);
    }
    let ((), broker_alone) = broker::during(&site, OTHER, idle)?;
    let path = format!("/v1/marketdata/orderBook/L2?symbol={BOOK}");
    let reads = || wrk::read(&site, &path, seconds);
    let (reads, broker_during_reads) = broker::during(&site, OTHER, reads)?;
    let reads_floor = wrk::read(&site, "/v1/time", seconds)?;
    let round_trips = round_trips::measure(&site, time)?;
    let enter = || orders::enter(&site, args.rate, seconds);
    let (orders, broker_during_orders) = broker::during(&site, OTHER, enter)?;
    Ok(Report {
        seconds,
        cores: thread::available_parallelism().map_or(1, usize::from),
        load,
        reads,
        reads_floor,
        round_trips,
        orders,
        broker_alone,
        broker_during_reads,
        broker_during_orders,
        watchers,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_taken_from_the_report() {
        let figures = figures(&json!({
            "reads": { "per_second": 40_000 },
            "orders": { "p50_ns": 390_000 },
            "watchers": [{ "p50_ns": 11 }],
        }));
        let names: Vec<_> = figures.keys().map(String::as_str).collect();
        assert_eq!(names, ["order_p50_ns", "reads_per_s", "watcher_p50_ns"]);
        let reads = &figures["reads_per_s"];
        assert_eq!((reads.rounds, reads.better), (1, Better::Higher));
    }
}

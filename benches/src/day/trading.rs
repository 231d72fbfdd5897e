//! The trading hours of a day: the brokers send their orders while the programs are sampled.

use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use rialto_harness::Venue;
use rialto_harness::http::Caller;

use super::Failure;
use super::args::{OrderFlow, VenueOptions};
use super::brokers::{self, Progress};
use super::processes::{POLL_INTERVAL, Processes};
use super::venue::order_entry;
use crate::harness::distribution::Distributions;
use crate::wire::ways::KernelWire;

/// The brokers wait while a gateway is further behind, so that their sessions do not time out.
const LAG_MAX: Duration = Duration::from_secs(3);

/// What the brokers have sent, and how long it took.
pub(super) struct Traded {
    pub(super) orders: u64,
    pub(super) cancels: u64,
    /// The latencies of OUCH, FIX and REST.
    pub(super) latencies: Distributions,
    pub(super) took: Duration,
}

/// Sends the orders of `flow` over OUCH, and a few over FIX and REST.
pub(super) fn trade(
    venue: &Venue,
    options: &VenueOptions,
    flow: OrderFlow,
    caller: &Caller,
    processes: &mut Processes,
) -> Result<Traded, Failure> {
    let (fix, rest) = brokers::connect(venue, caller)?;
    let entry = order_entry(venue);
    let ouch = brokers::log_in(venue, |from| KernelWire::connect(entry, from))?;
    let progress = Progress::default();
    let start = Instant::now();
    let latencies = thread::scope(|scope| {
        let threads = [
            ("ouch", scope.spawn(|| brokers::ouch(ouch, flow, &progress))),
            ("fix", scope.spawn(|| brokers::fix(fix, &progress))),
            ("rest", scope.spawn(|| brokers::rest(rest, &progress))),
        ];
        let mut watched = Ok(());
        while watched.is_ok() && !threads.iter().any(|(_, thread)| thread.is_finished()) {
            thread::sleep(POLL_INTERVAL);
            watched = processes.sample((100 * progress.orders.load(Relaxed) / flow.orders).min(99));
            let is_awaited = |name: &str| options.drop_segments || matches!(name, "fix" | "api");
            progress.must_wait.store(processes.lag(is_awaited) > LAG_MAX, Relaxed);
        }
        progress.is_over.store(true, Relaxed);
        let times = threads.map(|(name, thread)| match thread.join().expect("it does not panic") {
            Ok(times) => Ok((name.to_owned(), times)),
            Err(error) => Err(Failure::from(format!("the {name} broker: {error}"))),
        });
        watched.and_then(|()| times.into_iter().collect())
    })?;
    Ok(Traded {
        orders: progress.orders.into_inner(),
        cancels: progress.cancels.into_inner(),
        latencies,
        took: start.elapsed(),
    })
}

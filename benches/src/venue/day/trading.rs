//! The trading hours of a day: the brokers send their orders while the programs are sampled.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread;
use std::time::{Duration, Instant};

use rialto::types::Nanos;
use rialto_harness::Venue;
use rialto_harness::http::Caller;
use rialto_traders::generator::{Generator, Idle, Load, Pace, Sockets};

use super::processes::Processes;
use crate::harness::Common;
use crate::harness::distribution::{Distribution, Distributions};
use crate::venue::gateways::{self, FIX_SHARE, REST_SHARE};
use crate::venue::market::OUCH_FIRMS;
use crate::venue::options::VenueOptions;
use crate::venue::ouch::{self, Access, Broker, Habits, Times};
use crate::venue::{Failure, POLL_INTERVAL, TIMEOUT};

/// Unanswered orders of an OUCH session.
const IN_FLIGHT_MAX: usize = 256;
/// The pause between two rounds of the OUCH sessions, which is part of their times.
const ROUND: Duration = Duration::from_micros(250);
/// The brokers wait while a gateway is further behind, so that their sessions do not time out.
const LAG_MAX: Duration = Duration::from_secs(3);

/// The orders of a trading day.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct OrderFlow {
    /// New orders and replaces of the day. Cancels come on top.
    #[arg(long, value_name = "N", default_value_t = 2_000_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1_000..=10_000_000_000))]
    pub(super) orders: u64,
    /// Mean orders a second. One second in twenty has five times as many.
    #[arg(long, value_name = "N", default_value_t = 43_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(100..=10_000_000))]
    pub(super) rate: u64,
}

impl OrderFlow {
    /// With `--quick`, a short day.
    pub(super) fn within(self, options: &Common) -> Self {
        Self { orders: options.at_most(self.orders, 200_000), ..self }
    }
}

#[derive(Debug, Default)]
struct Progress {
    /// Accepted orders and replaces.
    orders: AtomicU64,
    cancels: AtomicU64,
    must_wait: AtomicBool,
    is_over: AtomicBool,
}

/// The counts and times of the brokers' requests.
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
    let (mut fix, mut rest) = gateways::connect(venue, caller)?;
    let access = Access::of(venue, OUCH_FIRMS)?;
    let sockets = Sockets::new([access.order_entry.into()])?;
    let ouch = access.connect(sockets, Habits { has_cancels_on_top: true, ..Habits::default() })?;
    let progress = Progress::default();
    let start = Instant::now();
    let latencies = thread::scope(|scope| {
        let threads = [
            ("ouch", scope.spawn(|| send_over_ouch(ouch, flow, &progress))),
            ("fix", scope.spawn(|| with_share(FIX_SHARE, &progress, || Ok(fix.bid()?)))),
            ("rest", scope.spawn(|| with_share(REST_SHARE, &progress, || rest.trade()))),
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

fn send_over_ouch(
    mut generator: Generator<Sockets, Broker>,
    day: OrderFlow,
    progress: &Progress,
) -> Result<Distribution, Failure> {
    let sessions = 0..OUCH_FIRMS as usize;
    generator.tally = Times::of(Nanos::ZERO..Nanos::MAX);
    generator.idle = Idle::Spin;
    let load = Load::of(Pace::Day { rate: day.rate });
    generator.follow(Load { sessions: sessions.clone().into(), window: IN_FLIGHT_MAX, ..load });
    let mut counted = 0;
    let mut count = |times: &Times| {
        progress.orders.fetch_add(times.orders.len() - counted, Relaxed);
        counted = times.orders.len();
    };
    while !progress.is_over.load(Relaxed) && progress.orders.load(Relaxed) < day.orders {
        if progress.must_wait.load(Relaxed) {
            generator.listen()?;
        } else {
            generator.cycle(Nanos::ZERO)?;
        }
        count(&generator.tally);
        thread::sleep(ROUND);
    }
    generator.idle = Idle::Sleep;
    ouch::finish(&mut generator, sessions);
    generator.await_answers(TIMEOUT)?;
    count(&generator.tally);
    progress.cancels.fetch_add(generator.tally.cancels, Relaxed);
    Ok(generator.tally.orders)
}

/// `trade` enters an order, cancels it, and returns the time until its acceptance. It runs at least
/// once a second, which keeps its connection alive.
fn with_share(
    share: u64,
    progress: &Progress,
    mut trade: impl FnMut() -> Result<u64, Failure>,
) -> Result<Distribution, Failure> {
    let mut times = Distribution::default();
    let mut count = 0;
    let mut last = Instant::now();
    while !progress.is_over.load(Relaxed) {
        if count * share > progress.orders.load(Relaxed) && last.elapsed().as_secs() == 0 {
            thread::sleep(Duration::from_millis(5));
            continue;
        }
        (count, last) = (count + 1, Instant::now());
        times.record(trade()?);
        progress.orders.fetch_add(1, Relaxed);
        progress.cancels.fetch_add(1, Relaxed);
    }
    Ok(times)
}

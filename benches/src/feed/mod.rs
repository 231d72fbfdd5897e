//! `rialto bench feed`: measures what the views of the market cost for each event, compared with
//! only reading the events; what it costs to read the levels of a book; how fast the feed is
//! published; and how fast subscribers receive lost messages and snapshots. All measurements use
//! event logs of the engine bench's workload, with 100 instruments.
//!
//! The costs are CPU times of the thread, so that other load disturbs less. Each is the median of
//! several rounds in which the measurements take turns.
#![expect(clippy::float_arithmetic, reason = "rates")]

mod publish;
mod services;

use std::hint::black_box;
use std::path::Path;

use rialto::engine::{Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::event_store::{LogKind, Options, Reader, StoreError, Writer};
use rialto::market_data::views::{Follower, TradeSettings, ViewError};
use rialto::matching::BookSide;
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::event::Event;
use rialto::types::{FRAME_COMMANDS_MAX, InstrumentId, Position};
use rialto_console::eprintln;
use rialto_runtime::quantile::{median, quantiles};
use rialto_workloads::{Crowd, Log, Workload};
use serde_json::{Value, json};

use self::services::Services;
use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::distribution::Distribution;
use crate::harness::figures::{Figure, Figures, each, float};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::scratch;

/// Arguments of `rialto bench feed`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench feed\n  \
    rialto bench feed --json --rounds 9\n\n\
    The event log goes to /dev/shm, which needs 2 GiB of space. Build with --release.")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Number of rounds in which the measurements take turns.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    rounds: u32,
    /// Run only one in so many commands.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    shorten: u32,
}

const INSTRUMENTS: u16 = 100;
/// Orders in each book before the timed part, and commands in the timed part.
const PREFILLED: usize = 1_000;
const COMMANDS: usize = 4_000_000;
const CROWD: Crowd = Crowd { firms: 10, ports: 20, accounts: 100 };
/// The first term of the workload's log.
const TERM: u32 = 1;

/// For the snapshot: orders in each of the 100 books, and commands after them.
const RESTING: usize = 10_000;
const COMMANDS_AFTER: usize = 1_000_000;
/// Number of requests for lost messages.
const REQUESTS: u32 = 10_000;

/// Number of times that a book is read in a round, and number of levels that are read on each side.
const DEPTH_READS: u32 = 1_000_000;
const DEPTH: usize = 10;

/// The results of each round: times in picoseconds, for each event or for each time a book is read.
#[derive(Debug, Default)]
struct Report {
    events: u64,
    messages: u64,
    read: Vec<u64>,
    orders: Vec<u64>,
    views: Vec<u64>,
    depth: Vec<u64>,
    /// For each event of the log.
    publish: Vec<u64>,
}

/// Runs the bench.
pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    let rounds = args.options.at_most(args.rounds, 3);
    let shorten = args.options.at_least(args.shorten, 20);
    let host = Host::probe(&[0])?;
    let memory = scratch("/dev/shm", "feed")?;
    eprintln!("bench: event log");
    let count = COMMANDS / shorten as usize;
    let (events, from) = made(&memory.path().join("events"), PREFILLED, count)?;
    let candles = memory.path().join("candles");
    // The first pass takes the page faults and cache misses, which would count against the floor.
    Report::default().read(&events, from)?;
    let mut report = Report::default();
    for round in 0..rounds {
        eprintln!("bench: round {} of {}", round + 1, rounds);
        report.read(&events, from)?;
        let mut follower = Follower::new(events.clone())?;
        report.events = timed(&mut follower, from, &mut report.orders)?;
        report.read_depth(&follower, shorten);
        let directory = Some(candles.clone());
        let settings = TradeSettings { directory, ..TradeSettings::default() };
        let mut follower = Follower::with_trades(events.clone(), settings)?;
        timed(&mut follower, from, &mut report.views)?;
        drop(follower);
        let published = publish::publish(events.clone(), TERM)?;
        report.messages = published.messages;
        let all = last_sequence(&events)?;
        report.publish.push(published.cpu.0 * 1_000 / all.max(1));
    }
    drop(events);
    eprintln!("bench: snapshot and lost messages");
    let divisor = shorten as usize;
    let resting = (RESTING / divisor).max(1);
    let commands = COMMANDS_AFTER / divisor;
    let (events, _) = made(&memory.path().join("large"), resting, commands)?;
    let services = services::serve(&events, TERM, (REQUESTS / shorten).max(1))?;
    let figures = report.figures(&services);
    let text = report.table(&services);
    let outcome = Outcome::new(&host, report.json(&services, &host, rounds), text, &figures);
    Ok(outcome.with(vec![("request".to_owned(), Distribution::back_to_back(&services.requests))]))
}

/// Makes the events of `count` commands, after `per_book` orders in each book. Also returns the
/// position where the events of these commands begin.
fn made(directory: &Path, per_book: usize, count: usize) -> Result<(Reader, Position), BenchError> {
    let workload = Workload::mixed(0xA, INSTRUMENTS, per_book, count);
    let log = Log::new(&workload, CROWD, FRAME_COMMANDS_MAX);
    drop(workload);
    let options = Options::new(LogKind::Events, MEMORY_SEGMENT_BYTES);
    let (mut events, _) = Writer::open(directory, options)?;
    let mut engine = Engine::new(&log.limits(), IndexSeed::new([7; IndexSeed::BYTES]));
    let mut from = Position::FIRST;
    for (at, (header, payload)) in log.frames().enumerate() {
        if at == log.filled_frames() {
            from = engine.chain().end;
        }
        engine.apply(header, payload, &mut events)?;
    }
    events.commit(engine.chain().end);
    Ok((events.reader(), from))
}

/// Follows the log to its end, and adds the time per event after `from` to `times`. Returns the
/// number of these events.
fn timed(follower: &mut Follower, from: Position, times: &mut Vec<u64>) -> Result<u64, ViewError> {
    while follower.events().position() < from {
        follower.follow(1)?;
    }
    let first = follower.view().sequence();
    let begin = thread_cpu_time();
    while follower.follow(1_024)? > 0 {}
    let time = thread_cpu_time().since(begin);
    let events = follower.view().sequence() - first;
    times.push(time.0 * 1_000 / events.max(1));
    Ok(events)
}

fn last_sequence(events: &Reader) -> Result<u64, StoreError> {
    let mut reader = events.clone();
    let last = Position(events.committed().0.saturating_sub(1));
    let header = reader.frame_containing(last)?.header;
    Ok(header.first_sequence + u64::from(header.count) - 1)
}

impl Report {
    /// Reads the same events without updating a view.
    fn read(&mut self, events: &Reader, from: Position) -> Result<(), BenchError> {
        let mut events = events.clone();
        events.seek(from)?;
        let mut count = 0;
        let mut numbers = 0;
        let begin = thread_cpu_time();
        while let Some(frame) = events.next_frame()? {
            for record in frame.records().map_while(Result::ok) {
                count += 1;
                if let Ok(Event::Executed(event)) = Event::parse(record.lines) {
                    numbers ^= event.match_number.0;
                }
            }
        }
        let time = thread_cpu_time().since(begin);
        black_box(numbers);
        self.read.push(time.0 * 1_000 / u64::max(count, 1));
        Ok(())
    }

    /// Reads both sides of one book after another.
    fn read_depth(&mut self, follower: &Follower, shorten: u32) {
        let books = follower.view().books();
        let reads = DEPTH_READS / shorten;
        let begin = thread_cpu_time();
        for number in 0..reads {
            // Each instrument once in a hundred times, but not in numerical order.
            let id = u16::try_from(number * 37 % u32::from(INSTRUMENTS)).expect("below 100") + 1;
            for side in [BookSide::Bids, BookSide::Asks] {
                for level in books.levels(InstrumentId(id), side).take(DEPTH) {
                    black_box(level);
                }
            }
        }
        let time = thread_cpu_time().since(begin);
        self.depth.push(time.0 * 1_000 / u64::from(reads.max(1)));
    }

    /// The figures for comparisons with other runs.
    fn figures(&self, services: &Services) -> Figures {
        // Picoseconds for each event.
        let nanos = |times: &[u64]| Figure::lower(each(times, 1_000));
        let published = self.publish.iter().map(|&time| 1e12 / float(time.max(1)));
        let figures = [
            ("read_ns", nanos(&self.read)),
            ("orders_ns", nanos(&self.orders)),
            ("views_ns", nanos(&self.views)),
            ("depth10_ns", nanos(&self.depth)),
            ("publish_events_per_s", Figure::higher(published)),
            ("request_p50_ns", Figure::lower([float(median(&services.requests))])),
            ("snapshot_ms", Figure::lower([float(services.snapshot_ms)])),
        ];
        figures.into_iter().map(|(name, figure)| (name.to_owned(), figure)).collect()
    }

    fn json(&self, services: &Services, host: &Host, rounds: u32) -> Value {
        let [request_p50, request_p99] = quantiles(&services.requests, [500, 990]);
        let nanos = |times: &[u64]| median(times).div_ceil(1_000);
        let update =
            |times: &[u64]| median(times).saturating_sub(median(&self.read)).div_ceil(1_000);
        json!({
            "events": self.events,
            "read_ns": nanos(&self.read),
            "orders_ns": nanos(&self.orders),
            "views_ns": nanos(&self.views),
            "orders_update_ns": update(&self.orders),
            "views_update_ns": update(&self.views),
            "depth10_ns": nanos(&self.depth),
            "publish_events_per_s": self.published(),
            "publish_messages": self.messages,
            "request_p50_ns": request_p50,
            "request_p99_ns": request_p99,
            "snapshot_orders": services.orders,
            "snapshot_ms": services.snapshot_ms,
            "snapshot_published_meanwhile": services.published,
            "rounds": rounds,
            "host": host,
        })
    }

    /// Events of the log that the publisher processes in one second of CPU time.
    fn published(&self) -> u64 {
        1_000_000_000_000 / median(&self.publish).max(1)
    }

    fn table(&self, services: &Services) -> String {
        let [request_p50, request_p99] = quantiles(&services.requests, [500, 990]);
        let nanos = |times: &[u64]| median(times).div_ceil(1_000);
        let Self { events, read, orders, views, depth, .. } = self;
        let lines = [
            format!("{events} events of {INSTRUMENTS} instruments, CPU time for each:"),
            format!("{:>8} ns  to read it only", nanos(read)),
            format!("{:>8} ns  to read it and update the visible orders", nanos(orders)),
            format!(
                "{:>8} ns  to read it and update orders, last trades and candles",
                nanos(views)
            ),
            format!("{:>8} ns  to read {DEPTH} levels on both sides of a book", nanos(depth)),
            format!("{:>8} events/s published on one core", self.published()),
            format!(
                "{request_p50:>8} ns  until lost messages are sent again (p99 {request_p99} ns)"
            ),
            format!(
                "{:>8} ms  to read a snapshot of {} orders while {} messages are published",
                services.snapshot_ms, services.orders, services.published
            ),
        ];
        lines.join("\n") + "\n"
    }
}

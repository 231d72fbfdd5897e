//! Measures the engines in turns, each starting with empty books in every round.

use std::hint::black_box;
use std::time::Instant;

use rialto::cli::replay;
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::{FRAME_COMMANDS_MAX, Line, Nanos};
use rialto_console::eprintln;
use rialto_workloads::{
    Appender, Crowd, Flow, Kind, Log, Matcher, NaiveBooks, OurBooks, Run, SlabBooks, TradeHash,
    Workload, apply, execute, run_once,
};
use serde_json::json;

use super::report::{Figures, Report, Sparse};
use super::{Args, bulk, crowded, flows, limits, path};
use crate::error::BenchError;
use crate::harness::host::Host;
use crate::harness::nanos;
use crate::harness::outcome::Outcome;

/// Number of operations in the flows and in workloads (a) and (b), and of orders in (c).
const FLOW: usize = 2_700_000;
const MANY_BOOKS: usize = 2_700_000;
const ONE_BOOK: usize = 2_000_000;
const SPARSE_ORDERS: u32 = 1_000_000;
/// Number of resting orders for the measurement of memory.
const CROWDED_ORDERS: u32 = 10_000_000;

/// Runs all measurements, with progress on standard error.
pub(super) fn measure(args: &Args) -> Result<Report, BenchError> {
    let (rounds, shorten) = size(args);
    let mut report = Report::new(Host::probe(&[0])?, rounds);
    // A bad file is reported at once; the flow is made after the measurement of memory.
    if !args.recorded.is_empty() {
        replay::count_messages(&args.recorded)?;
    }
    // Measured first, before other measurements leave memory behind.
    eprintln!("bench: memory");
    let orders = CROWDED_ORDERS / shorten;
    report.crowded = (orders, crowded::bytes_of(orders)?);
    let commands = FLOW / shorten as usize;
    let read = || replay::flow(&args.recorded, commands);
    let recorded = (!args.recorded.is_empty()).then(read).transpose()?;
    report.flows.push(flows::measure("ordinary", &Flow::ordinary(100, 3_000, commands), rounds)?);
    if let Some(flow) = recorded {
        report.flows.push(flows::measure("recorded", &flow, rounds)?);
    }
    let a = Workload::many_books(MANY_BOOKS / shorten as usize);
    let b = Workload::one_book(ONE_BOOK / shorten as usize);
    for (name, workload) in [("a", &a), ("b", &b)] {
        eprintln!("bench: {name}");
        let mut figures = mixed(name, workload, rounds)?;
        if args.limits {
            figures.limits = limits::costs(workload, rounds);
        }
        report.mixed.push((name, figures));
    }
    eprintln!("bench: c");
    report.sparse = sparse(SPARSE_ORDERS / shorten, rounds)?;
    report.null_ns = null(rounds);
    eprintln!("bench: bulk");
    report.bulk = bulk::bulk(bulk::ORDERS / shorten, rounds);
    eprintln!("bench: path");
    report.path = Some(path::measure(rounds, shorten, args.core)?);
    Ok(report)
}

/// Measures only the path of requests through a node.
pub(super) fn path_alone(args: &Args) -> Result<Outcome, BenchError> {
    let (rounds, shorten) = size(args);
    let host = Host::probe(&[args.core])?;
    let path = path::measure(rounds, shorten, args.core)?;
    let text = path.text().trim_start().to_owned() + "\n";
    let json = json!({ "path": path.json(), "rounds": rounds, "host": host });
    let figures = path.figures().into_iter().collect();
    Ok(Outcome::new(&host, json, text, &figures).with(vec![path.distribution()]))
}

/// Number of rounds, and the divisor of all numbers of commands.
fn size(args: &Args) -> (u32, u32) {
    (args.options.at_most(args.rounds, 3), args.options.at_least(args.shorten, 20))
}

fn mixed(name: &'static str, workload: &Workload, rounds: u32) -> Result<Figures, BenchError> {
    let &Workload { instruments, resting_max, numbers, .. } = workload;
    let ours = || OurBooks::new(instruments, resting_max, numbers);
    let mut figures = Figures::new(workload.timed().len());
    let log = Log::new(workload, Crowd::FULL, FRAME_COMMANDS_MAX);
    let from_events = log.trade_hash();
    for _ in 0..rounds {
        let matching = run_once(&mut ours(), workload);
        let slab = run_once(&mut SlabBooks::new(instruments, numbers), workload);
        let naive = run_once(&mut NaiveBooks::default(), workload);
        if [slab.hash, naive.hash, from_events] != [matching.hash; 3] {
            return Err(BenchError::Trades { workload: name });
        }
        figures.hash = matching.hash;
        figures.trades = matching.trades;
        figures.matching.push(matching.time);
        figures.slab.push(slab.time);
        figures.naive.push(naive.time);
        figures.engine.push(engine_time(&log));
    }
    drop(log);
    figures.latencies = latencies(&mut ours(), workload);
    figures.engine_latencies = engine_latencies(&Log::new(workload, Crowd::FULL, 1));
    Ok(figures)
}

pub(super) fn engine_time(log: &Log) -> Nanos {
    let mut appender = Appender::new();
    let mut engine = log.engine(&mut appender);
    let start = thread_cpu_time();
    apply(&mut engine, &log.timed, &mut appender);
    thread_cpu_time().since(start)
}

/// The time of each single command in its own frame, sorted.
fn engine_latencies(log: &Log) -> Vec<u64> {
    let mut appender = Appender::new();
    let mut engine = log.engine(&mut appender);
    let overhead = clock_overhead();
    let mut times = Vec::with_capacity(log.timed.len());
    for (header, payload) in &log.timed {
        let start = Instant::now();
        engine.apply(header, payload, &mut appender).expect("it took them before");
        times.push(nanos(start.elapsed()).saturating_sub(overhead));
    }
    times.sort_unstable();
    times
}

/// The shortest time between two readings of the clock.
fn clock_overhead() -> u64 {
    (0..1_000).map(|_| nanos(Instant::now().elapsed())).min().unwrap_or(0)
}

/// The time of each single operation, sorted. The time for reading the clock, about 20 ns, is
/// subtracted.
fn latencies(matcher: &mut impl Matcher, workload: &Workload) -> Vec<u64> {
    let overhead = clock_overhead();
    let (before, counted) = workload.operations.split_at(workload.prefilled);
    for operation in before {
        matcher.apply(operation, &mut |_| {});
    }
    let mut times = Vec::with_capacity(counted.len());
    for (at, operation) in counted.iter().enumerate() {
        let start = Instant::now();
        matcher.look_ahead(&counted[at + 1..]);
        matcher.apply(operation, &mut |trade| {
            black_box(trade);
        });
        times.push(nanos(start.elapsed()).saturating_sub(overhead));
    }
    times.sort_unstable();
    times
}

fn sparse(orders: u32, rounds: u32) -> Result<Sparse, BenchError> {
    let (workload, ends) = Workload::sparse_book(orders);
    let mut sparse = Sparse::new(ends, orders);
    for _ in 0..rounds {
        let matching = phases(&mut OurBooks::new(1, orders, workload.numbers), &workload, ends);
        let slab = phases(&mut SlabBooks::new(1, workload.numbers), &workload, ends);
        let naive = phases(&mut NaiveBooks::default(), &workload, ends);
        if [slab.1, naive.1] != [matching.1; 2] {
            return Err(BenchError::Trades { workload: "c" });
        }
        sparse.hash = matching.1;
        sparse.add([matching.0, slab.0, naive.0]);
    }
    Ok(sparse)
}

fn phases(
    matcher: &mut impl Matcher,
    workload: &Workload,
    ends: [usize; 3],
) -> ([Nanos; 3], TradeHash) {
    let mut run = Run { time: Nanos::ZERO, hash: TradeHash::default(), trades: 0 };
    let mut from = 0;
    let times = ends.map(|end| {
        let start = thread_cpu_time();
        execute(matcher, &workload.operations[from..end], &mut run);
        from = end;
        thread_cpu_time().since(start)
    });
    (times, run.hash)
}

/// The minimum that every engine needs: reading a command of two lines and writing an event of two
/// lines, each at a new place in a large memory. In thousandths of a nanosecond.
fn null(rounds: u32) -> u64 {
    const COMMANDS: usize = 1 << 20;
    let commands = vec![[Line([1; 64]); 2]; COMMANDS];
    let mut events = vec![[Line([0; 64]); 2]; COMMANDS];
    let mut times = Vec::new();
    for _ in 0..=rounds {
        let start = thread_cpu_time();
        for (event, command) in events.iter_mut().zip(&commands) {
            let mut record = *black_box(command);
            record[0].0[0] = Kind::Cancel as u8;
            *event = record;
        }
        black_box(&events);
        times.push(thread_cpu_time().since(start).0 * 1_000 / COMMANDS as u64);
    }
    // The first round maps the pages and does not count.
    let counted = &mut times[1..];
    counted.sort_unstable();
    counted[counted.len() / 2]
}

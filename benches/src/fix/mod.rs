//! `rialto bench fix`: order latency through the FIX gateway compared with OUCH, and the gateway's
//! throughput. It starts its own node on the loopback interface.

pub(crate) mod client;
mod relay;
mod site;

use std::fmt::Write as _;
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto::client::{Incoming, SessionClient};
use rialto::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto::wire::ouch::{Cancel, Enter, Options};
use rialto_runtime::quantile::quantiles;
use serde::Serialize;
use serde_json::json;

use self::client::Client;
use self::site::Site;
use crate::error::BenchError;
use crate::harness::figures::{Better, Figure, Figures, float};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::beside;
use crate::harness::{Common, PATIENCE, nanos_since};

/// The program under test.
pub(crate) const GATEWAY: &str = "rialto-fix";

/// Arguments of `rialto bench fix`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The programs rialto and rialto-fix of the same build must be in this \
    program's directory. All connections stay on the loopback interface.")]
pub(crate) struct Args {
    /// Duration of each measurement, in seconds: 1 to 60.
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=60))]
    seconds: u64,
    /// Concurrent sessions in the throughput measurement: 1 to 200.
    #[arg(long, value_name = "N", default_value_t = 50)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=200))]
    sessions: u16,
    /// Orders in flight per session: 1 to 1000.
    #[arg(long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000))]
    window: u32,
    /// Set by `rialto fix bench`: leave the host and the figures out of the JSON.
    #[arg(long, hide = true)]
    bare: bool,
    #[command(flatten)]
    options: Common,
}

/// Latency percentiles.
#[derive(Clone, Copy, Debug, Serialize)]
struct Times {
    p50_ns: u64,
    p99_ns: u64,
    orders: usize,
}

/// The results for one mode of the gateway.
#[derive(Debug, Serialize)]
struct Measured {
    /// From an order to its acknowledgement, with one order in flight.
    fix: Times,
    ouch: Times,
    /// Over OUCH through a plain TCP relay.
    relay: Times,
    /// The p50 over FIX divided by the p50 over OUCH.
    ratio: String,
    /// Throughput over all sessions.
    orders_per_second: u64,
    /// Memory of the gateway for each session, in bytes.
    session_bytes: u64,
}

#[derive(Debug, Serialize)]
struct Report {
    #[serde(flatten)]
    sleeping: Measured,
    /// With `--spin`.
    spinning: Measured,
    sessions: u16,
    cores: usize,
}

pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    let options = &args.options;
    if !args.bare && (options.json || options.compare.is_some() || options.outcome.is_some()) {
        let host = Host::look(&[0])?;
        let report = report(args)?;
        let mut json = json!(report);
        json["host"] = json!(host);
        return Outcome::new(&host, json, table(&report), &figures(&report)).finish("fix", options);
    }
    let report = report(args)?;
    if options.json {
        println!("{}", serde_json::to_string(&report).expect("a struct of numbers and strings"));
    } else {
        print!("{}", table(&report));
    }
    Ok(())
}

fn report(args: &Args) -> Result<Report, BenchError> {
    beside(GATEWAY)?;
    let failed = |error: io::Error| BenchError::Program {
        program: "the bench".to_owned(),
        said: error.to_string(),
    };
    Ok(Report {
        sleeping: measure(args, false).map_err(failed)?,
        spinning: measure(args, true).map_err(failed)?,
        sessions: args.sessions,
        cores: thread::available_parallelism().map_or(1, usize::from),
    })
}

fn figures(Report { sleeping, spinning, .. }: &Report) -> Figures {
    let figures = [
        ("fix_p50_ns", Better::Lower, sleeping.fix.p50_ns),
        ("ouch_p50_ns", Better::Lower, sleeping.ouch.p50_ns),
        ("relay_p50_ns", Better::Lower, sleeping.relay.p50_ns),
        ("spinning_fix_p50_ns", Better::Lower, spinning.fix.p50_ns),
        ("spinning_ouch_p50_ns", Better::Lower, spinning.ouch.p50_ns),
        ("spinning_orders_per_s", Better::Higher, spinning.orders_per_second),
        ("orders_per_s", Better::Higher, sleeping.orders_per_second),
        ("session_bytes", Better::Lower, sleeping.session_bytes),
    ];
    figures
        .map(|(name, better, value)| (name.to_owned(), Figure::once(better, float(value))))
        .into()
}

fn table(report: &Report) -> String {
    // Writing to a String cannot fail.
    let mut out = String::new();
    for (gateway, measured) in
        [("gateway", &report.sleeping), ("gateway with --spin", &report.spinning)]
    {
        let us = |nanos: u64| nanos / 1_000;
        let _ = writeln!(out, "{gateway:<22}{:>8}{:>8}", "p50 us", "p99 us");
        let ways = [
            ("order over FIX", measured.fix),
            ("over OUCH", measured.ouch),
            ("over OUCH and a relay", measured.relay),
        ];
        for (name, times) in ways {
            let _ = writeln!(out, "{name:<22}{:>8}{:>8}", us(times.p50_ns), us(times.p99_ns));
        }
        let _ = writeln!(out, "FIX / OUCH            {:>8}", measured.ratio);
        let _ =
            writeln!(out, "{} sessions: {} orders/s", report.sessions, measured.orders_per_second);
        let _ = writeln!(out, "memory of a session: {} KiB\n", measured.session_bytes / 1_024);
    }
    out
}

/// Starts a node and a gateway, and measures them.
fn measure(args: &Args, spins: bool) -> io::Result<Measured> {
    let site = Site::start(args.sessions, spins)?;
    let time = Duration::from_secs(args.options.at_most(args.seconds, 2));
    let [fix, ouch, relay] = latency(&site, time)?;
    let before = site.gateway.memory()?;
    let (orders_per_second, after) = throughput(&site, args, time)?;
    let hundredths = fix.p50_ns * 100 / ouch.p50_ns.max(1);
    Ok(Measured {
        fix,
        ouch,
        relay,
        ratio: format!("{}.{:02}", hundredths / 100, hundredths % 100),
        orders_per_second,
        session_bytes: after.saturating_sub(before) / u64::from(args.sessions),
    })
}

fn times(nanos: &[u64]) -> Times {
    let [p50_ns, p99_ns] = quantiles(nanos, [500, 990]);
    Times { p50_ns, p99_ns, orders: nanos.len() }
}

/// Interleaves orders over FIX, over OUCH and over relayed OUCH, so that all three see the same
/// load on the host.
fn latency(site: &Site, time: Duration) -> io::Result<[Times; 3]> {
    let mut fix = Client::log_on(site, 0)?;
    let mut ouch = site.exchange.log_in("BETA01")?;
    let mut relayed = site.relayed()?;
    let (mut by_fix, mut by_ouch, mut by_relay) = (Vec::new(), Vec::new(), Vec::new());
    let end = Instant::now() + time;
    for number in 1.. {
        if Instant::now() > end {
            break;
        }
        let start = Instant::now();
        fix.enter(1, "0")?;
        fix.await_reports(1)?;
        by_fix.push(nanos_since(start));
        fix.cancel()?;
        fix.await_reports(1)?;
        by_ouch.push(enter(&mut ouch, number)?);
        by_relay.push(enter(&mut relayed, number)?);
    }
    Ok([by_fix, by_ouch, by_relay].map(|nanos| times(&nanos)))
}

/// Enters an order over OUCH, and cancels it. Returns the time to its acceptance.
fn enter(session: &mut SessionClient, number: u32) -> io::Result<u64> {
    let symbol = Symbol::new("ACME").expect("a symbol of the market");
    let number = UserRefNum(number);
    let (quantity, price) = (Quantity(1), Price(240_000));
    let order = Enter::new(number, Side::Buy, quantity, symbol, price, TimeInForce::Day);
    let start = Instant::now();
    session.enter(&order, &Options::default()).map_err(io::Error::other)?;
    session.flush().map_err(io::Error::other)?;
    await_message(session, b'A')?;
    let took = nanos_since(start);
    session
        .cancel(&Cancel::new(number, Quantity::ZERO), &Options::default())
        .map_err(io::Error::other)?;
    session.flush().map_err(io::Error::other)?;
    await_message(session, b'C')?;
    Ok(took)
}

fn await_message(session: &mut SessionClient, kind: u8) -> io::Result<()> {
    loop {
        match session.receive(PATIENCE).map_err(io::Error::other)? {
            Some(Incoming::Message { message, .. }) if message[0] == kind => return Ok(()),
            Some(Incoming::Message { message, .. }) if message[0] != b'J' => {}
            other => return Err(io::Error::other(format!("unexpected answer {other:?}"))),
        }
    }
}

/// Orders per second over all sessions, and the gateway's memory once they are logged on. One
/// thread serves the sessions round-robin: it reads a window's reports, then sends the next window.
fn throughput(site: &Site, args: &Args, time: Duration) -> io::Result<(u64, u64)> {
    // The book is empty, so each IOC order gets exactly one report.
    const IOC: &str = "3";
    let clients = (1..=args.sessions).map(|index| Client::log_on(site, index));
    let mut clients = clients.collect::<io::Result<Vec<_>>>()?;
    let memory = site.gateway.memory()?;
    let (start, mut orders) = (Instant::now(), 0);
    clients.iter_mut().try_for_each(|client| client.enter(args.window, IOC))?;
    let mut is_running = true;
    while is_running {
        is_running = start.elapsed() < time;
        for client in &mut clients {
            client.await_reports(args.window)?;
            orders += u64::from(args.window);
            if is_running {
                client.enter(args.window, IOC)?;
            }
        }
    }
    let millis = (nanos_since(start) / 1_000_000).max(1);
    Ok((orders * 1_000 / millis, memory))
}

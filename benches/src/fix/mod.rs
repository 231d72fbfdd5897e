//! `rialto fix bench`: compares an order's way through this program with that over OUCH, beside a
//! node of its own on the loopback interface.

mod client;
mod relay;
mod site;

use std::io::{self, Write as _};
use std::thread;
use std::time::{Duration, Instant};

use client::Client;
use rialto_client::{Incoming, SessionClient};
use rialto_protocol::types::{Price, Quantity, Side, Symbol, TimeInForce, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, Options};
use serde::Serialize;
use site::Site;
use tokio::runtime::Builder;
use tokio::task::JoinSet;

use crate::Failure;

/// Arguments of `rialto fix bench`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The program rialto of the same build must lie beside this one. All \
    connections stay on the loopback interface.")]
pub(crate) struct Args {
    /// How long each part takes, in seconds: 1 to 60.
    #[arg(long, value_name = "S", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=60))]
    seconds: u64,
    /// Sessions that enter orders as fast as they are answered: 1 to 200.
    #[arg(long, value_name = "N", default_value_t = 50)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=200))]
    sessions: u16,
    /// Orders of each session that wait for their answers: 1 to 1000.
    #[arg(long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000))]
    window: u32,
    /// Print the results as a line of JSON.
    #[arg(long)]
    json: bool,
}

/// Times in nanoseconds.
#[derive(Clone, Copy, Debug, Serialize)]
struct Times {
    p50_ns: u64,
    p99_ns: u64,
    orders: usize,
}

/// What was measured with one gateway.
#[derive(Debug, Serialize)]
struct Measured {
    /// From an order to its acceptance, one order at a time, in turns.
    fix: Times,
    ouch: Times,
    /// Over OUCH through a program that only passes bytes on.
    relay: Times,
    /// The p50 over FIX in parts of that over OUCH.
    ratio: String,
    /// All sessions together.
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

/// Longest wait for an answer.
const ANSWER_MAX: Duration = Duration::from_secs(10);

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let report = Report {
        sleeping: measure(args, false)?,
        spinning: measure(args, true)?,
        sessions: args.sessions,
        cores: thread::available_parallelism().map_or(1, usize::from),
    };
    let mut out = io::stdout();
    if args.json {
        let line = serde_json::to_string(&report).map_err(io::Error::from)?;
        writeln!(out, "{line}")?;
        return Ok(());
    }
    for (gateway, measured) in
        [("gateway", &report.sleeping), ("gateway with --spin", &report.spinning)]
    {
        let us = |nanos: u64| nanos / 1_000;
        writeln!(out, "{gateway:<22}{:>8}{:>8}", "p50 us", "p99 us")?;
        let ways = [
            ("order over FIX", measured.fix),
            ("over OUCH", measured.ouch),
            ("over OUCH and a relay", measured.relay),
        ];
        for (name, times) in ways {
            writeln!(out, "{name:<22}{:>8}{:>8}", us(times.p50_ns), us(times.p99_ns))?;
        }
        writeln!(out, "FIX / OUCH            {:>8}", measured.ratio)?;
        writeln!(out, "{} sessions: {} orders/s", report.sessions, measured.orders_per_second)?;
        writeln!(out, "memory of a session: {} KiB\n", measured.session_bytes / 1_024)?;
    }
    Ok(())
}

/// Measures a gateway that has just started.
fn measure(args: &Args, spins: bool) -> Result<Measured, Failure> {
    let site = Site::start(args.sessions, spins)?;
    let time = Duration::from_secs(args.seconds);
    let [fix, ouch, relay] = latency(&site, time)?;
    let before = site.gateway.memory()?;
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let (orders_per_second, after) = runtime.block_on(throughput(&site, args, time))?;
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

fn wrong(what: impl std::fmt::Display) -> Failure {
    Failure::Other(format!("the bench failed: {what}"))
}

fn times(mut nanos: Vec<u64>) -> Times {
    nanos.sort_unstable();
    let at = |place: usize| nanos.get(place).copied().unwrap_or(0);
    let orders = nanos.len();
    Times { p50_ns: at(orders / 2), p99_ns: at(orders * 99 / 100), orders }
}

fn since(start: Instant) -> u64 {
    u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX)
}

/// Enters an order over FIX, one over OUCH and one over OUCH and a relay in turns, so that all have
/// the same machine.
fn latency(site: &Site, time: Duration) -> Result<[Times; 3], Failure> {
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
        fix.enter("0")?;
        fix.await_reports(1)?;
        by_fix.push(since(start));
        fix.cancel()?;
        fix.await_reports(1)?;
        by_ouch.push(enter(&mut ouch, number)?);
        by_relay.push(enter(&mut relayed, number)?);
    }
    Ok([by_fix, by_ouch, by_relay].map(times))
}

/// Enters an order over OUCH, and cancels it. Returns the time to its acceptance.
fn enter(session: &mut SessionClient, number: u32) -> Result<u64, Failure> {
    let symbol = Symbol::new("ACME").expect("a symbol of the market");
    let number = UserRefNum(number);
    let (quantity, price) = (Quantity(1), Price(240_000));
    let order = Enter::new(number, Side::Buy, quantity, symbol, price, TimeInForce::Day);
    let start = Instant::now();
    session.enter(&order, &Options::default()).map_err(wrong)?;
    session.flush().map_err(wrong)?;
    await_message(session, b'A')?;
    let took = since(start);
    session.cancel(&Cancel::new(number, Quantity::ZERO), &Options::default()).map_err(wrong)?;
    session.flush().map_err(wrong)?;
    await_message(session, b'C')?;
    Ok(took)
}

fn await_message(session: &mut SessionClient, kind: u8) -> Result<(), Failure> {
    loop {
        match session.receive(ANSWER_MAX).map_err(wrong)? {
            Some(Incoming::Message { message, .. }) if message[0] == kind => return Ok(()),
            Some(Incoming::Message { message, .. }) if message[0] != b'J' => {}
            other => return Err(wrong(format_args!("unexpected answer {other:?}"))),
        }
    }
}

/// Orders a second that all sessions together get answered, and the gateway's memory with them.
async fn throughput(site: &Site, args: &Args, time: Duration) -> Result<(u64, u64), Failure> {
    let mut clients = Vec::new();
    for place in 1..=args.sessions {
        clients.push(Client::log_on(site, place)?.into_async()?);
    }
    let memory = site.gateway.memory()?;
    let (start, window) = (Instant::now(), args.window);
    let mut running = JoinSet::new();
    for mut client in clients {
        running.spawn(async move { client.trade(start + time, window).await });
    }
    let mut orders = 0;
    while let Some(done) = running.join_next().await {
        orders += done.map_err(wrong)??;
    }
    let millis = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX).max(1);
    Ok((orders * 1_000 / millis, memory))
}

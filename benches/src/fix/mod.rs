//! `rialto bench fix`: order latency through the FIX gateway compared with OUCH, and the gateway's
//! throughput. It starts its own venue on the loopback interface.

pub(crate) mod client;
mod peer;
mod relay;
mod throughput;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto::config::venue::{Endpoint, Program};
use rialto_console::print;
use rialto_harness::{Venue, process};
use rialto_runtime::quantile::quantiles;
use serde::Serialize;
use serde_json::json;

use self::client::Client;
use self::peer::Peer;
use self::throughput::Throughput;
use crate::error::BenchError;
use crate::harness::durability::Durability;
use crate::harness::figures::{Better, Figure, Figures, float};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::{has_venue, small_venue};
use crate::harness::{Common, ouch};

/// The program under test.
pub(crate) const GATEWAY: &str = "rialto-fix";

/// Arguments of `rialto bench fix`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The programs rialto, rialto-venue and rialto-fix of the same build must be \
    in this program's directory. All connections stay on the loopback interface."
)]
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
    /// Also measure this FIX acceptor, with the same client. benches/peers/quickfix.cpp is one, and
    /// says how it is started.
    #[arg(long, value_name = "PROGRAM")]
    peer: Option<PathBuf>,
    /// When the node confirms an order.
    #[arg(long, value_enum, default_value_t)]
    durability: Durability,
    #[command(flatten)]
    options: Common,
}

impl Args {
    fn duration(&self) -> Duration {
        Duration::from_secs(self.options.at_most(self.seconds, 2))
    }
}

/// Latency percentiles.
#[derive(Clone, Copy, Debug, Serialize)]
struct Times {
    p50_ns: u64,
    p99_ns: u64,
    orders: usize,
}

impl Times {
    fn of(nanos: &[u64]) -> Self {
        let [p50_ns, p99_ns] = quantiles(nanos, [500, 990]);
        Self { p50_ns, p99_ns, orders: nanos.len() }
    }

    fn row(self, name: &str) -> String {
        format!("{name:<22}{:>8}{:>8}", self.p50_ns / 1_000, self.p99_ns / 1_000)
    }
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
    #[serde(flatten)]
    throughput: Throughput,
    /// Memory of the gateway for each session, in bytes.
    session_bytes: u64,
}

/// The results for the acceptor of `--peer`.
#[derive(Debug, Serialize)]
struct PeerMeasured {
    /// From an order to its acknowledgement, with one order in flight.
    fix: Times,
    #[serde(flatten)]
    throughput: Throughput,
}

#[derive(Debug, Serialize)]
struct Report {
    #[serde(flatten)]
    sleeping: Measured,
    /// With `--spin`.
    spinning: Measured,
    peer: Option<PeerMeasured>,
    sessions: u16,
    cores: usize,
}

pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    let options = &args.options;
    if options.json || options.has_files() {
        let host = Host::probe(&[0])?;
        let report = report(args)?;
        let mut json = json!(report);
        json["host"] = json!(host);
        json["host"]["durability"] = json!(args.durability);
        return Outcome::new(&host, json, table(&report), &figures(&report)).finish("fix", options);
    }
    print!("{}", table(&report(args)?));
    Ok(())
}

fn report(args: &Args) -> Result<Report, BenchError> {
    has_venue(GATEWAY)?;
    let failed = |error: io::Error| BenchError::Program {
        program: "the bench".to_owned(),
        said: error.to_string(),
    };
    Ok(Report {
        sleeping: measure(args, false).map_err(failed)?,
        spinning: measure(args, true).map_err(failed)?,
        peer: args.peer.as_ref().map(|it| measure_peer(args, it)).transpose().map_err(failed)?,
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
        ("spinning_orders_per_s", Better::Higher, spinning.throughput.orders_per_second),
        ("orders_per_s", Better::Higher, sleeping.throughput.orders_per_second),
        ("cpu_ns", Better::Lower, sleeping.throughput.cpu_ns),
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
        let _ = writeln!(out, "{gateway:<22}{:>8}{:>8}", "p50 us", "p99 us");
        let ways = [
            ("order over FIX", measured.fix),
            ("over OUCH", measured.ouch),
            ("over OUCH and a relay", measured.relay),
        ];
        for (name, times) in ways {
            let _ = writeln!(out, "{}", times.row(name));
        }
        let _ = writeln!(out, "FIX / OUCH            {:>8}", measured.ratio);
        let _ = writeln!(out, "{} sessions: {}", report.sessions, measured.throughput);
        let _ = writeln!(out, "memory of a session: {} KiB\n", measured.session_bytes / 1_024);
    }
    if let Some(PeerMeasured { fix, throughput }) = &report.peer {
        let _ = writeln!(out, "{:<22}{:>8}{:>8}", "peer", "p50 us", "p99 us");
        let _ = writeln!(out, "{}", fix.row("order over FIX"));
        let _ = writeln!(out, "{} sessions: {throughput}\n", report.sessions);
    }
    out
}

/// The port of a session. Session 0 measures latency, and the others throughput.
fn port(session: u16) -> String {
    format!("FIX{session:03}")
}

/// Starts a venue, and measures it.
fn measure(args: &Args, spins: bool) -> io::Result<Measured> {
    let entry = |name: &str, firm, account| {
        format!(
            "\n[[port]]\nname = '{name}'\nfirm = '{firm}'\nkind = 'order_entry'\n\
             default_account = {account}\ndisconnect = 'keep'\n"
        )
    };
    let ports: String = (0..=args.sessions).map(|at| entry(&port(at), "ALFA", 1001)).collect();
    let ports = ports + &entry("RELAY1", "BETA", 2001);
    let (_folder, plan) = small_venue(Program::Fix, &ports, args.durability)?;
    let mut venue = Venue::try_prepare(&plan.settings(&format!("fix.spin = {spins}")))?;
    venue.open(1, &[])?;
    let [fix, ouch, relay] = latency(&venue, args.duration())?;
    let gateway = venue.companion(1, Program::Fix);
    let before = process::memory(gateway)?;
    let clients = (1..=args.sessions).map(|index| Client::log_on(&venue, &port(index)));
    let clients = clients.collect::<io::Result<_>>()?;
    let after = process::memory(gateway)?;
    let throughput = Throughput::measure(clients, gateway, args.window, args.duration())?;
    let hundredths = fix.p50_ns * 100 / ouch.p50_ns.max(1);
    Ok(Measured {
        fix,
        ouch,
        relay,
        ratio: format!("{}.{:02}", hundredths / 100, hundredths % 100),
        throughput,
        session_bytes: after.saturating_sub(before) / u64::from(args.sessions),
    })
}

/// Starts the acceptor of `--peer`, and measures it.
fn measure_peer(args: &Args, program: &Path) -> io::Result<PeerMeasured> {
    let peer = Peer::start(program, (0..=args.sessions).map(port))?;
    let mut client = peer.log_on(&port(0))?;
    let end = Instant::now() + args.duration();
    let mut nanos = Vec::new();
    while Instant::now() < end {
        nanos.push(client.bid()?);
    }
    let clients = (1..=args.sessions).map(|index| peer.log_on(&port(index)));
    let clients = clients.collect::<io::Result<_>>()?;
    let throughput = Throughput::measure(clients, peer.process(), args.window, args.duration())?;
    Ok(PeerMeasured { fix: Times::of(&nanos), throughput })
}

/// Interleaves orders over FIX, over OUCH and over relayed OUCH, so that all three see the same
/// load on the host.
fn latency(venue: &Venue, time: Duration) -> io::Result<[Times; 3]> {
    let mut fix = Client::log_on(venue, &port(0))?;
    let address = venue.public(Endpoint::OrderEntry);
    let mut direct = venue.log_in(address, "BETA01", 0)?;
    let mut relayed = venue.log_in(relay::start(address)?, "RELAY1", 0)?;
    let mut by_fix = Vec::new();
    let mut by_ouch = Vec::new();
    let mut by_relay = Vec::new();
    let end = Instant::now() + time;
    for number in 1.. {
        if Instant::now() > end {
            break;
        }
        by_fix.push(fix.bid()?);
        by_ouch.push(ouch::bid(&mut direct, number, "ACME", "24.00")?);
        by_relay.push(ouch::bid(&mut relayed, number, "ACME", "24.00")?);
    }
    Ok([by_fix, by_ouch, by_relay].map(|nanos| Times::of(&nanos)))
}

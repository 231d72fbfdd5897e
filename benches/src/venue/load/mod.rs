//! `rialto bench load`: the latencies of OUCH, the feed, FIX and REST with one order in flight and
//! at fixed rates, the highest rate, and where the node's time goes.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

mod args;
mod brokers;
mod calls;
mod pass;
mod period;
mod threads;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto::agent::Idle;
use rialto_console::eprintln;
use rialto_harness::{Venue, process};
use rialto_runtime::sys::scheduling::ThreadTimes;
use rialto_traders::generator::Network;
use serde_json::{Value, json};

pub(crate) use self::args::Args;
use self::args::Backend;
use self::brokers::{Brokers, Held};
use self::period::{HeldLoad, Period};
use self::threads::{Cost, Threads};
use super::market::{OUCH_FIRMS, OuchPorts, ouch_port};
use super::options::Transport;
use super::ouch::{Access, Habits};
use super::search::{Carried, TRIAL_SECONDS, search};
use super::site::{BROKERS, echo_argument, memif, order_thread, plan};
use super::{
    Failure, POLL_INTERVAL, TIMEOUT, check_disk, failed, failure, gateways, in_lab, with_warnings,
};
use crate::error::BenchError;
use crate::fix::client::Client;
use crate::harness::distribution::Distributions;
use crate::harness::figures::{Better, Figure, Figures, float, hundredths, rounded, table_line};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::{nanos_since, plot, scratch};

const PERCENTILES: [(&str, f64); 5] =
    [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("p99.99", 0.9999)];
const WARM_UP: Duration = Duration::from_secs(1);
/// The longest time for which the idle node is measured.
const IDLE: Duration = Duration::from_secs(3);
/// The time for which system calls are counted.
const COUNTING: Duration = Duration::from_millis(500);
/// The orders a second for which a search of the highest rate needs disk space.
const SEARCH_RATE: u64 = 150_000;

/// The results. With several backends, each one's names begin with `prefix`.
#[derive(Default)]
struct Report {
    prefix: String,
    /// The results of the current backend.
    json: Value,
    text: String,
    figures: Figures,
    times: Distributions,
}

/// A load with what it has cost.
#[derive(Default)]
struct Step {
    held: Held,
    node: Value,
    /// CPU time of the order thread, the node's other threads, FIX and the API.
    cpu_ns: [u64; 4],
    threads: Vec<Cost>,
}

/// A venue with its brokers.
struct Market<'a, N> {
    venue: &'a Venue,
    brokers: &'a mut Brokers<N>,
    has_singles: bool,
}

pub(crate) fn run(args: &Args) -> Result<Outcome, BenchError> {
    if args.backend.contains(&Backend::Memif) && args.transport.is_some() {
        let why = "memif links the brokers to one host: with --transport, use --backend dpdk";
        return Err(BenchError::Hosts(why.to_owned()));
    }
    check_disk(&args.venue.disk, args.venue.bytes_for(orders_max(args)))?;
    if args.backend.contains(&Backend::Dpdk) && args.options.inside.is_none() {
        return in_lab();
    }
    let host = Host::probe(&[])?;
    let folder = scratch(&args.venue.disk, "venue")?;
    measure_backends(args, folder.path(), &host).map_err(failed)
}

/// An estimate of the orders that all hosts together store.
fn orders_max(args: &Args) -> u64 {
    let hosts = if args.transport.is_some() { 3 } else { 1 };
    let fixed_rates = hosts * args.rates().iter().sum::<u64>();
    let has_open_rate = args.highest || args.one_in_flight;
    args.seconds() * (fixed_rates + if has_open_rate { SEARCH_RATE } else { 0 })
}

fn measure_backends(bench: &Args, folder: &Path, host: &Host) -> Result<Outcome, Failure> {
    let mut report = Report::default();
    let mut json = Value::Null;
    let memory = scratch("/dev/shm", "venue").map_err(failure)?;
    // A process can open a DPDK port only once.
    let backends: BTreeSet<_> = bench.backend.iter().copied().collect();
    for &backend in &backends {
        let name = format!("{backend:?}").to_lowercase();
        let mut place = &mut json;
        if backends.len() > 1 {
            report.prefix = format!("{name}.");
            place = &mut place[name];
        }
        let venue = start_venue(bench, backend, folder, memory.path())?;
        let access = Access::of(&venue, OUCH_FIRMS)?;
        let run = Run { bench, backend, access: &access, report: &mut report };
        match backend {
            Backend::Kernel => run.measure(venue, access.sockets(Ipv4Addr::LOCALHOST)?),
            Backend::Dpdk => run.measure(venue, access.sockets(BROKERS)?),
            Backend::Memif => cfg_select! {
                feature = "dpdk" => run.measure(venue, memif_port(&access)?),
                _ => Err("this build has no DPDK: use --backend kernel".into()),
            },
        }?;
        *place = report.json.take();
    }
    json["host"] = json!(host);
    json["host"]["durability"] = json!(bench.venue.durability());
    json["seconds"] = json!(bench.seconds());
    if let Some(path) = &bench.plot {
        let is_shown = |name: &str| matches!(name.rsplit('.').next(), Some("ouch" | "echo"));
        let shown = report.times.iter().filter(|(name, _)| is_shown(name)).cloned().collect();
        fs::write(path, plot::percentiles(&shown, "OUCH and the echo at each rate", &host.line()))?;
    }
    let text = report.text.trim_start().to_owned();
    Ok(Outcome::new(host, json, text, &report.figures).with(report.times))
}

/// Starts the venue, with the shared memory of Aeron's feed in `memory`. With a veth
/// pair this process must be in a lab.
fn start_venue(
    bench: &Args,
    backend: Backend,
    folder: &Path,
    memory: &Path,
) -> Result<Venue, Failure> {
    let ouch = OuchPorts { of_api_firm: bench.api_sessions, ..OuchPorts::default() };
    let plan = plan(&bench.venue, ouch, folder)?.run_argument(echo_argument());
    let plan = match bench.transport {
        None => plan,
        Some(Transport::Udp) => plan.hosts(3),
        Some(Transport::Multicast) => plan.hosts(3).transport(rialto_harness::Transport::Multicast),
        Some(Transport::Aeron) => plan
            .hosts(3)
            .transport(rialto_harness::Transport::Aeron)
            .init_arguments(&["--transport=aeron"])
            .settings(&format!("recovery.aeron.shared_memory = '{}'", memory.display()))
            // Aeron knows an interface only by its first address.
            .settings("recovery.source = '127.0.0.1'"),
    };
    let card = |device: &str| format!("--dpdk={device}@10.9.5.1/24");
    let plan = match backend {
        Backend::Kernel => plan,
        Backend::Dpdk => plan
            .backend(rialto_harness::Backend::Cards)
            .init_arguments(&[&card("net_af_packet0,iface=card1")]),
        Backend::Memif => plan.init_arguments(&[&card(&memif("server"))]),
    };
    let plan = if bench.spin { plan.settings("placement.idle = 'spin'") } else { plan };
    Ok(Venue::try_start(&plan)?)
}

/// The brokers' end of the shared memory.
#[cfg(feature = "dpdk")]
fn memif_port(access: &Access) -> Result<rialto_traders::generator::Port, Failure> {
    use rialto_traders::generator::Port;

    let mut port = Port::new(Port::open_device(&memif("client"))?, BROKERS, access.order_entry);
    port.subscribe(access.feed);
    Ok(port)
}

/// The measurement of one backend.
struct Run<'a> {
    bench: &'a Args,
    backend: Backend,
    access: &'a Access,
    report: &'a mut Report,
}

impl Run<'_> {
    fn measure(mut self, venue: Venue, network: impl Network) -> Result<(), Failure> {
        let with_log = |why| with_warnings(&why, &venue.log_text(1));
        let mut brokers = self.connect(&venue, network).map_err(with_log)?;
        let measured = self.hold_all(&venue, &mut brokers).map_err(with_log);
        // The node ends first, as the shared memory is the brokers'.
        drop(venue);
        measured
    }

    /// Measures the idle node, and then logs all brokers in.
    fn connect<N: Network>(&mut self, venue: &Venue, network: N) -> Result<Brokers<N>, Failure> {
        let (fix, rest) = gateways::connect(venue, &gateways::caller(venue)?)?;
        let node_spins = venue.config(1).placement().idle == Idle::Spin;
        let length = IDLE.min(Duration::from_secs(self.bench.seconds()) / 2);
        let (idle, _) =
            account(venue.id(1), &Period::new(HeldLoad::Rate(0), Duration::ZERO, length))?;
        self.report.introduce(self.bench, self.backend, node_spins, &idle["cpu_percent"])?;
        let ouch = self.access.connect(network, Habits { echoes: 1, ..Habits::default() })?;
        Ok(Brokers { ouch, fix, rest, node_spins })
    }

    fn hold_all<N: Network>(
        &mut self,
        venue: &Venue,
        brokers: &mut Brokers<N>,
    ) -> Result<(), Failure> {
        let Self { bench, report, .. } = self;
        let mut market = Market { venue, brokers, has_singles: bench.singles };
        let single =
            bench.one_in_flight.then(|| ("one_in_flight".to_owned(), HeldLoad::OneInFlight));
        let rates = bench.rates().iter().map(|&rate| (rate.to_string(), HeldLoad::Rate(rate)));
        for (key, load) in single.into_iter().chain(rates) {
            report.add(&key, load, market.step(load, bench.seconds())?)?;
            market.count_calls(&key, load, report)?;
        }
        if bench.highest {
            market.highest(bench.seconds(), report)?;
        }
        if bench.first_logon {
            brokers.ouch.log_out(0)?;
            let start = Instant::now();
            Client::log_on(venue, &ouch_port(0))?;
            let took = nanos_since(start) / 1_000_000;
            report.json["first_logon_ms"] = json!(took);
            let text = &mut report.text;
            writeln!(
                text,
                "\nThe first FIX logon of a port with an eighth of them takes {took} ms."
            )?;
        }
        Ok(())
    }
}

impl<N: Network> Market<'_, N> {
    fn step(&mut self, load: HeldLoad, seconds: u64) -> Result<Step, Failure> {
        let mut period = Period::new(load, WARM_UP, Duration::from_secs(seconds));
        period.has_singles = self.has_singles;
        let id = self.venue.id(1);
        let (held, (before, threads, (node, [order, others]))) =
            self.brokers.hold(&period, || {
                thread::sleep(period.counts_from.saturating_duration_since(Instant::now()));
                Ok((gateways_cpu_ns(id), Threads::of(id), account(id, &period)?))
            })?;
        // Both have answered a last order by now, so the time includes their backlog.
        let after = gateways_cpu_ns(id);
        let [fix, api] = [0, 1].map(|at| after[at].saturating_sub(before[at]));
        let threads = Threads::of(id).costs(&threads, held.requests);
        Ok(Step { held, node, cpu_ns: [order, others, fix, api], threads })
    }

    /// Counting slows every call down, so it has a pass of its own.
    fn count_calls(
        &mut self,
        key: &str,
        load: HeldLoad,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let Report { json, text, .. } = report;
        if let Some(why) = calls::lacks_counting() {
            return Ok(writeln!(text, "Its system calls are unknown: {why}.")?);
        }
        let thread = order_thread(self.venue.id(1))?;
        let folder = self.venue.folder.to_path_buf();
        let mut period = Period::new(load, Duration::ZERO, TIMEOUT);
        period.has_singles = self.has_singles;
        let (held, calls) = self.brokers.hold(&period, || {
            let calls = calls::count(thread, COUNTING, &folder);
            period.stop();
            Ok(float(calls?) / COUNTING.as_secs_f64())
        })?;
        if let Some(each) = held.per_second.map(|rate| rounded(calls / float(rate))) {
            (json[key]["calls_per_s"], json[key]["calls"]) = (json!(calls), json!(each));
            writeln!(
                text,
                "In a second pass it makes {calls} system calls a second, {each} a request. That \
                 includes\npolling the kernel sockets of FIX, API and operators."
            )?;
        }
        Ok(())
    }

    fn highest(&mut self, seconds: u64, report: &mut Report) -> Result<(), Failure> {
        // The first orders map the pages of the tables.
        self.step(HeldLoad::Full, 1)?;
        let mut full = self.step(HeldLoad::Full, seconds.min(TRIAL_SECONDS))?;
        // At full load, latencies would only measure the length of the queue.
        full.held.times.clear();
        let rate_full = full.held.per_second.unwrap_or(0);
        let mut tried = Vec::new();
        report.add("full_load", HeldLoad::Full, full)?;
        let found = search(rate_full, seconds, |rate, seconds| {
            let step = self.step(HeldLoad::Trial(rate), seconds)?;
            let keeps_up = step.held.keeps_up(rate);
            let verdict = if keeps_up { "keeps up" } else { "falls behind" };
            eprintln!("bench: at {rate} requests a second for {seconds} s the venue {verdict}");
            let mut trial = step.json(HeldLoad::Trial(rate));
            (trial["rate"], trial["seconds"]) = (json!(rate), json!(seconds));
            tried.push(trial);
            Ok(keeps_up.then_some(step))
        })?;
        report.json["search"] = json!(tried);
        let Some(Carried { rate, result: step }) = found else {
            return Ok(writeln!(report.text, "\nOUCH, FIX and REST kept up with no rate.")?);
        };
        report.json["highest_per_s"] = json!(rate);
        let figure = Figure::once(Better::Higher, float(rate));
        report.figures.insert(format!("{}highest_per_s", report.prefix), figure);
        report.add("highest", HeldLoad::Trial(rate), step)
    }
}

impl Step {
    fn cpu_per_request(&self) -> Option<[u64; 4]> {
        (self.held.requests > 0).then(|| self.cpu_ns.map(|time| time / self.held.requests))
    }

    fn json(&self, load: HeldLoad) -> Value {
        let Self { held, node, .. } = self;
        let mut json = json!({
            "achieved_per_s": held.per_second, "node": node, "feed_missing": held.feed_missing,
            "real_time": held.is_real_time, "brokers_spin": held.spins, "threads": self.threads,
        });
        if let HeldLoad::Rate(rate) | HeldLoad::Trial(rate) = load {
            json["keeps_up"] = json!(held.keeps_up(rate));
        }
        for (at, name) in ["order_thread", "other_threads", "fix", "api"].iter().enumerate() {
            json[format!("{name}_cpu_ns")] = json!(self.cpu_per_request().map(|all| all[at]));
        }
        for (door, times) in &held.times {
            json[door] = times.json();
            json[door]["p9999_ns"] = json!(times.quantile_if_any(0.9999));
        }
        json
    }
}

impl Report {
    fn introduce(
        &mut self,
        bench: &Args,
        backend: Backend,
        spins: bool,
        idle: &Value,
    ) -> std::fmt::Result {
        self.json = json!({ "idle_cpu_percent": idle, "node_spins": spins });
        let network = match backend {
            Backend::Kernel => "kernel sockets",
            Backend::Dpdk => "DPDK on a veth pair, with kernel sockets at the brokers' end",
            Backend::Memif => "net_memif: no kernel, but also no card, bus or wire",
        };
        writeln!(self.text, "\nOUCH, feed and echo go over {network}.")?;
        if let Some(transport) = bench.transport {
            self.json["replication_backend"] = json!("kernel");
            self.text += match transport {
                Transport::Aeron => "Aeron has kernel sockets, for replication and its feed.\n",
                _ => "Replication has kernel sockets.\n",
            };
        }
        if thread::available_parallelism().is_ok_and(|cores| cores.get() <= 2) {
            self.text += "The brokers share a core with the companions, which adds to the times.\n";
        }
        let idles = if spins { "spins" } else { "sleeps" };
        writeln!(self.text, "The idle node {idles}, and takes {idle} % of a core.")
    }

    fn add(&mut self, key: &str, load: HeldLoad, step: Step) -> Result<(), Failure> {
        self.json[key] = step.json(load);
        let (Step { held, node, threads, .. }, text) = (step, &mut self.text);
        let title = match load {
            HeldLoad::OneInFlight => "One order in flight".to_owned(),
            HeldLoad::Rate(rate) if held.keeps_up(rate) => {
                format!("The venue keeps up with {rate}/s")
            }
            HeldLoad::Rate(rate) => format!("The venue does not keep up with {rate}/s"),
            HeldLoad::Trial(rate) => format!("OUCH, FIX and REST keep up with at most {rate}/s"),
            HeldLoad::Full => "Full load".to_owned(),
        };
        let sent = held.per_second.map_or("no".to_owned(), |rate| rate.to_string());
        writeln!(text, "\n{title}: {sent} requests a second were sent.")?;
        if !held.times.is_empty() {
            writeln!(text, "{}", table_line("us", PERCENTILES.map(|(name, _)| name.to_owned())))?;
        }
        for (door, times) in held.times {
            let cell = |(_, share)| times.micros_text(share);
            writeln!(text, "{}", table_line(&door, PERCENTILES.map(cell)))?;
            if !times.is_empty() {
                let door = format!("{}{key}.{door}", self.prefix);
                for (name, share) in [PERCENTILES[0], PERCENTILES[2]] {
                    let figure = Figure::once(Better::Lower, float(times.at(share)));
                    self.figures.insert(format!("{door}.{name}_ns"), figure);
                }
                self.times.push((door, times));
            }
        }
        if held.feed_missing > 0 {
            writeln!(text, "The subscriber missed {} messages.", held.feed_missing)?;
        }
        if !held.is_real_time && !held.spins {
            *text += "The brokers got no real-time priority, so their own waits are included.\n";
        }
        *text += &threads::text(&threads);
        let [cpu, running, waiting, stolen] =
            ["cpu", "running", "waiting", "stolen"].map(|key| &node[format!("{key}_percent")]);
        Ok(writeln!(
            text,
            "The node takes {cpu} % of a core. Its order thread runs {running} %, waits for a core \
             {waiting} %,\nloses {stolen} % to the hypervisor, and has {} page faults a second.",
            node["faults_per_s"]
        )?)
    }
}

/// The CPU time of a node's FIX gateway, and of its API server.
fn gateways_cpu_ns(node: u32) -> [u64; 2] {
    let companions = process::companions(node);
    ["fix", "api"].map(|name| companions.get(name).map_or(0, |id| process::cpu_ns(*id)))
}

/// The node's use of the machine until the period ends, with the CPU time of its order thread and
/// of the others. The figures are the kernel's.
fn account(node: u32, period: &Period) -> Result<(Value, [u64; 2]), Failure> {
    let order_thread = order_thread(node)?;
    let cpu = || process::threads_cpu_ns(node);
    let update =
        |times: &mut ThreadTimes| times.update(node, order_thread).ok_or("the node has ended");
    let mut times = ThreadTimes::default();
    update(&mut times)?;
    let before = times.clone();
    let cpu_before = cpu();
    let start = Instant::now();
    while period.goes_on() {
        thread::sleep(period.end.saturating_duration_since(Instant::now()).min(POLL_INTERVAL));
        update(&mut times)?;
    }
    let all = cpu().saturating_sub(cpu_before);
    let running = times.running.since(before.running).0;
    let length = float(nanos_since(start));
    let percent = |nanos| hundredths(100.0 * float(nanos) / length);
    let json = json!({
        "cpu_percent": percent(all),
        "running_percent": percent(running),
        "waiting_percent": percent(times.waiting.since(before.waiting).0),
        "stolen_percent": percent(times.stolen.0),
        "faults_per_s": (1e9 * float(times.page_faults - before.page_faults) / length).round(),
    });
    Ok((json, [running, all.saturating_sub(running)]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::distribution::Distribution;

    #[test]
    fn a_run_that_counted_nothing_has_no_figure() {
        let (mut report, mut step) = (Report::default(), Step::default());
        step.held.times.push(("ouch".to_owned(), Distribution::default()));
        report.add("5", HeldLoad::Rate(5), step).unwrap();
        for key in ["achieved_per_s", "fix_cpu_ns", "ouch/p50_ns", "ouch/p9999_ns", "ouch/max_ns"] {
            assert_eq!(report.json.pointer(&format!("/5/{key}")), Some(&Value::Null), "{key}");
        }
        assert!(report.figures.is_empty() && !report.text.contains(" 0"), "{}", report.text);
    }
}

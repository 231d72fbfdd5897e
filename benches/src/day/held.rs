//! `rialto bench day` with held loads: latencies with one order in flight and at fixed rates, the
//! highest rate, and where the node's time goes.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto::agent::Idle;
use rialto_console::eprintln;
use rialto_harness::{Venue, process};
use rialto_runtime::sys::scheduling::{ThreadTimes, threads_of};
use serde_json::{Value, json};

use super::args::{Backend, HeldLoads, VenueOptions};
use super::flow::Flow;
use super::processes::POLL_INTERVAL;
use super::report::line;
use super::schedule::{Brokers, Held, Load, Schedule};
use super::search::{Carried, TRIAL_SECONDS, search};
use super::sessions::Sessions;
use super::threads::{self, Cost, Threads};
use super::venue::{TIMEOUT, last_warnings, port, start_held};
use super::{Failure, brokers, check_disk, day_failed, failure};
use crate::commit::cost::{Calls, cpu_ns, lacks_counting};
use crate::commit::setup::Transport;
use crate::error::BenchError;
use crate::fix::client::Client;
use crate::harness::distribution::Distributions;
use crate::harness::figures::{Better, Figure, Figures, float, hundredths, rounded};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::{Common, nanos_since, plot, scratch};

const PERCENTILES: [(&str, f64); 5] =
    [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("p99.99", 0.9999)];
const WARM_UP: Duration = Duration::from_secs(1);
/// The longest time for which the idle node is measured.
const IDLE: Duration = Duration::from_secs(3);
/// The time for which system calls are counted.
const COUNTING: Duration = Duration::from_millis(500);
/// The orders a second for which a search of the highest rate needs disk space.
const SEARCH_RATE: u64 = 150_000;

/// The benchmark of held loads.
pub(super) struct HeldRates<'a> {
    pub(super) venue: &'a VenueOptions,
    pub(super) loads: &'a HeldLoads,
    /// How long each load is held.
    pub(super) seconds: u64,
    pub(super) backends: &'a [Backend],
    /// The transport between three hosts; `None` for a lone host.
    pub(super) transport: Option<Transport>,
    /// The file for a plot of the latencies.
    pub(super) plot: Option<&'a Path>,
}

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
struct Market<'a> {
    venue: &'a Venue,
    brokers: Brokers,
    has_singles: bool,
}

impl HeldRates<'_> {
    pub(super) fn run(&self, options: &Common) -> Result<Outcome, BenchError> {
        if self.backends.contains(&Backend::Memif) && self.transport.is_some() {
            let why = "memif links the brokers to one host: with --transport, use --backend dpdk";
            return Err(BenchError::Hosts(why.to_owned()));
        }
        check_disk(&self.venue.disk, self.venue.bytes_for(self.orders_max()))?;
        if self.backends.contains(&Backend::Dpdk) && options.inside.is_none() {
            return crate::wire::in_lab();
        }
        let host = Host::probe(&[])?;
        let folder = scratch(&self.venue.disk, "day")?;
        measure_backends(self, folder.path(), &host).map_err(|why| day_failed(&why, ""))
    }

    /// An estimate of the orders that all hosts together store.
    fn orders_max(&self) -> u64 {
        let hosts = if self.transport.is_some() { 3 } else { 1 };
        let fixed_rates = hosts * self.loads.hold.iter().sum::<u64>();
        let has_open_rate = self.loads.highest || self.loads.one_in_flight;
        self.seconds * (fixed_rates + if has_open_rate { SEARCH_RATE } else { 0 })
    }
}

fn measure_backends(bench: &HeldRates<'_>, folder: &Path, host: &Host) -> Result<Outcome, Failure> {
    let mut report = Report::default();
    let mut json = Value::Null;
    let memory = scratch("/dev/shm", "day").map_err(failure)?;
    // A process can open a DPDK port only once.
    let backends: BTreeSet<_> = bench.backends.iter().copied().collect();
    for &backend in &backends {
        let name = format!("{backend:?}").to_lowercase();
        let mut place = &mut json;
        if backends.len() > 1 {
            report.prefix = format!("{name}.");
            place = &mut place[name];
        }
        let venue = start_held(bench, backend, folder, memory.path())?;
        let brokers = measure(bench, backend, &venue, &mut report)
            .map_err(|why| format!("{why}\n{}", last_warnings(&venue.log_text(1))))?;
        // The node ends first, as the shared memory is the brokers'.
        drop((venue, brokers));
        *place = report.json.take();
    }
    json["host"] = json!(host);
    json["seconds"] = json!(bench.seconds);
    if let Some(path) = bench.plot {
        let is_shown = |name: &str| matches!(name.rsplit('.').next(), Some("ouch" | "echo"));
        let shown = report.times.iter().filter(|(name, _)| is_shown(name)).cloned().collect();
        fs::write(path, plot::percentiles(&shown, "Latency at fixed rates", &host.line()))?;
    }
    let text = report.text.trim_start().to_owned();
    Ok(Outcome::new(host, json, text, &report.figures).with(report.times))
}

fn measure(
    bench: &HeldRates<'_>,
    backend: Backend,
    venue: &Venue,
    report: &mut Report,
) -> Result<Brokers, Failure> {
    let (fix, rest) = brokers::connect(venue, &brokers::caller(venue)?)?;
    let node_spins = venue.config(1).placement().idle == Idle::Spin;
    let length = IDLE.min(Duration::from_secs(bench.seconds) / 2);
    let (idle, _) = account(venue.id(1), &Schedule::new(Load::Rate(0), Duration::ZERO, length))?;
    report.introduce(bench, backend, node_spins, &idle["cpu_percent"])?;
    let sessions = Sessions::connect(backend, venue)?;
    let brokers = Brokers { sessions, fix, rest: (rest, 0), node_spins };
    let mut market = Market { venue, brokers, has_singles: bench.loads.singles };

    let single = bench.loads.one_in_flight.then(|| ("one_in_flight".to_owned(), Load::OneInFlight));
    let rates = bench.loads.hold.iter().map(|&rate| (rate.to_string(), Load::Rate(rate)));
    for (key, load) in single.into_iter().chain(rates) {
        report.add(&key, load, market.step(load, bench.seconds)?)?;
        market.count_calls(&key, load, report)?;
    }
    if bench.loads.highest {
        market.highest(bench.seconds, report)?;
    }
    if bench.loads.first_logon {
        market.brokers.sessions.flows.iter_mut().try_for_each(Flow::log_out)?;
        let start = Instant::now();
        Client::log_on(venue, &port(0))?;
        let (took, text) = (nanos_since(start) / 1_000_000, &mut report.text);
        report.json["first_logon_ms"] = json!(took);
        writeln!(text, "\nThe first FIX logon of a port with an eighth of them takes {took} ms.")?;
    }
    Ok(market.brokers)
}

impl Market<'_> {
    fn step(&mut self, load: Load, seconds: u64) -> Result<Step, Failure> {
        let mut schedule = Schedule::new(load, WARM_UP, Duration::from_secs(seconds));
        schedule.has_singles = self.has_singles;
        let id = self.venue.id(1);
        let (held, (before, threads, (node, [order, others]))) =
            self.brokers.hold(&schedule, || {
                thread::sleep(schedule.counts_from.saturating_duration_since(Instant::now()));
                Ok((gateways_cpu_ns(id), Threads::of(id), account(id, &schedule)?))
            })?;
        // Both have answered a last order by now, so the time includes their backlog.
        let after = gateways_cpu_ns(id);
        let [fix, api] = [0, 1].map(|at| after[at].saturating_sub(before[at]));
        let threads = Threads::of(id).costs(&threads, held.requests);
        Ok(Step { held, node, cpu_ns: [order, others, fix, api], threads })
    }

    /// Counting slows every call down, so it has a pass of its own.
    fn count_calls(&mut self, key: &str, load: Load, report: &mut Report) -> Result<(), Failure> {
        let Report { json, text, .. } = report;
        if let Some(why) = lacks_counting() {
            return Ok(writeln!(text, "Its system calls are unknown: {why}.")?);
        }
        let (thread, folder) = (order_thread(self.venue.id(1))?, self.venue.folder.to_path_buf());
        let mut schedule = Schedule::new(load, Duration::ZERO, TIMEOUT);
        schedule.has_singles = self.has_singles;
        let (held, calls) = self.brokers.hold(&schedule, || {
            let calls = Calls::of_thread(thread, &folder).and_then(|calls| {
                thread::sleep(COUNTING);
                calls.finish()
            });
            schedule.stop();
            Ok(float(calls.map_err(failure)?[0]) / COUNTING.as_secs_f64())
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
        self.step(Load::Full, 1)?;
        let mut full = self.step(Load::Full, seconds.min(TRIAL_SECONDS))?;
        // At full load, latencies would only measure the length of the queue.
        full.held.times.clear();
        let (rate_full, mut tried) = (full.held.per_second.unwrap_or(0), Vec::new());
        report.add("full_load", Load::Full, full)?;
        let found = search(rate_full, seconds, |rate, seconds| {
            let step = self.step(Load::Trial(rate), seconds)?;
            let keeps_up = step.held.keeps_up(rate);
            let verdict = if keeps_up { "keeps up" } else { "falls behind" };
            eprintln!("bench: at {rate} requests a second for {seconds} s the venue {verdict}");
            let mut trial = step.json(Load::Trial(rate));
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
        report.add("highest", Load::Trial(rate), step)
    }
}

impl Step {
    fn cpu_per_request(&self) -> Option<[u64; 4]> {
        (self.held.requests > 0).then(|| self.cpu_ns.map(|time| time / self.held.requests))
    }

    fn json(&self, load: Load) -> Value {
        let Self { held, node, .. } = self;
        let mut json = json!({
            "achieved_per_s": held.per_second, "node": node, "feed_missing": held.feed_missing,
            "real_time": held.is_real_time, "brokers_spin": held.spins, "threads": self.threads,
        });
        if let Load::Rate(rate) | Load::Trial(rate) = load {
            json["keeps_up"] = json!(held.keeps_up(rate));
        }
        for (at, name) in ["order_thread", "other_threads", "fix", "api"].iter().enumerate() {
            json[format!("{name}_cpu_ns")] = json!(self.cpu_per_request().map(|all| all[at]));
        }
        for (door, times) in &held.times {
            json[door] = times.json();
            json[door]["p9999_ns"] = json!(times.counted_at(0.9999));
        }
        json
    }
}

impl Report {
    fn introduce(
        &mut self,
        bench: &HeldRates<'_>,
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

    fn add(&mut self, key: &str, load: Load, step: Step) -> Result<(), Failure> {
        self.json[key] = step.json(load);
        let (Step { held, node, threads, .. }, text) = (step, &mut self.text);
        let title = match load {
            Load::OneInFlight => "One order in flight".to_owned(),
            Load::Rate(rate) if held.keeps_up(rate) => format!("The venue keeps up with {rate}/s"),
            Load::Rate(rate) => format!("The venue does not keep up with {rate}/s"),
            Load::Trial(rate) => format!("OUCH, FIX and REST keep up with at most {rate}/s"),
            Load::Full => "Full load".to_owned(),
        };
        let sent = held.per_second.map_or("no".to_owned(), |rate| rate.to_string());
        writeln!(text, "\n{title}: {sent} requests a second were sent.")?;
        if !held.times.is_empty() {
            writeln!(text, "{}", line("us", PERCENTILES.map(|(name, _)| name.to_owned())))?;
        }
        for (door, times) in held.times {
            let cell = |(_, share)| times.micros_text(share);
            writeln!(text, "{}", line(&door, PERCENTILES.map(cell)))?;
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

pub(super) fn order_thread(node: u32) -> Result<u32, Failure> {
    let is_agents = |id: &u32| process::read(node, &format!("task/{id}/comm")) == "composite\n";
    Ok(threads_of(node).find(is_agents).ok_or("the node has no order thread")?)
}

/// The node's use of the machine until the schedule ends, with the CPU time of its order thread and
/// of the others. The figures are the kernel's.
fn account(node: u32, schedule: &Schedule) -> Result<(Value, [u64; 2]), Failure> {
    let order_thread = order_thread(node)?;
    let cpu = || cpu_ns(node).map_err(failure);
    let update =
        |times: &mut ThreadTimes| times.update(node, order_thread).ok_or("the node has ended");
    let mut times = ThreadTimes::default();
    update(&mut times)?;
    let (before, cpu_before, start) = (times.clone(), cpu()?, Instant::now());
    while schedule.goes_on() {
        thread::sleep(schedule.end.saturating_duration_since(Instant::now()).min(POLL_INTERVAL));
        update(&mut times)?;
    }
    let (all, running) = (cpu()?.saturating_sub(cpu_before), times.running.since(before.running).0);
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
        report.add("5", Load::Rate(5), step).unwrap();
        for key in ["achieved_per_s", "fix_cpu_ns", "ouch/p50_ns", "ouch/p9999_ns", "ouch/max_ns"] {
            assert_eq!(report.json.pointer(&format!("/5/{key}")), Some(&Value::Null), "{key}");
        }
        assert!(report.figures.is_empty() && !report.text.contains(" 0"), "{}", report.text);
    }
}

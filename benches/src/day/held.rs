//! `rialto bench day --hold`: latencies at fixed rates, and where the order thread's time goes.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::fmt::Write as _;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto_runtime::sys::scheduling::{ThreadTimes, threads_of};
use rialto_site::{Venue, process};
use serde_json::{Value, json};

use super::schedule::{Brokers, Schedule};
use super::site::port;
use super::{Args, Failure, LOOK};
use crate::commit::cost::cpu_ns;
use crate::fix::client::Client;
use crate::harness::distribution::Distributions;
use crate::harness::figures::{Better, Figure, Figures, float, hundredths};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::{nanos_since, plot};

const PERCENTILES: [(&str, f64); 5] =
    [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("p99.99", 0.9999)];
/// The longest time for which the idle node is measured.
const IDLE: Duration = Duration::from_secs(3);

pub(super) fn run(args: &Args, venue: &Venue, host: &Host) -> Result<Outcome, Failure> {
    let (mut brokers, length) = (Brokers::connect(args, venue)?, Duration::from_secs(args.seconds));
    let idle = &account(venue.id(1), Instant::now() + IDLE.min(length / 2))?["cpu_percent"];
    let mut json = json!({ "host": host, "seconds": args.seconds, "idle_cpu_percent": idle });
    let mut text = format!("The idle node takes {idle} % of a core.\n");
    let (mut figures, mut all) = (Figures::new(), Distributions::new());
    for &rate in &args.hold {
        let (schedule, node) = (Schedule::new(rate, length), venue.id(1));
        let (held, (before, node)) = brokers.hold(schedule, || {
            thread::sleep(schedule.counts_from.saturating_duration_since(Instant::now()));
            Ok((gateways_cpu_ns(node), account(node, schedule.end)?))
        })?;
        // Both have answered a last order by now, so the time includes their backlog.
        let after = gateways_cpu_ns(venue.id(1));
        let [fix, api] =
            [0, 1].map(|at| after[at].saturating_sub(before[at]) / held.requests.max(1));
        let achieved = held.requests / args.seconds;
        writeln!(text, "\n{rate} requests a second were due, and {achieved} sent.")?;
        text += &row("us", PERCENTILES.map(|(name, _)| name.to_owned()));
        let mut entry = json!({
            "achieved_per_s": achieved, "node": node, "feed_missing": held.feed_missing,
            "real_time": held.is_real_time, "fix_cpu_ns": fix, "api_cpu_ns": api,
        });
        for (door, times) in held.times {
            entry[&door] = times.json();
            entry[&door]["p9999_ns"] = json!(times.at(0.9999));
            text +=
                &row(&door, PERCENTILES.map(|(_, share)| (times.at(share) / 1_000).to_string()));
            for (name, share) in [PERCENTILES[0], PERCENTILES[2]] {
                let figure = Figure::once(Better::Lower, float(times.at(share)));
                figures.insert(format!("{rate}.{door}.{name}_ns"), figure);
            }
            all.push((format!("{rate}.{door}"), times));
        }
        let [cpu, running, waiting, stolen] =
            ["cpu", "running", "waiting", "stolen"].map(|key| &node[format!("{key}_percent")]);
        writeln!(
            text,
            "The node takes {cpu} % of a core. Its order thread runs {running} %, waits for a core \
             {waiting} %,\nloses {stolen} % to the hypervisor, and has {} page faults a second.",
            node["faults_per_s"]
        )?;
        writeln!(text, "For each request FIX takes {fix} ns of CPU time, and the API {api} ns.")?;
        if held.feed_missing > 0 {
            writeln!(text, "The subscriber missed {} messages.", held.feed_missing)?;
        }
        if !held.is_real_time {
            text += "The brokers got no real-time priority, so their own waits are included.\n";
        }
        json[rate.to_string()] = entry;
    }
    if args.first_logon {
        drop(brokers);
        let start = Instant::now();
        Client::log_on(venue, &port(0))?;
        let took = nanos_since(start) / 1_000_000;
        json["first_logon_ms"] = json!(took);
        writeln!(text, "\nThe first FIX logon of a port with an eighth of them takes {took} ms.")?;
    }
    if let Some(path) = &args.plot {
        let is_shown = |name: &str| matches!(name.rsplit('.').next(), Some("ouch" | "echo"));
        let shown = all.iter().filter(|(name, _)| is_shown(name)).cloned().collect();
        fs::write(path, plot::percentiles(&shown, "Latency at fixed rates", &host.line()))?;
    }
    Ok(Outcome::new(host, json, text, &figures).with(all))
}

/// The CPU time of a node's FIX gateway, and of its API server.
fn gateways_cpu_ns(node: u32) -> [u64; 2] {
    let companions = process::companions(node);
    ["fix", "api"].map(|name| companions.get(name).map_or(0, |id| process::cpu_ns(*id)))
}

fn row(name: &str, cells: [String; 5]) -> String {
    super::report::line(name, cells) + "\n"
}

/// The node's use of the machine from now until `end`. It asks the kernel, and not the node's
/// counters, which earlier releases lack.
fn account(node: u32, end: Instant) -> Result<Value, Failure> {
    let is_agents = |id: &u32| process::read(node, &format!("task/{id}/comm")) == "composite\n";
    let order_thread = threads_of(node).find(is_agents).ok_or("the node has no order thread")?;
    let cpu = || cpu_ns(node).map_err(|error| error.to_string());
    let update =
        |times: &mut ThreadTimes| times.update(node, order_thread).ok_or("the node has ended");
    let mut times = ThreadTimes::default();
    update(&mut times)?;
    let (before, cpu_before, start) = (times.clone(), cpu()?, Instant::now());
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        thread::sleep(left.min(LOOK));
        update(&mut times)?;
    }
    let length = float(nanos_since(start));
    let percent = |nanos| hundredths(100.0 * float(nanos) / length);
    Ok(json!({
        "cpu_percent": percent(cpu()?.saturating_sub(cpu_before)),
        "running_percent": percent(times.running.since(before.running).0),
        "waiting_percent": percent(times.waiting.since(before.waiting).0),
        "stolen_percent": percent(times.stolen.0),
        "faults_per_s": (1e9 * float(times.page_faults - before.page_faults) / length).round(),
    }))
}

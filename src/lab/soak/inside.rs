//! The part of the soak that runs in the private network: load, faults, and the checks in the end.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use rialto_admin::CliError;
use rialto_config::secrets::PortSecrets;

use super::Args;
use super::companions::{Companions, must_run, read_on};
use super::report::Report;
use super::watch::disk_bytes;
use crate::drill::broker::{Broker, heard_of};
use crate::drill::fault::Fault;
use crate::drill::inside::{Drill, NODES, follow_feed};
use crate::network;
use crate::network::cluster::{Cluster, SOON, slow};
use crate::network::nodes::rialto_on;
use crate::network::site;
use crate::network::site::{BackendArg, Setup, TransportArg};
use crate::rng::{Rng, mix};

/// Undisturbed time between two faults, in seconds.
const CALM: (u64, u64) = (2, 12);
const LOOK: Duration = Duration::from_secs(1);
/// Commands between two snapshots: the nodes start again from several of them.
const SNAPSHOT_EVERY: u32 = 20_000;

/// What fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Leader(Fault),
    /// A node that follows is killed.
    Follower,
    Api,
    Reporter,
}

/// What fails in the first half of the time, as often as it is in the list.
const KILLS: [Part; 9] = [
    Part::Leader(Fault::Kill),
    Part::Leader(Fault::Kill),
    Part::Leader(Fault::Pause),
    Part::Leader(Fault::Partition),
    Part::Leader(Fault::Unplug),
    Part::Follower,
    Part::Api,
    Part::Reporter,
    Part::Reporter,
];
/// What fails in the second half, in which every process lives on: only then it shows whether one
/// takes more and more.
const CUTS: [Part; 3] =
    [Part::Leader(Fault::Pause), Part::Leader(Fault::Partition), Part::Leader(Fault::Unplug)];

pub(super) fn run(args: &Args, logs: &Path) -> Result<(), CliError> {
    let ended = network::stop_flag()?;
    let setup = Setup {
        nodes: NODES,
        backend: BackendArg::Kernel,
        transport: TransportArg::Udp,
        election_ms: 250,
        // One more, through whose port the web server trades.
        brokers: args.brokers + 1,
    };
    let snapshots = format!("every_commands = {SNAPSHOT_EVERY}\n");
    let adapt = |text: String| text.replace("every_commands = 0\n", &snapshots);
    let cluster = Cluster::begin_with(&setup, &args.dir, logs, adapt)?;
    soak(args, logs, Drill { cluster }, &ended)?.tell(args.json, &args.dir)
}

fn soak(args: &Args, logs: &Path, drill: Drill, ended: &AtomicBool) -> Result<Report, CliError> {
    let [_, shown, reported] = &drill.cluster.sites[..] else { return Err(slow("three nodes")) };
    let companions = Companions::start(&args.dir, (shown, reported), args.brokers + 1)?;
    let secrets = PortSecrets::read(&site::secrets(&args.dir))?;
    let stop = Arc::new(AtomicBool::new(false));
    let heard_all = Arc::new(AtomicBool::new(false));
    let feed = follow_feed(Arc::clone(&heard_all))?;
    let reading = read_on(Arc::clone(&stop));
    let (back, backs) = channel();
    let brokers: Vec<Broker> = (0..args.brokers)
        .map(|number| Broker::new(number, args.brokers, args.rate, &secrets))
        .collect::<Result<_, _>>()?;
    let trading = brokers.iter().map(|broker| {
        let (broker, stop, back) = (broker.clone(), Arc::clone(&stop), back.clone());
        thread::spawn(move || broker.trade(&stop, &back))
    });
    let trading: Vec<_> = trading.collect();

    let report = Report { seed: args.seed.unwrap_or_default(), ..Report::default() };
    let mut soak = Soak { args, logs, drill, companions, report };
    soak.disturb(&backs, ended)?;
    let Soak { mut drill, mut companions, mut report, .. } = soak;

    eprintln!("soak: trading ends; everything is compared");
    stop.store(true, Ordering::Relaxed);
    for thread in trading {
        let traded = thread.join().expect("a broker does not panic");
        report.acknowledged.push(traded.acknowledged);
        report.rejected += traded.rejected;
    }
    report.reads = reading.join().expect("the reader does not panic");
    report.visitors = companions.visitors()?;
    for (broker, acknowledged) in brokers.iter().zip(&report.acknowledged) {
        let told: BTreeMap<u32, u32> = heard_of(broker)?;
        report.lost += acknowledged.iter().filter(|number| !told.contains_key(number)).count();
        report.doubled += told.values().filter(|times| **times > 1).count();
    }
    heard_all.store(true, Ordering::Relaxed);
    let feed = feed.join().expect("the subscriber does not panic");
    (report.feed_messages, report.feed_missing) =
        (feed.counters().messages, feed.counters().missing);
    end_day(args, &mut drill.cluster)?;
    drill.cluster.stop()?;
    report.is_reported = companions.reconcile()?;
    report.are_equal = drill.are_logs_equal()?;
    Ok(report)
}

/// A cluster with its companions under load, and what is known of them so far.
struct Soak<'a> {
    args: &'a Args,
    /// The directory of all nodes' logs.
    logs: &'a Path,
    drill: Drill,
    companions: Companions,
    report: Report,
}

impl Soak<'_> {
    /// Lets one part after another fail until the time is over.
    fn disturb(&mut self, backs: &Receiver<Instant>, ended: &AtomicBool) -> Result<(), CliError> {
        let mut rng = Rng::new(mix(self.report.seed, 0));
        let begun = Instant::now();
        let whole = Duration::from_secs(self.args.seconds);
        let (middle, end) = (begun + whole / 2, begun + whole);
        while Instant::now() < end && !ended.load(Ordering::Relaxed) {
            let calm = Duration::from_secs(CALM.0 + rng.mixed_below(CALM.1 - CALM.0 + 1));
            let until = end.min(Instant::now() + calm);
            while Instant::now() < until && !ended.load(Ordering::Relaxed) {
                self.look()?;
                thread::sleep(LOOK);
            }
            if until == end {
                break;
            }
            let parts = if Instant::now() < middle { &KILLS[..] } else { &CUTS };
            let part = parts[usize::try_from(rng.mixed_below(parts.len() as u64)).unwrap_or(0)];
            eprint!("soak: {} s: ", begun.elapsed().as_secs());
            self.fail(part, backs)?;
        }
        self.report.seconds = begun.elapsed().as_secs();
        Ok(())
    }

    fn fail(&mut self, part: Part, backs: &Receiver<Instant>) -> Result<(), CliError> {
        let Self { args, drill, companions, report, .. } = self;
        match part {
            Part::Leader(fault) => {
                let gap = drill.disturb(fault, args.brokers, backs)?;
                report.gaps.entry(fault.name()).or_default().push(gap);
                return Ok(());
            }
            Part::Follower => {
                let host = drill.restart_follower()?;
                eprintln!("node {host}, which followed, was killed and has caught up again");
            }
            Part::Api => {
                companions.restart_api()?;
                eprintln!("the web server was killed and started again");
            }
            Part::Reporter => {
                companions.restart_reporter()?;
                eprintln!("the reporter was killed and started again");
            }
        }
        report.restarts += 1;
        Ok(())
    }

    /// Checks that all processes run, and notes what they and the files take.
    fn look(&mut self) -> Result<(), CliError> {
        let Self { args, logs, drill, companions, report } = self;
        let Cluster { sites, running, children, .. } = &mut drill.cluster;
        for (site, (process, _)) in sites.iter().zip(running) {
            must_run(children, *process)?;
            report.watch.look(&format!("node{}", site.host), children.pid(*process));
        }
        companions.must_run()?;
        for (name, process) in [("web server", companions.api), ("reporter", companions.reporter)] {
            report.watch.look(name, companions.children.pid(process));
        }
        let done = sites.iter().map(|site| site.value("engine.commands")).max();
        report.disk.push((done.unwrap_or(0), disk_bytes(logs) + disk_bytes(&args.dir)));
        Ok(())
    }
}

/// Ends the trading day, which the reporter can then compare, and waits until all nodes have its
/// end.
fn end_day(args: &Args, cluster: &mut Cluster) -> Result<(), CliError> {
    cluster.await_that("a leader", |cluster| cluster.leader().is_some())?;
    let Some(leader) = cluster.leader() else { return Err(slow("a leader")) };
    let site = &cluster.sites[leader];
    let mut command = rialto_on(site.host)?;
    command.args(["market", "day-end", "--port", "OPER01", "--config"]).arg(site.config());
    command.arg("--secrets").arg(site::secrets(&args.dir));
    let ending = cluster.children.start("day-end", command)?;
    cluster.children.join(ending, SOON)?;
    let last = cluster.sites[leader].counter("last_index");
    cluster.await_that("all nodes to have the end of the day", |cluster| {
        cluster.sites.iter().all(|site| site.counter("committed_index") >= last)
    })
}

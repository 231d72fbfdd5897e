//! The health of a node. A watchdog thread determines whether it is fit to lead, tells the replica,
//! and publishes the facts as counters. [`checks`] turns counters into findings, here for the
//! metrics and in `rialto doctor` for the operator.
//!
//! The watchdog opens and syncs no file: the main thread does, and is watched itself. The kernel
//! can still stop the watchdog, at a page of the counters or at `mmap_lock`, so fitness is a lease.

pub mod checks;
mod file_system;
mod gateways;
mod lease;
mod reachability;
mod services;
mod upkeep;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use checks::{Diagnosis, Facts};
pub use file_system::check_file_system;
#[cfg(test)]
pub(crate) use gateways::Gateways;
use gateways::Outages;
pub(crate) use lease::SharedFitness;
use reachability::{Reachability, Verdict};
use rialto_config::venue::Program;
use rialto_config::{Backend, Config, OrderEntry};
use rialto_consensus::{Fitness, Troubles};
use rialto_event_store::Reader;
use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::agent::{real_time, steady_time};
use rialto_runtime::counters::{CounterBlock, CounterReader, CounterSet as _, counter_set};
use rialto_runtime::deadlines::REPLICA_LAG;
use rialto_runtime::deadlines::{FITNESS_LEASE, NODE_STALL};
use rialto_runtime::sync::lock;
use rialto_runtime::sys::network::interface;
#[cfg(test)]
pub(crate) use services::Companions;
pub(crate) use services::read_status;
use tracing::{info, warn};
pub(crate) use upkeep::{RenewedCertificate, UpkeepCounters};

use crate::NodeError;
use crate::startup::booted::Booted;
use crate::startup::time_jump;
use crate::ticker::Ticker;

/// Interval between two checks.
const INTERVAL: Duration = Duration::from_millis(500);
/// Interval between two reports of the main thread.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);
/// A node lags if its engine lacks more bytes of commands.
const BEHIND_BYTES_MAX: u64 = 64 << 20;

counter_set! {
    /// The health of a node.
    pub(crate) struct HealthCounters {
        /// Time of the last check, in seconds since 1970.
        checked_s,
        /// The bits of the node's troubles.
        troubles,
        /// Whether the interface of order entry has a link.
        link_up,
        /// The [`Verdict`] on the trading network.
        probes,
        /// How full the disk of the logs is.
        disk_percent,
        /// Whether the node refuses new orders if it leads.
        disk_low,
        /// Whether the node is far behind the log, or a thread or the disk hangs.
        lags,
        /// Companions that end again and again, or hang.
        companions_failing,
        /// The bits of the protocols that this node has not served for a while, although it leads.
        unserved,
        /// Whether a trading day is open.
        day_open,
        /// Whether new orders of all firms are refused.
        entry_refused,
        /// Time since the last commit.
        commit_age_ms,
        /// Daily tasks that were last done before this time are overdue; 0 without a calendar.
        overdue_before_s,
    }
}

counter_set! {
    /// The answers of the checks.
    pub(crate) struct AnswerCounters {
        /// Whether a broker can trade now.
        can_trade,
        /// Whether a broker can trade after a failover.
        can_fail_over,
    }
}

/// The main thread's findings.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seen {
    pub(crate) disk_troubles: Troubles,
    pub(crate) disk_percent: u64,
    pub(crate) refuses_orders: bool,
    /// Whether every DPDK port has a link; `true` without one.
    pub(crate) port_has_link: bool,
    /// Whether a node of a cluster has led or followed a leader; `true` without a cluster.
    pub(crate) has_joined: bool,
    /// Whether a thread syncs the command log in the background.
    pub(crate) syncs_behind: bool,
    pub(crate) overdue_before: Option<Nanos>,
}

/// Shared by the main thread and the watchdog. Nobody waits for anything else under its lock.
#[derive(Clone, Debug, Default)]
struct Inputs {
    seen: Option<Seen>,
    day_open: bool,
    /// How often the main thread has renewed `seen`.
    reports: u64,
    /// For each companion, whether it keeps failing, and whether the node is then unfit.
    companions: Vec<(Arc<AtomicBool>, bool)>,
    /// Whether the node waits for an operator to confirm the date.
    refuses_jump: bool,
}

/// The main thread's side of the watchdog.
#[derive(Debug)]
pub(crate) struct Health {
    /// Whether a trading day is open, according to the event log.
    pub(crate) day_open: bool,
    inputs: Arc<Mutex<Inputs>>,
    fitness: SharedFitness,
    confirmation_file: PathBuf,
    due: Instant,
    /// `None` once the node stops.
    watchdog: Option<Ticker>,
}

impl Health {
    /// Starts the watchdog, which waits for the first [`Health::report`].
    pub(crate) fn start(config: &Config, booted: &mut Booted) -> Result<Self, NodeError> {
        let entry = config.service().map(|service| service.order_entry.clone());
        let unread = |error| NodeError::Counters {
            path: config.logs().counters(),
            source: std::io::Error::other(error),
        };
        let peers = booted.sequencing.member().map(|member| &member.peers);
        let fitness = peers.map_or_default(|peers| peers.fitness.clone());
        let reachability = peers.and_then(|peers| {
            Reachability::new(config, peers.identity.clone(), Arc::clone(&peers.probes))
        });
        let inputs = Arc::default();
        let mut watchdog = Watchdog {
            reachability,
            inputs: Arc::clone(&inputs),
            fitness: fitness.clone(),
            entry: entry.filter(|entry| entry.backend == Backend::Kernel),
            leases_on: config.venue().and_then(|venue| Some(venue.lease.clone()?.0)),
            counters: CounterReader::open(&config.logs().directory).map_err(unread)?,
            commands: booted.commands.clone(),
            progress: BTreeMap::new(),
            commit: (Position::FIRST, Instant::now()),
            outages: Outages::default(),
            logged: Troubles::NONE,
            logged_hanging: None,
            published: [HealthCounters::NAMES, AnswerCounters::NAMES]
                .map(|names| booted.counters.block("health", names)),
        };
        Ok(Self {
            day_open: booted.engine.engine().day().is_some(),
            inputs,
            fitness,
            confirmation_file: time_jump::confirmation_file(config),
            due: Instant::now(),
            watchdog: Some(Ticker::start("watchdog", INTERVAL, move || watchdog.check())?),
        })
    }

    /// Runs the watchdog's check at once, on the caller's thread.
    pub(crate) fn check_now(&self) {
        if let Some(watchdog) = &self.watchdog {
            watchdog.tick();
        }
    }

    /// Ends the watchdog, so that the node's fitness is no longer renewed.
    pub(crate) fn stop(&mut self) {
        self.watchdog = None;
    }

    /// Makes the node's fitness depend on a companion.
    pub(crate) fn watch(&self, is_failing: Arc<AtomicBool>) {
        lock(&self.inputs).companions.push((is_failing, true));
    }

    /// The same, unless brokers trade without the program: a hand-over would end their sessions.
    pub(crate) fn watch_program(&self, program: Program, is_failing: Arc<AtomicBool>) {
        let is_vital = !matches!(program, Program::Reporter | Program::Metrics);
        lock(&self.inputs).companions.push((is_failing, is_vital));
    }

    pub(crate) fn is_due(&self) -> bool {
        Instant::now() >= self.due
    }

    /// Gives the watchdog the main thread's findings, which also show that it does not hang.
    pub(crate) fn report(&mut self, seen: Seen) {
        self.due = Instant::now() + REPORT_INTERVAL;
        let refuses_jump = {
            let mut inputs = lock(&self.inputs);
            inputs.seen = Some(seen);
            inputs.day_open = self.day_open;
            inputs.reports += 1;
            inputs.refuses_jump
        };
        if refuses_jump {
            let confirmed = time_jump::confirmed(&self.confirmation_file);
            self.fitness.confirmed.store(confirmed.0, Ordering::Relaxed);
        }
    }
}

struct Watchdog {
    inputs: Arc<Mutex<Inputs>>,
    fitness: SharedFitness,
    /// Order entry, if it uses an interface of the kernel.
    entry: Option<OrderEntry>,
    /// The interface of a venue's service address, if order entry does not hold that.
    leases_on: Option<String>,
    reachability: Option<Reachability>,
    /// The node's own counters: all that the stages tell about themselves.
    counters: CounterReader,
    /// Only for its positions.
    commands: Reader,
    /// For each thread and the disk: its progress, and for how many checks that has been overdue.
    progress: BTreeMap<String, (u64, u32)>,
    /// The commit position, and when it was first seen.
    commit: (Position, Instant),
    outages: Outages,
    /// The troubles that the log has last been told of.
    logged: Troubles,
    /// What was hanging then. A thread may be seen to hang a moment before its disk.
    logged_hanging: Option<String>,
    published: [CounterBlock; 2],
}

impl Watchdog {
    /// Checks the node, renews its lease, and publishes the result.
    fn check(&mut self) {
        let Inputs { seen, day_open, reports, companions, .. } = lock(&self.inputs).clone();
        let Some(seen) = seen else { return };
        let now = real_time();
        let committed = self.commands.committed();
        let facts = Facts::new(&self.counters, now);
        if self.commit.0 != committed {
            self.commit = (committed, Instant::now());
        }
        let probes = self.reachability.as_mut().map(|it| it.check(&facts, &self.fitness));
        let has_carrier = seen.port_has_link
            && self.entry.as_ref().is_none_or(has_link)
            && self.leases_on.as_deref().is_none_or(is_up);
        // Under manual failover the probes only warn.
        let is_isolated = has_carrier
            && probes == Some(Verdict::Isolated)
            && facts.get("replica.manual_failover") == 0;
        let link_up = has_carrier && !is_isolated;
        let is_behind = facts.get("replica.behind_ms") > REPLICA_LAG.millis()
            || facts.get("engine.behind_bytes") > BEHIND_BYTES_MAX;
        let hanging = self.hanging(&facts, reports, seen.syncs_behind);
        let lags = hanging.is_some() || is_behind || !seen.has_joined;
        let failing = companions.iter().filter(|(flag, _)| flag.load(Ordering::Relaxed));
        let vital_failing = failing.clone().filter(|(_, is_vital)| *is_vital).count();
        let troubles = (seen.disk_troubles)
            .with(Troubles::NO_LINK, !link_up)
            .with(Troubles::LAG, lags)
            .with(Troubles::CERTIFICATE, facts.certificate_seconds() == Some(0))
            .with(Troubles::DAMAGE, facts.get("health.log_damage_needed") != 0)
            .with(Troubles::COMPANION, vital_failing > 0);
        // Only vital companions count as failing. All releases must count alike, because a leader
        // compares its number with those of the other hosts.
        let companions = u32::try_from(companions.len() - vital_failing).expect("few");
        let expiry = steady_time().after(Nanos::from_secs(FITNESS_LEASE.seconds()));
        self.fitness.renew(Fitness { troubles, companions, is_isolated }, expiry);
        self.fitness.reconciled.store(facts.get("health.reconciled_event"), Ordering::Relaxed);
        let closed = if facts.leads() { facts.get("health.closed_gateways") } else { 0 };
        let unserved = self.outages.advance(closed, INTERVAL);
        self.fitness.unserved.store(unserved, Ordering::Relaxed);
        lock(&self.inputs).refuses_jump = facts.get("replica.refuses_jump") != 0;
        // Consensus knows this one first, and adds it by itself.
        let troubles = troubles.with(Troubles::CLOCK, facts.get("replica.wrong_clock") != 0);
        let names_disk = |hanging: &Option<String>| hanging.iter().any(|it| it.starts_with("disk"));
        let has_found_disk = names_disk(&hanging) && !names_disk(&self.logged_hanging);
        if seen.has_joined && (troubles != self.logged || has_found_disk) {
            self.logged = troubles;
            self.logged_hanging.clone_from(&hanging);
            if troubles == Troubles::NONE {
                info!("the node is fit again");
            } else {
                // The alert RialtoNodeFlaps counts this message.
                warn!(%troubles, hanging, "the node is unfit: `rialto doctor` names the remedy");
            }
        }
        let counters = HealthCounters {
            checked_s: now.second(),
            overdue_before_s: seen.overdue_before.map_or(0, Nanos::second),
            troubles: troubles.0.into(),
            link_up: link_up.into(),
            probes: probes.unwrap_or_default() as u64,
            disk_percent: seen.disk_percent,
            disk_low: troubles.has(Troubles::DISK_LOW).into(),
            lags: lags.into(),
            companions_failing: failing.count() as u64,
            unserved,
            day_open: day_open.into(),
            entry_refused: seen.refuses_orders.into(),
            commit_age_ms: u64::try_from(self.commit.1.elapsed().as_millis()).unwrap_or(u64::MAX),
        };
        let [facts, answers] = &mut self.published;
        facts.publish_now(&counters);
        let Diagnosis { can_trade, can_fail_over, .. } =
            Diagnosis::of(&Facts::new(&self.counters, now));
        answers.publish_now(&AnswerCounters {
            can_trade: can_trade.into(),
            can_fail_over: can_fail_over.into(),
        });
    }

    /// Names the threads that have stopped, and the disk if a sync of the command log has.
    fn hanging(&mut self, facts: &Facts, reports: u64, syncs_behind: bool) -> Option<String> {
        let (synced, written) = if syncs_behind {
            (facts.get("durable.position"), self.commit.0.0)
        } else if facts.is_in_cluster() {
            (facts.get("replica.durable_index"), facts.get("replica.last_index"))
        } else {
            // The commits of a lone node wait for nothing but its disk.
            (self.commit.0.0, self.commands.appended().0)
        };
        // The main thread publishes the cycles of the others, so without it they say nothing.
        let are_fresh = self.progress.get("main").is_none_or(|(last, _)| *last != reports);
        let threads = facts.counters.iter().filter_map(|(name, &cycles)| {
            Some((name.strip_prefix("thread.")?.strip_suffix(".cycles")?, cycles, are_fresh))
        });
        // The disk is named first, because it is the likely reason why threads hang with it.
        let disk = [("disk", synced, synced < written)];
        let main = [("main", reports, true)];
        let mut hanging = Vec::new();
        for (name, reached, is_due) in disk.into_iter().chain(threads).chain(main) {
            let (last, checks) = self.progress.entry(name.to_owned()).or_default();
            *checks = if *last == reached { checks.saturating_add(is_due.into()) } else { 0 };
            *last = reached;
            // Checks are counted, not time, so that a pause of the whole process does not count.
            if INTERVAL * *checks >= NODE_STALL.duration() {
                hanging.push(name);
            }
        }
        (!hanging.is_empty()).then(|| hanging.join(", "))
    }
}

fn is_up(name: &str) -> bool {
    let Ok(links) = interface::links() else { return true };
    links.iter().any(|link| link.name == name && link.is_up)
}

/// Whether the interface of order entry has a link. An address that belongs to no single interface,
/// such as 0.0.0.0, counts as linked.
fn has_link(entry: &OrderEntry) -> bool {
    if let Some(name) = &entry.interface {
        return is_up(name);
    }
    let Ok(links) = interface::links() else { return true };
    links.iter().all(|link| link.is_up || link.address != Some(*entry.listen.ip()))
}

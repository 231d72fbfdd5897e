//! The health of a node. Its main thread determines whether it is fit to lead, tells the replica,
//! and publishes the facts as counters. [`checks`] turns counters into findings, here for the
//! metrics and in `rialto doctor` for the operator.

pub mod checks;
mod services;
mod upkeep;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use checks::{Diagnosis, Facts};
use rialto_config::{Backend, Config, OrderEntry};
use rialto_consensus::{Fitness, Troubles};
use rialto_control_plane::supervisor::Companion;
use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::{
    CounterBlock, CounterFile, CounterReader, CounterSet as _, counter_set,
};
use rialto_runtime::log::{info, warn};
use rialto_runtime::sys::interface;
#[cfg(test)]
pub(crate) use services::Services;
pub(crate) use services::read_status;
pub(crate) use upkeep::{RenewedCertificate, Upkeep, UpkeepCounters};

use crate::disk::DiskGuard;
use crate::{NodeError, time_jump};

/// Interval between two checks.
const INTERVAL: Duration = Duration::from_millis(500);
/// A thread without a duty cycle in this many checks hangs. Checks are counted instead of time, so
/// that a pause of the whole process does not count.
const HUNG_CHECKS: u32 = 10;
/// A node lags if it lacks more committed frames, or its engine more bytes of commands.
const BEHIND_FRAMES_MAX: u64 = 1_024;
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
        /// How full the disk of the logs is.
        disk_percent,
        /// Whether the node refuses new orders if it leads.
        disk_low,
        /// Whether the node is far behind the log, or a thread hangs.
        lags,
        /// Companions that end again and again, or hang.
        companions_failing,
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

/// A node's fitness, written by its main thread and read by the replica. Until the first check the
/// node lags.
#[derive(Clone, Debug)]
pub(crate) struct SharedFitness {
    fitness: Arc<AtomicU64>,
    /// The time that an operator has last confirmed.
    confirmed: Arc<AtomicU64>,
    /// The last event of the newest reconciled day.
    reconciled: Arc<AtomicU64>,
}

impl Default for SharedFitness {
    fn default() -> Self {
        Self {
            fitness: Arc::new(AtomicU64::new(Troubles::LAG.0.into())),
            confirmed: Arc::default(),
            reconciled: Arc::default(),
        }
    }
}

impl SharedFitness {
    pub(crate) fn get(&self) -> Fitness {
        let both = self.fitness.load(Ordering::Relaxed);
        let [troubles, companions] =
            [both << 32 >> 32, both >> 32].map(|half| u32::try_from(half).expect("32 bits"));
        Fitness { troubles: Troubles(troubles), companions }
    }

    pub(crate) fn confirmed(&self) -> Nanos {
        Nanos(self.confirmed.load(Ordering::Relaxed))
    }

    pub(crate) fn reconciled(&self) -> u64 {
        self.reconciled.load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, Fitness { troubles, companions }: Fitness) {
        self.fitness.store(u64::from(companions) << 32 | u64::from(troubles.0), Ordering::Relaxed);
    }
}

/// The inputs of a health check from other parts of the node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seen<'a> {
    pub(crate) disk: &'a DiskGuard,
    /// Whether every DPDK port has a link; `true` without one.
    pub(crate) port_has_link: bool,
    /// The commit position of the command log.
    pub(crate) committed: Position,
    /// Whether a node of a cluster has led or followed a leader; `true` without a cluster.
    pub(crate) has_joined: bool,
    pub(crate) overdue_before: Option<Nanos>,
}

/// Checks the node regularly.
#[derive(Debug)]
pub(crate) struct Health {
    /// Whether a trading day is open, according to the event log.
    pub(crate) day_open: bool,
    fitness: SharedFitness,
    confirmation_file: PathBuf,
    /// Order entry, if it uses an interface of the kernel.
    entry: Option<OrderEntry>,
    /// The interface of a venue's service address, if order entry does not hold that.
    leases_on: Option<String>,
    /// For each companion, whether it keeps failing.
    companions: Vec<Arc<AtomicBool>>,
    /// The node's own counters: all that the stages tell about themselves.
    counters: CounterReader,
    /// For each thread: its duty cycles, and for how many checks they have not risen.
    cycles: BTreeMap<String, (u64, u32)>,
    /// The commit position, and when it was first seen.
    commit: (Position, Instant),
    /// The troubles that the log has last been told of.
    logged: Troubles,
    due: Instant,
    published: [CounterBlock; 2],
}

impl Health {
    pub(crate) fn new(
        config: &Config,
        (fitness, day_open): (SharedFitness, bool),
        counters: &mut CounterFile,
    ) -> Result<Self, NodeError> {
        let entry = config.service().map(|service| service.order_entry.clone());
        let unread = |error| NodeError::Counters {
            path: config.logs().counters(),
            source: std::io::Error::other(error),
        };
        Ok(Self {
            day_open,
            fitness,
            confirmation_file: time_jump::confirmation_file(config),
            entry: entry.filter(|entry| entry.backend == Backend::Kernel),
            leases_on: config.venue().and_then(|venue| Some(venue.lease.clone()?.0)),
            companions: Vec::new(),
            counters: CounterReader::open(&config.logs().directory).map_err(unread)?,
            cycles: BTreeMap::new(),
            commit: (Position::FIRST, Instant::now()),
            logged: Troubles::NONE,
            due: Instant::now(),
            published: [HealthCounters::NAMES, AnswerCounters::NAMES]
                .map(|names| counters.block("health", names)),
        })
    }

    /// Makes the node's fitness depend on `companion`.
    pub(crate) fn watch(&mut self, companion: &Companion) {
        self.companions.push(companion.failing());
    }

    pub(crate) fn is_due(&self) -> bool {
        Instant::now() >= self.due
    }

    /// Checks the node, and publishes the result.
    pub(crate) fn look(&mut self, seen: Seen<'_>) {
        self.due = Instant::now() + INTERVAL;
        let now = real_time();
        let facts = Facts::new(&self.counters, now);
        if self.commit.0 != seen.committed {
            self.commit = (seen.committed, Instant::now());
        }
        let link_up = seen.port_has_link
            && self.entry.as_ref().is_none_or(has_link)
            && self.leases_on.as_deref().is_none_or(is_up);
        let is_behind = facts.get("replica.behind_frames") > BEHIND_FRAMES_MAX
            || facts.get("engine.behind_bytes") > BEHIND_BYTES_MAX;
        let lags = self.hangs(&facts) || is_behind || !seen.has_joined;
        let failing = self.companions.iter().filter(|flag| flag.load(Ordering::Relaxed)).count();
        let troubles = (seen.disk.troubles())
            .with(Troubles::NO_LINK, !link_up)
            .with(Troubles::LAG, lags)
            .with(Troubles::CERTIFICATE, facts.certificate_seconds() == Some(0))
            .with(Troubles::COMPANION, failing > 0);
        let companions = u32::try_from(self.companions.len() - failing).expect("few");
        self.fitness.set(Fitness { troubles, companions });
        self.fitness.reconciled.store(facts.get("health.reconciled_event"), Ordering::Relaxed);
        if facts.get("replica.refuses_jump") != 0 {
            let confirmed = time_jump::confirmed(&self.confirmation_file);
            self.fitness.confirmed.store(confirmed.0, Ordering::Relaxed);
        }
        // Consensus knows this one first, and adds it by itself.
        let troubles = troubles.with(Troubles::CLOCK, facts.get("replica.wrong_clock") != 0);
        if seen.has_joined && std::mem::replace(&mut self.logged, troubles) != troubles {
            if troubles == Troubles::NONE {
                info!("the node is fit again");
            } else {
                warn!(%troubles, "the node is unfit: `rialto doctor` names the remedy");
            }
        }
        let counters = HealthCounters {
            checked_s: now.second(),
            overdue_before_s: seen.overdue_before.map_or(0, Nanos::second),
            troubles: troubles.0.into(),
            link_up: link_up.into(),
            disk_percent: seen.disk.used(),
            disk_low: troubles.has(Troubles::DISK_LOW).into(),
            lags: lags.into(),
            companions_failing: failing as u64,
            day_open: self.day_open.into(),
            entry_refused: seen.disk.refuses().into(),
            commit_age_ms: u64::try_from(self.commit.1.elapsed().as_millis()).unwrap_or(u64::MAX),
        };
        let [facts, answers] = &mut self.published;
        facts.is_due(Nanos::MAX);
        counters.publish(facts);
        let Diagnosis { can_trade, can_fail_over, .. } =
            Diagnosis::of(&Facts::new(&self.counters, now));
        answers.is_due(Nanos::MAX);
        AnswerCounters { can_trade: can_trade.into(), can_fail_over: can_fail_over.into() }
            .publish(answers);
    }

    /// Whether a thread of the stages has stopped running duty cycles.
    fn hangs(&mut self, facts: &Facts) -> bool {
        let is_cycles = |name: &str| name.starts_with("thread.") && name.ends_with(".cycles");
        for (name, &cycles) in facts.counters.iter().filter(|(name, _)| is_cycles(name)) {
            let (last, checks) = self.cycles.entry(name.clone()).or_default();
            *checks = if *last == cycles { checks.saturating_add(1) } else { 0 };
            *last = cycles;
        }
        self.cycles.values().any(|(_, checks)| *checks >= HUNG_CHECKS)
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

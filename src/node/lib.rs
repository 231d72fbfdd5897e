//! A node: opens the logs, restores the engine, and connects the stages with rings.
//!
//! [`Node::start_and_inspect`] is the place to begin. Its steps are in the folders:
//!
//! | folder | job |
//! |---|---|
//! | `startup` | recovers the logs and the engine |
//! | `wiring` | makes the stages of the order path, and their threads |
//! | `cluster` | the replica, which takes the sequencer's place in a cluster |
//! | `storage`, `network`, `monitoring`, `administration` | the work beside the order path |
//! | `shadow` | the engine that takes snapshots, in a process of its own |
//!
//! Stages meet only here. The placement decides on which thread each stage runs; it does not
//! influence the event log.

mod administration;
mod cluster;
mod crash;
mod error;
mod monitoring;
mod network;
mod periodic;
mod services;
pub mod shadow;
mod startup;
mod storage;
#[cfg(test)]
mod tests;
mod ticker;
mod wiring;

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use std::{fmt, thread};

pub use administration::exchange::{KEYS_BLOCKED, LAST_BACKUP};
use administration::reload::ReloadSource;
pub use administration::reload::check_certificates;
pub use cluster::{
    AddressCheck, ClusterMember, Evidence, Found, LogEnd, Peers, Replica, ReplicaLog, ReplicaParts,
    Role, answering_host, before_repair, forget_lone_founding, founds, has_unfinished_market,
    setting_names, start_up,
};
pub use cluster::{LinkCounters, PeerPath, PeerTransport};
pub use error::NodeError;
pub use monitoring::health::{check_file_system, checks};
pub use monitoring::host::{HostCheck, HostChecks};
use periodic::PeriodicWork;
use rialto_config as config;
use rialto_config::{Config, ConfigError};
pub use rialto_consensus::{PeerState, Troubles};
pub use rialto_control_plane::requests::Request;
pub use rialto_control_plane::supervisor::StartCompanion;
use rialto_control_plane::supervisor::Supervisor;
use rialto_engine::Engine;
pub use rialto_event_store::manifest::{REPORTED_FILE, reported_text};
pub use rialto_event_store::venue_limits;
use rialto_event_store::{Control, FailedSyncs};
use rialto_protocol::types::{Line, Nanos};
use rialto_runtime::agent::StopFlag;
#[doc(inline)]
pub use rialto_sequencer as sequencer;
pub use rialto_sequencer::DurabilitySwitch;
use services::{PreparedServices, Services};
use startup::boot::boot;
use startup::booted::Booted;
pub use startup::command_log::{OnLoss, recover_log};
pub use startup::first_commands::has_begun;
pub use startup::progress::{Progress, per_second};
pub use startup::restoring::{
    MARKET_HALTED, Restored, begin_generation, end_log_before, halted_symbols,
};
pub use startup::time_jump::confirm_date;
pub use storage::retention::{ArchiveSignError, Below, archived, reported};
pub use storage::scrub::repair_logs;
use tracing::{error, info, warn};
pub use wiring::cores::{cores_by_physical_core, physical_cores};
use wiring::threads::Pipeline;

/// The optional parts of this build.
pub const FEATURES: config::Features = config::Features {
    dpdk: cfg!(feature = "dpdk"),
    tls: cfg!(feature = "tls"),
    aeron: cfg!(feature = "aeron"),
};

/// Makes the commands that define a market. Called only once the log is known to be empty, or to
/// be that of a cluster whose founder was stopped before it had written its whole market.
pub type MakeMarket = Box<dyn FnOnce() -> Result<Vec<Line>, ConfigError>>;

/// Options of one start of a node, besides its configuration.
#[derive(Default)]
pub struct Start {
    /// The market of a new log; only for an empty log.
    pub market: Option<MakeMarket>,
    /// File for the order books when the node stops in order.
    pub books_out: Option<PathBuf>,
    /// Start although the files do not prove that the log has all confirmed commands.
    pub new_incarnation: bool,
    /// Starts the shadow engine, which takes snapshots; none if no snapshots are taken.
    pub shadow: Option<StartCompanion>,
    /// The checks of the host, whose results the node publishes; none if it is not checked.
    pub host: Option<HostChecks>,
    /// Options of a benchmark.
    pub bench: Option<Bench>,
    /// The transport to the other nodes, if it is not the configured one.
    pub transport: Option<Box<dyn PeerTransport>>,
}

/// Options of a benchmark. Without them, none of its code runs in the node.
#[derive(Clone, Debug)]
pub struct Bench {
    /// Order entry echoes connections and datagrams from these ports.
    pub echo_ports: RangeInclusive<u16>,
}

impl fmt::Debug for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let market = self.market.is_some();
        f.debug_struct("Start")
            .field("market", &market)
            .field("books_out", &self.books_out)
            .field("new_incarnation", &self.new_incarnation)
            .field("shadow", &self.shadow.is_some())
            .field("host", &self.host)
            .field("bench", &self.bench)
            .field("transport", &self.transport.is_some())
            .finish()
    }
}

/// A running node. Its fields are dropped in this order.
#[derive(Debug)]
pub struct Node {
    /// The stages of the order path, on their threads.
    pipeline: Pipeline,
    /// The other threads. Before `periodic`, whose lock on the control file keeps the next node
    /// from their socket.
    services: Services,
    /// The work of the thread that waits in [`Node::wait_ready`] and [`Node::join`].
    periodic: PeriodicWork,
    /// Last, so that the companions see the end of the logs before they are stopped.
    supervisor: Supervisor,
}

impl Node {
    /// Starts a node: recovers its state, begins a new term, and serves. In a cluster, it follows
    /// until it is elected.
    ///
    /// On return, the engine is restored. The gateways serve as soon as the event log has the start
    /// of the new term.
    ///
    /// # Errors
    /// [`NodeError`] says what is wrong and how to repair it. Nothing was sent to participants.
    pub fn start(config: &Config, start: Start, now: Nanos) -> Result<Self, NodeError> {
        Self::start_and_inspect(config, start, now, &mut |_| ())
    }

    /// As [`Node::start`], and passes the recovered engine to `inspect` before any stage runs.
    ///
    /// # Errors
    /// As [`Node::start`].
    pub fn start_and_inspect(
        config: &Config,
        mut start: Start,
        now: Nanos,
        inspect: &mut dyn FnMut(&Engine),
    ) -> Result<Self, NodeError> {
        FEATURES.check(config, Path::new("the configuration"))?;
        crash::abort_on_panic();
        // `recover` consumes `start`, so the options of the later steps are taken out first.
        let bench = start.bench.take();
        let start_shadow = start.shadow.take();
        let has_market_file = start.market.is_some();

        // 1. Recover the logs and the engine. The work beside the order path takes its first state
        // from them now, because the stages will own them.
        let mut booted = recover(config, start, now)?;
        let mut periodic = PeriodicWork::new(config, &mut booted, has_market_file)?;
        let services = PreparedServices::new(config, &mut booted, &periodic, start_shadow)?;
        let supervisor = services.supervisor(config, &mut booted);
        inspect(booted.engine.engine());

        // 2. Wire the stages.
        if config.prefaults() {
            booted.engine.prefault();
        }
        let first_session = booted.session;
        let mut stages = match config.service().zip(periodic.access.as_ref()) {
            Some((service, access)) => {
                wiring::wire(config, service, booted, access, bench.as_ref())?
            }
            // Only an observer has no service for participants.
            None => wiring::wire_observer(booted),
        };
        // The services get these in step 4, when the threads own the stages.
        let samples = std::mem::take(&mut stages.samples);
        let grace_ticks = stages.grace_ticks.take();
        let feed_ready = stages.feed_ready.take();
        periodic.overdue_day.tell_gateways(Arc::clone(&stages.progress));

        // 3. Spawn their threads. A session id counts as used before a stage can send it, but not
        // earlier, so that a start that fails uses up none.
        if let Some(session) = first_session {
            let control = &periodic.control;
            control.update(|state| Control { session: state.session.max(session), ..state })?;
        }
        let mut pipeline = Pipeline::spawn(config, stages)?;

        // 4. Start the services.
        match services.start(config, &periodic, samples, grace_ticks, feed_ready) {
            Ok(services) => Ok(Self { pipeline, services, periodic, supervisor }),
            Err(error) => {
                let _ = pipeline.stop();
                // A day that has started by now stays, so that the next start needs no other.
                let _ = periodic.follow_events();
                Err(error)
            }
        }
    }

    /// Starts the companions of `config`, which was read from `path`. From now on the node admits
    /// joining hosts, and reads that file again whenever `reload` is set.
    pub fn supervise(&mut self, config: &Config, path: &Path, reload: Arc<AtomicBool>) {
        self.services.admit_hosts(path);
        self.supervisor.start(config, path);
        for (program, companion) in self.supervisor.companions() {
            self.periodic.health.watch_program(*program, companion.failing());
        }
        self.periodic.reload.source = Some(ReloadSource { flag: reload, path: path.to_owned() });
    }

    /// Waits until the gateways serve and the feed is published, after each has read the earlier
    /// events and the start of this term. A node of a cluster is ready when it leads or follows a
    /// leader, and the cluster has its market. A leader also waits for the end of an overdue day.
    /// Returns `false` if the node was told to stop, or if a stage failed.
    ///
    /// # Errors
    /// The event log or the control file cannot be used.
    pub fn wait_ready(&mut self, stop: &StopFlag) -> Result<bool, NodeError> {
        let mut notice_at = self.periodic.role.is_some().then(|| Instant::now() + QUORUM_NOTICE);
        while !self.is_ready() {
            if stop.is_set() || self.has_failed() {
                return Ok(false);
            }
            thread::sleep(READY_POLL_INTERVAL);
            self.periodic.poll(&mut self.pipeline, &self.supervisor)?;
            if notice_at.is_some_and(|at| Instant::now() > at) {
                notice_at = None;
                info!(
                    "waiting for a quorum: the node is ready once most voters of the cluster are \
                     connected"
                );
            }
        }
        // Only now do the stages' threads have their stacks and their own parts of the heap.
        lock_stages_in_memory();
        self.periodic.announce_ready(&self.pipeline.devices)?;
        self.services.lease_address_now();
        Ok(true)
    }

    fn is_ready(&self) -> bool {
        if self.periodic.overdue_day.holds_logins(self.periodic.term()) {
            return false;
        }
        match &self.periodic.role {
            None => self.pipeline.is_ready(),
            Some(role) => role.has_joined() && !self.periodic.awaits_first_day,
        }
    }

    /// Waits until `stop` is set or a stage fails, and then stops the stages in order: the
    /// sequencer first, so that all sequenced commands are still applied, published and answered.
    ///
    /// # Errors
    /// The error of the first stage that failed.
    pub fn join(mut self, stop: &StopFlag) -> Result<(), NodeError> {
        let mut polled = Ok(());
        while polled.is_ok() && !stop.is_set() && !self.has_failed() {
            thread::sleep(STOP_POLL_INTERVAL);
            polled = self.periodic.poll(&mut self.pipeline, &self.supervisor);
        }

        // Clients move to the next leader while the stages can still answer them.
        self.supervisor.stop_gateways();
        if !self.has_failed() {
            self.hand_over();
        }
        self.periodic.health.stop();
        self.services.release_address();

        let stages_stopped = self.pipeline.stop();
        self.pipeline.latency.close();
        // Publishes the last counters of the DPDK ports: at `Nanos::MAX` that is always due.
        self.pipeline.devices.poll(Nanos::MAX);
        let services_stopped = self.services.stop();

        let results = [stages_stopped, services_stopped, polled];
        if results.iter().any(|result| result.as_ref().is_err_and(NodeError::is_failed_sync)) {
            // The kernel reports a failed sync only once, so it is recorded for the next start.
            let failed = |failed| FailedSyncs { commands: true, ..failed };
            if let Err(error) = self.periodic.control.note_failed_syncs(failed) {
                error!(%error, "cannot record in the control file that a sync of a log failed");
            }
        }
        // Without its journal, only an orderly stop tells the next start that the log is whole.
        if results.iter().all(|result| result.as_ref().err().is_none_or(NodeError::is_orderly)) {
            self.periodic.record_orderly_stop()?;
        }
        for result in results {
            result?;
        }
        info!("stopped in order");
        Ok(())
    }

    /// Hands the leadership over before the node stops, which is faster than an election.
    fn hand_over(&self) {
        let Some(role) = &self.periodic.role else { return };
        // The term of a role is 0 while the node does not lead.
        if role.term() == 0 {
            return;
        }
        self.periodic.requests.put(Request::Transfer);
        let deadline = Instant::now() + HAND_OVER_MAX;
        while role.term() != 0 && Instant::now() < deadline {
            thread::sleep(READY_POLL_INTERVAL);
        }
    }

    fn has_failed(&self) -> bool {
        self.services.has_failed() || self.pipeline.has_failed()
    }
}

/// Recovers both logs and the engine, alone or as a member of a cluster.
fn recover(config: &Config, mut start: Start, now: Nanos) -> Result<Booted, NodeError> {
    let host_checks = start.host.take();
    let mut booted = boot(config, start, now)?;
    if let Some(checks) = host_checks {
        checks.publish(&mut booted.counters);
    }
    let log = booted.engine.engine().capacity();
    let node = config.capacity().tables();
    if log != node {
        warn!(
            ?log,
            ?node,
            "the configured capacity differs from the log's limits, which stay in force: see \
             `rialto cluster raise-capacity`"
        );
    }
    Ok(booted)
}

/// Keeps the stages' memory and code from being evicted, if the host allows it. The node trades
/// either way.
fn lock_stages_in_memory() {
    match rialto_runtime::sys::heap_lock::lock_heap_and_code() {
        Ok(0) => {}
        Ok(_) => info!("the heap is locked in memory, and so is the code"),
        Err(error) => {
            info!(
                %error,
                "the heap is not locked in memory, nor is the code: that needs `ulimit -l \
                 unlimited`, or the capability CAP_IPC_LOCK"
            );
        }
    }
}

/// If the leadership is not handed over within this time, there is no node to take it.
const HAND_OVER_MAX: Duration = Duration::from_secs(1);
/// After this time, the log says that the node waits for other nodes.
const QUORUM_NOTICE: Duration = Duration::from_secs(1);
const READY_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Long, so as not to disturb the stages' cores. A stop is not urgent.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(20);

//! A node: opens the logs, restores the engine, and connects the stages with rings.
//!
//! Stages meet only here. The placement decides on which thread each stage runs; it does not
//! influence the event log.
//!
//! An inner crate of Rialto: only what the crate `rialto` re-exports is promised to stay.

mod administration;
mod cluster;
mod crash;
mod monitoring;
mod network;
mod periodic;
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

use administration::exchange::Exchange;
#[doc(hidden)]
pub use administration::exchange::{KEYS_BLOCKED, LAST_BACKUP};
use administration::key_ring::KeyRing;
use administration::reload::Reload;
#[doc(hidden)]
pub use administration::reload::check_certificates;
#[doc(hidden)]
pub use cluster::{
    AddressCheck, ClusterMember, Evidence, Found, LogEnd, Peers, Replica, ReplicaLog, ReplicaParts,
    Role, answering_host, before_repair, forget_lone_founding, founds, setting_names, start_up,
};
pub use cluster::{Link, LinkCounters};
use monitoring::connections;
use monitoring::duty::Threads;
use monitoring::health::{Health, SharedFitness, UpkeepCounters};
#[doc(hidden)]
pub use monitoring::health::{check_file_system, checks};
pub use monitoring::host::{HostCheck, HostChecks};
use monitoring::latency::Latency;
use monitoring::observing::Observing;
use network::access::{AccessCounters, AccessFile};
use network::devices::Devices;
use network::recovery::{ServiceCounters, Services};
use network::service_address::Addresses;
use rialto_config as config;
use rialto_config::{Config, ConfigError};
#[doc(hidden)]
pub use rialto_consensus::{PeerState, Troubles};
pub use rialto_control_plane::requests::Request;
use rialto_control_plane::requests::{Handler, Queue, Task};
pub use rialto_control_plane::supervisor::StartCompanion as StartShadow;
use rialto_control_plane::supervisor::{Companion, CompanionCounters, Supervisor};
use rialto_engine::Engine;
pub use rialto_event_store::manifest::{REPORTED_FILE, reported_text};
pub use rialto_event_store::venue_limits;
use rialto_event_store::{BackgroundSync, Control, Digests, FailedSyncs, Reader, Watermark};
use rialto_protocol::types::{Line, Nanos};
#[doc(hidden)]
pub use rialto_restart::current_state;
pub use rialto_restart::{NodeError, Restart, Resumed, known_limits, resume_shadow};
use rialto_runtime::agent::{ReadyFlag, StopFlag};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, ErrorsFile};
use rialto_runtime::log::{error, info, warn};
use rialto_runtime::ring::Producer;
use rialto_runtime::sys::file::is_volatile;
#[doc(inline)]
pub use rialto_sequencer as sequencer;
#[doc(hidden)]
pub use rialto_sequencer::DurabilitySwitch;
use startup::boot;
#[doc(hidden)]
pub use startup::boot::has_begun;
pub use startup::data_loss::CommandLogPast;
pub use startup::progress::{Progress, per_second};
#[doc(hidden)]
pub use startup::restoring::{
    MARKET_HALTED, Restored, begin_generation, end_log_before, halted_symbols,
};
#[doc(hidden)]
pub use startup::time_jump::confirm_date;
use storage::disk::DiskGuard;
use storage::durable::{Background, DurableCounters, SharedControl};
use storage::retention::Retention;
pub use storage::retention::{ArchiveSignError, Below, archived, reported};
#[doc(hidden)]
pub use storage::scrub::repair_logs;
use storage::scrub::{Scrub, ScrubThread};
use ticker::Ticker;
pub use wiring::cores::{cores_by_physical_core, physical_cores};
use wiring::threads::{Running, in_order_of_stopping, start_threads, stop_in_order};

/// The optional parts of this build.
#[doc(hidden)]
pub const FEATURES: config::Features = config::Features {
    dpdk: cfg!(feature = "dpdk"),
    tls: cfg!(feature = "tls"),
    aeron: cfg!(feature = "aeron"),
};

/// Makes the commands that define a market. Called only once the log is known to be empty.
pub type MakeMarket = Box<dyn FnOnce() -> Result<Vec<Line>, ConfigError>>;

/// Options of one start of a node, besides its configuration.
#[derive(Default)]
pub struct Start {
    /// The market of a new log; only for an empty log.
    pub market: Option<MakeMarket>,
    /// File for the order books when the node stops in order.
    pub books_out: Option<PathBuf>,
    /// Start although the log or the control file is missing; each normally proves that the other
    /// is complete.
    pub new_incarnation: bool,
    /// Starts the shadow engine, which takes snapshots; none if no snapshots are taken.
    pub shadow: Option<StartShadow>,
    /// The checks of the host, whose results the node publishes; none if it is not checked.
    pub host: Option<HostChecks>,
    /// Options of a benchmark.
    pub bench: Option<Bench>,
    /// The transport to the other nodes, if it is not the configured one.
    pub link: Option<Box<dyn Link>>,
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
            .field("link", &self.link.is_some())
            .finish()
    }
}

/// A running node.
#[derive(Debug)]
pub struct Node {
    /// In the order in which the threads are stopped.
    threads: Vec<Running>,
    /// Before `control`, whose lock keeps the next node from its socket.
    handler: Option<Handler>,
    control: SharedControl,
    /// The access lists of order entry; none for an observer.
    access: Option<AccessFile>,
    /// Reads the node's files again at SIGHUP.
    reload: Reload,
    /// The threads that renew the node's fitness, and the service address of FIX and API.
    leases: Vec<Ticker>,
    /// Follows the identity of the exchange.
    exchange: Exchange,
    /// Watches how full the disk is.
    disk: DiskGuard,
    /// Reports to the watchdog.
    health: Health,
    /// Publishes the age of snapshots, archive and certificates, and the connections.
    upkeep: Vec<Ticker>,
    /// Follows the cluster keys and keeps the venue's own ports; none outside a venue.
    key_ring: Option<KeyRing>,
    /// Latency histograms.
    latency: Latency,
    /// Watches the DPDK ports.
    devices: Devices,
    /// Publishes the duty cycles of the threads.
    duties: Threads,
    /// Has the errors that were logged.
    errors: ErrorsFile,
    /// Publishes that the node is ready.
    served: CounterBlock,
    /// Logs the position of an observer; none for other nodes.
    observing: Option<Observing>,
    /// Makes the command log durable, if no stage does.
    background: Option<Background>,
    durability_switch: Option<DurabilitySwitch>,
    /// Between two days: from when on commits wait for the disk.
    sync_commits_from: Option<Instant>,
    scrub: Option<ScrubThread>,
    /// Supervises the shadow engine, if snapshots are taken.
    shadow: Option<Companion>,
    /// Removes old segments, if any may be removed.
    retention: Option<Retention>,
    /// Services for subscribers of the feed.
    services: Services,
    commands: Reader,
    events: Reader,
    digests: Digests,
    ready: Vec<ReadyFlag>,
    /// Operators' requests.
    requests: Queue,
    /// Whether the node leads; none without a cluster.
    role: Option<Role>,
    /// Whether the node started with a market file, and no trading day has started yet.
    founds: bool,
    /// Commands that the node itself proposes.
    proposals: Producer,
    /// When the control file last got the durable position of the log.
    marked_at: Instant,
    /// Whether the logs are in memory only.
    volatile: bool,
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
        Self::start_shown(config, start, now, &mut |_| ())
    }

    /// As [`Node::start`], and passes the recovered engine to `see` before participants are served.
    ///
    /// # Errors
    /// As [`Node::start`].
    #[doc(hidden)]
    #[allow(clippy::too_many_lines, reason = "a start is one sequence of steps")]
    pub fn start_shown(
        config: &Config,
        mut start: Start,
        now: Nanos,
        see: &mut dyn FnMut(&Engine),
    ) -> Result<Self, NodeError> {
        FEATURES.check(config, Path::new("the configuration"))?;
        crash::abort_on_panic();
        let (bench, shadow, host) = (start.bench.clone(), start.shadow.take(), start.host.take());
        let founds = start.market.is_some();
        let (mut booted, control) = match config.cluster() {
            None => boot::boot(config, start, now)?,
            Some(cluster) => cluster::boot(config, cluster, start, now)?,
        };
        if let Some(checks) = host {
            checks.publish(&mut booted.counters);
        }
        let key_ring = KeyRing::new(config, &booted.cluster_key, booted.engine.engine())?;
        see(booted.engine.engine());
        let exchange = Exchange::new(config, &mut booted)?;
        let (role, requests, fitness, durability_switch) = match &booted.sequencing {
            boot::SequencingMode::Alone(it) => {
                (None, Queue::default(), SharedFitness::default(), &it.durability_switch)
            }
            boot::SequencingMode::Replicated(it) => (
                Some(it.role.clone()),
                it.requests.clone(),
                it.peers.fitness.clone(),
                &it.durability_switch,
            ),
        };
        let (durability_switch, engine) = (durability_switch.clone(), booted.engine.engine());
        let sync_commits_from =
            (engine.day().is_none() && engine.last_session().is_some()).then(Instant::now);
        let scrub = Scrub::new(config, &mut booted, control.clone());
        let (health, watchdog) = Health::start(config, fitness, &mut booted)?;
        let upkeep = UpkeepCounters::new(config, &health, &mut booted.counters);
        let (reload, addresses) = (Reload::new(&mut booted, &upkeep), Addresses::open(config)?);
        let mut supervisor = Supervisor::new(config, &mut booted.counters);
        supervisor.hanging.extend(upkeep.services.hanging());
        let served = booted.counters.block("node", &["ready"]);
        let placement = config.placement();
        let placed_threads = in_order_of_stopping(placement);
        let mut duties = Threads::new(config, &placed_threads, &mut booted.counters);
        let synced = booted.counters.block("durable", DurableCounters::NAMES);
        let shadow = shadow.map(|start| {
            let published = booted.counters.block("shadow", CompanionCounters::NAMES);
            (start, published)
        });
        let services = config.recovery().map(|_| {
            let published = ServiceCounters::new(config, &mut booted.counters);
            (booted.events.clone(), published)
        });
        let follows_reporter =
            matches!(config.retention(), config::Retention::Needed(kept) if kept.reporter);
        let reporter = if follows_reporter {
            booted.counters.block("reporter", &["behind_bytes"])
        } else {
            CounterBlock::none()
        };
        let held = booted.held.clone();
        let (commands, mut events) = (booted.commands.clone(), booted.events.clone());
        events.seek(events.committed())?;
        let digests = Digests::new(&events)?;
        let directory = &config.logs().directory;
        let volatile = is_volatile(directory)
            .map_err(|source| NodeError::Examine { directory: directory.clone(), source })?;
        let behind = durability_switch.is_some();
        let known = control.state();
        let session = booted.session;
        let (log, node) = (booted.engine.engine().capacity(), config.capacity().tables());
        if log != node {
            warn!(
                ?log,
                ?node,
                "the configured capacity differs from the log's limits, which stay in force: see \
                 `rialto cluster raise-capacity`"
            );
        }
        if config.prefaults() {
            booted.engine.prefault();
        }
        let refuses = booted.engine.engine().refuses_orders();
        let (mut stages, access) = match config.service() {
            None => (wiring::wire_observer(booted), None),
            Some(service) => {
                let published = booted.counters.block("access", AccessCounters::NAMES);
                let access = AccessFile::open(
                    (config, &service.order_entry),
                    reload.settings.clone(),
                    published,
                )?;
                (wiring::wire((config, service), booted, bench.as_ref(), &access)?, Some(access))
            }
        };
        if let Some(session) = session {
            control.update(|state| Control { session: state.session.max(session), ..state })?;
        }
        let threads = start_threads(placed_threads, placement.idle, &mut stages, &mut duties)?;
        let mut node = Self {
            threads,
            control,
            access,
            reload,
            leases: vec![watchdog],
            exchange,
            disk: DiskGuard::new(config.logs(), refuses),
            health,
            upkeep: Vec::new(),
            key_ring,
            latency: stages.latency,
            devices: stages.devices,
            duties,
            errors: ErrorsFile::new(directory),
            served,
            observing: config.service().is_none().then(|| Observing::new(directory.clone())),
            background: None,
            durability_switch,
            sync_commits_from,
            scrub: None,
            shadow: None,
            retention: None,
            services: Services::default(),
            commands,
            events,
            digests,
            ready: stages.ready,
            handler: Handler::start(config, &requests),
            requests,
            role,
            founds,
            proposals: stages.proposals,
            marked_at: Instant::now(),
            volatile,
            supervisor,
        };
        let start_the_rest = || {
            node.scrub = Some(scrub.start()?);
            node.follow_behind(config, &known, synced)?;
            if let config::Retention::Needed(kept) = config.retention() {
                // A leader commits by the disks of the others too.
                let is_behind = behind || (node.role.is_some() && !volatile);
                let control = (node.control.clone(), is_behind);
                let retention = Retention::start(config, kept.clone(), held, control, reporter)?;
                node.retention = Some(retention);
            }
            if let Some((events, published)) = services {
                let caught_up = node.role.as_ref().map(|role| role.caught_up().clone());
                node.services = Services::start(config, &events, published, caught_up)?;
            }
            if let Some((start, published)) = shadow {
                let shadow = Companion::start("shadow engine", start, published);
                node.health.watch(node.shadow.insert(shadow.map_err(NodeError::Thread)?).failing());
            }
            node.upkeep = upkeep.start(config)?;
            node.upkeep.push(connections::publish(directory.clone(), stages.samples)?);
            node.leases.extend(addresses.start(node.role.clone())?);
            Ok(())
        };
        if let Err(error) = start_the_rest() {
            let _ = stop_in_order(std::mem::take(&mut node.threads));
            // A day that has started by now stays, so that the next start needs no other.
            let _ = node.note_days();
            return Err(error);
        }
        Ok(node)
    }

    /// Starts the companions of `config`, which was read from `path`. From now on the node admits
    /// joining hosts, and reads that file again whenever `reload` is set.
    #[doc(hidden)]
    pub fn supervise(&mut self, config: &Config, path: &Path, reload: Arc<AtomicBool>) {
        self.handler.iter().for_each(|handler| handler.admit_hosts(path));
        self.supervisor.start(config, path);
        for (program, companion) in self.supervisor.companions() {
            self.health.watch_program(*program, companion.failing());
        }
        self.reload.source = Some((reload, path.to_owned()));
    }

    /// Starts the background sync of the command log from the `known` durable position, if commits
    /// count in memory and the log is on a disk.
    fn follow_behind(
        &mut self,
        config: &Config,
        known: &Control,
        published: CounterBlock,
    ) -> Result<(), NodeError> {
        let Some(durability_switch) = self.durability_switch.clone() else { return Ok(()) };
        let durable =
            Watermark { position: known.durable, sequence: known.durable_sequence.max(1) };
        // With a reader of its own, as in another process: a stage must never wait for a lock that
        // this thread holds while it opens a file.
        let commands = Reader::open(&config.logs().commands())?;
        let log = BackgroundSync::open(rialto_event_store::BackgroundSyncParts {
            reader: commands,
            durable,
            writers_reader: Some(&self.commands),
        })?;
        let background =
            Background::start(log, (self.control.clone(), durability_switch), published)
                .map_err(NodeError::Thread)?;
        self.background = Some(background);
        Ok(())
    }

    /// Waits until the gateways serve and the feed is published, after each has read the earlier
    /// events and the start of this term. A node of a cluster is ready when it leads or follows a
    /// leader, and the cluster has its market. Returns `false` if the node was told to stop, or if
    /// a stage failed.
    ///
    /// # Errors
    /// The event log or the control file cannot be used.
    pub fn wait_ready(&mut self, stop: &StopFlag) -> Result<bool, NodeError> {
        let patient_until = Instant::now() + QUORUM_PATIENCE;
        let mut waits = false;
        while !self.is_ready() {
            if stop.is_set() || self.has_failed() {
                return Ok(false);
            }
            thread::sleep(READY_POLL_INTERVAL);
            self.poll()?;
            if !waits && self.role.is_some() && Instant::now() > patient_until {
                waits = true;
                info!(
                    "waiting for a quorum: the node is ready once most voters of the cluster are \
                     connected"
                );
            }
        }
        self.note_days()?;
        self.served.rewind();
        self.served.put(1);
        self.report_health();
        self.leases.iter().for_each(Ticker::tick);
        Ok(true)
    }

    fn is_ready(&self) -> bool {
        match &self.role {
            None => self.ready.iter().all(ReadyFlag::is_set),
            Some(role) => role.has_joined() && !self.founds,
        }
    }

    /// Waits until `stop` is set or a stage fails, and then stops the stages in order: the
    /// sequencer first, so that all sequenced commands are still applied, published and answered.
    ///
    /// # Errors
    /// The error of the first stage that failed.
    pub fn join(mut self, stop: &StopFlag) -> Result<(), NodeError> {
        let mut noted = Ok(());
        while noted.is_ok() && !stop.is_set() && !self.has_failed() {
            thread::sleep(STOP_POLL_INTERVAL);
            noted = self.poll();
        }
        self.supervisor.stop_gateways();
        if !self.has_failed() {
            self.hand_over();
        }
        self.leases.clear();
        let stopped = stop_in_order(std::mem::take(&mut self.threads));
        (self.handler, self.scrub) = (None, None);
        self.latency.close();
        self.devices.poll(Nanos::MAX);
        if let Some(retention) = self.retention.take() {
            retention.stop();
        }
        self.upkeep.clear();
        if let Some(shadow) = self.shadow.take() {
            drop(shadow);
        }
        self.services.stop();
        let followed = self.background.take().map_or(Ok(()), Background::stop);
        let ended = [stopped, followed, noted];
        if ended.iter().any(|end| end.as_ref().is_err_and(NodeError::is_failed_sync)) {
            // The kernel reports a failed sync only once, so it is recorded for the next start.
            let failed = |failed| FailedSyncs { commands: true, ..failed };
            if let Err(error) = self.control.note_failed_syncs(failed) {
                error!(%error, "cannot record in the control file that a sync of the command log \
                                failed");
            }
        }
        ended.into_iter().collect::<Result<(), _>>()?;
        while self.events.position() < self.events.committed() {
            self.note_days()?;
        }
        let (durable, durable_sequence) = self.durable_end()?;
        self.control.update(|state| Control { clean: true, durable, durable_sequence, ..state })?;
        info!("stopped in order");
        Ok(())
    }

    /// Hands the leadership over before the node stops, which is faster than an election.
    fn hand_over(&self) {
        let Some(role) = &self.role else { return };
        if role.term() == 0 {
            return;
        }
        self.requests.put(Task::Node(Request::Transfer));
        let given_up = Instant::now() + HAND_OVER_MAX;
        while role.term() != 0 && Instant::now() < given_up {
            thread::sleep(READY_POLL_INTERVAL);
        }
    }

    fn has_failed(&self) -> bool {
        self.background.as_ref().is_some_and(Background::has_failed)
            || self.threads.iter().any(|running| running.thread.is_finished())
    }
}

/// If the leadership is not handed over within this time, there is no node to take it.
const HAND_OVER_MAX: Duration = Duration::from_secs(1);
/// After this time, the log says that the node waits for other nodes.
const QUORUM_PATIENCE: Duration = Duration::from_secs(1);
const READY_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Longer than the interval before, so as not to disturb the stages' cores. A stop is not urgent.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(20);

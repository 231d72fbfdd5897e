//! The periodic work of a node's main thread, which belongs to no stage. It follows the rare events
//! of the event log, watches files and the disk, and proposes the commands that follow from them.

use std::ops::Range;
use std::time::{Duration, Instant};

use rialto_config::Config;
use rialto_control_plane::requests::Queue;
use rialto_control_plane::supervisor::Supervisor;
use rialto_event_store::{Control, Digests, Reader};
use rialto_protocol::events;
use rialto_protocol::types::Position;
use rialto_protocol::types::event::Event;
use rialto_runtime::agent::{real_time, steady_time};
use rialto_runtime::counters::{CounterBlock, CounterSet as _, ErrorsFile};
use rialto_runtime::ring::Producer;
use tracing::info;

use crate::administration::alone;
use crate::administration::exchange::Exchange;
use crate::administration::key_ring::KeyRing;
use crate::administration::reload::Reload;
use crate::cluster::Role;
use crate::monitoring::health::{Health, Seen};
use crate::monitoring::hot::HotReport;
use crate::monitoring::journal::JournalReport;
use crate::monitoring::observing::Observing;
use crate::monitoring::pins::PinWatch;
use crate::network::access::{AccessCounters, AccessFile};
use crate::network::devices::Devices;
use crate::startup::booted::Booted;
use crate::startup::overdue_day::OverdueDay;
use crate::storage::disk::DiskGuard;
use crate::storage::durable::SharedControl;
use crate::wiring::threads::Pipeline;
use crate::{DurabilitySwitch, NodeError};

/// A day that follows at once, as in a market that never closes, must not wait for the disk.
const SWITCH_DELAY: Duration = Duration::from_millis(500);
/// Event frames that are read in one call, so that a stop is noticed in between.
const FOLLOWED_FRAMES_MAX: usize = 16_384;

/// The state of the main thread.
#[derive(Debug)]
pub(crate) struct PeriodicWork {
    /// Whether the node leads; `None` without a cluster.
    pub(crate) role: Option<Role>,
    /// Whether the node started with a market file, and no trading day has started yet.
    pub(crate) awaits_first_day: bool,
    pub(crate) overdue_day: OverdueDay,

    // Operators and their files.
    pub(crate) requests: Queue,
    /// The access lists of order entry; `None` for an observer.
    pub(crate) access: Option<AccessFile>,
    /// Reads the node's files again at SIGHUP.
    pub(crate) reload: Reload,

    // The rare events, and the parts that follow them.
    events: Reader,
    digests: Digests,
    /// Follows the identity of the exchange.
    exchange: Exchange,
    /// Follows the cluster keys and keeps the venue's own ports; `None` outside a venue.
    key_ring: Option<KeyRing>,
    /// Watches how full the disk is.
    disk: DiskGuard,
    feed_decimals: Option<u8>,
    /// Logs the position of an observer; `None` for other nodes.
    observing: Option<Observing>,

    // The reports of the node about itself.
    pub(crate) health: Health,
    journal: JournalReport,
    hot: HotReport,
    pins: PinWatch,
    /// Has the errors that were logged.
    errors: ErrorsFile,
    /// Publishes that the node is ready.
    ready: CounterBlock,

    // The durability of the command log.
    pub(crate) control: SharedControl,
    commands: Reader,
    /// Whether the logs are in memory only.
    is_volatile: bool,
    /// Only a node whose commits count in memory, with logs on a disk, has one.
    durability_switch: Option<DurabilitySwitch>,
    /// Between two days: from when on commits wait for the disk.
    sync_commits_from: Option<Instant>,
}

impl PeriodicWork {
    /// Begins with the recovered state. `has_market_file` says whether the node starts with one.
    pub(crate) fn new(
        config: &Config,
        booted: &mut Booted,
        has_market_file: bool,
    ) -> Result<Self, NodeError> {
        let key_ring =
            KeyRing::new(config, &booted.cluster_key, booted.engine.engine(), &booted.commands)?;
        // Before the watchdog, whose probes carry the identity that this step finds.
        let exchange = Exchange::new(config, booted)?;
        let health = Health::start(config, booted)?;
        let reload = Reload::new(config, booted);
        let ready = booted.counters.block("node", &["ready"]);
        let journal = JournalReport::new(booted.journal.clone(), &mut booted.counters);
        let hot = HotReport::new(&mut booted.counters);
        let pins = PinWatch::new(&mut booted.counters);
        let mut access = None;
        if let Some(service) = config.service() {
            let published = booted.counters.block("access", AccessCounters::NAMES);
            let settings = reload.settings.clone();
            access = Some(AccessFile::open(config, &service.order_entry, settings, published)?);
        }

        // The recovered engine has told these parts about all earlier events.
        let mut events = booted.events.clone();
        events.seek(events.committed())?;
        let directory = &config.logs().directory;
        let member = booted.sequencing.member();
        let engine = booted.engine.engine();
        let is_between_days = engine.day().is_none() && engine.last_session().is_some();
        Ok(Self {
            role: member.map(|member| member.role.clone()),
            awaits_first_day: has_market_file,
            overdue_day: OverdueDay::new(config, engine.last_session()),
            requests: member.map_or_default(|member| member.requests.clone()),
            access,
            reload,
            digests: Digests::new(&events)?,
            events,
            exchange,
            key_ring,
            disk: DiskGuard::new(config.logs(), engine.refuses_orders()),
            feed_decimals: crate::startup::first_commands::feed_decimals(config),
            observing: config.service().is_none().then(|| Observing::new(directory.clone())),
            health,
            journal,
            hot,
            pins,
            errors: ErrorsFile::new(directory),
            ready,
            control: booted.control.clone(),
            commands: booted.commands.clone(),
            is_volatile: booted.journal.is_none(),
            durability_switch: booted.sequencing.durability_switch().cloned(),
            sync_commits_from: is_between_days.then(Instant::now),
        })
    }

    /// One round of the main thread. Each part decides by itself whether it is due.
    pub(crate) fn poll(
        &mut self,
        pipeline: &mut Pipeline,
        supervisor: &Supervisor,
    ) -> Result<(), NodeError> {
        if let Some(access) = &mut self.access {
            access.poll();
        }
        self.watch_pipeline(pipeline)?;
        // Before the proposals, which compare the log's state with the wanted one.
        self.follow_events()?;
        self.overdue_day.poll(self.term());
        if let Some(switch) = &self.durability_switch {
            switch.set(self.sync_commits_from.is_some_and(|from| from <= Instant::now()));
        }
        self.reload.poll(self.access.as_mut(), supervisor, &pipeline.devices);
        self.propose(&mut pipeline.proposals)?;
        if self.health.is_due() {
            self.report_health(&pipeline.devices);
        }
        self.handle_requests(&mut pipeline.proposals);
        Ok(())
    }

    /// The term that the node leads; 0 without a cluster.
    pub(crate) fn term(&self) -> Option<u32> {
        self.role.as_ref().map_or(Some(0), |role| Some(role.term()).filter(|term| *term != 0))
    }

    /// Publishes that the node serves, and its first health.
    pub(crate) fn announce_ready(&mut self, devices: &Devices) -> Result<(), NodeError> {
        self.follow_events()?;
        self.ready.rewind();
        self.ready.put(1);
        self.report_health(devices);
        self.health.check_now();
        Ok(())
    }

    /// Records in the control file that the stopped stages have left both logs complete.
    pub(crate) fn record_orderly_stop(&mut self) -> Result<(), NodeError> {
        while self.events.position() < self.events.committed() {
            self.follow_events()?;
        }
        // The background sync has recorded the durable position. A log in memory has none.
        self.control.update(|state| {
            let stopped = Control { clean: true, ..state };
            if self.is_volatile {
                return Control { durable: Position::FIRST, durable_sequence: 1, ..stopped };
            }
            stopped
        })?;
        Ok(())
    }

    /// Publishes the figures that the stages have no time to compute.
    #[cfg_attr(not(feature = "dpdk"), expect(clippy::unnecessary_wraps, reason = "DPDK can fail"))]
    fn watch_pipeline(&mut self, pipeline: &mut Pipeline) -> Result<(), NodeError> {
        pipeline.latency.poll();
        pipeline.devices.poll(steady_time());
        // A new process opens the port from the beginning, and shares its queues with no thread.
        #[cfg(feature = "dpdk")]
        if rialto_net::dpdk::Port::any_was_reset() {
            tracing::warn!("{}", NodeError::PortReset);
            return Err(NodeError::PortReset);
        }
        pipeline.duty_cycles.poll();
        self.journal.poll(steady_time());
        self.hot.poll(&self.commands, &self.events);
        self.pins.poll(steady_time());
        self.errors.look();
        if let Some(observing) = &mut self.observing {
            observing.poll(&self.commands);
        }
        Ok(())
    }

    /// Lets each part check its subject and, if the node leads, propose the commands that the log
    /// lacks.
    fn propose(&mut self, proposals: &mut Producer) -> Result<(), NodeError> {
        let leads = self.term().is_some();
        self.disk.poll(leads, proposals);
        if let Some(key_ring) = &mut self.key_ring {
            key_ring.poll(leads, proposals);
        }
        self.exchange.poll(leads, proposals)
    }

    fn report_health(&mut self, devices: &Devices) {
        self.health.report(Seen {
            disk_troubles: self.disk.troubles(),
            disk_percent: self.disk.used(),
            refuses_orders: self.disk.refuses(),
            port_has_link: devices.has_link(),
            syncs_behind: self.durability_switch.is_some(),
            overdue_before: self.exchange.overdue_before(real_time()),
            has_joined: self.role.as_ref().is_none_or(Role::has_joined),
        });
    }

    /// Carries out operators' requests if the node is in no cluster; otherwise the replica does.
    fn handle_requests(&mut self, proposals: &mut Producer) {
        while self.role.is_none()
            && let Some((request, responder)) = self.requests.take()
        {
            info!(?request, "operator's request");
            responder.send(alone::carry_out(&request, self.feed_decimals, proposals));
        }
    }

    /// Passes the rare events to the parts that follow them.
    ///
    /// The session id of each new trading day goes into the control file, so that the loss of a log
    /// does not lose it. A new day also ends the state "commits may be lost", because it has a new
    /// session id.
    pub(crate) fn follow_events(&mut self) -> Result<(), NodeError> {
        let mut routine = Range::default();
        for _ in 0..FOLLOWED_FRAMES_MAX {
            self.events.skip_routine(&mut routine);
            let Some(frame) = self.events.next_frame()? else { break };
            for record in self.digests.rare_events(&frame) {
                if let Some(key_ring) = &mut self.key_ring {
                    key_ring.learn(record.lines);
                }
                self.exchange.learn_event(record.lines)?;
                match Event::parse(record.lines) {
                    Ok(Event::DayStarted(day)) => {
                        self.awaits_first_day = false;
                        self.overdue_day.note_day(day.session);
                        self.health.day_open = true;
                        self.sync_commits_from = None;
                        self.control.update(|state| {
                            let session = state.session.max(day.session);
                            Control { cut: false, session, ..state }
                        })?;
                    }
                    Ok(Event::DayEnded(_)) => {
                        self.health.day_open = false;
                        self.sync_commits_from = Some(Instant::now() + SWITCH_DELAY);
                    }
                    Ok(Event::EntrySwitched(switched)) => self.disk.learn_switch(switched),
                    Ok(Event::StateConfirmed(confirmed)) => {
                        if let Some(observing) = &mut self.observing {
                            observing.record_equal_state(confirmed);
                        }
                    }
                    Ok(
                        events! {
                            TermStarted TimePassed SystemMessage Refused VenueLimitsSet
                            VersionActivated CurrencyDefined FirmDefined PortDefined AccountDefined
                            BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                            CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved
                            ShortSalesSet PortWentUp PortWentDown AccountAnswered Modified Accepted
                            Rested Executed Canceled Rejected Replaced Reduced Restated
                            SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted
                            TradeCorrected CancelRejected FillBusted FillCorrected Reprinted
                            OrderIdentified RowPut TickTableDefined InstrumentNamed ActionNoted
                            IssueDefined
                        },
                    )
                    | Err(_) => {}
                }
            }
        }
        Ok(())
    }
}

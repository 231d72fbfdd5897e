//! The threads of a node beside the order path: background sync, retention, scrub, the feed's
//! recovery services, the shadow engine's supervisor and others. No stage waits for any of them.

use std::path::Path;

use rialto_config::{Config, Retention as RetentionConfig};
use rialto_control_plane::requests::Handler;
use rialto_control_plane::supervisor::{Companion, CompanionCounters, Supervisor};
use rialto_event_store::{Reader, Watermark};
use rialto_gateway::Samples;
use rialto_runtime::agent::ReadyFlag;
use rialto_runtime::counters::{CounterBlock, CounterSet as _};
use rialto_runtime::ring::Producer;

use crate::monitoring::health::UpkeepCounters;
use crate::monitoring::{connections, graces};
use crate::network::recovery::{FeedRecovery, FeedRecoveryCounters};
use crate::network::service_address::Addresses;
use crate::periodic::PeriodicWork;
use crate::startup::booted::Booted;
use crate::storage::durable::{Background, BackgroundParts, DurableCounters};
use crate::storage::retention::{Retention, RetentionParts};
use crate::storage::scrub::{Scrub, ScrubThread};
use crate::ticker::Ticker;
use crate::{NodeError, StartCompanion};

/// The services before their threads start. They take what they need of the recovered node before
/// the stages consume it, and start after the stages.
pub(crate) struct PreparedServices {
    scrub: Scrub,
    background: Option<BackgroundParts>,
    retention: Option<RetentionParts>,
    feed_recovery: Option<FeedRecoveryParts>,
    shadow: Option<ShadowParts>,
    upkeep: UpkeepCounters,
    addresses: Addresses,
}

struct FeedRecoveryParts {
    /// A reader before the first event.
    events: Reader,
    published: FeedRecoveryCounters,
}

struct ShadowParts {
    start: StartCompanion,
    published: CounterBlock,
}

/// The running services.
#[derive(Debug)]
pub(crate) struct Services {
    /// Takes operators' requests at the node's Unix socket.
    handler: Option<Handler>,
    /// Holds the service address of FIX and API while the node leads.
    address_lease: Option<Ticker>,
    /// Publish the age of snapshots, archive and certificates, and the connections; and extend
    /// grace periods while a companion is away.
    upkeep: Vec<Ticker>,
    /// Makes the committed commands durable in the segments, unless the logs are in memory.
    background: Option<Background>,
    scrub: ScrubThread,
    /// Supervises the shadow engine, if snapshots are taken.
    shadow: Option<Companion>,
    /// Removes old segments, if any may be removed.
    retention: Option<Retention>,
    feed_recovery: FeedRecovery,
}

impl PreparedServices {
    pub(crate) fn new(
        config: &Config,
        booted: &mut Booted,
        periodic: &PeriodicWork,
        start_shadow: Option<StartCompanion>,
    ) -> Result<Self, NodeError> {
        let scrub = Scrub::new(config, booted);
        let certificate = periodic.reload.certificate.clone();
        let fix_ports = periodic.reload.fix_ports.clone();
        let counters = &mut booted.counters;
        let upkeep =
            UpkeepCounters::new(config, &periodic.health, certificate, fix_ports, counters);
        let addresses = Addresses::open(config)?;
        let background = background_parts(booted);
        let shadow = start_shadow.map(|start| ShadowParts {
            start,
            published: booted.counters.block("shadow", CompanionCounters::NAMES),
        });
        let feed_recovery = config.recovery().map(|_| FeedRecoveryParts {
            events: booted.events.clone(),
            published: FeedRecoveryCounters::new(config, &mut booted.counters),
        });
        let retention = retention_parts(config, booted, background.is_some());
        Ok(Self { scrub, background, retention, feed_recovery, shadow, upkeep, addresses })
    }

    /// Makes the supervisor of the node's companions, which restarts those that the upkeep's
    /// probes find hanging.
    pub(crate) fn supervisor(&self, config: &Config, booted: &mut Booted) -> Supervisor {
        let mut supervisor = Supervisor::new(config, &mut booted.counters);
        supervisor.hanging.extend(self.upkeep.companions.hanging());
        supervisor
    }

    /// Starts the threads. `samples` has the connections of each gateway for brokers.
    pub(crate) fn start(
        self,
        config: &Config,
        periodic: &PeriodicWork,
        samples: Vec<Samples>,
        grace_ticks: Option<Producer>,
        feed_ready: Option<ReadyFlag>,
    ) -> Result<Services, NodeError> {
        let handler = Handler::start(config, &periodic.requests);
        let scrub = self.scrub.start()?;
        let background = self.background.map(Background::start).transpose()?;
        let retention = self.retention.map(|parts| Retention::start(config, parts)).transpose()?;
        let mut feed_recovery = FeedRecovery::default();
        if let Some(FeedRecoveryParts { events, published }) = self.feed_recovery {
            // Until a lone node publishes its feed, its event log ends where the last run stopped.
            let of_cluster = periodic.role.as_ref().map(|role| role.caught_up().clone());
            let caught_up = of_cluster.or(feed_ready);
            feed_recovery = FeedRecovery::start(config, &events, published, caught_up)?;
        }
        let mut shadow = None;
        if let Some(ShadowParts { start, published }) = self.shadow {
            let companion =
                Companion::start("shadow engine", start, published).map_err(NodeError::Thread)?;
            periodic.health.watch(companion.failing());
            shadow = Some(companion);
        }
        let mut upkeep = self.upkeep.start(config)?;
        upkeep.push(connections::publish(config.logs().directory.clone(), samples)?);
        let fix_ports = periodic.reload.fix_ports.clone();
        upkeep.extend(graces::start(config, periodic.role.clone(), fix_ports, grace_ticks)?);
        let address_lease = self.addresses.start(periodic.role.clone())?;
        Ok(Services {
            handler,
            address_lease,
            upkeep,
            background,
            scrub,
            shadow,
            retention,
            feed_recovery,
        })
    }
}

/// The background sync runs if the log is on a disk. Its counters exist in any case.
fn background_parts(booted: &mut Booted) -> Option<BackgroundParts> {
    let published = booted.counters.block("durable", DurableCounters::NAMES);
    let known = booted.control.state();
    Some(BackgroundParts {
        journal: booted.journal.clone()?,
        durability_switch: booted.sequencing.durability_switch().cloned(),
        durable: Watermark { position: known.durable, sequence: known.durable_sequence.max(1) },
        commands: booted.commands.clone(),
        events: booted.events.clone(),
        control: booted.control.clone(),
        published,
    })
}

fn retention_parts(
    config: &Config,
    booted: &mut Booted,
    is_behind: bool,
) -> Option<RetentionParts> {
    let RetentionConfig::Needed(kept) = config.retention() else { return None };
    let published = if kept.reporter {
        booted.counters.block("reporter", &["behind_bytes"])
    } else {
        CounterBlock::none()
    };
    Some(RetentionParts {
        kept: kept.clone(),
        held: booted.held.clone(),
        control: booted.control.clone(),
        is_behind,
        published,
    })
}

impl Services {
    /// From now on, admits joining hosts to the venue whose configuration is at `path`.
    pub(crate) fn admit_hosts(&self, path: &Path) {
        if let Some(handler) = &self.handler {
            handler.admit_hosts(path);
        }
    }

    /// Takes the service address at once if the node leads, on the caller's thread.
    pub(crate) fn lease_address_now(&self) {
        if let Some(lease) = &self.address_lease {
            lease.tick();
        }
    }

    /// Gives the service address up for good.
    pub(crate) fn release_address(&mut self) {
        self.address_lease = None;
    }

    /// Whether a log can no longer be made durable. The other services never stop the node.
    pub(crate) fn has_failed(&self) -> bool {
        self.background.as_ref().is_some_and(Background::has_failed)
    }

    /// Stops all services, after the stages.
    ///
    /// # Errors
    /// A sync of a log has failed.
    pub(crate) fn stop(mut self) -> Result<(), NodeError> {
        drop(self.handler);
        drop(self.scrub);
        if let Some(retention) = self.retention {
            retention.stop();
        }
        drop(self.upkeep);
        drop(self.shadow);
        self.feed_recovery.stop();
        // Last, because it makes everything durable that was committed until now.
        self.background.map_or(Ok(()), Background::stop)
    }
}

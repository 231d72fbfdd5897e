//! Runs the threads of the services for subscribers of the feed, if they are configured.
//!
//! Trading never waits for these services and continues if one fails. The failure is logged, and
//! subscribers can use another node.

#[cfg(feature = "aeron")]
mod aeron;

use std::io;
use std::net::SocketAddrV4;
use std::thread::{self, JoinHandle};

use rialto_config::Config;
use rialto_event_store::Reader;
use rialto_event_store::freshness::Lag;
use rialto_market_data::FeedCounters;
use rialto_market_data::recovery::{
    Requests, RequestsConfig, RequestsCounters, SecondLine, SecondLineParts, Snapshots,
    SnapshotsConfig, SnapshotsCounters, SnapshotsParts, open_requests, open_second_line,
    open_snapshots,
};
use rialto_runtime::agent::{ReadyFlag, StopFlag};
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _};
use tracing::{error, info};

use crate::NodeError;

/// The running threads.
#[derive(Debug, Default)]
pub(crate) struct FeedRecovery {
    threads: Vec<JoinHandle<()>>,
    stop: StopFlag,
    /// Set when the event log has reached the present.
    caught_up: Option<ReadyFlag>,
}

/// The counters of the services.
#[derive(Debug)]
pub(crate) struct FeedRecoveryCounters {
    requests: CounterBlock,
    snapshots: CounterBlock,
    /// If there is a snapshot server.
    lag: Option<CounterBlock>,
    second_line: CounterBlock,
    #[cfg(feature = "aeron")]
    aeron: aeron::Counters,
}

impl FeedRecoveryCounters {
    pub(crate) fn new(config: &Config, counters: &mut CounterFile) -> Self {
        let snapshots = config.recovery().and_then(|recovery| recovery.snapshots);
        Self {
            lag: snapshots.map(|_| counters.block("reader.snapshots", Lag::NAMES)),
            requests: counters.block("recovery.requests", RequestsCounters::NAMES),
            snapshots: counters.block("recovery.snapshots", SnapshotsCounters::NAMES),
            second_line: counters.block("recovery.second_line", FeedCounters::NAMES),
            #[cfg(feature = "aeron")]
            aeron: aeron::Counters::new(counters),
        }
    }
}

impl FeedRecovery {
    /// Starts the configured services, each with its own reader of `events`. They first read the
    /// events of the day so far; the node's start does not wait for that.
    ///
    /// # Errors
    /// An address cannot be used.
    pub(crate) fn start(
        config: &Config,
        events: &Reader,
        counters: FeedRecoveryCounters,
        caught_up: Option<ReadyFlag>,
    ) -> Result<Self, NodeError> {
        let mut services = Self { caught_up, ..Self::default() };
        let started = services.start_all(config, events, counters);
        if started.is_err() {
            services.stop();
            return started.map(|()| Self::default());
        }
        Ok(services)
    }

    fn start_all(
        &mut self,
        config: &Config,
        events: &Reader,
        counters: FeedRecoveryCounters,
    ) -> Result<(), NodeError> {
        let Some(recovery) = config.recovery() else { return Ok(()) };
        #[cfg(feature = "aeron")]
        self.start_aeron(config, recovery, events, counters.aeron)?;
        let allow = recovery.allow.clone();
        let price_decimals = recovery.price_decimals;
        if let Some(listen) = recovery.requests {
            let socket =
                open_requests(listen.into()).map_err(taken("recovery.requests", listen))?;
            let config = RequestsConfig {
                allow: allow.clone(),
                per_source_max: recovery.requests_per_second_per_source_max,
                total_max: recovery.requests_per_second_max,
                price_decimals,
            };
            let events = events.clone();
            let published = counters.requests;
            self.spawn("feed requests", move |stop| {
                Ok(Requests::new(socket, config, events, published)?.run(stop)?)
            })?;
            info!(%listen, "serving requests for lost messages of the feed");
        }
        if let Some((listen, lag)) = recovery.snapshots.zip(counters.lag) {
            let listener =
                open_snapshots(listen.into()).map_err(taken("recovery.snapshots", listen))?;
            let readers_max = recovery.readers_max as usize;
            let parts = SnapshotsParts {
                listener,
                config: SnapshotsConfig { allow, readers_max, price_decimals },
                events: events.clone(),
                checkpoint: Some(config.logs().directory.join("market.checkpoint")),
                caught_up: self.caught_up.clone(),
                published: counters.snapshots,
                published_lag: Some(lag),
            };
            self.spawn("feed snapshots", move |stop| Ok(Snapshots::open(parts)?.run(stop)?))?;
            info!(%listen, "serving snapshots of the market");
        }
        if let Some(group) = recovery.second_line {
            let socket = open_second_line(recovery.source, recovery.ttl)
                .map_err(taken("recovery.source", SocketAddrV4::new(recovery.source, 0)))?;
            let parts = SecondLineParts {
                socket,
                group,
                price_decimals,
                events: events.clone(),
                caught_up: self.caught_up.clone(),
                published: counters.second_line,
            };
            self.spawn("second line", move |stop| {
                SecondLine::open(parts)?.run(stop).map_err(|error| error.to_string().into())
            })?;
            info!(%group, "publishing the second line of the feed");
        }
        Ok(())
    }

    fn spawn(
        &mut self,
        name: &'static str,
        serve: impl FnOnce(&StopFlag) -> Result<(), Box<dyn std::error::Error>> + Send + 'static,
    ) -> Result<(), NodeError> {
        let stop = self.stop.clone();
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            rialto_event_store::damage::wait_for_repairs();
            if let Err(error) = serve(&stop) {
                error!(%error, service = name, "a service for subscribers failed: restart the node \
                                                to restore it");
            }
        });
        self.threads.push(thread.map_err(NodeError::Thread)?);
        Ok(())
    }

    /// Stops all services.
    pub(crate) fn stop(&mut self) {
        self.stop.stop();
        for thread in self.threads.drain(..) {
            thread.join().expect("a panic ends the process");
        }
    }
}

/// Makes an error that names the configuration key of the refused address.
fn taken(key: &'static str, listen: SocketAddrV4) -> impl FnOnce(io::Error) -> NodeError {
    move |source| NodeError::RecoveryAddress { key, listen, source }
}

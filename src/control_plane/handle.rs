//! The handle through which a program reaches the node of its host.

use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::venue::{Endpoint, Venue};
use rialto_event_store::{LogTail, NodeCounters, StoreError};

use crate::events::{Events, Projection};
use crate::registry::{Grant, Registry, RegistryError, Table, Writer};
use crate::role::Role;

/// Interval between two checks for the logs of a node that has not started.
const OPEN_INTERVAL: Duration = Duration::from_millis(100);

/// A host's node, as a program beside it sees it. A service chooses between [`Self::companion`] and
/// [`Self::separate`] once, when it starts.
#[derive(Clone, Debug)]
pub struct ControlPlane {
    logs: PathBuf,
    counters: Arc<NodeCounters>,
    is_in_cluster: bool,
    grant: Grant,
    venue: Option<Arc<Venue>>,
}

impl ControlPlane {
    /// For a program that the node of a venue has started; `None` for any other.
    ///
    /// # Errors
    /// Its grant cannot be read.
    pub fn companion(config: &Config) -> Result<Option<Self>, RegistryError> {
        let grant = Grant::from_environment()?.filter(|_| config.venue().is_some());
        Ok(grant.map(|grant| Self::with_grant(config, grant)))
    }

    /// For a command of an operator, which has all rights.
    ///
    /// # Errors
    /// The cluster key cannot be read.
    pub fn operator(config: &Config) -> Result<Self, RegistryError> {
        Ok(Self::with_grant(config, Grant::operator(config)?))
    }

    /// For the holder of `grant`.
    #[must_use]
    pub fn with_grant(config: &Config, grant: Grant) -> Self {
        Self { grant, venue: config.venue().cloned().map(Arc::new), ..Self::separate(config) }
    }

    /// For a service with settings and secrets of its own. It reads no sealed row, and writes none.
    #[must_use]
    pub fn separate(config: &Config) -> Self {
        Self {
            is_in_cluster: config.cluster().is_some(),
            ..Self::of_logs(&config.logs().directory)
        }
    }

    /// For a program that knows only the directory of the logs, and works alike on every host. To
    /// it the node is [`Role::Alone`].
    #[must_use]
    pub fn of_logs(logs: &Path) -> Self {
        Self {
            logs: logs.to_owned(),
            counters: Arc::new(NodeCounters::new(logs)),
            is_in_cluster: false,
            grant: Grant::none(),
            venue: None,
        }
    }

    /// The venue that the program is part of; `None` for a separate one.
    #[must_use]
    pub fn venue(&self) -> Option<&Venue> {
        self.venue.as_deref()
    }

    /// The program's keys.
    #[must_use]
    pub const fn grant(&self) -> &Grant {
        &self.grant
    }

    /// The node's role, at most 100 ms old. A former leader cannot commit, so acting on an outdated
    /// role ends in an error, never in a wrong result.
    #[must_use]
    pub fn role(&self) -> Role {
        if self.is_in_cluster { Role::in_cluster(&self.counters) } else { Role::Alone }
    }

    /// Whether the exchange rejects all new orders, because the leader's disk is nearly full.
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        self.counters.read(["health.entry_refused"]) == Some([Some(1)])
    }

    /// A reader of the events that keeps the rows of `tables`. Its first poll opens the log.
    #[must_use]
    pub fn events<P: Projection>(&self, tables: &[Table]) -> Events<P> {
        Events::new(self.logs.clone(), Registry::of_tables(self.grant.clone(), tables))
    }

    /// All rows, as this host's log has them now. The node need not run.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn rows(&self) -> Result<Registry, RegistryError> {
        Registry::read(&self.logs, self.grant.clone())
    }

    /// Both logs, for a program with its own position in them. `None` until a node has opened them.
    ///
    /// # Errors
    /// They cannot be read.
    pub fn logs(&self) -> Result<Option<LogTail>, StoreError> {
        LogTail::open(&self.logs)
    }

    /// As [`Self::logs`], but waits for the node. `None` once `stop` is set.
    ///
    /// # Errors
    /// They cannot be read.
    pub fn await_logs(&self, stop: &AtomicBool) -> Result<Option<LogTail>, StoreError> {
        while !stop.load(Ordering::Relaxed) {
            if let Some(tail) = self.logs()? {
                return Ok(Some(tail));
            }
            thread::sleep(OPEN_INTERVAL);
        }
        Ok(None)
    }

    /// A writer that reaches the leader from any host.
    ///
    /// # Panics
    /// Without [`Self::venue`].
    #[must_use]
    pub fn writer(&self) -> Writer {
        self.writer_to(Venue::leader)
    }

    /// A writer to this host's node, whose writes fail unless that leads.
    ///
    /// # Panics
    /// Without [`Self::venue`].
    #[must_use]
    pub fn local_writer(&self) -> Writer {
        self.writer_to(Venue::own_address)
    }

    fn writer_to(&self, address: fn(&Venue, Endpoint) -> SocketAddrV4) -> Writer {
        let venue = self.venue().expect("only a venue has a registry to write");
        Writer::new(address(venue, Endpoint::Admin).into(), self.grant.clone())
    }
}

//! Why a node does not start, or stopped, with the place of the error and its remedy.

use std::io;
use std::net::SocketAddrV4;
use std::path::PathBuf;

use rialto_consensus::NodeFailure;
#[cfg(feature = "aeron")]
use rialto_consensus::aeron::AeronError;
use rialto_consensus::udp::UdpError;
use rialto_engine::{CommandError, RecoveryError};
use rialto_event_store::{ControlError, SnapshotFileError, StoreError};
use rialto_protocol::types::Date;
use rialto_restart::RestartError;
use rialto_runtime::agent::AgentError;

/// Why a node does not start, or stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// A log cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The control file cannot be used.
    #[error(transparent)]
    Control(#[from] ControlError),
    /// The engine's state cannot be restored.
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
    /// The engine cannot be restored from the snapshots and the command log.
    #[error(transparent)]
    Restart(RestartError),
    /// The snapshots cannot be listed.
    #[error(transparent)]
    Snapshots(#[from] SnapshotFileError),
    /// A command that the node itself made cannot be applied.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// A configuration file is invalid.
    #[error(transparent)]
    Config(#[from] rialto_config::ConfigError),
    /// The transport failed while the node asked whether its cluster exists.
    #[error("cannot ask the other hosts whether the cluster exists: {0}")]
    Asking(AgentError),
    /// The log is empty, and no market file was given.
    #[error(
        "the log in {} is empty: start with a market file (--market FILE)", directory.display()
    )]
    MarketWanted {
        /// The logs' directory.
        directory: PathBuf,
    },
    /// The log already has a market.
    #[error(
        "the log in {} already has a market, and a market file is applied only to an empty log: \
         start without --market, then change the market with `rialto market apply`",
        directory.display()
    )]
    MarketNotWanted {
        /// The logs' directory.
        directory: PathBuf,
    },
    /// The counters file cannot be created.
    #[error("{}: cannot create the counters file: {source}", path.display())]
    Counters {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The command log of a lone node is damaged.
    #[error("{0}. Without one, `rialto restore` a backup, which undoes all later trades")]
    OnlyCopyDamaged(#[source] StoreError),
    /// The event log is damaged, and cannot be derived again because the first commands were
    /// retired.
    #[error(
        "the event log in {} cannot be used and cannot be derived again, because the first \
         commands were retired. After a power cut, run `rialto restore --snapshot`, which takes \
         them from the archive and undoes nothing. Otherwise repair it with `rialto log repair {} \
         --from COPY`, or restore it from a copy or another node. Found: {why}",
        directory.display(), directory.display()
    )]
    EventsGone {
        /// The log's directory.
        directory: PathBuf,
        /// The defect that was found.
        why: String,
    },
    /// The node belonged to a cluster, and its configuration has none.
    #[error(
        "the log in {} belongs to a cluster, whose other nodes may continue without this one: put \
         the [cluster] section back", directory.display()
    )]
    ClusterGone {
        /// The logs' directory.
        directory: PathBuf,
    },
    /// The log was written without a cluster.
    #[error(
        "the log in {} was written by a node without a cluster, and other nodes cannot join it: \
         start the cluster with empty directories and --market FILE on one of its \
         nodes", directory.display()
    )]
    WasAlone {
        /// The logs' directory.
        directory: PathBuf,
    },
    /// The UDP transport to the other nodes failed.
    #[error("cluster: {0}")]
    Link(#[from] UdpError),
    /// The Aeron transport to the other nodes failed.
    #[cfg(feature = "aeron")]
    #[error("cluster: {0}")]
    Aeron(#[from] AeronError),
    /// Consensus cannot start.
    #[error("cluster: {0}")]
    Consensus(#[from] NodeFailure),
    /// The node received an image of another node, from which its next start continues.
    #[error("received an image of another node up to frame {index}: start the node again")]
    Moved {
        /// The last frame in the image.
        index: u64,
    },
    /// The node gave up a lost quorum, and continues under a new incarnation from its next start
    /// on.
    #[error("{0}")]
    Refounded(String),
    /// A received image cannot be installed.
    #[error("cannot install the image of another node in {}: {source}", directory.display())]
    Install {
        /// The logs' directory.
        directory: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A file or a directory of a log cannot be renamed or removed.
    #[error("cannot rename or remove {}: {source}", directory.display())]
    SetAside {
        /// The directory.
        directory: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The engine refuses definitions of the market file.
    #[error(
        "the market cannot be applied: {refused}; correct the market file or the node's capacity \
         and start again; nothing was written"
    )]
    MarketRefused {
        /// Each refused definition, with the reason.
        refused: String,
    },
    /// A directory that must reach a disk does not.
    #[error(transparent)]
    Disks(#[from] rialto_config::DiskError),
    /// The file system of a directory cannot be determined.
    #[error("cannot examine the file system of {}: {source}", directory.display())]
    Examine {
        /// The directory.
        directory: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The id of the machine's current boot cannot be read.
    #[error("cannot read the boot id: {0}")]
    BootId(#[source] io::Error),
    /// The transport of order entry cannot be opened.
    #[error("order entry: {0}")]
    Front(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The DPDK port for the messages between the nodes cannot be opened.
    #[error("the cluster's port, [cluster.dpdk]: {0}")]
    ClusterPort(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The operators' listener cannot be opened.
    #[error("administration: {0}")]
    Admin(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// A service for subscribers of the feed cannot use its address.
    #[error(
        "{key} = \"{listen}\": {source}; give an address of this machine that no other process uses"
    )]
    RecoveryAddress {
        /// The configuration's key.
        key: &'static str,
        /// The address.
        listen: SocketAddrV4,
        /// The operating system's reason.
        source: io::Error,
    },
    /// The feed's line over Aeron cannot start.
    #[cfg(feature = "aeron")]
    #[error("recovery.aeron: {0}")]
    AeronLine(#[source] AeronError),
    /// The identity of the exchange cannot be made or recorded.
    #[error("identity of the exchange: {0}")]
    Identity(#[source] io::Error),
    /// The clock is further after the end of the log than a usual stop explains.
    #[error(
        "the log ends on {last}, but this host's clock shows {now}, which is later than a usual \
         stop explains: the calendar's longest closure, or 30 days without a calendar. Log time \
         never goes back, so nothing was written: correct the clock or, if it is right, {remedy}"
    )]
    ClockJump {
        /// The date of the last frame, in UTC.
        last: Date,
        /// The date by the clock.
        now: Date,
        /// How an operator confirms the date.
        remedy: &'static str,
    },
    /// A network card was reset under its DPDK port.
    #[error("the device of a DPDK port was reset: the node must start again to open it")]
    PortReset,
    /// A thread could not be started.
    #[error("cannot start a thread: {0}")]
    Thread(#[source] io::Error),
    /// A stage failed while the node ran.
    #[error("{0}")]
    Stage(AgentError),
}

impl From<RestartError> for NodeError {
    fn from(error: RestartError) -> Self {
        match error {
            // A start decides on repairs by this variant, wherever the log's error came from.
            RestartError::Store(error) => Self::Store(error),
            error => Self::Restart(error),
        }
    }
}

impl NodeError {
    /// The error of a failed stage. An image or a lost quorum also ends the stage, but asks for a
    /// restart.
    #[must_use]
    pub fn stage(error: AgentError) -> Self {
        match error.cause::<NodeFailure>() {
            Some(&NodeFailure::Moved { index }) => Self::Moved { index },
            Some(refounded @ NodeFailure::Refounded { .. }) => {
                Self::Refounded(refounded.to_string())
            }
            _ => Self::Stage(error),
        }
    }

    /// Whether a sync of the command log failed.
    #[must_use]
    pub fn is_failed_sync(&self) -> bool {
        let store = match self {
            Self::Store(error) => Some(error),
            Self::Stage(error) => match error.cause::<NodeFailure>() {
                Some(NodeFailure::Store(failure)) => failure.downcast_ref(),
                _ => error.cause::<StoreError>(),
            },
            _ => None,
        };
        matches!(store, Some(StoreError::Unsynced { .. }))
    }

    /// Whether a node that stops with this error has still made its whole log durable.
    pub(crate) const fn is_orderly(&self) -> bool {
        matches!(
            self,
            Self::Store(StoreError::JournalReplaced { .. } | StoreError::HotRemoved { .. })
        )
    }

    /// Adds the remedy of a lone node, which no other host repairs, to damage of its command log.
    pub(crate) fn without_peers(self) -> Self {
        match self {
            Self::Store(damage @ StoreError::Damaged { .. }) => Self::OnlyCopyDamaged(damage),
            error => error,
        }
    }

    /// Wraps an error of the transport of order entry.
    pub(crate) fn order_entry(error: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::Front(Box::new(error))
    }

    /// Wraps an error of the operators' listener.
    pub(crate) fn admin(error: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::Admin(Box::new(error))
    }
}

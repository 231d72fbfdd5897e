//! Why a subcommand of `rialto` failed: for a reason of this crate, or with the error of the crate
//! that did its work.

use std::io::ErrorKind;
use std::path::PathBuf;

use rialto_admin::AdminError;
use rialto_console::output::OutputError;
use rialto_lab::LabError;
use rialto_lab::demo::{BrokerError, DemoError, DiffError};

use crate::log::LogError;
use crate::views::ViewsError;

/// Why a subcommand failed. The texts are shown to the user who ran it.
#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// The program `rialto-archive` is missing.
    #[error(
        "{}: not found. Archiving is a separate program: run `make build`, or \
         cargo build --release --package rialto-archive, and keep it beside this one",
        path.display()
    )]
    NoArchiver {
        /// Where the program is expected.
        path: PathBuf,
    },
    /// The program of a subcommand is missing.
    #[error("{}: {}", path.display(), rialto_text::program::missing(package))]
    NoProgram {
        /// Where the program is expected.
        path: PathBuf,
        /// The package that builds it.
        package: &'static str,
    },
    /// The node whose state was asked for is stopped.
    #[error("this host's node is not running: start it, or ask on another host")]
    NotRunning,
    /// The node is not part of a cluster.
    #[error("{}: the counters here are of a node that is in no cluster", directory.display())]
    NoCluster {
        /// The directory of the node's logs.
        directory: PathBuf,
    },
    /// `--control` was given with a directory that is not a command log.
    #[error("{}: not a command log; --control applies only to a command log", directory.display())]
    NotCommands {
        /// The log.
        directory: PathBuf,
    },
    /// The exchange refused or ignored requests of a client.
    #[error("{failed} of {made} requests not carried out")]
    NotDone {
        /// Number of refused and ignored requests.
        failed: usize,
        /// Number of all requests.
        made: usize,
    },
    /// The port of order entry does not work. The text names the missing step.
    #[error("{0}")]
    PortTest(String),
    /// The host does not pass its checks, and the node's file requires that.
    #[error(
        "the host is unfit, and node.host_checks = \"require\" in the node's file: {0}. See rialto hw \
         check --config FILE"
    )]
    HostUnfit(String),
    /// The host could not be checked, and the node's file requires that.
    #[error(
        "the host was not checked, and node.host_checks = \"require\" in the node's file: {}: \
         {error}", program.display()
    )]
    HostUnchecked {
        /// The program that checks it.
        program: PathBuf,
        /// Why there are no results.
        error: std::io::Error,
    },
    /// A simulated cluster broke an invariant or did not converge.
    #[error("seed {seed} failed; repeat it with: {replay}")]
    Simulation {
        /// The lowest seed that failed.
        seed: u64,
        /// The command that repeats it.
        replay: String,
    },
    /// Reading a log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// A request for market data that cannot be answered.
    #[error(transparent)]
    Views(#[from] ViewsError),
    /// A configuration or market file.
    #[error(transparent)]
    Config(#[from] rialto_config::ConfigError),
    /// The node.
    #[error(transparent)]
    Node(#[from] rialto_node::NodeError),
    /// The shadow engine has failed.
    #[error(transparent)]
    Shadow(#[from] rialto_node::shadow::ShadowError),
    /// Restoring an engine.
    #[error(transparent)]
    Restart(#[from] rialto_restart::RestartError),
    /// A log.
    #[error(transparent)]
    Store(#[from] rialto_event_store::StoreError),
    /// A snapshot.
    #[error(transparent)]
    Snapshot(#[from] rialto_event_store::SnapshotFileError),
    /// The repair of a log.
    #[error(transparent)]
    Repair(#[from] rialto_event_store::RepairError),
    /// A control file.
    #[error(transparent)]
    Control(#[from] rialto_event_store::ControlError),
    /// The counters.
    #[error(transparent)]
    Counters(#[from] rialto_runtime::counters::CountersError),
    /// A record in a log.
    #[error(transparent)]
    Record(#[from] rialto_protocol::types::RecordError),
    /// A view of the market.
    #[error(transparent)]
    View(#[from] rialto_market_data::views::ViewError),
    /// The candles of a view.
    #[error(transparent)]
    Candles(#[from] rialto_market_data::views::CandleError),
    /// The connection to the exchange.
    #[error(transparent)]
    Client(#[from] rialto_client::ClientError),
    /// A request through the control plane.
    #[error(transparent)]
    ControlPlane(#[from] rialto_control_plane::Error),
    /// An operator's command.
    #[error(transparent)]
    Admin(#[from] AdminError),
    /// A replay or a sandbox.
    #[error(transparent)]
    Local(#[from] rialto_local::error::Error),
    /// The demo.
    #[error(transparent)]
    Demo(#[from] DemoError),
    /// A broker of the demo.
    #[error(transparent)]
    Broker(#[from] BrokerError),
    /// The comparison of two dumps of books.
    #[error(transparent)]
    Diff(#[from] DiffError),
    /// A drill or a soak.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// Standard output.
    #[error(transparent)]
    Output(#[from] OutputError),
    /// The operating system.
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

/// Returns `result`, except that a closed pipe is not an error.
pub(crate) fn quiet_end(result: Result<(), CliError>) -> Result<(), CliError> {
    match result {
        Err(CliError::Io(error)) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

//! Why a bench fails. The texts are shown to the user who ran it.

use std::io;
use std::path::PathBuf;

use rialto::agent::AgentError;
use rialto::client::ClientError;
use rialto::config::ConfigError;
use rialto::counters::CountersError;
use rialto::engine::{ApplyError, CommandError};
use rialto::event_store::{SnapshotFileError, StoreError};
use rialto::market_data::views::ViewError;
#[cfg(feature = "dpdk")]
use rialto::sys::dpdk::DpdkError;
use rialto_console::output::OutputError;
use rialto_lab::LabError;
use rialto_local::children::ProcessError;
use rialto_restart::RestartError;

/// Errors of the benches.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BenchError {
    /// A process could not be started, or failed.
    #[error(transparent)]
    Process(#[from] ProcessError),
    /// A recorded day cannot be read.
    #[error(transparent)]
    Record(#[from] rialto_local::error::Error),
    /// An engine cannot be restored.
    #[error(transparent)]
    Restart(#[from] RestartError),
    /// A snapshot cannot be stored.
    #[error(transparent)]
    Snapshot(#[from] SnapshotFileError),
    /// The machine cannot be described.
    #[error(transparent)]
    Machine(#[from] procfs::ProcError),
    /// The result cannot be printed.
    #[error(transparent)]
    Output(#[from] OutputError),
    /// The lab's network, or a cluster in it, failed.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// The configuration that the bench made is not valid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A file cannot be made, read or written.
    #[error("{path}: {source}", path = .path.display())]
    File {
        /// The path.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A core is not available to this process.
    #[error("core {core} is not available to this process; choose another, as --help shows")]
    Core {
        /// The number of the core.
        core: usize,
    },
    /// A process of the bench printed something that is not a result.
    #[error("the client printed {line:?}, which is not a result: {source}")]
    Speech {
        /// The line that it printed.
        line: String,
        /// Why it is not a result.
        source: serde_json::Error,
    },
    /// The file of `--compare` is not a result.
    #[error("{path}: not a result that --json printed: {source}", path = .path.display())]
    NoResult {
        /// The file.
        path: PathBuf,
        /// Why it is none.
        source: serde_json::Error,
    },
    /// A page has no row for the run that the user names.
    #[error("{}: no key begins with {run:?}; --run takes the first part of a key", page.display())]
    NoRun {
        /// The page.
        page: PathBuf,
        /// The value of `--run`.
        run: String,
    },
    /// A page asks for a figure that the result does not have.
    #[error("the result has no figure {key:?}; measure with the command that the page names")]
    NoFigure {
        /// The page's text in the column `key`.
        key: String,
    },
    /// A connection of the bench failed.
    #[error("a connection of the bench failed: {0}")]
    Connection(#[source] io::Error),
    /// A session of the client failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// Something that the bench waited for did not arrive.
    #[error("no {what} within {seconds} s; this can happen if other work takes the cores")]
    Silence {
        /// The awaited event.
        what: &'static str,
        /// How long it waited, in seconds.
        seconds: u64,
    },
    /// An answer was not the expected one.
    #[error("the bench got an unexpected answer: {0}")]
    Answer(String),
    /// The client's DPDK device failed.
    #[cfg(feature = "dpdk")]
    #[error(transparent)]
    Dpdk(#[from] DpdkError),
    /// The engines did not make the same trades.
    #[error(
        "workload {workload}: the exchange's books, the baseline and the oracle made different \
         trades"
    )]
    Trades {
        /// The name of the workload.
        workload: &'static str,
    },
    /// The counters of the bench's node cannot be read.
    #[error(transparent)]
    Counters(#[from] CountersError),
    /// A log of the bench failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The engine of the bench cannot continue its log.
    #[error(transparent)]
    Recovery(#[from] rialto::engine::RecoveryError),
    /// A command of the bench cannot be applied.
    #[error(transparent)]
    Command(CommandError),
    /// The views of the feed bench failed.
    #[error(transparent)]
    View(#[from] ViewError),
    /// The publisher of the feed failed.
    #[error("{0}")]
    Stage(AgentError),
    /// The directory for the disk measurements is in memory.
    #[error("{} is in memory, not on a disk; choose another directory with --disk", .0.display())]
    NoDisk(PathBuf),
    /// The disk is too small for the day.
    #[error(
        "{}: the day needs {} GB, and {} are free; use fewer --orders, another --disk, or \
         --drop-segments", path.display(), need.div_ceil(1_000_000_000), free / 1_000_000_000
    )]
    NoRoom {
        /// The directory.
        path: PathBuf,
        /// Bytes needed.
        need: u64,
        /// Bytes free.
        free: u64,
    },
    /// The reader of the store bench failed.
    #[error("the reader of the log failed: {0}")]
    Reader(String),
    /// Another program of the bench failed.
    #[error("{program} failed: {said}")]
    Program {
        /// The command line.
        program: String,
        /// The program's output.
        said: String,
    },
    /// The two hosts of a bench, or their addresses, are not as it needs them.
    #[error("{0}")]
    Hosts(String),
    /// Some benches failed, and have already printed the reasons.
    #[error("these benches failed: {0}")]
    Failed(String),
    /// The bench inside the lab failed, and has already printed the reason.
    #[error("the bench failed")]
    Inside,
}

impl BenchError {
    /// An error of the file at `path`.
    pub(crate) fn file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { path, source }
    }
}

impl From<ApplyError<StoreError>> for BenchError {
    fn from(error: ApplyError<StoreError>) -> Self {
        match error {
            ApplyError::Sink(error) => error.into(),
            ApplyError::Command(error) => Self::Command(error),
        }
    }
}

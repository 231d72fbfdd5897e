//! Errors of the lab's private networks, of the clusters in them, and of the drill and the soak.

use std::path::PathBuf;

use rialto_local::children::ProcessError;

/// Why a lab could not be made, or a run in it failed.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// The private network could not be made.
    #[error("cannot make the private network:{said}")]
    Network {
        /// Output of the set-up.
        said: String,
    },
    /// A process could not be started, or failed.
    #[error(transparent)]
    Process(#[from] ProcessError),
    /// The program of a subcommand is missing.
    #[error("{}: {}", path.display(), rialto_text::program::missing(package))]
    NoProgram {
        /// Where the program is expected.
        path: PathBuf,
        /// The package that builds it.
        package: &'static str,
    },
    /// A drill found that the cluster lost or repeated orders, or did not recover.
    #[error("the drill failed; the nodes' files and output are in {}", dir.display())]
    Drill {
        /// The directory.
        dir: PathBuf,
    },
    /// The name or the secret of a port is malformed.
    #[error("a port's name has at most 6 printable characters, its secret at most 10")]
    Credentials,
    /// A configuration or market file.
    #[error(transparent)]
    Config(#[from] rialto_config::ConfigError),
    /// A log.
    #[error(transparent)]
    Store(#[from] rialto_event_store::StoreError),
    /// A record in a log.
    #[error(transparent)]
    Record(#[from] rialto_protocol::types::RecordError),
    /// The connection to the exchange.
    #[error(transparent)]
    Client(#[from] rialto_client::ClientError),
    /// The operating system.
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

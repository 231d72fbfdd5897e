//! Errors of `rialto demo`, its brokers, and `rialto books-diff`.

use std::io;
use std::path::PathBuf;

use rialto_client::ClientError;
use rialto_config::ConfigError;
use rialto_protocol::types::PortName;
use rialto_protocol::wire::ouch::OuchError;

use super::LabError;

/// Why there was no demo, or no good end of it.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// A file or directory cannot be had.
    #[error("{action} {path}: {source}", path = .path.display())]
    File {
        /// The failed action.
        action: &'static str,
        /// On which path.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The private network, or a process in it.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// The demo's own files are no configuration.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// No state directory can be found.
    #[error("neither XDG_STATE_HOME nor HOME is set: say where files may go with --dir")]
    NoHome,
    /// Neither memory nor disk holds the logs.
    #[error(
        "the logs need {need_mib} MiB; /dev/shm has {memory_mib} and {path} has {disk_mib}: \
         shorten --duration, lower --rate, or name a larger disk with --dir",
        path = .path.display()
    )]
    Space {
        /// Mebibytes that the logs may need.
        need_mib: u64,
        /// Mebibytes free in memory.
        memory_mib: u64,
        /// Mebibytes free in the directory.
        disk_mib: u64,
        /// The directory.
        path: PathBuf,
    },
    /// A process printed a line that cannot be parsed.
    #[error("{name} said {line:?}: {source}")]
    Speech {
        /// The name of the process.
        name: &'static str,
        /// The line that it printed.
        line: String,
        /// The parser's error.
        source: serde_json::Error,
    },
    /// The demo inside the lab failed, and has said why.
    #[error("the demo failed")]
    Inside,
}

impl DemoError {
    pub fn file(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { action, path, source }
    }
}

/// Why a broker gave up.
#[derive(Debug, thiserror::Error)]
pub enum BrokerError {
    /// No session, or no more.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The file of secrets is none.
    #[error(transparent)]
    Secrets(#[from] ConfigError),
    /// The file of secrets does not know this broker.
    #[error("{path}: no secret for {port}", path = .path.display())]
    NoSecret {
        /// The file.
        path: PathBuf,
        /// The broker's port.
        port: PortName,
    },
    /// The received bytes are not OUCH.
    #[error("the exchange sent {0}")]
    Ouch(#[from] OuchError),
    /// The exchange has ended its day.
    #[error("the exchange ended the session")]
    EndOfSession,
    /// The demo has gone.
    #[error("standard output: {0}")]
    Output(#[from] io::Error),
}

/// Where two dumps differ first.
#[derive(Debug, PartialEq, Eq)]
pub struct Difference {
    pub line: u64,
    pub left: Option<String>,
    pub right: Option<String>,
}

impl std::fmt::Display for Difference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let shown =
            |line: &Option<String>| line.clone().unwrap_or_else(|| "(ends here)".to_owned());
        write!(f, "line {}:\n< {}\n> {}", self.line, shown(&self.left), shown(&self.right))
    }
}

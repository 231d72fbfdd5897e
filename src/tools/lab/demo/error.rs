//! Errors of `rialto demo`.

use std::io;
use std::path::PathBuf;

use rialto_config::ConfigError;
use rialto_local::children::ProcessError;

use crate::LabError;

/// Why the demo did not start, or failed.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// A file or directory cannot be used.
    #[error("{action} {path}: {source}", path = .path.display())]
    File {
        /// The failed action.
        action: &'static str,
        /// On which path.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A process could not be started, or failed.
    #[error(transparent)]
    Process(#[from] ProcessError),
    /// The private network could not be made.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// The demo's own configuration is invalid.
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
    /// Returns a function for `map_err`, for a failed `action` on the file at `path`.
    pub(super) fn file(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { action, path, source }
    }
}

//! Monitoring of a node: its counters, its logged errors, and the market and the sessions from its
//! event log.
//!
//! `rialto top` shows them in a terminal, and `rialto metrics` serves them to Prometheus. Both only
//! read the node's files and never block it.

mod format;
pub mod health;
pub mod market;
pub mod metrics;
pub mod reading;
pub mod screen;
pub mod serve;

use std::path::PathBuf;

use rialto_config::{Config, ConfigError};

/// The node to monitor.
#[derive(Clone, Debug, clap::Args)]
#[group(multiple = false)]
pub struct NodeArgs {
    /// The node's logs directory, as set in its configuration.
    logs: Option<PathBuf>,
    /// The node's configuration file, which names its logs directory [default: `RIALTO_CONFIG`,
    /// else /etc/rialto/node.toml].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl NodeArgs {
    /// The node's logs directory.
    ///
    /// # Errors
    /// The configuration cannot be read.
    pub fn logs(&self) -> Result<PathBuf, ConfigError> {
        let logs = self.config()?.map(|config| config.logs().directory.clone());
        Ok(logs.or_else(|| self.logs.clone()).unwrap_or_default())
    }

    /// The node's configuration, unless the logs directory was given.
    pub(crate) fn config(&self) -> Result<Option<Config>, ConfigError> {
        let load = || Config::load(&rialto_config::locate(self.config.as_deref())?);
        self.logs.is_none().then(load).transpose()
    }
}

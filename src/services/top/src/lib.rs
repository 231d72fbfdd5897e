//! Monitoring of a node: its counters, its logged errors, and the market and the sessions from its
//! event log.
//!
//! `rialto top` shows them in a terminal, and `rialto metrics` serves them to Prometheus. Both only
//! read the node's files and never block it.

mod format;
pub mod health;
pub mod market;
pub mod metrics;
mod old_names;
pub mod reading;
pub mod screen;
pub mod serve;

use std::path::PathBuf;

use rialto_config::{Config, ConfigError};

/// The node to monitor.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub struct NodeArgs {
    /// The node's logs directory, as set in its configuration.
    logs: Option<PathBuf>,
    /// The node's configuration file, which names its logs directory.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl NodeArgs {
    /// The node's logs directory.
    ///
    /// # Errors
    /// The configuration cannot be read.
    pub fn logs(&self) -> Result<PathBuf, ConfigError> {
        match (&self.logs, &self.config) {
            (_, Some(config)) => Ok(Config::load(config)?.logs().directory.clone()),
            (logs, None) => Ok(logs.clone().unwrap_or_default()),
        }
    }
}

//! What a node does: its counters, the errors that it has logged, and the market and the sessions
//! as its event log has them.
//!
//! `rialto top` shows them in a terminal, and `rialto metrics` serves them to Prometheus. Both read
//! files of the node and never slow it.

mod format;
pub mod health;
pub mod market;
pub mod metrics;
pub mod reading;
pub mod screen;
pub mod serve;

use std::path::PathBuf;

use rialto_config::{Config, ConfigError};

/// The node to look at.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub struct NodeArgs {
    /// The node's logs directory, as its configuration has it.
    logs: Option<PathBuf>,
    /// The node's configuration, which says where its logs are.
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

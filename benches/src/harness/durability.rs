//! The durability of the nodes that a bench runs.

use std::fmt;

use serde::{Deserialize, Serialize};

/// When a node confirms an order: the values of `logs.durability`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Durability {
    /// When it is on the disk, as in a venue with the default settings.
    #[default]
    Disk,
    /// When it is in memory.
    Memory,
}

impl Durability {
    /// The key of `node.toml`.
    pub(crate) fn setting(self) -> String {
        format!("logs.durability = '{self}'")
    }
}

impl fmt::Display for Durability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Disk => "disk",
            Self::Memory => "memory",
        })
    }
}

//! Records that this host was removed from its venue. Consensus never tells it, but the other
//! hosts' list does.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;

use rialto_config::Config;

use crate::files::{about, write_private};

/// The state of a removed host, in words.
pub const REMOVED: &str = "this host was removed from the cluster";
/// The remedy for a removed host.
pub const REMOVED_REMEDY: &str =
    "stop its service; to bring it back, empty it, and run `rialto cluster add` on another host";

fn file(config: &Config) -> PathBuf {
    config.control().directory.join("removed")
}

/// Whether the newest list of hosts that this host has seen lacks it.
#[must_use]
pub fn was_removed(config: &Config) -> bool {
    config.cluster().is_some() && file(config).exists()
}

pub(crate) fn set_removed(config: &Config, is_removed: bool) -> io::Result<()> {
    let path = file(config);
    if is_removed {
        return write_private(&path, b"");
    }
    match fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(about(&path, &error)),
        _ => Ok(()),
    }
}

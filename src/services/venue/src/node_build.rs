//! Checks that the node which is installed beside this program can run a configuration.
//!
//! This program's own features say nothing, because `cargo install` builds each package apart.

use std::env;
use std::path::Path;
use std::process::Command;

use rialto_config::{Config, Features};

use crate::Failure;

/// Refuses a `config` that needs a part which the node lacks. Errors call its file `path`.
pub(crate) fn check(config: &Config, path: &Path) -> Result<(), Failure> {
    let node = env::current_exe()?.with_file_name("rialto");
    let said = Command::new(&node).arg("--version").output();
    let said = said.map_err(|error| format!("cannot run {}: {error}", node.display()))?;
    Ok(features(&String::from_utf8_lossy(&said.stdout)).check(config, path)?)
}

/// The parts of a node, by the output of its `--version`.
fn features(version: &str) -> Features {
    let has = |part| !version.contains(&format!("without {part}"));
    Features { dpdk: has("DPDK"), tls: has("TLS"), aeron: has("Aeron") }
}

//! Checks the host at the start of a node, with the program `rialto-hw` beside this one.

use std::env;
use std::path::Path;
use std::process::Command;

use rialto_config::{Config, HostChecks as Wish};
use rialto_control_plane::programs::HW;
use rialto_node::HostChecks;
use tracing::{info, warn};

use crate::CliError;

/// Starts the checks that concern the node with the configuration `config` in the file `path`.
/// Waits for them only if the node requires that none fails.
///
/// # Errors
/// A required check fails, or there are no results.
pub(super) fn check_host(config: &Config, path: &Path) -> Result<Option<HostChecks>, CliError> {
    let wish = config.host_checks();
    if wish == Wish::Off {
        return Ok(None);
    }
    let program = env::current_exe()?.with_file_name(HW);
    let mut command = Command::new(&program);
    command.args(["check", "--format", "json", "--as-configured", "--config"]).arg(path);
    let checks = HostChecks::start(command);
    if wish == Wish::Warn {
        return Ok(checks
            .inspect_err(|error| {
                info!(%error, program = %program.display(), "the host is not checked");
            })
            .ok());
    }
    let checks = checks.and_then(HostChecks::wait);
    let checks = checks.map_err(|error| CliError::HostUnchecked { program, error })?;
    let failed: Vec<_> = checks.failed().map(ToString::to_string).collect();
    if failed.is_empty() { Ok(Some(checks)) } else { Err(CliError::HostUnfit(failed.join("; "))) }
}

/// Warns ahead of the tables' allocation, whose failure aborts the node without naming the setting.
pub(super) fn warn_of_memory_shortage(config: &Config) {
    if let Some(shortage) = config.capacity().memory_shortage(1) {
        warn!("{shortage}, so the node may fail: choose a smaller [capacity] or a larger host");
    }
}

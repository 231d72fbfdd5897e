//! Finds the program `rialto`, whose subcommands the tools start as child processes.

use std::env;
use std::path::PathBuf;
use std::process::Command;

use rialto_control_plane::programs::BENCH;

use crate::children::ProcessError;

/// A command that runs `rialto` in the network namespace of this process.
pub fn rialto() -> Result<Command, ProcessError> {
    Ok(Command::new(rialto_path()?))
}

/// The file of `rialto`: this program, or the one beside `rialto-bench`.
pub fn rialto_path() -> Result<PathBuf, ProcessError> {
    let this = own_path()?;
    let is_bench = this.file_name().is_some_and(|name| name == BENCH);
    Ok(if is_bench { this.with_file_name("rialto") } else { this })
}

/// The file of this program.
pub fn own_path() -> Result<PathBuf, ProcessError> {
    env::current_exe().map_err(ProcessError::start("/proc/self/exe"))
}

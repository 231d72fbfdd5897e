//! `rialto manual`: writes the manual pages and shell completions of all installed programs.

use std::env;
use std::path::PathBuf;
use std::process::Command;

pub use rialto_console::help::{try_parse, wrapped_error};
use rialto_control_plane::programs::{PROGRAMS, VENUE};

use crate::CliError;

/// Arguments of `rialto manual`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto manual ~/.local/share     for this user\n  \
    rialto manual /usr/local/share   for all users, as root\n\n\
    The pages are then at hand as man rialto, man rialto-run, man rialto-hw-check and so on. \
    Programs that are not installed beside this one have no pages.")]
pub struct Args {
    /// The directory: man/, bash-completion/, zsh/ and fish/ are made in it.
    directory: PathBuf,
}

/// Writes the pages of this program, whose command line is `command`, and has each program beside
/// it write its own.
///
/// # Errors
/// The operating system's error, or a program failed.
pub fn run(args: &Args, command: clap::Command) -> Result<(), CliError> {
    rialto_console::manual::write("rialto", command, &args.directory)?;
    rialto_console::manual::delegate("rialto", PROGRAMS, &args.directory)?;
    for program in PROGRAMS.iter().map(|&(_, program)| program).chain([VENUE]) {
        let path = env::current_exe()?.with_file_name(program);
        if !path.exists() {
            continue;
        }
        let status = Command::new(&path)
            .arg(rialto_console::manual::OPTION)
            .arg(&args.directory)
            .status()?;
        if !status.success() {
            let failed = format!("{}: {status}", path.display());
            return Err(std::io::Error::other(failed).into());
        }
    }
    Ok(())
}

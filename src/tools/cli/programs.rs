//! The subcommands that are programs of their own, such as `rialto archive`: each replaces this
//! process by the program of a package, such as `rialto-archive`, with its own
//! dependencies and arguments.

use std::convert::Infallible;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::{env, io};

pub use rialto_control_plane::programs::{API, BENCH, DESK, FIX, HW, METRICS, REPORTER, TOP};
use rialto_control_plane::programs::{ARCHIVE, VENUE};
use rialto_runtime::logging::pass_on;
use rialto_runtime::sys::process::{die_with, give_way};

use crate::CliError;

/// Arguments of a subcommand that is a program of its own.
#[derive(Clone, Debug, clap::Args)]
#[command(disable_help_flag = true)]
pub struct Args {
    /// End with this process, which has started this one.
    #[arg(long, hide = true, value_name = "PID")]
    child_of: Option<u32>,
    /// Run at the lowest priority.
    #[arg(long, hide = true, requires = "child_of")]
    gives_way: bool,
    /// Arguments of the program, see its `--help`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Replaces this process by the archiver.
///
/// # Errors
/// The program is missing or cannot be run.
pub fn run(args: &Args) -> Result<Infallible, CliError> {
    replace_by(ARCHIVE, args, |path| CliError::NoArchiver { path })
}

/// Replaces this process by another program, such as [`REPORTER`] or [`TOP`].
///
/// # Errors
/// The program is missing or cannot be run.
pub fn run_package(program: &'static str, args: &Args) -> Result<Infallible, CliError> {
    // Both are of the package that shows and serves counters.
    let package = if program == METRICS { TOP } else { program };
    replace_by(program, args, |path| CliError::NoProgram { path, package })
}

/// Replaces this process by the program that sets up and keeps a venue, which runs `subcommand`.
///
/// # Errors
/// The program is missing or cannot be run.
pub fn run_venue(subcommand: &str, mut args: Args) -> Result<(), CliError> {
    args.arguments.insert(0, subcommand.into());
    run_package(VENUE, &args).map(|never| match never {})
}

fn replace_by(
    program: &str,
    args: &Args,
    missing: impl FnOnce(PathBuf) -> CliError,
) -> Result<Infallible, CliError> {
    if let Some(parent) = args.child_of
        && !die_with(parent)?
    {
        return Err(io::Error::other("the node that started this program has ended").into());
    }
    if args.gives_way {
        give_way()?;
    }
    let path = env::current_exe()?.with_file_name(program);
    let error = pass_on(&mut Command::new(&path)).args(&args.arguments).exec();
    match error.kind() {
        io::ErrorKind::NotFound => Err(missing(path)),
        _ => Err(error.into()),
    }
}

//! The command line of the node's shadow engine: `rialto log replay --snapshot`.

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rialto_config::Config;
use rialto_control_plane::supervisor::output_to_log;
use rialto_event_store::LogKind;
use rialto_node::StartCompanion;
use rialto_node::shadow::{self, Following, Task};
use rialto_runtime::logging::pass_on;
use rialto_runtime::sys::memory;
use rialto_runtime::sys::owner::become_owner;
use rialto_runtime::sys::process::die_with;

use super::{LogError, walk};
use crate::CliError;

/// Arguments of `rialto log replay` for snapshots.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct ShadowArgs {
    /// Write a snapshot to this directory, taken after the last whole frame up to --to. Starts from
    /// the newest valid snapshot in the directory, and keeps two.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["events", "alone"])]
    snapshot: Option<PathBuf>,
    /// Follow the log and take snapshots regularly, until the node stops or a SIGTERM or SIGINT
    /// arrives. Exit status 1 means that the node died.
    #[arg(long, requires = "snapshot", conflicts_with = "to")]
    follow: bool,
    /// If the node has stopped, wait until it starts again.
    #[arg(long, requires = "follow")]
    wait: bool,
    /// Number of commands between two snapshots.
    #[arg(long, value_name = "COMMANDS", requires = "follow", default_value_t = 1_000_000,
        value_parser = clap::value_parser!(u64).range(1..))]
    every: u64,
    /// End when the process with this id ends: set by the node.
    #[arg(long, hide = true, value_name = "PID", requires = "follow")]
    child_of: Option<u32>,
    /// Do not reserve memory before it is used: set by a node that does not either.
    #[arg(long, hide = true, requires = "follow")]
    spare_memory: bool,
}

impl ShadowArgs {
    pub(super) const fn is_wanted(&self) -> bool {
        self.snapshot.is_some()
    }
}

/// Runs a shadow engine over the command log in `directory`.
pub(super) fn run(directory: &Path, args: &ShadowArgs, to: Option<u64>) -> Result<(), CliError> {
    let Some(snapshots) = &args.snapshot else { return Ok(()) };
    if let Some(parent) = args.child_of
        && !die_with(parent)?
    {
        return Ok(());
    }
    become_owner(snapshots);
    if args.spare_memory {
        memory::spare();
    }
    let commands = walk::open(directory)?;
    let found = commands.kind();
    if found != LogKind::Commands {
        let path = directory.to_owned();
        return Err(LogError::WrongKind { path, found, wanted: LogKind::Commands }.into());
    }
    let task = if args.follow {
        Task::Follow(Following { every: args.every, waits: args.wait })
    } else {
        Task::Snapshot { up_to: to.unwrap_or(u64::MAX) }
    };
    Ok(shadow::run(&commands, snapshots, task)?)
}

/// Returns a function that starts the shadow engine for this configuration, if it takes snapshots.
/// The shadow engine runs the same program as this process, even if the file at its path has
/// changed.
pub(crate) fn start_shadow(config: &Config) -> Option<StartCompanion> {
    let snapshots = config.snapshots().clone();
    let commands = config.logs().commands();
    let prefaults = config.prefaults();
    let start = move || {
        let mut command = Command::new("/proc/self/exe");
        command.arg0("rialto").args(["log", "replay"]).arg(&commands);
        // The shadow engine does not end when the log does: the node's thread that supervises it
        // stops it.
        command.args(["--follow", "--wait"]);
        command.arg("--snapshot").arg(&snapshots.directory);
        command.args(["--every", &snapshots.every_commands.to_string()]);
        command.args(["--child-of", &std::process::id().to_string()]);
        command.args((!prefaults).then_some("--spare-memory"));
        pass_on(&mut command);
        // In its own process group, so that an interrupt from the keyboard reaches only the node.
        command.stdin(Stdio::null()).stdout(output_to_log()?).process_group(0).spawn()
    };
    (config.snapshots().every_commands > 0).then(|| Box::new(start) as StartCompanion)
}

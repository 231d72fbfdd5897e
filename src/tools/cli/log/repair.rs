//! `rialto log repair`: repairs a damaged log from a copy, by means of the event store.

use std::io::{self, Write as _};
use std::path::PathBuf;

use rialto_event_store as event_store;
use rialto_event_store::{LogKind, Reader, Repair, RepairedRange};
use rialto_node::Progress;
use rialto_runtime::sys::owner::become_owner;

use crate::CliError;

/// Arguments of `rialto log repair`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto log repair /var/lib/rialto/logs/commands --from /mnt/copy/commands --dry-run\n  \
    rialto log repair /var/lib/rialto/logs/commands --from /mnt/copy/commands\n\n\
    All frames of the copy are checked and compared with those of the log. Only frames that are \
    damaged or missing in the log are written, and only if the copy is complete and agrees with \
    the sound frames before and after each damage. After an interruption, run it again. Neither \
    log may be in use.")]
pub(super) struct Args {
    /// The damaged log's directory, which contains its segments.
    directory: PathBuf,
    /// The directory of the copy, which is only read.
    #[arg(long, value_name = "DIR")]
    from: PathBuf,
    /// Print what would be written, without writing it.
    #[arg(long)]
    dry_run: bool,
}

/// Repairs the log, and prints which frames were repaired.
pub(super) fn run(args: &Args) -> Result<(), CliError> {
    become_owner(&args.directory);
    let mut progress = Progress::new("comparing");
    let repair = event_store::repair(&args.directory, &args.from, args.dry_run, |done, all| {
        progress.at(done, all);
    })?;
    drop(progress);
    let Repair { repaired, frames, end } = repair;
    let mut out = io::stdout().lock();
    writeln!(out, "the copy is sound: {frames} frames")?;
    let verb = if args.dry_run { "to repair" } else { "repaired" };
    for RepairedRange { path, from, to, frames } in &repaired {
        let file = path.display();
        writeln!(out, "{verb}: {file}: from position {from} up to {to}, frames: {frames}")?;
    }
    if repaired.is_empty() {
        writeln!(out, "nothing to repair")?;
    }
    writeln!(out, "the log ends at position {end}")?;
    let is_commands = || Reader::open(&args.from).is_ok_and(|it| it.kind() == LogKind::Commands);
    if repaired.last().is_some_and(|last| last.to == end) && is_commands() {
        writeln!(
            out,
            "the damage reaches the end, so later commands may be lost: start a host of a cluster \
             once with --new-incarnation"
        )?;
    }
    Ok(())
}

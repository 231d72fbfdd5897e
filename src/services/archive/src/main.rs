//! The `rialto-archive` program, which `rialto archive` runs: parses the arguments and prints the
//! results.

mod feed;

use std::fmt::Display;
use std::io::{self, ErrorKind, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::{Parser, Subcommand};
use rialto_day_archive::eod::{Outcome, archive_days};
use rialto_day_archive::{ArchiveError, Cut, Verified, verify_all};
use rialto_runtime::sys::owner::become_owner;

/// Archives trading days as Parquet files, and verifies archives.
#[derive(Debug, Parser)]
#[command(name = "rialto archive", version, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Archive every day that has ended, and verify the archives.
    #[command(after_help = "Example:\n  \
        rialto archive eod /srv/archive --logs /var/lib/rialto\n\n\
        Each day becomes a directory in DIR, named after its session, with Parquet files and \
        manifest.json. An open day is refused. If all days are archived, the last archive is \
        verified. The node can run meanwhile and trade the next day; a stopped node cannot start \
        before this command ends.\n\n\
        The logs up to events.sealed_below and commands.sealed_below of the newest manifest are \
        archived: segments that end there can be deleted.")]
    Eod {
        /// Directory of the archives.
        dir: PathBuf,
        /// The node's logs: the directory with commands/ and events/.
        #[arg(long)]
        logs: PathBuf,
        /// If the archive was lost or moved, begin with the first whole day that the logs have.
        #[arg(long)]
        anew: bool,
    },
    /// Verify archives: read every byte and value again, and check all sums.
    #[command(after_help = "Examples:\n  \
        rialto archive verify /srv/archive\n  \
        rialto archive verify /srv/archive/2611230001\n\n\
        Needs no log. With exit status 1 the output names the damage or a missing day, or says \
        that there is no day.")]
    Verify {
        /// An archive, or the directory of the archives.
        dir: PathBuf,
    },
    /// Write the feed of an archived day as an ITCH file or a pcap capture.
    #[command(after_help = "Example:\n  \
        rialto archive feed /srv/archive/2611230001 day.itch.gz\n\n\
        A name that ends with .pcap gives a capture of MoldUDP64 datagrams, any other Nasdaq's \
        binary ITCH file; a further .gz compresses it. The archive is verified first.")]
    Feed {
        /// The day's archive.
        day: PathBuf,
        /// The file to create.
        file: PathBuf,
        /// Decimals of prices, as `feed.price_decimals` of the node.
        #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u8).range(..=8))]
        decimals: u8,
    },
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-archive");
    rialto_runtime::sys::process::keep_files_private();
    match run(&rialto_console::help::parse::<Arguments>().command) {
        Ok(()) if UNSAID.load(Ordering::Relaxed) => ExitCode::FAILURE,
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // `eprintln!` panics if standard error is closed.
            let _ = writeln!(io::stderr(), "rialto: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Whether output was lost, other than by a closed pipe.
static UNSAID: AtomicBool = AtomicBool::new(false);

/// Prints a line. Unlike `println!` it does not panic if the reader of a pipe has closed it.
fn say(words: impl Display) {
    match writeln!(io::stdout(), "{words}") {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            let _ = writeln!(io::stderr(), "rialto: cannot write to standard output: {error}");
            UNSAID.store(true, Ordering::Relaxed);
        }
        _ => {}
    }
}

fn run(command: &Command) -> Result<(), ArchiveError> {
    match command {
        Command::Eod { dir, logs, anew } => {
            become_owner(dir);
            archive_days(logs, dir, Cut::USUAL, *anew, |outcome| match outcome {
                Outcome::Archived(day) => {
                    say(format_args!("archived and verified: {}", describe(day)));
                }
                Outcome::WasArchived(day) => {
                    say(format_args!("nothing new; verified again: {}", describe(day)));
                }
            })
        }
        Command::Feed { day, file, decimals } => {
            let messages = feed::export(day, file, *decimals)?;
            say(format_args!("{}: {messages} messages", file.display()));
            Ok(())
        }
        Command::Verify { dir } => {
            verify_all(dir, |day| say(format_args!("verified: {}", describe(day))))
        }
    }
}

fn describe(verified: &Verified) -> String {
    let Verified { path, manifest } = verified;
    let rows = |table| manifest.files_of(table).map(|file| file.rows).sum::<u64>();
    let bytes: u64 = manifest.files.iter().map(|file| file.bytes).sum();
    format!(
        "{} ({}): events {} to {}, {} steps of orders, {} executions, {} trades, {bytes} bytes",
        path.display(),
        manifest.date,
        manifest.events.first_sequence,
        manifest.events.last_sequence,
        rows("orders"),
        rows("executions"),
        rows("trades"),
    )
}

//! `rialto log diff`: compares two logs frame by frame.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use rialto_console::eprintln;
use rialto_event_store::Frame;
use rialto_event_store::difference::{Difference, first_difference};
use rialto_protocol::types::Position;

use super::LogError;
use super::walk::Walk;
use crate::CliError;

/// Arguments of `rialto log diff`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  rialto log diff /var/lib/rialto/commands /backup/commands\n\n\
    Exit status 0: the logs are equal; 1: they differ, or one is the beginning of the other; 2: an \
    error, or both are empty. Compares committed frames byte for byte, headers included.")]
pub(super) struct Args {
    /// The directory of the first log.
    first: PathBuf,
    /// The directory of the second log.
    second: PathBuf,
}

/// The result of a comparison.
enum Verdict {
    Same {
        frames: u64,
        records: u64,
        end: Position,
    },
    Differ(Difference),
    /// One log ends where the other continues.
    Beginning {
        first_is_longer: bool,
        sequence: u64,
        position: Position,
    },
}

impl Verdict {
    /// The result if only one log has another frame, `more`.
    const fn beginning(first_is_longer: bool, more: &Frame<'_>) -> Self {
        let sequence = more.header.first_sequence;
        let position = more.header.start;
        Self::Beginning { first_is_longer, sequence, position }
    }
}

/// Prints the difference, and returns the exit status.
pub(super) fn run(args: &Args) -> ExitCode {
    let said = compare(args).and_then(|verdict| {
        let differ = !matches!(verdict, Verdict::Same { .. });
        match writeln!(io::stdout().lock(), "{}", words(args, &verdict)) {
            // A closed pipe is fine for a caller that needs only the exit status.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(ExitCode::from(u8::from(differ))),
        }
    });
    said.unwrap_or_else(|error| {
        eprintln!("rialto: {error}");
        ExitCode::from(2)
    })
}

fn compare(args: &Args) -> Result<Verdict, CliError> {
    let mut first = Walk::open(&args.first, Some("comparing"))?;
    let mut second = Walk::open(&args.second, None)?;
    let kind = first.kind();
    if kind != second.kind() {
        return Err(LogError::Incomparable(kind, second.kind()).into());
    }
    let mut frames = 0;
    let mut end = Position::FIRST;
    loop {
        let (one, other) = match (first.next()?, second.next()?) {
            (Some(one), Some(other)) => (one, other),
            (None, None) if frames == 0 => return Err(LogError::Empty(args.first.clone()).into()),
            (None, None) => {
                return Ok(Verdict::Same { frames, records: first.records(), end });
            }
            (Some(more), None) => return Ok(Verdict::beginning(true, &more)),
            (None, Some(more)) => return Ok(Verdict::beginning(false, &more)),
        };
        if let Some(difference) = first_difference(kind, &one, &other) {
            return Ok(Verdict::Differ(difference));
        }
        (frames, end) = (frames + 1, one.end());
    }
}

fn words(args: &Args, verdict: &Verdict) -> String {
    let first = args.first.display();
    let second = args.second.display();
    match verdict {
        Verdict::Same { frames, records, end } => {
            format!("equal: {frames} frames, {records} records, up to position {end}")
        }
        Verdict::Differ(difference) => format!("{first} and {second} differ: {difference}"),
        Verdict::Beginning { first_is_longer, sequence, position } => {
            let (short, long) = if *first_is_longer { (second, first) } else { (first, second) };
            format!(
                "{short} is the beginning of {long}, which continues with sequence {sequence} at \
                 byte {position}"
            )
        }
    }
}

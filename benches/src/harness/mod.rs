//! The parts that all benches share: their options, the description of the host, and the output
//! of a result.

pub(crate) mod compare;
pub(crate) mod distribution;
pub(crate) mod durability;
pub(crate) mod figures;
pub(crate) mod floors;
pub(crate) mod host;
pub(crate) mod ouch;
pub(crate) mod outcome;
pub(crate) mod plot;
pub(crate) mod programs;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Once;
use std::time::{Duration, Instant};

use rialto_harness::output;
use rialto_local::scratch::{Scratch, remove_on_signal};
use rialto_runtime::sys::scheduling::thread_id;

use crate::error::BenchError;

/// Options of every bench.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Result")]
pub(crate) struct Common {
    /// Print the result as a JSON object.
    #[arg(long)]
    pub(crate) json: bool,
    /// Measure for a short time: fewer rounds, and smaller workloads.
    #[arg(long)]
    pub(crate) quick: bool,
    /// Compare the result with an earlier one, which --json printed into this file.
    #[arg(long, value_name = "FILE", value_parser = compare::result_file)]
    pub(crate) compare: Option<PathBuf>,
    /// Write the distributions of all latencies into this directory, as a log of HDR histograms
    /// (.hlog) and as a plot (.svg).
    #[arg(long, value_name = "DIR")]
    pub(crate) histograms: Option<PathBuf>,
    /// Also write the JSON object to this file: a report with the description of the hosts, but
    /// without their names and addresses.
    #[arg(long, value_name = "FILE", value_parser = report_file)]
    pub(crate) report: Option<PathBuf>,
    /// Set by `all`: write the result for another process to this file, and print nothing.
    #[arg(long, hide = true, value_name = "FILE")]
    pub(crate) outcome: Option<PathBuf>,
    /// Set inside a lab: the directory for files.
    #[arg(long, hide = true, value_name = "DIR")]
    pub(crate) inside: Option<PathBuf>,
}

impl Common {
    /// Whether the result is compared with a file, or written to one.
    pub(crate) const fn has_files(&self) -> bool {
        self.compare.is_some() || self.outcome.is_some() || self.report.is_some()
    }

    /// The value of an option that makes the bench longer; at most `quick` for a quick run.
    pub(crate) fn at_most<T: Ord>(&self, value: T, quick: T) -> T {
        if self.quick { value.min(quick) } else { value }
    }

    /// The value of an option that makes the bench shorter; at least `quick` for a quick run.
    pub(crate) fn at_least<T: Ord>(&self, value: T, quick: T) -> T {
        if self.quick { value.max(quick) } else { value }
    }
}

/// Refuses a file that cannot be made before the measurement, not after it.
pub(crate) fn report_file(text: &str) -> Result<PathBuf, String> {
    let path = std::path::absolute(text).map_err(|error| error.to_string())?;
    if path.is_dir() || !path.parent().is_some_and(Path::is_dir) {
        return Err("name a file in a directory that exists".to_owned());
    }
    Ok(path)
}

/// Makes a directory in `parent` for the bench `name`. It is removed when the bench ends, also by
/// Ctrl-C.
pub(crate) fn scratch(parent: impl AsRef<Path>, name: &str) -> Result<Scratch, BenchError> {
    static WATCH: Once = Once::new();
    WATCH.call_once(remove_on_signal);
    let path = parent.as_ref().join(format!("rialto-bench-{name}-{}", std::process::id()));
    Scratch::make(&path).map_err(BenchError::file(&path))
}

/// Gives the calling thread real-time priority, or takes it away. Returns whether that worked.
pub(crate) fn set_real_time(is_on: bool) -> bool {
    let [policy, priority] = if is_on { ["--fifo", "1"] } else { ["--other", "0"] };
    output(Command::new("chrt").args([policy, "--pid", priority, &thread_id().to_string()])).is_ok()
}

/// Time limit for an answer on the loopback interface.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// The error for something that did not arrive within [`TIMEOUT`].
pub(crate) fn silence(what: &'static str) -> BenchError {
    BenchError::Silence { what, seconds: TIMEOUT.as_secs() }
}

/// A time in nanoseconds.
pub(crate) fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

/// Nanoseconds since `start`.
pub(crate) fn nanos_since(start: Instant) -> u64 {
    nanos(start.elapsed())
}

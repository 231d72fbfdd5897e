//! The benches of other programs: that of the reporter, and the drill of a cluster. Each prints its
//! own JSON object, to which the host and the figures for comparisons are added.

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::figures::{Better, Figure, Figures};
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::{beside, said};
use crate::harness::scratch;

/// The bench of another program.
#[derive(Debug)]
pub(crate) struct Other {
    /// The program, which has the name of its package.
    program: &'static str,
    command: &'static [&'static str],
    /// Arguments of a quick run.
    quick: &'static [&'static str],
    /// Whether the program prints a human-readable table. For other programs, the figures are
    /// shown.
    has_table: bool,
    /// The program's figures: the name, the place in its JSON, and which values are better.
    figures: &'static [(&'static str, &'static str, Better)],
}

pub(crate) const REPORT: Other = Other {
    program: "rialto-reporter",
    command: &["bench"],
    quick: &["--events", "200000"],
    has_table: false,
    figures: &[
        ("events_per_s", "/events_per_s", Better::Higher),
        ("memory_peak_kib", "/memory_peak_kib", Better::Lower),
        ("database_bytes", "/database_bytes", Better::Lower),
        ("log_bytes", "/log_bytes", Better::Lower),
    ],
};

pub(crate) const CLUSTER: Other = Other {
    program: "rialto",
    command: &["cluster", "drill"],
    quick: &["--kills", "3", "--pauses", "0", "--partitions", "0", "--unplugs", "0"],
    has_table: true,
    figures: &[
        ("killed_gap_p50_ms", "/gap_ms/p50", Better::Lower),
        ("killed_gap_max_ms", "/gap_ms/max", Better::Lower),
    ],
};

/// Arguments for the bench of another program.
#[derive(Clone, Debug, clap::Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Common,
    /// Arguments of the program, after those above; see its `--help`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl Args {
    /// The options. After the first argument of the program, `--json` is one of its arguments.
    pub(crate) fn options(&self) -> Common {
        let json = self.options.json || self.arguments.iter().any(|argument| argument == "--json");
        Common { json, ..self.options.clone() }
    }
}

impl Other {
    /// Runs the bench. Where only people read its result, this process becomes the other program,
    /// which prints it.
    pub(crate) fn run(&self, args: &Args) -> Result<Outcome, BenchError> {
        let (options, arguments) = (args.options(), &args.arguments);
        let mut command = beside(self.program)?;
        command.args(self.command);
        if options.quick {
            command.args(self.quick);
        }
        let asks = arguments.iter().any(|argument| argument == "--help" || argument == "-h");
        let is_for_people = self.has_table && !options.json;
        if asks || is_for_people && !options.has_files() {
            command.args(arguments);
            return Err(BenchError::file(self.program)(command.exec()));
        }
        let host = Host::probe(&[0])?;
        command.args(arguments.iter().filter(|argument| *argument != "--json")).arg("--json");
        let mut json = self.result(command, arguments.is_empty())?;
        json["host"] = json!(host);
        let figures = self.figures(&json);
        let lines =
            figures.iter().map(|(name, figure)| format!("{name:24} {:>12}\n", figure.value));
        Ok(Outcome::new(&host, json, lines.collect(), &figures))
    }

    /// Runs the program, and returns its JSON object. Without arguments of the user, its files are
    /// in a directory that is removed afterwards.
    fn result(&self, mut command: Command, is_alone: bool) -> Result<Value, BenchError> {
        let scratch = scratch(rialto_local::scratch::temp_dir_on_disk(), self.program)?;
        if is_alone {
            command.current_dir(scratch.path());
        }
        // The program reports its progress on standard error.
        let text = said(command.stderr(Stdio::inherit()))?;
        let line = text.lines().last().unwrap_or_default().to_owned();
        serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
    }

    fn figures(&self, result: &Value) -> Figures {
        let found = self.figures.iter().filter_map(|&(name, place, better)| {
            let value = result.pointer(place)?.as_f64()?;
            Some((name.to_owned(), Figure::once(better, value)))
        });
        found.collect()
    }

    /// Why the bench cannot run on this machine; none if it can.
    pub(crate) fn lacks(&self) -> Option<String> {
        beside(self.program).err().map(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_taken_from_the_results_of_other_programs() {
        let figures = CLUSTER.figures(&json!({ "gap_ms": { "p50": 300 } }));
        let names: Vec<_> = figures.keys().map(String::as_str).collect();
        assert_eq!(names, ["killed_gap_p50_ms"]);
        let figure = &figures["killed_gap_p50_ms"];
        assert_eq!((figure.rounds, figure.better), (1, Better::Lower));
    }
}

//! `rialto bench all`: runs one bench after another, each in a process of its own, and makes one
//! result of theirs.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Instant;

use rialto_console::eprintln;
use serde_json::{Map, Value, json};

use crate::error::BenchError;
use crate::harness::Common;
use crate::harness::durability::Durability;
use crate::harness::figures::Figures;
use crate::harness::host::Host;
use crate::harness::outcome::Outcome;
use crate::harness::programs::{beside, has_venue, this};
use crate::harness::scratch;
use crate::{drill, report};

/// Arguments of `rialto bench all`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench all --quick\n  \
    rialto bench all --quick --durability memory\n  \
    rialto bench all --json > before.json\n  \
    rialto bench all --compare before.json --histograms latencies\n\n\
    A bench is skipped if its programs are not built.")]
pub(crate) struct Args {
    #[command(flatten)]
    options: Common,
    /// Run only these benches. `cluster` runs `rialto cluster drill`.
    #[arg(long, value_name = "BENCH,...", value_delimiter = ',', value_parser = BENCHES)]
    only: Vec<String>,
    /// When the nodes confirm an order, in the benches that run nodes.
    #[arg(long, value_enum, default_value_t)]
    durability: Durability,
    /// The files of a recorded market, for the bench of the engine.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    recorded: Vec<PathBuf>,
}

/// All benches, in the order in which they run.
pub(crate) const BENCHES: [&str; 10] =
    ["engine", "store", "feed", "headline", "load", "cluster", "api", "fix", "report", "replay"];

/// The benches that have the option `--durability`.
const WITH_NODES: [&str; 4] = ["headline", "load", "api", "fix"];

/// Runs the benches, and prints their results.
pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    let Args { options, only, .. } = args;
    let scratch = scratch(rialto_local::scratch::temp_dir_on_disk(), "all")?;
    let host = Host::probe(&[0])?;
    let mut json = Map::new();
    let mut seconds = Map::new();
    let mut text = Vec::new();
    let mut failed = Vec::new();
    let is_wanted = |bench: &&str| only.is_empty() || only.iter().any(|name| name == bench);
    for bench in BENCHES.into_iter().filter(is_wanted) {
        text.push(format!("\n== {bench}\n"));
        if let Some(reason) = lacks(bench) {
            eprintln!("bench: {bench} is skipped: {reason}");
            text.push(format!("skipped: {reason}\n"));
            json.insert(bench.to_owned(), json!({ "skipped": reason }));
            continue;
        }
        eprintln!("bench: {bench}");
        let start = Instant::now();
        let measured = measure(bench, args, &scratch.path().join(bench));
        seconds.insert(bench.to_owned(), json!(start.elapsed().as_secs()));
        let outcome = match measured {
            Ok(outcome) => outcome,
            Err(error) => {
                eprintln!("bench: {error}");
                failed.push(bench);
                text.push("failed\n".to_owned());
                json.insert(bench.to_owned(), json!({ "failed": error.to_string() }));
                continue;
            }
        };
        outcome.write_distributions(bench, options)?;
        text.extend(outcome.warning.map(|warning| warning + "\n"));
        text.push(outcome.text);
        json.insert(bench.to_owned(), outcome.json);
    }
    json.insert("host".to_owned(), json!(host));
    json.insert("quick".to_owned(), json!(options.quick));
    json.insert("seconds".to_owned(), Value::Object(seconds));
    let outcome = Outcome::new(&host, Value::Object(json), text.concat(), &Figures::new());
    outcome.finish("all", options)?;
    if failed.is_empty() { Ok(()) } else { Err(BenchError::Failed(failed.join(", "))) }
}

/// Runs a bench in another process, which leaves its result in `file`.
fn measure(bench: &str, args: &Args, file: &Path) -> Result<Outcome, BenchError> {
    let Args { options, durability, recorded, .. } = args;
    if bench == "cluster" {
        return drill::run(options);
    }
    let mut command = this()?;
    command.arg(bench).args(options.quick.then_some("--quick")).arg("--outcome").arg(file);
    if bench == "engine" && !recorded.is_empty() {
        command.arg("--recorded").args(recorded);
    }
    if WITH_NODES.contains(&bench) {
        command.arg(format!("--durability={durability}"));
    }
    let status = command.stdin(Stdio::null()).status().map_err(BenchError::file(bench))?;
    if !status.success() {
        return Err(BenchError::Program { program: bench.to_owned(), said: status.to_string() });
    }
    Outcome::read(file)
}

/// Why a bench cannot run on this machine; none if it can.
fn lacks(bench: &str) -> Option<String> {
    let missing = match bench {
        "api" => return crate::api::lacks(),
        "headline" if !cfg!(feature = "dpdk") => return Some("this build has no DPDK".to_owned()),
        "headline" => beside("rialto-venue").err(),
        "load" => has_venue("rialto-api").and(has_venue(crate::fix::GATEWAY)).err(),
        "fix" => has_venue(crate::fix::GATEWAY).err(),
        "report" => beside(report::PROGRAM).err(),
        "cluster" => beside(drill::PROGRAM).err(),
        _ => None,
    };
    missing.map(|error| error.to_string())
}

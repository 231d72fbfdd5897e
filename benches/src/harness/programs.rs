//! The programs that a bench starts: this one again, and those beside it, which are of the same
//! build.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, io};

use rialto::cli::logging::pass_on;
use rialto::config::venue::Program;
pub(crate) use rialto_harness::{SMALL_MARKET, VenuePlan};
use rialto_lab::LabError;
use rialto_local::scratch::{Scratch, temp_dir_on_disk};
use serde::de::DeserializeOwned;

use super::durability::Durability;
use crate::error::BenchError;

/// The name of this program.
pub(crate) const THIS: &str = "rialto-bench";

/// This program.
pub(crate) fn this() -> Result<Command, BenchError> {
    Ok(logging_alike(Command::new(exe()?)))
}

/// Another program of Rialto, which `package` builds.
pub(crate) fn beside(package: &'static str) -> Result<Command, BenchError> {
    let path = exe()?.with_file_name(package);
    if path.exists() { Ok(logging_alike(Command::new(path))) } else { Err(missing(path, package)) }
}

/// Checks that the programs of a venue with this companion are built.
pub(crate) fn has_venue(companion: &'static str) -> Result<(), BenchError> {
    beside(companion).and(beside("rialto-venue")).map(drop)
}

/// The plan of a venue with one companion, and its directory, which must outlive the venue. The
/// market is `hwconfig/market-small.toml` with more cash, followed by `ports`.
pub(crate) fn small_venue(
    program: Program,
    ports: &str,
    durability: Durability,
) -> io::Result<(Scratch, VenuePlan)> {
    let folder = super::scratch(temp_dir_on_disk(), program.name());
    let folder = folder.map_err(|error| io::Error::other(error.to_string()))?;
    let rialto = env::current_exe()?.with_file_name("rialto");
    let plan = VenuePlan::of_bench(rialto, folder.path().into()).only(&[program]);
    let plan = plan.settings(&durability.setting());
    Ok((folder, plan.market(SMALL_MARKET.replace("\"1000000.00\"", "\"900000000.00\"") + ports)))
}

/// A program whose log has the form of this one's.
fn logging_alike(mut command: Command) -> Command {
    pass_on(&mut command);
    command
}

fn missing(path: PathBuf, package: &'static str) -> BenchError {
    LabError::NoProgram { path, package }.into()
}

/// The file of this program.
pub(crate) fn exe() -> Result<PathBuf, BenchError> {
    env::current_exe().map_err(BenchError::file("/proc/self/exe"))
}

/// Reads the line of JSON with which another process of the bench reports.
pub(crate) fn result<T: DeserializeOwned>(line: String) -> Result<T, BenchError> {
    serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
}

/// Runs a program that reports its progress on standard error, and returns the JSON object in the
/// last line of its output.
pub(crate) fn last_json(command: &mut Command) -> Result<serde_json::Value, BenchError> {
    let text = said(command.stderr(Stdio::inherit()))?;
    result(text.lines().last().unwrap_or_default().to_owned())
}

/// Runs a program to its successful end, and returns what it wrote to its standard output.
pub(crate) fn said(command: &mut Command) -> Result<String, BenchError> {
    let program = format!("{command:?}");
    let failed = |said| BenchError::Program { program, said };
    let output = match command.output() {
        Ok(output) => output,
        Err(error) => return Err(failed(error.to_string())),
    };
    if !output.status.success() {
        let status = output.status;
        let said = String::from_utf8_lossy(&output.stderr);
        let said = said.trim_end();
        let colon = if said.is_empty() { "" } else { ": " };
        return Err(failed(format!("{status}{colon}{said}")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

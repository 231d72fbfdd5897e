//! The programs that a bench starts: this one again, and those beside it, which are of the same
//! build.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rialto::cli::CliError;
use rialto::cli::logging::pass_on;
use rialto_lab::network::{self, Children, ProcessId, Said};
use serde::de::DeserializeOwned;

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

/// This program in the brokers' namespace of a lab, which reaches the node only over the network.
pub(crate) fn this_beyond_the_wire() -> Result<Command, BenchError> {
    let command = network::neighbour_beyond_the_wire(THIS)?;
    command.map_or_else(|| Err(missing(exe()?, THIS)), |command| Ok(logging_alike(command)))
}

/// A program that gets SIGTERM when this process ends, however it ends. Outside a lab nothing else
/// would stop a node that spins.
pub(crate) fn tied(program: &Path) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "TERM"]).arg(program);
    command
}

/// A program whose log has the form of this one's.
fn logging_alike(mut command: Command) -> Command {
    pass_on(&mut command);
    command
}

fn missing(path: PathBuf, package: &'static str) -> BenchError {
    Box::new(CliError::NoProgram { path, package }).into()
}

/// The file of this program.
pub(crate) fn exe() -> Result<PathBuf, BenchError> {
    env::current_exe().map_err(BenchError::file("/proc/self/exe"))
}

/// Waits for the successful end of a process, and returns its last line of output.
pub(crate) fn last_line(
    children: &mut Children,
    id: ProcessId,
    limit: Duration,
) -> Result<String, BenchError> {
    let mut last = String::new();
    loop {
        match children.next_said(limit) {
            None => return Err(children.slow(id, "end", limit).into()),
            Some((said, Said::Line(line))) if said == id => last = line,
            Some((said, Said::End)) if said == id => break,
            Some((other, Said::End)) => return Err(children.ended(other).into()),
            Some(_) => {}
        }
    }
    children.join(id, limit)?;
    Ok(last)
}

/// Reads the line of JSON with which another process of the bench reports.
pub(crate) fn result<T: DeserializeOwned>(line: String) -> Result<T, BenchError> {
    serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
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
        let (status, said) = (output.status, String::from_utf8_lossy(&output.stderr));
        let said = said.trim_end();
        let colon = if said.is_empty() { "" } else { ": " };
        return Err(failed(format!("{status}{colon}{said}")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

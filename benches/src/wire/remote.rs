//! Runs the brokers of a bench on another host, through a command such as `ssh`.
//!
//! The job travels as a line of JSON on standard input, so no shell on the way sees an argument or
//! a secret, and nothing listens on the network. The end of standard input ends the job.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use rialto::cli::bench::BUILD;
use rialto::sys::process::terminate;
use rialto_local::children::{Children, ProcessId};
use rialto_local::program;
use serde::{Deserialize, Serialize};

use crate::error::BenchError;
use crate::harness::programs::{exe, result, tied};
use crate::harness::scratch;

/// The words of a command that runs `rialto` on another host.
#[derive(Clone, Debug)]
pub(super) struct Remote(Vec<String>);

/// A job that the other host runs.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Job {
    /// `rialto` with these arguments.
    Rialto { arguments: Vec<String> },
    /// This program with these arguments.
    Bench { arguments: Vec<String> },
    /// As `Bench`, with `--secrets` and a file of this text.
    Client { arguments: Vec<String>, secrets: String },
}

/// Interval between two checks whether the job has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const SIGTERM: i32 = 15;

impl Remote {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let words: Vec<_> = text.split_whitespace().map(str::to_owned).collect();
        let remote = (!words.is_empty()).then_some(Self(words));
        remote.ok_or_else(|| "a command, as in 'ssh broker rialto'".to_owned())
    }

    /// Starts a job, whose output is that of the new process.
    pub(super) fn start(
        &self,
        children: &mut Children,
        name: &str,
        job: &Job,
    ) -> Result<ProcessId, BenchError> {
        let mut command = Command::new(&self.0[0]);
        command.args(&self.0[1..]).args(["bench", "remote"]);
        let id = children.start(&format!("remote-{name}"), command)?;
        let job = serde_json::to_string(job).expect("texts are JSON");
        children.tell(id, &format!("{BUILD}\n{job}"))?;
        Ok(id)
    }
}

/// The other host's side: runs the job on standard input.
pub(crate) fn serve() -> Result<(), BenchError> {
    let line = || io::stdin().lines().next().transpose().map_err(BenchError::file("/dev/stdin"));
    let build = line()?.unwrap_or_default();
    if build != BUILD {
        return Err(BenchError::Hosts(format!(
            "this host has the build \"{BUILD}\" of Rialto, and the node's host \"{build}\": \
             install the same on both"
        )));
    }
    let files = scratch(rialto_local::scratch::temp_dir_on_disk(), "remote")?;
    let job = result(line()?.unwrap_or_default())?;
    let program = if let Job::Rialto { .. } = job { program::rialto_path()? } else { exe()? };
    let mut command = tied(&program);
    match job {
        Job::Rialto { arguments } | Job::Bench { arguments } => command.args(arguments),
        Job::Client { arguments, secrets } => {
            let path = files.path().join("secrets");
            let file = File::options().write(true).create_new(true).mode(0o600).open(&path);
            let written = file.and_then(|mut file| file.write_all(secrets.as_bytes()));
            written.map_err(BenchError::file(&path))?;
            command.args(arguments).arg("--secrets").arg(path)
        }
    };
    supervise(command.stdin(Stdio::piped()))
        .map_err(BenchError::file("setpriv"))?
        .map_or(Ok(()), |status| {
            Err(BenchError::Program { program: program.display().to_string(), said: status })
        })
}

/// Runs a program until it or standard input ends. Returns its status if it failed.
fn supervise(command: &mut Command) -> io::Result<Option<String>> {
    let mut child = command.spawn()?;
    let input = thread::spawn(|| io::copy(&mut io::stdin(), &mut io::sink()));
    while child.try_wait()?.is_none() && !input.is_finished() {
        thread::sleep(POLL_INTERVAL);
    }
    terminate(&mut child)?;
    let status = child.wait()?;
    let is_as_asked = status.success() || input.is_finished() && status.signal() == Some(SIGTERM);
    Ok((!is_as_asked).then(|| status.to_string()))
}

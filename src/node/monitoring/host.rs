//! The checks of the host at the node's start. The program `rialto-hw` makes them in a process of
//! its own; this module reads its results, logs what fails, and publishes the totals.
//!
//! The checks never delay the stages: a thread of low priority waits for the process.

use std::fmt::{self, Display, Formatter};
use std::io::{self, Read as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use rialto_runtime::counters::{CounterFile, CounterSet as _, counter_set};
use rialto_runtime::sys::process::give_way;
use serde::Deserialize;
use tracing::{info, warn};

/// How long the checks may take. They usually take a tenth of a second, but longer during a boot.
const TIME_MAX: Duration = Duration::from_mins(1);
/// How long to wait for a process that was killed. One that hangs in the kernel stays.
const END_MAX: Duration = Duration::from_secs(1);
const SIGINT: i32 = 2;

/// The checks of the host: a running process, or its results.
#[derive(Debug)]
pub struct HostChecks(State);

#[derive(Debug)]
enum State {
    Running(Child),
    Done(Vec<HostCheck>),
}

/// The result of a check.
#[derive(Clone, Debug, Deserialize)]
pub struct HostCheck {
    id: String,
    status: Status,
    current: Option<String>,
    wanted: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Pass,
    Skip,
    Info,
    Warn,
    Fail,
}

impl Display for HostCheck {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { id, current, wanted, .. } = self;
        write!(f, "{id}: {}, wanted: {wanted}", current.as_deref().unwrap_or_default())
    }
}

/// The output of `rialto-hw check --format json`, as far as it matters here.
#[derive(Debug, Deserialize)]
struct Report {
    checks: Vec<HostCheck>,
}

counter_set! {
    /// Totals of the checks. All are 0 until the results are there.
    pub(crate) struct HostCounters {
        /// Checks that fail: the host is unfit for trading.
        failed,
        /// Checks that warn: latency suffers.
        warned,
        /// Checks without a finding.
        passed,
        /// Checks that do not apply, or that could not read the host.
        skipped,
    }
}

impl HostChecks {
    /// Starts `command`, which must print the report of `rialto-hw check --format json`. Must be
    /// called before the node opens its network card: a child keeps files that C libraries open.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn start(mut command: Command) -> io::Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        // A child inherits the priority of the thread that starts it.
        let started = thread::spawn(move || {
            give_way()?;
            command.spawn()
        });
        let child = started.join().unwrap_or_else(|_| Err(io::Error::other("panic")))?;
        Ok(Self(State::Running(child)))
    }

    /// Waits for the results.
    ///
    /// # Errors
    /// There are none: the process failed, or took longer than 60 s.
    pub fn wait(self) -> io::Result<Self> {
        Ok(Self(State::Done(self.results()?)))
    }

    /// Checks that fail, with what they found. None as long as the process runs.
    pub fn failed(&self) -> impl Iterator<Item = &HostCheck> {
        let checks = match &self.0 {
            State::Running(_) => &[][..],
            State::Done(checks) => checks,
        };
        checks.iter().filter(|check| check.status == Status::Fail)
    }

    fn results(self) -> io::Result<Vec<HostCheck>> {
        let mut child = match self.0 {
            State::Running(child) => child,
            State::Done(checks) => return Ok(checks),
        };
        let mut output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let (give, got) = channel();
        thread::spawn(move || {
            let mut text = String::new();
            let read = output.read_to_string(&mut text);
            // Fails only if nobody waits any longer.
            let _ = give.send(read.map(|_| text));
        });
        let Ok(text) = got.recv_timeout(TIME_MAX) else {
            child.kill()?;
            if got.recv_timeout(END_MAX).is_ok() {
                child.wait()?;
            }
            return Err(io::Error::other(format!("no result within {} s", TIME_MAX.as_secs())));
        };
        let status = child.wait()?;
        if status.signal() == Some(SIGINT) {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let report: Report = serde_json::from_str(&text?)
            .map_err(|error| io::Error::other(format!("{status}, no report: {error}")))?;
        Ok(report.checks)
    }

    /// Logs and publishes the results as soon as they are there.
    pub(crate) fn publish(self, counters: &mut CounterFile) {
        let mut published = counters.block("host", HostCounters::NAMES);
        let work = move || match self.results() {
            Ok(checks) => {
                let counters = report(&checks);
                published.publish_now(&counters);
            }
            // Ctrl-C reaches the checks too, and the node is stopping.
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => warn!(%error, "the host was not checked"),
        };
        // Not joined: the node may stop before the results are there.
        if let Err(error) = thread::Builder::new().name("host-checks".to_owned()).spawn(work) {
            warn!(%error, "the host was not checked");
        }
    }
}

/// Logs the checks that fail, and counts all.
fn report(checks: &[HostCheck]) -> HostCounters {
    let count = |status| checks.iter().filter(|check| check.status == status).count() as u64;
    let loses_traffic = |it: &HostCheck| it.id == "host-network" && it.status == Status::Warn;
    for HostCheck { id, current, wanted, .. } in
        checks.iter().filter(|check| check.status == Status::Fail || loses_traffic(check))
    {
        let found = current.as_deref().unwrap_or_default();
        warn!(check = id, found, wanted, "the host is unfit for trading: see rialto hw explain");
    }
    let counters = HostCounters {
        failed: count(Status::Fail),
        warned: count(Status::Warn),
        passed: count(Status::Pass) + count(Status::Info),
        skipped: count(Status::Skip),
    };
    let HostCounters { failed, warned, passed, skipped } = counters;
    info!(failed, warned, passed, skipped, "host checked; details: rialto hw check --config FILE");
    counters
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Printed by the program `rialto-hw`, whose tests compare its output with this file.
    const PRINTED: &str =
        include_str!("../../services/hw/tests/fixtures/expected/as-configured.json");

    fn results(script: &str) -> io::Result<Vec<HostCheck>> {
        let mut command = Command::new("sh");
        command.args(["-c", script, "sh", PRINTED]);
        HostChecks::start(command)?.results()
    }

    #[test]
    fn the_results_of_rialto_hw_are_counted() {
        let checks = results("printf %s \"$1\"; exit 2").unwrap();
        let counters = HostCounters { failed: 0, warned: 1, passed: 1, skipped: 2 };
        assert_eq!(report(&checks), counters);
    }

    #[test]
    fn output_that_is_no_report_is_an_error() {
        let error = results("echo 'rialto hw: no such file'; exit 3").unwrap_err().to_string();
        assert!(error.starts_with("exit status: 3, no report: "), "{error}");
    }
}

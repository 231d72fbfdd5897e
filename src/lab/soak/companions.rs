//! The programs beside the nodes: a web server with its visitors, and a reporter with its database.

use std::env;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rialto_admin::CliError;
use rialto_control_plane::programs::{API, REPORTER};
use serde_json::Value;

use crate::network::cluster::SOON;
use crate::network::nodes::INSIDE;
use crate::network::site::{ORDER_ENTRY, Site};
use crate::network::{Children, LabError, ProcessId, site};

/// Where the web server listens.
const ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(INSIDE), 8_080);
/// What the reader asks for, each in turn.
const PATHS: [&str; 4] = [
    "/v1/marketdata/orderBook/L2?symbol=ACME",
    "/v1/marketdata/trades?symbol=ACME",
    "/v1/marketdata/ticker?symbol=ACME",
    "/v1/status",
];
/// Pause between two requests.
const PAUSE: Duration = Duration::from_millis(50);
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Time for the visitors to compare what they were told with what the server says.
const VISITORS_MAX: Duration = Duration::from_mins(10);
/// The visitors' orders are below the price at which the brokers trade.
const VISITORS_PRICE: &str = "24.00";
/// Time for the reporter to store what is left, and to compare all of it.
const REPORT_MAX: Duration = Duration::from_mins(30);

/// The running programs.
pub(super) struct Companions {
    pub(super) children: Children,
    dir: PathBuf,
    /// The configuration of the node whose market the web server shows.
    config: PathBuf,
    /// The logs that the reporter reads.
    logs: PathBuf,
    /// The number of the broker through whose port the web server trades.
    broker: u32,
    pub(super) api: ProcessId,
    /// Those who watch and trade through the web server.
    visitors: ProcessId,
    pub(super) reporter: ProcessId,
    /// Number of starts, for the names of output files.
    starts: u32,
}

/// The answers that a reader got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Reads {
    pub(super) answered: u64,
    /// Answers with another status than 200.
    pub(super) refused: u64,
    /// Requests without an answer; there are some while the server is started again.
    pub(super) unanswered: u64,
    /// The longest time without an answer.
    pub(super) outage: Duration,
}

/// A program in the directory of this one.
fn program(name: &'static str) -> Result<PathBuf, CliError> {
    let path = env::current_exe()?.with_file_name(name);
    if path.exists() { Ok(path) } else { Err(CliError::NoProgram { path, package: name }) }
}

/// Checks that the programs are there.
pub(super) fn check() -> Result<(), CliError> {
    program(API).and(program(REPORTER)).map(drop)
}

impl Companions {
    /// Starts the programs: the web server reads the logs of `shown` and trades as `broker`, and
    /// the reporter reads the logs of `source`.
    pub(super) fn start(
        dir: &Path,
        (shown, source): (&Site, &Site),
        broker: u32,
    ) -> Result<Self, CliError> {
        let mut children = Children::new(dir);
        let (config, logs) = (shown.config(), source.logs().to_owned());
        let key = make_key(dir, broker)?;
        let api = start_api(&mut children, dir, (&config, broker), 0)?;
        let reporter = start_reporter(&mut children, dir, &logs, 0)?;
        let mut visit = Command::new(program(API)?);
        visit.args(["visit", "--connect", &ADDRESS.to_string(), "--symbol", "ACME"]);
        visit.args(["--price", VISITORS_PRICE]);
        let visitors = children.start("visitors", visit)?;
        children.tell(visitors, &key)?;
        children.await_line(visitors, "ready", SOON)?;
        let dir = dir.to_owned();
        Ok(Self { children, dir, config, logs, broker, api, visitors, reporter, starts: 0 })
    }

    /// Kills the web server and starts it again.
    pub(super) fn restart_api(&mut self) -> Result<(), CliError> {
        self.children.kill(self.api)?;
        self.starts += 1;
        self.forget_ends();
        let site = (&*self.config, self.broker);
        self.api = start_api(&mut self.children, &self.dir, site, self.starts)?;
        Ok(())
    }

    /// Kills the reporter and starts it again.
    pub(super) fn restart_reporter(&mut self) -> Result<(), CliError> {
        self.children.kill(self.reporter)?;
        self.starts += 1;
        self.forget_ends();
        self.reporter = start_reporter(&mut self.children, &self.dir, &self.logs, self.starts)?;
        Ok(())
    }

    /// Checks that none of the programs has ended by itself.
    pub(super) fn must_run(&mut self) -> Result<(), LabError> {
        for process in [self.api, self.reporter, self.visitors] {
            must_run(&mut self.children, process)?;
        }
        Ok(())
    }

    /// Ends the visits, and returns what the visitors have found. The market must be at rest.
    pub(super) fn visitors(&mut self) -> Result<Value, CliError> {
        self.children.close_input(self.visitors);
        let line = self.children.await_line(self.visitors, "{", VISITORS_MAX)?;
        self.children.join(self.visitors, SOON)?;
        Ok(serde_json::from_str(&line).map_err(io::Error::from)?)
    }

    /// Drops the messages about the expected ends of processes.
    fn forget_ends(&self) {
        while self.children.next_said(Duration::from_millis(100)).is_some() {}
    }

    /// Stops both programs, has the last events stored, and compares the database with the logs and
    /// the engine. Returns whether they agree. The day must have ended.
    pub(super) fn reconcile(&mut self) -> Result<bool, CliError> {
        self.children.terminate(self.api)?;
        self.children.join(self.api, SOON)?;
        // It may end at any moment, also by the signal.
        self.children.terminate(self.reporter)?;
        self.children.status_within(self.reporter, SOON)?;
        let mut last = reporter(&self.dir, "run", &self.logs)?;
        last.arg("--once");
        let last = self.children.start("reporter-last", last)?;
        self.children.join(last, REPORT_MAX)?;
        let compare = reporter(&self.dir, "reconcile", &self.logs)?;
        let compare = self.children.start("reconcile", compare)?;
        let status = self.children.status_within(compare, REPORT_MAX)?;
        Ok(status.is_some_and(|status| status.success()))
    }
}

/// Fails if a process has ended by itself.
pub(super) fn must_run(children: &mut Children, process: ProcessId) -> Result<(), LabError> {
    match children.status_within(process, Duration::ZERO)? {
        Some(_) => Err(children.ended(process)),
        None => Ok(()),
    }
}

/// Makes a key for the broker's account, and returns its id and its secret.
fn make_key(dir: &Path, broker: u32) -> Result<String, CliError> {
    let mut command = Command::new(program(API)?);
    command.args(["key", "--scope", "trade", "--account", &site::account(broker).to_string()]);
    let output = command.arg("--keys").arg(keys(dir)).output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let words: Vec<_> = text.split_whitespace().collect();
    match words[..] {
        ["id", id, "secret", secret] => Ok(format!("{id} {secret}")),
        _ => Err(io::Error::other(String::from_utf8_lossy(&output.stderr).into_owned()).into()),
    }
}

fn keys(dir: &Path) -> PathBuf {
    dir.join("keys.toml")
}

fn start_api(
    children: &mut Children,
    dir: &Path,
    (config, broker): (&Path, u32),
    time: u32,
) -> Result<ProcessId, CliError> {
    let mut command = Command::new(program(API)?);
    command.args(["serve", "--rate", "0", "--listen", &ADDRESS.to_string(), "--config"]);
    command.arg(config).arg("--state").arg(dir.join("api"));
    command.args(["--connect", &ORDER_ENTRY.to_string(), "--user", &site::port(broker)]);
    command.arg("--secrets").arg(site::secrets(dir)).arg("--keys").arg(keys(dir));
    let process = children.start(&format!("api-{time}"), command)?;
    children.await_line(process, "ready", SOON)?;
    Ok(process)
}

fn start_reporter(
    children: &mut Children,
    dir: &Path,
    logs: &Path,
    time: u32,
) -> Result<ProcessId, LabError> {
    let command = reporter(dir, "run", logs).map_err(|error| LabError::Start {
        name: REPORTER.to_owned(),
        source: io::Error::other(error),
    })?;
    children.start(&format!("reporter-{time}"), command)
}

fn reporter(dir: &Path, subcommand: &str, logs: &Path) -> Result<Command, CliError> {
    let mut command = Command::new(program(REPORTER)?);
    command.arg(subcommand).arg("--logs").arg(logs);
    command.arg("--database").arg(dir.join("report.db"));
    Ok(command)
}

/// Reads from the web server until `stop` is set.
pub(super) fn read_on(stop: Arc<AtomicBool>) -> JoinHandle<Reads> {
    thread::spawn(move || {
        let (mut reads, mut answered_at) = (Reads::default(), Instant::now());
        for path in PATHS.into_iter().cycle() {
            if stop.load(Ordering::Relaxed) {
                break;
            }
            match status_of(path) {
                Ok(true) => {
                    reads.answered += 1;
                    answered_at = Instant::now();
                }
                Ok(false) => reads.refused += 1,
                Err(_) => reads.unanswered += 1,
            }
            reads.outage = reads.outage.max(answered_at.elapsed());
            thread::sleep(PAUSE);
        }
        reads
    })
}

/// Whether the server answers a request with the status 200.
fn status_of(path: &str) -> io::Result<bool> {
    let mut stream = TcpStream::connect_timeout(&ADDRESS, ANSWER_MAX)?;
    stream.set_read_timeout(Some(ANSWER_MAX))?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {ADDRESS}\r\nConnection: close\r\n\r\n")?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    if answer.is_empty() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(answer.starts_with(b"HTTP/1.1 200 "))
}

//! A process that says when it is ready.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;

/// A process, which is killed when this is dropped.
#[derive(Debug)]
pub struct Running {
    process: Child,
    program: String,
    log: PathBuf,
    /// What follows the word `ready` in the line that has it.
    ready: String,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Running {
    /// Starts a program, and waits until it is ready. It logs to the end of the file `log`.
    ///
    /// # Errors
    /// It cannot be started, or ended before it was ready; then the error has its log.
    pub fn start(command: &mut Command, log: &Path) -> io::Result<Self> {
        let mut running = Self::spawn(command, log)?;
        running.await_ready()?;
        Ok(running)
    }

    /// Starts a program, and does not wait.
    ///
    /// # Errors
    /// It cannot be started.
    pub fn spawn(command: &mut Command, log: &Path) -> io::Result<Self> {
        let program = command.get_program().display().to_string();
        let errors = File::options().create(true).append(true).open(log)?;
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(errors);
        let process = command.spawn().map_err(|error| {
            let why = format!("{program} cannot be run: {error}; build it, too");
            io::Error::new(error.kind(), why)
        })?;
        Ok(Self { process, program, log: log.to_owned(), ready: String::new() })
    }

    /// Waits until the program says that it is ready.
    ///
    /// # Errors
    /// It ended before; the error has its log.
    pub fn await_ready(&mut self) -> io::Result<()> {
        let Some(output) = self.process.stdout.take() else { return Ok(()) };
        let mut lines = BufReader::new(output).lines().map_while(Result::ok);
        // What runs tests may have begun the line.
        let ready = lines.find_map(|line| Some(line.split_once("ready")?.1.trim().to_owned()));
        // Nobody reads the rest, but the program can write it.
        thread::spawn(move || lines.for_each(drop));
        self.ready = ready.ok_or_else(|| {
            let log = fs::read_to_string(&self.log).unwrap_or_default();
            io::Error::other(format!("{} ended before it was ready:\n{log}", self.program))
        })?;
        Ok(())
    }

    /// What the program said when it was ready, such as where it listens.
    #[must_use]
    pub fn ready(&self) -> &str {
        &self.ready
    }

    /// The address in what it said.
    ///
    /// # Errors
    /// There is none.
    pub fn address(&self) -> io::Result<SocketAddr> {
        let address = self.ready.split('/').nth(2).and_then(|address| address.parse().ok());
        address.ok_or_else(|| {
            io::Error::other(format!("{}: no address: {}", self.program, self.ready))
        })
    }

    /// The id of the process.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Kills the process.
    pub fn kill(&mut self) {
        // Both fail only if it has ended.
        let _ended = self.process.kill();
        let _ended = self.process.wait();
    }

    /// Its memory, in bytes.
    ///
    /// # Errors
    /// It has ended.
    pub fn memory(&self) -> io::Result<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
        kib.map(|kib| kib * 1_024).ok_or_else(|| io::Error::other("the program has ended"))
    }
}

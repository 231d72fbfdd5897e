//! A running process with its output and its log.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use crate::deadlines::with_deadlines;
use crate::{SOON, signal, wait_for};

/// A process, which is killed when this is dropped. A failing test then prints its log.
#[derive(Debug)]
pub struct Running {
    process: Child,
    program: String,
    log: PathBuf,
    /// Lines of the standard output. The lock lets the threads of a test share the process.
    lines: Mutex<Receiver<String>>,
    /// The rest of the line that has the word `ready`.
    ready: Option<String>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill();
        if thread::panicking() {
            eprintln!("{}:\n{}", self.log.display(), self.log_text());
        }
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
        with_deadlines(command).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(errors);
        let mut process = command.spawn().map_err(|error| {
            let why = format!("{program} cannot be run: {error}; build it, too");
            io::Error::new(error.kind(), why)
        })?;
        let output = BufReader::new(process.stdout.take().unwrap());
        let (sender, lines) = channel();
        thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)).ok()
        });
        Ok(Self { process, program, log: log.to_owned(), lines: Mutex::new(lines), ready: None })
    }

    /// Waits until the program says that it is ready.
    ///
    /// # Errors
    /// It ended before; the error has its log.
    pub fn await_ready(&mut self) -> io::Result<()> {
        while self.ready.is_none() {
            let line = self.next_line(SOON).map_err(|error| {
                let why = match error {
                    RecvTimeoutError::Timeout => "does not become ready",
                    RecvTimeoutError::Disconnected => "ended before it was ready",
                };
                io::Error::other(format!("{} {why}:\n{}", self.program, self.log_text()))
            })?;
            // The test runner may have begun the line.
            self.ready = line.split_once("ready").map(|(_, rest)| rest.trim().to_owned());
        }
        Ok(())
    }

    pub(crate) fn next_line(&self, limit: Duration) -> Result<String, RecvTimeoutError> {
        self.lines.lock().unwrap().recv_timeout(limit)
    }

    /// Reads the output up to a line that contains `words`, and returns that line.
    #[track_caller]
    pub fn await_line(&self, words: &str) -> String {
        let deadline = Instant::now() + SOON;
        loop {
            match self.next_line(deadline.saturating_duration_since(Instant::now())) {
                Ok(line) if line.contains(words) => return line,
                Ok(_) => {}
                Err(error) => panic!("{} prints no {words:?}: {error}", self.program),
            }
        }
    }

    /// The error output so far, including that of earlier processes with the same log.
    pub fn log_text(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Sends SIGSTOP, and waits until every thread has stopped.
    pub fn suspend(&self) {
        crate::process::suspend(self.id());
    }

    /// The exit status, if the process has ended.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.process.try_wait().unwrap()
    }

    /// Waits until the process ends by itself.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        wait_for("the process ends", || self.status())
    }

    /// Sends SIGTERM, and waits until the process has ended with success.
    #[track_caller]
    pub fn stop(&mut self) {
        signal(self.id(), "TERM");
        let status = self.wait();
        assert!(status.success(), "{}: {status}", self.program);
    }

    /// The text that the program printed when it was ready, such as where it listens.
    #[must_use]
    pub fn ready(&self) -> &str {
        self.ready.as_deref().unwrap_or_default()
    }

    /// The address in what it said.
    ///
    /// # Errors
    /// There is none.
    pub fn address(&self) -> io::Result<SocketAddr> {
        let address = self.ready().split('/').nth(2).and_then(|address| address.parse().ok());
        address.ok_or_else(|| {
            io::Error::other(format!("{}: no address: {}", self.program, self.ready()))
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
}

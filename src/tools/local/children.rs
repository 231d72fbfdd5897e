//! The child processes of a command. Each has its own log file; the lines of all standard outputs
//! arrive in one queue. A process is killed when it is dropped.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use rialto_runtime::sys::process;

/// A process, numbered in the order of starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessId(usize);

/// A message from a process's standard output.
#[derive(Debug)]
pub enum Said {
    /// A line.
    Line(String),
    /// The process closed its standard output: it has ended, or is about to.
    End,
}

/// All processes that a command has started.
#[derive(Debug)]
pub struct Children {
    logs: PathBuf,
    processes: Vec<Process>,
    said: Receiver<(ProcessId, Said)>,
    say: Sender<(ProcessId, Said)>,
}

#[derive(Debug)]
struct Process {
    name: String,
    log: PathBuf,
    child: Child,
    input: Option<ChildStdin>,
}

/// Interval between two checks whether a process has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const TAIL_LINES: usize = 15;

impl Children {
    /// Log files are created in the directory `logs`.
    pub fn new(logs: &Path) -> Self {
        let (say, said) = channel();
        Self { logs: logs.to_owned(), processes: Vec::new(), said, say }
    }

    /// Starts a process in a process group of its own, so that an interrupt from the keyboard
    /// reaches only this program.
    pub fn start(&mut self, name: &str, mut command: Command) -> Result<ProcessId, ProcessError> {
        let log = self.logs.join(format!("{name}.log"));
        let failed = |source: io::Error| ProcessError::Start { name: name.to_owned(), source };
        let file = File::create(&log).map_err(failed)?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(file).process_group(0);
        let mut child = command.spawn().map_err(failed)?;
        let id = ProcessId(self.processes.len());
        let output = child.stdout.take().expect("the output is piped");
        let say = self.say.clone();
        thread::spawn(move || {
            // Sending fails only if the receiver was dropped, when all processes are being ended.
            for line in BufReader::new(output).split(b'\n').map_while(Result::ok) {
                let line = String::from_utf8_lossy(&line).into_owned();
                let _nobody_listens = say.send((id, Said::Line(line)));
            }
            let _nobody_listens = say.send((id, Said::End));
        });
        let input = child.stdin.take();
        self.processes.push(Process { name: name.to_owned(), log, child, input });
        Ok(id)
    }

    /// The next message from any process; `None` if there is none within `limit`.
    pub fn next_said(&self, limit: Duration) -> Option<(ProcessId, Said)> {
        self.said.recv_timeout(limit).ok()
    }

    /// Waits for the line with which a process reports that it is ready, and returns it. Drops all
    /// other lines; fails if any process ends.
    pub fn await_line(
        &mut self,
        awaited: ProcessId,
        start: &str,
        limit: Duration,
    ) -> Result<String, ProcessError> {
        self.await_last_line(vec![awaited], start, limit)
    }

    /// As [`await_line`](Self::await_line), for several processes.
    pub fn await_lines(
        &mut self,
        awaited: Vec<ProcessId>,
        start: &str,
        limit: Duration,
    ) -> Result<(), ProcessError> {
        self.await_last_line(awaited, start, limit).map(drop)
    }

    fn await_last_line(
        &mut self,
        mut awaited: Vec<ProcessId>,
        start: &str,
        limit: Duration,
    ) -> Result<String, ProcessError> {
        let mut last = String::new();
        let deadline = Instant::now() + limit;
        while let Some(&next) = awaited.first() {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.next_said(left) {
                None => return Err(self.slow(next, "become ready", limit)),
                Some((id, Said::End)) => return Err(self.ended(id)),
                Some((id, Said::Line(line))) if line.starts_with(start) => {
                    awaited.retain(|other| *other != id);
                    last = line;
                }
                Some(_) => {}
            }
        }
        Ok(last)
    }

    /// Writes a line to the standard input of a process.
    pub fn tell(&mut self, id: ProcessId, line: &str) -> Result<(), ProcessError> {
        let process = &mut self.processes[id.0];
        let written = match &mut process.input {
            Some(input) => writeln!(input, "{line}"),
            None => Ok(()),
        };
        written.map_err(|_| self.ended(id))
    }

    /// Closes the standard input of a process, which some programs take as a request to stop.
    pub fn close_input(&mut self, id: ProcessId) {
        self.processes[id.0].input = None;
    }

    /// The operating system's number of a process.
    pub fn pid(&self, id: ProcessId) -> u32 {
        self.processes[id.0].child.id()
    }

    /// Asks a process to stop, by SIGTERM.
    pub fn terminate(&mut self, id: ProcessId) -> Result<(), ProcessError> {
        let process = &mut self.processes[id.0];
        let name = process.name.clone();
        process::terminate(&mut process.child)
            .map_err(|source| ProcessError::Start { name, source })
    }

    /// Pauses or resumes a process.
    pub fn pause(&mut self, id: ProcessId, stands: bool) -> Result<(), ProcessError> {
        let process = &mut self.processes[id.0];
        let signal = if stands { process::pause } else { process::resume };
        let name = process.name.clone();
        signal(&mut process.child).map_err(|source| ProcessError::Start { name, source })
    }

    /// Kills a process, as a failure of its machine would.
    pub fn kill(&mut self, id: ProcessId) -> Result<(), ProcessError> {
        let process = &mut self.processes[id.0];
        let name = process.name.clone();
        let killed = process.child.kill().and_then(|()| process.child.wait());
        killed.map(drop).map_err(|source| ProcessError::Start { name, source })
    }

    /// Waits until a process ends. A failure status is an error.
    pub fn join(&mut self, id: ProcessId, limit: Duration) -> Result<(), ProcessError> {
        match self.status_within(id, limit)? {
            Some(status) if status.success() => Ok(()),
            Some(_) => Err(self.ended(id)),
            None => Err(self.slow(id, "end", limit)),
        }
    }

    /// The exit status of a process, if it ends within `limit`.
    pub fn status_within(
        &mut self,
        id: ProcessId,
        limit: Duration,
    ) -> Result<Option<ExitStatus>, ProcessError> {
        let deadline = Instant::now() + limit;
        let process = &mut self.processes[id.0];
        loop {
            let status = process.child.try_wait();
            let status = status
                .map_err(|source| ProcessError::Start { name: process.name.clone(), source })?;
            if status.is_some() || Instant::now() >= deadline {
                return Ok(status);
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// The error for a process that ended unexpectedly or with a failure.
    pub fn ended(&mut self, id: ProcessId) -> ProcessError {
        let status = self.processes[id.0].child.wait();
        let process = &self.processes[id.0];
        ProcessError::Ended {
            name: process.name.clone(),
            status: status.map_or_else(|error| error.to_string(), |status| status.to_string()),
            log: process.log.clone(),
            tail: tail(&process.log),
        }
    }

    /// The error for a process that did not do `what` within `limit`.
    pub fn slow(&self, id: ProcessId, what: &'static str, limit: Duration) -> ProcessError {
        let process = &self.processes[id.0];
        ProcessError::Slow {
            name: process.name.clone(),
            what,
            seconds: limit.as_secs(),
            log: process.log.clone(),
            tail: tail(&process.log),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both calls fail only if the process has already ended.
        let _ended = self.child.kill();
        let _ended = self.child.wait();
    }
}

/// Why a process could not be started, or failed.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// A process could not be started.
    #[error("cannot start {name}: {source}")]
    Start {
        /// Name of the process.
        name: String,
        /// Error of the operating system.
        source: io::Error,
    },
    /// A process ended unexpectedly or with a failure.
    #[error("{name} ended with {status}; last lines of {log}:{tail}", log = .log.display())]
    Ended {
        /// Name of the process.
        name: String,
        /// Its exit status.
        status: String,
        /// Its log file.
        log: PathBuf,
        /// The last lines of the log file.
        tail: String,
    },
    /// A process did not do something in time.
    #[error(
        "{name} did not {what} within {seconds} s; last lines of {log}:{tail}", log = .log.display()
    )]
    Slow {
        /// Name of the process.
        name: String,
        /// The action that the process did not complete.
        what: &'static str,
        /// The time limit, in seconds.
        seconds: u64,
        /// Its log file.
        log: PathBuf,
        /// The last lines of the log file.
        tail: String,
    },
}

impl ProcessError {
    /// Returns a function for `map_err`, for a failed start of `name`.
    pub fn start(name: &str) -> impl FnOnce(io::Error) -> Self {
        let name = name.to_owned();
        move |source| Self::Start { name, source }
    }
}

/// Puts each line on a new line, indented, for use after a sentence.
pub fn indented(lines: &[&str]) -> String {
    lines.iter().flat_map(|line| ["\n    ", line]).collect()
}

/// The last lines of a log, indented.
pub fn tail(log: &Path) -> String {
    let text = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<_> = text.lines().collect();
    let last = &lines[lines.len().saturating_sub(TAIL_LINES)..];
    indented(last)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(20);

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn lines_reach_a_process_and_return() {
        let logs = tempfile::tempdir().unwrap();
        let mut children = Children::new(logs.path());
        let echo = children.start("echo", shell("read line; echo \"heard $line\"; cat")).unwrap();
        children.tell(echo, "go").unwrap();
        let Some((id, Said::Line(line))) = children.next_said(LIMIT) else { panic!("silence") };
        assert_eq!((id, line.as_str()), (echo, "heard go"));
        children.close_input(echo);
        assert_matches!(children.next_said(LIMIT), Some((_, Said::End)));
        children.join(echo, LIMIT).unwrap();
    }

    #[test]
    fn a_failure_names_the_process_and_ends_with_its_log() {
        let logs = tempfile::tempdir().unwrap();
        let mut children = Children::new(logs.path());
        let failing = children.start("node", shell("echo no memory >&2; exit 3")).unwrap();
        let error = children.join(failing, LIMIT).unwrap_err().to_string();
        assert!(error.starts_with("node ended with exit status: 3"), "{error}");
        assert!(error.ends_with("\n    no memory"), "{error}");
        let hanging = children.start("feed", shell("exec sleep 60")).unwrap();
        let error = children.join(hanging, Duration::ZERO).unwrap_err().to_string();
        assert!(error.starts_with("feed did not end within 0 s"), "{error}");
        children.terminate(hanging).unwrap();
        assert!(!children.status_within(hanging, LIMIT).unwrap().unwrap().success());
    }
}

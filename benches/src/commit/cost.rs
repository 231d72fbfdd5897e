//! The cost of orders for the processes of nodes: CPU time and system calls. On a host with too few
//! cores these figures are disturbed least.

use std::fs;
use std::io::ErrorKind::NotFound;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rialto_local::children::{Children, ProcessId};

use crate::error::BenchError;
use crate::harness::programs::said;

/// The CPU time of all threads of a process so far, in nanoseconds. The kernel's work for what a
/// process sends over a veth pair is part of it.
pub(crate) fn cpu_ns(process: u32) -> Result<u64, BenchError> {
    let threads = rialto_harness::process::of_threads(process, "schedstat");
    let times = threads.lines().filter_map(|line| line.split(' ').next()?.parse().ok());
    let missing = || BenchError::file(format!("/proc/{process}/schedstat"))(NotFound.into());
    times.reduce(u64::saturating_add).ok_or_else(missing)
}

/// The kernel's tracepoint at the start of every system call.
const EVENT: &str = "raw_syscalls:sys_enter";
const TIMEOUT: Duration = Duration::from_mins(1);

/// Why system calls cannot be counted on this host; none if they can.
pub(crate) fn lacks_counting() -> Option<String> {
    let tried = said(Command::new("perf").args(["stat", "--event", EVENT, "--", "true"]));
    tried.err().map(|_| {
        "counting them needs perf (Debian: linux-perf) and CAP_PERFMON, which root has outside a \
 container"
            .to_owned()
    })
}

/// Counts the system calls of processes with `perf stat`. That slows every call down, so nothing is
/// timed meanwhile.
pub(crate) struct Calls {
    children: Children,
    counters: Vec<(ProcessId, PathBuf)>,
}

impl Calls {
    /// Begins to count for all threads of each process. Files go to `dir`.
    pub(crate) fn count(processes: &[u32], dir: &Path) -> Result<Self, BenchError> {
        Self::attach("--pid", processes, dir)
    }

    /// Begins to count for one thread.
    pub(crate) fn of_thread(thread: u32, dir: &Path) -> Result<Self, BenchError> {
        Self::attach("--tid", &[thread], dir)
    }

    fn attach(option: &str, processes: &[u32], dir: &Path) -> Result<Self, BenchError> {
        let (mut children, mut counters) = (Children::new(dir), Vec::new());
        for process in processes {
            let file = dir.join(format!("calls-{process}"));
            let mut perf = Command::new("perf");
            perf.args(["stat", "--field-separator", ",", "--event", EVENT, "--output"]).arg(&file);
            // `perf` counts while its command runs.
            perf.args([option, &process.to_string(), "--", "sh", "-c", "echo counting; exec cat"]);
            let id = children.start(&format!("perf-{process}"), perf)?;
            children.await_line(id, "counting", TIMEOUT)?;
            counters.push((id, file));
        }
        Ok(Self { children, counters })
    }

    /// The calls of each process since then.
    pub(crate) fn finish(mut self) -> Result<Vec<u64>, BenchError> {
        for (id, _) in &self.counters {
            self.children.close_input(*id);
        }
        let counted = self.counters.iter().map(|(id, file)| {
            self.children.join(*id, TIMEOUT)?;
            let text = fs::read_to_string(file).map_err(BenchError::file(file))?;
            count_in(&text).ok_or(BenchError::Program { program: "perf".to_owned(), said: text })
        });
        counted.collect()
    }
}

/// The count in the output of `perf stat`.
fn count_in(text: &str) -> Option<u64> {
    text.lines().find(|line| line.contains(EVENT))?.split(',').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_that_was_not_counted_is_no_zero() {
        let output = |count| format!("# started on Monday\n\n{count},,{EVENT},2551,100.00,,\n");
        assert_eq!(count_in(&output("4711")), Some(4_711));
        assert_eq!(count_in(&output("<not counted>")), None);
    }
}

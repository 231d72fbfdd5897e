//! Counts the system calls of a thread.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rialto_local::children::Children;

use crate::harness::programs::said;
use crate::venue::{Failure, TIMEOUT};

/// The kernel's tracepoint at the start of every system call.
const EVENT: &str = "raw_syscalls:sys_enter";

/// Why system calls cannot be counted on this host; none if they can.
pub(super) fn lacks_counting() -> Option<String> {
    let tried = said(Command::new("perf").args(["stat", "--event", EVENT, "--", "true"]));
    tried.err().map(|_| {
        "counting them needs perf (Debian: linux-perf) and CAP_PERFMON, which root has outside a \
 container"
            .to_owned()
    })
}

/// Counts the calls of a thread for this long, with `perf stat` and its files in `folder`. That
/// slows every call down, so nothing is timed meanwhile.
pub(super) fn count(thread: u32, length: Duration, folder: &Path) -> Result<u64, Failure> {
    let file = folder.join("calls");
    let mut perf = Command::new("perf");
    perf.args(["stat", "--field-separator", ",", "--event", EVENT, "--output"]).arg(&file);
    // `perf` counts while its command runs.
    perf.args(["--tid", &thread.to_string(), "--", "sleep", &length.as_secs_f64().to_string()]);
    let mut children = Children::new(folder);
    let id = children.start("perf", perf)?;
    children.join(id, TIMEOUT)?;
    let text = fs::read_to_string(file)?;
    Ok(count_in(&text).ok_or(format!("perf has counted nothing: {text}"))?)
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

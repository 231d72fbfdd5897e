//! Reads `/proc`. A process is named by its id, `self` or `thread-self`. The files of one that has
//! ended read as empty.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::{fs, io};

/// The unit of times in `stat`.
const TICK_NS: u64 = 10_000_000;

/// A file of a process.
pub fn read(process: impl Display, file: &str) -> String {
    fs::read_to_string(format!("/proc/{process}/{file}")).unwrap_or_default()
}

/// A file of each thread, one after the other.
pub fn of_threads(process: impl Display, file: &str) -> String {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten();
    threads.flat_map(|thread| fs::read_to_string(thread?.path().join(file))).collect()
}

/// The number after `name` in a file such as `status` or `io`.
pub fn field(process: impl Display, file: &str, name: &str) -> Option<u64> {
    let text = read(process, file);
    text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
}

/// The sum of some fields of `stat`, numbered as in proc(5).
pub fn stat(process: impl Display, fields: &[usize]) -> u64 {
    let text = read(process, "stat");
    // The second field is the name, which may have spaces.
    let words = text.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.iter().filter_map(|field| words.clone().nth(field - 3)?.parse::<u64>().ok()).sum()
}

/// User and system time, in steps of 10 ms.
pub fn cpu_ns(process: u32) -> u64 {
    TICK_NS * stat(process, &[14, 15])
}

/// Resident memory, in bytes.
pub fn memory(process: impl Display) -> io::Result<u64> {
    let kib = field(process, "status", "VmRSS:");
    kib.map(|kib| kib * 1_024).ok_or_else(|| io::Error::other("the program has ended"))
}

/// Whether the process has a thread that is no zombie.
pub fn is_running(process: impl Display) -> bool {
    of_threads(process, "stat").lines().any(|stat| !stat.contains(") Z "))
}

/// Sends SIGSTOP, and waits until every thread has stopped: `kill` returns before that.
pub fn suspend(process: u32) {
    crate::signal(process, "STOP");
    crate::eventually("every thread stops", || {
        of_threads(process, "stat").lines().all(|stat| stat.contains(") T "))
    });
}

pub fn children(process: u32) -> Vec<u32> {
    of_threads(process, "children").split_whitespace().flat_map(str::parse).collect()
}

/// The companions of a venue's node by their names, and its engine `shadow`.
pub fn companions(node: u32) -> BTreeMap<String, u32> {
    let named = |id| {
        let line = read(id, "cmdline");
        let companion = line.rsplit_once("/companions/").and_then(|it| it.1.split('/').next());
        let name = companion.filter(|_| !line.contains("\0confined\0"));
        Some((name.or(line.contains("\0replay\0").then_some("shadow"))?.to_owned(), id))
    };
    children(node).into_iter().filter_map(named).collect()
}

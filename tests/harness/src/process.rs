//! The kernel's account of processes. One that has ended has no threads, children or figures.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use procfs::process::{FDTarget, MMPermissions, MMapPath, Process, Stat, Status, Task, VmFlags};
use rialto_protocol::types::Nanos;

/// A thread of a process.
#[derive(Clone, Debug)]
pub struct Thread {
    pub id: u32,
    pub name: String,
    /// As in proc(5): `R` runs, `D` waits for a disk, `T` is stopped, and `Z` has ended.
    pub state: char,
    pub cpu_ns: u64,
    /// Minor and major ones.
    pub page_faults: u64,
    /// The page faults that had to read from a disk.
    pub major_faults: u64,
    /// Voluntary context switches.
    pub sleeps: u64,
    /// Involuntary context switches.
    pub preemptions: u64,
}

impl Thread {
    fn read(task: &Task) -> Option<Self> {
        let stat = task.stat().ok()?;
        let status = task.status().ok()?;
        Some(Self {
            id: task.tid.cast_unsigned(),
            name: stat.comm,
            state: stat.state,
            cpu_ns: task.schedstat().map_or(0, |times| times.sum_exec_runtime),
            page_faults: stat.minflt + stat.majflt,
            major_faults: stat.majflt,
            sleeps: status.voluntary_ctxt_switches?,
            preemptions: status.nonvoluntary_ctxt_switches?,
        })
    }

    /// The function of the kernel in which it sleeps.
    pub fn wait_channel(&self) -> Option<String> {
        open(self.id)?.wchan().ok()
    }
}

fn open(process: u32) -> Option<Process> {
    Process::new(process.cast_signed()).ok()
}

fn tasks(process: u32) -> impl Iterator<Item = Task> {
    open(process).and_then(|process| process.tasks().ok()).into_iter().flatten().flatten()
}

pub fn threads(process: u32) -> impl Iterator<Item = Thread> {
    tasks(process).filter_map(|task| Thread::read(&task))
}

pub fn thread(process: u32, id: u32) -> Option<Thread> {
    Thread::read(&open(process)?.task_from_tid(id.cast_signed()).ok()?)
}

pub fn thread_named(process: u32, name: &str) -> Option<Thread> {
    threads(process).find(|thread| thread.name == name)
}

/// The calling thread.
pub fn own_thread() -> Thread {
    let id = rialto_runtime::sys::scheduling::thread_id();
    thread(std::process::id(), id).expect("/proc belongs to this namespace of processes")
}

pub fn stat(process: u32) -> Option<Stat> {
    open(process)?.stat().ok()
}

pub fn status(process: u32) -> Option<Status> {
    open(process)?.status().ok()
}

pub fn command_line(process: u32) -> Vec<String> {
    open(process).and_then(|process| process.cmdline().ok()).unwrap_or_default()
}

/// The CPU time of all threads, also of those that have ended, in steps of a clock tick.
pub fn cpu_ns(process: u32) -> u64 {
    let ticks = stat(process).map_or(0, |stat| stat.utime + stat.stime);
    ticks * (Nanos::SECOND.0 / procfs::ticks_per_second())
}

/// The exact CPU time of the threads that still run.
pub fn threads_cpu_ns(process: u32) -> u64 {
    tasks(process).flat_map(|task| task.schedstat()).map(|times| times.sum_exec_runtime).sum()
}

/// Resident memory, in bytes.
pub fn memory(process: u32) -> io::Result<u64> {
    let kib = status(process).and_then(|status| status.vmrss);
    kib.map(|kib| kib * 1_024).ok_or_else(|| io::Error::other("the program has ended"))
}

/// Resident memory without mapped files.
pub fn own_memory_kib(process: u32) -> Option<u64> {
    status(process)?.rssanon
}

/// The bytes that it has sent to disks.
pub fn written_bytes(process: u32) -> u64 {
    open(process).and_then(|process| process.io().ok()).map_or(0, |io| io.write_bytes)
}

pub fn open_files(process: u32) -> usize {
    open(process).and_then(|process| process.fd_count().ok()).unwrap_or(0)
}

pub fn mapped_files(process: u32) -> impl Iterator<Item = PathBuf> {
    let maps = open(process).and_then(|process| process.maps().ok());
    maps.into_iter().flatten().filter_map(|map| match map.pathname {
        MMapPath::Path(path) => Some(path),
        _ => None,
    })
}

/// A mapping of a process, with its sizes in bytes.
#[derive(Clone, Debug)]
pub struct Mapping {
    pub file: Option<PathBuf>,
    pub is_code: bool,
    pub is_locked: bool,
    pub size: u64,
    pub resident: u64,
    /// The resident part of a locked mapping, less the share of other processes in it.
    pub locked: u64,
}

/// The mappings of a process that must be running, in the order of their addresses.
pub fn mappings(process: u32) -> impl Iterator<Item = Mapping> {
    let maps = open(process).and_then(|process| process.smaps().ok());
    maps.expect("the process runs").into_iter().map(|map| Mapping {
        file: if let MMapPath::Path(path) = map.pathname { Some(path) } else { None },
        is_code: map.perms.contains(MMPermissions::EXECUTE),
        is_locked: map.extension.vm_flags.contains(VmFlags::LO),
        size: map.extension.map["Size"],
        resident: map.extension.map["Rss"],
        locked: map.extension.map["Locked"],
    })
}

/// The inodes of the sockets of a process that must be running.
pub fn sockets(process: u32) -> impl Iterator<Item = u64> {
    let files = open(process).and_then(|process| process.fd().ok()).expect("the process runs");
    files.flatten().filter_map(|file| match file.target {
        FDTarget::Socket(inode) => Some(inode),
        _ => None,
    })
}

/// The inodes of the UDP sockets with this port, in this network namespace.
pub fn udp_sockets(port: u16) -> Vec<u64> {
    let all = procfs::net::udp().expect("/proc is mounted").into_iter();
    all.filter(|socket| socket.local_address.port() == port).map(|socket| socket.inode).collect()
}

/// Whether this network namespace has a Unix socket of this name. An abstract one begins with `@`.
pub fn has_unix_socket(name: &str) -> bool {
    let all = procfs::net::unix().expect("/proc is mounted");
    // The zeros that may pad an abstract name are shown as `@` too.
    let mut paths = all.into_iter().filter_map(|socket| socket.path);
    paths.any(|path| path.to_string_lossy().trim_end_matches('@') == name)
}

/// The states of its threads; see [`Thread::state`].
pub fn states(process: u32) -> impl Iterator<Item = char> {
    tasks(process).flat_map(|task| task.stat()).map(|stat| stat.state)
}

/// Whether the process has a thread that is no zombie.
pub fn is_running(process: u32) -> bool {
    states(process).any(|state| state != 'Z')
}

/// Sends SIGSTOP, and waits until every thread has stopped: `kill` returns before that.
pub fn suspend(process: u32) {
    crate::signal(process, "STOP");
    crate::eventually("every thread stops", || states(process).all(|state| state == 'T'));
}

pub fn children(process: u32) -> Vec<u32> {
    tasks(process).flat_map(|task| task.children()).flatten().collect()
}

/// The process, followed by all below it.
pub fn family(process: u32) -> Vec<u32> {
    let below = children(process).into_iter().flat_map(family);
    [process].into_iter().chain(below).collect()
}

/// The companions of a venue's node by their names, and its engine `shadow`.
pub fn companions(node: u32) -> BTreeMap<String, u32> {
    let named = |id| {
        let words = command_line(id);
        let has = |wanted: &str| words.iter().any(|word| word == wanted);
        let directory = words.iter().rev().find_map(|word| word.rsplit_once("/companions/"));
        let companion = directory.and_then(|(_, rest)| rest.split('/').next());
        let name = companion.filter(|_| !has("confined"));
        Some((name.or(has("replay").then_some("shadow"))?.to_owned(), id))
    };
    children(node).into_iter().filter_map(named).collect()
}

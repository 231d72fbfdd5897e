//! Where threads run, and where their time goes.

use std::path::Path;
use std::{fs, io};

use rialto_protocol::types::Nanos;
use rustix::thread::{CpuSet, Pid, gettid, sched_getaffinity, sched_setaffinity};

/// The unit of times in `/proc/stat`.
const TICK_NS: u64 = 10_000_000;

/// The id of the calling thread.
#[must_use]
pub fn thread_id() -> u32 {
    gettid().as_raw_pid().cast_unsigned()
}

/// A set of cores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CoreSet(CpuSet);

impl CoreSet {
    /// The cores that a thread may use; `None` if it has ended.
    #[must_use]
    pub fn of(thread: u32) -> Option<Self> {
        sched_getaffinity(Pid::from_raw(thread.cast_signed())).ok().map(Self)
    }

    /// Lets a thread use only these cores.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn give_to(&self, thread: u32) -> io::Result<()> {
        Ok(sched_setaffinity(Pid::from_raw(thread.cast_signed()), &self.0)?)
    }

    /// The numbers of the cores, ascending.
    pub fn cores(self) -> impl DoubleEndedIterator<Item = usize> {
        (0..CpuSet::MAX_CPU).filter(move |core| self.0.is_set(*core))
    }

    /// The other cores of the set.
    #[must_use]
    pub fn without(mut self, core: usize) -> Self {
        self.0.unset(core);
        self
    }
}

/// Asks for short time slices for the calling thread. From Linux 6.12 on it then preempts others
/// when it wakes up. Its priority stays, so this needs no right; a refusal costs only latency.
pub fn prefer_short_slices() {
    const SLICE_NS: u64 = 300_000;
    // SAFETY: the structure consists of integers, for which zero is valid.
    let mut attributes: libc::sched_attr = unsafe { std::mem::zeroed() };
    let size = size_of_val(&attributes);
    // SAFETY: the call writes at most `size` bytes. 0 means the calling thread.
    let status = unsafe { libc::syscall(libc::SYS_sched_getattr, 0, &raw mut attributes, size, 0) };
    if status == 0 && attributes.sched_policy == libc::SCHED_OTHER.cast_unsigned() {
        attributes.sched_runtime = SLICE_NS;
        // SAFETY: the call only reads the structure, into which the kernel has written its size.
        unsafe { libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0) };
    }
}

/// The threads of a process.
fn threads_of(process: u32) -> impl Iterator<Item = u32> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    threads.filter_map(|thread| thread.file_name().to_str()?.parse().ok())
}

/// The threads of this process and of its descendants. None if `/proc` is that of another
/// namespace, whose ids would name other threads here.
#[must_use]
pub fn family() -> Vec<u32> {
    let own = std::process::id();
    let is_own = fs::read_link("/proc/self").is_ok_and(|id| id == Path::new(&own.to_string()));
    let mut processes = Vec::from_iter(is_own.then_some(own));
    let mut threads = Vec::new();
    while let Some(process) = processes.pop() {
        for thread in threads_of(process) {
            let children = read(process, thread, "children").unwrap_or_default();
            processes.extend(children.split_whitespace().flat_map(str::parse::<u32>));
            threads.push(thread);
        }
    }
    threads
}

fn read(process: u32, thread: u32, file: &str) -> Option<String> {
    fs::read_to_string(format!("/proc/{process}/task/{thread}/{file}")).ok()
}

/// The kernel's account of a thread since its start.
#[derive(Clone, Debug, Default)]
pub struct ThreadTimes {
    /// Time on a core.
    pub running: Nanos,
    /// Time in which it could run, and had no core.
    pub waiting: Nanos,
    /// Minor and major page faults.
    pub page_faults: u64,
    /// The core on which it ran last.
    pub core: usize,
    /// Time that the hypervisor has taken from the cores on which the updates found it.
    pub stolen: Nanos,
    /// The ticks that were stolen from each core, by the last update.
    ticks: Vec<(usize, u64)>,
}

impl ThreadTimes {
    /// Reads the account again; `None` if the kernel does not tell it.
    pub fn update(&mut self, process: u32, thread: u32) -> Option<()> {
        let word = |text: &str, at| text.split_whitespace().nth(at)?.parse::<u64>().ok();
        let times = read(process, thread, "schedstat")?;
        self.running = Nanos(word(&times, 0)?);
        self.waiting = Nanos(word(&times, 1)?);
        let stat = read(process, thread, "stat")?;
        // Numbered as in proc(5). The second is the name, which may have spaces.
        let field = |number: usize| word(stat.rsplit(')').next()?, number - 3);
        self.page_faults = field(10)? + field(12)?;
        self.core = field(39)?.try_into().ok()?;
        let cores = fs::read_to_string("/proc/stat").ok()?;
        let ticks = cores.lines().filter_map(|line| {
            let (core, times) = line.strip_prefix("cpu")?.split_once(' ')?;
            Some((core.parse().ok()?, word(times, 7)?))
        });
        let before = std::mem::replace(&mut self.ticks, ticks.collect());
        let own = |ticks: &[(usize, u64)]| Some(ticks.iter().find(|it| it.0 == self.core)?.1);
        if let Some((before, now)) = own(&before).zip(own(&self.ticks)) {
            self.stolen.0 += TICK_NS * now.saturating_sub(before);
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_shares_its_core_waits_for_it() {
        let all = CoreSet::of(thread_id()).unwrap();
        let one = all.cores().rev().skip(1).fold(all, CoreSet::without);
        one.give_to(thread_id()).unwrap();
        let mut times = ThreadTimes::default();
        times.update(std::process::id(), thread_id()).unwrap();
        let before = times.clone();
        let rival = std::thread::spawn(|| {
            while crate::sys::cpu_time::thread_cpu_time() < Nanos::from_millis(30) {}
        });
        // Too large for the allocator to reuse the pages of an earlier test.
        drop(std::hint::black_box(vec![1_u8; 1 << 26]));
        while !rival.is_finished() {}
        times.update(std::process::id(), thread_id()).unwrap();
        assert_eq!(Some(times.core), all.cores().next_back());
        assert!(times.running > before.running && times.waiting > before.waiting, "{times:?}");
        assert!(times.page_faults > before.page_faults, "{times:?}");
    }
}

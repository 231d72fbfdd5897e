//! The CPU time of a thread or a process: the cost of code, independent of other load on the
//! machine.
//!
//! For benchmarks. Reading it is a system call that takes about 200 ns, so it must be read once for
//! many operations.

use rialto_protocol::types::Nanos;
use rustix::time::ClockId;

use super::clock::read;

/// The CPU time of the calling thread so far.
#[must_use]
pub fn thread_cpu_time() -> Nanos {
    read(ClockId::ThreadCPUTime)
}

/// The CPU time of all threads of this process so far.
#[must_use]
pub fn process_cpu_time() -> Nanos {
    read(ClockId::ProcessCPUTime)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_takes_time_and_sleep_does_not() {
        let start = thread_cpu_time();
        std::thread::sleep(std::time::Duration::from_millis(50));
        let slept = thread_cpu_time();
        let mut sum = 0_u64;
        while thread_cpu_time().0 < slept.0 + 1_000_000 {
            sum = std::hint::black_box(sum + 1);
        }
        assert!(sum > 0);
        assert!(slept.since(start).0 < 50_000_000, "{} ns", slept.since(start).0);
    }
}

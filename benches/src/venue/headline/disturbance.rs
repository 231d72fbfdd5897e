//! How a thread was interrupted during a pass.

use rialto::types::Nanos;
use rialto_harness::process;
use rialto_runtime::sys::scheduling::ThreadTimes;
use serde::{Deserialize, Serialize};

use crate::venue::Failure;

/// The interruptions of a thread.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Disturbance {
    pub(super) page_faults: u64,
    /// Voluntary context switches, such as waits for a page.
    pub(super) sleeps: u64,
    /// The time for which the thread was runnable while another thread had its core.
    pub(super) preempted_ms: u64,
    /// The time for which the hypervisor took its core (steal time), in steps of 10 ms.
    pub(super) stolen_ms: u64,
}

/// The kernel's scheduling statistics of a thread at the start of a pass.
pub(super) struct Watch {
    process: u32,
    thread: u32,
    times: ThreadTimes,
    sleeps: u64,
}

impl Watch {
    pub(super) fn start(process: u32, thread: u32) -> Result<Self, Failure> {
        let mut watch = Self { process, thread, times: ThreadTimes::default(), sleeps: 0 };
        watch.update()?;
        Ok(watch)
    }

    pub(super) fn finish(mut self) -> Result<Disturbance, Failure> {
        let before = self.times.clone();
        let sleeps_before = self.sleeps;
        self.update()?;
        let millis = |time: Nanos| time.0 / Nanos::from_millis(1).0;
        Ok(Disturbance {
            page_faults: self.times.page_faults - before.page_faults,
            sleeps: self.sleeps - sleeps_before,
            preempted_ms: millis(self.times.waiting.since(before.waiting)),
            stolen_ms: millis(self.times.stolen),
        })
    }

    fn update(&mut self) -> Result<(), Failure> {
        let updated = self.times.update(self.process, self.thread);
        let thread = updated.and(process::thread(self.process, self.thread));
        self.sleeps = thread.ok_or("the node has ended")?.sleeps;
        Ok(())
    }
}

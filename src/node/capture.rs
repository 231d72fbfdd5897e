//! The thread that writes the capture of the ports, so that no stage waits for its disk.

use std::io;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto_net::{Capture, CaptureCounters};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::StopFlag;
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _};
use rialto_runtime::log::warn;

/// The pause after all waiting frames are written. A ring holds ten times as many frames as a
/// gateway handles meanwhile.
const PAUSE: Duration = Duration::from_millis(5);

/// A capture that is being written. Its drop writes the last frames.
#[derive(Debug)]
pub(super) struct Capturing {
    stop: StopFlag,
    thread: Option<JoinHandle<()>>,
}

impl Capturing {
    pub(super) fn start(capture: Capture, counters: &mut CounterFile) -> io::Result<Self> {
        let (stop, published) =
            (StopFlag::default(), counters.block("capture", CaptureCounters::NAMES));
        let stopped = stop.clone();
        let thread = thread::Builder::new().name("capture".to_owned());
        let thread = thread.spawn(move || write(capture, published, &stopped))?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

fn write(mut capture: Capture, mut published: CounterBlock, stop: &StopFlag) {
    let mut works = true;
    loop {
        let is_last = stop.is_set();
        if works && let Err(error) = capture.write() {
            warn!(%error, "the capture has ended: dpdk.capture.file cannot be written");
            works = false;
        }
        published.is_due(Nanos::MAX);
        capture.counters().publish(&mut published);
        if is_last {
            return;
        }
        thread::sleep(PAUSE);
    }
}

impl Drop for Capturing {
    fn drop(&mut self) {
        self.stop.stop();
        // A panic has aborted the process.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

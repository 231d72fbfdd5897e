//! The thread that writes the capture of the ports, so that no stage waits for its disk.

use std::io;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto_config as config;
use rialto_net::{Capture, CaptureCounters};
use rialto_runtime::agent::StopFlag;
use rialto_runtime::counters::{CounterBlock, CounterFile, CounterSet as _};
use rialto_runtime::sync::lock;
use tracing::{info, warn};

/// The pause after all waiting frames are written. A ring holds ten times as many frames as a
/// gateway handles meanwhile.
const PAUSE: Duration = Duration::from_millis(5);
/// A second of such pauses.
const LOCK_TRIES: u32 = 200;

/// The capture, with its settings while it runs.
type Shared = Mutex<(Capture, Option<config::Capture>)>;

/// The thread, which sleeps while nothing is captured. Its drop writes the last frames.
#[derive(Debug)]
pub(crate) struct Capturing {
    shared: Arc<Shared>,
    stop: StopFlag,
    thread: Option<JoinHandle<()>>,
}

impl Capturing {
    pub(crate) fn start(capture: Capture, counters: &mut CounterFile) -> io::Result<Self> {
        let published = counters.block("capture", CaptureCounters::NAMES);
        let shared = Arc::new(Mutex::new((capture, None)));
        let stop = StopFlag::default();
        let written = Arc::clone(&shared);
        let stopped = stop.clone();
        let thread = thread::Builder::new().name("capture".to_owned());
        let thread = thread.spawn(move || write(&written, published, &stopped))?;
        Ok(Self { shared, stop, thread: Some(thread) })
    }

    /// Goes on with these settings. After an error the last ones stay.
    pub(crate) fn follow(&self, wanted: Option<&config::Capture>) -> io::Result<()> {
        // The node's main thread must not hang with the capture's disk: it would hand over.
        let try_lock = |_| self.shared.try_lock().inspect_err(|_| thread::sleep(PAUSE)).ok();
        let mut shared = (0..LOCK_TRIES).find_map(try_lock).ok_or_else(|| {
            io::Error::other("the capture waits for the disk of dpdk.capture.file; repair that")
        })?;
        let (capture, running) = &mut *shared;
        if running.as_ref() == wanted {
            return Ok(());
        }
        if let Some(config::Capture { file, bytes, snap_bytes, peer, .. }) = wanted {
            capture.begin(file, *bytes, *snap_bytes, *peer).map_err(|error| {
                let text = format!("cannot capture into {}: {error}", file.display());
                io::Error::new(error.kind(), text + "; change dpdk.capture.file")
            })?;
            info!(file = %file.display(), "the capture has begun");
        } else {
            capture.end();
            info!("the capture has ended");
        }
        *running = wanted.cloned();
        self.wake();
        Ok(())
    }

    fn wake(&self) {
        if let Some(thread) = &self.thread {
            thread.thread().unpark();
        }
    }
}

fn write(shared: &Shared, mut published: CounterBlock, stop: &StopFlag) {
    loop {
        let is_last = stop.is_set();
        let is_running = {
            let (capture, running) = &mut *lock(shared);
            if let Err(error) = capture.write() {
                warn!(%error, "the capture has ended: make dpdk.capture.file writable, and reload");
                capture.end();
                *running = None;
            }
            published.publish_now(&capture.counters());
            running.is_some()
        };
        match (is_last, is_running) {
            (true, _) => return,
            (_, true) => thread::sleep(PAUSE),
            _ => thread::park(),
        }
    }
}

impl Drop for Capturing {
    fn drop(&mut self) {
        self.stop.stop();
        self.wake();
        // A panic has aborted the process.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reload_is_refused_while_the_writer_hangs() {
        let capturing =
            Capturing { shared: Arc::default(), stop: StopFlag::default(), thread: None };
        let writer = lock(&capturing.shared);
        assert!(capturing.follow(None).unwrap_err().to_string().contains("waits for the disk"));
        drop(writer);
        capturing.follow(None).unwrap();
    }
}

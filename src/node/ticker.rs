//! A thread that repeats one job, which a disk or a mount that blocks another job cannot delay.

use std::fmt;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rialto_runtime::sync::lock;

use crate::NodeError;

/// Dropping it ends the thread, and then drops the job.
pub(crate) struct Ticker {
    job: Arc<Mutex<Box<dyn FnMut() + Send>>>,
    thread: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Ticker {
    /// Runs `job` now, and again after each `pause`.
    pub(crate) fn start(
        name: &str,
        pause: Duration,
        job: impl FnMut() + Send + 'static,
    ) -> Result<Self, NodeError> {
        let job = Arc::new(Mutex::new(Box::new(job) as Box<dyn FnMut() + Send>));
        let (shared, (running, stopped)) = (Arc::clone(&job), channel());
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            lock(&shared)();
            while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                lock(&shared)();
            }
        });
        Ok(Self { job, thread: Some((running, thread.map_err(NodeError::Thread)?)) })
    }

    /// Runs the job once more, on the caller's thread.
    pub(crate) fn tick(&self) {
        lock(&self.job)();
    }
}

impl Drop for Ticker {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.thread.take() {
            drop(running);
            thread.join().expect("a panic ends the process");
        }
    }
}

impl fmt::Debug for Ticker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticker").finish_non_exhaustive()
    }
}

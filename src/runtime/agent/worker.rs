//! A thread that does an agent's blocking work, such as reading from the disk.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::{fmt, io};

use super::wake;

/// Does jobs in their order, and hands each back. The agent never waits for it, and bounds the
/// number of jobs itself.
pub struct Worker<J> {
    /// Never locked: it keeps the types that hold a worker `Sync` and unwind safe.
    running: Mutex<Option<Running<J>>>,
}

type Running<J> = (Sender<J>, Receiver<J>, JoinHandle<()>);

impl<J> Worker<J> {
    fn running(&mut self) -> &mut Option<Running<J>> {
        self.running.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<J: Send + 'static> Worker<J> {
    /// Starts the thread. It inherits the caller's cores, so a pinned thread must not call this.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn start(name: &str, mut work: impl FnMut(&mut J) + Send + 'static) -> io::Result<Self> {
        let (jobs, waiting) = channel();
        let (finished, done) = channel();
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            for mut job in waiting {
                work(&mut job);
                if finished.send(job).is_err() {
                    break;
                }
                wake::others();
            }
        })?;
        Ok(Self { running: Mutex::new(Some((jobs, done, thread))) })
    }

    /// Queues a job.
    ///
    /// # Panics
    /// If an earlier job has panicked.
    pub fn give(&mut self, job: J) {
        let is_queued = self.running().as_ref().is_some_and(|(jobs, ..)| jobs.send(job).is_ok());
        assert!(is_queued, "the worker has panicked");
    }

    /// The next job that is done.
    #[must_use]
    pub fn take(&mut self) -> Option<J> {
        self.running().as_ref()?.1.try_recv().ok()
    }
}

impl<J> Drop for Worker<J> {
    /// Waits for the current job, so that the thread's files are closed.
    fn drop(&mut self) {
        if let Some((jobs, done, thread)) = self.running().take() {
            drop((jobs, done));
            let _reported_by_the_panic = thread.join();
        }
    }
}

impl<J> fmt::Debug for Worker<J> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Worker").finish_non_exhaustive()
    }
}

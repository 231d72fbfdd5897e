//! A thread that does an agent's blocking work, such as reading from the disk.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::{fmt, io};

use super::wake;

/// Does jobs in their order, and hands each back. The agent never waits for it, and bounds the
/// number of jobs itself.
pub struct Worker<J> {
    /// `None` only while the worker is dropped.
    running: Option<Running<J>>,
}

struct Running<J> {
    jobs: Sender<J>,
    done: Receiver<J>,
    thread: JoinHandle<()>,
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
        Ok(Self { running: Some(Running { jobs, done, thread }) })
    }

    /// Queues a job.
    ///
    /// # Panics
    /// If an earlier job has panicked.
    pub fn give(&mut self, job: J) {
        let is_queued = self.running.as_ref().is_some_and(|running| running.jobs.send(job).is_ok());
        assert!(is_queued, "the worker has panicked");
    }

    /// The next job that is done.
    #[must_use]
    pub fn take(&mut self) -> Option<J> {
        self.running.as_ref()?.done.try_recv().ok()
    }
}

impl<J> Drop for Worker<J> {
    /// Waits for the current job, so that the thread's files are closed.
    fn drop(&mut self) {
        if let Some(Running { jobs, done, thread }) = self.running.take() {
            drop(jobs);
            drop(done);
            let _reported_by_the_panic = thread.join();
        }
    }
}

impl<J> fmt::Debug for Worker<J> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Worker").finish_non_exhaustive()
    }
}

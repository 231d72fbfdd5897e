//! A queue for work that orders and cancels overtake: read-only requests, and TLS handshakes.
//!
//! The runtime runs its ready tasks in turn, so an order would wait for one request of every busy
//! connection. A separate runtime does not help: a connection can carry both kinds.

use tokio::sync::Semaphore;
use tokio::task::yield_now;

/// Tasks of one queue that may be ready at once. With fewer, the sockets are polled more often.
const READY_MAX: usize = 8;

/// First in, first out.
#[derive(Debug)]
pub(crate) struct LowPriority(Semaphore);

impl LowPriority {
    pub(crate) const fn new() -> Self {
        Self(Semaphore::const_new(READY_MAX))
    }

    /// Waits for the earlier tasks of this queue, and then for all others that are ready.
    pub(crate) async fn wait(&self) {
        let _never_closed = self.0.acquire().await;
        yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test]
    async fn an_order_overtakes_a_crowd_of_polls_and_none_of_them_starves() {
        static QUEUE: LowPriority = LowPriority::new();
        static SERVED: AtomicUsize = AtomicUsize::new(0);
        let serve = || SERVED.fetch_add(1, Ordering::Relaxed);
        let poll = move || async move {
            QUEUE.wait().await;
            serve()
        };
        let polls: Vec<_> = (0..1_000).map(|_| tokio::spawn(poll())).collect();
        assert!(tokio::spawn(async move { serve() }).await.unwrap() <= READY_MAX);
        for poll in polls {
            poll.await.unwrap();
        }
    }
}

//! Ties a gateway's two readers of the event log together: the books trail the orders on a thread
//! of their own, so that no answer to an order waits for them.
//!
//! The books never pass the orders, and a request for market data waits until they have reached
//! them. So a client finds its own order in the book.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use rialto_event_store::freshness::Freshness;
use rialto_event_store::{LogRecord, Reader};
use rialto_market_data::views::{Follower, ViewError};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{Nanos, Position};
use rialto_runtime::sync::lock;
use tokio::sync::Notify;
use tokio::time::timeout;

/// Bytes of log that a reader applies per acquisition of its lock: some thousand events.
pub const BATCH_BYTES: u64 = 128 << 10;
/// Polling interval of the books while nobody waits for them. Longer batches find more of the books
/// in the CPU's caches.
const POLL: Duration = Duration::from_millis(50);

/// The log positions of both readers.
#[derive(Debug)]
pub struct Trail {
    /// The freshness of the books.
    pub freshness: Arc<Freshness>,
    orders: AtomicU64,
    books: AtomicU64,
    has_advanced: Notify,
    thread: OnceLock<Thread>,
    failure: Mutex<Option<ViewError>>,
}

impl Trail {
    /// For books with this freshness.
    #[must_use]
    pub fn new(freshness: Arc<Freshness>) -> Self {
        Self {
            freshness,
            orders: AtomicU64::new(0),
            books: AtomicU64::new(0),
            has_advanced: Notify::new(),
            thread: OnceLock::new(),
            failure: Mutex::new(None),
        }
    }

    /// Publishes the log position of the order side. Call it before any client can see the events.
    pub fn lead(&self, orders: &Follower) {
        if !orders.view().is_starting() {
            self.orders.store(orders.events().position().0, Ordering::Release);
        }
    }

    /// The log position of the order side, which is never within a day's start.
    #[must_use]
    pub fn end(&self) -> Position {
        Position(self.orders.load(Ordering::Acquire))
    }

    /// Applies the next batch to the books. A day's start is one batch, however long it is.
    ///
    /// # Errors
    /// As [`Follower::follow`].
    pub fn follow(
        &self,
        books: &mut Follower,
        mut hand_on: impl FnMut(&Event<'_>, &EventHeader, &LogRecord<'_>, Nanos),
    ) -> Result<(), ViewError> {
        loop {
            let start = books.events().position();
            books.follow_until(start.plus(BATCH_BYTES).min(self.end()), &mut hand_on)?;
            if !books.view().is_starting() || books.events().position() == start {
                return Ok(());
            }
        }
    }

    /// Publishes the log position of the books after a batch.
    pub fn advance(&self, log: &Reader) {
        self.freshness.note_progress(log.position(), log.committed());
        self.books.store(log.position().0, Ordering::Release);
        self.has_advanced.notify_waiters();
    }

    /// Sleeps briefly if the books have reached the orders. Call it on their thread.
    pub fn idle(&self) {
        self.thread.get_or_init(thread::current);
        if self.books.load(Ordering::Relaxed) >= self.orders.load(Ordering::Acquire) {
            thread::park_timeout(POLL);
        }
    }

    /// Waits until the books have what the order side has shown. Returns false as soon as they are
    /// behind.
    pub async fn catch_up(&self) -> bool {
        let shown = self.orders.load(Ordering::Acquire);
        while !self.freshness.is_behind() {
            let has_advanced = self.has_advanced.notified();
            if self.books.load(Ordering::Acquire) >= shown {
                return true;
            }
            self.thread.get().inspect(|thread| thread.unpark());
            let _polled = timeout(POLL, has_advanced).await;
        }
        false
    }

    /// Records the error that has stopped a reader.
    pub fn fail(&self, error: ViewError) {
        lock(&self.failure).get_or_insert(error);
    }

    /// Takes the recorded failure, if there is one.
    ///
    /// # Errors
    /// The error that was given to [`Trail::fail`]. The order side decides what it means, because
    /// a replaced log can look damaged.
    pub fn check(&self) -> Result<(), ViewError> {
        lock(&self.failure).take().map_or(Ok(()), Err)
    }
}

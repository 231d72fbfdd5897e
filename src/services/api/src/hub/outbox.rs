//! The bounded send queue of one WebSocket client. A slow consumer causes no backpressure: on
//! overflow a topic's updates are dropped, and the client gets a new snapshot in their place.
//!
//! Updates are shared by all subscribers, and a queue holds only the newest ones of a topic. A
//! subscriber's own snapshot is not queued but made when its turn comes. So the memory of messages
//! is bounded for each topic, however many clients are slow.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::extract::ws::Utf8Bytes;
use rialto_runtime::sync::lock;
use tokio::sync::Notify;

use super::ending::Ending;
use super::topic::Topic;

/// Capacity in bytes for topics whose snapshot makes up for dropped updates.
const STATE_BYTES_MAX: usize = 256 << 10;
/// Capacity in bytes for trades, orders and fills, which come in bursts and are lost if dropped.
const EVENT_BYTES_MAX: usize = 4 << 20;

/// One client's send queue.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    wake: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    steps: VecDeque<Next>,
    state_bytes: usize,
    event_bytes: usize,
    /// Topics that wait for their snapshot, and take no updates until then.
    waiting: Vec<Topic>,
    ending: Option<Ending>,
}

/// The next step for a client.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Send(Topic, Utf8Bytes),
    /// The client needs a snapshot of the topic; `is_lost` if updates were dropped.
    Snapshot {
        topic: Topic,
        is_lost: bool,
    },
    /// The server has ended the subscription, and this message says why.
    Unsubscribe(Topic, Utf8Bytes),
    End(Ending),
}

impl Outbox {
    /// Identifies the outbox while it exists.
    pub(crate) fn id(self: &Arc<Self>) -> usize {
        Arc::as_ptr(self).addr()
    }

    /// Queues the first snapshot of a topic.
    pub(crate) fn request_snapshot(&self, topic: Topic) {
        self.lock().await_snapshot(topic, false);
        self.wake.notify_one();
    }

    /// Takes the updates of a topic again, once its snapshot has been made.
    pub(super) fn resume(&self, topic: Topic) {
        self.lock().waiting.retain(|waiting| *waiting != topic);
    }

    /// Drops all that is queued for a topic.
    pub(super) fn forget(&self, topic: Topic) {
        self.lock().forget(topic);
    }

    /// Queues an update, or drops all of the topic's messages if the queue is full. An update of
    /// any size fits into a queue that is not full.
    pub(super) fn push_update(&self, topic: Topic, message: Utf8Bytes) {
        let mut queue = self.lock();
        if queue.waiting.contains(&topic) {
            return;
        }
        let (bytes, bytes_max) = queue.usage(topic);
        if *bytes < bytes_max {
            *bytes += cost(&message);
            queue.steps.push_back(Next::Send(topic, message));
        } else {
            queue.forget(topic);
            queue.await_snapshot(topic, true);
        }
        self.wake.notify_one();
    }

    /// Queues the last message of a subscription.
    pub(super) fn push_last(&self, topic: Topic, message: Utf8Bytes) {
        let mut queue = self.lock();
        if queue.waiting.contains(&topic) {
            queue.forget(topic);
        }
        queue.steps.push_back(Next::Unsubscribe(topic, message));
        drop(queue);
        self.wake.notify_one();
    }

    /// Makes closing the WebSocket the next step, ahead of queued messages.
    pub(crate) fn end(&self, ending: Ending) {
        self.lock().ending.get_or_insert(ending);
        self.wake.notify_one();
    }

    /// Waits for the next step.
    pub(crate) async fn next(&self) -> Next {
        loop {
            if let Some(next) = self.pop() {
                return next;
            }
            self.wake.notified().await;
        }
    }

    fn pop(&self) -> Option<Next> {
        let mut queue = self.lock();
        let next = queue.ending.map(Next::End).or_else(|| queue.steps.pop_front())?;
        if let Next::Send(topic, message) = &next {
            *queue.usage(*topic).0 -= cost(message);
        }
        Some(next)
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        lock(&self.queue)
    }
}

impl Queue {
    /// The bytes in use and the capacity for topics of this kind.
    const fn usage(&mut self, topic: Topic) -> (&mut usize, usize) {
        if topic.channel().has_events() {
            (&mut self.event_bytes, EVENT_BYTES_MAX)
        } else {
            (&mut self.state_bytes, STATE_BYTES_MAX)
        }
    }

    fn await_snapshot(&mut self, topic: Topic, is_lost: bool) {
        self.waiting.push(topic);
        self.steps.push_back(Next::Snapshot { topic, is_lost });
    }

    fn forget(&mut self, topic: Topic) {
        let mut freed = 0;
        self.steps.retain(|step| match step {
            Next::Send(of, message) if *of == topic => {
                freed += cost(message);
                false
            }
            Next::Snapshot { topic: of, .. } | Next::Unsubscribe(of, _) => *of != topic,
            Next::Send(..) | Next::End(_) => true,
        });
        *self.usage(topic).0 -= freed;
        self.waiting.retain(|waiting| *waiting != topic);
    }
}

/// The memory of a queued message.
fn cost(message: &Utf8Bytes) -> usize {
    message.len() + size_of::<Next>()
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Symbol;

    use super::*;

    fn symbol(text: &str) -> Symbol {
        Symbol::new(text).unwrap()
    }

    #[test]
    fn a_slow_consumer_is_resynced_only_on_the_topic_that_overflowed() {
        let outbox = Outbox::default();
        let [book, other] = ["ACME", "GLOBX"].map(|text| Topic::Book(symbol(text), 5));
        let trades = Topic::Trades(symbol("ACME"));
        outbox.push_update(other, "other".into());
        outbox.push_update(book, "x".repeat(STATE_BYTES_MAX).into());
        outbox.push_update(trades, "trade".into());
        outbox.push_update(book, "overflows".into());
        outbox.push_update(book, "dropped too".into());
        assert_eq!(outbox.pop(), Some(Next::Send(other, "other".into())));
        assert_eq!(outbox.pop(), Some(Next::Send(trades, "trade".into())));
        assert_eq!(outbox.pop(), Some(Next::Snapshot { topic: book, is_lost: true }));
        outbox.push_update(book, "in the snapshot".into());
        assert_eq!(outbox.pop(), None);
        outbox.resume(book);
        outbox.push_update(book, "change".into());
        assert_eq!(outbox.pop(), Some(Next::Send(book, "change".into())));
        let queue = outbox.lock();
        assert_eq!((queue.state_bytes, queue.event_bytes), (0, 0));
    }

    #[test]
    fn a_burst_of_trades_is_kept_up_to_its_bytes_and_beyond_them_known_as_lost() {
        let (outbox, topic) = (Outbox::default(), Topic::Trades(symbol("ACME")));
        let message: Utf8Bytes = "x".repeat(EVENT_BYTES_MAX / 8).into();
        for _ in 0..8 {
            outbox.push_update(topic, message.clone());
        }
        assert_eq!(outbox.lock().steps.len(), 8);
        outbox.push_update(topic, message);
        assert_eq!(outbox.pop(), Some(Next::Snapshot { topic, is_lost: true }));
        assert_eq!(outbox.pop(), None);
    }
}

//! The bounded send queue of one WebSocket client. A slow consumer causes no backpressure: on
//! overflow a topic's updates are dropped, and the client gets a new snapshot in their place.
//!
//! Updates are shared by all subscribers, and a queue holds only the newest ones of a topic. A
//! subscriber's own snapshot is not queued but made when its turn comes. So the memory of messages
//! is bounded for each topic, however many clients are slow.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use rialto_runtime::sync::lock;
use tokio::sync::Notify;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::Private;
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
    /// Whether a change of the account is queued, which covers all later ones.
    has_account: bool,
    ending: Option<Ending>,
}

/// An update. The client's own task encodes a private one.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    Text(Utf8Bytes),
    Rows(Arc<Private>),
    /// The account as it is when its turn comes.
    Account {
        is_snapshot: bool,
    },
}

/// The clients to wake once all their updates are queued, so that one write takes them.
#[derive(Debug)]
#[must_use]
pub(crate) struct Idle(Vec<Arc<Outbox>>, Instant);

impl Idle {
    pub(super) fn new() -> Self {
        Self(Vec::new(), Instant::now())
    }

    pub(super) fn push<'a>(
        &mut self,
        outboxes: impl Iterator<Item = &'a Arc<Outbox>>,
        topic: Topic,
        message: &Message,
    ) {
        self.0.extend(outboxes.filter(|it| it.push_update(topic, message, self.1)).cloned());
    }

    pub(crate) fn wake(self) {
        self.0.into_iter().for_each(|outbox| outbox.wake.notify_one());
    }
}

/// The next step for a client.
#[derive(Debug)]
pub(crate) enum Next {
    /// With the time when it was queued.
    Send(Topic, Message, Instant),
    /// The client needs a snapshot of the topic; `is_lost` if updates were dropped.
    Snapshot {
        topic: Topic,
        is_lost: bool,
    },
    /// The server has ended the subscription, and this message says why.
    Unsubscribe(Topic, Utf8Bytes),
    End(Ending),
}

impl Next {
    pub(crate) const fn topic(&self) -> Result<Topic, Ending> {
        match *self {
            Self::Send(topic, ..) | Self::Snapshot { topic, .. } | Self::Unsubscribe(topic, _) => {
                Ok(topic)
            }
            Self::End(ending) => Err(ending),
        }
    }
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
    /// any size fits into a queue that is not full. Returns whether the client must be woken.
    fn push_update(&self, topic: Topic, message: &Message, now: Instant) -> bool {
        let mut queue = self.lock();
        let is_change = matches!(message, Message::Account { is_snapshot: false });
        if queue.waiting.contains(&topic)
            || is_change && std::mem::replace(&mut queue.has_account, true)
        {
            return false;
        }
        let is_idle = queue.steps.is_empty();
        let (bytes, bytes_max) = queue.usage(topic);
        if *bytes < bytes_max {
            *bytes += cost(message);
            queue.steps.push_back(Next::Send(topic, message.clone(), now));
        } else {
            queue.forget(topic);
            queue.await_snapshot(topic, true);
        }
        is_idle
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

    pub(crate) fn pop(&self) -> Option<Next> {
        let mut queue = self.lock();
        let next = queue.ending.map(Next::End).or_else(|| queue.steps.pop_front())?;
        if let Next::Send(topic, message, _) = &next {
            queue.has_account &= !matches!(topic, Topic::Account(_));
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
            Next::Send(of, message, _) if *of == topic => {
                freed += cost(message);
                false
            }
            Next::Snapshot { topic: of, .. } | Next::Unsubscribe(of, _) => *of != topic,
            Next::Send(..) | Next::End(_) => true,
        });
        *self.usage(topic).0 -= freed;
        self.has_account &= !matches!(topic, Topic::Account(_));
        self.waiting.retain(|waiting| *waiting != topic);
    }
}

/// The size that a queued message counts as.
fn cost(message: &Message) -> usize {
    size_of::<Next>()
        + match message {
            Message::Text(text) => text.len(),
            Message::Rows(rows) => rows.size(),
            Message::Account { .. } => 0,
        }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{AccountId, Symbol};

    use super::*;

    fn symbol(text: &str) -> Symbol {
        Symbol::new(text).unwrap()
    }

    impl Outbox {
        fn push(&self, topic: Topic, text: Utf8Bytes) {
            self.push_update(topic, &Message::Text(text), Instant::now());
        }

        fn step(&self) -> Option<(Topic, Utf8Bytes)> {
            self.pop().map(|next| match next {
                Next::Send(topic, Message::Text(text), _) => (topic, text),
                Next::Snapshot { topic, is_lost: true } => (topic, "lost".into()),
                other => panic!("{other:?}"),
            })
        }
    }

    #[test]
    fn an_account_is_sent_once_for_all_changes_that_wait() {
        let (outbox, change) = (Outbox::default(), Message::Account { is_snapshot: false });
        let push = |()| outbox.push_update(Topic::Account(AccountId(1)), &change, Instant::now());
        for _ in 0..2 {
            assert_eq!([(); 3].map(push), [true, false, false]);
            assert!(outbox.pop().is_some() && outbox.pop().is_none());
        }
    }

    #[test]
    fn a_slow_consumer_is_resynced_only_on_the_topic_that_overflowed() {
        let outbox = Outbox::default();
        let [book, other] = ["ACME", "GLOBX"].map(|text| Topic::Book(symbol(text), 5));
        let trades = Topic::Trades(symbol("ACME"));
        outbox.push(other, "other".into());
        outbox.push(book, "x".repeat(STATE_BYTES_MAX).into());
        outbox.push(trades, "trade".into());
        outbox.push(book, "overflows".into());
        outbox.push(book, "dropped too".into());
        assert_eq!(outbox.step(), Some((other, "other".into())));
        assert_eq!(outbox.step(), Some((trades, "trade".into())));
        assert_eq!(outbox.step(), Some((book, "lost".into())));
        outbox.push(book, "in the snapshot".into());
        assert_eq!(outbox.step(), None);
        outbox.resume(book);
        outbox.push(book, "change".into());
        assert_eq!(outbox.step(), Some((book, "change".into())));
        let queue = outbox.lock();
        assert_eq!((queue.state_bytes, queue.event_bytes), (0, 0));
    }

    #[test]
    fn a_burst_of_trades_is_kept_up_to_its_bytes_and_beyond_them_known_as_lost() {
        let (outbox, topic) = (Outbox::default(), Topic::Trades(symbol("ACME")));
        let message: Utf8Bytes = "x".repeat(EVENT_BYTES_MAX / 8).into();
        for _ in 0..8 {
            outbox.push(topic, message.clone());
        }
        assert_eq!(outbox.lock().steps.len(), 8);
        outbox.push(topic, message);
        assert_eq!(outbox.step(), Some((topic, "lost".into())));
        assert_eq!(outbox.step(), None);
    }
}

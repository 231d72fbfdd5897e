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

use super::AccountMessage;
use super::close_reason::CloseReason;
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

/// An item of the queue, which the client's own task turns into a frame.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Update {
        topic: Topic,
        message: Message,
        queued_at: Instant,
    },
    /// The client needs a snapshot of the topic.
    Snapshot {
        topic: Topic,
        continuity: Continuity,
    },
    /// The server has ended the subscription, and this message says why.
    Unsubscribe {
        topic: Topic,
        message: Utf8Bytes,
    },
    Close(CloseReason),
}

/// An update of a topic.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    /// Market data, encoded once for all subscribers.
    Text(Utf8Bytes),
    /// Orders or fills of an account, which the client's own task encodes.
    Rows(Arc<AccountMessage>),
    /// The account's balances, which are read when their turn comes, and sent as a change.
    AccountChange,
    /// The balances of a new day, which are read likewise, and sent as a snapshot.
    AccountSnapshot,
}

/// Whether a subscriber has missed updates before a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Continuity {
    Complete,
    UpdatesLost,
}

/// Queues updates, and wakes their clients only afterwards, so that one write takes them all.
#[derive(Debug)]
#[must_use]
pub(crate) struct Wakeups {
    outboxes: Vec<Arc<Outbox>>,
    now: Instant,
}

#[derive(Debug, Default)]
struct Queue {
    items: VecDeque<Outgoing>,
    state_bytes: usize,
    event_bytes: usize,
    /// Topics that wait for their snapshot, and take no updates until then.
    awaiting_snapshot: Vec<Topic>,
    /// Whether a [`Message::AccountChange`] is queued, which covers all later ones.
    has_account_change: bool,
    close_reason: Option<CloseReason>,
}

impl Outbox {
    /// Identifies the outbox while it exists.
    pub(crate) fn id(self: &Arc<Self>) -> usize {
        Arc::as_ptr(self).addr()
    }

    /// Queues the first snapshot of a topic.
    pub(crate) fn request_snapshot(&self, topic: Topic) {
        self.lock().await_snapshot(topic, Continuity::Complete);
        self.wake.notify_one();
    }

    /// Makes closing the WebSocket the next item, ahead of queued messages.
    pub(crate) fn close(&self, reason: CloseReason) {
        self.lock().close_reason.get_or_insert(reason);
        self.wake.notify_one();
    }

    /// Waits for the next item.
    pub(crate) async fn next(&self) -> Outgoing {
        loop {
            if let Some(item) = self.pop() {
                return item;
            }
            self.wake.notified().await;
        }
    }

    pub(crate) fn pop(&self) -> Option<Outgoing> {
        let mut queue = self.lock();
        if let Some(reason) = queue.close_reason {
            return Some(Outgoing::Close(reason));
        }
        let item = queue.items.pop_front()?;
        if let Outgoing::Update { topic, message, .. } = &item {
            queue.release(*topic, message.cost());
        }
        Some(item)
    }

    /// Takes the updates of a topic again, once its snapshot has been made.
    pub(super) fn resume(&self, topic: Topic) {
        self.lock().awaiting_snapshot.retain(|awaiting| *awaiting != topic);
    }

    /// Drops all that is queued for a topic.
    pub(super) fn forget(&self, topic: Topic) {
        self.lock().forget(topic);
    }

    /// Queues the last message of a subscription.
    pub(super) fn push_last(&self, topic: Topic, message: Utf8Bytes) {
        let mut queue = self.lock();
        if queue.awaiting_snapshot.contains(&topic) {
            queue.forget(topic);
        }
        queue.items.push_back(Outgoing::Unsubscribe { topic, message });
        drop(queue);
        self.wake.notify_one();
    }

    /// Queues an update, or drops all of the topic's messages if the queue is full. An update of
    /// any size fits into a queue that is not full. Returns whether the client must be woken.
    fn push_update(&self, topic: Topic, message: &Message, now: Instant) -> bool {
        let mut queue = self.lock();
        if queue.awaiting_snapshot.contains(&topic) {
            return false;
        }
        if matches!(message, Message::AccountChange) {
            if queue.has_account_change {
                return false;
            }
            queue.has_account_change = true;
        }
        let was_empty = queue.items.is_empty();
        let bytes_max =
            if topic.channel().has_events() { EVENT_BYTES_MAX } else { STATE_BYTES_MAX };
        let bytes = queue.bytes_of(topic);
        if *bytes < bytes_max {
            *bytes += message.cost();
            let message = message.clone();
            queue.items.push_back(Outgoing::Update { topic, message, queued_at: now });
        } else {
            queue.forget(topic);
            queue.await_snapshot(topic, Continuity::UpdatesLost);
        }
        was_empty
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        lock(&self.queue)
    }
}

impl Outgoing {
    pub(crate) const fn topic(&self) -> Option<Topic> {
        match *self {
            Self::Update { topic, .. }
            | Self::Snapshot { topic, .. }
            | Self::Unsubscribe { topic, .. } => Some(topic),
            Self::Close(_) => None,
        }
    }
}

impl Message {
    /// The bytes that the message counts as while it is queued.
    fn cost(&self) -> usize {
        let content = match self {
            Self::Text(text) => text.len(),
            Self::Rows(rows) => rows.size(),
            Self::AccountChange | Self::AccountSnapshot => 0,
        };
        size_of::<Outgoing>() + content
    }
}

impl Wakeups {
    pub(super) fn new() -> Self {
        Self { outboxes: Vec::new(), now: Instant::now() }
    }

    /// Queues an update in each of these outboxes.
    pub(super) fn push<'a>(
        &mut self,
        outboxes: impl Iterator<Item = &'a Arc<Outbox>>,
        topic: Topic,
        message: &Message,
    ) {
        for outbox in outboxes {
            if outbox.push_update(topic, message, self.now) {
                self.outboxes.push(Arc::clone(outbox));
            }
        }
    }

    pub(crate) fn wake(self) {
        for outbox in self.outboxes {
            outbox.wake.notify_one();
        }
    }
}

impl Queue {
    /// The bytes in use for topics of this kind.
    const fn bytes_of(&mut self, topic: Topic) -> &mut usize {
        if topic.channel().has_events() { &mut self.event_bytes } else { &mut self.state_bytes }
    }

    /// Accounts for updates of a topic that have left the queue.
    fn release(&mut self, topic: Topic, bytes: usize) {
        *self.bytes_of(topic) -= bytes;
        if matches!(topic, Topic::Account(_)) {
            self.has_account_change = false;
        }
    }

    fn await_snapshot(&mut self, topic: Topic, continuity: Continuity) {
        self.awaiting_snapshot.push(topic);
        self.items.push_back(Outgoing::Snapshot { topic, continuity });
    }

    fn forget(&mut self, topic: Topic) {
        let mut freed = 0;
        self.items.retain(|item| {
            let is_of_topic = item.topic() == Some(topic);
            if is_of_topic && let Outgoing::Update { message, .. } = item {
                freed += message.cost();
            }
            !is_of_topic
        });
        self.release(topic, freed);
        self.awaiting_snapshot.retain(|awaiting| *awaiting != topic);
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
                Outgoing::Update { topic, message: Message::Text(text), .. } => (topic, text),
                Outgoing::Snapshot { topic, continuity: Continuity::UpdatesLost } => {
                    (topic, "lost".into())
                }
                other => panic!("{other:?}"),
            })
        }
    }

    #[test]
    fn an_account_is_sent_once_for_all_changes_that_wait() {
        let (outbox, change) = (Outbox::default(), Message::AccountChange);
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
        assert_eq!(outbox.lock().items.len(), 8);
        outbox.push(topic, message);
        assert_eq!(outbox.step(), Some((topic, "lost".into())));
        assert_eq!(outbox.step(), None);
    }
}

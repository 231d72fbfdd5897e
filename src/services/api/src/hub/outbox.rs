//! The bounded send queue of one WebSocket client. A slow consumer causes no backpressure: on
//! overflow a channel's updates are dropped, and the client gets a new snapshot once it has caught
//! up.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use axum::extract::ws::Utf8Bytes;
use tokio::sync::Notify;

use super::topic::Channel;

/// Capacity in bytes. If an update does not fit, all queued messages of its channel are dropped.
const QUEUE_BYTES_MAX: usize = 256 * 1024;

/// One client's send queue.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    wake: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    messages: VecDeque<(Channel, Utf8Bytes)>,
    bytes: usize,
    /// Channels whose updates were dropped, and which need a new snapshot.
    lagging: Vec<Channel>,
}

/// The next step for a client.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Send(Utf8Bytes),
    /// The client needs a new snapshot of the channel.
    Resync(Channel),
}

impl Outbox {
    /// Queues a channel's snapshot, which replaces the channel's queued messages.
    pub(super) fn push_snapshot(&self, channel: Channel, snapshot: Utf8Bytes) {
        let mut queue = self.lock();
        queue.drop_channel(channel);
        queue.lagging.retain(|lagging| *lagging != channel);
        queue.push(channel, snapshot);
        self.wake.notify_one();
    }

    /// Queues an update, or drops all of the channel's messages if the queue is full.
    pub(super) fn push_update(&self, channel: Channel, message: Utf8Bytes) {
        let mut queue = self.lock();
        if queue.lagging.contains(&channel) {
            return;
        }
        if queue.bytes + message.len() > QUEUE_BYTES_MAX {
            queue.drop_channel(channel);
            queue.lagging.push(channel);
        } else {
            queue.push(channel, message);
        }
        self.wake.notify_one();
    }

    /// Waits for the next step. Queued messages come before resyncs.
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
        if let Some((_, message)) = queue.messages.pop_front() {
            queue.bytes -= message.len();
            return Some(Next::Send(message));
        }
        queue.lagging.pop().map(Next::Resync)
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Queue {
    fn push(&mut self, channel: Channel, message: Utf8Bytes) {
        self.bytes += message.len();
        self.messages.push_back((channel, message));
    }

    fn drop_channel(&mut self, channel: Channel) {
        self.messages.retain(|(of, _)| *of != channel);
        self.bytes = self.messages.iter().map(|(_, message)| message.len()).sum();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_consumer_is_resynced_only_on_the_channel_that_overflowed() {
        let outbox = Outbox::default();
        let large: Utf8Bytes = "x".repeat(QUEUE_BYTES_MAX / 2).into();
        outbox.push_update(Channel::Trades, "trade".into());
        outbox.push_update(Channel::Book, large.clone());
        outbox.push_update(Channel::Book, large.clone());
        outbox.push_update(Channel::Book, "dropped too".into());
        outbox.push_update(Channel::Trades, "another trade".into());
        assert_eq!(outbox.pop(), Some(Next::Send("trade".into())));
        assert_eq!(outbox.pop(), Some(Next::Send("another trade".into())));
        assert_eq!(outbox.pop(), Some(Next::Resync(Channel::Book)));
        assert_eq!(outbox.pop(), None);
        outbox.push_update(Channel::Book, "change".into());
        outbox.push_snapshot(Channel::Book, "snapshot".into());
        assert_eq!(outbox.pop(), Some(Next::Send("snapshot".into())));
        assert_eq!(outbox.pop(), None);
    }
}

//! The messages that wait to be sent to one WebSocket client. If there are too many, a channel's
//! changes are dropped and the client gets a whole picture later, so the queue stays short.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use axum::extract::ws::Utf8Bytes;
use tokio::sync::Notify;

use super::topic::Channel;

/// Most bytes of changes that wait. A channel whose next change does not fit loses its changes.
const WAITING_MAX: usize = 256 * 1024;

/// Messages for one client.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    waiting: Mutex<Waiting>,
    wake: Notify,
}

#[derive(Debug, Default)]
struct Waiting {
    messages: VecDeque<(Channel, Utf8Bytes)>,
    bytes: usize,
    /// Channels of which changes were dropped.
    behind: Vec<Channel>,
}

/// The next step for a client.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Send(Utf8Bytes),
    /// The client needs a new picture of the channel.
    Renew(Channel),
}

impl Outbox {
    /// Queues a channel's picture, which replaces the channel's waiting messages.
    pub(super) fn begin(&self, channel: Channel, picture: Utf8Bytes) {
        let mut waiting = self.lock();
        waiting.drop_channel(channel);
        waiting.behind.retain(|behind| *behind != channel);
        waiting.push(channel, picture);
        self.wake.notify_one();
    }

    /// Queues a change of a channel, or drops all changes of the channel if too much waits.
    pub(super) fn put(&self, channel: Channel, message: Utf8Bytes) {
        let mut waiting = self.lock();
        if waiting.behind.contains(&channel) {
            return;
        }
        if waiting.bytes + message.len() > WAITING_MAX {
            waiting.drop_channel(channel);
            waiting.behind.push(channel);
        } else {
            waiting.push(channel, message);
        }
        self.wake.notify_one();
    }

    /// Waits for the next step: first all messages, then new pictures where changes were dropped.
    pub(crate) async fn next(&self) -> Next {
        loop {
            if let Some(next) = self.take() {
                return next;
            }
            self.wake.notified().await;
        }
    }

    fn take(&self) -> Option<Next> {
        let mut waiting = self.lock();
        if let Some((_, message)) = waiting.messages.pop_front() {
            waiting.bytes -= message.len();
            return Some(Next::Send(message));
        }
        waiting.behind.pop().map(Next::Renew)
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiting {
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
    fn a_slow_client_gets_a_new_picture_of_what_was_dropped_and_nothing_else_is_lost() {
        let outbox = Outbox::default();
        let large: Utf8Bytes = "x".repeat(WAITING_MAX / 2).into();
        outbox.put(Channel::Trades, "trade".into());
        outbox.put(Channel::Book, large.clone());
        outbox.put(Channel::Book, large.clone());
        outbox.put(Channel::Book, "dropped too".into());
        outbox.put(Channel::Trades, "another trade".into());
        assert_eq!(outbox.take(), Some(Next::Send("trade".into())));
        assert_eq!(outbox.take(), Some(Next::Send("another trade".into())));
        assert_eq!(outbox.take(), Some(Next::Renew(Channel::Book)));
        assert_eq!(outbox.take(), None);
        outbox.put(Channel::Book, "change".into());
        outbox.begin(Channel::Book, "picture".into());
        assert_eq!(outbox.take(), Some(Next::Send("picture".into())));
        assert_eq!(outbox.take(), None);
    }
}

//! Publish-subscribe for the WebSocket. A new subscriber gets a snapshot of its topic. After that
//! all subscribers get the same updates, which are computed once and conflated to at most ten per
//! second.
//!
//! Account updates are not conflated: the log follower publishes them at once.

mod accounts;
mod book;
mod host;
mod instruments;
mod outbox;
mod stats;
mod tape;
mod topic;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::extract::ws::Utf8Bytes;
use book::Levels;
pub(crate) use host::Checks;
use instruments::Rows;
pub(crate) use outbox::{Next, Outbox};
use rialto_broker::ledger::Change;
use rialto_protocol::types::{Nanos, SessionId, Symbol};
use serde_json::{Value, json};
pub(crate) use stats::Counters;
use tape::{Candles, Tape};
pub(crate) use topic::{Channel, Topic};

use crate::market::State;
use crate::views::ticker_of;

/// A topic's last published state, from which the next update is computed.
#[derive(Debug)]
enum Content {
    Instruments(Rows),
    Book(Levels),
    Trades(Tape),
    Candles(Candles),
    Ticker(Symbol, Value),
    Stats,
    /// The results of the host checks.
    Host(Value),
    /// Published by [`Hub::publish_accounts`], not by [`Hub::tick`].
    Account,
}

#[derive(Debug)]
struct Subscription {
    content: Content,
    subscribers: Vec<Subscriber>,
}

#[derive(Debug)]
struct Subscriber {
    outbox: Arc<Outbox>,
    /// Sequence number of the last event in the subscriber's snapshot.
    since: u64,
}

/// All topics that have subscribers.
#[derive(Debug)]
pub(crate) struct Hub {
    subscriptions: Mutex<Subscriptions>,
    counters: Counters,
    pub(crate) checks: Checks,
}

#[derive(Debug, Default)]
struct Subscriptions {
    by_topic: BTreeMap<Topic, Subscription>,
    /// The trading day of the published state.
    session: Option<SessionId>,
}

impl Hub {
    pub(crate) fn new(counters: Counters) -> Self {
        Self { subscriptions: Mutex::default(), counters, checks: Checks::default() }
    }

    /// Queues a snapshot of the topic and subscribes the outbox to its updates. Replaces any
    /// subscription to the same channel.
    pub(crate) fn subscribe(&self, topic: Topic, outbox: &Arc<Outbox>, state: &State) {
        let mut subscriptions = self.lock();
        subscriptions.remove(outbox, Some(topic.channel()));
        let subscription = subscriptions.by_topic.entry(topic).or_insert_with(|| {
            let content = Content::new(topic, state, &self.checks);
            Subscription { content, subscribers: Vec::new() }
        });
        let snapshot = subscription.content.snapshot(topic, state, &self.counters);
        outbox.push_snapshot(topic.channel(), encode(topic, "snapshot", snapshot));
        let since = state.view().sequence();
        subscription.subscribers.push(Subscriber { outbox: Arc::clone(outbox), since });
    }

    /// Ends the outbox's subscription to a channel.
    pub(crate) fn unsubscribe(&self, channel: Channel, outbox: &Arc<Outbox>) {
        self.lock().remove(outbox, Some(channel));
    }

    /// Ends all subscriptions of the outbox.
    pub(crate) fn unsubscribe_all(&self, outbox: &Arc<Outbox>) {
        self.lock().remove(outbox, None);
    }

    /// Publishes what changed since the last call. `due` is the tick's scheduled time; `is_second`
    /// is true once per second, for the slower topics.
    pub(crate) fn tick(&self, state: &State, due: Nanos, is_second: bool) {
        if is_second {
            self.counters.sample(state);
        }
        let mut subscriptions = self.lock();
        let session = state.view().day().map(|day| day.session);
        let is_new_day = subscriptions.session != session;
        subscriptions.session = session;
        for (&topic, subscription) in &mut subscriptions.by_topic {
            let is_account = matches!(subscription.content, Content::Account);
            let (kind, update) = if is_new_day && !is_account {
                subscription.content = Content::new(topic, state, &self.checks);
                ("snapshot", Some(subscription.content.snapshot(topic, state, &self.counters)))
            } else {
                subscription.content.update(state, self, due, is_second)
            };
            let Some(update) = update else { continue };
            subscription.publish(topic, u64::MAX, &encode(topic, kind, update));
        }
    }

    /// Publishes account changes to their subscribers.
    pub(crate) fn publish_accounts(&self, changes: &[Change], state: &State) {
        let mut subscriptions = self.lock();
        if changes.contains(&Change::Day) {
            for (&topic, subscription) in &mut subscriptions.by_topic {
                if let Content::Account = subscription.content {
                    let message = encode(topic, "snapshot", accounts::snapshot(topic, state));
                    subscription.publish(topic, u64::MAX, &message);
                }
            }
            return;
        }
        for (&topic, subscription) in &mut subscriptions.by_topic {
            if let Some((kind, update)) = accounts::update(topic, changes, state) {
                subscription.publish(topic, state.view().sequence(), &encode(topic, kind, update));
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Subscriptions> {
        self.subscriptions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subscriptions {
    /// Removes the outbox from the topics of one channel, or from all topics.
    fn remove(&mut self, outbox: &Arc<Outbox>, channel: Option<Channel>) {
        self.by_topic.retain(|topic, subscription| {
            if channel.is_none_or(|channel| channel == topic.channel()) {
                subscription
                    .subscribers
                    .retain(|subscriber| !Arc::ptr_eq(&subscriber.outbox, outbox));
            }
            !subscription.subscribers.is_empty()
        });
    }
}

impl Subscription {
    /// Queues a message for the subscribers whose snapshot is older than `sequence`.
    fn publish(&self, topic: Topic, sequence: u64, message: &Utf8Bytes) {
        for subscriber in self.subscribers.iter().filter(|subscriber| subscriber.since < sequence) {
            subscriber.outbox.push_update(topic.channel(), message.clone());
        }
    }
}

impl Content {
    /// The state of a topic when it gets its first subscriber.
    fn new(topic: Topic, state: &State, checks: &Checks) -> Self {
        match topic {
            Topic::Instruments => Self::Instruments(Rows::new(state)),
            Topic::Book(symbol, depth) => Self::Book(Levels::new(state, symbol, depth)),
            Topic::Trades(symbol) => Self::Trades(Tape::new(state, symbol)),
            Topic::Candles(symbol, resolution) => {
                Self::Candles(Candles::new(state, symbol, resolution))
            }
            Topic::Ticker(symbol) => Self::Ticker(symbol, ticker(state, symbol)),
            Topic::Stats => Self::Stats,
            Topic::Host => Self::Host(checks.get()),
            Topic::Account(_) | Topic::Orders(_) | Topic::Fills(_) => Self::Account,
        }
    }

    fn snapshot(&self, topic: Topic, state: &State, counters: &Counters) -> Value {
        match self {
            Self::Instruments(rows) => rows.snapshot(),
            Self::Book(levels) => levels.snapshot(),
            Self::Trades(tape) => tape.snapshot(state),
            Self::Candles(candles) => candles.snapshot(state),
            Self::Ticker(_, ticker) => ticker.clone(),
            Self::Stats => counters.snapshot(),
            Self::Host(checks) => json!({ "checks": checks }),
            Self::Account => accounts::snapshot(topic, state),
        }
    }

    /// The next message's type (`change` or `snapshot`), and its body if anything changed.
    fn update(
        &mut self,
        state: &State,
        hub: &Hub,
        due: Nanos,
        is_second: bool,
    ) -> (&'static str, Option<Value>) {
        match self {
            Self::Instruments(rows) if is_second => ("change", rows.update(state)),
            Self::Book(levels) => ("change", levels.update(state, due)),
            Self::Trades(tape) => tape.update(state),
            Self::Candles(candles) => candles.update(state),
            Self::Ticker(symbol, last) if is_second => {
                let now = ticker(state, *symbol);
                let is_new = *last != now;
                last.clone_from(&now);
                ("change", is_new.then_some(now))
            }
            Self::Stats if is_second => ("change", Some(hub.counters.snapshot())),
            Self::Host(last) if is_second => {
                let checks = hub.checks.get();
                let is_new = *last != checks;
                last.clone_from(&checks);
                ("change", is_new.then(|| json!({ "checks": checks })))
            }
            Self::Instruments(_)
            | Self::Ticker(..)
            | Self::Stats
            | Self::Host(_)
            | Self::Account => ("change", None),
        }
    }
}

/// An instrument's ticker, as in REST.
fn ticker(state: &State, symbol: Symbol) -> Value {
    let ticker = state.view().find(symbol).map(|instrument| ticker_of(state, instrument));
    ticker.map_or_else(|| json!({}), |ticker| json!(ticker))
}

/// Encodes a message, adding its channel and type.
fn encode(topic: Topic, kind: &str, mut message: Value) -> Utf8Bytes {
    message["channel"] = topic.channel().name().into();
    message["type"] = kind.into();
    message.to_string().into()
}

//! Publish-subscribe for the WebSocket. A new subscriber gets a snapshot of its topic. After that
//! all subscribers get the same updates, which are computed once and conflated to at most ten per
//! second.

mod accounts;
mod book;
mod close_reason;
mod host;
mod instruments;
pub(crate) mod open_streams;
mod outbox;
mod stats;
mod tape;
mod tickers;
mod topic;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

pub(crate) use accounts::AccountMessage;
use accounts::Accounts;
use book::Levels;
pub(crate) use close_reason::CloseReason;
pub(crate) use host::Checks;
use instruments::Rows;
use outbox::Wakeups;
pub(crate) use outbox::{Continuity, Message, Outbox, Outgoing};
use rialto_market_data::views::Instrument;
use rialto_protocol::types::{InstrumentId, Nanos, SessionId, Symbol};
use rialto_runtime::sync::lock;
use serde_json::{Value, json};
pub(crate) use stats::Counters;
use tape::{Candles, Tape};
use tickers::Tickers;
use tokio_tungstenite::tungstenite::Utf8Bytes;
pub(crate) use topic::{Channel, Topic};

use crate::market::books::Books;
use crate::views::ticker_of;

/// Maximum trades, orders or fills in one `change`. Some clients refuse messages above 1 MiB.
const EVENTS_PER_MESSAGE: usize = 1_000;

/// The body of a message, by its type.
#[derive(Debug)]
enum Update {
    Change(Value),
    Snapshot(Value),
    /// A snapshot that follows updates which the subscriber did not get.
    Lost(Value),
}

/// A topic's last published state, from which the next update is computed.
#[derive(Debug)]
enum Content {
    Instruments(Rows),
    Book(Levels),
    Trades(Tape),
    Candles(Candles),
    Ticker(Symbol, Value),
    Tickers(Tickers),
    Stats,
    /// The results of the host checks.
    Host(Value),
    /// A private topic has no content here.
    Account,
}

#[derive(Debug)]
struct Subscription {
    content: Content,
    /// The instrument that had the topic's symbol at first.
    instrument: Option<InstrumentId>,
    /// The encoded snapshot of `content`, until its next update.
    snapshot: Option<Utf8Bytes>,
    /// By [`Outbox::id`].
    subscribers: BTreeMap<usize, Arc<Outbox>>,
}

/// All topics that have subscribers.
#[derive(Debug)]
pub(crate) struct Hub {
    subscriptions: Mutex<Subscriptions>,
    pub(crate) accounts: Accounts,
    counters: Counters,
    pub(crate) checks: Checks,
}

#[derive(Debug)]
struct Subscriptions {
    by_topic: BTreeMap<Topic, Subscription>,
    /// The trading day of the published state.
    session: Option<SessionId>,
    /// The number of trades in the whole market at the last tick.
    trades: u64,
}

impl Hub {
    pub(crate) fn new(counters: Counters, state: &Books) -> Self {
        let subscriptions = Mutex::new(Subscriptions {
            by_topic: BTreeMap::new(),
            session: state.view().day().map(|day| day.session),
            trades: state.ledger.totals().trades,
        });
        Self { subscriptions, accounts: Accounts::default(), counters, checks: Checks::default() }
    }

    /// Subscribes the outbox to the updates of a public topic. Returns the snapshot, which must be
    /// sent before them.
    pub(crate) fn subscribe(
        &self,
        topic: Topic,
        continuity: Continuity,
        outbox: &Arc<Outbox>,
        state: &Books,
    ) -> Utf8Bytes {
        let mut subscriptions = lock(&self.subscriptions);
        if subscriptions.by_topic.get(&topic).is_some_and(|old| old.end_if_renamed(topic, state)) {
            subscriptions.by_topic.remove(&topic);
        }
        let subscription = subscriptions.by_topic.entry(topic).or_insert_with(|| {
            let content = Content::new(topic, state, &self.checks);
            let instrument = topic.symbol().and_then(|symbol| state.view().find(symbol));
            let instrument = instrument.map(Instrument::id);
            Subscription { content, instrument, snapshot: None, subscribers: BTreeMap::new() }
        });
        subscription.subscribers.insert(outbox.id(), Arc::clone(outbox));
        outbox.resume(topic);
        let Subscription { content, snapshot, .. } = subscription;
        let body = || content.snapshot(state, &self.counters);
        if continuity == Continuity::UpdatesLost && topic.channel().has_events() {
            return encode(topic, Update::Lost(body()));
        }
        snapshot.get_or_insert_with(|| encode(topic, Update::Snapshot(body()))).clone()
    }

    pub(crate) fn has_public(&self) -> bool {
        !lock(&self.subscriptions).by_topic.is_empty()
    }

    /// Closes the streams that have a public topic.
    pub(crate) fn close_public(&self, reason: CloseReason) {
        let subscriptions = lock(&self.subscriptions);
        let subscribers = subscriptions.by_topic.values().flat_map(|it| it.subscribers.values());
        for outbox in subscribers {
            outbox.close(reason);
        }
    }

    /// Ends the outbox's subscription to a topic, and drops its queued messages.
    pub(crate) fn unsubscribe(&self, topic: Topic, outbox: &Arc<Outbox>) {
        let mut subscriptions = lock(&self.subscriptions);
        if let Some(subscription) = subscriptions.by_topic.get_mut(&topic) {
            subscription.subscribers.remove(&outbox.id());
            // All tickers are costly to compute, so they stay until the next second: otherwise one
            // client could have them computed with every request.
            if subscription.subscribers.is_empty() && topic != Topic::Tickers {
                subscriptions.by_topic.remove(&topic);
            }
        }
        drop(subscriptions);
        self.accounts.unsubscribe(topic, outbox);
        outbox.forget(topic);
    }

    /// Publishes what changed since the last call. `due` is the tick's scheduled time; `is_second`
    /// is true once per second, for the slower topics.
    pub(crate) fn tick(&self, state: &Books, due: Nanos, is_second: bool) -> Wakeups {
        let mut wakeups = Wakeups::new();
        if is_second {
            self.counters.sample(state);
        }
        let mut subscriptions = lock(&self.subscriptions);
        let session = state.view().day().map(|day| day.session);
        let is_new_day = subscriptions.session != session;
        let first_of_day = subscriptions.first_of_day(state);
        subscriptions.session = session;
        subscriptions.trades = state.ledger.totals().trades;
        if is_second {
            subscriptions.by_topic.retain(|_, subscription| !subscription.subscribers.is_empty());
        }
        subscriptions.by_topic.retain(|topic, of| !of.end_if_renamed(*topic, state));
        for (&topic, subscription) in &mut subscriptions.by_topic {
            let updates = if is_new_day {
                subscription.content = match topic {
                    Topic::Trades(symbol) => Content::Trades(Tape::at_start_of_day(symbol)),
                    _ => Content::new(topic, state, &self.checks),
                };
                vec![first_of_day(subscription.content.snapshot(state, &self.counters))]
            } else {
                subscription.content.update(state, self, due, is_second)
            };
            subscription.snapshot.take_if(|_| !updates.is_empty());
            for update in updates {
                let message = Message::Text(encode(topic, update));
                wakeups.push(subscription.subscribers.values(), topic, &message);
            }
        }
        wakeups
    }
}

impl Subscriptions {
    /// The kind of a new day's first snapshot. A new day clears the state, so trades since the last
    /// tick may be gone unpublished.
    fn first_of_day(&self, state: &Books) -> fn(Value) -> Update {
        if state.ledger.totals().trades == self.trades { Update::Snapshot } else { Update::Lost }
    }
}

impl Subscription {
    /// Tells the subscribers if the topic's symbol no longer names their instrument. Returns
    /// whether that is so; the caller must then remove the subscription.
    fn end_if_renamed(&self, topic: Topic, state: &Books) -> bool {
        let Some((symbol, id)) = topic.symbol().zip(self.instrument) else { return false };
        let new = state.view().instrument(id).map(Instrument::symbol).filter(|new| *new != symbol);
        if new.is_none() && state.view().find(symbol).is_none_or(|holder| holder.id() == id) {
            return false;
        }
        let message = json!({
            "type": "error",
            "code": "SYMBOL_CHANGED",
            "message": "the subscription has ended: its instrument no longer has this symbol",
            "subscription": topic.channel().name(),
            "symbol": symbol.text(),
            "newSymbol": new.map(|new| new.text()),
        });
        let message = Utf8Bytes::from(message.to_string());
        for outbox in self.subscribers.values() {
            outbox.push_last(topic, message.clone());
        }
        true
    }
}

impl Content {
    /// The state of a topic when it gets its first subscriber.
    fn new(topic: Topic, state: &Books, checks: &Checks) -> Self {
        match topic {
            Topic::Instruments => Self::Instruments(Rows::new(state)),
            Topic::Instrument(symbol) => {
                Self::Instruments(Rows::of(state, state.view().find(symbol)))
            }
            Topic::Book(symbol, depth) => Self::Book(Levels::new(state, symbol, depth)),
            Topic::Trades(symbol) => Self::Trades(Tape::new(state, symbol)),
            Topic::Candles(symbol, resolution) => {
                Self::Candles(Candles::new(state, symbol, resolution))
            }
            Topic::Ticker(symbol) => Self::Ticker(symbol, ticker(state, symbol)),
            Topic::Tickers => Self::Tickers(Tickers::new(state)),
            Topic::Stats => Self::Stats,
            Topic::Host => Self::Host(checks.get()),
            Topic::Account(_) | Topic::Orders(_) | Topic::Fills(_) => Self::Account,
        }
    }

    fn snapshot(&self, state: &Books, counters: &Counters) -> Value {
        match self {
            Self::Instruments(rows) => rows.snapshot(),
            Self::Book(levels) => levels.snapshot(),
            Self::Trades(tape) => tape.snapshot(state),
            Self::Candles(candles) => candles.snapshot(state),
            Self::Ticker(_, ticker) => ticker.clone(),
            Self::Tickers(tickers) => tickers.snapshot(),
            Self::Stats => counters.snapshot(),
            Self::Host(checks) => json!({ "checks": checks }),
            Self::Account => json!({}),
        }
    }

    /// The messages that report what changed.
    fn update(&mut self, state: &Books, hub: &Hub, due: Nanos, is_second: bool) -> Vec<Update> {
        let change = match self {
            Self::Trades(tape) => return tape.update(state),
            Self::Candles(candles) => return candles.update(state).into_iter().collect(),
            Self::Book(levels) => levels.update(state, due),
            _ if !is_second => None,
            Self::Instruments(rows) => rows.update(state),
            Self::Ticker(symbol, last) => {
                let now = ticker(state, *symbol);
                (std::mem::replace(last, now.clone()) != now).then_some(now)
            }
            Self::Tickers(tickers) => tickers.update(state),
            Self::Stats => Some(hub.counters.snapshot()),
            Self::Host(last) => {
                let now = hub.checks.get();
                (std::mem::replace(last, now.clone()) != now).then(|| json!({ "checks": now }))
            }
            Self::Account => None,
        };
        change.map(Update::Change).into_iter().collect()
    }
}

/// An instrument's ticker, as in REST.
fn ticker(state: &Books, symbol: Symbol) -> Value {
    let ticker = state.view().find(symbol).map(|instrument| ticker_of(state, instrument));
    ticker.map_or_else(|| json!({}), |ticker| json!(ticker))
}

/// The text of the key `lost`.
fn lost(topic: Topic) -> Option<String> {
    Some(format!("updates may be missing; to get them: {}", topic.channel().recovery()?))
}

/// Encodes a message, adding its channel and type.
fn encode(topic: Topic, update: Update) -> Utf8Bytes {
    let (kind, mut message) = match update {
        Update::Change(body) => ("change", body),
        Update::Snapshot(body) => ("snapshot", body),
        Update::Lost(mut body) => {
            if let Some(text) = lost(topic) {
                body["lost"] = text.into();
            }
            ("snapshot", body)
        }
    };
    message["channel"] = topic.channel().name().into();
    message["type"] = kind.into();
    message.to_string().into()
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::AccountId;

    use super::*;

    #[test]
    fn a_snapshot_after_dropped_events_names_the_request_that_has_them() {
        let (symbol, account) = (Symbol::new("ACME").unwrap(), AccountId(1));
        for (topic, request) in [
            (Topic::Trades(symbol), Some("GET /v1/marketdata/trades")),
            (Topic::Orders(account), Some("GET /v1/orders")),
            (Topic::Fills(account), Some("GET /v1/execution")),
            (Topic::Account(account), None),
            (Topic::Tickers, None),
        ] {
            let message = encode(topic, Update::Lost(json!({})));
            let message: Value = serde_json::from_str(&message).unwrap();
            assert_eq!(message["type"], "snapshot");
            let lost = message["lost"].as_str();
            assert_eq!(lost.zip(request).map(|(a, b)| a.contains(b)), request.map(|_| true));
            assert_eq!(lost.is_some(), request.is_some());
        }
    }
}

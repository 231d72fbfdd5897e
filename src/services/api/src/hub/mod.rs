//! What WebSocket clients subscribe to. A new reader of a topic gets a whole picture. After that
//! all readers get the same changes, which are computed once, at most ten times a second.
//!
//! Changes of accounts are sent at once, by the thread that follows the log.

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

/// What the readers of a topic have got so far.
#[derive(Debug)]
enum Content {
    Instruments(Rows),
    Book(Levels),
    Trades(Tape),
    Candles(Candles),
    Ticker(Symbol, Value),
    Stats,
    /// The results of the checks.
    Host(Value),
    /// Sent by [`Hub::tell_accounts`], not by [`Hub::tick`].
    Private,
}

#[derive(Debug)]
struct Subject {
    content: Content,
    readers: Vec<Reader>,
}

#[derive(Debug)]
struct Reader {
    outbox: Arc<Outbox>,
    /// The last event that is in the reader's first picture.
    since: u64,
}

/// All topics that somebody reads.
#[derive(Debug)]
pub(crate) struct Hub {
    subjects: Mutex<Subjects>,
    counters: Counters,
    pub(crate) checks: Checks,
}

#[derive(Debug, Default)]
struct Subjects {
    by_topic: BTreeMap<Topic, Subject>,
    /// The trading day that they show.
    session: Option<SessionId>,
}

impl Hub {
    pub(crate) fn new(counters: Counters) -> Self {
        Self { subjects: Mutex::default(), counters, checks: Checks::default() }
    }

    /// Puts a whole picture of the topic into the outbox, and from then on what changes. Another
    /// topic of the same channel ends.
    pub(crate) fn subscribe(&self, topic: Topic, outbox: &Arc<Outbox>, state: &State) {
        let mut subjects = self.lock();
        subjects.leave(outbox, Some(topic.channel()));
        let subject = subjects.by_topic.entry(topic).or_insert_with(|| {
            let content = Content::new(topic, state, &self.checks);
            Subject { content, readers: Vec::new() }
        });
        let picture = subject.content.picture(topic, state, &self.counters);
        outbox.begin(topic.channel(), text(topic, "snapshot", picture));
        let since = state.view().sequence();
        subject.readers.push(Reader { outbox: Arc::clone(outbox), since });
    }

    /// Ends the outbox's subscription to a channel.
    pub(crate) fn unsubscribe(&self, channel: Channel, outbox: &Arc<Outbox>) {
        self.lock().leave(outbox, Some(channel));
    }

    /// Ends all subscriptions of the outbox.
    pub(crate) fn leave(&self, outbox: &Arc<Outbox>) {
        self.lock().leave(outbox, None);
    }

    /// Sends what changed since the last call. The messages are `due` at this time. `is_second` is
    /// true once a second, for the topics that change only then.
    pub(crate) fn tick(&self, state: &State, due: Nanos, is_second: bool) {
        if is_second {
            self.counters.look(state);
        }
        let mut subjects = self.lock();
        let session = state.view().day().map(|day| day.session);
        let is_new_day = subjects.session != session;
        subjects.session = session;
        for (&topic, subject) in &mut subjects.by_topic {
            let is_private = matches!(subject.content, Content::Private);
            let (kind, news) = if is_new_day && !is_private {
                subject.content = Content::new(topic, state, &self.checks);
                ("snapshot", Some(subject.content.picture(topic, state, &self.counters)))
            } else {
                subject.content.news(state, self, due, is_second)
            };
            let Some(news) = news else { continue };
            subject.tell(topic, u64::MAX, &text(topic, kind, news));
        }
    }

    /// Sends the changes of accounts to those who watch them.
    pub(crate) fn tell_accounts(&self, changes: &[Change], state: &State) {
        let mut subjects = self.lock();
        if changes.contains(&Change::Day) {
            for (&topic, subject) in &mut subjects.by_topic {
                if let Content::Private = subject.content {
                    let message = text(topic, "snapshot", accounts::picture(topic, state));
                    subject.tell(topic, u64::MAX, &message);
                }
            }
            return;
        }
        for (&topic, subject) in &mut subjects.by_topic {
            if let Some((kind, news)) = accounts::news(topic, changes, state) {
                subject.tell(topic, state.view().sequence(), &text(topic, kind, news));
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Subjects> {
        self.subjects.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Subjects {
    /// Takes the outbox from the topics of a channel, or from all.
    fn leave(&mut self, outbox: &Arc<Outbox>, channel: Option<Channel>) {
        self.by_topic.retain(|topic, subject| {
            if channel.is_none_or(|channel| channel == topic.channel()) {
                subject.readers.retain(|reader| !Arc::ptr_eq(&reader.outbox, outbox));
            }
            !subject.readers.is_empty()
        });
    }
}

impl Subject {
    /// Tells the readers whose picture is older than `sequence`.
    fn tell(&self, topic: Topic, sequence: u64, message: &Utf8Bytes) {
        for reader in self.readers.iter().filter(|reader| reader.since < sequence) {
            reader.outbox.put(topic.channel(), message.clone());
        }
    }
}

impl Content {
    /// The content at its first reader, from which the next changes are counted.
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
            Topic::Account(_) | Topic::Orders(_) | Topic::Fills(_) => Self::Private,
        }
    }

    fn picture(&self, topic: Topic, state: &State, counters: &Counters) -> Value {
        match self {
            Self::Instruments(rows) => rows.picture(),
            Self::Book(levels) => levels.picture(),
            Self::Trades(tape) => tape.picture(state),
            Self::Candles(candles) => candles.picture(state),
            Self::Ticker(_, ticker) => ticker.clone(),
            Self::Stats => counters.picture(),
            Self::Host(checks) => json!({ "checks": checks }),
            Self::Private => accounts::picture(topic, state),
        }
    }

    /// What changed, and whether that is a whole picture.
    fn news(
        &mut self,
        state: &State,
        hub: &Hub,
        due: Nanos,
        is_second: bool,
    ) -> (&'static str, Option<Value>) {
        match self {
            Self::Instruments(rows) if is_second => ("change", rows.news(state)),
            Self::Book(levels) => ("change", levels.news(state, due)),
            Self::Trades(tape) => tape.news(state),
            Self::Candles(candles) => candles.news(state),
            Self::Ticker(symbol, known) if is_second => {
                let now = ticker(state, *symbol);
                let is_new = *known != now;
                known.clone_from(&now);
                ("change", is_new.then_some(now))
            }
            Self::Stats if is_second => ("change", Some(hub.counters.picture())),
            Self::Host(known) if is_second => {
                let checks = hub.checks.get();
                let is_new = *known != checks;
                known.clone_from(&checks);
                ("change", is_new.then(|| json!({ "checks": checks })))
            }
            Self::Instruments(_)
            | Self::Ticker(..)
            | Self::Stats
            | Self::Host(_)
            | Self::Private => ("change", None),
        }
    }
}

/// The day of an instrument at a glance, as in REST.
fn ticker(state: &State, symbol: Symbol) -> Value {
    let ticker = state.view().find(symbol).map(|instrument| ticker_of(state, instrument));
    ticker.map_or_else(|| json!({}), |ticker| json!(ticker))
}

/// A message: what a topic has to say, with its channel and its kind.
fn text(topic: Topic, kind: &str, mut message: Value) -> Utf8Bytes {
    message["channel"] = topic.channel().name().into();
    message["type"] = kind.into();
    message.to_string().into()
}

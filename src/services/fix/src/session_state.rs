//! What a broker has asked for, and what he is to be told: the memory of a session that outlives
//! its connections.
//!
//! A request stays here until its answer is filed in the session's journal, and an answer until it
//! is filed too. So what a lost connection, a killed gateway or a killed leader leaves open is
//! asked for again or told again, and nothing else is.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use rialto_protocol::types::{ClientOrderId, OrderRef};
use rialto_protocol::wire::ouch::{Enter, MassCancel, Options, Replace};

use crate::counters::COUNTS;
use crate::outbox::Outbox;
use crate::report::Told;

/// A request of the broker. Orders, replaces and mass cancels get their numbers when they are sent.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    Enter(Enter, Options),
    Replace {
        order: OrderRef,
        by: Replace,
        options: Options,
    },
    Cancel {
        order: OrderRef,
        number: u32,
    },
    MassCancel {
        message: MassCancel,
        options: Options,
        kind: u8,
    },
    /// The gateway has answered it itself.
    Refused,
}

/// A request whose answer is not filed yet.
#[derive(Clone, Debug)]
pub(crate) struct Asked {
    /// The number of its message; 0 after a reset of the numbers.
    inbound: u64,
    pub(crate) request: Request,
    /// The request's `ClOrdID`, and the one of the order that it is about.
    pub(crate) id: ClientOrderId,
    pub(crate) original: ClientOrderId,
    /// The number under which the exchange got it.
    number: Option<u32>,
    /// Whether it was sent through an earlier session, which may have lost it.
    pub(crate) is_repeated: bool,
    is_answered: bool,
    since: Instant,
    sent: Option<Instant>,
    /// From its sending to its answer in the event log.
    at_exchange: Option<Duration>,
}

/// The place of a request.
pub(crate) type Key = u64;

/// An answer that is not filed yet.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) told: Told,
    /// The request that it answers.
    pub(crate) answers: Option<Key>,
}

#[derive(Debug, Default)]
pub(crate) struct Dealings {
    asked: BTreeMap<Key, Asked>,
    next: Key,
    by_number: HashMap<u32, Key>,
    by_id: HashMap<ClientOrderId, Key>,
    /// Requests that the exchange has not answered.
    waiting: usize,
    /// Cancels and replaces by the order that they are about.
    by_order: HashMap<OrderRef, Vec<Key>>,
    outbox: Outbox,
    /// How many entries of the outbox the connection of now has got.
    handed: usize,
    /// When this connection began.
    connected: Option<Instant>,
    /// The last event that a filed report has told of.
    told: u64,
    /// The number of the last message that was taken from the broker.
    heard: u64,
    /// The engine has lost messages that it had received, and is about to count them as taken.
    is_losing: bool,
}

/// How far the broker and the exchange are in agreement. It is filed with each message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    /// All messages of the broker up to this one have their answers in the journal.
    pub(crate) done: u64,
    /// The event log is told up to this event.
    pub(crate) told: u64,
}

impl Dealings {
    /// Those of a session whose reports wait here.
    pub(crate) fn new(outbox: Outbox) -> Self {
        Self { outbox, ..Self::default() }
    }

    /// Continues where the journal ends.
    pub(crate) fn resume(&mut self, Progress { done, told }: Progress) {
        (self.heard, self.told) = (done, told);
    }

    pub(crate) fn progress(&self) -> Progress {
        Progress { done: self.done(None), told: self.told }
    }

    /// The last message of the broker such that it and all before it have their answers filed, once
    /// this request has its own.
    fn done(&self, answered: Option<Key>) -> u64 {
        let open = self.asked.iter().filter(|(key, _)| Some(**key) != answered);
        let open = open.map(|(_, asked)| asked.inbound).find(|inbound| *inbound > 0);
        open.map_or(self.heard, |open| self.heard.min(open - 1))
    }

    /// All messages up to this one were taken.
    pub(crate) fn hear(&mut self, inbound: u64) {
        if !std::mem::take(&mut self.is_losing) {
            self.heard = self.heard.max(inbound);
        }
    }

    /// The next number that is to be heard covers messages that nobody has taken: the broker must
    /// send them again.
    pub(crate) const fn lose(&mut self) {
        self.is_losing = true;
    }

    /// The last message that was taken.
    pub(crate) const fn heard(&self) -> u64 {
        self.heard
    }

    /// The broker numbers his messages from 1 again.
    pub(crate) fn renumber(&mut self) {
        self.heard = 0;
        self.asked.values_mut().for_each(|asked| asked.inbound = 0);
    }

    /// Notes a request. `inbound` is the number of its message.
    pub(crate) fn ask(
        &mut self,
        inbound: u64,
        request: Request,
        (id, original): (ClientOrderId, ClientOrderId),
    ) -> Key {
        let key = self.next;
        self.next += 1;
        if let Request::Replace { order, .. } | Request::Cancel { order, .. } = request {
            self.by_order.entry(order).or_default().push(key);
        }
        let is_answered = matches!(request, Request::Refused);
        self.waiting += usize::from(!is_answered);
        self.by_id.insert(id, key);
        // Messages are taken in their order.
        self.heard = self.heard.max(inbound);
        let asked = Asked {
            inbound,
            request,
            id,
            original,
            number: None,
            is_repeated: false,
            is_answered,
            since: Instant::now(),
            sent: None,
            at_exchange: None,
        };
        self.asked.insert(key, asked);
        key
    }

    /// Whether a request with this `ClOrdID` waits for its answer.
    pub(crate) fn awaits(&self, id: ClientOrderId) -> bool {
        self.by_id.contains_key(&id)
    }

    /// Whether any request waits for the exchange.
    pub(crate) const fn is_waiting(&self) -> bool {
        self.waiting > 0
    }

    /// The requests that the exchange never got, because their session broke off.
    pub(crate) fn lost(&mut self) -> Vec<Key> {
        self.by_number.clear();
        let open = self.asked.iter_mut().filter(|(_, asked)| !asked.is_answered);
        let lost = open.map(|(key, asked)| {
            asked.is_repeated |= asked.number.take().is_some();
            *key
        });
        lost.collect()
    }

    /// The request to send under this number; `None` if it was sent already or needs no sending.
    pub(crate) fn send(&mut self, key: Key, number: u32) -> Option<&Asked> {
        let asked = self.asked.get_mut(&key)?;
        if asked.is_answered || asked.number.is_some() {
            return None;
        }
        let number = if let Request::Cancel { number, .. } = asked.request {
            number
        } else {
            self.by_number.insert(number, key);
            number
        };
        (asked.number, asked.sent) = (Some(number), Some(Instant::now()));
        Some(asked)
    }

    /// The exchange has answered the request with this number.
    pub(crate) fn answered(&mut self, number: u32) -> Option<(Key, Asked)> {
        let key = self.by_number.remove(&number)?;
        self.close(key).map(|asked| (key, asked))
    }

    /// The exchange has not taken the cancel of the order with this number.
    pub(crate) fn cancel_answered(&mut self, number: u32) -> Option<(Key, Asked)> {
        let is_it = |asked: &Asked| {
            !asked.is_answered
                && matches!(asked.request, Request::Cancel { number: of, .. } if of == number)
        };
        let key = self.asked.iter().find(|(_, asked)| is_it(asked)).map(|(key, _)| *key)?;
        self.close(key).map(|asked| (key, asked))
    }

    /// The requests about an order that has ended: the exchange does not answer them.
    pub(crate) fn order_ended(&mut self, order: OrderRef) -> Vec<(Key, Asked)> {
        let keys = self.by_order.remove(&order).unwrap_or_default();
        keys.into_iter().filter_map(|key| self.close(key).map(|asked| (key, asked))).collect()
    }

    /// The requests that nobody will answer, because the trading day has ended.
    pub(crate) fn day_ended(&mut self) -> Vec<(Key, Asked)> {
        self.by_number.clear();
        self.by_order.clear();
        let keys: Vec<_> = self.asked.keys().copied().collect();
        keys.into_iter().filter_map(|key| self.close(key).map(|asked| (key, asked))).collect()
    }

    /// The requests that were never sent, and have waited longer than this for a session with the
    /// exchange.
    pub(crate) fn stale(&mut self, age: Duration) -> Vec<(Key, Asked)> {
        let is_stale = |asked: &Asked| {
            asked.number.is_none() && !asked.is_repeated && asked.since.elapsed() > age
        };
        let keys = self.asked.iter().filter(|(_, asked)| is_stale(asked)).map(|(key, _)| *key);
        let keys: Vec<_> = keys.collect();
        keys.into_iter().filter_map(|key| self.close(key).map(|asked| (key, asked))).collect()
    }

    /// `None` if the request had its answer.
    fn close(&mut self, key: Key) -> Option<Asked> {
        let asked = self.asked.get_mut(&key).filter(|asked| !asked.is_answered)?;
        asked.is_answered = true;
        asked.at_exchange = asked.sent.map(|sent| sent.elapsed());
        self.waiting -= 1;
        let asked = asked.clone();
        if let Request::Replace { order, .. } | Request::Cancel { order, .. } = asked.request
            && let Some(keys) = self.by_order.get_mut(&order)
        {
            keys.retain(|other| *other != key);
            if keys.is_empty() {
                self.by_order.remove(&order);
            }
        }
        Some(asked)
    }

    /// Nothing up to this event is to be told.
    pub(crate) fn skip(&mut self, event: u64) {
        let mut others = self.outbox.anew();
        std::mem::swap(&mut self.outbox, &mut others);
        while others.get(0).is_some()
            && let Some(entry) = others.remove(0)
        {
            if entry.told.event().is_none_or(|told| told > event) {
                self.outbox.push(entry);
            }
        }
        self.told = event;
    }

    /// A trading day begins with this event. If no report waits, the broker has been told of all
    /// events before it.
    pub(crate) fn begin_day(&mut self, event: u64) {
        if self.outbox.is_empty() {
            self.told = self.told.max(event);
        }
    }

    /// Has the broker told something, unless a filed report has told it already.
    pub(crate) fn tell(&mut self, entry: Entry) {
        if entry.told.event().is_none_or(|event| event > self.told) {
            self.outbox.push(entry);
        } else if let Some(key) = entry.answers {
            self.forget(key);
        }
    }

    /// The request's answer is filed, or it needs none.
    pub(crate) fn forget(&mut self, key: Key) {
        if let Some(asked) = self.asked.remove(&key)
            && self.by_id.get(&asked.id) == Some(&key)
        {
            self.by_id.remove(&asked.id);
        }
    }

    /// What the connection is to get next.
    pub(crate) fn next(&mut self) -> Option<&Told> {
        let entry = self.outbox.get(self.handed)?;
        self.handed += 1;
        Some(&entry.told)
    }

    /// Another connection begins: it gets all that is not filed.
    pub(crate) fn begin_again(&mut self) {
        (self.handed, self.connected) = (0, Some(Instant::now()));
    }

    /// The last message that was handed out cannot be written.
    pub(crate) fn drop_last(&mut self) {
        if let Some(last) = self.handed.checked_sub(1) {
            self.handed = last;
            self.remove(last);
        }
    }

    /// The progress when this message is filed, which [`Dealings::filed`] confirms.
    pub(crate) fn filing(&self, kind: &str, frame: &[u8]) -> (bool, Progress) {
        let first = self.outbox.front().filter(|_| self.handed > 0);
        let Some(entry) = first.filter(|first| first.told.is(kind, frame)) else {
            return (false, self.progress());
        };
        let told = entry.told.event().map_or(self.told, |event| event.max(self.told));
        (true, Progress { done: self.done(entry.answers), told })
    }

    /// The first entry of the outbox was filed.
    pub(crate) fn filed(&mut self, told: u64) {
        self.told = told;
        // Another connection may have begun while this one's last message was written.
        self.handed = self.handed.saturating_sub(1);
        self.count_first();
        self.remove(0);
    }

    /// Counts the first entry of the outbox. The times of an order say nothing if its broker was
    /// away meanwhile.
    fn count_first(&self) {
        let Some(Entry { told, answers }) = self.outbox.front() else { return };
        if let Some(reason) = told.refused_for() {
            COUNTS.refuse(reason);
        }
        let asked = answers.and_then(|key| self.asked.get(&key));
        if let Some(asked @ Asked { request: Request::Enter(..), .. }) = asked
            && self.connected.is_some_and(|connected| connected < asked.since)
        {
            COUNTS.time(asked.since.elapsed(), asked.at_exchange);
        }
    }

    /// Requests without a report that is filed, and reports that wait.
    pub(crate) fn open(&self) -> (usize, usize) {
        (self.asked.len(), self.outbox.len())
    }

    fn remove(&mut self, place: usize) {
        if let Some(Entry { answers: Some(key), .. }) = self.outbox.remove(place) {
            self.forget(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Nanos;

    use super::*;
    use crate::report::{ExecId, Refusal};

    fn id(text: &str) -> ClientOrderId {
        ClientOrderId::new(text).unwrap()
    }

    fn report(event: u64) -> Told {
        Told::Refusal(Box::new(Refusal {
            id: ExecId::Event(event),
            time: Nanos::ZERO,
            order: id("a"),
            echo: Vec::new(),
            reason: 0,
            text: "".into(),
            is_status: false,
        }))
    }

    fn file(dealings: &mut Dealings, event: u64) -> Progress {
        let frame = format!("35=8\u{1}17={event}\u{1}");
        let (tells, progress) = dealings.filing("8", frame.as_bytes());
        assert!(tells);
        dealings.filed(progress.told);
        progress
    }

    /// A cancel, which needs no more than the number of its order.
    fn cancel(order: u64) -> Request {
        Request::Cancel { order: OrderRef(order), number: 7 }
    }

    #[test]
    fn a_message_is_done_when_its_answer_is_filed() {
        let mut dealings = Dealings::default();
        let first = dealings.ask(5, cancel(1), (id("a"), id("x")));
        let second = dealings.ask(6, cancel(2), (id("b"), id("y")));
        dealings.hear(7);
        assert_eq!(dealings.progress(), Progress { done: 4, told: 0 });
        dealings.tell(Entry { told: report(40), answers: Some(second) });
        dealings.tell(Entry { told: report(41), answers: Some(first) });
        assert!(dealings.next().is_some() && dealings.next().is_some());
        assert_eq!(file(&mut dealings, 40), Progress { done: 4, told: 40 });
        // The connection broke off: the other report is handed out again.
        dealings.begin_again();
        assert!(dealings.next().is_some() && dealings.next().is_none());
        assert_eq!(file(&mut dealings, 41), Progress { done: 7, told: 41 });
        // What is told is not told again.
        dealings.tell(Entry { told: report(41), answers: None });
        assert!(dealings.next().is_none());
    }

    #[test]
    fn what_the_exchange_never_got_is_sent_again_and_nothing_else() {
        let mut dealings = Dealings::default();
        let keys = [1, 2, 3].map(|order| dealings.ask(order, cancel(order), (id("a"), id("x"))));
        assert!(dealings.send(keys[0], 0).is_some() && dealings.send(keys[1], 0).is_some());
        assert!(dealings.send(keys[0], 0).is_none());
        assert_eq!(dealings.order_ended(OrderRef(1)).len(), 1);
        assert_eq!(dealings.lost(), keys[1..]);
        assert!(dealings.send(keys[1], 0).is_some_and(|asked| asked.is_repeated));
        assert!(dealings.send(keys[2], 0).is_some_and(|asked| !asked.is_repeated));
        assert_eq!(dealings.day_ended().len(), 2);
        assert!(!dealings.is_waiting());
    }
}

//! A session's requests, from their arrival until their answers are journaled.
//!
//! The exchange takes a session's requests in order, and ignores a cancel or replace that has no
//! effect. So a request that is still unanswered when the log has the answer to a later one, or to
//! a barrier, was ignored.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::ops::Range;
use std::time::{Duration, Instant};

use rialto_broker::terms::Terms;
use rialto_protocol::types::{AccountId, ClientOrderId, Symbol};
use rialto_protocol::wire::ouch::{Enter, MassCancel, Options, Replace};

use crate::execution_reports::Age;
use crate::mass_cancels::MassCancels;
use crate::refusals::Refusals;
use crate::report::{Echo, MassCancelReport, Report};
use crate::sweeps::Sweeps;

/// A broker's request in OUCH form. Its `UserRefNum`, and that of the order that it cancels or
/// replaces, are filled in when it is sent.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    Enter(Enter, Options, Terms),
    /// The flag says that it only lowers the quantity.
    Replace(Replace, Options, Terms, bool),
    Cancel,
    MassCancel {
        message: MassCancel,
        options: Options,
        kind: u8,
    },
    /// Answered from the view, once the exchange has answered all earlier requests.
    Query(Box<Query>),
    /// Answered by the gateway at once.
    Local,
}

impl Request {
    /// Whether the request makes an order if it is accepted.
    pub(crate) const fn makes_order(&self) -> bool {
        matches!(self, Self::Enter(..) | Self::Replace(..))
    }

    pub(crate) const fn adds_risk(&self) -> bool {
        matches!(self, Self::Enter(..) | Self::Replace(.., false))
    }
}

/// A request for the state of orders.
#[derive(Clone, Debug)]
pub(crate) struct Query {
    pub(crate) kind: QueryKind,
    /// The fields of the request that its answer repeats.
    pub(crate) echo: Echo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueryKind {
    /// An `OrderStatusRequest`, or a resend of a request that was carried out.
    Status,
    /// A new order with a used `ClOrdID`.
    Duplicate,
    /// An `OrderMassStatusRequest`, with its filters.
    MassStatus { symbol: Option<Symbol>, side: Option<u8>, account: Option<AccountId> },
}

/// An order as OUCH names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Target {
    /// The `UserRefIdx`. The gateway enters its own orders on channel 0.
    pub(crate) channel: u8,
    /// The `UserRefNum`.
    pub(crate) number: u32,
}

/// A request whose answer is not journaled yet.
#[derive(Clone, Debug)]
pub(crate) struct PendingRequest {
    /// The `MsgSeqNum` of the request; 0 after a sequence reset.
    pub(crate) seq_num: u64,
    pub(crate) request: Request,
    /// The request's `ClOrdID` and `OrigClOrdID`.
    pub(crate) id: ClientOrderId,
    pub(crate) original: ClientOrderId,
    /// Its own `UserRefNum` in the current OUCH session. A cancel has none.
    pub(crate) number: Option<u32>,
    /// The order that it named when it was sent.
    pub(crate) target: Option<Target>,
    /// Whether an earlier OUCH session may have delivered it. Then only the log can tell its fate,
    /// and it never times out.
    pub(crate) is_in_doubt: bool,
    /// Whether its message has `PossDupFlag` or `PossResend`.
    pub(crate) is_resend: bool,
    /// Whether another gateway may have answered it, so that it must not add risk.
    pub(crate) is_doubted: bool,
    pub(crate) age: Age,
    /// Once a mass cancel is closed, the orders that its [sweep](Sweeps) has canceled.
    pub(crate) swept: u32,
    pub(crate) received: Instant,
    sent: Option<Instant>,
    /// Time from sending it over OUCH to its answer in the event log.
    pub(crate) exchange_latency: Option<Duration>,
}

/// Identifies a pending request; rises in order of arrival.
pub(crate) type RequestKey = u64;

/// A request that has just been closed, and must get its answer.
pub(crate) type Closed = (RequestKey, PendingRequest);

/// A message of the current OUCH session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sent {
    Numbered(RequestKey, u32),
    Cancel(RequestKey),
    Barrier,
}

#[derive(Debug, Default)]
pub(crate) struct Requests {
    all: BTreeMap<RequestKey, PendingRequest>,
    next_key: RequestKey,
    /// The requests that wait for the exchange.
    unanswered: BTreeSet<RequestKey>,
    /// The unanswered requests by `ClOrdID`.
    by_id: HashMap<ClientOrderId, RequestKey>,
    unsent: VecDeque<RequestKey>,
    /// In the order of sending, from the first message that the exchange may not have taken yet.
    sent: VecDeque<Sent>,
    /// The `UserRefNum`s in `sent`.
    numbers: Range<u32>,
    /// The unanswered cancels and replaces that were sent, oldest first.
    by_target: HashMap<Target, VecDeque<RequestKey>>,
    /// The cancels and replaces sent since the last barrier.
    unguarded: Vec<RequestKey>,
    queries: VecDeque<RequestKey>,
    /// Resent messages whose outcome is in the unread part of the log. Each has a placeholder in
    /// `all`, which keeps its place in the order and its `MsgSeqNum` unanswered.
    pub(crate) deferred: Vec<(RequestKey, Vec<u8>)>,
    /// When the log last showed the start of an OUCH session.
    pub(crate) synced: Option<Instant>,
    pub(crate) refusals: Refusals,
    pub(crate) mass_cancels: MassCancels,
    pub(crate) sweeps: Sweeps,
}

impl PendingRequest {
    /// A request with its `MsgSeqNum`, `ClOrdID` and `OrigClOrdID`.
    pub(crate) fn new(
        seq_num: u64,
        request: Request,
        (id, original): (ClientOrderId, ClientOrderId),
    ) -> Self {
        Self {
            seq_num,
            request,
            id,
            original,
            number: None,
            target: None,
            is_in_doubt: false,
            is_resend: false,
            is_doubted: false,
            age: Age::default(),
            swept: 0,
            received: Instant::now(),
            sent: None,
            exchange_latency: None,
        }
    }
}

impl Requests {
    pub(crate) fn add(&mut self, pending: PendingRequest) -> RequestKey {
        self.next_key += 1;
        self.insert(self.next_key - 1, pending)
    }

    /// Adds a request under a new key, or in the place of its placeholder.
    pub(crate) fn insert(&mut self, key: RequestKey, pending: PendingRequest) -> RequestKey {
        match pending.request {
            Request::Local => {}
            Request::Query(_) => self.queries.push_back(key),
            _ => {
                if !pending.is_in_doubt {
                    self.refusals.forget(pending.id);
                }
                self.unanswered.insert(key);
                self.by_id.entry(pending.id).or_insert(key);
                self.unsent.push_back(key);
            }
        }
        self.all.insert(key, pending);
        key
    }

    /// Removes a request whose answer is journaled, or that needs none.
    pub(crate) fn remove(&mut self, key: RequestKey) {
        self.all.remove(&key);
    }

    pub(crate) fn get(&self, key: RequestKey) -> Option<&PendingRequest> {
        self.all.get(&key)
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// The `MsgSeqNum` of each pending request, oldest first.
    pub(crate) fn seq_nums(&self) -> impl Iterator<Item = (RequestKey, u64)> {
        self.all.iter().map(|(key, pending)| (*key, pending.seq_num))
    }

    /// Handles a sequence reset, after which the broker cannot resend these requests.
    pub(crate) fn reset_seq_nums(&mut self) {
        self.all.values_mut().for_each(|pending| pending.seq_num = 0);
        self.mass_cancels.pass(u64::MAX);
    }

    /// Whether an OUCH session has begun in this process. Until then, requests that the previous
    /// process sent may be missing from the view.
    pub(crate) const fn has_synced(&self) -> bool {
        self.synced.is_some()
    }

    /// Whether any request waits for the exchange.
    pub(crate) fn awaits_exchange(&self) -> bool {
        !self.unanswered.is_empty()
    }

    /// Whether a request that waits for the exchange may leave a new order in the book.
    pub(crate) fn awaits_orders(&self) -> bool {
        let mut waiting = self.unanswered.iter().filter_map(|key| self.get(*key));
        waiting.any(|it| it.request.makes_order())
    }

    /// The firm is stopped: the pending orders and replaces must not be sent any more.
    pub(crate) fn note_stop(&mut self) {
        for pending in self.all.values_mut() {
            pending.age.has_met_stop = pending.request.makes_order();
        }
    }

    /// The request with this `ClOrdID` that waits for the exchange.
    pub(crate) fn under_way(&self, id: ClientOrderId) -> Option<(RequestKey, &PendingRequest)> {
        let key = *self.by_id.get(&id)?;
        Some((key, self.get(key)?))
    }

    /// The order that will take this one's place if the oldest request for it is carried out.
    pub(crate) fn successor(&self, order: Target) -> Option<Target> {
        let number = self.get(*self.by_target.get(&order)?.front()?)?.number?;
        Some(Target { channel: 0, number })
    }

    /// Begins an OUCH session, in which all unanswered requests are unsent. Returns their number.
    pub(crate) fn begin_ouch_session(&mut self, next: u32) -> usize {
        self.sent.clear();
        self.by_target.clear();
        self.unguarded.clear();
        (self.numbers, self.synced) = (next..next, Some(Instant::now()));
        self.unsent = self.unanswered.iter().copied().collect();
        for key in &self.unsent {
            if let Some(pending) = self.all.get_mut(key) {
                pending.is_in_doubt |= pending.sent.take().is_some();
                (pending.number, pending.target) = (None, None);
            }
        }
        self.unsent.len()
    }

    /// Takes the next request to send.
    pub(crate) fn next_unsent(&mut self) -> Option<RequestKey> {
        std::iter::from_fn(|| self.unsent.pop_front()).find(|key| self.unanswered.contains(key))
    }

    /// Records that a request is sent. Unless it is a cancel, it takes the `UserRefNum` `next`.
    pub(crate) fn mark_sent(
        &mut self,
        key: RequestKey,
        next: &mut u32,
        target: Option<Target>,
    ) -> Option<&PendingRequest> {
        if !self.unanswered.contains(&key) {
            return None;
        }
        let pending = self.all.get_mut(&key)?;
        (pending.target, pending.sent) = (target, Some(Instant::now()));
        // A cancel that overtakes deferred resends is not past them.
        if !pending.is_resend && self.deferred.is_empty() {
            self.mass_cancels.pass(u64::MAX);
        }
        if matches!(pending.request, Request::Cancel) {
            self.sent.push_back(Sent::Cancel(key));
        } else {
            pending.number = Some(*next);
            self.sent.push_back(Sent::Numbered(key, *next));
            *next += 1;
            self.numbers.end = *next;
        }
        if let Some(target) = target {
            self.by_target.entry(target).or_default().push_back(key);
            self.unguarded.push(key);
        }
        Some(pending)
    }

    /// The requests that wait for the exchange, oldest first.
    pub(crate) fn unanswered(&self) -> Vec<RequestKey> {
        self.unanswered.iter().copied().collect()
    }

    /// Records that a cancel is sent before its OUCH session has begun, which will send it again if
    /// it is still unanswered. Returns the orders to cancel, oldest first: a replace that the last
    /// session sent may have been lost.
    pub(crate) fn mark_sent_early(&mut self, key: RequestKey, target: Target) -> Vec<Target> {
        self.forget_target(key);
        if self.mark_sent(key, &mut 0, Some(target)).is_none() {
            return Vec::new();
        }
        self.all.entry(key).and_modify(|pending| pending.is_in_doubt = true);
        let mut chain = vec![target];
        if self.numbers.contains(&target.number) {
            for sent in self.sent.iter().rev() {
                if let Sent::Numbered(key, number) = *sent
                    && chain.last() == Some(&Target { channel: 0, number })
                {
                    chain.extend(self.get(key).and_then(|pending| pending.target));
                }
            }
        }
        chain.reverse();
        chain
    }

    /// Begins the sweep of a new mass cancel, which then never times out. A resent one may have run
    /// before, and must spare the orders since then.
    pub(crate) fn begin_sweep(&mut self, key: RequestKey, messages_per_second: u32) {
        if let Some(pending) = self.all.get_mut(&key)
            && let Request::MassCancel { message, options, .. } = &pending.request
            && !pending.is_resend
            && self.unanswered.contains(&key)
        {
            self.sweeps.begin(key, (message.symbol, options.side), messages_per_second);
            pending.is_in_doubt = true;
        }
    }

    /// Queues a cancel again that the exchange has ignored.
    pub(crate) fn send_again(&mut self, key: RequestKey) {
        self.forget_target(key);
        if let Some(pending) = self.all.get_mut(&key) {
            (pending.target, pending.sent, pending.is_in_doubt) = (None, None, false);
            self.unsent.push_back(key);
        }
    }

    /// Whether a barrier must be sent now, because a cancel or replace may have been ignored.
    pub(crate) fn needs_barrier(&mut self) -> bool {
        let is_needed = self.unguarded.drain(..).any(|key| self.unanswered.contains(&key));
        if is_needed {
            self.sent.push_back(Sent::Barrier);
        }
        is_needed
    }

    /// The log has the answer to the request with this `UserRefNum`, or with `None` to the oldest
    /// barrier. Returns the earlier requests that were ignored, and the one that is answered.
    pub(crate) fn reached(&mut self, number: Option<u32>) -> (Vec<RequestKey>, Option<RequestKey>) {
        let mut ignored = Vec::new();
        let is_ours = match number {
            Some(number) => self.numbers.contains(&number),
            None => self.sent.contains(&Sent::Barrier),
        };
        while is_ours && let Some(sent) = self.sent.pop_front() {
            let key = match sent {
                Sent::Barrier if number.is_none() => break,
                Sent::Barrier => continue,
                Sent::Cancel(key) => key,
                Sent::Numbered(key, its_number) => {
                    self.numbers.start = its_number + 1;
                    if number == Some(its_number) {
                        return (ignored, Some(key));
                    }
                    key
                }
            };
            ignored.extend(self.unanswered.get(&key));
        }
        (ignored, None)
    }

    /// Remembers what a resend of the request that this report answers must be told.
    pub(crate) fn note_answer(&mut self, report: &Report) {
        match report {
            Report::MassCancel(report) => self.mass_cancels.note(report),
            _ => self.refusals.note(report),
        }
    }

    /// Closes a resent mass cancel if its outcome is known, and returns that.
    pub(crate) fn close_by_outcome(&mut self, key: RequestKey) -> Option<MassCancelReport> {
        let pending = self.all.get(&key).filter(|pending| pending.is_resend)?;
        let outcome = self.mass_cancels.outcome(pending.id, &pending.request)?;
        self.close(key).map(|_| outcome)
    }

    /// Closes the oldest request that names this order.
    pub(crate) fn close_for(&mut self, order: Target) -> Option<Closed> {
        self.close(*self.by_target.get(&order)?.front()?)
    }

    /// Closes all unanswered requests.
    pub(crate) fn close_all(&mut self) -> Vec<Closed> {
        let keys: Vec<_> = self.unanswered.iter().copied().collect();
        keys.into_iter().filter_map(|key| self.close(key)).collect()
    }

    /// Closes the requests that have never reached the exchange and arrived more than `age` ago.
    pub(crate) fn close_stale(&mut self, age: Duration) -> Vec<Closed> {
        let mut stale = Vec::new();
        self.unsent.retain(|key| {
            let Some(pending) = self.all.get(key) else { return false };
            let is_stale = !pending.is_in_doubt && pending.received.elapsed() > age;
            stale.extend(is_stale.then_some(*key));
            !is_stale
        });
        stale.into_iter().filter_map(|key| self.close(key)).collect()
    }

    /// Marks a request as answered; `None` if it already was.
    pub(crate) fn close(&mut self, key: RequestKey) -> Option<Closed> {
        if !self.unanswered.remove(&key) {
            return None;
        }
        self.forget_target(key);
        let pending = self.all.get_mut(&key)?;
        pending.exchange_latency = pending.sent.map(|sent| sent.elapsed());
        pending.swept = self.sweeps.finish(key);
        if self.by_id.get(&pending.id) == Some(&key) {
            self.by_id.remove(&pending.id);
        }
        Some((key, pending.clone()))
    }

    fn forget_target(&mut self, key: RequestKey) {
        let Some(target) = self.all.get(&key).and_then(|pending| pending.target) else { return };
        let Some(keys) = self.by_target.get_mut(&target) else { return };
        if let Some(place) = keys.iter().position(|other| *other == key) {
            keys.remove(place);
        }
        if keys.is_empty() {
            self.by_target.remove(&target);
        }
    }

    pub(crate) fn has_queries(&self) -> bool {
        !self.queries.is_empty()
    }

    /// Takes the oldest query if all requests before it are answered.
    pub(crate) fn next_due_query(&mut self) -> Option<Closed> {
        let first = self.unanswered.first().copied();
        self.next_query_if(|key, _| first.is_none_or(|first| key < first))
    }

    /// Takes the oldest query if it meets the condition.
    pub(crate) fn next_query_if(
        &mut self,
        condition: impl Fn(RequestKey, &PendingRequest) -> bool,
    ) -> Option<Closed> {
        let key = *self.queries.front()?;
        let pending = self.all.get(&key).filter(|pending| condition(key, pending))?;
        self.queries.pop_front();
        Some((key, pending.clone()))
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Nanos, UserRefNum};

    use super::*;
    use crate::report::MassCancelReport;

    const ORDER: Option<Target> = Some(Target { channel: 0, number: 7 });

    fn add(requests: &mut Requests, request: Request) -> RequestKey {
        requests.add(PendingRequest::new(1, request, Default::default()))
    }

    fn mass_cancel() -> Request {
        let message = MassCancel::new(UserRefNum::NONE, Symbol::BLANK);
        Request::MassCancel { message, options: Options::default(), kind: b'7' }
    }

    fn send(requests: &mut Requests, next: &mut u32, request: Request) -> RequestKey {
        let target = ORDER.filter(|_| matches!(request, Request::Cancel));
        let key = add(requests, request);
        assert_eq!(requests.next_unsent(), Some(key));
        assert!(requests.mark_sent(key, next, target).is_some());
        key
    }

    #[test]
    fn a_cancel_that_overtakes_a_resent_mass_cancel_neither_forbids_nor_repeats_it() {
        let (mut requests, request) = (Requests::default(), ClientOrderId::NONE);
        let ran = MassCancelReport {
            event: 5,
            time: Nanos::ZERO,
            request,
            kind: b'7',
            affected: Some(1),
            is_repeated: false,
            text: "".into(),
        };
        requests.mass_cancels.add_unclaimed((Symbol::BLANK, Options::default().side), ran);
        let placeholder = add(&mut requests, Request::Local);
        requests.deferred.push((placeholder, Vec::new()));
        let cancel = add(&mut requests, Request::Cancel);
        requests.mark_sent_early(cancel, ORDER.unwrap());
        assert!(requests.awaits_exchange() && !requests.awaits_orders());
        assert_eq!(requests.mass_cancels.outcome(request, &mass_cancel()).unwrap().event, 5);
    }

    #[test]
    fn a_later_answer_or_a_barrier_shows_which_requests_were_ignored() {
        let (mut requests, mut next) = (Requests::default(), 8);
        requests.begin_ouch_session(next);
        let [first, second, numbered] = [Request::Cancel, Request::Cancel, mass_cancel()]
            .map(|request| send(&mut requests, &mut next, request));
        let before_barrier = send(&mut requests, &mut next, Request::Cancel);
        assert!(requests.needs_barrier() && !requests.needs_barrier());
        send(&mut requests, &mut next, Request::Cancel);
        assert_eq!(requests.close_for(ORDER.unwrap()).unwrap().0, first);
        // An answer to a request of another process says nothing.
        assert_eq!(requests.reached(Some(7)), (vec![], None));
        assert_eq!(requests.reached(Some(8)), (vec![second], Some(numbered)));
        assert_eq!(requests.reached(None), (vec![before_barrier], None));
        assert_eq!(requests.reached(None), (vec![], None));
    }

    #[test]
    fn only_requests_that_cannot_have_reached_the_exchange_time_out() {
        let (mut requests, mut next) = (Requests::default(), 1);
        let [answered, in_doubt] = [(); 2].map(|()| send(&mut requests, &mut next, mass_cancel()));
        let unsent = add(&mut requests, mass_cancel());
        assert!(requests.close(answered).is_some());
        assert_eq!(requests.begin_ouch_session(2), 2);
        assert!(requests.close_stale(Duration::MAX).is_empty());
        requests.all.values_mut().for_each(|pending| pending.received -= Duration::from_secs(2));
        let stale = requests.close_stale(Duration::from_secs(1));
        assert_eq!(stale.iter().map(|(key, _)| *key).collect::<Vec<_>>(), [unsent]);
        assert_eq!(requests.begin_ouch_session(2), 1);
        assert_eq!((requests.next_unsent(), requests.next_unsent()), (Some(in_doubt), None));
    }

    #[test]
    fn an_early_cancel_covers_a_replace_in_doubt_and_never_times_out() {
        let (mut requests, mut next) = (Requests::default(), 8);
        requests.begin_ouch_session(next);
        // Like a replace, it has a number of its own and names an order.
        let replace = add(&mut requests, mass_cancel());
        requests.next_unsent();
        requests.mark_sent(replace, &mut next, ORDER);
        let (cancel, new) = (add(&mut requests, Request::Cancel), Target { channel: 0, number: 8 });
        assert_eq!(requests.mark_sent_early(cancel, new), [ORDER.unwrap(), new]);
        requests.all.values_mut().for_each(|pending| pending.received -= Duration::from_secs(2));
        assert!(requests.close_stale(Duration::from_secs(1)).is_empty());
        assert_eq!(requests.close_for(new).unwrap().0, cancel);
    }

    #[test]
    fn a_query_waits_only_for_earlier_requests() {
        let mut requests = Requests::default();
        let query = Request::Query(Box::new(Query { kind: QueryKind::Status, echo: Vec::new() }));
        let [earlier, query, _later] =
            [Request::Cancel, query, Request::Cancel].map(|request| add(&mut requests, request));
        assert!(requests.next_due_query().is_none());
        requests.close(earlier);
        assert_eq!(requests.next_due_query().unwrap().0, query);
        assert!(!requests.has_queries());
    }
}

//! A session's requests, from their arrival until their answers are journaled.
//!
//! The exchange takes a session's requests in order, and ignores a cancel or replace that has no
//! effect. So a request that is still unanswered when the log has the answer to a later one, or to
//! a barrier, was ignored.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::{Duration, Instant};

use foldhash::HashMap;
use rialto_broker::ledger::Order;
use rialto_broker::terms::Terms;
use rialto_protocol::types::{AccountId, ClientOrderId, Symbol};
use rialto_protocol::wire::ouch::{Enter, MassCancel, Options, Replace};
use serde::{Deserialize, Serialize};

use crate::execution_reports::StopExposure;
use crate::order_entry::mass_cancels::{MassCancels, Scope};
use crate::order_entry::refusals::Refusals;
use crate::order_entry::sweeps::Sweeps;
use crate::report::{Echo, MassCancelReport, Report};

/// The `UserRefIdx` on which the gateway enters its orders.
pub(crate) const OWN_CHANNEL: u8 = 0;
/// The `MsgType` of an `OrderMassStatusRequest`.
pub(crate) const ORDER_MASS_STATUS_REQUEST: &str = "AF";
/// Limit on the steps along replaces that are refused or in flight. A cancel that stops short is
/// ignored by the exchange, and then sent again.
pub(crate) const CHAIN_STEPS_MAX: usize = 16;

/// A broker's request in OUCH form. Its `UserRefNum`, and that of the order that it cancels or
/// replaces, are filled in when it is sent.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    NewOrder {
        message: Enter,
        options: Options,
        terms: Terms,
    },
    Replace {
        message: Replace,
        options: Options,
        terms: Terms,
        /// Whether it only lowers the quantity.
        is_reduction: bool,
    },
    Cancel,
    MassCancel {
        message: MassCancel,
        options: Options,
        /// The `MassCancelRequestType`.
        request_type: u8,
    },
    /// Answered from the market state, once the exchange has answered all earlier requests.
    Query(Box<Query>),
    /// Answered by the gateway at once.
    Local,
}

impl Request {
    /// The terms of the order that the request makes if it is accepted.
    pub(crate) const fn terms(&self) -> Option<&Terms> {
        match self {
            Self::NewOrder { terms, .. } | Self::Replace { terms, .. } => Some(terms),
            Self::Cancel | Self::MassCancel { .. } | Self::Query(_) | Self::Local => None,
        }
    }

    pub(crate) const fn makes_order(&self) -> bool {
        self.terms().is_some()
    }

    pub(crate) const fn adds_risk(&self) -> bool {
        matches!(self, Self::NewOrder { .. } | Self::Replace { is_reduction: false, .. })
    }

    /// The orders that the request covers, if it is a mass cancel.
    pub(crate) const fn scope(&self) -> Option<Scope> {
        let Self::MassCancel { message, options, .. } = self else { return None };
        Some(Scope { symbol: message.symbol, side: options.side })
    }
}

/// An id that a request lacks is [`ClientOrderId::NONE`].
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RequestIds {
    pub(crate) cl_ord_id: ClientOrderId,
    pub(crate) orig_cl_ord_id: ClientOrderId,
}

impl RequestIds {
    /// The ids of a request that names no earlier order.
    pub(crate) const fn new(cl_ord_id: ClientOrderId) -> Self {
        Self { cl_ord_id, orig_cl_ord_id: ClientOrderId::NONE }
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
    /// An `OrderStatusRequest`.
    Status,
    /// A new order with a used `ClOrdID`.
    Duplicate,
    /// An `OrderMassStatusRequest`.
    MassStatus(MassStatusFilter),
}

impl QueryKind {
    /// The `MsgType` of the request.
    pub(crate) const fn msg_type(self) -> &'static str {
        match self {
            Self::Status => "H",
            Self::Duplicate => "D",
            Self::MassStatus(_) => ORDER_MASS_STATUS_REQUEST,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MassStatusFilter {
    pub(crate) symbol: Option<Symbol>,
    pub(crate) side: Option<u8>,
    pub(crate) account: Option<AccountId>,
}

impl MassStatusFilter {
    pub(crate) fn matches(self, order: &Order) -> bool {
        self.symbol.is_none_or(|symbol| order.symbol == symbol)
            && self.side.is_none_or(|side| order.side == side)
            && self.account.is_none_or(|account| order.account == account)
    }
}

/// An order as OUCH names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct OuchOrder {
    pub(crate) user_ref_idx: u8,
    pub(crate) user_ref_num: u32,
}

impl OuchOrder {
    /// An order that the gateway has entered.
    pub(crate) const fn of_gateway(user_ref_num: u32) -> Self {
        Self { user_ref_idx: OWN_CHANNEL, user_ref_num }
    }

    pub(crate) const fn of(order: &Order) -> Self {
        Self { user_ref_idx: order.channel, user_ref_num: order.number.0 }
    }
}

/// A request whose answer is not journaled yet.
#[derive(Clone, Debug)]
pub(crate) struct PendingRequest {
    /// The `MsgSeqNum` of the request; 0 after a sequence reset.
    pub(crate) seq_num: u64,
    pub(crate) request: Request,
    pub(crate) ids: RequestIds,
    /// Its own number, once it is sent in the current OUCH session. A cancel has none.
    pub(crate) user_ref_num: Option<u32>,
    /// The order that it named when it was sent.
    pub(crate) target: Option<OuchOrder>,
    /// Whether an earlier OUCH session may have delivered it. Then only the log can tell its fate,
    /// and it never times out.
    pub(crate) may_be_delivered: bool,
    /// Whether its message has `PossDupFlag` or `PossResend`.
    pub(crate) is_resend: bool,
    /// Whether another gateway may have answered it, so that it must not add risk.
    pub(crate) may_be_answered_elsewhere: bool,
    pub(crate) stop_exposure: StopExposure,
    /// Once a mass cancel is closed, the orders that its [sweep](Sweeps) has canceled.
    pub(crate) swept: u32,
    pub(crate) received: Instant,
    sent: Option<Instant>,
    /// Time from sending it over OUCH to its answer in the event log.
    pub(crate) exchange_latency: Option<Duration>,
}

/// Identifies a pending request; rises in order of arrival.
pub(crate) type RequestKey = u64;

/// A request that no longer waits, and must now get its answer.
#[derive(Clone, Debug)]
pub(crate) struct ClosedRequest {
    pub(crate) key: RequestKey,
    pub(crate) pending: PendingRequest,
}

impl ClosedRequest {
    /// The request must have been taken from the queue of queries.
    pub(crate) fn query(&self) -> &Query {
        let Request::Query(query) = &self.pending.request else {
            unreachable!("the queue of queries has no other requests")
        };
        query
    }
}

/// A resent message whose outcome is in the unread part of the log.
#[derive(Debug)]
pub(crate) struct Deferred {
    /// A pending request that keeps its place in the order, and its `MsgSeqNum` unanswered.
    pub(crate) placeholder: RequestKey,
    pub(crate) frame: Vec<u8>,
}

/// A message of the current OUCH session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sent {
    Numbered { key: RequestKey, user_ref_num: u32 },
    Cancel(RequestKey),
    Barrier,
}

/// The OUCH message that an event answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answered {
    Request {
        user_ref_num: u32,
    },
    /// The oldest barrier: an Account Query that follows cancels and replaces.
    Barrier,
}

/// What an answer in the log tells about the requests that were sent.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Reached {
    /// The earlier requests that are still unanswered, oldest first.
    pub(crate) ignored: Vec<RequestKey>,
    /// `None` for a barrier, and for a request of another process.
    pub(crate) answered: Option<RequestKey>,
}

/// A request for the exchange is added, marked as sent, closed by its answer, and removed when that
/// answer is journaled. It is in flight until it is closed.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// Boxed, because the map moves its values whenever the first is removed.
    all: BTreeMap<RequestKey, Box<PendingRequest>>,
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
    /// The sequence in the port's stream at which the OUCH session of `sent` began.
    pub(crate) first_sequence: u64,
    /// The unanswered cancels and replaces that were sent, oldest first.
    by_target: HashMap<OuchOrder, VecDeque<RequestKey>>,
    /// The cancels and replaces sent since the last barrier.
    unguarded: Vec<RequestKey>,
    queries: VecDeque<RequestKey>,
    pub(crate) deferred: Vec<Deferred>,
    /// When the log last showed the start of an OUCH session.
    pub(crate) synced: Option<Instant>,
    pub(crate) refusals: Refusals,
    pub(crate) mass_cancels: MassCancels,
    pub(crate) sweeps: Sweeps,
}

impl PendingRequest {
    pub(crate) fn new(seq_num: u64, request: Request, ids: RequestIds) -> Self {
        Self {
            seq_num,
            request,
            ids,
            user_ref_num: None,
            target: None,
            may_be_delivered: false,
            is_resend: false,
            may_be_answered_elsewhere: false,
            stop_exposure: StopExposure::default(),
            swept: 0,
            received: Instant::now(),
            sent: None,
            exchange_latency: None,
        }
    }
}

impl Requests {
    pub(crate) fn add(&mut self, pending: PendingRequest) -> RequestKey {
        let key = self.next_key;
        self.next_key += 1;
        self.insert(key, pending)
    }

    /// Adds a request under a new key, or in the place of its placeholder.
    pub(crate) fn insert(&mut self, key: RequestKey, pending: PendingRequest) -> RequestKey {
        assert!(key < self.next_key, "keys are given out by `add`");
        match pending.request {
            Request::Local => {}
            Request::Query(_) => self.queries.push_back(key),
            _ => {
                if !pending.may_be_delivered {
                    self.refusals.forget(pending.ids.cl_ord_id);
                }
                self.unanswered.insert(key);
                self.by_id.entry(pending.ids.cl_ord_id).or_insert(key);
                self.unsent.push_back(key);
            }
        }
        self.all.insert(key, Box::new(pending));
        key
    }

    /// Removes a request whose answer is journaled, or that needs none.
    pub(crate) fn remove(&mut self, key: RequestKey) {
        assert!(!self.unanswered.contains(&key), "a request is closed before it is removed");
        self.all.remove(&key);
    }

    pub(crate) fn get(&self, key: RequestKey) -> Option<&PendingRequest> {
        self.all.get(&key).map(Box::as_ref)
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
        for pending in self.all.values_mut() {
            pending.seq_num = 0;
        }
        self.mass_cancels.forget_unclaimed();
    }

    /// A trading day begins, in which all `ClOrdID`s are free again.
    pub(crate) fn forget_outcomes(&mut self) {
        self.refusals = Refusals::default();
        self.mass_cancels = MassCancels::default();
    }

    /// Whether an OUCH session has begun in this process. Until then, requests that the previous
    /// process sent may be missing from the market state.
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
            pending.stop_exposure.overlaps_stop = pending.request.makes_order();
        }
    }

    /// Whether a request with this `ClOrdID` waits for the exchange.
    pub(crate) fn is_in_flight(&self, cl_ord_id: ClientOrderId) -> bool {
        self.by_id.contains_key(&cl_ord_id)
    }

    /// The order or replace with this `ClOrdID` that arrived before the request `later`, and waits
    /// for the exchange.
    pub(crate) fn order_in_flight_before(
        &self,
        later: RequestKey,
        cl_ord_id: ClientOrderId,
    ) -> Option<&PendingRequest> {
        let key = self.by_id.get(&cl_ord_id).filter(|key| **key < later)?;
        self.get(*key).filter(|pending| pending.request.makes_order())
    }

    /// This id, and if it is that of a refused replace or of a cancel, the ids before it.
    pub(crate) fn ids_of_chain(&self, id: ClientOrderId) -> impl Iterator<Item = ClientOrderId> {
        std::iter::successors(Some(id), |id| self.refusals.original_of(*id)).take(CHAIN_STEPS_MAX)
    }

    /// The order that will take this one's place if the oldest request for it is carried out.
    pub(crate) fn successor(&self, order: OuchOrder) -> Option<OuchOrder> {
        let oldest = self.by_target.get(&order)?.front()?;
        self.get(*oldest)?.user_ref_num.map(OuchOrder::of_gateway)
    }

    /// Begins an OUCH session, in which all unanswered requests are unsent. Returns their number.
    pub(crate) fn begin_ouch_session(&mut self, next: u32) -> usize {
        self.sent.clear();
        self.by_target.clear();
        self.unguarded.clear();
        self.numbers = next..next;
        self.synced = Some(Instant::now());
        self.unsent = self.unanswered.iter().copied().collect();
        for key in &self.unsent {
            if let Some(pending) = self.all.get_mut(key) {
                pending.may_be_delivered |= pending.sent.take().is_some();
                pending.user_ref_num = None;
                pending.target = None;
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
        target: Option<OuchOrder>,
    ) -> Option<&PendingRequest> {
        if !self.unanswered.contains(&key) {
            return None;
        }
        let pending = self.all.get_mut(&key)?;
        pending.target = target;
        pending.sent = Some(Instant::now());
        // A broker that sends a new request has finished its resends, unless that request is a
        // cancel that overtakes deferred ones.
        if !pending.is_resend && self.deferred.is_empty() {
            self.mass_cancels.forget_unclaimed();
        }
        if matches!(pending.request, Request::Cancel) {
            self.sent.push_back(Sent::Cancel(key));
        } else {
            pending.user_ref_num = Some(*next);
            self.sent.push_back(Sent::Numbered { key, user_ref_num: *next });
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
    pub(crate) fn mark_sent_early(&mut self, key: RequestKey, target: OuchOrder) -> Vec<OuchOrder> {
        self.forget_target(key);
        // A cancel takes no `UserRefNum`.
        if self.mark_sent(key, &mut 0, Some(target)).is_none() {
            return Vec::new();
        }
        self.all.entry(key).and_modify(|pending| pending.may_be_delivered = true);
        let mut chain = vec![target];
        if self.numbers.contains(&target.user_ref_num) {
            for sent in self.sent.iter().rev() {
                if let Sent::Numbered { key, user_ref_num } = *sent
                    && chain.last() == Some(&OuchOrder::of_gateway(user_ref_num))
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
            && let Some(scope) = pending.request.scope()
            && !pending.is_resend
            && self.unanswered.contains(&key)
        {
            self.sweeps.begin(key, scope, messages_per_second);
            pending.may_be_delivered = true;
        }
    }

    /// Queues a cancel again that the exchange has ignored.
    pub(crate) fn send_again(&mut self, key: RequestKey) {
        self.forget_target(key);
        if let Some(pending) = self.all.get_mut(&key) {
            pending.target = None;
            pending.sent = None;
            pending.may_be_delivered = false;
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

    /// The log has the answer to this message, so the exchange has handled all earlier ones.
    pub(crate) fn advance_to(&mut self, answered: Answered) -> Reached {
        let mut reached = Reached::default();
        let is_of_this_session = match answered {
            Answered::Request { user_ref_num } => self.numbers.contains(&user_ref_num),
            Answered::Barrier => self.sent.contains(&Sent::Barrier),
        };
        if !is_of_this_session {
            return reached;
        }
        while let Some(sent) = self.sent.pop_front() {
            let earlier = match sent {
                Sent::Barrier if answered == Answered::Barrier => break,
                Sent::Barrier => continue,
                Sent::Cancel(key) => key,
                Sent::Numbered { key, user_ref_num } => {
                    self.numbers.start = user_ref_num + 1;
                    if answered == (Answered::Request { user_ref_num }) {
                        reached.answered = Some(key);
                        break;
                    }
                    key
                }
            };
            if self.unanswered.contains(&earlier) {
                reached.ignored.push(earlier);
            }
        }
        reached
    }

    /// Remembers what a resend of the request that this report answers must be told.
    pub(crate) fn note_answer(&mut self, report: &Report) {
        match report {
            Report::MassCancel(report) => self.mass_cancels.remember(report),
            _ => self.refusals.remember(report),
        }
    }

    /// Closes a resent mass cancel if its outcome is known, and returns that.
    pub(crate) fn close_resent_mass_cancel(&mut self, key: RequestKey) -> Option<MassCancelReport> {
        let pending = self.all.get(&key).filter(|pending| pending.is_resend)?;
        let outcome = self.mass_cancels.outcome(pending.ids.cl_ord_id, &pending.request)?;
        self.close(key).map(|_| outcome)
    }

    /// Closes the oldest request that names this order.
    pub(crate) fn close_for(&mut self, order: OuchOrder) -> Option<ClosedRequest> {
        self.close(*self.by_target.get(&order)?.front()?)
    }

    /// Closes all unanswered requests.
    pub(crate) fn close_all(&mut self) -> Vec<ClosedRequest> {
        self.unanswered().into_iter().filter_map(|key| self.close(key)).collect()
    }

    /// Closes the requests that have never reached the exchange and arrived more than `age` ago.
    pub(crate) fn close_overdue(&mut self, age: Duration) -> Vec<ClosedRequest> {
        let mut overdue = Vec::new();
        self.unsent.retain(|key| {
            let Some(pending) = self.all.get(key) else { return false };
            let is_overdue = !pending.may_be_delivered && pending.received.elapsed() > age;
            if is_overdue {
                overdue.push(*key);
            }
            !is_overdue
        });
        overdue.into_iter().filter_map(|key| self.close(key)).collect()
    }

    /// Marks a request as answered; `None` if it already was.
    pub(crate) fn close(&mut self, key: RequestKey) -> Option<ClosedRequest> {
        if !self.unanswered.remove(&key) {
            return None;
        }
        self.forget_target(key);
        let pending = self.all.get_mut(&key).expect("an unanswered request is pending");
        pending.exchange_latency = pending.sent.map(|sent| sent.elapsed());
        pending.swept = self.sweeps.finish(key);
        if self.by_id.get(&pending.ids.cl_ord_id) == Some(&key) {
            self.by_id.remove(&pending.ids.cl_ord_id);
        }
        Some(ClosedRequest { key, pending: PendingRequest::clone(pending) })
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
    pub(crate) fn take_due_query(&mut self) -> Option<ClosedRequest> {
        let first = self.unanswered.first().copied();
        self.take_query_if(|key, _| first.is_none_or(|first| key < first))
    }

    /// Takes the oldest query if it has waited for `age` or longer.
    pub(crate) fn take_query_older_than(&mut self, age: Duration) -> Option<ClosedRequest> {
        self.take_query_if(|_, pending| pending.received.elapsed() >= age)
    }

    fn take_query_if(
        &mut self,
        condition: impl Fn(RequestKey, &PendingRequest) -> bool,
    ) -> Option<ClosedRequest> {
        let key = *self.queries.front()?;
        let pending = self.get(key).filter(|pending| condition(key, pending))?.clone();
        self.queries.pop_front();
        Some(ClosedRequest { key, pending })
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Nanos, UserRefNum};

    use super::*;
    use crate::report::MassCancelReport;

    const ORDER: Option<OuchOrder> = Some(OuchOrder::of_gateway(7));

    fn add(requests: &mut Requests, request: Request) -> RequestKey {
        requests.add(PendingRequest::new(1, request, RequestIds::default()))
    }

    fn mass_cancel() -> Request {
        let message = MassCancel::new(UserRefNum::NONE, Symbol::BLANK);
        Request::MassCancel { message, options: Options::default(), request_type: b'7' }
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
            cl_ord_id: request,
            request_type: b'7',
            affected: Some(1),
            is_repeated: false,
            text: "".into(),
        };
        requests.mass_cancels.add_unclaimed(mass_cancel().scope().unwrap(), ran);
        let placeholder = add(&mut requests, Request::Local);
        requests.deferred.push(Deferred { placeholder, frame: Vec::new() });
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
        assert_eq!(requests.close_for(ORDER.unwrap()).unwrap().key, first);
        // An answer to a request of another process says nothing.
        assert_eq!(
            requests.advance_to(Answered::Request { user_ref_num: 7 }),
            Reached { ignored: vec![], answered: None }
        );
        assert_eq!(
            requests.advance_to(Answered::Request { user_ref_num: 8 }),
            Reached { ignored: vec![second], answered: Some(numbered) }
        );
        assert_eq!(
            requests.advance_to(Answered::Barrier),
            Reached { ignored: vec![before_barrier], answered: None }
        );
        assert_eq!(
            requests.advance_to(Answered::Barrier),
            Reached { ignored: vec![], answered: None }
        );
    }

    #[test]
    fn only_requests_that_cannot_have_reached_the_exchange_time_out() {
        let (mut requests, mut next) = (Requests::default(), 1);
        let [answered, in_doubt] = [(); 2].map(|()| send(&mut requests, &mut next, mass_cancel()));
        let unsent = add(&mut requests, mass_cancel());
        assert!(requests.close(answered).is_some());
        assert_eq!(requests.begin_ouch_session(2), 2);
        assert!(requests.close_overdue(Duration::MAX).is_empty());
        requests.all.values_mut().for_each(|pending| pending.received -= Duration::from_secs(2));
        let overdue = requests.close_overdue(Duration::from_secs(1));
        assert_eq!(overdue.iter().map(|closed| closed.key).collect::<Vec<_>>(), [unsent]);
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
        let cancel = add(&mut requests, Request::Cancel);
        let new = OuchOrder::of_gateway(8);
        assert_eq!(requests.mark_sent_early(cancel, new), [ORDER.unwrap(), new]);
        requests.all.values_mut().for_each(|pending| pending.received -= Duration::from_secs(2));
        assert!(requests.close_overdue(Duration::from_secs(1)).is_empty());
        assert_eq!(requests.close_for(new).unwrap().key, cancel);
    }

    #[test]
    fn a_query_waits_only_for_earlier_requests() {
        let mut requests = Requests::default();
        let query = Request::Query(Box::new(Query { kind: QueryKind::Status, echo: Vec::new() }));
        let [earlier, query, _later] =
            [Request::Cancel, query, Request::Cancel].map(|request| add(&mut requests, request));
        assert!(requests.take_due_query().is_none());
        requests.close(earlier);
        assert_eq!(requests.take_due_query().unwrap().key, query);
        assert!(!requests.has_queries());
    }
}

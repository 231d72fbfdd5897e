//! Matches the requests that were sent to the exchange with their answers in the event log.
//!
//! The engine takes a session's requests in order. It answers every new order, but ignores a cancel
//! or replace of an order that is not open. Such a request is answered by the end of its order, or
//! else by a barrier: an Account Query that is sent after it, which the engine always answers.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use rialto_broker::ledger::Answer;
use rialto_protocol::types::{AccountId, ClientOrderId, OrderRef, Symbol};
use tokio::sync::oneshot;

/// Beyond this many requests, the oldest are forgotten once their handlers have given up.
const ABANDONED_MAX: usize = 4_096;

/// The requests that wait for an answer.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    waiting: BTreeMap<Ticket, Waiter>,
    /// The new orders and replaces in `waiting`, by their new `UserRefNum`.
    by_number: HashMap<u32, Ticket>,
    /// The cancels and replaces in `waiting`, by the order that they change.
    by_order: BTreeSet<(OrderRef, Ticket)>,
    /// By `UserRefNum`. Only those of the current OUCH session, because the next session may give
    /// the number of a lost order to another one.
    in_flight: BTreeMap<u32, InFlightOrder>,
    next_ticket: Ticket,
    /// The first ticket of the current OUCH session.
    session_start: Ticket,
    /// For each unanswered barrier, the first ticket after it.
    barriers: VecDeque<Ticket>,
    /// The [`Term::count`](super::term::Term::count) of the requests that may be registered.
    term: u64,
    /// Waits for the answer to the Account Query with which a session starts.
    ready: Option<oneshot::Sender<Answer>>,
}

/// A request, identified by the fields that its answer will carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PendingRequest {
    /// A new order with this `UserRefNum`.
    Enter { number: u32, account: AccountId },
    /// A replace of `order`, with this new `UserRefNum`.
    Replace { number: u32, order: OrderRef },
    /// A cancel of `order`, which has this `UserRefNum`.
    Cancel { number: u32, order: OrderRef },
    /// Waits only for the next barrier, whose outcome is [`Outcome::Ignored`].
    Barrier,
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The new order or the replacement was accepted.
    Accepted(OrderRef),
    /// The request was rejected with this OUCH reason.
    Rejected(u16),
    /// The order to change has ended, and this was the oldest pending request for it.
    Closed,
    /// The request has had no effect, and the order's state says why.
    Ignored,
    /// The leader's term ended without an answer.
    Unknown,
}

/// A new order or a replacement that was sent, and is not in the ledger yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InFlightOrder {
    pub(crate) account: AccountId,
    pub(crate) symbol: Symbol,
    pub(crate) id: ClientOrderId,
    pub(crate) replaces: Option<OrderRef>,
}

/// Selects among an account's orders in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InFlightFilter {
    /// All, or all in one symbol.
    All(Option<Symbol>),
    WithId(ClientOrderId),
    Replacing(OrderRef),
}

/// Numbers the requests in the order in which they are sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Ticket(u64);

#[derive(Debug)]
struct Waiter {
    request: PendingRequest,
    handler: oneshot::Sender<Outcome>,
}

impl Pending {
    /// Registers a request before it is sent, with the order that it makes. `handler` is dropped if
    /// the session is lost and the exchange never received the request.
    pub(crate) fn register(
        &mut self,
        request: PendingRequest,
        in_flight: Option<InFlightOrder>,
        handler: oneshot::Sender<Outcome>,
    ) {
        while self.waiting.len() > ABANDONED_MAX
            && let Some((&oldest, waiter)) = self.waiting.first_key_value()
            && waiter.has_given_up()
        {
            self.remove(oldest);
        }
        let ticket = self.next_ticket;
        self.next_ticket.0 += 1;
        if let Some(number) = request.new_number() {
            self.by_number.insert(number, ticket);
            if let Some(order) = in_flight {
                self.in_flight.insert(number, order);
            }
        }
        if let Some(order) = request.order() {
            self.by_order.insert((order, ticket));
        }
        self.waiting.insert(ticket, Waiter { request, handler });
    }

    /// Passes an answer from the event log to the requests that it answers.
    pub(crate) fn deliver(&mut self, answer: Answer) {
        match answer {
            Answer::Accepted { number, order } => self.decide(number, Outcome::Accepted(order)),
            Answer::Rejected { number, reason } => self.decide(number, Outcome::Rejected(reason)),
            Answer::Closed { order } => self.close(order),
            Answer::TooLate { number } => {
                let cancel = self.waiting.iter().find(|(_, waiter)| waiter.request.cancels(number));
                if let Some((&ticket, _)) = cancel {
                    self.resolve(ticket, Outcome::Ignored);
                }
            }
            Answer::Ready { .. } => {
                // The log has the answers to all that earlier sessions delivered, so their other
                // requests were lost. Cancels that this session has sent are answered later.
                while let Some(ticket) = self.oldest_before(self.session_start) {
                    self.remove(ticket);
                }
                if let Some(ready) = self.ready.take() {
                    self.barriers.clear();
                    let _session_ended = ready.send(answer);
                }
            }
        }
    }

    /// Whether a request that the engine may ignore has no barrier after it. If so, a barrier is
    /// recorded, and the caller must send it.
    pub(crate) fn needs_barrier(&mut self) -> bool {
        let first_uncovered = self.barriers.back().copied().unwrap_or_default();
        let mut uncovered = self.waiting.range(first_uncovered..);
        let is_needed = uncovered.any(|(_, waiter)| waiter.request.may_be_ignored());
        if is_needed {
            self.barriers.push_back(self.next_ticket);
        }
        is_needed
    }

    /// The log has the answer to the oldest barrier, so the engine has ignored the unanswered
    /// requests before it.
    pub(crate) fn pass_barrier(&mut self) {
        let Some(end) = self.barriers.pop_front() else { return };
        while let Some(ticket) = self.oldest_before(end) {
            self.resolve(ticket, Outcome::Ignored);
        }
    }

    /// Registers for the answer to the Account Query with which a new OUCH session starts.
    pub(crate) fn begin_session(&mut self) -> oneshot::Receiver<Answer> {
        let (sender, receiver) = oneshot::channel();
        self.ready = Some(sender);
        self.session_start = self.next_ticket;
        self.in_flight.clear();
        receiver
    }

    /// Gives up the requests of earlier terms. Another server may hold the port now, and give the
    /// same `UserRefNum`s to the orders of other accounts.
    pub(crate) fn begin_term(&mut self, term: u64) {
        self.term = term;
        while let Some(ticket) = self.oldest_before(self.next_ticket) {
            self.resolve(ticket, Outcome::Unknown);
        }
    }

    pub(crate) const fn term(&self) -> u64 {
        self.term
    }

    /// The `UserRefNum`s of an account's orders in flight that match the filter.
    pub(crate) fn in_flight(&self, account: AccountId, filter: InFlightFilter) -> Vec<u32> {
        let own = self.in_flight.iter().filter(|(_, order)| order.account == account);
        own.filter(|(_, order)| filter.matches(order)).map(|(number, _)| *number).collect()
    }

    /// The requests that may still be executed, although their handlers have given up.
    pub(crate) fn in_doubt(&self) -> Vec<PendingRequest> {
        let abandoned = self.waiting.values().filter(|waiter| waiter.has_given_up());
        abandoned.map(|waiter| waiter.request).collect()
    }

    /// Whether a handler or the OUCH session waits for an answer.
    pub(crate) fn is_awaited(&self) -> bool {
        self.ready.as_ref().is_some_and(|ready| !ready.is_closed())
            || self.waiting.values().rev().any(|waiter| !waiter.has_given_up())
    }

    /// Answers the new order or the replace that has this `UserRefNum`.
    fn decide(&mut self, number: u32, outcome: Outcome) {
        if let Some(&ticket) = self.by_number.get(&number) {
            self.resolve(ticket, outcome);
        }
    }

    /// Answers the cancels and replaces of an order that has ended. Only the oldest of them can
    /// have ended it.
    fn close(&mut self, order: OrderRef) {
        let of_order = (order, Ticket(0))..=(order, Ticket(u64::MAX));
        let mut outcome = Outcome::Closed;
        while let Some(&(_, ticket)) = self.by_order.range(of_order.clone()).next() {
            self.resolve(ticket, outcome);
            outcome = Outcome::Ignored;
        }
    }

    fn oldest_before(&self, end: Ticket) -> Option<Ticket> {
        self.waiting.range(..end).next().map(|(ticket, _)| *ticket)
    }

    fn resolve(&mut self, ticket: Ticket, outcome: Outcome) {
        let _timed_out = self.remove(ticket).handler.send(outcome);
    }

    fn remove(&mut self, ticket: Ticket) -> Waiter {
        let waiter = self.waiting.remove(&ticket).expect("the indexes name only waiting requests");
        if let Some(number) = waiter.request.new_number() {
            self.by_number.remove(&number);
            self.in_flight.remove(&number);
        }
        if let Some(order) = waiter.request.order() {
            self.by_order.remove(&(order, ticket));
        }
        waiter
    }
}

impl PendingRequest {
    /// The `UserRefNum` of the order that the request makes.
    const fn new_number(self) -> Option<u32> {
        match self {
            Self::Enter { number, .. } | Self::Replace { number, .. } => Some(number),
            Self::Cancel { .. } | Self::Barrier => None,
        }
    }

    /// The order that the request changes.
    const fn order(self) -> Option<OrderRef> {
        match self {
            Self::Replace { order, .. } | Self::Cancel { order, .. } => Some(order),
            Self::Enter { .. } | Self::Barrier => None,
        }
    }

    /// Whether this is a cancel of the order with that `UserRefNum`.
    const fn cancels(self, order: u32) -> bool {
        matches!(self, Self::Cancel { number, .. } if number == order)
    }

    const fn may_be_ignored(self) -> bool {
        !matches!(self, Self::Enter { .. })
    }
}

impl InFlightFilter {
    fn matches(self, order: &InFlightOrder) -> bool {
        match self {
            Self::All(symbol) => symbol.is_none_or(|symbol| symbol == order.symbol),
            Self::WithId(id) => id == order.id && !id.is_none(),
            Self::Replacing(original) => Some(original) == order.replaces,
        }
    }
}

impl Waiter {
    fn has_given_up(&self) -> bool {
        self.handler.is_closed()
    }
}

#[cfg(test)]
mod tests {
    use oneshot::error::TryRecvError;

    use super::*;

    const ORDER: OrderRef = OrderRef(70);
    const ENTER: PendingRequest = PendingRequest::Enter { number: 5, account: AccountId(1) };
    const CANCEL: PendingRequest = PendingRequest::Cancel { number: 1, order: ORDER };

    fn send(pending: &mut Pending, request: PendingRequest) -> oneshot::Receiver<Outcome> {
        let (sender, receiver) = oneshot::channel();
        pending.register(request, None, sender);
        receiver
    }

    #[test]
    fn the_end_of_an_order_is_the_answer_of_its_first_request_alone() {
        let mut pending = Pending::default();
        let replace = PendingRequest::Replace { number: 2, order: ORDER };
        let mut answers = [CANCEL, replace, CANCEL].map(|request| send(&mut pending, request));
        pending.deliver(Answer::Closed { order: ORDER });
        let outcomes = answers.each_mut().map(|answer| answer.try_recv().unwrap());
        assert_eq!(outcomes, [Outcome::Closed, Outcome::Ignored, Outcome::Ignored]);
        assert!(pending.by_number.is_empty() && !pending.needs_barrier());
    }

    #[test]
    fn an_order_is_in_doubt_from_its_time_out_until_its_answer() {
        let mut pending = Pending::default();
        let answer = send(&mut pending, ENTER);
        assert_eq!(pending.in_doubt(), []);
        drop(answer);
        assert_eq!(pending.in_doubt(), [ENTER]);
        pending.deliver(Answer::Accepted { number: 5, order: ORDER });
        assert_eq!(pending.in_doubt(), []);
    }

    #[test]
    fn only_its_owner_can_cancel_an_order_in_flight_and_only_in_its_session() {
        let (account, id) = (AccountId(1), ClientOrderId::new("mine").unwrap());
        let ends: [fn(&mut Pending); 3] = [
            |pending| pending.deliver(Answer::Accepted { number: 5, order: ORDER }),
            |pending| drop(pending.begin_session()),
            |pending| pending.begin_term(1),
        ];
        for end in ends {
            let mut pending = Pending::default();
            let order = InFlightOrder { account, symbol: Symbol::BLANK, id, replaces: None };
            pending.register(ENTER, Some(order), oneshot::channel().0);
            assert_eq!(pending.in_flight(account, InFlightFilter::WithId(id)), [5]);
            assert!(pending.in_flight(AccountId(2), InFlightFilter::WithId(id)).is_empty());
            assert!(
                pending.in_flight(account, InFlightFilter::All(Symbol::new("ACME"))).is_empty()
            );
            end(&mut pending);
            assert!(pending.in_flight(account, InFlightFilter::All(None)).is_empty());
        }
    }

    #[test]
    fn a_read_waits_for_a_barrier_that_is_sent_after_it() {
        let mut pending = Pending::default();
        let _cancel = send(&mut pending, CANCEL);
        assert!(pending.needs_barrier());
        let mut read = send(&mut pending, PendingRequest::Barrier);
        assert!(pending.needs_barrier());
        pending.pass_barrier();
        assert_eq!(read.try_recv(), Err(TryRecvError::Empty));
        pending.pass_barrier();
        assert_eq!(read.try_recv(), Ok(Outcome::Ignored));
    }

    #[test]
    fn an_answer_of_the_next_term_reaches_no_request_of_the_last() {
        let mut pending = Pending::default();
        let mut lost = send(&mut pending, ENTER);
        pending.begin_term(1);
        pending.deliver(Answer::Accepted { number: 5, order: ORDER });
        assert_eq!(lost.try_recv(), Ok(Outcome::Unknown));
    }

    #[test]
    fn a_barrier_answers_only_the_requests_before_it() {
        let mut pending = Pending::default();
        let mut before = send(&mut pending, CANCEL);
        assert!(pending.needs_barrier() && !pending.needs_barrier());
        let mut after = send(&mut pending, CANCEL);
        pending.pass_barrier();
        assert_eq!(before.try_recv(), Ok(Outcome::Ignored));
        assert_eq!(after.try_recv(), Err(TryRecvError::Empty));
        assert!(pending.needs_barrier());
    }

    #[test]
    fn a_cancel_that_is_sent_before_its_session_is_ready_gets_its_answer() {
        let mut pending = Pending::default();
        let _ready = pending.begin_session();
        let mut early = send(&mut pending, CANCEL);
        pending.deliver(Answer::Ready { next: 6 });
        assert!(pending.needs_barrier());
        pending.deliver(Answer::Closed { order: ORDER });
        assert_eq!(early.try_recv(), Ok(Outcome::Closed));
    }

    #[test]
    fn a_new_session_fails_only_the_requests_that_the_log_has_not_answered() {
        let mut pending = Pending::default();
        let mut arrived = send(&mut pending, ENTER);
        let mut lost = send(&mut pending, CANCEL);
        assert!(pending.needs_barrier());
        let mut ready = pending.begin_session();
        pending.deliver(Answer::Accepted { number: 5, order: OrderRef(71) });
        pending.deliver(Answer::Ready { next: 6 });
        assert_eq!(arrived.try_recv(), Ok(Outcome::Accepted(OrderRef(71))));
        assert_eq!(lost.try_recv(), Err(TryRecvError::Closed));
        assert_eq!(ready.try_recv(), Ok(Answer::Ready { next: 6 }));
        assert!(pending.barriers.is_empty() && !pending.is_awaited());
    }
}

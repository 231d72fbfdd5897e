//! Matches the requests that were sent to the exchange with their answers in the event log.
//!
//! The engine takes a session's requests in order. It ignores a cancel or replace of an order that
//! is not open, so the order's end answers those, or else the barrier that is sent behind them.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use rialto_broker::ledger::Answer;
use rialto_protocol::types::{AccountId, ClientOrderId, OrderRef, Symbol};
use tokio::sync::oneshot;

/// Beyond this many requests, the oldest are forgotten once their callers have given up.
const ABANDONED_MAX: usize = 4_096;

/// A request, identified by the fields that its answer will carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// A new order with this `UserRefNum`.
    Enter { number: u32, account: AccountId },
    /// A replace of `order`, with this new `UserRefNum`.
    Replace { number: u32, order: OrderRef },
    /// A cancel of `order`, which has this `UserRefNum`.
    Cancel { number: u32, order: OrderRef },
    /// A read barrier: no message, and the next barrier answers it.
    Read,
}

/// An order or a replacement that was sent, and is not read back from the log yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unread {
    pub(crate) account: AccountId,
    pub(crate) symbol: Symbol,
    pub(crate) id: ClientOrderId,
    pub(crate) replaces: Option<OrderRef>,
}

/// The unread orders of an account that a cancel means.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Meant {
    All(Option<Symbol>),
    WithId(ClientOrderId),
    Replacing(OrderRef),
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The new order or the replacement was accepted.
    Accepted(OrderRef),
    /// The request was rejected with this OUCH reason.
    Rejected(u16),
    /// The order ended, and no earlier request for it was under way.
    Closed,
    /// The request has had no effect, and the order's state says why.
    Ignored,
    /// The leader's term ended without an answer.
    Unknown,
}

/// The requests that wait for an answer. Their tickets count up in the order of sending.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    waiting: BTreeMap<u64, (Request, oneshot::Sender<Outcome>)>,
    /// The tickets of orders and replaces, by their new `UserRefNum`.
    by_number: HashMap<u32, u64>,
    /// The tickets of cancels and replaces, by their order.
    by_order: BTreeSet<(OrderRef, u64)>,
    /// By `UserRefNum`, in the current session: the next one may give a number to another order.
    unread: BTreeMap<u32, Unread>,
    next_ticket: u64,
    /// The first ticket of the current session.
    session_start: u64,
    /// For each unanswered barrier, the first ticket after it.
    barriers: VecDeque<u64>,
    /// The [`Term::count`](crate::market::term::Term::count) of the requests that may be registered.
    term: u64,
    /// Waits for the answer to the query with which a session starts.
    ready: Option<oneshot::Sender<Answer>>,
}

impl Request {
    const fn new_number(self) -> Option<u32> {
        match self {
            Self::Enter { number, .. } | Self::Replace { number, .. } => Some(number),
            Self::Cancel { .. } | Self::Read => None,
        }
    }

    /// The order that the request changes.
    pub(crate) const fn order(self) -> Option<OrderRef> {
        match self {
            Self::Replace { order, .. } | Self::Cancel { order, .. } => Some(order),
            Self::Enter { .. } | Self::Read => None,
        }
    }
}

impl Pending {
    /// Registers a request before it is sent. `sender` is dropped if the session is lost and the
    /// exchange never received the request.
    pub(crate) fn register(&mut self, request: Request, sender: oneshot::Sender<Outcome>) {
        while self.waiting.len() > ABANDONED_MAX
            && let Some((&oldest, (_, sender))) = self.waiting.first_key_value()
            && sender.is_closed()
        {
            self.resolve(oldest, Outcome::Ignored);
        }
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        self.by_number.extend(request.new_number().map(|number| (number, ticket)));
        self.by_order.extend(request.order().map(|order| (order, ticket)));
        self.waiting.insert(ticket, (request, sender));
    }

    /// Notes the terms of the request that was registered with this `UserRefNum`.
    pub(crate) fn note_unread(&mut self, number: u32, order: Unread) {
        self.unread.insert(number, order);
    }

    /// The `UserRefNum`s of the orders that are meant.
    pub(crate) fn unread(&self, account: AccountId, meant: Meant) -> Vec<u32> {
        let is_meant = |order: &Unread| match meant {
            Meant::All(symbol) => symbol.is_none_or(|symbol| symbol == order.symbol),
            Meant::WithId(id) => id == order.id && !id.is_none(),
            Meant::Replacing(original) => Some(original) == order.replaces,
        };
        let orders = self.unread.iter().filter(|(_, it)| it.account == account && is_meant(it));
        orders.map(|(number, _)| *number).collect()
    }

    /// Registers for the answer to a new session's first query.
    pub(crate) fn begin_session(&mut self) -> oneshot::Receiver<Answer> {
        let (sender, receiver) = oneshot::channel();
        self.unread.clear();
        (self.ready, self.session_start) = (Some(sender), self.next_ticket);
        receiver
    }

    /// Gives up the requests of earlier terms. Another server may hold the port now, and gives the
    /// same `UserRefNum`s to the orders of other accounts.
    pub(crate) fn begin_term(&mut self, term: u64) {
        self.term = term;
        while let Some((&ticket, _)) = self.waiting.first_key_value() {
            self.resolve(ticket, Outcome::Unknown);
        }
    }

    pub(crate) const fn term(&self) -> u64 {
        self.term
    }

    /// Whether any caller waits.
    pub(crate) fn is_awaited(&self) -> bool {
        self.ready.as_ref().is_some_and(|ready| !ready.is_closed())
            || self.waiting.values().rev().any(|(_, sender)| !sender.is_closed())
    }

    /// The requests that may still be carried out, although their callers have given up.
    pub(crate) fn in_doubt(&self) -> Vec<Request> {
        let abandoned = self.waiting.values().filter(|(_, sender)| sender.is_closed());
        abandoned.map(|(request, _)| *request).collect()
    }

    /// Whether a cancel, replace or read has no barrier behind it. If so, the caller must send one.
    pub(crate) fn needs_barrier(&mut self) -> bool {
        let mut uncovered = self.waiting.range(self.barriers.back().copied().unwrap_or(0)..);
        let is_needed =
            uncovered.any(|(_, (request, _))| !matches!(request, Request::Enter { .. }));
        self.barriers.extend(is_needed.then_some(self.next_ticket));
        is_needed
    }

    /// The log has the answer to the oldest barrier, so the requests before it will get none.
    pub(crate) fn pass_barrier(&mut self) {
        let Some(end) = self.barriers.pop_front() else { return };
        while let Some((&ticket, _)) = self.waiting.range(..end).next() {
            self.resolve(ticket, Outcome::Ignored);
        }
    }

    /// Passes an answer of the log to the requests that it answers.
    pub(crate) fn deliver(&mut self, answer: Answer) {
        match answer {
            Answer::Accepted { number, order } => self.decide(number, Outcome::Accepted(order)),
            Answer::Rejected { number, reason } => self.decide(number, Outcome::Rejected(reason)),
            Answer::Closed { order } => {
                let mut outcome = Outcome::Closed;
                let tickets = (order, 0)..=(order, u64::MAX);
                while let Some(&(_, ticket)) = self.by_order.range(tickets.clone()).next() {
                    self.resolve(ticket, std::mem::replace(&mut outcome, Outcome::Ignored));
                }
            }
            Answer::TooLate { number } => {
                let cancel = self.waiting.iter().find(|(_, (request, _))| {
                    matches!(*request, Request::Cancel { number: of, .. } if of == number)
                });
                if let Some((&ticket, _)) = cancel {
                    self.resolve(ticket, Outcome::Ignored);
                }
            }
            // The requests of earlier sessions are answered by now. Cancels of this session follow.
            Answer::Ready { .. } => {
                while let Some((&ticket, _)) = self.waiting.range(..self.session_start).next() {
                    self.remove(ticket);
                }
                if let Some(ready) = self.ready.take() {
                    self.barriers.clear();
                    let _session_ended = ready.send(answer);
                }
            }
        }
    }

    fn decide(&mut self, number: u32, outcome: Outcome) {
        if let Some(&ticket) = self.by_number.get(&number) {
            self.resolve(ticket, outcome);
        }
    }

    fn resolve(&mut self, ticket: u64, outcome: Outcome) {
        if let Some(sender) = self.remove(ticket) {
            let _timed_out = sender.send(outcome);
        }
    }

    fn remove(&mut self, ticket: u64) -> Option<oneshot::Sender<Outcome>> {
        let (request, sender) = self.waiting.remove(&ticket)?;
        if let Some(number) = request.new_number() {
            self.by_number.remove(&number);
            self.unread.remove(&number);
        }
        if let Some(order) = request.order() {
            self.by_order.remove(&(order, ticket));
        }
        Some(sender)
    }
}

#[cfg(test)]
mod tests {
    use oneshot::error::TryRecvError;

    use super::*;

    const ORDER: OrderRef = OrderRef(70);
    const ENTER: Request = Request::Enter { number: 5, account: AccountId(1) };
    const CANCEL: Request = Request::Cancel { number: 1, order: ORDER };

    fn send(pending: &mut Pending, request: Request) -> oneshot::Receiver<Outcome> {
        let (sender, receiver) = oneshot::channel();
        pending.register(request, sender);
        receiver
    }

    #[test]
    fn the_end_of_an_order_is_the_answer_of_its_first_request_alone() {
        let mut pending = Pending::default();
        let replace = Request::Replace { number: 2, order: ORDER };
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
    fn only_its_owner_can_cancel_an_unread_order_and_only_in_its_session() {
        let (account, id) = (AccountId(1), ClientOrderId::new("mine").unwrap());
        let ends: [fn(&mut Pending); 3] = [
            |pending| pending.deliver(Answer::Accepted { number: 5, order: ORDER }),
            |pending| drop(pending.begin_session()),
            |pending| pending.begin_term(1),
        ];
        for end in ends {
            let mut pending = Pending::default();
            drop(send(&mut pending, ENTER));
            pending.note_unread(5, Unread { account, symbol: Symbol::BLANK, id, replaces: None });
            assert_eq!(pending.unread(account, Meant::WithId(id)), [5]);
            assert!(pending.unread(AccountId(2), Meant::WithId(id)).is_empty());
            assert!(pending.unread(account, Meant::All(Symbol::new("ACME"))).is_empty());
            end(&mut pending);
            assert!(pending.unread(account, Meant::All(None)).is_empty());
        }
    }

    #[test]
    fn a_read_waits_for_a_barrier_that_is_sent_after_it() {
        let mut pending = Pending::default();
        let _cancel = send(&mut pending, CANCEL);
        assert!(pending.needs_barrier());
        let mut read = send(&mut pending, Request::Read);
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

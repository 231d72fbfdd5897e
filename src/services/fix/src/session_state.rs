//! The state of a FIX session that outlives its connections: pending requests and queued reports.
//!
//! A request stays here until its response is journaled, and a report until it is journaled itself.
//! So after a disconnect, a gateway crash or a failover, exactly the unfinished requests and
//! reports are sent again.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use rialto_protocol::types::{ClientOrderId, OrderRef};
use rialto_protocol::wire::ouch::{Enter, MassCancel, Options, Replace};

use crate::counters::COUNTS;
use crate::outbox::Outbox;
use crate::report::Report;

/// A broker's request in OUCH form. Orders, replaces and mass cancels get their `UserRefNum` when
/// they are sent.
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
        user_ref_num: u32,
    },
    MassCancel {
        message: MassCancel,
        options: Options,
        kind: u8,
    },
    /// Answered by the gateway; never forwarded.
    Local,
}

/// A request whose response is not journaled yet.
#[derive(Clone, Debug)]
pub(crate) struct PendingRequest {
    /// The `MsgSeqNum` of the request; 0 after a sequence reset.
    seq_num: u64,
    pub(crate) request: Request,
    /// The request's `ClOrdID` and `OrigClOrdID`.
    pub(crate) id: ClientOrderId,
    pub(crate) original: ClientOrderId,
    /// The `UserRefNum` under which it was sent in the current OUCH session.
    user_ref_num: Option<u32>,
    /// Whether it was also sent in an earlier OUCH session, which may or may not have delivered it.
    pub(crate) is_resent: bool,
    is_answered: bool,
    received: Instant,
    sent: Option<Instant>,
    /// Time from sending it over OUCH to its response in the event log.
    exchange_latency: Option<Duration>,
}

/// Identifies a pending request; rises in order of arrival.
pub(crate) type RequestKey = u64;

/// A report that is not journaled yet.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) report: Report,
    /// The request that it answers.
    pub(crate) answers: Option<RequestKey>,
}

#[derive(Debug, Default)]
pub(crate) struct SessionState {
    requests: BTreeMap<RequestKey, PendingRequest>,
    next_key: RequestKey,
    by_user_ref_num: HashMap<u32, RequestKey>,
    by_cl_ord_id: HashMap<ClientOrderId, RequestKey>,
    /// The number of requests that the exchange has not answered.
    unanswered: usize,
    /// Pending cancels and replaces by their target order.
    by_order: HashMap<OrderRef, Vec<RequestKey>>,
    outbox: Outbox,
    /// The number of outbox entries already passed to the current connection.
    in_flight: usize,
    /// When the current connection began.
    connected: Option<Instant>,
    /// The last event with a journaled report.
    reported_event: u64,
    /// The `MsgSeqNum` of the last inbound message processed.
    last_processed: u64,
    /// The FIX engine dropped inbound messages, and its next watermark will wrongly cover them.
    is_inbound_lost: bool,
}

/// A session's recovery point, journaled with each outbound message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    /// All inbound messages up to this `MsgSeqNum` have journaled responses.
    pub(crate) answered_seq_num: u64,
    /// All reports up to this event of the log are journaled.
    pub(crate) reported_event: u64,
}

impl SessionState {
    /// An empty state that queues its reports in `outbox`.
    pub(crate) fn new(outbox: Outbox) -> Self {
        Self { outbox, ..Self::default() }
    }

    /// Resumes from the journal's recovery point.
    pub(crate) fn resume(&mut self, Progress { answered_seq_num, reported_event }: Progress) {
        (self.last_processed, self.reported_event) = (answered_seq_num, reported_event);
    }

    pub(crate) fn progress(&self) -> Progress {
        Progress {
            answered_seq_num: self.answered_seq_num(None),
            reported_event: self.reported_event,
        }
    }

    /// The highest `MsgSeqNum` up to which all inbound messages have journaled responses, counting
    /// the request `answered` as one of them.
    fn answered_seq_num(&self, answered: Option<RequestKey>) -> u64 {
        let open = self.requests.iter().filter(|(key, _)| Some(**key) != answered);
        let open = open.map(|(_, pending)| pending.seq_num).find(|seq_num| *seq_num > 0);
        open.map_or(self.last_processed, |open| self.last_processed.min(open - 1))
    }

    /// Marks all inbound messages up to this `MsgSeqNum` as processed.
    pub(crate) fn mark_processed(&mut self, seq_num: u64) {
        if !std::mem::take(&mut self.is_inbound_lost) {
            self.last_processed = self.last_processed.max(seq_num);
        }
    }

    /// Ignores the next watermark: it covers unprocessed messages, which the broker must resend.
    pub(crate) const fn mark_inbound_lost(&mut self) {
        self.is_inbound_lost = true;
    }

    /// The `MsgSeqNum` of the last inbound message processed.
    pub(crate) const fn last_processed(&self) -> u64 {
        self.last_processed
    }

    /// Handles a sequence reset: inbound numbers restart at 1.
    pub(crate) fn reset_seq_nums(&mut self) {
        self.last_processed = 0;
        self.requests.values_mut().for_each(|pending| pending.seq_num = 0);
    }

    /// Adds a pending request. `seq_num` is the `MsgSeqNum` of its message.
    pub(crate) fn add_request(
        &mut self,
        seq_num: u64,
        request: Request,
        (id, original): (ClientOrderId, ClientOrderId),
    ) -> RequestKey {
        let key = self.next_key;
        self.next_key += 1;
        if let Request::Replace { order, .. } | Request::Cancel { order, .. } = request {
            self.by_order.entry(order).or_default().push(key);
        }
        let is_answered = matches!(request, Request::Local);
        self.unanswered += usize::from(!is_answered);
        self.by_cl_ord_id.insert(id, key);
        // Messages are processed in sequence.
        self.last_processed = self.last_processed.max(seq_num);
        let pending = PendingRequest {
            seq_num,
            request,
            id,
            original,
            user_ref_num: None,
            is_resent: false,
            is_answered,
            received: Instant::now(),
            sent: None,
            exchange_latency: None,
        };
        self.requests.insert(key, pending);
        key
    }

    /// Whether a request with this `ClOrdID` is pending.
    pub(crate) fn is_pending(&self, id: ClientOrderId) -> bool {
        self.by_cl_ord_id.contains_key(&id)
    }

    /// Whether any request waits for the exchange.
    pub(crate) const fn awaits_exchange(&self) -> bool {
        self.unanswered > 0
    }

    /// Marks all unanswered requests as unsent and returns them, for a new OUCH session.
    pub(crate) fn take_unanswered(&mut self) -> Vec<RequestKey> {
        self.by_user_ref_num.clear();
        let open = self.requests.iter_mut().filter(|(_, pending)| !pending.is_answered);
        let keys = open.map(|(key, pending)| {
            pending.is_resent |= pending.user_ref_num.take().is_some();
            *key
        });
        keys.collect()
    }

    /// Marks a request as sent under this `UserRefNum`; `None` if it is already sent or answered.
    pub(crate) fn mark_sent(
        &mut self,
        key: RequestKey,
        user_ref_num: u32,
    ) -> Option<&PendingRequest> {
        let pending = self.requests.get_mut(&key)?;
        if pending.is_answered || pending.user_ref_num.is_some() {
            return None;
        }
        let user_ref_num = if let Request::Cancel { user_ref_num, .. } = pending.request {
            user_ref_num
        } else {
            self.by_user_ref_num.insert(user_ref_num, key);
            user_ref_num
        };
        (pending.user_ref_num, pending.sent) = (Some(user_ref_num), Some(Instant::now()));
        Some(pending)
    }

    /// Closes the request with this `UserRefNum`, which the exchange has answered.
    pub(crate) fn answered(&mut self, user_ref_num: u32) -> Option<(RequestKey, PendingRequest)> {
        let key = self.by_user_ref_num.remove(&user_ref_num)?;
        self.close(key).map(|pending| (key, pending))
    }

    /// Closes the cancel of the order with this `UserRefNum`, which the exchange has rejected or
    /// deferred.
    pub(crate) fn cancel_answered(
        &mut self,
        user_ref_num: u32,
    ) -> Option<(RequestKey, PendingRequest)> {
        let matches = |pending: &PendingRequest| {
            !pending.is_answered
                && matches!(pending.request, Request::Cancel { user_ref_num: target, .. }
                    if target == user_ref_num)
        };
        let key =
            self.requests.iter().find(|(_, pending)| matches(pending)).map(|(key, _)| *key)?;
        self.close(key).map(|pending| (key, pending))
    }

    /// Closes the requests for an order that is no longer open: the exchange does not answer them.
    pub(crate) fn order_ended(&mut self, order: OrderRef) -> Vec<(RequestKey, PendingRequest)> {
        let keys = self.by_order.remove(&order).unwrap_or_default();
        keys.into_iter().filter_map(|key| self.close(key).map(|pending| (key, pending))).collect()
    }

    /// Closes all unanswered requests at the end of the trading day.
    pub(crate) fn day_ended(&mut self) -> Vec<(RequestKey, PendingRequest)> {
        self.by_user_ref_num.clear();
        self.by_order.clear();
        let keys: Vec<_> = self.requests.keys().copied().collect();
        keys.into_iter().filter_map(|key| self.close(key).map(|pending| (key, pending))).collect()
    }

    /// Closes the requests that were never sent and have waited longer than `age` for an OUCH
    /// session.
    pub(crate) fn take_stale(&mut self, age: Duration) -> Vec<(RequestKey, PendingRequest)> {
        let is_stale = |pending: &PendingRequest| {
            pending.user_ref_num.is_none() && !pending.is_resent && pending.received.elapsed() > age
        };
        let keys =
            self.requests.iter().filter(|(_, pending)| is_stale(pending)).map(|(key, _)| *key);
        let keys: Vec<_> = keys.collect();
        keys.into_iter().filter_map(|key| self.close(key).map(|pending| (key, pending))).collect()
    }

    /// Marks a request as answered; `None` if it already was.
    fn close(&mut self, key: RequestKey) -> Option<PendingRequest> {
        let pending = self.requests.get_mut(&key).filter(|pending| !pending.is_answered)?;
        pending.is_answered = true;
        pending.exchange_latency = pending.sent.map(|sent| sent.elapsed());
        self.unanswered -= 1;
        let pending = pending.clone();
        if let Request::Replace { order, .. } | Request::Cancel { order, .. } = pending.request
            && let Some(keys) = self.by_order.get_mut(&order)
        {
            keys.retain(|other| *other != key);
            if keys.is_empty() {
                self.by_order.remove(&order);
            }
        }
        Some(pending)
    }

    /// Discards the reports of all events up to this one.
    pub(crate) fn skip_to(&mut self, event: u64) {
        let mut old = self.outbox.empty_copy();
        std::mem::swap(&mut self.outbox, &mut old);
        while old.get(0).is_some()
            && let Some(entry) = old.remove(0)
        {
            if entry.report.event().is_none_or(|its_event| its_event > event) {
                self.outbox.push(entry);
            }
        }
        self.reported_event = event;
    }

    /// A trading day begins with this event. If the outbox is empty, all earlier events count as
    /// reported.
    pub(crate) fn begin_day(&mut self, event: u64) {
        if self.outbox.is_empty() {
            self.reported_event = self.reported_event.max(event);
        }
    }

    /// Queues a report, unless the journal already has a report of its event.
    pub(crate) fn enqueue(&mut self, entry: Entry) {
        if entry.report.event().is_none_or(|event| event > self.reported_event) {
            self.outbox.push(entry);
        } else if let Some(key) = entry.answers {
            self.remove_request(key);
        }
    }

    /// Removes a request whose response is journaled, or that needs none.
    pub(crate) fn remove_request(&mut self, key: RequestKey) {
        if let Some(pending) = self.requests.remove(&key)
            && self.by_cl_ord_id.get(&pending.id) == Some(&key)
        {
            self.by_cl_ord_id.remove(&pending.id);
        }
    }

    /// The next report to pass to the connection.
    pub(crate) fn next_report(&mut self) -> Option<&Report> {
        let entry = self.outbox.get(self.in_flight)?;
        self.in_flight += 1;
        Some(&entry.report)
    }

    /// Starts a new connection, which gets all reports that are not journaled.
    pub(crate) fn rewind(&mut self) {
        (self.in_flight, self.connected) = (0, Some(Instant::now()));
    }

    /// Discards the report last passed to the connection, which could not send it.
    pub(crate) fn drop_last(&mut self) {
        if let Some(last) = self.in_flight.checked_sub(1) {
            self.in_flight = last;
            self.remove(last);
        }
    }

    /// Whether this outbound message is the first report of the outbox, and the recovery point to
    /// journal with it. [`SessionState::mark_journaled`] confirms the write.
    pub(crate) fn progress_after(&self, kind: &str, frame: &[u8]) -> (bool, Progress) {
        let first = self.outbox.front().filter(|_| self.in_flight > 0);
        let Some(entry) = first.filter(|first| first.report.is(kind, frame)) else {
            return (false, self.progress());
        };
        let reported_event = entry
            .report
            .event()
            .map_or(self.reported_event, |event| event.max(self.reported_event));
        (true, Progress { answered_seq_num: self.answered_seq_num(entry.answers), reported_event })
    }

    /// Removes the first report of the outbox, which is now journaled.
    pub(crate) fn mark_journaled(&mut self, reported_event: u64) {
        self.reported_event = reported_event;
        // A new connection may have begun while the previous one's last message was being
        // journaled.
        self.in_flight = self.in_flight.saturating_sub(1);
        self.count_first();
        self.remove(0);
    }

    /// Updates the counters for the first report of the outbox. An order's latency is not recorded
    /// if its broker reconnected meanwhile.
    fn count_first(&self) {
        let Some(Entry { report, answers }) = self.outbox.front() else { return };
        if let Some(reason) = report.reject_reason() {
            COUNTS.reject(reason);
        }
        let pending = answers.and_then(|key| self.requests.get(&key));
        if let Some(pending @ PendingRequest { request: Request::Enter(..), .. }) = pending
            && self.connected.is_some_and(|connected| connected < pending.received)
        {
            COUNTS.record_latency(pending.received.elapsed(), pending.exchange_latency);
        }
    }

    /// The numbers of pending requests and of queued reports.
    pub(crate) fn backlog(&self) -> (usize, usize) {
        (self.requests.len(), self.outbox.len())
    }

    fn remove(&mut self, index: usize) {
        if let Some(Entry { answers: Some(key), .. }) = self.outbox.remove(index) {
            self.remove_request(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Nanos;

    use super::*;
    use crate::report::{ExecId, OrderReject};

    fn id(text: &str) -> ClientOrderId {
        ClientOrderId::new(text).unwrap()
    }

    fn report(event: u64) -> Report {
        Report::OrderReject(Box::new(OrderReject {
            id: ExecId::Event(event),
            time: Nanos::ZERO,
            order: id("a"),
            echo: Vec::new(),
            reason: 0,
            text: "".into(),
            is_status: false,
        }))
    }

    fn journal(state: &mut SessionState, event: u64) -> Progress {
        let frame = format!("35=8\u{1}17={event}\u{1}");
        let (is_report, progress) = state.progress_after("8", frame.as_bytes());
        assert!(is_report);
        state.mark_journaled(progress.reported_event);
        progress
    }

    /// A cancel, the simplest request to build.
    fn cancel(order: u64) -> Request {
        Request::Cancel { order: OrderRef(order), user_ref_num: 7 }
    }

    #[test]
    fn the_recovery_point_advances_when_a_response_is_journaled() {
        let mut state = SessionState::default();
        let first = state.add_request(5, cancel(1), (id("a"), id("x")));
        let second = state.add_request(6, cancel(2), (id("b"), id("y")));
        state.mark_processed(7);
        assert_eq!(state.progress(), Progress { answered_seq_num: 4, reported_event: 0 });
        state.enqueue(Entry { report: report(40), answers: Some(second) });
        state.enqueue(Entry { report: report(41), answers: Some(first) });
        assert!(state.next_report().is_some() && state.next_report().is_some());
        assert_eq!(journal(&mut state, 40), Progress { answered_seq_num: 4, reported_event: 40 });
        // After a reconnect, the report that was not journaled is passed on again.
        state.rewind();
        assert!(state.next_report().is_some() && state.next_report().is_none());
        assert_eq!(journal(&mut state, 41), Progress { answered_seq_num: 7, reported_event: 41 });
        // An event is reported only once.
        state.enqueue(Entry { report: report(41), answers: None });
        assert!(state.next_report().is_none());
    }

    #[test]
    fn only_unanswered_requests_are_resent_in_a_new_ouch_session() {
        let mut state = SessionState::default();
        let keys =
            [1, 2, 3].map(|order| state.add_request(order, cancel(order), (id("a"), id("x"))));
        assert!(state.mark_sent(keys[0], 0).is_some() && state.mark_sent(keys[1], 0).is_some());
        assert!(state.mark_sent(keys[0], 0).is_none());
        assert_eq!(state.order_ended(OrderRef(1)).len(), 1);
        assert_eq!(state.take_unanswered(), keys[1..]);
        assert!(state.mark_sent(keys[1], 0).is_some_and(|pending| pending.is_resent));
        assert!(state.mark_sent(keys[2], 0).is_some_and(|pending| !pending.is_resent));
        assert_eq!(state.day_ended().len(), 2);
        assert!(!state.awaits_exchange());
    }
}

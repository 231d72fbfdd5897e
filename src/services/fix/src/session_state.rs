//! The state of a FIX session that outlives its connections: pending requests and queued reports.
//!
//! A request stays here until its response is journaled, and a report until it is journaled itself.
//! So after a disconnect, a gateway crash or a failover, exactly the unfinished requests and
//! reports are sent again.

use std::time::Instant;

use crate::counters::COUNTS;
use crate::outbox::Outbox;
use crate::report::Report;
pub(crate) use crate::requests::RequestKey;
use crate::requests::{PendingRequest, Request, Requests};

/// A report that is not journaled yet.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) report: Report,
    /// The request that it answers.
    pub(crate) answers: Option<RequestKey>,
}

#[derive(Debug, Default)]
pub(crate) struct SessionState {
    pub(crate) requests: Requests,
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
        let open = self.requests.seq_nums().filter(|(key, _)| Some(*key) != answered);
        let open = open.map(|(_, seq_num)| seq_num).find(|seq_num| *seq_num > 0);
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
        self.requests.reset_seq_nums();
    }

    pub(crate) fn add_request(&mut self, pending: PendingRequest) -> RequestKey {
        // Messages are processed in sequence.
        self.last_processed = self.last_processed.max(pending.seq_num);
        self.requests.add(pending)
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
            self.requests.remove(key);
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
        let pending = answers.and_then(|key| self.requests.get(key));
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
            self.requests.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{ClientOrderId, Nanos};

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
    fn cancel(seq_num: u64) -> PendingRequest {
        PendingRequest::new(seq_num, Request::Cancel, (id("a"), id("x")))
    }

    #[test]
    fn the_recovery_point_advances_when_a_response_is_journaled() {
        let mut state = SessionState::default();
        let first = state.add_request(cancel(5));
        let second = state.add_request(cancel(6));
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
}

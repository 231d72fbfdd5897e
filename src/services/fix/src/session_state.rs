//! The state of a FIX session that outlives its connections: pending requests and queued reports.
//!
//! A request stays here until its response is journaled, and a report until it is journaled itself.
//! So after a disconnect, a gateway crash or a failover, exactly the unfinished requests and
//! reports are sent again.

use std::collections::VecDeque;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use crate::counters::COUNTS;
use crate::mass_cancels::MassCancels;
use crate::outbox::{self, Outbox};
use crate::refusals::Refusals;
use crate::report::{ExecType, Report};
pub(crate) use crate::requests::RequestKey;
use crate::requests::{PendingRequest, Request, Requests};

/// With more unacknowledged reports, a checkpoint holds only once the broker has the others.
const UNACKNOWLEDGED_MAX: usize = 1 << 17;

/// A report that is not journaled yet.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) report: Report,
    /// The request that it answers.
    pub(crate) answers: Option<RequestKey>,
}

impl Entry {
    /// The entry as a later process would build it from the event log, if it would. The broker
    /// resends its request, and gets the answer then.
    pub(crate) fn inherit(mut self) -> Option<Self> {
        if self.answers.take().is_some() {
            let Report::Execution(report) = &mut self.report else { return None };
            match report.exec_type {
                ExecType::PendingCancel | ExecType::Duplicate => return None,
                ExecType::Canceled => (report.request, report.original) = Default::default(),
                _ => {}
            }
        }
        self.report.event().map(|_| self)
    }
}

/// A session in a checkpoint: what reading the log up to there would give.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Saved {
    /// `reports` are all those after this event.
    dropped: u64,
    reports: outbox::Saved,
    refusals: Refusals,
    mass_cancels: MassCancels,
}

#[derive(Debug, Default)]
pub(crate) struct SessionState {
    pub(crate) requests: Requests,
    pub(crate) outbox: Outbox,
    /// In a venue, the journaled reports that a takeover would send again. Checkpoints need them.
    unacknowledged: Option<VecDeque<Entry>>,
    /// The number of outbox entries already passed to the current connection.
    in_flight: usize,
    /// When the current connection began.
    connected: Option<Instant>,
    /// The last event with a journaled report.
    reported_event: u64,
    /// The `MsgSeqNum` of the last inbound message processed.
    last_processed: u64,
    /// The reports up to this event may be gone.
    dropped: u64,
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
        self.dropped = reported_event;
    }

    pub(crate) fn save(&mut self) -> Saved {
        let Requests { refusals, mass_cancels, .. } = &self.requests;
        Saved {
            dropped: self.dropped,
            reports: self.outbox.save(self.unacknowledged.as_ref().unwrap_or(&VecDeque::new())),
            refusals: refusals.clone(),
            mass_cancels: mass_cancels.clone(),
        }
    }

    /// Whether a checkpoint has all earlier reports that the broker may lack.
    pub(crate) fn can_restore(&mut self, saved: &Saved, is_unmarked: bool) -> bool {
        (is_unmarked || saved.dropped <= self.reported_event) && self.outbox.reopen(&saved.reports)
    }

    /// Continues from a checkpoint in the trading day that began with the event `day`.
    pub(crate) fn restore(&mut self, saved: Saved, day: u64) {
        (self.requests.refusals, self.requests.mass_cancels) = (saved.refusals, saved.mass_cancels);
        self.requests.refusals.doubt_after(self.reported_event);
        self.dropped = self.dropped.max(saved.dropped);
        self.outbox.restore(saved.reports);
        self.drop_through(self.reported_event);
        if self.outbox.get(0).is_none_or(|first| first.report.event() > Some(day)) {
            self.reported_event = self.reported_event.max(day);
        }
    }

    pub(crate) fn progress(&self) -> Progress {
        Progress {
            answered_seq_num: self.answered_seq_num(&[]),
            reported_event: self.reported_event,
        }
    }

    /// The highest `MsgSeqNum` up to which all inbound messages have journaled responses, counting
    /// the requests `answered`, which are sorted, among them.
    fn answered_seq_num(&self, answered: &[RequestKey]) -> u64 {
        let open = self.requests.seq_nums().filter(|(key, _)| answered.binary_search(key).is_err());
        let open = open.map(|(_, seq_num)| seq_num).find(|seq_num| *seq_num > 0);
        open.map_or(self.last_processed, |open| self.last_processed.min(open - 1))
    }

    /// Marks all inbound messages up to this `MsgSeqNum` as processed.
    pub(crate) fn mark_processed(&mut self, seq_num: u64) {
        self.last_processed = self.last_processed.max(seq_num);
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
        (self.reported_event, self.dropped) = (event, event);
    }

    /// Keeps only the reports after this event, for a session that another gateway may serve.
    pub(crate) fn stand_by(&mut self, event: u64) {
        self.unacknowledged.get_or_insert_default();
        self.drop_through(event);
        (self.reported_event, self.dropped) = (event, event);
    }

    /// Discards the reports up to this event. The session must stand by, so that each report has an
    /// event and none is in flight.
    pub(crate) fn drop_through(&mut self, event: u64) {
        while self.outbox.get(0).is_some_and(|first| first.report.event() <= Some(event)) {
            self.drop_first();
        }
        self.reported_event = self.reported_event.max(event);
        self.requests.mass_cancels.skip_through(event);
    }

    /// The report of this event is not built.
    pub(crate) const fn leave_out(&mut self, event: u64) {
        self.dropped = event;
    }

    fn drop_first(&mut self) {
        let event = self.outbox.remove(0).and_then(|entry| entry.report.event());
        self.dropped = self.dropped.max(event.unwrap_or(0));
    }

    /// Whether a report after this event may have been discarded.
    pub(crate) const fn has_dropped_after(&self, event: u64) -> bool {
        self.dropped > event
    }

    /// Continues a session that has stood by.
    pub(crate) fn resume_at(&mut self, progress: Progress) {
        let told = Some(progress.reported_event);
        while self.outbox.get(0).is_some_and(|first| first.report.event() <= told) {
            self.retire_first();
        }
        self.drop_through(progress.reported_event);
        self.last_processed = progress.answered_seq_num;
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
        let Some(event) = entry.report.event().filter(|event| *event <= self.reported_event) else {
            return self.outbox.push(entry);
        };
        self.dropped = self.dropped.max(event);
        if let Some(key) = entry.answers {
            self.requests.remove(key);
        }
    }

    /// The next report to pass to the connection, and whether another gateway may have answered its
    /// request.
    pub(crate) fn next_report(&mut self) -> Option<(&Report, bool)> {
        let entry = self.outbox.get(self.in_flight)?;
        self.in_flight += 1;
        let pending = entry.answers.and_then(|key| self.requests.get(key));
        Some((&entry.report, pending.is_some_and(|pending| pending.is_doubted)))
    }

    /// Starts a new connection, which gets all reports that are not journaled.
    pub(crate) fn rewind(&mut self) {
        (self.in_flight, self.connected) = (0, Some(Instant::now()));
    }

    /// The recovery points without and with the reports that were passed to the connection.
    /// [`SessionState::mark_journaled`] confirms their write.
    pub(crate) fn progress_around_sent(&self) -> (Progress, Progress) {
        let sent = || self.outbox.loaded().take(self.in_flight);
        let mut answered: Vec<_> = sent().filter_map(|entry| entry.answers).collect();
        answered.sort_unstable();
        let events = sent().filter_map(|entry| entry.report.event());
        let reported_event = events.fold(self.reported_event, u64::max);
        let answered_seq_num = self.answered_seq_num(&answered);
        (self.progress(), Progress { answered_seq_num, reported_event })
    }

    /// Removes the reports that were passed to the connection, which are now journaled.
    pub(crate) fn mark_journaled(&mut self, reported_event: u64) {
        self.reported_event = self.reported_event.max(reported_event);
        for _ in 0..std::mem::take(&mut self.in_flight) {
            self.count_first();
            self.retire_first();
        }
    }

    /// The session's mark says that the broker has the reports up to this event.
    pub(crate) fn acknowledge(&mut self, event: u64) {
        let Some(kept) = &mut self.unacknowledged else { return };
        while let Some(first) = kept.pop_front_if(|first| first.report.event() <= Some(event)) {
            self.dropped = self.dropped.max(first.report.event().unwrap_or(0));
        }
    }

    /// Updates the counters for the first report of the outbox. An order's latency is not recorded
    /// if its broker reconnected meanwhile.
    fn count_first(&self) {
        let Some(Entry { report, answers }) = self.outbox.loaded().next() else { return };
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

    /// The first report is sent.
    fn retire_first(&mut self) {
        let Some(entry) = self.outbox.remove(0) else { return };
        if let Some(key) = entry.answers {
            self.requests.remove(key);
        }
        let mut gone = entry.inherit();
        if let Some(kept) = &mut self.unacknowledged {
            kept.extend(gone);
            gone = if kept.len() > UNACKNOWLEDGED_MAX { kept.pop_front() } else { None };
        }
        self.dropped = self.dropped.max(gone.and_then(|it| it.report.event()).unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{ClientOrderId, Nanos};

    use super::*;
    use crate::report::{EventId, ExecId, OrderReject};

    fn id(text: &str) -> ClientOrderId {
        ClientOrderId::new(text).unwrap()
    }

    fn report(event: u64) -> Report {
        Report::OrderReject(Box::new(OrderReject {
            id: ExecId::Event(EventId { event, generation: 0 }),
            time: Nanos::ZERO,
            order: id("a"),
            echo: Vec::new(),
            reason: 0,
            text: "".into(),
            is_status: false,
        }))
    }

    fn journal(state: &mut SessionState) -> Progress {
        let (before, after) = state.progress_around_sent();
        assert_eq!(before, state.progress());
        state.mark_journaled(after.reported_event);
        assert_eq!(after, state.progress());
        after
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
        assert!(state.next_report().is_some());
        assert_eq!(journal(&mut state), Progress { answered_seq_num: 4, reported_event: 40 });
        assert!(state.next_report().is_some());
        // After a reconnect, the report that was not journaled is passed on again.
        state.rewind();
        assert!(state.next_report().is_some() && state.next_report().is_none());
        assert_eq!(journal(&mut state), Progress { answered_seq_num: 7, reported_event: 41 });
        // An event is reported only once.
        state.enqueue(Entry { report: report(41), answers: None });
        assert!(state.next_report().is_none());
    }
}

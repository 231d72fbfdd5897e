//! The state of a FIX session that outlives its connections: pending requests and queued reports.
//!
//! A request stays here until its response is journaled, and a report until it is journaled itself.
//! So after a disconnect, a gateway crash or a failover, exactly the unfinished requests and
//! reports are sent again.

use std::collections::VecDeque;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use crate::counters::COUNTS;
use crate::order_entry::mass_cancels::{MassCancels, Scope};
use crate::order_entry::refusals::Refusals;
use crate::order_entry::requests::{PendingRequest, Request, RequestIds, RequestKey, Requests};
use crate::outbox::{Outbox, SavedOutbox};
use crate::report::{ExecType, MassCancelReport, Report};

/// Limit on the unacknowledged reports that are kept. If older ones are dropped, a checkpoint is
/// usable only once the broker has acknowledged those.
const UNACKNOWLEDGED_MAX: usize = 1 << 17;

/// A report that is not journaled yet.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct QueuedReport {
    pub(crate) report: Report,
    /// The request that it answers.
    pub(crate) answers: Option<RequestKey>,
}

impl QueuedReport {
    /// The report as a later process would build it from the event log, if it would. The broker
    /// resends its request, and gets the answer then.
    pub(crate) fn without_request(mut self) -> Option<Self> {
        if self.answers.take().is_some() {
            let Report::Execution(report) = &mut self.report else { return None };
            match report.exec_type {
                ExecType::PendingCancel | ExecType::Duplicate => return None,
                ExecType::Canceled => report.ids = RequestIds::default(),
                _ => {}
            }
        }
        self.report.event().map(|_| self)
    }
}

/// A session in a checkpoint: what reading the log up to there would give.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SavedSessionState {
    /// `reports` are all those after this event.
    dropped_through: u64,
    reports: SavedOutbox,
    refusals: Refusals,
    mass_cancels: MassCancels,
}

/// The next report for the connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NextReport<'a> {
    pub(crate) report: &'a Report,
    /// Whether another gateway may have answered its request.
    pub(crate) may_be_answered_elsewhere: bool,
}

/// The numbers of pending requests and of queued reports.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backlog {
    pub(crate) requests: usize,
    pub(crate) reports: usize,
}

/// A report is queued by [`SessionState::enqueue`], handed to the connection by
/// [`SessionState::next_report`], and leaves with its request at [`SessionState::mark_journaled`].
#[derive(Debug, Default)]
pub(crate) struct SessionState {
    pub(crate) requests: Requests,
    pub(crate) outbox: Outbox,
    /// In a venue, the journaled reports that a takeover would send again. Checkpoints need them.
    unacknowledged: Option<VecDeque<QueuedReport>>,
    /// The number of outbox entries already passed to the current connection.
    handed_out: usize,
    /// When the current connection began.
    connected: Option<Instant>,
    /// The last event with a journaled report.
    reported_event: u64,
    /// The `MsgSeqNum` of the last inbound message processed.
    last_processed: u64,
    /// The reports up to this event may be gone.
    dropped_through: u64,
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
    pub(crate) fn resume(&mut self, progress: Progress) {
        self.last_processed = progress.answered_seq_num;
        self.reported_event = progress.reported_event;
        self.dropped_through = progress.reported_event;
    }

    pub(crate) fn save(&mut self) -> SavedSessionState {
        let Requests { refusals, mass_cancels, .. } = &self.requests;
        SavedSessionState {
            dropped_through: self.dropped_through,
            reports: self.outbox.save(self.unacknowledged.as_ref().unwrap_or(&VecDeque::new())),
            refusals: refusals.clone(),
            mass_cancels: mass_cancels.clone(),
        }
    }

    /// Whether a checkpoint has all earlier reports that the broker may lack.
    pub(crate) fn can_restore(&mut self, saved: &SavedSessionState, is_unmarked: bool) -> bool {
        (is_unmarked || saved.dropped_through <= self.reported_event)
            && self.outbox.reopen(&saved.reports)
    }

    /// Continues from a checkpoint in the trading day that began with the event `day`.
    pub(crate) fn restore(&mut self, saved: SavedSessionState, day: u64) {
        self.requests.refusals = saved.refusals;
        self.requests.mass_cancels = saved.mass_cancels;
        self.requests.refusals.doubt_after(self.reported_event);
        self.dropped_through = self.dropped_through.max(saved.dropped_through);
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
        // Requests from before a sequence reset have the number 0, and do not count.
        let oldest = open.map(|(_, seq_num)| seq_num).find(|seq_num| *seq_num > 0);
        oldest.map_or(self.last_processed, |oldest| self.last_processed.min(oldest - 1))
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
        self.reported_event = event;
        self.dropped_through = event;
    }

    /// Keeps only the reports after this event, for a session that another gateway may serve.
    pub(crate) fn stand_by(&mut self, event: u64) {
        self.unacknowledged.get_or_insert_default();
        self.drop_through(event);
        self.reported_event = event;
        self.dropped_through = event;
    }

    /// Discards the reports up to this event. The session must stand by, so that each report has an
    /// event and none is handed out.
    pub(crate) fn drop_through(&mut self, event: u64) {
        while self.outbox.get(0).is_some_and(|first| first.report.event() <= Some(event)) {
            self.drop_first();
        }
        self.reported_event = self.reported_event.max(event);
        self.requests.mass_cancels.skip_through(event);
    }

    /// The report of this event is not built.
    pub(crate) const fn leave_out(&mut self, event: u64) {
        self.dropped_through = event;
    }

    fn drop_first(&mut self) {
        let event = self.outbox.remove(0).and_then(|entry| entry.report.event());
        self.dropped_through = self.dropped_through.max(event.unwrap_or(0));
    }

    /// Whether a report after this event may have been discarded.
    pub(crate) const fn has_dropped_after(&self, event: u64) -> bool {
        self.dropped_through > event
    }

    /// Continues a session that has stood by.
    pub(crate) fn resume_at(&mut self, progress: Progress) {
        let reported = Some(progress.reported_event);
        while self.outbox.get(0).is_some_and(|first| first.report.event() <= reported) {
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
    pub(crate) fn enqueue(&mut self, entry: QueuedReport) {
        let Some(event) = entry.report.event().filter(|event| *event <= self.reported_event) else {
            return self.outbox.push(entry);
        };
        self.dropped_through = self.dropped_through.max(event);
        if let Some(key) = entry.answers {
            self.requests.remove(key);
        }
    }

    /// Records a mass cancel of the log that answers no request of this process.
    pub(crate) fn note_unrequested_mass_cancel(&mut self, scope: Scope, report: MassCancelReport) {
        if report.event > self.reported_event {
            self.requests.mass_cancels.add_unclaimed(scope, report);
        } else {
            self.requests.mass_cancels.skip(scope, &report);
        }
    }

    /// Hands the next report to the connection. It stays queued until it is journaled.
    pub(crate) fn next_report(&mut self) -> Option<NextReport<'_>> {
        let queued = self.outbox.get(self.handed_out)?;
        self.handed_out += 1;
        let pending = queued.answers.and_then(|key| self.requests.get(key));
        let may_be_answered_elsewhere = pending.is_some_and(|it| it.may_be_answered_elsewhere);
        Some(NextReport { report: &queued.report, may_be_answered_elsewhere })
    }

    /// Starts a new connection, which gets all reports that are not journaled.
    pub(crate) fn rewind(&mut self) {
        self.handed_out = 0;
        self.connected = Some(Instant::now());
    }

    /// The recovery point once the reports that were handed out are journaled.
    /// [`SessionState::mark_journaled`] confirms their write.
    pub(crate) fn progress_after_write(&self) -> Progress {
        let sent = || self.outbox.loaded().take(self.handed_out);
        let mut answered: Vec<_> = sent().filter_map(|entry| entry.answers).collect();
        answered.sort_unstable();
        let events = sent().filter_map(|entry| entry.report.event());
        let reported_event = events.fold(self.reported_event, u64::max);
        let answered_seq_num = self.answered_seq_num(&answered);
        Progress { answered_seq_num, reported_event }
    }

    /// Removes the reports that were passed to the connection, which are now journaled.
    pub(crate) fn mark_journaled(&mut self, reported_event: u64) {
        self.reported_event = self.reported_event.max(reported_event);
        for _ in 0..std::mem::take(&mut self.handed_out) {
            self.count_first();
            self.retire_first();
        }
    }

    /// The session's mark says that the broker has the reports up to this event.
    pub(crate) fn acknowledge(&mut self, event: u64) {
        let Some(kept) = &mut self.unacknowledged else { return };
        while let Some(first) = kept.pop_front_if(|first| first.report.event() <= Some(event)) {
            self.dropped_through = self.dropped_through.max(first.report.event().unwrap_or(0));
        }
    }

    /// Updates the counters for the first report of the outbox. An order's latency is not recorded
    /// if its broker reconnected meanwhile.
    fn count_first(&self) {
        let Some(QueuedReport { report, answers }) = self.outbox.loaded().next() else { return };
        if let Some(reason) = report.reject_reason() {
            COUNTS.reject(reason);
        }
        let pending = answers.and_then(|key| self.requests.get(key));
        if let Some(pending @ PendingRequest { request: Request::NewOrder { .. }, .. }) = pending
            && self.connected.is_some_and(|connected| connected < pending.received)
        {
            COUNTS.record_latency(pending.received.elapsed(), pending.exchange_latency);
        }
    }

    pub(crate) fn backlog(&self) -> Backlog {
        Backlog { requests: self.requests.len(), reports: self.outbox.len() }
    }

    /// Removes the first report, which is journaled, and the request that it answers.
    fn retire_first(&mut self) {
        let Some(queued) = self.outbox.remove(0) else { return };
        if let Some(key) = queued.answers {
            self.requests.remove(key);
        }
        let Some(mut dropped) = queued.without_request() else { return };
        if let Some(kept) = &mut self.unacknowledged {
            kept.push_back(dropped);
            if kept.len() <= UNACKNOWLEDGED_MAX {
                return;
            }
            dropped = kept.pop_front().expect("the list is over its limit");
        }
        self.dropped_through = self.dropped_through.max(dropped.report.event().unwrap_or(0));
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{ClientOrderId, Nanos};

    use super::*;
    use crate::report::{EventId, ExecId, OrderReject, Stamp};

    fn id(text: &str) -> ClientOrderId {
        ClientOrderId::new(text).unwrap()
    }

    fn report(event: u64) -> Report {
        Report::OrderReject(Box::new(OrderReject {
            stamp: Stamp {
                exec_id: ExecId::Event(EventId { event, generation: 0 }),
                time: Nanos::ZERO,
            },
            cl_ord_id: id("a"),
            echo: Vec::new(),
            reason: 0,
            text: "".into(),
            is_status: false,
        }))
    }

    fn journal(state: &mut SessionState) -> Progress {
        let after = state.progress_after_write();
        state.mark_journaled(after.reported_event);
        assert_eq!(after, state.progress());
        after
    }

    /// A cancel, the simplest request to build.
    fn cancel(seq_num: u64) -> PendingRequest {
        PendingRequest::new(
            seq_num,
            Request::Cancel,
            RequestIds { cl_ord_id: id("a"), orig_cl_ord_id: id("x") },
        )
    }

    #[test]
    fn the_recovery_point_advances_when_a_response_is_journaled() {
        let mut state = SessionState::default();
        let first = state.add_request(cancel(5));
        let second = state.add_request(cancel(6));
        state.mark_processed(7);
        state.requests.close_all();
        assert_eq!(state.progress(), Progress { answered_seq_num: 4, reported_event: 0 });
        state.enqueue(QueuedReport { report: report(40), answers: Some(second) });
        state.enqueue(QueuedReport { report: report(41), answers: Some(first) });
        assert!(state.next_report().is_some());
        assert_eq!(journal(&mut state), Progress { answered_seq_num: 4, reported_event: 40 });
        assert!(state.next_report().is_some());
        // After a reconnect, the report that was not journaled is passed on again.
        state.rewind();
        assert!(state.next_report().is_some() && state.next_report().is_none());
        assert_eq!(journal(&mut state), Progress { answered_seq_num: 7, reported_event: 41 });
        // An event is reported only once.
        state.enqueue(QueuedReport { report: report(41), answers: None });
        assert!(state.next_report().is_none());
    }
}

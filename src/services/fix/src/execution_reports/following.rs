//! Takes the events of the log in their order, and ends each command.

use rialto_event_store::LogRecord;
use rialto_market_data::views::OrderSide;
use rialto_protocol::types::event::{EventHeader, LogEvent};

use super::{ReportBuilder, Role};

impl ReportBuilder {
    /// Returns whether the event is new. Events can repeat: the follower restarts at the last day
    /// if its next segment was retired.
    fn begin_event(&mut self, record: &LogRecord<'_>) -> bool {
        let is_new = record.sequence > self.sequence;
        if is_new {
            self.has_gap |= (1..record.sequence - 1).contains(&self.sequence);
            (self.sequence, self.time) = (record.sequence, record.header.time);
        }
        is_new
    }

    fn end_event(&mut self, header: &EventHeader) {
        self.is_within_command = header.flags & EventHeader::LAST == 0;
        if self.is_within_command {
            return;
        }
        if !self.drafts.is_empty() || !self.querying.is_empty() {
            self.flush_drafts();
            self.answer_queries();
        }
        self.mass_cancel = None;
    }
}

impl OrderSide for ReportBuilder {
    fn skips(&mut self, header: &EventHeader, record: &LogRecord<'_>) -> bool {
        // A mass cancel's report counts the orders of the firm's other ports too.
        let is_counted = self.mass_cancel.is_some() && !self.drafts.is_empty();
        let is_skipped = self.is_skipped(header.port) && !is_counted;
        if is_skipped && self.begin_event(record) {
            self.ledger.end_event(header);
            self.end_event(header);
        }
        is_skipped
    }

    fn apply(&mut self, event: &LogEvent<'_>, header: &EventHeader, record: &LogRecord<'_>) {
        if !self.begin_event(record) {
            return;
        }
        let (role, sessions) = (self.role, self.sessions.iter());
        let generation = match role {
            Role::Backfill(_) => None,
            _ => self.rows.learn(record.lines, sessions.filter(|it| role.serves(it))),
        };
        if let Some(new) = generation.filter(|it| *it != self.generation) {
            self.ended_generations.push((self.sequence, self.generation));
            self.generation = new;
        }
        self.report(event, header);
        if let LogEvent::DayStarted(_) | LogEvent::PortDefined(_) | LogEvent::RowPut(_) = event {
            self.review_attendance();
        }
        self.end_event(header);
    }
}

//! The second pass over a record: its next message, and how much of it is played.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::convert::Converter;
use crate::error::Result;
use crate::progress::Progress;
use crate::record::{Event, Message, Record};
use crate::survey::Survey;
use crate::units::clock;

pub(crate) struct Cursor<'a> {
    pub(crate) record: Record,
    pub(crate) converter: Converter,
    pub(crate) survey: &'a Survey,
    stop: &'a AtomicBool,
    next: Option<Event>,
    /// Messages that are skipped, and played. A file that has grown since the survey is played only
    /// that far.
    pub(crate) skipped: u64,
    pub(crate) played: u64,
    /// The record's times at the start, and up to which it is played.
    pub(crate) span: (u64, u64),
}

impl<'a> Cursor<'a> {
    pub(crate) fn new(record: Record, survey: &'a Survey, stop: &'a AtomicBool) -> Self {
        let converter = Converter::new(record.format, survey);
        let first = survey.first.unwrap_or(0);
        Self {
            record,
            converter,
            survey,
            stop,
            next: None,
            skipped: 0,
            played: 0,
            span: (first, first),
        }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Whether the whole record was played.
    pub(crate) const fn is_complete(&self) -> bool {
        self.skipped + self.played == self.survey.messages
    }

    /// The next message, unless the record has ended or the stop flag is set.
    pub(crate) fn peek(&mut self) -> Result<Option<Event>> {
        if self.is_stopped() || self.is_complete() {
            return Ok(None);
        }
        if self.next.is_none() {
            let shrunk = || "the files became shorter while they were played".to_owned();
            self.next = Some(self.record.next()?.ok_or_else(shrunk)?);
        }
        Ok(self.next)
    }

    /// Converts the message of [`Cursor::peek`]. The caller takes the requests.
    pub(crate) fn advance(&mut self) {
        let Some(event) = self.next.take() else { return };
        self.played += u64::from(!matches!(event.message, Message::Correction(..)));
        self.span.1 = self.span.1.max(event.time);
        self.converter.take(&event);
    }

    /// The run has lasted until `end`, unless it was stopped.
    pub(crate) fn reach(&mut self, end: u64) {
        if !self.is_stopped() {
            self.span.1 = self.span.1.max(end);
        }
    }

    /// Skips the messages before `from`, calling `meanwhile` with their count, and leaves the
    /// requests for the orders that rest then.
    pub(crate) fn skip_to(
        &mut self,
        from: u64,
        mut meanwhile: impl FnMut(u64) -> Result<()>,
    ) -> Result<()> {
        let mut progress = Progress::new();
        // Queues are in the record's order until users can join them.
        let users = std::mem::take(&mut self.converter.users);
        while self.peek()?.is_some_and(|event| event.time < from) {
            self.advance();
            self.converter.out.requests.clear();
            meanwhile(self.played)?;
            progress.show(|| {
                ((self.played, self.survey.messages), format!("skipping to {}", clock(from)))
            });
        }
        self.converter.users = users;
        self.skipped = std::mem::take(&mut self.played);
        self.span = (self.span.0.max(from), self.span.0.max(from));
        self.converter.start_here();
        Ok(())
    }
}

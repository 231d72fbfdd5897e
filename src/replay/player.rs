//! Plays a record through a session, at the pace of its times.

use std::io::{self, BufRead as _};
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::convert::Converter;
use crate::error::Result;
use crate::progress::Progress;
use crate::record::{Event, Message, Record};
use crate::session::Session;
use crate::survey::Survey;
use crate::units::{clock, fixed, grouped};
use crate::verify::Check;

/// The longest wait before the stop flag is looked at.
const TURN: Duration = Duration::from_millis(50);
/// Messages after which the session sends its heartbeat, even if none of them was for the node.
const UNHEARD_MAX: u64 = 1 << 16;
/// A node disconnects a session that stays above its rate limit for 30 s. Waiting for all answers
/// ends such a stay, so a replay at full speed runs at the limit.
const DRAIN_INTERVAL: Duration = Duration::from_secs(5);

/// How fast a record is played.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Speed {
    /// Thousandths of the record's own speed.
    Permille(u64),
    Max,
}

impl FromStr for Speed {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match fixed(text.trim_end_matches('x'), 3) {
            _ if text.eq_ignore_ascii_case("max") => Ok(Self::Max),
            Some((permille @ 1.., _)) => Ok(Self::Permille(permille)),
            _ => Err("a factor such as 1, 10 or 0.5, or max"),
        }
    }
}

pub(crate) struct Player<'a> {
    pub(crate) record: Record,
    pub(crate) converter: Converter,
    pub(crate) session: Session,
    survey: &'a Survey,
    stop: &'a AtomicBool,
    /// Messages that are read. A file that has grown since the survey is played only that far.
    read: u64,
    next: Option<Event>,
    /// Messages that are played, and the record's times at the start and at the last of them.
    pub(crate) played: u64,
    pub(crate) span: (u64, u64),
}

impl<'a> Player<'a> {
    pub(crate) fn new(
        record: Record,
        survey: &'a Survey,
        session: Session,
        stop: &'a AtomicBool,
    ) -> Self {
        let (converter, first) = (Converter::new(record.format, survey), survey.first.unwrap_or(0));
        Self {
            record,
            converter,
            session,
            survey,
            stop,
            read: 0,
            next: None,
            played: 0,
            span: (first, first),
        }
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Whether the whole record was played.
    pub(crate) const fn is_complete(&self) -> bool {
        self.read == self.survey.messages && self.next.is_none()
    }

    fn next(&mut self) -> Result<Option<Event>> {
        if self.is_stopped() {
            return Ok(None);
        }
        if self.next.is_some() || self.read == self.survey.messages {
            return Ok(self.next.take());
        }
        self.read += 1;
        if self.read.is_multiple_of(UNHEARD_MAX) {
            self.session.listen(Duration::ZERO)?;
        }
        let shrunk = || "the files became shorter while they were played".to_owned();
        Ok(Some(self.record.next()?.ok_or_else(shrunk)?))
    }

    /// Skips the messages before `from`, and enters the orders that rest then.
    pub(crate) fn skip_to(&mut self, from: u64) -> Result<()> {
        let mut progress = Progress::new();
        while let Some(event) = self.next()? {
            if event.time >= from {
                self.next = Some(event);
                break;
            }
            self.converter.take(&event);
            self.converter.out.requests.clear();
            progress.show(|| {
                ((self.read, self.survey.messages), format!("skipping to {}", clock(from)))
            });
        }
        self.span = (self.span.0.max(from), self.span.0.max(from));
        self.converter.start_here();
        self.send()?;
        self.session.drain()
    }

    /// Waits for a line on standard input, or for its end.
    pub(crate) fn await_enter(&mut self) -> Result<()> {
        let reader = thread::spawn(|| io::stdin().lock().skip_until(b'\n'));
        while !reader.is_finished() && !self.is_stopped() {
            self.session.listen(TURN)?;
        }
        Ok(())
    }

    /// Plays the rest of the record, until it ends or the stop flag is set.
    pub(crate) fn play(&mut self, speed: Speed) -> Result<()> {
        let (start, mut progress) = (Instant::now(), Progress::new());
        let mut drained = Duration::ZERO;
        let (before, first, last) =
            (self.read - u64::from(self.next.is_some()), self.span.0, self.survey.last);
        while let Some(event) = self.next()? {
            let mut now = start.elapsed();
            if let (Speed::Permille(permille), Message::Book(..)) = (speed, event.message) {
                let due = Duration::from_nanos(
                    event.time.saturating_sub(first).saturating_mul(1_000) / permille,
                );
                while now < due && !self.is_stopped() {
                    self.session.listen(due.saturating_sub(now).min(TURN))?;
                    now = start.elapsed();
                    let passed =
                        u64::try_from(now.as_micros()).unwrap_or(0).saturating_mul(permille);
                    progress.show(|| {
                        ((passed, last - first), self.label(first.saturating_add(passed)))
                    });
                }
                if now < due {
                    self.next = Some(event);
                    break;
                }
            }
            self.step(&event)?;
            if now >= drained + DRAIN_INTERVAL {
                self.session.drain()?;
                drained = now;
            }
            progress.show(|| {
                let by_time = (event.time.saturating_sub(first), last - first);
                let by_count = (self.played, self.survey.messages - before);
                (if speed == Speed::Max { by_count } else { by_time }, self.label(event.time))
            });
        }
        self.session.drain()?;
        let verifier = self.session.verifier.as_mut();
        verifier.map_or(Ok(()), |verifier| verifier.finish(&self.converter.books))
    }

    fn label(&self, time: u64) -> String {
        format!("{}  {} messages", clock(time), grouped(self.played))
    }

    fn step(&mut self, event: &Event) -> Result<()> {
        self.played += 1;
        self.span.1 = self.span.1.max(event.time);
        self.converter.take(event);
        self.send()?;
        if self.session.verifier.is_some()
            && let Message::Book(book, _) = event.message
            && let Some(recorded) = self.converter.books.get(book)
        {
            let top = recorded.held.is_empty().then(|| recorded.entered.top());
            let check = Check { book, place: event.place, top, fill: self.converter.out.expected };
            self.session.mark(Some(check))?;
        }
        Ok(())
    }

    fn send(&mut self) -> Result<()> {
        self.converter.out.requests.drain(..).try_for_each(|request| self.session.send(request))
    }
}

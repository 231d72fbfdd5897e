//! Plays a record through a session, at the pace of its times.

use std::io::{self, BufRead as _};
use std::str::FromStr;
use std::thread;
use std::time::{Duration, Instant};

use rialto_console::format;
use rialto_console::println;
use rialto_local::Local;

use crate::cursor::Cursor;
use crate::error::Result;
use crate::progress::Progress;
use crate::record::{Action, Event, Message};
use crate::session::Session;
use crate::units::{SECOND, clock, fixed};
use crate::verify::Check;

/// A longer silence before the first order is skipped.
const IDLE_MAX: u64 = 60 * SECOND;
const NOTICE_INTERVAL: Duration = Duration::from_millis(500);
/// The longest wait before the stop flag is checked.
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
    pub(crate) cursor: Cursor<'a>,
    pub(crate) session: Session,
    /// The venue whose page shows the record's time, and when that is next due.
    page: (Option<&'a Local>, Duration),
}

fn keep_alive(session: &mut Session, messages: u64) -> Result<()> {
    if messages.is_multiple_of(UNHEARD_MAX) { session.listen(Duration::ZERO) } else { Ok(()) }
}

impl<'a> Player<'a> {
    pub(crate) const fn new(
        cursor: Cursor<'a>,
        session: Session,
        local: Option<&'a Local>,
    ) -> Self {
        Self { cursor, session, page: (local, Duration::ZERO) }
    }

    /// Enters the orders that rest at `from`, prints `ready`, and waits for a line on standard
    /// input if asked to.
    pub(crate) fn prepare(&mut self, from: Option<u64>, waits: bool) -> Result<()> {
        if let Some(from) = from {
            self.cursor.skip_to(from, |messages| keep_alive(&mut self.session, messages))?;
            self.send()?;
            self.session.drain()?;
        }
        self.announce("waiting at", self.cursor.span.0);
        println!("ready{}", if waits { "; Enter starts the record" } else { "" });
        let reader = waits.then(|| thread::spawn(|| io::stdin().lock().skip_until(b'\n')));
        while reader.as_ref().is_some_and(|it| !it.is_finished()) && !self.cursor.is_stopped() {
            self.session.listen(TURN)?;
        }
        Ok(())
    }

    /// Plays the rest of the record, until it ends or the stop flag is set.
    pub(crate) fn play(&mut self, speed: Speed) -> Result<()> {
        let start = Instant::now();
        let mut progress = Progress::new();
        let mut drained = Duration::ZERO;
        let mut origin = None;
        while let Some(event) = self.cursor.peek()? {
            let now = start.elapsed();
            let first = self.cursor.span.0;
            let mut time = event.time;
            if let (
                Speed::Permille(permille),
                Message::Book(_, action) | Message::Correction(_, action),
            ) = (speed, event.message)
                && (origin.is_some()
                    || !matches!(action, Action::Clear | Action::Snapshot | Action::Restate { .. }))
            {
                let origin =
                    *origin.get_or_insert(if time > first + IDLE_MAX { time } else { first });
                let passed = u64::try_from(now.as_micros()).unwrap_or(0).saturating_mul(permille);
                time = time.min(origin.saturating_add(passed));
                if time < event.time {
                    self.session
                        .listen(Duration::from_micros((event.time - time) / permille).min(TURN))?;
                }
            }
            if time == event.time {
                self.step(&event)?;
            }
            if now >= drained + DRAIN_INTERVAL {
                self.session.drain()?;
                drained = now;
            }
            if now >= self.page.1 {
                self.page.1 = now + NOTICE_INTERVAL;
                self.announce("at", time);
            }
            progress.show(|| {
                let Cursor { record, survey, played, skipped, .. } = &self.cursor;
                let by_time = (time.saturating_sub(first), survey.end - first);
                let done = if speed == Speed::Max {
                    (*played, survey.messages - skipped)
                } else {
                    by_time
                };
                (
                    done,
                    format!("{}  {} messages", record.moment(time, clock), format::count(*played)),
                )
            });
        }
        let end = self.cursor.survey.end;
        if let Speed::Permille(permille) = speed
            && end > self.cursor.survey.last
        {
            let lasts =
                Duration::from_micros((end - origin.unwrap_or(self.cursor.span.0)) / permille);
            while start.elapsed() < lasts && !self.cursor.is_stopped() {
                self.session.listen(lasts.saturating_sub(start.elapsed()).min(TURN))?;
            }
        }
        self.cursor.reach(end);
        self.session.drain()?;
        self.announce("ended at", self.cursor.span.1);
        let verifier = self.session.verifier.as_mut();
        verifier.map_or(Ok(()), |verifier| verifier.finish(&mut self.cursor.converter))
    }

    fn announce(&self, state: &str, time: u64) {
        if let Some(local) = self.page.0 {
            let moment = self.cursor.record.moment(time, clock);
            local.announce(&format!("Replay {state} {moment}. Your fills differ from run to run."));
        }
    }

    fn step(&mut self, event: &Event) -> Result<()> {
        self.cursor.advance();
        self.send()?;
        let converter = &self.cursor.converter;
        if self.session.verifier.is_some()
            && let Message::Book(book, _) | Message::Correction(book, _) = event.message
            && let Some(recorded) = converter.books.get(book)
        {
            let is_whole = !matches!(
                event.message,
                Message::Correction(..) | Message::Book(_, Action::Restate { is_last: false, .. })
            );
            let top = (is_whole && recorded.held.is_empty()).then(|| recorded.entered.top());
            let place = event.place;
            let expected = converter.out.expected.clone();
            self.session.mark(Some(Check { book, place, is_whole, top, expected }))?;
        }
        keep_alive(&mut self.session, self.cursor.played)
    }

    fn send(&mut self) -> Result<()> {
        let mut requests = self.cursor.converter.out.requests.drain(..);
        requests.try_for_each(|request| self.session.send(request))
    }
}

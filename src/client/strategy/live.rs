//! The link to a live venue: puts its answers, its feed and the timers in order, as the items that
//! a lockstep replay sends.

use std::os::fd::AsFd as _;
use std::time::{Duration, Instant};

use rialto_protocol::wire::inquiry::{Answer, Question};
use rialto_protocol::wire::ouch::{AccountQuery, Outbound};
use rialto_runtime::sys::network::wait::readable;

use super::clock::Clock;
use super::port::{POLL, Port, warn};
use super::settings::CredentialsFile;
use super::subscription::{Subscription, feed_failed};
use crate::ClientError;
use crate::lockstep::{END, Item, OUCH, TIME};

/// A timer that is later than this was missed: the program stood still.
const MISSED_NANOS: u64 = 50_000_000;
/// How long the strategy works on the backlog before the sockets are read again.
const TURN_NANOS: u64 = 1_000_000;

#[derive(Debug)]
pub(crate) struct Live {
    pub(crate) port: Port,
    feed: Option<Subscription>,
    /// When the session was last read.
    read_at: u64,
    /// The mark that the first timer waits for, until that timer has had its chance to fire.
    timer_mark: Option<u64>,
    /// An error that waits until the strategy has seen the messages before it.
    failure: Option<ClientError>,
    /// Whether the feed was read to its end, after that of the session.
    has_finished: bool,
}

impl Live {
    /// Reads the port's day so far, and passes it to `learn`, part by part. Also returns the port's
    /// next user reference number.
    pub(crate) fn open(
        mut port: Port,
        mut learn: impl FnMut(&mut Port, &mut Vec<u8>) -> Result<(), ClientError>,
    ) -> Result<(Self, u32), ClientError> {
        let mut items = Vec::new();
        let is_session = |answer: &Answer| matches!(answer, Answer::Session { .. });
        let Some(Answer::Session { next, .. }) =
            port.ask(Question::Session, &mut items, is_session)?
        else {
            return Err(ClientError::Closed);
        };
        while port.session.next_sequence() < next.into() && !port.has_ended {
            learn(&mut port, &mut items)?;
            items.clear();
            port.read(POLL, &mut items)?;
        }
        learn(&mut port, &mut items)?;
        items.clear();

        // No answer to an earlier program's query can follow now.
        port.queue(&[AccountQuery::KIND])?;
        port.read_until(&mut items, |port| Ok(port.unanswered.is_empty()))?;
        let answer = Item::all_of(&items).find_map(|item| match Outbound::parse(item.message) {
            Ok(Outbound::AccountAnswer(answer, _)) if item.kind == OUCH => Some(*answer),
            _ => None,
        });
        let answer = answer.ok_or(ClientError::Closed)?;
        port.clock = Clock::starting_at(answer.timestamp.get());
        learn(&mut port, &mut items)?;
        let live = Self {
            read_at: port.clock.now(),
            port,
            feed: None,
            timer_mark: None,
            failure: None,
            has_finished: false,
        };
        Ok((live, answer.next_user_ref_num.get()))
    }

    /// Joins the feed, and appends its snapshot to `items`.
    pub(crate) fn subscribe(
        &mut self,
        file: &CredentialsFile,
        items: &mut Vec<u8>,
    ) -> Result<(), ClientError> {
        self.feed = Some(Subscription::open(file, self.port.clock.start, items)?);
        Ok(())
    }

    /// Appends the answers to all requests and the end, and names the requests that have none.
    pub(crate) fn close(&mut self, items: &mut Vec<u8>) -> Result<(), ClientError> {
        let heard = self.port.mark().and_then(|mark| {
            self.port.read_until(items, |port| Ok(port.unanswered.has_heard(mark)))
        });
        self.port.has_ended = true;
        Item { kind: END, time: self.port.clock.now(), message: &[] }.append_to(items);
        self.port.unanswered.give_up(heard)
    }

    pub(crate) fn age(&self) -> Duration {
        self.feed.as_ref().map_or_default(|feed| feed.backlog.age(Instant::now()))
    }

    /// Warns if the strategy has fallen behind.
    pub(crate) fn watch(&mut self) {
        if let Some(line) = self.feed.as_mut().and_then(|it| it.backlog.watch(Instant::now())) {
            warn(&line);
        }
    }

    /// Keeps an error for the next [`Live::poll`].
    pub(crate) fn fail_later(&mut self, result: Result<(), ClientError>) {
        if let Err(error) = result {
            self.failure.get_or_insert(error);
        }
    }

    /// Waits a moment, at most until `timer`, and appends what has arrived. An item of the kind
    /// [`TIME`] lets that timer fire.
    pub(crate) fn poll(
        &mut self,
        timer: Option<u64>,
        items: &mut Vec<u8>,
    ) -> Result<(), ClientError> {
        self.failure.take().map_or(Ok(()), Err)?;
        let now = self.port.clock.now();
        if self.port.has_ended {
            return self.finish(now, items);
        }
        if now - self.read_at < TURN_NANOS && self.deliver(now, items) {
            return Ok(());
        }
        if self.awaits_mark() {
            let listened = self.listen(None, items);
            self.fail_later(listened);
            return Ok(());
        }
        let is_marked = self.timer_mark.take().is_some();
        if let Some(due) = timer.filter(|due| *due <= self.read_at && self.port.is_drained)
            && !self.holds_timer(due, now)?
        {
            // A timer waits for the answers to all that was sent before it. If it was missed, fills
            // of resting orders may be on their way too.
            let is_prompt = now - due < MISSED_NANOS
                && self.port.unanswered.is_empty()
                && !self.port.session.is_resuming();
            if is_marked || is_prompt {
                let fired_at = self.port.clock.instant(now);
                if let Some(feed) = &mut self.feed {
                    feed.backlog.fired_at = Some(fired_at);
                }
                Item { kind: TIME, time: now, message: &[] }.append_to(items);
            } else {
                self.timer_mark = Some(self.port.mark()?);
            }
            return Ok(());
        }
        let listened = self.listen(timer, items);
        self.fail_later(listened);
        Ok(())
    }

    fn awaits_mark(&self) -> bool {
        self.timer_mark.is_some_and(|mark| !self.port.unanswered.has_heard(mark))
    }

    fn holds_timer(&mut self, due: u64, now: u64) -> Result<bool, ClientError> {
        let [due, now] = [due, now].map(|time| self.port.clock.instant(time));
        let Some(feed) = &mut self.feed else { return Ok(false) };
        feed.read()?;
        let has_gap = feed.has_gap();
        Ok(feed.backlog.holds_timer(due, now, has_gap))
    }

    /// Appends one message at most, because a message counts as seen once it leaves the backlog.
    /// Returns whether there was one.
    fn deliver(&mut self, time: u64, items: &mut Vec<u8>) -> bool {
        self.feed.as_mut().is_some_and(|feed| feed.backlog.pop_into(time, items))
    }

    fn listen(&mut self, timer: Option<u64>, items: &mut Vec<u8>) -> Result<(), ClientError> {
        self.port.flush()?;
        let left = timer
            .map_or(POLL, |due| Duration::from_nanos(due.saturating_sub(self.port.clock.now())));
        let session = self.port.session.as_fd();
        match &self.feed {
            _ if !self.port.is_drained => Ok(()),
            Some(feed) if !feed.backlog.is_empty() => Ok(()),
            Some(feed) => feed.wait(session, left.min(POLL)),
            None => readable(session, left.min(POLL)),
        }
        .map_err(feed_failed)?;
        if let Some(feed) = &mut self.feed {
            feed.read()?;
        }
        self.read_at = self.port.clock.now();
        self.deliver(self.read_at, items);
        self.port.read(Duration::ZERO, items)
    }

    /// Appends the feed's next message after the session's end, and after the last one the end.
    fn finish(&mut self, time: u64, items: &mut Vec<u8>) -> Result<(), ClientError> {
        if !std::mem::replace(&mut self.has_finished, true)
            && let Some(feed) = &mut self.feed
        {
            feed.finish()?;
        }
        if !self.deliver(time, items) {
            Item { kind: END, time, message: &[] }.append_to(items);
        }
        Ok(())
    }
}

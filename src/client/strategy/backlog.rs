//! The feed messages that a live strategy has not seen yet, and the age of its view.
//!
//! A datagram arrived after the last time at which its socket was empty. A strategy that has seen
//! all messages before that datagram is therefore current as of that time. Silence renews nothing.
//! This module reads no clock. `python/rialto/_backlog.py` has the same rule.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::lockstep::{FEED, Item};

/// A quiet feed has a heartbeat each second, and one may be lost.
const BEHIND: Duration = Duration::from_secs(3);
const CURRENT: Duration = Duration::from_millis(1_500);
/// How long the age must stay low to end a warning. A single heartbeat is not enough.
const STEADY: Duration = Duration::from_secs(2);
/// Further messages wait in the socket, and further checkpoints are dropped. Both overstate the
/// age.
const BACKLOG_MAX: usize = 100_000;
/// How long a timer waits for the feed. A strategy that is slower than the feed never catches up.
const HOLD_MAX: Duration = Duration::from_secs(5);
/// A program that takes this long from one timer to the next has paused.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Backlog {
    /// Whether the day's last message has been pushed.
    pub(crate) is_complete: bool,
    /// The sequence number and the size of each message. `bytes` has them one after another.
    messages: VecDeque<(u64, usize)>,
    bytes: VecDeque<u8>,
    /// Sequence number of the first message that the strategy has not seen.
    next: u64,
    /// The sequence number of a datagram, and a time before its arrival.
    checkpoints: VecDeque<(u64, Instant)>,
    current_at: Instant,
    /// During a warning: when the age was last too high to end it.
    behind_at: Option<Instant>,
    /// When the first timer began to wait.
    held_since: Instant,
    /// When the last timer fired, until the next one begins to wait.
    pub(crate) fired_at: Option<Instant>,
}

impl Backlog {
    /// Begins after a snapshot that was requested at `current_at`.
    pub(crate) fn new(next: u64, current_at: Instant) -> Self {
        Self {
            is_complete: false,
            messages: VecDeque::new(),
            bytes: VecDeque::new(),
            next,
            checkpoints: VecDeque::new(),
            current_at,
            behind_at: None,
            held_since: current_at,
            fired_at: Some(current_at),
        }
    }

    pub(crate) fn push(&mut self, sequence: u64, message: &[u8]) {
        self.messages.push_back((sequence, message.len()));
        self.bytes.extend(message);
    }

    /// Notes that the datagram with this sequence number arrived after `time`.
    pub(crate) fn checkpoint(&mut self, sequence: u64, time: Instant) {
        let latest = self.checkpoints.back().map_or(self.current_at, |it| it.1);
        if time > latest && self.checkpoints.len() < BACKLOG_MAX {
            self.checkpoints.push_back((sequence, time));
            self.renew();
        }
    }

    /// Appends the next message to `items`, with this time. Returns whether there was one.
    pub(crate) fn pop_into(&mut self, time: u64, items: &mut Vec<u8>) -> bool {
        let Some((sequence, size)) = self.messages.pop_front() else { return false };
        if self.bytes.as_slices().0.len() < size {
            // The message wraps around the end of the ring, which happens once in each round.
            self.bytes.make_contiguous();
        }
        Item { kind: FEED, time, message: &self.bytes.as_slices().0[..size] }.append_to(items);
        self.bytes.drain(..size);
        self.next = sequence + 1;
        self.renew();
        true
    }

    /// Whether the first timer still waits for messages that had arrived when it fell `due`.
    pub(crate) fn holds_timer(&mut self, due: Instant, now: Instant, has_gap: bool) -> bool {
        if let Some(fired) = self.fired_at.take() {
            // The time that it has waited behind the last timer counts.
            let has_queued = due <= fired && now - fired < PAUSE;
            self.held_since = if has_queued { self.held_since.max(due) } else { now };
        }
        (has_gap || !self.is_empty())
            && self.current_at < self.held_since
            && now - self.held_since < HOLD_MAX
    }

    /// Returns a line when the strategy falls behind, and when it is current again.
    pub(crate) fn watch(&mut self, now: Instant) -> Option<String> {
        let age = self.age(now);
        match self.behind_at {
            None if age > BEHIND => {
                self.behind_at = Some(now);
                return Some(format!(
                    "the books are {:.1} s old: the strategy is slow, or the feed is interrupted",
                    age.as_secs_f64()
                ));
            }
            Some(_) if age > CURRENT => self.behind_at = Some(now),
            Some(then) if now - then >= STEADY => {
                self.behind_at = None;
                return Some("the books are current again".to_owned());
            }
            _ => {}
        }
        None
    }

    pub(crate) fn age(&self, now: Instant) -> Duration {
        if self.is_complete && self.is_empty() { Duration::ZERO } else { now - self.current_at }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.messages.len() >= BACKLOG_MAX
    }

    fn renew(&mut self) {
        while let Some(&(_, time)) = self.checkpoints.front().filter(|it| it.0 <= self.next) {
            self.current_at = time;
            self.checkpoints.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(100);

    /// Runs a minute in ticks. Returns the last age, and whether each line was a warning.
    fn minute(step: impl Fn(&mut Backlog, u64, Instant)) -> (Duration, Vec<bool>) {
        let mut now = Instant::now();
        let (mut backlog, mut lines) = (Backlog::new(1, now), Vec::new());
        for tick in 1..=600 {
            now += TICK;
            step(&mut backlog, tick, now);
            lines.extend(backlog.watch(now).map(|line| line.contains("s old")));
        }
        (backlog.age(now), lines)
    }

    fn quiet(has_heartbeat: fn(u64) -> bool) -> (Duration, Vec<bool>) {
        minute(|backlog, tick, now| {
            if has_heartbeat(tick) {
                backlog.checkpoint(1, now);
            }
        })
    }

    fn busy(takes_message: fn(u64) -> bool) -> (Duration, Vec<bool>) {
        minute(|backlog, tick, now| {
            backlog.checkpoint(tick, now);
            backlog.push(tick, b"A");
            if takes_message(tick) {
                backlog.pop_into(0, &mut Vec::new());
            }
        })
    }

    #[test]
    fn a_quiet_market_that_loses_a_heartbeat_is_current() {
        assert_eq!(quiet(|tick| tick % 10 == 0 && tick != 50), (Duration::ZERO, vec![]));
    }

    #[test]
    fn each_silence_gets_one_warning() {
        assert_eq!(quiet(|tick| tick % 10 == 0 && tick / 200 == 1).1, [true, false, true]);
    }

    #[test]
    fn the_warning_does_not_flap_at_the_threshold() {
        assert_eq!(quiet(|tick| tick % 32 == 0).1, [true]);
    }

    #[test]
    fn a_short_backlog_that_never_empties_is_current() {
        assert_eq!(busy(|tick| tick > 6), (TICK * 5, vec![]));
    }

    #[test]
    fn a_slow_strategy_is_as_old_as_its_next_message() {
        assert_eq!(busy(|tick| tick % 2 == 0), (TICK * 299, vec![true]));
    }

    #[test]
    fn heartbeats_after_a_gap_renew_nothing() {
        assert_eq!(minute(|backlog, _, now| backlog.checkpoint(2, now)), (TICK * 600, vec![true]));
    }

    /// The ticks at which timers fire, if the strategy begins 100 messages behind, gets one more
    /// in each tick, and takes `speed` of them.
    fn fired(speed: usize, due: &[u32]) -> Vec<u32> {
        let start = Instant::now();
        let (mut backlog, mut fired) = (Backlog::new(1, start), Vec::new());
        (1..=100).for_each(|sequence| backlog.push(sequence, b"A"));
        for tick in 1..=600 {
            let (now, sequence) = (start + TICK * tick, 100 + u64::from(tick));
            backlog.checkpoint(sequence, now);
            backlog.push(sequence, b"A");
            while let Some(&due) = due.get(fired.len()).filter(|due| **due <= tick)
                && !backlog.holds_timer(start + TICK * due, now, false)
            {
                backlog.fired_at = Some(now);
                fired.push(tick);
            }
            for _ in 0..speed {
                backlog.pop_into(0, &mut Vec::new());
            }
        }
        fired
    }

    #[test]
    fn a_timer_waits_for_the_messages_before_it_and_for_no_later_one() {
        assert_eq!(fired(4, &[1]), [26]);
    }

    #[test]
    fn each_timer_waits_five_seconds_at_most() {
        assert_eq!(fired(1, &[1, 1, 20, 80]), [51, 51, 70, 130]);
    }

    #[test]
    fn the_books_do_not_age_after_the_day() {
        assert_eq!(minute(|backlog, _, _| backlog.is_complete = true), (Duration::ZERO, vec![]));
    }
}

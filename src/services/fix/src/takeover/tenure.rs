//! One gateway's ownership of a session's mark: a sans-I/O state machine.
//!
//! A takeover has four steps, and may be cut short at any of them:
//!
//! 1. The gateway claims the mark, and raises its limit.
//! 2. It answers the Logon with a number above the old limit. So the broker always sees a gap, and
//!    says which message it lacks first.
//! 3. It commits the newest point that the broker has reached, and only then fills the gap. The
//!    later points are wrong from then on, because the broker never gets their messages.
//! 4. It repeats the reports after that point, and requests the broker's messages after it. It
//!    enters no order numbered below the Logon: an earlier owner may have rejected it.

use std::time::{Duration, Instant};

use super::mark::{Mark, Notice, Point, Token};

/// The outbound numbers that a mark reserves. It is renewed when half of them are used.
pub(super) const RESERVE: u64 = if cfg!(test) { 16 } else { 100_000 };
/// The least time between two marks that nothing waits for.
pub(super) const MARK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Tenure {
    /// The mark as it should be.
    mark: Mark,
    /// The last own mark that the log has.
    stored: Option<Stored>,
    /// No message may leave before the mark with this serial is stored.
    required: u64,
    /// When a mark was last due.
    written: Option<Instant>,
    /// The end of the journal.
    now: Point,
    goal: Goal,
    /// The number with which a takeover has begun.
    first: u64,
    /// Whether it is known how far the broker has got.
    knows_position: bool,
    /// The broker's messages below this number may have reached an earlier owner.
    doubted_below: u64,
    /// The point that the answer to the last probe acknowledges.
    probe: Option<Point>,
    /// The number after the `News` with the mark's notice.
    after_notice: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Stored {
    serial: u64,
    limit: u64,
}

/// The messages that are worth a mark and a probe. Heartbeats and market data are not.
#[derive(Clone, Copy, Debug)]
struct Goal {
    /// The outbound messages below this number.
    next: u64,
    /// The answers to the broker's messages up to this number.
    answered_seq_num: u64,
}

/// A journal of this host that has lost no record.
#[derive(Clone, Copy, Debug)]
pub(super) struct IntactJournal {
    pub(super) token: Token,
    pub(super) end: Point,
}

/// The kinds of messages in a write to the journal.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Contents {
    /// A message that a resend would repeat.
    pub(super) has_report: bool,
    /// The `News` with the mark's notice.
    pub(super) has_notice: bool,
}

/// The facts that a gateway knows when it claims a mark.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    /// A number that no earlier owner had.
    pub(super) owner: u64,
    pub(super) generation: u64,
    pub(super) journal: Option<IntactJournal>,
    /// The event after which reports begin unless a mark of this generation says otherwise.
    pub(super) start: u64,
}

/// How a session begins under its new owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Opening {
    /// This host's journal has every message that was sent.
    Continued,
    /// The session has never had a message.
    New,
    /// The journal begins anew, and the broker may have reports that it lacks.
    TakenOver,
}

impl Tenure {
    /// `row` is the mark that the claim must replace.
    pub(super) fn claim(row: Option<&Mark>, claim: Claim) -> (Self, Opening) {
        let Claim { owner, generation, journal, start } = claim;
        let anew = |notice| Mark {
            points: [Point::first(start); 3],
            // After a loss of history, even the absence of a mark proves nothing.
            is_reset_owed: generation > 0,
            notice,
            ..Mark::default()
        };
        let (mut mark, opening) = match row {
            None => (anew(None), Opening::New),
            Some(row) if row.generation != generation => {
                (Mark { is_reset_owed: true, ..anew(Some(Notice::Generation)) }, Opening::TakenOver)
            }
            Some(row) => {
                let is_whole = |IntactJournal { token, end }| {
                    token == row.token && !row.is_recovering && end.next >= row.latest().next
                };
                let is_whole = journal.is_some_and(is_whole);
                (row.clone(), if is_whole { Opening::Continued } else { Opening::TakenOver })
            }
        };
        let mut now = mark.latest();
        mark.is_recovering = opening == Opening::TakenOver && !mark.is_reset_owed;
        if opening == Opening::Continued
            && let Some(IntactJournal { end, .. }) = journal
        {
            now = Point { reported_event: end.reported_event.max(now.reported_event), ..end };
        } else if mark.is_recovering {
            now.next = mark.limit + 1;
        }
        mark.token = Token { owner, resets: 0 };
        mark.serial = 1;
        mark.generation = generation;
        mark.limit = now.next + RESERVE;
        let tenure = Self {
            stored: None,
            required: mark.serial,
            written: None,
            now,
            goal: Goal {
                next: now.next + u64::from(mark.is_recovering),
                answered_seq_num: now.answered_seq_num,
            },
            first: now.next,
            knows_position: !mark.is_recovering,
            doubted_below: 0,
            probe: None,
            after_notice: None,
            mark,
        };
        (tenure, opening)
    }

    pub(super) const fn mark(&self) -> &Mark {
        &self.mark
    }

    pub(super) const fn now(&self) -> Point {
        self.now
    }

    /// Whether the log has the claim.
    pub(super) const fn is_owner(&self) -> bool {
        self.stored.is_some()
    }

    /// The log has this mark. Returns false if it is another owner's, which ends the tenure.
    pub(super) fn on_stored(&mut self, row: &Mark) -> bool {
        let is_own = row.token.owner == self.mark.token.owner;
        if is_own {
            self.stored = Some(Stored { serial: row.serial, limit: row.limit });
        }
        is_own
    }

    /// Whether the journaled messages may leave.
    pub(super) fn may_send(&self) -> bool {
        self.stored.is_some_and(|Stored { serial, limit }| {
            serial >= self.required && self.now.next <= limit
        })
    }

    /// Whether the log lacks nothing that a mark could say.
    pub(super) fn is_stored(&self) -> bool {
        self.stored.is_some_and(|stored| stored.serial == self.mark.serial) && !self.has_new_point()
    }

    /// The mark to write now, if any. With `is_hurried`, the interval does not count.
    pub(super) fn due(&mut self, now: Instant, is_hurried: bool) -> Option<&Mark> {
        if self.now.next + RESERVE / 2 > self.mark.limit {
            self.mark.limit = self.now.next + RESERVE;
            self.mark.serial += 1;
        }
        let is_urgent = self.stored.is_none_or(|Stored { serial, limit }| {
            serial < self.required || limit < self.mark.limit
        });
        let has_rested = self.written.is_none_or(|written| now >= written + MARK_INTERVAL);
        if self.is_stored() || !(is_urgent || is_hurried || has_rested) {
            return None;
        }
        if self.has_new_point() {
            self.mark.points = [self.mark.acknowledged(), self.mark.latest(), self.now];
            self.mark.serial += 1;
        }
        self.written = Some(now);
        Some(&self.mark)
    }

    fn has_new_point(&self) -> bool {
        self.knows_position && self.mark.latest() != self.now && self.lacks_goal(self.mark.latest())
    }

    const fn lacks_goal(&self, point: Point) -> bool {
        point.next < self.goal.next || point.answered_seq_num < self.goal.answered_seq_num
    }

    /// Changes the mark, and holds all messages back until it is stored.
    fn require(&mut self, point: Point) {
        self.mark.points = [point; 3];
        self.mark.serial += 1;
        self.required = self.mark.serial;
        self.knows_position = true;
        self.probe = None;
    }

    /// Whether the broker has yet to say which message it lacks first.
    pub(super) const fn awaits_position(&self) -> bool {
        !self.knows_position
    }

    /// The broker lacks this message first. Returns the point from which the session goes on.
    pub(super) fn set_position(&mut self, expected: u64) -> Point {
        // A broker that has skipped the gap by itself may lack anything.
        let expected = if expected < self.first { expected } else { self.mark.acknowledged().next };
        let reached = self.mark.points.iter().rev().find(|point| point.next <= expected).copied();
        if reached.is_none() {
            self.add_notice(Notice::Missing);
        }
        let point = reached.unwrap_or(Point { next: expected, ..self.mark.acknowledged() });
        self.require(point);
        self.now = Point { next: self.now.next, ..point };
        point
    }

    /// The broker begins both sequences at 1. If its position is unknown, it gets all reports that
    /// it has not acknowledged.
    pub(super) fn reset(&mut self) {
        let reported_event = if self.knows_position {
            self.now.reported_event
        } else {
            self.mark.acknowledged().reported_event
        };
        self.now = Point::first(reported_event);
        self.require(self.now);
        self.mark.token.resets = self.mark.token.resets.wrapping_add(1);
        self.mark.limit = 1 + RESERVE;
        self.mark.is_recovering = false;
        self.mark.is_reset_owed = false;
        self.goal = Goal { next: 1, answered_seq_num: 0 };
        self.first = 0;
        self.doubted_below = 0;
        self.after_notice = None;
    }

    /// A connection begins. Its messages wait for a commit, because the broker may have been with a
    /// later owner that this gateway does not know of yet.
    pub(super) fn on_connection(&mut self) {
        self.mark.serial += 1;
        self.required = self.mark.serial;
    }

    /// A Logon with this number is accepted. Until the broker has acknowledged a message of this
    /// owner, it may have been with an earlier one in between.
    pub(super) fn on_logon(&mut self, number: u64) {
        if self.mark.is_recovering && self.mark.acknowledged().next <= self.first {
            self.doubted_below = number;
            self.goal.answered_seq_num = number;
        }
    }

    /// An application message has arrived. Returns whether an earlier owner may have answered it.
    pub(super) fn on_request(&mut self, number: u64) -> bool {
        self.goal.answered_seq_num = self.goal.answered_seq_num.max(number);
        number < self.doubted_below
    }

    /// The journal now ends at `end`. `contents` describes its new messages.
    pub(super) fn on_journaled(&mut self, end: Point, contents: Contents) {
        self.now = if self.knows_position { end } else { Point { next: end.next, ..self.now } };
        if contents.has_report {
            self.goal.next = end.next;
        }
        if contents.has_notice {
            self.after_notice = Some(end.next);
        }
    }

    /// Returns whether the broker should acknowledge the journal as it is, by its answer to a
    /// `TestRequest`.
    pub(super) fn begin_probe(&mut self) -> bool {
        let is_wanted = self.knows_position && self.lacks_goal(self.mark.acknowledged());
        self.probe = is_wanted.then_some(self.now);
        is_wanted
    }

    /// The broker has answered the last probe.
    pub(super) fn acknowledge(&mut self) {
        let Some(probe) = self.probe.take() else { return };
        for point in self.mark.points.iter_mut().filter(|point| point.next <= probe.next) {
            *point =
                Point { reported_event: probe.reported_event.max(point.reported_event), ..probe };
        }
        self.mark.is_recovering &=
            probe.next <= self.first || probe.answered_seq_num < self.doubted_below;
        if self.after_notice.take_if(|after| *after <= probe.next).is_some() {
            self.mark.notice = None;
        }
        self.mark.serial += 1;
    }

    pub(super) fn add_notice(&mut self, notice: Notice) {
        self.mark.notice.get_or_insert(notice);
        self.mark.serial += 1;
        self.after_notice = None;
    }

    /// See [`Mark::pass_to`]. It spares an idle session's successor the reading of earlier days.
    pub(super) fn pass_to(&mut self, since: u64, event: u64) {
        if self.knows_position {
            self.mark.pass_to(since, event);
            self.mark.serial += 1;
            if self.now.reported_event >= since {
                self.now.reported_event = self.now.reported_event.max(event);
            }
        }
    }
}

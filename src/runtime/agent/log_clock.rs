//! Log time, the clock of the command log, computed from steady time and the system's clock.
//!
//! Log time continues from the end of the log as fast as steady time. While it differs from the
//! system's clock, it runs up to 10 % faster or slower. So when a clock is set, a node restarts or
//! the leader changes, the market's timers are neither held up nor fired all at once.

use std::fmt;

use rialto_protocol::types::{Date, Nanos};

use tracing::{info, warn};

/// Log time runs at most 1/10 faster or slower than steady time. A difference of an hour is gone
/// after ten hours.
const SLEW_DIVISOR: u64 = 10;
/// Differences from this size on are logged, and so are later changes of the difference by as much.
const SAID_FROM: Nanos = Nanos::from_millis(100);
/// A frame whose time is this far behind the running log time has waited on its way.
const LATE_FROM: Nanos = Nanos::from_millis(250);

/// The clock that gives frames their time.
#[derive(Clone, Copy, Debug)]
pub struct LogClock {
    /// Steady time of the last call.
    seen: Nanos,
    /// Log time at that moment.
    time: Nanos,
    /// When log time will equal the system's clock, as last logged; `None` while they are equal.
    agrees_at: Option<Nanos>,
    /// Whether `time` comes from a leader, and not only from this host's clock.
    is_established: bool,
}

impl LogClock {
    /// Continues from `last`, the time of the log's last frame, or starts with the system's clock
    /// if that is later.
    #[must_use]
    pub fn new(now: Nanos, real: Nanos, last: Nanos) -> Self {
        Self { seen: now, time: real.max(last), agrees_at: None, is_established: false }
    }

    /// Log time at the steady time `now`, while the system's clock shows `real`. It never
    /// decreases.
    #[inline]
    pub fn at(&mut self, now: Nanos, real: Nanos) -> Nanos {
        let passed = now.since(self.seen);
        self.seen = self.seen.max(now);
        let most = passed.0 / SLEW_DIVISOR;
        let free = self.time.after(passed);
        self.time = Nanos(real.0.clamp(free.0 - most, free.0.saturating_add(most)));
        self.is_established = true;
        if self.time != real || self.agrees_at.is_some() {
            self.tell(real);
        }
        self.time
    }

    /// Continues from `time`, with which another leader has stamped a frame that arrived at `now`.
    ///
    /// A frame that is read late, as after a pause of the process, does not set the clock back.
    /// Otherwise this node, once elected, would lag for ten times as long as the pause, and the
    /// programs beside the nodes would take their logs for stale.
    pub fn follow(&mut self, now: Nanos, real: Nanos, time: Nanos) {
        let expected = self.time.after(now.since(self.seen)).min(real);
        let is_late = self.is_established && expected.since(time) > LATE_FROM;
        let time = if is_late { expected } else { time };
        *self = Self { seen: now, time, agrees_at: None, is_established: true };
    }

    /// Logs when log time and the system's clock begin to differ, and when they are equal again.
    #[cold]
    fn tell(&mut self, real: Nanos) {
        let ahead = self.time.since(real);
        let behind = real.since(self.time);
        let off = ahead.max(behind);
        if off == Nanos::ZERO {
            if self.agrees_at.take().is_some() {
                info!("log time agrees with the system's clock again");
            }
            return;
        }
        let agrees_at = real.after(Nanos(off.0.saturating_mul(SLEW_DIVISOR)));
        let expected = self.agrees_at.unwrap_or(real);
        let moved = agrees_at.since(expected).max(expected.since(agrees_at));
        if moved.0 < SAID_FROM.0 * SLEW_DIVISOR {
            return;
        }
        self.agrees_at = Some(agrees_at);
        let by = Seconds(off);
        let until = Moment(agrees_at);
        if ahead > behind {
            warn!(
                %by, %until,
                "log time is ahead of the system's clock, and runs 10 % slower until they agree"
            );
        } else {
            warn!(
                %by, %until,
                "log time is behind the system's clock, and runs 10 % faster until they agree; \
                 a restart of a lone node sets it at once"
            );
        }
    }
}

/// Displays a duration in seconds with milliseconds.
struct Seconds(Nanos);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = self.0.0 / 1_000_000;
        write!(f, "{}.{:03} s", millis / 1_000, millis % 1_000)
    }
}

/// Displays a time as date and time of day.
struct Moment(Nanos);

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let date = Date::of(self.0);
        let second = self.0.since(date.midnight()).second();
        let hours = second / 3_600;
        let minutes = second / 60 % 60;
        write!(f, "{date} {hours:02}:{minutes:02}:{:02} UTC", second % 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Nanos = Nanos::from_secs(1_772_461_800);
    const HOUR: Nanos = Nanos::from_secs(3_600);

    /// Reads a clock every `step` for `span`, while the system's clock differs by `off`. Returns
    /// the last log time and the largest step of log time.
    fn after(mut clock: LogClock, span: Nanos, step: Nanos, off: i64) -> (Nanos, Nanos) {
        let (mut now, mut most) = (Nanos::ZERO, Nanos::ZERO);
        let mut time = clock.time;
        while now < span {
            now = now.after(step);
            let steady = START.after(now);
            let next = clock.at(steady, Nanos(steady.0.saturating_add_signed(off)));
            assert!(next > time, "log time stands still");
            most = most.max(next.since(time));
            time = next;
        }
        (time, most)
    }

    #[test]
    fn a_jump_of_the_systems_clock_is_spread_over_time() {
        let hour = HOUR.0.cast_signed();
        let (second, milli) = (Nanos::SECOND, Nanos::from_millis(1));
        let clock = LogClock::new(START, START, Nanos::ZERO);
        let faster = (START.after(Nanos::from_millis(1_100)), Nanos::from_micros(1_100));
        assert_eq!(after(clock, second, milli, hour), faster);
        let slower = (START.after(Nanos::from_millis(900)), Nanos::from_micros(900));
        assert_eq!(after(clock, second, milli, -hour), slower);
        let small = after(clock, second, milli, 5_000);
        assert_eq!(small, (START.after(Nanos(1_000_005_000)), Nanos(1_005_000)));
    }

    #[test]
    fn after_a_log_from_the_future_time_runs_slower_until_the_clocks_agree() {
        let last = START.after(Nanos::from_secs(600));
        let clock = LogClock::new(START, START, last);
        let tenth = Nanos::from_millis(100);
        let (later, _) = after(clock, Nanos::from_secs(10), tenth, 0);
        assert_eq!(later, last.after(Nanos::from_secs(9)));
        let (agreed, _) = after(clock, Nanos::from_secs(6_100), tenth, 0);
        assert_eq!(agreed, START.after(Nanos::from_secs(6_100)));
    }

    #[test]
    fn a_new_leader_continues_from_the_last_leaders_log_time() {
        let mut clock = LogClock::new(START, START, Nanos::ZERO);
        clock.follow(START, START, START.after(HOUR));
        let now = START.after(Nanos::SECOND);
        assert_eq!(clock.at(now, now), START.after(HOUR).after(Nanos::from_millis(900)));
    }

    #[test]
    fn a_frame_that_is_read_after_a_pause_does_not_set_the_clock_back() {
        // This host's clock is right, or an hour ahead of the leader's.
        for off in [Nanos::ZERO, HOUR] {
            let mut clock = LogClock::new(START, START.after(off), Nanos::ZERO);
            clock.follow(START, START.after(off), START);
            let now = START.after(Nanos::from_secs(12));
            clock.follow(now, now.after(off), START.after(Nanos::from_millis(100)));
            assert_eq!(clock.at(now, now.after(off)), now);
        }
    }

    #[test]
    fn differences_and_times_are_logged_in_readable_form() {
        assert_eq!(Seconds(Nanos(1_234_567_890)).to_string(), "1.234 s");
        assert_eq!(Moment(START).to_string(), "2026-03-02 14:30:00 UTC");
    }
}

//! Progress of long operations: on a terminal a line that is redrawn, otherwise a log line every 5
//! s.
//!
//! It reads the clock only for some of the steps, so that it can be called for every small step.

use std::io::{IsTerminal as _, Write as _, stderr};
use std::time::{Duration, Instant};

use rialto_protocol::types::Position;
use tracing::info;

/// The progress of one operation.
#[derive(Debug)]
pub struct Progress {
    what: String,
    on_terminal: bool,
    started: Instant,
    /// The position in the log at the first step.
    from: Option<Position>,
    next: Instant,
    steps: u32,
    drawn: bool,
}

const DRAW_INTERVAL: Duration = Duration::from_millis(200);
const LINE_INTERVAL: Duration = Duration::from_secs(5);
/// Steps for each reading of the clock, which costs as much as a small frame.
const STEPS_PER_CLOCK_READ: u32 = 256;

impl Progress {
    /// Starts measuring the operation `what`. Short operations print nothing.
    #[must_use]
    pub fn new(what: impl Into<String>) -> Self {
        let on_terminal = stderr().is_terminal();
        let started = Instant::now();
        let next = started + interval(on_terminal);
        Self { what: what.into(), on_terminal, started, from: None, next, steps: 0, drawn: false }
    }

    /// Reports that position `done` is reached, of about `all`.
    pub fn at(&mut self, done: Position, all: Position) {
        self.step(done, all, None);
    }

    /// As [`at`](Self::at), and reports the number of records so far.
    pub fn at_record(&mut self, done: Position, all: Position, records: u64) {
        self.step(done, all, Some(records));
    }

    fn step(&mut self, done: Position, all: Position, records: Option<u64>) {
        let from = *self.from.get_or_insert(done);
        self.steps = self.steps.wrapping_add(1);
        if !self.steps.is_multiple_of(STEPS_PER_CLOCK_READ) {
            return;
        }
        let now = Instant::now();
        if now < self.next {
            return;
        }
        self.next = now + interval(self.on_terminal);
        let said = text(&self.what, [from, done, all], records, now - self.started);
        if self.on_terminal {
            self.drawn = true;
            // Clears the rest of the line, because the previous text may have been longer.
            let _ = write!(stderr(), "\r{said}\x1b[K");
        } else {
            info!("{said}");
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.drawn {
            let _ = writeln!(stderr());
        }
    }
}

const fn interval(on_terminal: bool) -> Duration {
    if on_terminal { DRAW_INTERVAL } else { LINE_INTERVAL }
}

/// Text such as `checking commands: 1024 of 4096 MiB (25 %), 512 MiB/s, 6 s left`. The part before
/// `from` does not count for the speed.
fn text(
    what: &str,
    [from, done, all]: [Position; 3],
    records: Option<u64>,
    passed: Duration,
) -> String {
    let all = all.max(done).0;
    let went = done.0.saturating_sub(from.0);
    let left = u128::from(all - done.0);
    let mib_per_second = per_second(went >> 20, passed);
    let seconds = left * passed.as_nanos() / u128::from(went.max(1)) / 1_000_000_000;
    let percent = u128::from(done.0) * 100 / u128::from(all.max(1));
    let records = records.map_or_else(String::new, |records| {
        format!(", {records} records, {}/s", per_second(records, passed))
    });
    format!(
        "{what}: {} of {} MiB ({percent} %){records}, {mib_per_second} MiB/s, {seconds} s left",
        done.0 >> 20,
        all >> 20
    )
}

/// Converts a count in `elapsed` time to a rate per second.
#[must_use]
pub fn per_second(count: u64, elapsed: Duration) -> u64 {
    let per_second = u128::from(count) * 1_000_000_000 / elapsed.as_nanos().max(1);
    u64::try_from(per_second).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(from: u64, done: u64, all: u64, records: Option<u64>, seconds: u64) -> String {
        let places = [from, done, all].map(|mib| Position(mib << 20));
        text("checking", places, records, Duration::from_secs(seconds))
    }

    #[test]
    fn progress_shows_the_rate_and_the_time_left() {
        let at_first = "checking: 1024 of 4096 MiB (25 %), 512 MiB/s, 6 s left";
        assert_eq!(said(0, 1_024, 4_096, None, 2), at_first);
        let counted = "checking: 100 of 400 MiB (25 %), 5000 records, 2500/s, 50 MiB/s, 6 s left";
        assert_eq!(said(0, 100, 400, Some(5_000), 2), counted);
        let at_last = "checking: 4096 of 4096 MiB (100 %), 512 MiB/s, 0 s left";
        assert_eq!(said(0, 4_096, 4_096, None, 8), at_last);
    }

    #[test]
    fn the_part_before_the_first_step_does_not_count() {
        let late = "checking: 3100 of 4096 MiB (75 %), 50 MiB/s, 19 s left";
        assert_eq!(said(3_000, 3_100, 4_096, None, 2), late);
    }

    #[test]
    fn a_late_end_and_no_progress_are_shown_correctly() {
        assert_eq!(said(0, 5, 4, None, 1), "checking: 5 of 5 MiB (100 %), 5 MiB/s, 0 s left");
        let nothing = "checking: 0 of 0 MiB (0 %), 0 records, 0/s, 0 MiB/s, 0 s left";
        assert_eq!(said(0, 0, 0, Some(0), 0), nothing);
        assert_eq!(per_second(5, Duration::ZERO), 5_000_000_000);
    }
}

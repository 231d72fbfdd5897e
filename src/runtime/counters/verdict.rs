//! The one verdict on a reader of the event log. Doctor, `top`, reports and alerts only show it.

use std::time::Duration;

use crate::deadlines::{BACKGROUND_LAG, READER_LAG, doctor};

/// Its number is the counter `reader.NAME.verdict`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Verdict {
    /// It shows the present.
    Current,
    /// It has all of its host's log, which does not show the present.
    Stalled,
    /// It is behind that log.
    Behind,
    /// It needs an operator.
    Failed,
}

impl Verdict {
    /// Judges a reader by the times since it last had everything, and since it last advanced.
    #[must_use]
    pub fn of(reader: &str, lag: Duration, still: Duration, is_stalled: bool) -> Self {
        // Nobody's requests are refused for these.
        let (lag_max, has_failed) = if ["reporter", "snapshots", "fix_copies"].contains(&reader) {
            (BACKGROUND_LAG, still > doctor::BACKGROUND_STUCK.duration())
        } else {
            (READER_LAG, lag > doctor::GATEWAY_LAG.duration())
        };
        match (has_failed, lag > lag_max.duration(), is_stalled) {
            (true, ..) => Self::Failed,
            (_, true, _) => Self::Behind,
            (.., true) => Self::Stalled,
            _ => Self::Current,
        }
    }

    /// The verdict in a counter.
    #[must_use]
    pub const fn from_number(number: u64) -> Self {
        match number {
            0 => Self::Current,
            1 => Self::Stalled,
            2 => Self::Behind,
            _ => Self::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_that_refuses_requests_is_judged_sooner() {
        for (reader, lag, still, is_stalled, verdict) in [
            ("fix", 1, 0, false, Verdict::Current),
            ("fix", 0, 0, true, Verdict::Stalled),
            ("api", 2, 0, true, Verdict::Behind),
            ("api_books", 11, 0, false, Verdict::Failed),
            ("reporter", 5, 5, false, Verdict::Current),
            ("snapshots", 6, 2, false, Verdict::Behind),
            ("fix_copies", 900, 0, false, Verdict::Behind),
            ("reporter", 601, 601, false, Verdict::Failed),
        ] {
            let [lag, still] = [lag, still].map(Duration::from_secs);
            assert_eq!(Verdict::of(reader, lag, still, is_stalled), verdict, "{reader}");
            assert_eq!(Verdict::from_number(verdict as u64), verdict);
        }
    }
}

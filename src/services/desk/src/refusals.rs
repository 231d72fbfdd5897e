//! Limits the rows that refused requests add to the audit log, so that they cannot fill the disk.

use std::collections::HashMap;
use std::mem;
use std::time::{Duration, Instant};

/// The name in the audit log of every caller without a valid secret. No person has it.
pub(crate) const ANONYMOUS: &str = "";

const PERIOD: Duration = Duration::from_hours(1);
/// Rows in a period for all anonymous callers together, and for each staff member.
const ANONYMOUS_ROWS_MAX: u64 = 60;
const PERSON_ROWS_MAX: u64 = 600;

/// The refused requests of the current period, by caller.
#[derive(Debug)]
pub(crate) struct Refusals {
    began: Instant,
    counts: HashMap<String, u64>,
}

impl Refusals {
    pub(crate) fn new(now: Instant) -> Self {
        Self { began: now, counts: HashMap::new() }
    }

    /// Counts a refused request. Returns whether it gets a row.
    pub(crate) fn count(&mut self, name: &str) -> bool {
        let count = self.counts.entry(name.to_owned()).or_default();
        *count += 1;
        *count <= rows_max(name)
    }

    /// Ends the period if it is over. Returns its callers with their requests that got no row.
    pub(crate) fn end_period(&mut self, now: Instant) -> Vec<(String, u64)> {
        if now.duration_since(self.began) < PERIOD {
            return Vec::new();
        }
        let counts = mem::replace(self, Self::new(now)).counts.into_iter();
        let left_out = counts.map(|(name, count)| (count.saturating_sub(rows_max(&name)), name));
        left_out.filter(|&(count, _)| count > 0).map(|(count, name)| (name, count)).collect()
    }
}

const fn rows_max(name: &str) -> u64 {
    if name.is_empty() { ANONYMOUS_ROWS_MAX } else { PERSON_ROWS_MAX }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_anonymous_callers_is_counted_and_hides_no_staff_member() {
        let start = Instant::now();
        let mut refusals = Refusals::new(start);
        assert_eq!((0..1_000).filter(|_| refusals.count(ANONYMOUS)).count(), 60);
        assert!(refusals.count("Ann"));
        assert_eq!(refusals.end_period(start + PERIOD / 2), []);
        assert_eq!(refusals.end_period(start + PERIOD), [(ANONYMOUS.to_owned(), 940)]);
        assert!(refusals.count(ANONYMOUS));
    }
}

//! Reads and writes busts and corrections in snapshots: the changed trades, sorted by match number,
//! and the start of the day.

use rialto_protocol::types::{SnapshotError, SnapshotReader, SnapshotWriter, consistent};

use super::{Busts, NO_PRINT};

impl Busts {
    pub(in crate::order_manager) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { changed, by_match: _, recalled: _, max: _, day_start } = self;
        let mut changed = changed.clone();
        changed.sort_unstable();
        out.put(&changed);
        out.put(day_start);
    }

    /// Reads the trades into `self`, which has none yet.
    pub(in crate::order_manager) fn read(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        let changed: Vec<(u64, u64)> = input.take()?;
        consistent(changed.len() <= self.max, "more busts than a day has room for")?;
        consistent(changed.is_sorted_by(|one, next| one.0 < next.0), "busts out of order")?;
        // The print of a corrected trade has a higher number than the match.
        let follows = changed.iter().all(|&(trade, number)| number == NO_PRINT || trade < number);
        consistent(follows, "a corrected print before its trade")?;
        for (trade, number) in changed {
            self.set(trade, number);
        }
        self.day_start = input.take()?;
        Ok(())
    }

    /// Checks that all numbers are below the sequence of the next event.
    ///
    /// # Errors
    /// [`SnapshotError::Contradiction`] if they are not.
    pub(crate) fn check_before(&self, next_event: u64) -> Result<(), SnapshotError> {
        let known = |&(trade, number): &(u64, u64)| trade.max(number) < next_event;
        let known = self.changed.iter().all(known);
        consistent(known && self.day_start < next_event, "a busted trade after the end of the log")
    }
}

//! Reads and writes the references of transfers in snapshots, sorted; before format 9 those of each
//! day apart.

use rialto_protocol::types::{SnapshotError, SnapshotReader, SnapshotWriter, consistent};

use super::References;

impl References {
    pub(in crate::order_manager) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { numbers, by_number: _, lowest: _, displaced, of_yesterday, day_max: _ } = self;
        let sorted = |numbers: &[u64]| {
            let mut numbers = numbers.to_vec();
            numbers.sort_unstable();
            numbers
        };
        if out.format() >= 9 {
            out.put(&(sorted(numbers), displaced));
        } else {
            let (yesterday, today) = numbers.split_at(*of_yesterday);
            out.put(&(sorted(today), sorted(yesterday)));
        }
    }

    /// Reads the references into `self`, which has none yet.
    pub(in crate::order_manager) fn read(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        if input.format() >= 9 {
            let numbers: Vec<u64>;
            (numbers, self.displaced) = input.take()?;
            // From format 10 on the room may have grown since.
            let was_full = numbers.len() == 2 * self.day_max || input.format() >= 10;
            consistent(
                was_full || self.displaced == 0,
                "a transfer reference displaced too early",
            )?;
            return self.restore(&numbers, 2 * self.day_max);
        }
        let (today, yesterday): (Vec<u64>, Vec<u64>) = input.take()?;
        self.of_yesterday = yesterday.len();
        self.restore(&yesterday, self.day_max)?;
        self.restore(&today, self.day_max)
    }

    fn restore(&mut self, numbers: &[u64], max: usize) -> Result<(), SnapshotError> {
        consistent(numbers.len() <= max, "more transfer references than there is room for")?;
        consistent(numbers.is_sorted(), "transfer references out of order")?;
        for &number in numbers {
            consistent(self.check(number).is_ok(), "a transfer reference that was used before")?;
            self.insert(number);
        }
        Ok(())
    }
}

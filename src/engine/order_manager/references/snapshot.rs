//! Reads and writes the references of transfers in snapshots, sorted for each day.

use rialto_protocol::types::{SnapshotError, SnapshotReader, SnapshotWriter, consistent};

use super::{NumberSet, References};

impl References {
    pub(in crate::order_manager) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { today, yesterday } = self;
        today.write(out);
        yesterday.write(out);
    }

    /// Reads the references into `self`, which has none yet.
    pub(in crate::order_manager) fn read(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        let Self { today, yesterday } = self;
        today.read(input)?;
        yesterday.read(input)
    }
}

impl NumberSet {
    fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { numbers, by_number: _, max: _ } = self;
        let mut numbers = numbers.clone();
        numbers.sort_unstable();
        out.put(&numbers);
    }

    /// Reads the numbers into `self`, which is empty.
    fn read(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        let numbers: Vec<u64> = input.take()?;
        consistent(numbers.len() <= self.max, "more transfer references than a day has room for")?;
        consistent(
            numbers.is_sorted_by(|one, next| one < next),
            "transfer references out of order",
        )?;
        for number in numbers {
            self.insert(number);
        }
        Ok(())
    }
}

//! Timers: a heap of deadlines by (deadline, rank, id), where each id has at most one.
//!
//! Reads no clock: the engine asks for due timers with its log time. Allocates no memory after its
//! creation.

use rialto_protocol::types::{Nanos, SnapshotError, SnapshotReader, SnapshotWriter, consistent};
use rialto_runtime::sys::prefault::{prefaulted_room, zeroes};

/// Deadlines of dense ids.
#[derive(Debug)]
pub(crate) struct TimerQueue {
    heap: Vec<(Nanos, u64, u32)>,
    /// By id: its index in the heap plus 1, or 0 if it has no deadline.
    places: Vec<u32>,
}

impl TimerQueue {
    /// Creates a queue for the ids up to `max`.
    pub(crate) fn new(max: u32) -> Self {
        let ids = max as usize + 1;
        Self { heap: prefaulted_room((Nanos::ZERO, 0, 0), ids), places: zeroes(ids) }
    }

    /// Creates a queue for ids of which few have a deadline: its memory is only taken when it is
    /// used.
    pub(crate) fn sparse(max: u32) -> Self {
        let ids = max as usize + 1;
        Self { heap: Vec::with_capacity(ids), places: vec![0; ids] }
    }

    /// Sets the deadline of `id`, replacing an earlier one.
    pub(crate) fn arm(&mut self, id: u32, deadline: Nanos) {
        self.arm_ranked(id, id.into(), deadline);
    }

    /// Sets the deadline of an id whose number has no meaning: of equal deadlines, that with the
    /// lowest rank fires first.
    pub(crate) fn arm_ranked(&mut self, id: u32, rank: u64, deadline: Nanos) {
        self.disarm(id);
        self.heap.push((deadline, rank, id));
        self.rise(self.heap.len() - 1);
    }

    /// Makes every deadline later by `delay`. Their order stays, and so does the heap.
    pub(crate) fn postpone_all(&mut self, delay: Nanos) {
        for (deadline, ..) in &mut self.heap {
            *deadline = deadline.after(delay);
        }
    }

    /// Removes the deadline of `id`, if it has one.
    pub(crate) fn disarm(&mut self, id: u32) {
        if self.is_armed(id) {
            self.remove(self.places[id as usize] as usize - 1);
        }
    }

    /// Whether `id` has a deadline.
    pub(crate) fn is_armed(&self, id: u32) -> bool {
        self.places[id as usize] != 0
    }

    /// The deadline of `id`, if it has one.
    pub(crate) fn deadline(&self, id: u32) -> Option<Nanos> {
        let place = self.places[id as usize].checked_sub(1)?;
        Some(self.heap[place as usize].0)
    }

    /// The highest id that may have a deadline.
    pub(crate) fn max(&self) -> u32 {
        u32::try_from(self.places.len() - 1).expect("ids are u32")
    }

    /// The first deadline, [`Nanos::MAX`] if there is none.
    #[inline(always)]
    pub(crate) fn next(&self) -> Nanos {
        self.heap.first().map_or(Nanos::MAX, |&(deadline, ..)| deadline)
    }

    /// Removes and returns the id with the first deadline, if it is due at `now`.
    pub(crate) fn pop_due(&mut self, now: Nanos) -> Option<u32> {
        let &(deadline, _, id) = self.heap.first()?;
        if deadline > now {
            return None;
        }
        self.remove(0);
        Some(id)
    }

    /// Writes the deadlines that [`TimerQueue::arm`] has set, whose rank is the id.
    pub(crate) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { heap, places: _ } = self;
        let mut deadlines: Vec<_> = heap.iter().map(|&(deadline, _, id)| (id, deadline)).collect();
        deadlines.sort_unstable();
        out.put(&deadlines);
    }

    /// Restores what [`TimerQueue::write`] wrote.
    pub(crate) fn read(&mut self, input: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        for (id, deadline) in input.take::<Vec<(u32, Nanos)>>()? {
            consistent(id <= self.max() && !self.is_armed(id), "a timer is unknown or set twice")?;
            self.arm(id, deadline);
        }
        Ok(())
    }

    fn remove(&mut self, place: usize) {
        let (.., id) = self.heap.swap_remove(place);
        self.places[id as usize] = 0;
        if place < self.heap.len() {
            // The entry that was moved from the end may have to rise or sink.
            let moved = self.rise(place);
            self.sink(moved);
        }
    }

    fn rise(&mut self, mut place: usize) -> usize {
        while place > 0 {
            let parent = (place - 1) / 2;
            if self.key(parent) <= self.key(place) {
                break;
            }
            self.heap.swap(parent, place);
            self.record_place(place);
            place = parent;
        }
        self.record_place(place);
        place
    }

    fn sink(&mut self, mut place: usize) {
        loop {
            let children = (2 * place + 1)..(2 * place + 3).min(self.heap.len());
            let Some(least) = children.min_by_key(|&child| self.key(child)) else { break };
            if self.key(place) <= self.key(least) {
                break;
            }
            self.heap.swap(place, least);
            self.record_place(place);
            place = least;
        }
        self.record_place(place);
    }

    /// Timers that never fire need no order, so a mass cancel of stop orders sifts none.
    fn key(&self, place: usize) -> (Nanos, u64, u32) {
        self.heap[place].min((Nanos::MAX, 0, 0))
    }

    fn record_place(&mut self, place: usize) {
        let (.., id) = self.heap[place];
        self.places[id as usize] = u32::try_from(place + 1).expect("fewer than the ids");
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn timers_fire_in_the_order_of_deadline_rank_and_id(
            operations in prop::collection::vec((0_u32..12, 0_u64..20, 0_u8..3), 1..200),
        ) {
            let mut queue = TimerQueue::sparse(12);
            let mut model: BTreeSet<(Nanos, u64, u32)> = BTreeSet::new();
            for (id, time, operation) in operations {
                match operation {
                    0 => {
                        let rank = u64::from(id % 5);
                        model.retain(|&(.., other)| other != id);
                        model.insert((Nanos(time), rank, id));
                        queue.arm_ranked(id, rank, Nanos(time));
                    }
                    1 => {
                        model.retain(|&(.., other)| other != id);
                        queue.disarm(id);
                    }
                    _ => {
                        let armed = model.iter().any(|&(.., other)| other == id);
                        prop_assert_eq!(queue.is_armed(id), armed);
                        let of_id = model.iter().find(|&&(.., other)| other == id);
                        prop_assert_eq!(queue.deadline(id), of_id.map(|&(at, ..)| at));
                        let first = model.first().map_or(Nanos::MAX, |&(at, ..)| at);
                        prop_assert_eq!(queue.next(), first);
                        let due = model.first().copied().filter(|&(at, ..)| at <= Nanos(time));
                        if let Some(first) = due {
                            model.remove(&first);
                        }
                        prop_assert_eq!(queue.pop_due(Nanos(time)), due.map(|(.., id)| id));
                    }
                }
            }
        }
    }
}

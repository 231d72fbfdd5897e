//! Rings between stages: lock-free queues of 64-byte lines with one producer and one consumer.
//!
//! A message consists of whole lines, and its second byte is their number, as in records of the
//! logs. Backpressure is a returned value: a full ring is reported, and nothing waits.

use rialto_protocol::types::Line;
use rtrb::chunks::ChunkError;

use crate::sys::memory::is_sparing;

/// The writing end of a ring.
#[derive(Debug)]
pub struct Producer(rtrb::Producer<Line>);

/// The reading end of a ring.
#[derive(Debug)]
pub struct Consumer {
    ring: rtrb::Consumer<Line>,
    /// A copy of the oldest record, which may wrap around the end of the ring.
    head: Vec<Line>,
    /// The length of the record in `head`; 0 = none.
    head_lines: usize,
}

/// The ring has no room. Try again when the consumer has read more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("ring full")]
pub struct Full;

/// Creates a ring of `lines` lines, for records of at most `record_lines_max` lines.
#[must_use]
pub fn ring(lines: usize, record_lines_max: usize) -> (Producer, Consumer) {
    let (mut producer, mut consumer) = rtrb::RingBuffer::new(lines);
    if !is_sparing() {
        // One lap through the ring takes its page faults now, before the first order.
        while producer.push(Line::ZERO).is_ok() {}
        while consumer.pop().is_ok() {}
    }
    let head = vec![Line::ZERO; record_lines_max];
    let consumer = Consumer { ring: consumer, head, head_lines: 0 };
    (Producer(producer), consumer)
}

impl Producer {
    /// Appends a record completely or not at all. Its second byte must be its number of lines.
    ///
    /// # Errors
    /// [`Full`] if there is no room.
    #[inline]
    pub fn push(&mut self, record: &[Line]) -> Result<(), Full> {
        debug_assert!(record.first().is_some_and(|first| usize::from(first.0[1]) == record.len()));
        self.0.push_entire_slice(record).map_err(|ChunkError::TooFewSlots(_)| Full)
    }

    /// Number of lines that the consumer has not taken yet.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.0.buffer().capacity() - self.0.slots()
    }

    /// Number of lines that can be pushed now.
    #[must_use]
    #[inline]
    pub fn room(&self) -> usize {
        self.0.slots()
    }
}

impl Consumer {
    /// The oldest record. It stays in place until [`Consumer::pop`].
    ///
    /// # Panics
    /// If the record is not complete, which cannot happen because [`Producer::push`] adds whole
    /// records.
    #[inline(always)]
    pub fn peek(&mut self) -> Option<&[Line]> {
        if self.head_lines == 0 {
            let count = usize::from(self.ring.peek().ok()?.0[1]);
            let head = &mut self.head[..count];
            self.ring.pop_entire_slice(head).expect("a record is pushed whole");
            self.head_lines = count;
        }
        Some(&self.head[..self.head_lines])
    }

    /// Whether [`Consumer::peek`] would return no record.
    #[inline]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.head_lines == 0 && self.ring.is_empty()
    }

    /// Removes the record that [`Consumer::peek`] returned.
    #[inline]
    pub fn pop(&mut self) {
        self.head_lines = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(lines: u8, tag: u8) -> Vec<Line> {
        let mut record = vec![Line([tag; 64]); usize::from(lines)];
        record[0].0[1] = lines;
        record
    }

    #[test]
    fn records_of_any_size_leave_in_order() {
        let (mut producer, mut consumer) = ring(5, 3);
        for tag in 0..50 {
            let pushed = record(1 + tag % 3, tag);
            producer.push(&pushed).unwrap();
            assert_eq!(consumer.peek(), Some(pushed.as_slice()));
            assert_eq!(consumer.peek(), Some(pushed.as_slice()));
            consumer.pop();
        }
        assert_eq!(consumer.peek(), None);
    }

    #[test]
    fn a_record_that_does_not_fit_is_refused_completely() {
        let (mut producer, mut consumer) = ring(4, 3);
        producer.push(&record(3, 1)).unwrap();
        assert_eq!(producer.push(&record(2, 2)), Err(Full));
        assert_eq!((producer.waiting(), producer.room()), (3, 1));
        producer.push(&record(1, 3)).unwrap();
        assert_eq!(consumer.peek(), Some(record(3, 1).as_slice()));
        consumer.pop();
        assert_eq!(consumer.peek(), Some(record(1, 3).as_slice()));
    }

    #[test]
    fn one_thread_reads_everything_that_another_writes() {
        const RECORDS: u32 = 20_000;
        let (mut producer, mut consumer) = ring(64, 3);
        let writer = std::thread::spawn(move || {
            for number in 0..RECORDS {
                let mut sent = record(1 + u8::try_from(number % 3).unwrap(), 0);
                sent[0].0[4..8].copy_from_slice(&number.to_le_bytes());
                while producer.push(&sent).is_err() {
                    std::thread::yield_now();
                }
            }
        });
        for number in 0..RECORDS {
            while consumer.peek().is_none() {
                std::thread::yield_now();
            }
            let seen = consumer.peek().unwrap();
            assert_eq!(seen[0].0[4..8], number.to_le_bytes());
            consumer.pop();
        }
        writer.join().unwrap();
    }
}

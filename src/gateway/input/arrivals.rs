//! The arrival queue: all that participants have sent and the gateway has not read, in the order in
//! which it came.
//!
//! Bytes of TCP stay in their connection, and an entry says how far the stream had come. So a
//! message is read at the entry of its last byte, and sending its first bytes early gains nothing.
//! Datagrams are copied, because the transport cannot keep them.
//!
//! A new entry is held, and can be read only once `merge` has released it.

use std::collections::VecDeque;

use rialto_protocol::types::{Connection, DownReason, Epoch, Nanos, PortId};

/// Entries of all sessions together. Beyond them a session still gets one, so that none starves.
const ENTRIES_MAX: usize = 65_536;
/// Entries that any session may take while they are free.
const SHARED_ENTRIES: usize = ENTRIES_MAX / 4;
/// Entries of one session beyond that: more than a TCP window of cancels, each in its own segment.
const OWN_ENTRIES: u16 = 2_048;
/// Bytes of datagrams that any session may take while they are free: some 10,000 orders.
const SHARED_DATAGRAM_BYTES: usize = 512 * 1024;
/// Bytes of datagrams for which a session has room, whatever the others send.
pub(crate) const OWN_DATAGRAM_BYTES: usize = 8 * 1024;
/// Entries for which memory is reserved: one beyond [`ENTRIES_MAX`] for each possible session.
const ENTRIES_RESERVED: usize = ENTRIES_MAX + rialto_net::stack::CONNECTIONS_MAX;

/// The limit for a gateway that the documentation states.
const _: () = assert!(ENTRIES_RESERVED * size_of::<Entry>() + SHARED_DATAGRAM_BYTES <= 26 << 20);

/// An entry of the queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    /// The time of arrival.
    pub(crate) time: Nanos,
    pub(crate) item: Item,
}

/// The input that an entry stands for. Its connection may be gone by its turn.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Item {
    /// A connection's bytes before the offset `end`, or its undecided login.
    Bytes { token: Connection, end: u32 },
    /// The unread `bytes` of a datagram.
    Datagram { token: Connection, bytes: u32 },
    /// The end of a session. It may cancel orders, so it passes no earlier message either.
    Departure { port: PortId, epoch: Epoch, reason: DownReason },
}

/// One session's share of the queue. Offsets count all bytes that it has sent, and wrap.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Input {
    /// The offset of the first unread byte.
    read: u32,
    /// Bytes from there on that are known to have arrived.
    pub(crate) unread: u32,
    /// The number of its entries in the queue.
    pub(crate) entries: u16,
}

impl Input {
    /// Unread bytes before the offset `end`.
    pub(crate) fn before(&self, end: u32) -> u32 {
        end.wrapping_sub(self.read).cast_signed().max(0).cast_unsigned()
    }

    /// Notes that this many bytes were read.
    pub(crate) const fn consume(&mut self, bytes: u32) {
        self.read = self.read.wrapping_add(bytes);
        self.unread = self.unread.saturating_sub(bytes);
    }
}

/// The entries, oldest first.
#[derive(Debug)]
pub(crate) struct ArrivalQueue {
    entries: VecDeque<Entry>,
    /// The unread bytes of all datagrams, in the order of their entries.
    datagrams: VecDeque<u8>,
    /// The time of the entry that is being read.
    reading: Option<Nanos>,
    /// This many of the first entries may be read.
    released: usize,
    /// The time of the last entry that was released.
    released_at: Nanos,
}

impl ArrivalQueue {
    /// Allocates all that the queue needs, with room for this many sessions over UDP.
    pub(crate) fn new(peers: usize) -> Self {
        let shared_bytes = if peers > 0 { SHARED_DATAGRAM_BYTES } else { 0 };
        let bytes = shared_bytes + peers * OWN_DATAGRAM_BYTES;
        let entries = VecDeque::with_capacity(ENTRIES_RESERVED);
        Self {
            entries,
            datagrams: VecDeque::with_capacity(bytes),
            reading: None,
            released: 0,
            released_at: Nanos::ZERO,
        }
    }

    /// Whether there is nothing to read.
    pub(crate) const fn is_empty(&self) -> bool {
        self.released == 0
    }

    /// The time of the next entry to read.
    #[inline]
    pub(crate) fn oldest(&self) -> Option<Nanos> {
        self.entries.front().filter(|_| self.released > 0).map(|entry| entry.time)
    }

    /// The time of the first entry that is not released.
    #[inline]
    pub(crate) fn oldest_held(&self) -> Option<Nanos> {
        self.entries.get(self.released).map(|entry| entry.time)
    }

    /// Releases the entries up to the time `cutoff`, and raises their times to `time_min`. Released
    /// times never fall, or two gateways could wait for each other.
    #[inline]
    pub(crate) fn release(&mut self, cutoff: Nanos, time_min: Nanos) {
        while let Some(entry) = self.entries.get_mut(self.released)
            && entry.time <= cutoff
        {
            entry.time = entry.time.max(time_min).max(self.released_at);
            self.released_at = entry.time;
            self.released += 1;
        }
    }

    /// Adds an entry that is released, and read next.
    fn push_front(&mut self, entry: Entry) {
        self.entries.push_front(entry);
        self.released += 1;
    }

    pub(crate) fn clear(&mut self) {
        self.entries.clear();
        self.datagrams.clear();
        self.released = 0;
    }

    fn has_room_for(&self, input: &Input) -> bool {
        let most = if input.entries < OWN_ENTRIES { ENTRIES_MAX } else { SHARED_ENTRIES };
        input.entries == 0 || self.entries.len() < most
    }

    /// Adds an entry for the first `bytes` unread bytes of a connection. If the session has too
    /// many entries, the bytes wait for a later one.
    #[inline]
    pub(crate) fn push_bytes(
        &mut self,
        token: Connection,
        input: &mut Input,
        bytes: u32,
        time: Nanos,
    ) {
        if self.has_room_for(input) {
            input.entries += 1;
            let end = input.read.wrapping_add(bytes);
            self.entries.push_back(Entry { time, item: Item::Bytes { token, end } });
        }
    }

    /// Adds an entry for a datagram; `false` if there is no room for it.
    pub(crate) fn push_datagram(
        &mut self,
        token: Connection,
        input: &mut Input,
        datagram: &[u8],
        time: Nanos,
    ) -> bool {
        let is_own = input.unread as usize + datagram.len() <= OWN_DATAGRAM_BYTES;
        let most = if is_own { self.datagrams.capacity() } else { SHARED_DATAGRAM_BYTES };
        let fits = self.datagrams.len() + datagram.len() <= most && self.has_room_for(input);
        if fits {
            let bytes = length(datagram.len());
            input.entries += 1;
            input.unread += bytes;
            self.datagrams.extend(datagram);
            self.entries.push_back(Entry { time, item: Item::Datagram { token, bytes } });
        }
        fits
    }

    /// Queues the end of a session: in the place of the message that ended it, or else last.
    pub(crate) fn push_departure(&mut self, item: Item, now: Nanos) {
        match self.reading {
            Some(time) => self.push_front(Entry { time, item }),
            None => self.entries.push_back(Entry { time: now, item }),
        }
    }

    /// Takes the first entry, if it is released. [`ArrivalQueue::finish`] must follow.
    #[inline]
    pub(crate) fn begin(&mut self) -> Option<Entry> {
        debug_assert!(self.reading.is_none(), "one entry is read at a time");
        debug_assert!(self.released <= self.entries.len(), "only queued entries are released");
        self.released = self.released.checked_sub(1)?;
        let entry = self.entries.pop_front()?;
        self.reading = Some(entry.time);
        Some(entry)
    }

    /// Ends the reading of an entry. Its unread `rest` stays first in the queue.
    #[inline]
    pub(crate) fn finish(&mut self, rest: Option<Item>) {
        let time = self.reading.take().expect("an entry is being read");
        if let Some(item) = rest {
            self.push_front(Entry { time, item });
        } else if self.entries.is_empty() {
            debug_assert!(self.datagrams.is_empty(), "each datagram has an entry");
            // Starts again at the front of the memory, which is in the cache.
            self.clear();
        }
    }

    /// The first `bytes` bytes of the datagrams.
    pub(crate) fn datagram(&mut self, bytes: u32) -> &[u8] {
        if self.datagrams.as_slices().0.len() < bytes as usize {
            // Only when the queue was never empty during a whole lap of its memory.
            self.datagrams.make_contiguous();
        }
        &self.datagrams.as_slices().0[..bytes as usize]
    }

    /// Removes the first `bytes` bytes of the datagrams.
    pub(crate) fn consume_datagram(&mut self, bytes: u32) {
        self.datagrams.drain(..bytes as usize);
    }
}

/// A number of buffered bytes, in the 32 bits that the queue has for it.
#[inline]
pub(crate) fn length(bytes: usize) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: Connection = Connection(1);

    #[test]
    fn sessions_that_send_single_bytes_leave_every_other_session_an_entry() {
        let mut arrivals = ArrivalQueue::new(0);
        let capacity = arrivals.entries.capacity();
        let mut entries = |count| {
            let mut input = Input::default();
            for bytes in 1..=count {
                arrivals.push_bytes(TOKEN, &mut input, bytes, Nanos::ZERO);
            }
            input.entries as usize
        };
        assert_eq!(entries(100_000), SHARED_ENTRIES);
        for _ in 0..24 {
            assert_eq!(entries(3_000), OWN_ENTRIES as usize);
        }
        assert_eq!((entries(3_000), entries(1)), (1, 1));
        assert_eq!(arrivals.entries.capacity(), capacity);
    }

    #[test]
    fn datagrams_stay_whole_in_a_full_queue_and_a_flood_leaves_others_their_room() {
        let mut arrivals = ArrivalQueue::new(2);
        let [mut flood, mut other] = [Input::default(); 2];
        let datagram = |number: u32| number.to_be_bytes().repeat(251);
        let mut next = 0;
        for first in 0..2_000 {
            while arrivals.push_datagram(TOKEN, &mut flood, &datagram(next), Nanos::ZERO) {
                next += 1;
            }
            assert_eq!((next - first) as usize, SHARED_DATAGRAM_BYTES / 1_004);
            arrivals.release(Nanos::MAX, Nanos::ZERO);
            let Item::Datagram { bytes, .. } = arrivals.begin().unwrap().item else { panic!() };
            assert_eq!(arrivals.datagram(bytes), datagram(first));
            arrivals.consume_datagram(bytes);
            flood.consume(bytes);
            arrivals.finish(None);
        }
        while arrivals.push_datagram(TOKEN, &mut other, &datagram(0), Nanos::ZERO) {}
        assert_eq!(other.entries, 8);
    }

    #[test]
    fn offsets_wrap() {
        let mut input = Input { read: u32::MAX - 9, unread: 50, ..Input::default() };
        assert_eq!(input.before(40), 50);
        input.consume(30);
        assert_eq!((input.before(40), input.before(u32::MAX)), (20, 0));
    }
}

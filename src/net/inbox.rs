//! A queue of received datagrams with a fixed number of places. Datagrams that find no free place
//! are lost.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::DATAGRAM_BYTES_MAX;

/// Datagrams, oldest first.
#[derive(Debug)]
pub(super) struct Inbox {
    places: Box<[Place]>,
    first: usize,
    waiting: usize,
    /// Whether datagrams to all UDP ports are wanted, not only those to the configured one.
    pub(super) is_for_every_port: bool,
}

#[derive(Clone, Debug)]
struct Place {
    from: SocketAddrV4,
    to: SocketAddrV4,
    length: usize,
    bytes: [u8; DATAGRAM_BYTES_MAX],
}

const NOWHERE: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

impl Place {
    const EMPTY: Self =
        Self { from: NOWHERE, to: NOWHERE, length: 0, bytes: [0; DATAGRAM_BYTES_MAX] };
}

impl Inbox {
    pub(super) fn new(places: usize) -> Self {
        let places = vec![Place::EMPTY; places].into_boxed_slice();
        Self { places, first: 0, waiting: 0, is_for_every_port: false }
    }

    pub(super) fn for_every_port(places: usize) -> Self {
        Self { is_for_every_port: true, ..Self::new(places) }
    }

    /// Appends a datagram; `false` if there is no free place or the payload is too long.
    pub(super) fn push(&mut self, from: SocketAddrV4, payload: &[u8]) -> bool {
        self.push_addressed(from, NOWHERE, payload)
    }

    /// As [`Inbox::push`], and keeps the receiver's address.
    pub(super) fn push_addressed(
        &mut self,
        from: SocketAddrV4,
        to: SocketAddrV4,
        payload: &[u8],
    ) -> bool {
        if self.is_full() || payload.len() > DATAGRAM_BYTES_MAX {
            return false;
        }
        if self.is_empty() {
            // The first place is still in the cache, unlike the next one of a long queue.
            self.first = 0;
        }
        let place = &mut self.places[(self.first + self.waiting) % self.places.len()];
        place.from = from;
        place.to = to;
        place.length = payload.len();
        place.bytes[..payload.len()].copy_from_slice(payload);
        self.waiting += 1;
        true
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting == self.places.len()
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.waiting == 0
    }

    /// Removes all datagrams.
    pub(super) fn clear(&mut self) {
        self.waiting = 0;
    }

    /// Removes the oldest datagram and returns its sender and payload.
    pub(super) fn pop(&mut self) -> Option<(SocketAddrV4, &[u8])> {
        self.pop_addressed().map(|(from, _, payload)| (from, payload))
    }

    /// Removes the oldest datagram and returns its sender, its receiver and its payload.
    pub(super) fn pop_addressed(&mut self) -> Option<(SocketAddrV4, SocketAddrV4, &[u8])> {
        self.waiting = self.waiting.checked_sub(1)?;
        let place = &self.places[self.first];
        self.first = (self.first + 1) % self.places.len();
        Some((place.from, place.to, &place.bytes[..place.length]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(port: u16) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::new(10, 9, 0, 2), port)
    }

    #[test]
    fn datagrams_leave_in_order_when_places_are_reused() {
        let mut inbox = Inbox::new(3);
        let mut next_out = 0;
        for next_in in 0..20_u16 {
            assert!(inbox.push(from(next_in), &next_in.to_be_bytes()));
            // One or two datagrams are in the queue at any time.
            if next_in > 0 {
                assert_eq!(inbox.pop(), Some((from(next_out), &next_out.to_be_bytes()[..])));
                next_out += 1;
            }
        }
        assert_eq!(inbox.pop(), Some((from(19), &[0, 19][..])));
        assert_eq!(inbox.pop(), None);
    }

    #[test]
    fn a_full_inbox_refuses_datagrams_and_keeps_those_it_has() {
        let mut inbox = Inbox::new(2);
        assert!(!inbox.push(from(1), &[0; DATAGRAM_BYTES_MAX + 1]));
        let longest = [7; DATAGRAM_BYTES_MAX];
        assert!(inbox.push(from(1), &longest) && inbox.push(from(2), b""));
        assert!(!inbox.push(from(3), b"late"));
        assert_eq!(inbox.pop(), Some((from(1), &longest[..])));
        assert!(inbox.push(from(4), b"in time"));
        assert_eq!(inbox.pop(), Some((from(2), &b""[..])));
        assert_eq!(inbox.pop(), Some((from(4), &b"in time"[..])));
    }

    #[test]
    fn an_inbox_without_places_takes_nothing() {
        let mut inbox = Inbox::new(0);
        assert!(!inbox.push(from(1), b"x"));
        assert_eq!(inbox.pop(), None);
    }
}

//! The end of a port's or a firm's stream of events. It is stored in the row of the port or the
//! firm, which each of their orders uses anyway.

use rialto_protocol::types::{LINE_BYTES, Position, StreamEnd};
use serde::{Deserialize, Serialize};

/// The end of a stream.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[repr(C, packed(4))]
pub(crate) struct Stream {
    /// The number of its last event, 0 before the day's first.
    pub(crate) sequence: u32,
    /// The position of that event in the log.
    pub(crate) position: Position,
}

/// The place of an event in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StreamPlace {
    /// The event's number in the stream.
    pub(crate) sequence: u32,
    /// The distance in lines to the stream's previous event; 0 if there is none or it is too far.
    pub(crate) distance: u32,
}

impl Stream {
    /// The last message.
    pub(crate) fn end(self) -> StreamEnd {
        StreamEnd { sequence: self.sequence, position: self.position }
    }

    /// Adds an event at `position`.
    #[inline(always)]
    pub(crate) fn extend(&mut self, position: Position) -> StreamPlace {
        let lines = (position.0 - { self.position }.0) / LINE_BYTES as u64;
        let distance =
            if self.sequence == 0 { 0 } else { u32::try_from(lines).unwrap_or_default() };
        self.sequence = self.sequence.checked_add(1).expect("a stream is closed before its end");
        self.position = position;
        StreamPlace { sequence: self.sequence, distance }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distance_beyond_32_bits_is_zero() {
        let mut stream = Stream::default();
        assert_eq!(stream.extend(Position(128)), StreamPlace { sequence: 1, distance: 0 });
        assert_eq!(stream.extend(Position(256)), StreamPlace { sequence: 2, distance: 2 });
        assert_eq!(
            stream.extend(Position(256 + 64 * u64::from(u32::MAX))),
            StreamPlace { sequence: 3, distance: u32::MAX }
        );
        assert_eq!(
            stream.extend(Position(512 + 128 * u64::from(u32::MAX))),
            StreamPlace { sequence: 4, distance: 0 }
        );
    }
}

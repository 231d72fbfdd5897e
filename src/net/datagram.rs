//! Passes a datagram through a ring, from a stage without a network device to the stage that has
//! one.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_protocol::types::{LINE_BYTES, Line};

/// The longest payload: an Ethernet packet of 1,500 bytes without the IPv4 and UDP headers.
pub const DATAGRAM_BYTES_MAX: usize = 1472;
/// Lines of the longest message.
pub const DATAGRAM_LINES_MAX: usize = (HEADER_BYTES + DATAGRAM_BYTES_MAX).div_ceil(LINE_BYTES);

/// Layout of the header: number of lines at byte 1, where the ring expects it, payload length at 2,
/// address at 4, port at 8.
const HEADER_BYTES: usize = 16;

/// Buffer for a datagram as a ring message.
#[derive(Debug)]
pub struct Datagram {
    lines: [Line; DATAGRAM_LINES_MAX],
}

impl Datagram {
    /// Creates an empty buffer, which can be filled repeatedly.
    #[must_use]
    pub const fn new() -> Self {
        Self { lines: [Line::ZERO; DATAGRAM_LINES_MAX] }
    }

    /// Writes `payload` with destination `to` and returns the message.
    ///
    /// # Panics
    /// If the payload is longer than [`DATAGRAM_BYTES_MAX`].
    pub fn fill(&mut self, to: SocketAddrV4, payload: &[u8]) -> &[Line] {
        assert!(payload.len() <= DATAGRAM_BYTES_MAX, "datagram of {} bytes", payload.len());
        let count = (HEADER_BYTES + payload.len()).div_ceil(LINE_BYTES);
        let bytes = Line::bytes_mut(&mut self.lines);
        bytes[1] = u8::try_from(count).expect("at most DATAGRAM_LINES_MAX");
        let length = u16::try_from(payload.len()).expect("at most DATAGRAM_BYTES_MAX");
        bytes[2..4].copy_from_slice(&length.to_le_bytes());
        bytes[4..8].copy_from_slice(&to.ip().octets());
        bytes[8..10].copy_from_slice(&to.port().to_le_bytes());
        bytes[HEADER_BYTES..HEADER_BYTES + payload.len()].copy_from_slice(payload);
        &self.lines[..count]
    }

    /// The destination and the payload of a message written by [`Datagram::fill`].
    #[must_use]
    pub fn read(message: &[Line]) -> Option<(SocketAddrV4, &[u8])> {
        let bytes = Line::bytes(message);
        let (header, payload) = bytes.split_first_chunk::<HEADER_BYTES>()?;
        let length = usize::from(u16::from_le_bytes([header[2], header[3]]));
        let address = Ipv4Addr::new(header[4], header[5], header[6], header[7]);
        let port = u16::from_le_bytes([header[8], header[9]]);
        Some((SocketAddrV4::new(address, port), payload.get(..length)?))
    }
}

impl Default for Datagram {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_datagram_of_any_length_is_read_back() {
        let to = SocketAddrV4::new(Ipv4Addr::new(239, 1, 2, 3), 9100);
        let payload: Vec<u8> = (0..DATAGRAM_BYTES_MAX).map(|i| i.to_le_bytes()[0]).collect();
        let mut datagram = Datagram::new();
        for length in [0, 1, 47, 48, 49, 112, 1400, DATAGRAM_BYTES_MAX] {
            let message = datagram.fill(to, &payload[..length]);
            assert_eq!(usize::from(message[0].0[1]), message.len());
            assert_eq!(Datagram::read(message), Some((to, &payload[..length])));
        }
    }
}

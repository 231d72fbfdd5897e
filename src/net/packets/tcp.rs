//! TCP: the part of a segment's header that is needed to find its connection, to challenge the
//! peer, and to notice losses.
//!
//! Checksums and the state of connections are left to smoltcp.

use std::net::SocketAddrV4;

use super::ipv4::{Ipv4Header, PROTOCOL_TCP, checksum, sum};

/// The fields of a segment's header that the stack reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment {
    /// Port of the sender, never 0.
    pub source_port: u16,
    /// Port of the receiver, never 0.
    pub destination_port: u16,
    sequence: u32,
    flags: u8,
}

const FIN: u8 = 0x01;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const ACK: u8 = 0x10;

impl Segment {
    const HEADER_LEN: usize = 20;

    /// Reads a segment's header; `None` if it is malformed.
    #[must_use]
    pub fn parse(packet: &[u8]) -> Option<Self> {
        let header = packet.first_chunk::<{ Self::HEADER_LEN }>()?;
        let data_offset = usize::from(header[12] >> 4) * 4;
        let segment = Self {
            source_port: u16::from_be_bytes([header[0], header[1]]),
            destination_port: u16::from_be_bytes([header[2], header[3]]),
            sequence: u32::from_be_bytes([header[4], header[5], header[6], header[7]]),
            flags: header[13],
        };
        let sound = (Self::HEADER_LEN..=packet.len()).contains(&data_offset)
            && segment.source_port != 0
            && segment.destination_port != 0;
        sound.then_some(segment)
    }

    /// Whether the segment requests a connection.
    #[must_use]
    pub fn opens(self) -> bool {
        self.flags & (SYN | ACK | RST) == SYN
    }

    /// Whether the segment resets a connection.
    #[must_use]
    pub fn resets(self) -> bool {
        self.flags & RST != 0
    }
}

/// Whether sequence number `one` comes before `other`.
#[inline]
pub(crate) const fn is_before(one: u32, other: u32) -> bool {
    one.wrapping_sub(other).cast_signed() < 0
}

const OPTION_END: u8 = 0;
const OPTION_PADDING: u8 = 1;
const OPTION_MSS: u8 = 2;
const OPTION_WINDOW_SCALE: u8 = 3;
const OPTION_SACK: u8 = 5;

/// The bytes between a segment's fixed header and its payload.
#[inline]
fn options(segment: &[u8]) -> Option<&[u8]> {
    segment.get(Segment::HEADER_LEN..usize::from(segment.get(12)? >> 4) * 4)
}

/// The value of the option of this kind.
fn option(mut options: &[u8], kind: u8) -> Option<&[u8]> {
    loop {
        options = match *options {
            [] | [_] | [OPTION_END, ..] => return None,
            [OPTION_PADDING, ..] => &options[1..],
            [found, length, ..] if found == kind => return options.get(2..length.into()),
            [_, length, ..] => options.get(usize::from(length.max(2))..)?,
        };
    }
}

/// The options of a peer's SYN that limit the segments sent to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SynOptions {
    /// The most bytes in a segment to the peer.
    pub(crate) mss: u16,
    /// The peer's windows are in units of two to this power (RFC 7323 2).
    pub(crate) window_shift: u8,
}

impl SynOptions {
    /// Reads the packet with a SYN, for a sender whose packets have at most `mtu` bytes.
    pub(crate) fn of(packet: &[u8], mtu: usize) -> Self {
        const MSS_DEFAULT: u16 = 536;
        const SHIFT_MAX: u8 = 14;
        let options = Ipv4Header::parse(packet).and_then(|(_, segment)| options(segment));
        let value = |kind| option(options?, kind);
        let mss = value(OPTION_MSS).and_then(<[u8]>::first_chunk).copied().map(u16::from_be_bytes);
        let ours = u16::try_from(mtu.saturating_sub(KEEP_ALIVE_LEN)).unwrap_or(u16::MAX);
        let shift = value(OPTION_WINDOW_SCALE).and_then(<[u8]>::first);
        Self {
            mss: mss.filter(|&mss| mss > 0).unwrap_or(MSS_DEFAULT).min(ours.max(1)),
            window_shift: shift.map_or(0, |&shift| shift.min(SHIFT_MAX)),
        }
    }
}

/// The fields of a segment that tell which bytes its sender has received.
#[derive(Debug)]
pub(crate) struct Acknowledgment<'a> {
    pub(crate) sequence: u32,
    /// Sequence number of the first byte that is missing.
    pub(crate) number: u32,
    pub(crate) window: u16,
    /// Whether the segment carries nothing else.
    pub(crate) is_bare: bool,
    options: &'a [u8],
}

/// The sequence numbers of a first byte and after a last one.
type Block = (u32, u32);

impl<'a> Acknowledgment<'a> {
    /// Reads a segment; `None` if it is malformed or acknowledges nothing.
    #[inline]
    pub(crate) fn parse(segment: &'a [u8]) -> Option<Self> {
        let header = segment.first_chunk::<{ Segment::HEADER_LEN }>()?;
        let options = options(segment).filter(|_| header[13] & ACK != 0)?;
        Some(Self {
            sequence: u32::from_be_bytes([header[4], header[5], header[6], header[7]]),
            number: u32::from_be_bytes([header[8], header[9], header[10], header[11]]),
            window: u16::from_be_bytes([header[14], header[15]]),
            is_bare: header[13] & (SYN | FIN) == 0 && header.len() + options.len() == segment.len(),
            options,
        })
    }

    pub(crate) const fn has_options(&self) -> bool {
        !self.options.is_empty()
    }

    /// The SACK blocks: acknowledged bytes that arrived twice (RFC 2883), and the span of all that
    /// arrived after a gap (RFC 2018).
    pub(crate) fn selective(&self) -> (Option<Block>, Option<Block>) {
        let (edges, _) = option(self.options, OPTION_SACK).unwrap_or_default().as_chunks();
        let mut twice = None;
        let mut held = None;
        for block in edges.as_chunks().0 {
            let [start, end] = block.map(u32::from_be_bytes);
            if is_before(start, self.number) {
                twice = Some((start, end));
            } else if is_before(self.number, start) && is_before(start, end) {
                let (first, last) = held.unwrap_or((start, end));
                let first = if is_before(start, first) { start } else { first };
                held = Some((first, if is_before(last, end) { end } else { last }));
            }
        }
        (twice, held)
    }
}

/// Sequence numbers of a connection in both directions, taken from the segments that we send.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Sequence number of the first byte that was not sent yet.
    next: u32,
    /// Sequence number of the next byte expected from the peer.
    expected: u32,
    /// Number of segments that were retransmitted.
    repeats: u32,
}

impl Progress {
    /// Updates the numbers from a segment that we send, which must be complete. Retransmissions do
    /// not decrease them.
    pub fn record_sent(&mut self, segment: &[u8]) {
        let Some(header) = segment.first_chunk::<{ Segment::HEADER_LEN }>() else { return };
        let flags = header[13];
        if flags & RST != 0 {
            return;
        }
        let number = |at: usize| {
            u32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
        };
        let payload = segment.len().saturating_sub(usize::from(header[12] >> 4) * 4);
        let marks = u32::from(flags & SYN != 0) + u32::from(flags & FIN != 0);
        let length = u32::try_from(payload).unwrap_or(0) + marks;
        let first = number(4);
        let next = first.wrapping_add(length);
        let behind = |number: u32| is_before(number, self.next);
        let repeats =
            if flags & SYN != 0 { next == self.next } else { length > 0 && behind(first) };
        if flags & SYN != 0 || !behind(next) {
            self.next = next;
        }
        self.repeats = self.repeats.wrapping_add(u32::from(repeats));
        self.expected = number(8);
    }

    pub(crate) const fn next(&self) -> u32 {
        self.next
    }

    pub(crate) const fn expected(&self) -> u32 {
        self.expected
    }

    /// Whether anything was sent for the first time since `before`.
    #[must_use]
    pub fn has_advanced(&self, before: &Self) -> bool {
        self.next != before.next
    }

    /// Number of segments retransmitted since `before`.
    #[must_use]
    pub fn repeats_since(&self, before: &Self) -> u32 {
        self.repeats.wrapping_sub(before.repeats)
    }

    /// How far a segment's sequence number is beyond the expected one.
    #[must_use]
    pub fn ahead(&self, segment: Segment) -> u32 {
        segment.sequence.wrapping_sub(self.expected)
    }

    /// Builds a keep-alive packet (RFC 9293 3.8.4) as if the peer had sent it: without new data,
    /// but to be acknowledged. The peer is the sender of `segment`, which arrived in a packet with
    /// header `ip`.
    #[must_use]
    pub fn keep_alive(&self, ip: &Ipv4Header, segment: Segment) -> [u8; KEEP_ALIVE_LEN] {
        let from = SocketAddrV4::new(ip.source, segment.source_port);
        let to = SocketAddrV4::new(ip.destination, segment.destination_port);
        bare_ack(from, to, self.expected.wrapping_sub(1), self.next, 0)
    }
}

/// Whether the segment in an IPv4 `packet` has the checksum of its contents.
pub(crate) fn has_right_checksum(packet: &[u8]) -> bool {
    Ipv4Header::parse(packet)
        .is_some_and(|(ip, segment)| checksum(sum(ip.pseudo_sum(), segment)) == 0)
}

/// Builds a packet with an ACK and no data.
pub(crate) fn bare_ack(
    from: SocketAddrV4,
    to: SocketAddrV4,
    sequence: u32,
    acknowledged: u32,
    window: u16,
) -> [u8; KEEP_ALIVE_LEN] {
    let ip = Ipv4Header {
        source: *from.ip(),
        destination: *to.ip(),
        protocol: PROTOCOL_TCP,
        ttl: 64,
        payload_len: 20,
    };
    let mut bytes = [0; KEEP_ALIVE_LEN];
    let (header, tcp) = bytes.split_at_mut(Ipv4Header::LEN);
    header.copy_from_slice(&ip.emit());
    tcp[0..2].copy_from_slice(&from.port().to_be_bytes());
    tcp[2..4].copy_from_slice(&to.port().to_be_bytes());
    tcp[4..8].copy_from_slice(&sequence.to_be_bytes());
    tcp[8..12].copy_from_slice(&acknowledged.to_be_bytes());
    tcp[12] = 5 << 4;
    tcp[13] = ACK;
    tcp[14..16].copy_from_slice(&window.to_be_bytes());
    let check = checksum(sum(ip.pseudo_sum(), tcp));
    tcp[16..18].copy_from_slice(&check.to_be_bytes());
    bytes
}

const KEEP_ALIVE_LEN: usize = Ipv4Header::LEN + Segment::HEADER_LEN;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_syn_requests_a_connection() {
        let mut bytes = [0; 20];
        bytes[..4].copy_from_slice(&[0xc0, 0x00, 0x1f, 0x90]);
        bytes[12] = 5 << 4;
        for (flags, opens) in [(SYN, true), (SYN | ACK, false), (SYN | RST, false), (ACK, false)] {
            bytes[13] = flags;
            let segment = Segment::parse(&bytes).unwrap();
            assert_eq!((segment.source_port, segment.destination_port), (49_152, 8080));
            assert_eq!(segment.opens(), opens, "flags {flags:#x}");
        }
    }

    #[test]
    fn progress_tracks_sequence_numbers_and_counts_retransmissions() {
        let segment = |flags: u8, next: u32, expected: u32, payload: &[u8]| {
            let mut bytes = vec![0; 20];
            bytes[4..8].copy_from_slice(&next.to_be_bytes());
            bytes[8..12].copy_from_slice(&expected.to_be_bytes());
            bytes[12] = 5 << 4;
            bytes[13] = flags;
            bytes.extend_from_slice(payload);
            bytes
        };
        let mut progress = Progress { next: 7, expected: 7, repeats: 0 };
        let steps = [
            (segment(SYN | ACK, u32::MAX - 1, 100, b""), u32::MAX, 100, 0),
            (segment(SYN | ACK, u32::MAX - 1, 100, b""), u32::MAX, 100, 1),
            (segment(ACK, u32::MAX, 104, b"four"), 3, 104, 1),
            (segment(ACK, u32::MAX, 105, b"fo"), 3, 105, 2),
            (segment(ACK, 3, 105, b""), 3, 105, 2),
            (segment(RST | ACK, 99, 99, b""), 3, 105, 2),
            (segment(ACK, 1, 105, b"old and new"), 12, 105, 3),
            (segment(FIN | ACK, 12, 105, b"!"), 14, 105, 3),
        ];
        for (segment, next, expected, repeats) in steps {
            let before = progress;
            progress.record_sent(&segment);
            assert_eq!(progress, Progress { next, expected, repeats });
            let mut bytes = [5 << 4; 20];
            bytes[4..8].copy_from_slice(&(expected + 9).to_be_bytes());
            assert_eq!(progress.ahead(Segment::parse(&bytes).unwrap()), 9);
            assert_eq!(progress.has_advanced(&before), next != before.next);
            assert_eq!(progress.repeats_since(&before), repeats - before.repeats);
        }
    }

    #[test]
    fn an_option_is_found_after_others_and_not_after_a_malformed_one() {
        let scale = |options| option(options, OPTION_WINDOW_SCALE);
        assert_eq!(scale(&[2, 4, 5, 180, 1, 3, 3, 7]), Some(&[7][..]));
        for options in [&[0, 3, 3, 7][..], &[3, 3], &[3, 1, 7], &[2, 9, 3, 3, 7], &[2, 0], &[3]] {
            assert_eq!(scale(options), None, "{options:?}");
        }
    }

    #[test]
    fn sack_blocks_are_read_across_the_wrap_of_sequence_numbers() {
        let number = u32::MAX - 10;
        let edges = [number - 9, number, 20, 30, number + 5, 4, 90, 80].map(u32::to_be_bytes);
        let options = &[&[1, 1, OPTION_SACK, 34], edges.as_flattened()].concat();
        let ack = Acknowledgment { sequence: 0, number, window: 1, is_bare: true, options };
        assert_eq!(ack.selective(), (Some((number - 9, number)), Some((number + 5, 30))));
    }

    #[test]
    fn segments_with_a_malformed_header_are_refused() {
        let mut bytes = [1; 20];
        bytes[12] = 5 << 4;
        assert!(Segment::parse(&bytes).is_some());
        bytes[12] = 6 << 4;
        assert!(Segment::parse(&bytes).is_none());
        bytes[12] = 5 << 4;
        bytes[..2].fill(0);
        assert!(Segment::parse(&bytes).is_none());
    }
}

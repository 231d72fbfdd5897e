//! The header of a segment: the log's kind and segment size, and the number of the segment.
//!
//! It is equal on all nodes, so it has no time and no name. This module does not access files.

use std::fmt;

use rialto_protocol::types::{Line, SEGMENT_HEADER_BYTES};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The smallest segment size.
pub const SEGMENT_BYTES_MIN: u64 = 1 << 20;
/// The largest segment size.
pub const SEGMENT_BYTES_MAX: u64 = 4 << 30;

/// The kind of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub enum LogKind {
    /// The command log: sequenced commands, from which everything else is derived.
    Commands = 1,
    /// The event log: the results of the commands.
    Events = 2,
}

impl LogKind {
    /// Commands, then events.
    pub const BOTH: [Self; 2] = [Self::Commands, Self::Events];
}

impl fmt::Display for LogKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Commands => "commands",
            Self::Events => "events",
        })
    }
}

/// The first 64 bytes of each segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub(crate) struct SegmentHeader {
    magic: [u8; 8],
    /// Version of the log's whole format.
    pub(crate) version: u16,
    kind: u16,
    reserved: [u8; 4],
    /// The size of the log's segments.
    pub(crate) segment_bytes: u64,
    /// The number of this segment, from 0.
    pub(crate) number: u64,
    padding: [u8; 28],
    /// CRC-32C of the first 60 bytes.
    crc: u32,
}

const _: () = assert!(size_of::<SegmentHeader>() as u64 == SEGMENT_HEADER_BYTES);

const MAGIC: [u8; 8] = *b"RIALTOSG";

impl SegmentHeader {
    /// The format version that this program writes and reads.
    pub(crate) const VERSION: u16 = 1;

    /// Makes the header of segment `number`.
    pub(crate) fn new(kind: LogKind, segment_bytes: u64, number: u64) -> Self {
        let mut header = Self {
            magic: MAGIC,
            version: Self::VERSION,
            kind: kind as u16,
            reserved: [0; 4],
            segment_bytes,
            number,
            padding: [0; 28],
            crc: 0,
        };
        header.crc = header.crc();
        header
    }

    /// Parses a segment's first line. Returns the header and the log's kind if it is valid. The
    /// caller must compare the version.
    pub(crate) fn parse(line: &Line) -> Option<(Self, LogKind)> {
        let header = Self::read_from_bytes(&line.0).expect("a line is as long as a header");
        let kind = LogKind::BOTH.into_iter().find(|&kind| kind as u16 == header.kind)?;
        let sound = header.magic == MAGIC
            && header.crc == header.crc()
            && is_segment_size(header.segment_bytes);
        sound.then_some((header, kind))
    }

    /// The header as a line.
    pub(crate) fn line(&self) -> Line {
        Line::read_from_bytes(self.as_bytes()).expect("a header is as long as a line")
    }

    fn crc(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..size_of::<Self>() - size_of::<u32>()])
    }
}

/// Whether `bytes` is a possible segment size.
pub(crate) fn is_segment_size(bytes: u64) -> bool {
    bytes.is_power_of_two() && (SEGMENT_BYTES_MIN..=SEGMENT_BYTES_MAX).contains(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_header_can_be_read_back() {
        let header = SegmentHeader::new(LogKind::Events, SEGMENT_BYTES_MIN, 7);
        assert_eq!(SegmentHeader::parse(&header.line()), Some((header, LogKind::Events)));
    }

    #[test]
    fn every_flipped_bit_of_a_segment_header_is_detected() {
        let line = SegmentHeader::new(LogKind::Commands, SEGMENT_BYTES_MIN, 0).line();
        for bit in 0..line.0.len() * 8 {
            let mut damaged = line;
            damaged.0[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(SegmentHeader::parse(&damaged), None, "bit {bit}");
        }
        assert_eq!(SegmentHeader::parse(&Line::ZERO), None);
    }
}

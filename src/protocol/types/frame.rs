//! Frames: the units in which records are written to a log. Their layout, the position of each
//! frame, and the hash chain that connects them.
//!
//! All of it is computed from the log's earlier frames, so every node that appends the same records
//! writes the same bytes at the same positions. `docs/reference/formats/log.md` shows the layout.
//!
//! A frame starts in the next segment when fewer than [`FRAME_BYTES_MAX`] bytes are left in the
//! current one, however small the frame turns out to be. So the position of a record is known
//! before its frame is complete, which the engine needs to stamp distances between positions. The
//! cost is at most 64 KiB of each segment: 0.1 % of the smallest allowed segment.

use std::fmt;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

use super::{LINE_BYTES, Line, Nanos};

/// A byte position in a log: its segments are counted one after another, headers included.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Serialize,
    Deserialize,
)]
#[repr(transparent)]
pub struct Position(pub u64);

impl Position {
    /// Where the first frame of every log starts: after the first segment's header.
    pub const FIRST: Self = Self(SEGMENT_HEADER_BYTES);

    /// This position moved by `bytes`.
    #[must_use]
    pub const fn plus(self, bytes: u64) -> Self {
        Self(self.0 + bytes)
    }

    /// Whether a frame or a record can begin or end at this stored position.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_possible(self) -> bool {
        self.0 < STORED_NUMBER_LIMIT && self.0.is_multiple_of(LINE_BYTES as u64)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Bytes of the header of each segment.
pub const SEGMENT_HEADER_BYTES: u64 = 64;
/// Bytes of a frame's header.
pub const FRAME_HEADER_BYTES: usize = 64;
/// The largest payload of a frame. An event frame ends before the record that would exceed it.
pub const FRAME_PAYLOAD_BYTES_MAX: usize = 64 * 1024;
/// Lines of the largest payload.
#[doc(hidden)]
pub const FRAME_PAYLOAD_LINES_MAX: usize = FRAME_PAYLOAD_BYTES_MAX / LINE_BYTES;
/// The largest frame, header included.
pub const FRAME_BYTES_MAX: u64 = (FRAME_HEADER_BYTES + FRAME_PAYLOAD_BYTES_MAX) as u64;
/// The most commands in a frame of the command log.
pub const FRAME_COMMANDS_MAX: usize = 64;

/// No position, sequence, index or count of a log reaches this. A checksum does not prove that a
/// stored number is in range, so parsers refuse higher ones, and later arithmetic cannot overflow.
#[doc(hidden)]
pub const STORED_NUMBER_LIMIT: u64 = 1 << 62;
/// As [`STORED_NUMBER_LIMIT`], for terms.
#[doc(hidden)]
pub const STORED_TERM_LIMIT: u32 = 1 << 31;
/// As [`STORED_NUMBER_LIMIT`], for log times. The clocks of Linux end there, in the year 2262.
#[doc(hidden)]
pub const STORED_TIME_LIMIT: Nanos = Nanos(1 << 63);

const MAGIC: u16 = 0x4C52; // "RL"
const VERSION: u8 = 1;

/// The meaning of a frame for consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum FrameKind {
    /// Contains records.
    Normal = 1,
    /// A change of the cluster's membership.
    ConfChange = 2,
    /// An empty entry at the start of a term.
    Noop = 3,
}

/// The 64 bytes before each frame's records. In a cluster it is also the header of the Raft entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(64))]
pub struct FrameHeader {
    /// 0x4C52; zero where nothing was written yet, which is the end of the log.
    pub magic: u16,
    /// Version of this layout, 1.
    pub version: u8,
    /// A [`FrameKind`].
    pub kind: u8,
    /// Number of records in the payload.
    pub count: u16,
    /// Zero.
    pub reserved: u16,
    /// Raft index: 1 for the first frame of the command log, one more for each further frame. An
    /// event frame copies the index of the command frame that caused it.
    pub index: u64,
    /// Raft term. An event frame copies it.
    pub term: u32,
    /// Bytes of the records that follow this header.
    pub payload_bytes: u32,
    /// The position of this header in its log.
    pub start: Position,
    /// Sequence of the first record.
    pub first_sequence: u64,
    /// Log time of every record here. An event frame copies it.
    pub time: Nanos,
    /// [`chain_hash`] of the previous frame, zero in the first.
    pub previous_hash: u64,
    /// CRC-32C of the payload.
    pub payload_crc: u32,
    /// CRC-32C of this header's first 60 bytes.
    pub header_crc: u32,
}

const _: () = assert!(size_of::<FrameHeader>() == FRAME_HEADER_BYTES);

/// Why bytes are not a valid frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The magic, version, kind or a number has a value that this version never writes.
    #[error("not a frame header")]
    Header,
    /// The header's own checksum does not match.
    #[error("header checksum mismatch")]
    HeaderChecksum,
    /// The payload's checksum does not match.
    #[error("payload checksum mismatch")]
    PayloadChecksum,
    /// The frame is valid, but does not follow the previous frame of the log.
    #[error("frame does not continue the log")]
    Chain,
}

impl FrameHeader {
    /// Bytes of header and payload together.
    #[must_use]
    pub const fn frame_bytes(&self) -> u64 {
        FRAME_HEADER_BYTES as u64 + self.payload_bytes as u64
    }

    /// Whether all bytes are zero: nothing was written here, the log ends.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        self.as_bytes().iter().all(|&byte| byte == 0)
    }

    /// Checks the header alone: its fields and its checksum.
    ///
    /// # Errors
    /// [`FrameError::Header`] or [`FrameError::HeaderChecksum`].
    pub fn check(&self) -> Result<(), FrameError> {
        let payload_bytes = self.payload_bytes as usize;
        let sound = self.magic == MAGIC
            && self.version == VERSION
            && (FrameKind::Normal as u8..=FrameKind::Noop as u8).contains(&self.kind)
            && payload_bytes <= FRAME_PAYLOAD_BYTES_MAX
            && payload_bytes.is_multiple_of(LINE_BYTES)
            && usize::from(self.count) <= payload_bytes / LINE_BYTES
            && self.start.is_possible()
            && self.index < STORED_NUMBER_LIMIT
            && (1..STORED_NUMBER_LIMIT).contains(&self.first_sequence)
            && self.term < STORED_TERM_LIMIT
            && self.time < STORED_TIME_LIMIT;
        if !sound {
            return Err(FrameError::Header);
        }
        if self.header_crc != self.crc() {
            return Err(FrameError::HeaderChecksum);
        }
        Ok(())
    }

    /// Checks the payload that follows a header that passed [`FrameHeader::check`].
    ///
    /// # Errors
    /// [`FrameError::PayloadChecksum`].
    pub fn check_payload(&self, payload: &[Line]) -> Result<(), FrameError> {
        let bytes = Line::bytes(payload);
        if bytes.len() != self.payload_bytes as usize || crc32c::crc32c(bytes) != self.payload_crc {
            return Err(FrameError::PayloadChecksum);
        }
        Ok(())
    }

    fn crc(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..FRAME_HEADER_BYTES - size_of::<u32>()])
    }
}

/// The hash of a frame, which the next frame's header carries: XXH3-64 of the payload, seeded with
/// XXH3-64 of the header. It detects accidents and divergence between nodes; it is not a
/// cryptographic proof.
#[must_use]
pub fn chain_hash(header: &FrameHeader, payload: &[Line]) -> u64 {
    XxHash3_64::oneshot_with_seed(XxHash3_64::oneshot(header.as_bytes()), Line::bytes(payload))
}

/// The end of a log, with everything that the next frame's header depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrameChain {
    /// Bytes in each segment of this log, a format constant.
    pub segment_bytes: u64,
    /// The position after the last frame.
    pub end: Position,
    /// The sequence of the next record.
    pub next_sequence: u64,
    /// [`chain_hash`] of the last frame.
    pub hash: u64,
    /// Raft index of the last frame, 0 before the first.
    pub index: u64,
    /// Raft term of the last frame.
    pub term: u32,
    /// Log time of the last frame.
    pub time: Nanos,
}

impl FrameChain {
    /// An empty log with segments of `segment_bytes`.
    #[must_use]
    pub const fn empty(segment_bytes: u64) -> Self {
        Self {
            segment_bytes,
            end: Position::FIRST,
            next_sequence: 1,
            hash: 0,
            index: 0,
            term: 0,
            time: Nanos::ZERO,
        }
    }

    /// Whether a log can end like this. Ask it of every chain that is read from a file.
    #[doc(hidden)]
    #[must_use]
    pub fn is_possible(&self) -> bool {
        self.segment_bytes.is_power_of_two()
            && (FRAME_BYTES_MAX..STORED_NUMBER_LIMIT).contains(&self.segment_bytes)
            && self.end.is_possible()
            && self.index < STORED_NUMBER_LIMIT
            && (1..STORED_NUMBER_LIMIT).contains(&self.next_sequence)
            && self.term < STORED_TERM_LIMIT
            && self.time < STORED_TIME_LIMIT
    }

    /// Where the next frame starts: directly after the last, or in the next segment if the current
    /// one has no room for the longest frame.
    #[must_use]
    pub const fn next_start(&self) -> Position {
        let used = self.end.0 % self.segment_bytes;
        if self.segment_bytes - used < FRAME_BYTES_MAX || used == 0 {
            let segment = self.end.0.div_ceil(self.segment_bytes);
            return Position(segment * self.segment_bytes + SEGMENT_HEADER_BYTES);
        }
        self.end
    }

    /// Creates the header of the next frame over `payload` and moves the end after that frame.
    ///
    /// # Panics
    /// If the payload is longer than [`FRAME_PAYLOAD_BYTES_MAX`], which callers must prevent.
    pub fn seal(
        &mut self,
        kind: FrameKind,
        cause: Cause,
        count: u16,
        payload: &[Line],
    ) -> FrameHeader {
        let bytes = Line::bytes(payload);
        assert!(bytes.len() <= FRAME_PAYLOAD_BYTES_MAX, "frame payload of {} bytes", bytes.len());
        let mut header = FrameHeader {
            magic: MAGIC,
            version: VERSION,
            kind: kind as u8,
            count,
            reserved: 0,
            index: cause.index,
            term: cause.term,
            payload_bytes: u32::try_from(bytes.len()).expect("bounded above"),
            start: self.next_start(),
            first_sequence: self.next_sequence,
            time: cause.time,
            previous_hash: self.hash,
            payload_crc: crc32c::crc32c(bytes),
            header_crc: 0,
        };
        header.header_crc = header.crc();
        self.advance(&header, payload);
        header
    }

    /// Moves the end after a frame that was read from a log.
    ///
    /// # Errors
    /// [`FrameError::Chain`] if the frame does not follow the last one.
    pub fn follow(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), FrameError> {
        if !self.precedes(header) {
            return Err(FrameError::Chain);
        }
        self.advance(header, payload);
        Ok(())
    }

    /// Whether a frame may follow the last one.
    #[doc(hidden)]
    #[must_use]
    pub fn precedes(&self, header: &FrameHeader) -> bool {
        header.start == self.next_start()
            && header.first_sequence == self.next_sequence
            && header.previous_hash == self.hash
            && header.index >= self.index
            && header.term >= self.term
            && header.time >= self.time
    }

    fn advance(&mut self, header: &FrameHeader, payload: &[Line]) {
        self.end = header.start.plus(header.frame_bytes());
        self.next_sequence = header.first_sequence + u64::from(header.count);
        self.hash = chain_hash(header, payload);
        self.index = header.index;
        self.term = header.term;
        self.time = header.time;
    }
}

/// The index, term and time that a frame copies: a command frame from consensus, an event frame
/// from the command frame that caused it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cause {
    /// Raft index.
    pub index: u64,
    /// Raft term.
    pub term: u32,
    /// Log time.
    pub time: Nanos,
}

/// Takes frames in order and writes them to a log or keeps them in memory.
pub trait FrameSink {
    /// Why the sink did not take a frame.
    type Error;

    /// Takes the next frame.
    ///
    /// # Errors
    /// The sink's own error, for example a full disk.
    fn frame(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), Self::Error>;

    /// Takes the next frame from the writer that sealed it; `chain` is the writer's chain after the
    /// frame. A log whose chain is the same need not hash the frame again.
    ///
    /// # Errors
    /// As [`FrameSink::frame`].
    fn sealed(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        chain: &FrameChain,
    ) -> Result<(), Self::Error> {
        let _ = chain;
        self.frame(header, payload)
    }

    /// The memory for the records of the frame that will start at `start`, with room for the
    /// longest frame. `None` if the sink has none; then it gets the frame by [`FrameSink::sealed`].
    /// Called for each record, with the same result until the frame is sealed.
    fn room(&mut self, start: Position) -> Option<&mut [Line]> {
        let _ = start;
        None
    }

    /// As [`FrameSink::sealed`], for a frame whose records are in [`FrameSink::room`].
    ///
    /// # Errors
    /// As [`FrameSink::frame`].
    fn sealed_in_room(
        &mut self,
        header: &FrameHeader,
        chain: &FrameChain,
    ) -> Result<(), Self::Error> {
        unreachable!("a sink without room gets whole frames: {header:?}, {chain:?}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEGMENT: u64 = 1 << 20;

    fn cause(index: u64) -> Cause {
        Cause { index, term: 1, time: Nanos(index) }
    }

    #[test]
    fn a_sealed_frame_passes_its_own_checks_and_continues_the_chain() {
        let mut writer = FrameChain::empty(SEGMENT);
        let mut reader = FrameChain::empty(SEGMENT);
        for index in 1..=3 {
            let payload = [Line([u8::try_from(index).unwrap(); 64]); 2];
            let header = writer.seal(FrameKind::Normal, cause(index), 2, &payload);
            assert_eq!(header.check(), Ok(()));
            assert_eq!(header.check_payload(&payload), Ok(()));
            assert_eq!(reader.follow(&header, &payload), Ok(()));
            assert_eq!(reader, writer);
        }
    }

    #[test]
    fn any_flipped_bit_of_a_header_is_detected() {
        let header = FrameChain::empty(SEGMENT).seal(FrameKind::Normal, cause(1), 1, &[Line::ZERO]);
        for bit in 0..FRAME_HEADER_BYTES * 8 {
            let mut damaged = header;
            damaged.as_mut_bytes()[bit / 8] ^= 1 << (bit % 8);
            assert!(damaged.check().is_err(), "bit {bit}");
        }
    }

    #[test]
    fn a_number_out_of_range_is_refused_although_the_checksum_is_valid() {
        let sound = FrameChain::empty(SEGMENT).seal(FrameKind::Normal, cause(1), 1, &[Line::ZERO]);
        for mut forged in [
            FrameHeader { start: Position(u64::MAX - 63), ..sound },
            FrameHeader { start: Position(65), ..sound },
            FrameHeader { index: u64::MAX, ..sound },
            FrameHeader { first_sequence: u64::MAX, ..sound },
            FrameHeader { first_sequence: 0, ..sound },
            FrameHeader { term: u32::MAX, ..sound },
            FrameHeader { time: Nanos::MAX, ..sound },
        ] {
            forged.header_crc = forged.crc();
            assert_eq!(forged.check(), Err(FrameError::Header), "{forged:?}");
        }
    }

    #[test]
    fn a_frame_starts_in_the_next_segment_when_the_longest_would_not_fit() {
        let mut chain = FrameChain::empty(SEGMENT);
        chain.end = Position(SEGMENT - FRAME_BYTES_MAX);
        assert_eq!(chain.next_start(), chain.end);
        chain.end = chain.end.plus(64);
        assert_eq!(chain.next_start(), Position(SEGMENT + SEGMENT_HEADER_BYTES));
        chain.end = Position(SEGMENT);
        assert_eq!(chain.next_start(), Position(SEGMENT + SEGMENT_HEADER_BYTES));
    }

    #[test]
    fn a_frame_of_a_diverged_log_does_not_continue_the_chain() {
        let mut chain = FrameChain::empty(SEGMENT);
        let mut rival = chain;
        chain.seal(FrameKind::Normal, cause(1), 1, &[Line::ZERO]);
        rival.seal(FrameKind::Normal, cause(1), 1, &[Line([7; 64])]);
        let next = rival.seal(FrameKind::Normal, cause(2), 1, &[Line::ZERO]);
        assert_eq!(chain.follow(&next, &[Line::ZERO]), Err(FrameError::Chain));
    }
}

//! Checks the bytes of a log that are read as a stream: from a disk, a backup or another host.

use std::io::{self, ErrorKind, Read};
use std::path::PathBuf;

use rialto_protocol::types::{FrameChain, FrameError, FrameHeader, LINE_BYTES, Line, Position};
use zerocopy::transmute;

use crate::log::segment::SegmentHeader;
use crate::{Damage, Frame, LogKind, StoreError};

/// The progress of a check: the position up to which the frames were sound.
#[derive(Clone, Debug)]
pub struct FrameCheck {
    kind: LogKind,
    /// Before the first frame, only its end is known, and its index is 0.
    chain: FrameChain,
    lines: Vec<Line>,
}

impl FrameCheck {
    /// Begins at the first byte of a segment, or at the end of a frame.
    #[must_use]
    pub const fn at(kind: LogKind, segment_bytes: u64, end: Position) -> Self {
        Self::after(kind, FrameChain { end, ..FrameChain::empty(segment_bytes) })
    }

    /// Begins with the frame that must follow `chain`.
    pub(crate) const fn after(kind: LogKind, chain: FrameChain) -> Self {
        Self { kind, chain, lines: Vec::new() }
    }

    /// The chain after the last sound frame.
    pub(crate) const fn chain(&self) -> FrameChain {
        self.chain
    }

    /// The position of the next byte to read.
    #[must_use]
    pub const fn end(&self) -> Position {
        self.chain.end
    }

    /// The position of the next frame.
    #[must_use]
    pub const fn next_start(&self) -> Position {
        self.chain.next_start()
    }

    /// Checks the frames that start before `end`. `bytes` begin at [`FrameCheck::end`].
    ///
    /// # Errors
    /// That of `bytes`, or [`ErrorKind::InvalidData`] with the [`Damage`]. The check then stays
    /// before that frame.
    pub fn until(&mut self, end: Position, mut bytes: impl Read) -> io::Result<()> {
        while self.next_start() < end {
            self.step(&mut bytes)?;
        }
        Ok(())
    }

    /// Checks one frame. Returns its header, and all that was read.
    pub(crate) fn step(&mut self, bytes: &mut impl Read) -> io::Result<(FrameHeader, &[Line])> {
        let damaged = |damage: Damage| io::Error::new(ErrorKind::InvalidData, damage);
        let (start, FrameChain { segment_bytes, end, index, .. }) = (self.next_start(), self.chain);
        // The unused end of a segment, and the header of the next.
        let before = usize::try_from(start.0 - end.0).map_err(io::Error::other)? / LINE_BYTES;
        self.lines.resize(before + 1, Line::ZERO);
        bytes.read_exact(Line::bytes_mut(&mut self.lines))?;
        let expected = || SegmentHeader::new(self.kind, segment_bytes, start.0 / segment_bytes);
        if self.lines[..before].last().is_some_and(|line| *line != expected().line()) {
            return Err(damaged(Damage::SegmentHeader));
        }
        let header: FrameHeader = transmute!(self.lines[before]);
        let named =
            |error: FrameError| if header.is_blank() { Damage::Blank } else { error.into() };
        header.check().map_err(named).map_err(damaged)?;
        if header.start != start || index != 0 && !self.chain.precedes(&header) {
            return Err(damaged(FrameError::Chain.into()));
        }
        self.lines.resize(before + 1 + header.payload_bytes as usize / LINE_BYTES, Line::ZERO);
        let payload = &mut self.lines[before + 1..];
        bytes.read_exact(Line::bytes_mut(payload))?;
        header.check_payload(payload).map_err(named).map_err(damaged)?;
        self.chain = Frame { header: &header, payload }.chain(segment_bytes);
        Ok((header, &self.lines))
    }

    /// Names the segment at `path` in an error of this check.
    pub(crate) fn blame(&self, path: PathBuf, error: io::Error) -> StoreError {
        let damage = match (error.kind(), error.downcast()) {
            (_, Ok(damage)) => damage,
            (ErrorKind::UnexpectedEof, _) => Damage::Short,
            (ErrorKind::NotFound, _) => Damage::SegmentMissing,
            (_, Err(error)) => return StoreError::io("read", &path)(error),
        };
        StoreError::Unreadable { path, position: self.next_start(), damage }
    }
}

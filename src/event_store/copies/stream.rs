//! Frames that are read in order: from a log, or from a copy of it, which is the same frames one
//! after the other, without the unused ends of segments.
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameHeader, LINE_BYTES, Line, chain_hash};
use zerocopy::{FromZeros as _, IntoBytes as _};

use crate::copies::columns;
use crate::copies::walk::{WalkError, WalkStart};
use crate::{Frame, Reader};

/// The source of the frames of a [`LogWalk`](crate::LogWalk).
pub trait Frames {
    /// The next frame; `None` if there is none yet, or at the end of a copy.
    ///
    /// # Errors
    /// [`WalkError`] if it cannot be read.
    fn next_frame(&mut self) -> Result<Option<Frame<'_>>, WalkError>;
}

impl Frames for Reader {
    fn next_frame(&mut self) -> Result<Option<Frame<'_>>, WalkError> {
        Ok(Self::next_frame(self)?)
    }
}

/// Reads a copy of a log. Holds one frame.
#[derive(Debug)]
pub struct FrameStream<R> {
    bytes: R,
    /// The frames of a block in columns, which come before further `bytes`.
    block: io::Cursor<Vec<u8>>,
    /// The copy, for errors.
    path: PathBuf,
    header: FrameHeader,
    payload: Vec<Line>,
    /// Whether the held frame is also the next one.
    is_next: bool,
}

impl<R: Read> FrameStream<R> {
    /// Reads frames from `bytes`. Errors call the copy `path`.
    #[must_use]
    pub fn new(path: &Path, bytes: R) -> Self {
        let path = path.to_owned();
        let header = FrameHeader::new_zeroed();
        Self {
            bytes,
            block: io::Cursor::default(),
            path,
            header,
            payload: Vec::new(),
            is_next: false,
        }
    }

    /// Goes forward to the frame at `start`, which is then the next one. Returns false if there is
    /// no such frame, or another one, so that this is a copy of another log.
    ///
    /// # Errors
    /// As [`Frames::next_frame`].
    pub fn seek(&mut self, start: &WalkStart) -> Result<bool, WalkError> {
        while self.read()? {
            if self.header.start >= start.frame {
                self.is_next = true;
                let hash = chain_hash(&self.header, &self.payload);
                return Ok(self.header.start == start.frame
                    && start.hash.is_none_or(|expected| expected == hash));
            }
        }
        Ok(false)
    }

    /// Reads a frame. Returns false at the end.
    fn read(&mut self) -> Result<bool, WalkError> {
        // After an error the header is not a checked one.
        let sequence = self.header.first_sequence.saturating_add(self.header.count.into());
        let path = &self.path;
        let damaged = |what: String| WalkError::Damaged { path: path.clone(), sequence, what };
        let failed = |error: io::Error| damaged(error.to_string());
        let mut bytes = self.block.by_ref().chain(&mut self.bytes);
        match fill(&mut bytes, self.header.as_mut_bytes()).map_err(failed)? {
            0 => return Ok(false),
            FRAME_HEADER_BYTES => {}
            _ => return Err(damaged("the copy ends within a frame".to_owned())),
        }
        if self.header.as_bytes() == columns::MARK {
            self.block.get_mut().clear();
            self.block.set_position(0);
            columns::read_block(&mut self.bytes, self.block.get_mut()).map_err(failed)?;
            self.block.read_exact(self.header.as_mut_bytes()).map_err(failed)?;
        }
        self.header.check().map_err(|error| damaged(error.to_string()))?;
        self.payload.resize(self.header.payload_bytes as usize / LINE_BYTES, Line::ZERO);
        let mut bytes = self.block.by_ref().chain(&mut self.bytes);
        bytes.read_exact(Line::bytes_mut(&mut self.payload)).map_err(failed)?;
        Ok(true)
    }
}

impl<R: Read> Frames for FrameStream<R> {
    fn next_frame(&mut self) -> Result<Option<Frame<'_>>, WalkError> {
        if !std::mem::take(&mut self.is_next) && !self.read()? {
            return Ok(None);
        }
        Ok(Some(Frame { header: &self.header, payload: &self.payload }))
    }
}

/// Reads until `buffer` is full or the stream ends. Returns the number of bytes.
fn fill(bytes: &mut impl Read, buffer: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match bytes.read(&mut buffer[filled..]) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Cause, FrameChain, FrameKind, Nanos, Position};

    use super::*;
    use crate::LogWalk;

    /// Three frames as bytes, and where each begins in the log.
    fn copy() -> (Vec<u8>, Vec<WalkStart>) {
        let (mut chain, mut bytes, mut starts) = (FrameChain::empty(1 << 20), Vec::new(), vec![]);
        for count in 1..=3_u16 {
            let mut record = Line::ZERO;
            (record.0[0], record.0[1]) = (1, 1);
            let payload = vec![record; count.into()];
            let cause = Cause { index: count.into(), term: 1, time: Nanos(count.into()) };
            let after = chain.next_sequence - 1;
            let header = chain.seal(FrameKind::Normal, cause, count, &payload);
            bytes.extend_from_slice(header.as_bytes());
            bytes.extend_from_slice(Line::bytes(&payload));
            starts.push(WalkStart { frame: header.start, after, hash: Some(chain.hash) });
        }
        (bytes, starts)
    }

    #[test]
    fn a_copy_is_walked_over_from_any_frame() {
        let (bytes, starts) = copy();
        for (nth, start) in starts.iter().enumerate() {
            let mut stream = FrameStream::new(Path::new("copy"), bytes.as_slice());
            assert!(stream.seek(start).unwrap());
            let mut walk = LogWalk::over(Path::new("copy"), stream, *start);
            let mut found = 0;
            while let Some(frame) = walk.next_frame().unwrap() {
                found += 1;
                assert_eq!(frame.records().count(), nth + found);
            }
            assert_eq!(found, 3 - nth);
            assert_eq!(walk.last().frame, starts[2].frame);
            assert_eq!(Some(walk.last().hash), starts[2].hash);
        }
        let mut of_another = starts[1];
        of_another.hash = Some(1);
        let behind = WalkStart { frame: Position(1 << 19), ..starts[0] };
        for start in [of_another, behind] {
            let mut stream = FrameStream::new(Path::new("copy"), bytes.as_slice());
            assert!(!stream.seek(&start).unwrap());
        }
    }

    #[test]
    fn a_copy_that_was_cut_short_or_changed_is_an_error() {
        let (bytes, starts) = copy();
        let walked = |bytes: &[u8]| {
            let stream = FrameStream::new(Path::new("copy"), bytes);
            let mut walk = LogWalk::over(Path::new("copy"), stream, starts[0]);
            while walk.next_frame()?.is_some() {}
            Ok::<_, WalkError>(())
        };
        walked(&bytes).unwrap();
        for length in [1, 63, 64, 100, bytes.len() - 1] {
            walked(&bytes[..length]).unwrap_err();
        }
        for at in (0..bytes.len()).step_by(7) {
            let mut changed = bytes.clone();
            changed[at] ^= 4;
            walked(&changed).unwrap_err();
        }
    }

    #[test]
    fn numbers_out_of_range_are_errors_also_for_a_reader_that_goes_on() {
        let block = |lines: u64| [&columns::MARK[..], &lines.to_le_bytes()].concat();
        for bytes in [vec![0; 128], vec![0xFF; 128], block(0), block(u64::MAX)] {
            let mut stream = FrameStream::new(Path::new("copy"), bytes.as_slice());
            stream.next_frame().unwrap_err();
            assert!(!matches!(stream.next_frame(), Ok(Some(_))));
        }
    }
}

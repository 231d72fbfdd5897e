//! Copies a range of a log to another node: the source is read as bytes at any offset, and the copy
//! becomes a log that begins with the range.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rialto_protocol::types::{FrameChain, Line, Position, stored};
use rialto_runtime::sys::disk::file::{allocate, create_directory, sync_directory};
use rialto_runtime::sys::disk::sectors::{self, BLOCK_BYTES};
use rialto_runtime::sys::log_memory::segment_path;
use serde::{Deserialize, Serialize};

use crate::integrity::damage::Report;
use crate::log::beginning;
use crate::log::retirement::chain_before;
use crate::log::segment::{SegmentHeader, is_segment_size};
use crate::{FrameCheck, Reader, StoreError};

/// A range of a log, from the beginning of a segment to the end of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRange {
    /// The chain at the beginning of the range.
    #[serde(deserialize_with = "stored::chain")]
    pub beginning: FrameChain,
    /// The end of the range.
    #[serde(deserialize_with = "stored::position")]
    pub end: Position,
}

/// A range of a log whose files are held open. Its bytes stay unchanged, even if its segments are
/// retired.
#[derive(Debug)]
pub struct OpenRange {
    range: LogRange,
    /// The files of the segments.
    files: Vec<File>,
    directory: PathBuf,
    /// The template of damage reports; each report sets its own position.
    report: Report,
}

/// Reads the bytes of a range from an offset on.
struct RangeBytes<'a>(&'a OpenRange, u64);

impl Read for RangeBytes<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(open, offset) = self;
        let length = match open.read_up_to(*offset, buffer, u64::MAX) {
            // The check must reach an unreadable sector, so that its error names the right segment.
            Err(error) if sectors::is_unreadable(&error) => {
                open.read_up_to(*offset, buffer, (*offset + 1).next_multiple_of(BLOCK_BYTES))?
            }
            read => read?,
        };
        *offset += length as u64;
        Ok(length)
    }
}

/// A log that is being assembled from a range of another log.
#[derive(Debug)]
pub struct LogCopy {
    directory: PathBuf,
    range: LogRange,
    /// The segment that was written last, with its number in the range.
    open: Option<(u64, File)>,
}

impl LogRange {
    /// The number of bytes in the range.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.end.0.saturating_sub(self.from())
    }

    /// The position at which the range's first segment begins.
    const fn from(&self) -> u64 {
        let FrameChain { segment_bytes, end, .. } = self.beginning;
        end.0 - end.0 % segment_bytes
    }

    /// Whether the range is possible.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        let FrameChain { segment_bytes, end, .. } = self.beginning;
        let begins = end == Position::FIRST || end.0.is_multiple_of(segment_bytes);
        is_segment_size(segment_bytes) && begins && end < self.end
    }

    /// Splits `length` bytes from `offset` on at the ends of segments. Yields the number of the
    /// segment in the range, the offset in it, and the number of bytes.
    fn pieces(&self, offset: u64, length: usize) -> impl Iterator<Item = (u64, u64, usize)> {
        let segment_bytes = self.beginning.segment_bytes;
        let mut at = offset;
        let mut left = length;
        std::iter::from_fn(move || {
            let within = at % segment_bytes;
            let piece = usize::try_from(segment_bytes - within).map_or(left, |rest| left.min(rest));
            let found = (at / segment_bytes, within, piece);
            (at, left) = (at + piece as u64, left - piece);
            (piece > 0).then_some(found)
        })
    }
}

impl OpenRange {
    /// Opens the log from the segment that contains `from` up to `end`, which must be committed.
    ///
    /// # Errors
    /// [`StoreError::Retired`], or an error of the operating system.
    pub fn open(reader: &Reader, from: Position, end: Position) -> Result<Self, StoreError> {
        let directory = reader.directory();
        let segment_bytes = reader.segment_bytes();
        let first = from.0 / segment_bytes;
        let beginning = reader.chain_before_segment(first)?;
        let mut files = Vec::new();
        for number in first..end.0.div_ceil(segment_bytes) {
            let held = || hold(reader, number);
            // If the file cannot be opened, a seek reports it as retired or waits for its repair.
            let seek = || reader.clone().seek(Position(number * segment_bytes));
            files.push(held().or_else(|_| seek().and_then(|()| held()))?);
        }
        Ok(Self {
            range: LogRange { beginning, end },
            files,
            directory,
            report: reader.log.report(end),
        })
    }

    /// A check that begins at `offset`: 0, or the end of a frame.
    #[doc(hidden)]
    #[must_use]
    pub const fn check_from(&self, offset: u64) -> FrameCheck {
        let segment_bytes = self.range.beginning.segment_bytes;
        FrameCheck::at(self.report.kind, segment_bytes, Position(self.range.from() + offset))
    }

    /// Reads bytes from `offset` on, after it has advanced `check` over their frames. Returns how
    /// many.
    ///
    /// # Errors
    /// A frame is damaged, and was not repaired in time.
    #[doc(hidden)]
    pub fn read_checked(
        &self,
        check: &mut FrameCheck,
        offset: u64,
        bytes: &mut [u8],
    ) -> Result<usize, StoreError> {
        let first = self.range.from();
        // A segment's header is checked with its first frame.
        let end = Position(first + offset + bytes.len() as u64 + 1).min(self.range.end);
        loop {
            let rest = BufReader::with_capacity(32 << 10, RangeBytes(self, check.end().0 - first));
            let read =
                check.until(end, rest).and_then(|()| self.read_up_to(offset, bytes, u64::MAX));
            let position = check.next_start();
            if read.as_ref().is_err_and(sectors::is_unreadable) && position != check.end() {
                // The sector may be in the unused end of the segment before.
                Report { position: check.end(), ..self.report }.send(&self.directory);
            }
            if read.is_ok() || !(Report { position, ..self.report }).await_repair(&self.directory) {
                let number = position.0 / self.range.beginning.segment_bytes;
                return read.map_err(|why| check.blame(segment_path(&self.directory, number), why));
            }
        }
    }

    /// Reads bytes from `offset` on, at most up to the offset `end` or the end of the range.
    /// Returns how many.
    fn read_up_to(&self, offset: u64, buffer: &mut [u8], end: u64) -> io::Result<usize> {
        let left = end.min(self.range.bytes()).saturating_sub(offset);
        let length = usize::try_from(left).map_or(buffer.len(), |left| left.min(buffer.len()));
        self.read_at(offset, &mut buffer[..length]).map(|()| length)
    }

    /// The range that is open.
    #[must_use]
    pub const fn range(&self) -> &LogRange {
        &self.range
    }

    /// Reads bytes of the range, from `offset` after its beginning, without a check.
    ///
    /// # Errors
    /// An error of the operating system, or the end of the range.
    pub fn read_at(&self, offset: u64, mut bytes: &mut [u8]) -> io::Result<()> {
        for (segment, within, length) in self.range.pieces(offset, bytes.len()) {
            let file = usize::try_from(segment).ok().and_then(|place| self.files.get(place));
            let file = file.ok_or(io::ErrorKind::UnexpectedEof)?;
            let (piece, rest) = bytes.split_at_mut(length);
            sectors::read_exact_at(file, piece, within)?;
            bytes = rest;
        }
        Ok(())
    }
}

impl LogCopy {
    /// Begins a copy of `range` in the new directory `directory`.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn create(directory: &Path, range: LogRange) -> Result<Self, StoreError> {
        create_directory(directory).map_err(StoreError::io("create", directory))?;
        Ok(Self { directory: directory.to_owned(), range, open: None })
    }

    /// Writes bytes of the range, from `offset` after its beginning.
    ///
    /// # Errors
    /// [`StoreError::NoSpace`], or an error of the operating system.
    pub fn write_at(&mut self, offset: u64, mut bytes: &[u8]) -> Result<(), StoreError> {
        let range = self.range;
        for (segment, within, length) in range.pieces(offset, bytes.len()) {
            let (piece, rest) = bytes.split_at(length);
            let path = self.segment_path(segment);
            let file = self.segment(segment)?;
            file.write_all_at(piece, within).map_err(StoreError::io("write", &path))?;
            bytes = rest;
        }
        Ok(())
    }

    /// Makes the copy durable. After this, it is a log.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn finish(mut self) -> Result<(), StoreError> {
        for segment in 0..self.range.bytes().div_ceil(self.range.beginning.segment_bytes) {
            let path = self.segment_path(segment);
            self.segment(segment)?.sync_all().map_err(StoreError::io("sync", &path))?;
        }
        if self.range.beginning.end > Position::FIRST {
            beginning::store(&self.directory, &self.range.beginning)?;
        }
        sync_directory(&self.directory).map_err(StoreError::io("sync", &self.directory))
    }

    /// Opens a segment of the copy, and allocates its full size.
    fn segment(&mut self, place: u64) -> Result<&File, StoreError> {
        if self.open.as_ref().is_none_or(|(open, _)| *open != place) {
            let path = self.segment_path(place);
            let mut options = File::options();
            let opened = options.create(true).truncate(false).read(true).write(true).open(&path);
            let file = opened.map_err(StoreError::io("open", &path))?;
            let bytes = self.range.beginning.segment_bytes;
            let length = file.metadata().map_err(StoreError::io("read", &path))?.len();
            if length < bytes {
                allocate(&file, bytes).map_err(StoreError::allocating(&path, bytes))?;
            }
            self.open = Some((place, file));
        }
        Ok(&self.open.as_ref().expect("opened above").1)
    }

    fn segment_path(&self, place: u64) -> PathBuf {
        let first = self.range.from() / self.range.beginning.segment_bytes;
        segment_path(&self.directory, first + place)
    }
}

impl Reader {
    /// Opens the file that has the bytes of segment `number` now: its hot segment, if it has one.
    ///
    /// # Errors
    /// An error of the operating system.
    #[doc(hidden)]
    pub fn open_segment_file(&self, number: u64) -> io::Result<File> {
        Ok(self.log.memory.open_file(number)?.file)
    }

    /// The chain at the beginning of a segment that has committed frames.
    ///
    /// # Errors
    /// [`StoreError::Retired`], or as [`Reader::next_frame`].
    pub fn chain_before_segment(&self, number: u64) -> Result<FrameChain, StoreError> {
        let beginning = self.beginning();
        let first = self.log.segment_number(beginning.end);
        match number.cmp(&first) {
            std::cmp::Ordering::Less => {
                Err(self.log.retired(Position(number * self.segment_bytes())))
            }
            std::cmp::Ordering::Equal => Ok(beginning),
            std::cmp::Ordering::Greater => chain_before(&self.log, number),
        }
    }
}

/// Opens the file of a segment with a shared lock, so that the writer does not reuse the file while
/// it is open.
fn hold(reader: &Reader, number: u64) -> Result<File, StoreError> {
    let path = reader.segment_path(number);
    let file = reader.log.memory.open_file(number).map_err(StoreError::io("open", &path))?.file;
    // The file may have been reused for another segment before the lock.
    let mut header = Line::ZERO;
    let read = sectors::read_exact_at(&file, &mut header.0, 0);
    if read.is_ok()
        && header == SegmentHeader::new(reader.kind(), reader.segment_bytes(), number).line()
    {
        Ok(file)
    } else {
        Err(StoreError::io("hold", &path)(io::ErrorKind::NotFound.into()))
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Cause, FrameKind, Nanos};

    use super::*;
    use crate::{LogKind, Options, Writer};

    const SEGMENT: u64 = 1 << 20;

    /// A log of several segments, with all frames committed.
    fn long_log(directory: &Path) -> Writer {
        let (mut log, _) =
            Writer::open(directory, Options::new(LogKind::Commands, SEGMENT)).unwrap();
        let mut record = Line::ZERO;
        (record.0[0], record.0[1]) = (1, 1);
        while log.chain().end.0 < 3 * SEGMENT + SEGMENT / 2 {
            let mut chain = *log.chain();
            let payload = vec![record; 700];
            let cause = Cause { index: chain.index + 1, term: 3, time: Nanos(chain.index + 1) };
            let header = chain.seal(FrameKind::Normal, cause, 700, &payload);
            log.append(&header, &payload).unwrap();
            log.commit(chain.end);
        }
        log
    }

    #[test]
    fn a_copied_range_is_a_log_with_the_same_frames() {
        let scratch = tempfile::tempdir_in("/dev/shm").unwrap();
        let (whole, part) = (scratch.path().join("whole"), scratch.path().join("part"));
        let log = long_log(&whole);
        let reader = log.reader();
        let source = OpenRange::open(&reader, Position(SEGMENT + 5_000), log.chain().end).unwrap();
        let range = *source.range();
        assert!(range.is_sound() && range.beginning.end == Position(SEGMENT));
        let mut copy = LogCopy::create(&part, range).unwrap();
        // The parts are copied in reverse order, and their size is not aligned to anything.
        let offsets: Vec<_> = (0..range.bytes()).step_by(70_001).collect();
        for offset in offsets.into_iter().rev() {
            let mut bytes = vec![0; 70_001.min(usize::try_from(range.bytes() - offset).unwrap())];
            source.read_at(offset, &mut bytes).unwrap();
            copy.write_at(offset, &bytes).unwrap();
        }
        copy.finish().unwrap();
        assert!(source.read_at(range.bytes() + SEGMENT, &mut [0]).is_err());

        let options = Options::new(LogKind::Commands, SEGMENT);
        let (copied, recovered) = Writer::open(&part, options).unwrap();
        assert_eq!((copied.chain(), recovered.torn), (log.chain(), None));
        assert_eq!(copied.reader().beginning(), range.beginning);
        assert_eq!(reader.chain_before_segment(0).unwrap(), FrameChain::empty(SEGMENT));
    }
}

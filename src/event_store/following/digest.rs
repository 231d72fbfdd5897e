//! Reads an event log without its order flow: days, definitions and rows.
//!
//! A full segment has a digest, a file with copies of these rare events, so that a program which
//! starts in the afternoon need not read the morning. A digest that is missing, damaged or of
//! another history is ignored, and the segment is read instead. A program that follows the log
//! skips the frames between the last rare events, which the writer notes in the positions file.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use rialto_protocol::types::event::{
    Accepted, AccountAnswered, CancelRejected, Canceled, DayStarted, Executed, Indication,
    MassCanceled, Modified, OrderIdentified, Reduced, Rejected, Replaced, Restated, Rested,
    SelfMatchCanceled,
};
use rialto_protocol::types::{
    FRAME_BYTES_MAX, FrameHeader, LINE_BYTES, Line, Nanos, Position, Record as _,
    SEGMENT_HEADER_BYTES, split_record,
};
use tracing::warn;
use zerocopy::{FromBytes as _, IntoBytes as _, transmute};

use crate::{Frame, LogRecord, Reader, StoreError};

const EXTENSION: &str = "digest";
const MAGIC: u64 = u64::from_le_bytes(*b"RLDIGST1");
/// A digest must be at least this many times smaller than its segment.
const GAIN_MIN: u64 = 8;

#[inline]
fn is_rare(record: &LogRecord<'_>) -> bool {
    !matches!(
        record.lines[0].0[0],
        Accepted::KIND
            | Rested::KIND
            | Executed::KIND
            | Canceled::KIND
            | Replaced::KIND
            | OrderIdentified::KIND
            | Rejected::KIND
            | CancelRejected::KIND
            | Modified::KIND
            | Reduced::KIND
            | Restated::KIND
            | SelfMatchCanceled::KIND
            | MassCanceled::KIND
            | Indication::KIND
            | AccountAnswered::KIND
    )
}

/// A digest's last line. `next` is the first frame of the next segment.
fn seal(entries: &[Line], next: &FrameHeader) -> Line {
    let crc = u64::from(crc32c::crc32c(entries.as_bytes()));
    transmute!([MAGIC, next.previous_hash, crc, 0, 0, 0, 0, 0])
}

/// Takes the next event of a digest.
fn split_entry<'a>(entries: &mut &'a [Line]) -> Option<LogRecord<'a>> {
    let ([header, place], rest) = entries.split_first_chunk()?;
    let [sequence, position, ..]: [u64; 8] = transmute!(*place);
    let (lines, rest) = split_record(rest).ok()?;
    *entries = rest;
    let header = FrameHeader::ref_from_bytes(header.as_bytes()).ok()?;
    Some(LogRecord { header, sequence, position: Position(position), lines })
}

/// Whether each entry is an event within its frame, and each frame starts in `segment`.
fn are_possible(mut entries: &[Line], segment: &Range<Position>) -> bool {
    while let Some(LogRecord { header, sequence, position, .. }) = split_entry(&mut entries) {
        if header.check().is_err() || !segment.contains(&header.start) {
            return false;
        }
        let sequences = header.first_sequence..header.first_sequence + u64::from(header.count);
        let positions = header.start..header.start.plus(header.frame_bytes());
        if !sequences.contains(&sequence) || !positions.contains(&position) {
            return false;
        }
    }
    entries.is_empty()
}

impl<'a> Frame<'a> {
    /// The records of an event frame, without the kinds that orders and cancels cause.
    #[doc(hidden)]
    pub fn rare_events(&self) -> impl Iterator<Item = LogRecord<'a>> + use<'a> {
        self.records().map_while(Result::ok).filter(is_rare)
    }
}

#[doc(hidden)]
impl Reader {
    /// Reads the [rare events](Frame::rare_events) of the next frames that start before `end`.
    /// Returns the sequence of the last event that it has passed, if any.
    ///
    /// # Errors
    /// As [`Reader::next_frame`].
    pub fn read_rare(
        &mut self,
        end: Position,
        see: &mut dyn FnMut(LogRecord<'_>),
    ) -> Result<Option<u64>, StoreError> {
        let mut routine = Range::default();
        let end = end.min(self.committed());
        let mut last = None;
        while self.next_start() < end {
            let start = self.next_start();
            let segment_end = self.next_segment();
            if segment_end <= end
                && let Some((entries, next)) = self.digest(start)
            {
                let mut entries = &entries[..];
                let events = std::iter::from_fn(|| split_entry(&mut entries));
                // Earlier releases counted more kinds as rare.
                events
                    .filter(|event| event.position >= start && is_rare(event))
                    .for_each(&mut *see);
                self.seek(next.start)?;
                last = Some(next.first_sequence - 1);
            }
            while self.next_start() < end.min(segment_end)
                && let Some(frame) = self.next_frame()?
            {
                frame.rare_events().for_each(&mut *see);
                last = Some(frame.header.first_sequence + u64::from(frame.header.count) - 1);
                match self.routine_end(&mut routine) {
                    Some(next) if next < end => self.end = next,
                    // The last frame has the sequence to return.
                    Some(_) if self.end.plus(4 * FRAME_BYTES_MAX) < end => {
                        self.seek(Position(end.0 - 2 * FRAME_BYTES_MAX))?;
                    }
                    _ => {}
                }
            }
        }
        Ok(last)
    }

    /// Skips order flow, but not the first frame of a segment. `known` starts empty, and caches
    /// the range of order flow for the next calls.
    pub fn skip_routine(&mut self, known: &mut Range<Position>) {
        if let Some(next) = self.routine_end(known).filter(|next| *next < self.committed()) {
            self.end = next.min(Position(self.end.0.next_multiple_of(self.segment_bytes())));
        }
    }

    /// If the writer has recorded that the frames from this reader's position on have only order
    /// flow, the position at which that range ends.
    fn routine_end(&self, known: &mut Range<Position>) -> Option<Position> {
        if known.end <= self.end {
            let none = || self.committed()..self.committed();
            *known = self.log.memory.routine(self.end).unwrap_or_else(none);
        }
        known.contains(&self.end).then_some(known.end)
    }

    /// The frame that starts the last trading day which began at `until` or earlier.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn last_day(&self, until: Nanos) -> Result<Option<Position>, StoreError> {
        self.day_back(until, 0)
    }

    /// As [`Reader::last_day`], but goes back by `earlier` further days.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn day_back(
        &self,
        until: Nanos,
        mut earlier: usize,
    ) -> Result<Option<Position>, StoreError> {
        let mut log = self.clone();
        let mut end = self.committed();
        if until != Nanos::MAX {
            let later = log.first_segment_where(|first| first.time > until)?;
            end = end.min(Position(later * self.segment_bytes()));
        }
        while end > self.beginning().end {
            let start = self.segment_start(Position(end.0 - 1)).max(self.beginning().end);
            let days = match log.days(start..end) {
                // The segment was removed meanwhile, together with all older ones.
                Err(StoreError::Retired { .. }) => break,
                days => days?,
            };
            let days = &days[..days.partition_point(|day| day.time <= until)];
            if let Some(day) = days.iter().nth_back(earlier) {
                return Ok(Some(day.start));
            }
            (end, earlier) = (start, earlier - days.len());
        }
        Ok(None)
    }

    /// The starts of the trading days, newest first, with their frames. Stops at damage.
    pub fn days_back(&self) -> impl Iterator<Item = (FrameHeader, DayStarted)> + use<> {
        let mut log = self.clone();
        let mut until = Nanos::MAX;
        std::iter::from_fn(move || {
            let start = log.last_day(until).ok()??;
            let frame = log.frame_containing(start).ok()?;
            until = Nanos(frame.header.time.0.checked_sub(1)?);
            let starts = frame.rare_events().filter(|it| it.lines[0].0[0] == DayStarted::KIND);
            Some((*frame.header, *DayStarted::view(starts.last()?.lines)?))
        })
    }

    /// The frame in which the first session of the last date begins.
    #[must_use]
    pub fn last_date(&self) -> Option<FrameHeader> {
        let mut days = self.days_back().peekable();
        let date = days.peek()?.1.date;
        days.take_while(|(_, day)| day.date == date).last().map(|(frame, _)| frame)
    }

    /// The first frame in this range in which a day begins.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn first_day(&self, mut within: Range<Position>) -> Result<Option<Position>, StoreError> {
        let mut log = self.clone();
        while !within.is_empty() {
            let end = self.segment_start(within.start).plus(self.segment_bytes()).min(within.end);
            if let Some(day) = log.days(within.start..end)?.first() {
                return Ok(Some(day.start));
            }
            within.start = end;
        }
        Ok(None)
    }

    /// The end of the segment of the next frame, for callers that read one segment at a time.
    #[must_use]
    pub fn next_segment(&self) -> Position {
        self.segment_start(self.next_start()).plus(self.segment_bytes())
    }

    fn days(&mut self, within: Range<Position>) -> Result<Vec<FrameHeader>, StoreError> {
        let mut days = Vec::new();
        self.seek(within.start)?;
        self.read_rare(within.end, &mut |event| {
            days.extend((event.lines[0].0[0] == DayStarted::KIND).then_some(*event.header));
        })?;
        Ok(days)
    }

    fn next_start(&self) -> Position {
        self.log.next_start(self.position())
    }

    fn digest_path(&self, at: Position) -> PathBuf {
        self.segment_path(self.log.segment_number(at)).with_extension(EXTENSION)
    }

    /// The entries of the digest of the segment with this position, and the frame after them.
    fn digest(&mut self, at: Position) -> Option<(Vec<Line>, FrameHeader)> {
        let bytes = fs::read(self.digest_path(at)).ok()?;
        let mut lines: Vec<_> = bytes.as_chunks().0.iter().copied().map(Line).collect();
        let start = self.segment_start(at);
        let segment = start..start.plus(self.segment_bytes());
        let next = *self.frame_containing(segment.end.plus(SEGMENT_HEADER_BYTES)).ok()?.header;
        let is_sealed = lines.pop()? == seal(&lines, &next);
        (is_sealed && are_possible(&lines, &segment)).then_some((lines, next))
    }
}

/// Writes the digests of a log, for a thread that reads its rare events anyway.
#[derive(Debug)]
pub struct Digests {
    /// Gives the log's segment size and paths. This reader maps no segment.
    log: Reader,
    /// The start of the segment that `entries` are of.
    segment: Position,
    /// The segment's rare events so far; `None` if they are too many, or some cannot be read.
    entries: Option<Vec<Line>>,
    /// The digests before this position are removed.
    beginning: Position,
}

impl Digests {
    /// Begins with the segment that this reader is in.
    ///
    /// # Errors
    /// The log cannot be read.
    pub fn new(events: &Reader) -> Result<Self, StoreError> {
        let log = Reader::new(events.log.clone());
        let beginning = Position(0);
        let segment = log.segment_start(events.position());
        let mut earlier = log.clone();
        let mut digests = Self { log, segment, entries: Some(Vec::new()), beginning };
        if events.position() > segment.plus(SEGMENT_HEADER_BYTES) {
            let add = &mut |event: LogRecord<'_>| digests.add(&event);
            match earlier.seek(segment).and_then(|()| earlier.read_rare(events.position(), add)) {
                Err(StoreError::Unreadable { .. }) => digests.entries = None,
                read => read.map(drop)?,
            }
        }
        Ok(digests)
    }

    /// The rare events of the reader's next frame. The caller must take them all.
    pub fn rare_events<'a>(&mut self, frame: &Frame<'a>) -> impl Iterator<Item = LogRecord<'a>> {
        let segment = self.log.segment_start(frame.header.start);
        if segment != self.segment {
            self.write(frame.header);
            self.segment = segment;
        }
        frame.rare_events().inspect(|event| self.add(event))
    }

    fn add(&mut self, event: &LogRecord<'_>) {
        let lines_max = self.log.segment_bytes() / GAIN_MIN / LINE_BYTES as u64;
        self.entries.take_if(|entries| entries.len() as u64 > lines_max);
        if let Some(entries) = &mut self.entries {
            entries.push(transmute!(*event.header));
            entries.push(transmute!([event.sequence, event.position.0, 0, 0, 0, 0, 0, 0]));
            entries.extend(event.lines);
        }
    }

    fn write(&mut self, next: &FrameHeader) {
        let path = self.log.digest_path(self.segment);
        if let Some(mut entries) = self.entries.replace(Vec::new()) {
            entries.push(seal(&entries, next));
            if let Err(error) = fs::write(&path, entries.as_bytes()) {
                warn!("{}: {error}; programs that start read the whole segment", path.display());
            }
        }
        let beginning = self.log.beginning().end;
        if std::mem::replace(&mut self.beginning, beginning) != beginning {
            let first = self.log.digest_path(beginning);
            let files = fs::read_dir(self.log.log.memory.directory()).into_iter().flatten();
            for path in files.flatten().map(|file| file.path()) {
                if path.extension() == first.extension() && path < first {
                    let _tried_again_at_the_next_retirement = fs::remove_file(path);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rialto_protocol::types::event::EventHeader;
    use rialto_protocol::types::{Cause, FrameKind};
    use zerocopy::FromZeros as _;

    use super::*;
    use crate::{LogKind, Options, Writer};

    /// Four segments of orders with a day in every `period`th frame, whose time is its index. The
    /// writer of the digests is restarted now and then. Returns the frames of the days.
    fn write(directory: &Path, period: u64) -> (Writer, Vec<FrameHeader>) {
        let (mut log, _) = Writer::open(directory, Options::new(LogKind::Events, 1 << 20)).unwrap();
        let (mut reader, mut days) = (log.reader(), Vec::new());
        let mut digests = Digests::new(&reader).unwrap();
        let order = Rested { header: EventHeader::new::<Rested>(), ..Rested::new_zeroed() };
        let day =
            DayStarted { header: EventHeader::new::<DayStarted>(), ..DayStarted::new_zeroed() };
        for index in 1..=100 {
            let last = if index % period == 0 { day.lines() } else { order.lines() };
            let (mut chain, payload) = (*log.chain(), [&order.lines().repeat(499), last].concat());
            let cause = Cause { index, term: 1, time: Nanos(index) };
            log.append(&chain.seal(FrameKind::Normal, cause, 500, &payload), &payload).unwrap();
            log.commit(chain.end);
            let frame = reader.next_frame().unwrap().unwrap();
            days.extend(digests.rare_events(&frame).map(|event| *event.header));
            if index % 31 == 0 || index == 50 {
                digests = Digests::new(&reader).unwrap();
            }
        }
        (log, days)
    }

    fn finds(log: &Writer, days: &[FrameHeader]) {
        let (mut reader, mut seen) = (log.reader(), Vec::new());
        let last = reader.read_rare(reader.committed(), &mut |event| seen.push(event.sequence));
        assert_eq!((last.unwrap(), reader.position()), (Some(50_000), reader.committed()));
        assert_eq!(seen, days.iter().map(|day| day.index * 500).collect::<Vec<_>>());
        for time in (0..=100).map(Nanos) {
            let expected = days.iter().rfind(|day| day.time <= time).map(|day| day.start);
            assert_eq!(reader.last_day(time).unwrap(), expected);
        }
        for earlier in 0..=days.len() {
            let expected = days.iter().nth_back(earlier).map(|day| day.start);
            assert_eq!(reader.day_back(Nanos::MAX, earlier).unwrap(), expected);
        }
        for [day, next] in days.array_windows() {
            let after = day.start.plus(day.frame_bytes());
            assert_eq!(reader.first_day(after..next.start).unwrap(), None);
            assert_eq!(reader.first_day(after..reader.committed()).unwrap(), Some(next.start));
        }
    }

    #[test]
    fn a_reader_resumes_only_after_the_frame_with_its_hash() {
        let directory = tempfile::tempdir().unwrap();
        let (log, frames) = write(directory.path(), 1);
        for [frame, next] in frames.array_windows() {
            let (end, hash) = (frame.start.plus(frame.frame_bytes()), next.previous_hash);
            let mut reader = Reader::open(directory.path()).unwrap();
            assert!(!reader.resume(end, hash ^ 1) && !reader.resume(end.plus(1), hash));
            assert!(!reader.resume(frame.start.plus(64), hash));
            assert!(!reader.resume(log.chain().end, log.chain().hash));
            assert!(reader.resume(end, hash));
            assert_eq!(reader.next_frame().unwrap().unwrap().header, next);
        }
    }

    #[test]
    fn the_order_flow_since_the_last_rare_event_is_not_read() {
        let directory = tempfile::tempdir().unwrap();
        let (log, days) = write(directory.path(), 54);
        finds(&log, &days);
        fs::remove_file(directory.path().join("00000002.digest")).unwrap();
        fs::remove_file(directory.path().join("00000001.digest")).unwrap();
        fs::remove_file(directory.path().join("00000002.seg")).unwrap();
        let (mut other, mut seen) = (Reader::open(directory.path()).unwrap(), Vec::new());
        let last = other.read_rare(other.committed(), &mut |event| seen.push(event.sequence));
        assert_eq!((last.unwrap(), seen), (Some(50_000), vec![27_000]));
    }

    #[test]
    fn a_follower_reads_only_rare_frames_and_the_first_of_each_segment() {
        let directory = tempfile::tempdir().unwrap();
        let (log, days) = write(directory.path(), 20);
        let (mut reader, mut known, mut read) = (log.reader(), Range::default(), Vec::new());
        while let Some(frame) = reader.next_frame().unwrap() {
            read.push(*frame.header);
            reader.skip_routine(&mut known);
        }
        let is_first = |frame: &FrameHeader| frame.start.0 % (1 << 20) == SEGMENT_HEADER_BYTES;
        let (first, rest): (Vec<_>, Vec<_>) = read.into_iter().partition(is_first);
        assert_eq!((first.len(), rest), (4, days));
    }

    #[test]
    fn a_digest_stands_for_its_segment_unless_it_is_damaged_or_of_another_log() {
        let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let ((log, days), _) = (write(own.path(), 7), write(other.path(), 9));
        let used = || [0, 1, 2, 3].map(|it| log.reader().digest(Position(it << 20)).is_some());
        assert_eq!(used(), [true, true, true, false]);
        finds(&log, &days);

        let name = |number| format!("0000000{number}.digest");
        fs::copy(other.path().join(name(0)), own.path().join(name(0))).unwrap();
        let mut bytes = fs::read(own.path().join(name(2))).unwrap();
        bytes[64] ^= 1;
        fs::write(own.path().join(name(2)), bytes).unwrap();
        assert_eq!(used(), [false, true, false, false]);
        finds(&log, &days);
    }

    #[test]
    fn a_digest_with_a_number_out_of_range_is_ignored_although_its_checksum_is_valid() {
        let directory = tempfile::tempdir().unwrap();
        let (log, days) = write(directory.path(), 20);
        let (entries, next) = log.reader().digest(Position::FIRST).unwrap();
        // The first entry's frame header, sequence and position.
        for word in 0..10 {
            for number in [0, u64::MAX] {
                let mut forged = entries.clone();
                forged[word / 8].0[word % 8 * 8..][..8].copy_from_slice(&number.to_le_bytes());
                forged.push(seal(&forged, &next));
                fs::write(directory.path().join("00000000.digest"), forged.as_bytes()).unwrap();
                finds(&log, &days);
            }
        }
    }

    #[test]
    fn a_stored_position_out_of_range_is_not_found_in_the_log() {
        let directory = tempfile::tempdir().unwrap();
        let (log, _) = write(directory.path(), 20);
        for number in [0, u64::MAX - 63, u64::MAX] {
            assert!(!log.reader().resume(Position(number), 1));
            let cursor = crate::Cursor { frame: Position(number), sequence: number, hash: 1 };
            let place = cursor.find_as_of(Nanos(number), &log.reader()).unwrap();
            assert!(!matches!(place, crate::Place::Found(_)), "{number}");
        }
    }
}

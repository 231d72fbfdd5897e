//! The journal's file: an append-only series of records, the last of which has the current sequence
//! numbers.
//!
//! A record has these little-endian fields: length (4 bytes), CRC-32C (4), kind (1), size of the
//! `MsgType` (1), next outbound `MsgSeqNum` (8), last answered inbound `MsgSeqNum` (8), last
//! reported event (8). The `MsgType` and the message follow. Length and checksum cover everything
//! after the checksum.

use std::borrow::Cow;
use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use rialto_event_store::checkpoint::{Checkpoint, FileId};
use rialto_protocol::types::STORED_NUMBER_LIMIT;
use serde::{Deserialize, Serialize};

use crate::session_state::Progress;

/// The kind of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// A message that was sent.
    Message = 1,
    /// Only the sequence numbers.
    Numbers = 2,
    /// Only the sequence numbers, which the next logon must reset to 1.
    ResetOwed = 3,
    /// The start of a trading day. Its payload is the sequence of the day's first event, in 8
    /// bytes.
    Day = 4,
}

/// The sequence numbers that every record carries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Numbers {
    /// The next outbound `MsgSeqNum`.
    pub(super) next: u64,
    pub(super) progress: Progress,
}

/// The state recovered from all records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Recovered {
    pub(super) numbers: Numbers,
    pub(super) is_reset_owed: bool,
    pub(super) day: Day,
}

/// The state of the file after its last valid record, when it was opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// No bytes follow it.
    Intact,
    /// Bytes without a valid record, as a crash of the host leaves them. The next write cuts them.
    Torn,
    /// An invalid record at this offset, with valid ones after it. Nothing can be appended.
    Damaged(u64),
}

/// A trading day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Day {
    /// The sequence of the day's first event.
    pub(super) event: u64,
    /// The `MsgSeqNum` of the day's first outbound message.
    pub(super) first: u64,
}

pub(super) struct Records {
    path: PathBuf,
    file: File,
    end: u64,
    /// A sparse index: the first message, and others at least [`INDEX_STRIDE_BYTES`] apart.
    index: Vec<IndexEntry>,
    /// The end of the file when the index was last saved.
    indexed: u64,
    pub(super) condition: Condition,
    /// The records that [`Records::commit`] will write.
    batch: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct IndexEntry {
    number: u64,
    start: u64,
}

/// The index file beside the journal. It is a cache, valid only for the executable that wrote it.
#[derive(Default, Serialize, Deserialize)]
struct SavedIndex<'a> {
    /// The end of the journal when it was saved.
    end: u64,
    /// The day of the last record at that time.
    day: Day,
    entries: Cow<'a, [IndexEntry]>,
}

impl SavedIndex<'_> {
    /// Whether a journal of `size` bytes can have this index.
    fn is_possible(&self, size: u64) -> bool {
        self.end <= size
            && self.day.first < STORED_NUMBER_LIMIT
            && self.entries.is_sorted_by_key(|entry| entry.start)
            && self.entries.last().is_none_or(|last| last.start <= self.end)
    }
}

/// Bounds the scan for a message. An index entry takes 16 bytes of memory.
const INDEX_STRIDE_BYTES: u64 = 16 * 1_024;
/// At this size the older half of the index is thinned out.
const INDEX_MAX: usize = if cfg!(test) { 16 } else { 1 << 15 };
/// The growth of the file that is worth saving its index. Opening reads only what follows that.
const UNINDEXED_BYTES: u64 = if cfg!(test) { 1 << 16 } else { 16 << 20 };
/// Length and checksum.
const PREFIX_BYTES: usize = 8;
/// The fixed fields after the checksum.
const HEADER_BYTES: usize = 26;
/// A larger length is corruption: messages have little more than 128 KiB.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// No inbound `MsgSeqNum` reaches this, although a broker may skip to any number below 2^63.
const INBOUND_NUMBER_LIMIT: u64 = (1 << 63) + STORED_NUMBER_LIMIT;
/// A broker's messages are confidential.
pub(crate) const OWNER_ONLY: u32 = 0o600;
/// The least that compaction must free to be worth copying the rest of the file.
pub(super) const TRIM_BYTES: u64 = 1 << 20;

impl Records {
    /// Opens the file at `path`, or creates it.
    pub(super) fn open(path: &Path) -> io::Result<(Self, Recovered)> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(OWNER_ONLY);
        let file = options.open(path)?;
        file.try_lock().map_err(|_| {
            let why = "the journal is locked by another rialto fix; give each its own --state";
            io::Error::new(ErrorKind::ResourceBusy, why)
        })?;
        let mut records = Self::empty(path, file);
        let recovered = records.load()?;
        Ok((records, recovered))
    }

    fn empty(path: &Path, file: File) -> Self {
        Self {
            path: path.to_owned(),
            file,
            end: 0,
            index: Vec::new(),
            indexed: 0,
            condition: Condition::Intact,
            batch: Vec::new(),
        }
    }

    fn load(&mut self) -> io::Result<Recovered> {
        let mut recovered = Recovered::default();
        recovered.numbers.next = 1;
        let size = self.file.metadata()?.len();
        let saved = self.index_file().read::<SavedIndex<'_>>();
        let saved = saved.filter(|saved| saved.is_possible(size)).unwrap_or_default();
        self.indexed = saved.end;
        recovered.day = saved.day;
        let mut index = saved.entries.into_owned();
        let mut damage = None;
        let mut end = 0;
        // Each round reads a run of valid records. A further run means damage, not a torn end.
        let mut start = Some(index.last().map_or(0, |last| last.start));
        while let Some(offset) = start {
            let mut reader = RecordReader::new(&self.file, offset)?;
            while let Some(record) = reader.next()? {
                recovered.numbers = record.numbers();
                recovered.is_reset_owed = record.is(Kind::ResetOwed);
                if record.is(Kind::Message) {
                    add_to_index(&mut index, recovered.numbers.next - 1, record.start);
                } else if record.is(Kind::Day) {
                    let event = record.message().first_chunk().copied().unwrap_or_default();
                    let event = u64::from_le_bytes(event);
                    recovered.day = Day { event, first: recovered.numbers.next };
                }
            }
            end = reader.start;
            start = self.next_valid(end + 1..size)?;
            if start.is_some() && damage.is_none() {
                damage = Some(Condition::Damaged(end));
            }
        }
        let tail = if end < size { Condition::Torn } else { Condition::Intact };
        self.end = end;
        self.index = index;
        self.condition = damage.unwrap_or(tail);
        Ok(recovered)
    }

    pub(super) fn id(&self) -> FileId {
        FileId::of(&self.file)
    }

    fn index_file(&self) -> Checkpoint {
        Checkpoint::new(self.path.with_extension("index"), format!("{:?}", self.id()))
    }

    /// `day` is that of the last record.
    pub(super) fn save_index(&mut self, day: Day) {
        if self.condition == Condition::Intact && self.end >= self.indexed + UNINDEXED_BYTES {
            let entries = Cow::Borrowed(&self.index[..]);
            self.index_file().write(&SavedIndex { end: self.end, day, entries });
            self.indexed = self.end;
        }
    }

    /// The first of these offsets at which a valid record begins.
    fn next_valid(&self, offsets: Range<u64>) -> io::Result<Option<u64>> {
        let mut file = &self.file;
        file.seek(SeekFrom::Start(offsets.start))?;
        let mut window = [0; PREFIX_BYTES + 1];
        for (count, byte) in (1_u64..).zip(BufReader::new(file).bytes()) {
            window.rotate_left(1);
            window[PREFIX_BYTES] = byte?;
            let Some(skipped) = count.checked_sub(window.len() as u64) else { continue };
            let start = offsets.start + skipped;
            let kinds = Kind::Message as u8..=Kind::Day as u8;
            if let Some(Prefix { length, checksum }) = prefix_of(&window)
                && kinds.contains(&window[PREFIX_BYTES])
                && start + (PREFIX_BYTES + length) as u64 <= offsets.end
            {
                let mut bytes = vec![0; length];
                file.read_exact_at(&mut bytes, start + PREFIX_BYTES as u64)?;
                if is_valid(&bytes, checksum) {
                    return Ok(Some(start));
                }
            }
        }
        Ok(None)
    }

    /// Adds a record without a message to the batch.
    pub(super) fn add_numbers(&mut self, numbers: Numbers, is_reset_owed: bool) {
        self.add(if is_reset_owed { Kind::ResetOwed } else { Kind::Numbers }, "", &[], numbers);
    }

    /// Adds the start of a trading day to the batch.
    pub(super) fn add_day(&mut self, event: u64, numbers: Numbers) {
        self.add(Kind::Day, "", &event.to_le_bytes(), numbers);
    }

    /// Adds the message with `MsgSeqNum` `numbers.next - 1` to the batch.
    pub(super) fn add_message(&mut self, msg_type: &str, message: &[u8], numbers: Numbers) {
        add_to_index(&mut self.index, numbers.next - 1, self.end + self.batch.len() as u64);
        self.add(Kind::Message, msg_type, message, numbers);
    }

    fn add(&mut self, kind: Kind, msg_type: &str, message: &[u8], numbers: Numbers) {
        let Numbers { next, progress } = numbers;
        let start = self.batch.len();
        self.batch.extend([0; PREFIX_BYTES]);
        self.batch.extend([kind as u8, u8::try_from(msg_type.len()).unwrap_or(0)]);
        for number in [next, progress.answered_seq_num, progress.reported_event] {
            self.batch.extend(number.to_le_bytes());
        }
        self.batch.extend(msg_type.as_bytes());
        self.batch.extend(message);
        let (prefix, rest) = self.batch[start..].split_at_mut(PREFIX_BYTES);
        assert!(rest.len() <= RECORD_BYTES_MAX, "the sender bounds the size of a message");
        prefix[..4].copy_from_slice(&u32::try_from(rest.len()).unwrap_or(0).to_le_bytes());
        prefix[4..].copy_from_slice(&crc32c::crc32c(rest).to_le_bytes());
    }

    /// Appends the batch with one write. If that fails, the file is as before.
    pub(super) fn commit(&mut self) -> io::Result<()> {
        let written = self.cut().and_then(|()| {
            self.file.write_all_at(&self.batch, self.end).inspect_err(|_| {
                // Whole records of a partial write would count as sent after a restart.
                self.condition = Condition::Torn;
                let _cut_by_the_next_write = self.cut();
            })
        });
        if written.is_ok() {
            self.end += self.batch.len() as u64;
        } else {
            self.index.retain(|entry| entry.start < self.end);
        }
        self.batch.clear();
        written
    }

    /// Removes a torn end.
    fn cut(&mut self) -> io::Result<()> {
        match self.condition {
            Condition::Intact => return Ok(()),
            Condition::Torn => self.file.set_len(self.end)?,
            Condition::Damaged(offset) => return Err(damaged(offset)),
        }
        self.condition = Condition::Intact;
        Ok(())
    }

    /// Calls `each` with the number, `MsgType` and bytes of the messages with these numbers, in
    /// sequence, until it returns false.
    pub(super) fn for_each(
        &self,
        numbers: Range<u64>,
        mut each: impl FnMut(u64, &str, &[u8]) -> bool,
    ) -> io::Result<()> {
        let mut reader = RecordReader::new(&self.file, self.indexed_offset(numbers.start))?;
        while reader.start < self.end {
            let offset = reader.start;
            let Some(record) = reader.next()? else {
                self.index_file().discard("the next start must check the whole journal");
                return Err(damaged(offset));
            };
            let number = record.numbers().next - 1;
            if record.is(Kind::Message)
                && number >= numbers.start
                && (number >= numbers.end || !each(number, record.msg_type(), record.message()))
            {
                break;
            }
        }
        Ok(())
    }

    /// The offset of the first message with at least this `MsgSeqNum`, or the end of the file.
    fn find(&self, number: u64) -> io::Result<u64> {
        let mut reader = RecordReader::new(&self.file, self.indexed_offset(number))?;
        while reader.start < self.end
            && let Some(record) = reader.next()?
        {
            if record.is(Kind::Message) && record.numbers().next > number {
                return Ok(record.start);
            }
        }
        Ok(self.end)
    }

    /// The numbers in the record of the first message with at least this `MsgSeqNum`.
    pub(super) fn numbers_from(&self, number: u64) -> io::Result<Option<Numbers>> {
        let start = self.find(number)?;
        let mut reader = RecordReader::new(&self.file, start)?;
        Ok(reader.next()?.filter(|_| start < self.end).map(|record| record.numbers()))
    }

    fn indexed_offset(&self, number: u64) -> u64 {
        let after = self.index.partition_point(|entry| entry.number <= number);
        self.index.get(after.saturating_sub(1)).map_or(self.end, |entry| entry.start)
    }

    /// Compaction: removes the messages below this `MsgSeqNum` if they are at least half of the
    /// file. The new file replaces the old one atomically.
    pub(super) fn trim(&mut self, before: u64, recovered: Recovered) -> io::Result<()> {
        if self.end < TRIM_BYTES {
            return Ok(());
        }
        let start = self.find(before)?;
        if start < TRIM_BYTES || start < self.end / 2 {
            return Ok(());
        }
        let mut new = self.create_replacement()?;
        let first = Numbers { next: recovered.day.first, ..recovered.numbers };
        new.add_day(recovered.day.event, first);
        new.commit()?;
        let mut rest = &self.file;
        rest.seek(SeekFrom::Start(start))?;
        let mut copy = &new.file;
        copy.seek(SeekFrom::Start(new.end))?;
        io::copy(&mut rest.take(self.end - start), &mut copy)?;
        new.end += self.end - start;
        new.replace(self, recovered)?;
        self.load()?;
        Ok(())
    }

    /// Removes all messages, and continues from this state.
    pub(super) fn reset(&mut self, recovered: Recovered) -> io::Result<()> {
        let mut new = self.create_replacement()?;
        new.add_day(recovered.day.event, recovered.numbers);
        new.replace(self, recovered)
    }

    fn create_replacement(&self) -> io::Result<Self> {
        let path = self.path.with_extension("new");
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true).mode(OWNER_ONLY);
        let file = options.open(path)?;
        file.try_lock().map_err(io::Error::from)?;
        Ok(Self::empty(&self.path, file))
    }

    /// Appends the sequence numbers to the new file, syncs it, and renames it over the old one.
    fn replace(mut self, old: &mut Self, recovered: Recovered) -> io::Result<()> {
        self.add_numbers(recovered.numbers, recovered.is_reset_owed);
        self.commit()?;
        self.file.sync_all()?;
        std::fs::rename(self.path.with_extension("new"), &self.path)?;
        *old = self;
        rialto_runtime::sys::disk::file::sync_name(&old.path)
    }

    /// Approximate size of the messages below this `MsgSeqNum`.
    pub(super) fn bytes_before(&self, number: u64) -> u64 {
        self.indexed_offset(number).min(self.end)
    }
}

fn damaged(offset: u64) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("the record at byte {offset} is damaged"))
}

/// The fields with which a record begins.
struct Prefix {
    length: usize,
    checksum: u32,
}

/// `None` if the length is impossible.
fn prefix_of(bytes: &[u8]) -> Option<Prefix> {
    let (length, rest) = bytes.split_first_chunk()?;
    let length = u32::from_le_bytes(*length) as usize;
    let checksum = u32::from_le_bytes(*rest.first_chunk()?);
    (HEADER_BYTES..=RECORD_BYTES_MAX).contains(&length).then_some(Prefix { length, checksum })
}

fn is_valid(bytes: &[u8], checksum: u32) -> bool {
    HEADER_BYTES + usize::from(bytes[1]) <= bytes.len()
        && crc32c::crc32c(bytes) == checksum
        && Record { start: 0, bytes }.has_possible_numbers()
}

/// Adds an index entry if the previous one is far enough back.
fn add_to_index(index: &mut Vec<IndexEntry>, number: u64, start: u64) {
    if index.last().is_none_or(|last| start - last.start >= INDEX_STRIDE_BYTES) {
        index.push(IndexEntry { number, start });
    }
    if index.len() == INDEX_MAX {
        let recent = index[INDEX_MAX / 2].start;
        let stride = recent / (INDEX_MAX as u64 / 4);
        index.dedup_by(|next, kept| next.start < recent.min(kept.start + stride));
    }
}

/// Reads records sequentially.
struct RecordReader<'a> {
    file: BufReader<&'a File>,
    /// The offset of the next record.
    start: u64,
    bytes: Vec<u8>,
}

/// A record without length and checksum.
struct Record<'a> {
    start: u64,
    bytes: &'a [u8],
}

impl<'a> RecordReader<'a> {
    fn new(mut file: &'a File, start: u64) -> io::Result<Self> {
        file.seek(SeekFrom::Start(start))?;
        Ok(Self { file: BufReader::with_capacity(64 * 1_024, file), start, bytes: Vec::new() })
    }

    /// The next record; `None` at the end of the file, or at a torn or corrupt record.
    fn next(&mut self) -> io::Result<Option<Record<'_>>> {
        let mut prefix = [0; PREFIX_BYTES];
        if !self.try_fill(&mut prefix)? {
            return Ok(None);
        }
        let Some(Prefix { length, checksum }) = prefix_of(&prefix) else { return Ok(None) };
        let mut bytes = std::mem::take(&mut self.bytes);
        bytes.resize(length, 0);
        let is_complete = self.try_fill(&mut bytes)?;
        self.bytes = bytes;
        let bytes = &self.bytes[..];
        if !is_complete || !is_valid(bytes, checksum) {
            return Ok(None);
        }
        let start = self.start;
        self.start += (PREFIX_BYTES + length) as u64;
        Ok(Some(Record { start, bytes }))
    }

    /// Fills `bytes`. Returns `false` if the file ends first.
    fn try_fill(&mut self, bytes: &mut [u8]) -> io::Result<bool> {
        match self.file.read_exact(bytes) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
            Err(error) => Err(error),
        }
    }
}

impl Record<'_> {
    fn is(&self, kind: Kind) -> bool {
        self.bytes[0] == kind as u8
    }

    /// The next outbound number, the last answered inbound one, and the last reported event.
    fn stored_numbers(&self) -> [u64; 3] {
        [2, 10, 18].map(|offset| {
            u64::from_le_bytes(self.bytes[offset..offset + 8].try_into().unwrap_or_default())
        })
    }

    /// A checksum does not prove that a number is in range. The record of a day has the next
    /// number 0 if the journal was trimmed before its first day began.
    fn has_possible_numbers(&self) -> bool {
        let [next, answered_seq_num, reported_event] = self.stored_numbers();
        (next > 0 || self.is(Kind::Day))
            && next < STORED_NUMBER_LIMIT
            && answered_seq_num < INBOUND_NUMBER_LIMIT
            && reported_event < STORED_NUMBER_LIMIT
    }

    fn numbers(&self) -> Numbers {
        let [next, answered_seq_num, reported_event] = self.stored_numbers();
        Numbers { next: next.max(1), progress: Progress { answered_seq_num, reported_event } }
    }

    fn msg_type(&self) -> &str {
        str::from_utf8(&self.bytes[HEADER_BYTES..][..self.bytes[1].into()]).unwrap_or_default()
    }

    fn message(&self) -> &[u8] {
        &self.bytes[HEADER_BYTES + usize::from(self.bytes[1])..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_with_an_offset_beyond_its_journal_is_not_used() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ALFA.journal");
        let (mut records, _) = Records::open(&path).unwrap();
        records.add_message("0", b"first", Numbers { next: 2, ..Numbers::default() });
        records.commit().unwrap();
        let end = records.end;
        for starts in [[0, u64::MAX], [u64::MAX, 0]] {
            let entries = starts.map(|start| IndexEntry { number: 1, start });
            let entries = Cow::Borrowed(&entries[..]);
            records.index_file().write(&SavedIndex { end, day: Day::default(), entries });
            assert_eq!(records.load().unwrap().numbers.next, 2);
            assert_eq!(records.index, [IndexEntry { number: 1, start: 0 }]);
        }
    }
}

//! The journal's file: an append-only series of records, the last of which has the current sequence
//! numbers.
//!
//! A record has these little-endian fields: length (4 bytes), CRC-32C (4), kind (1), size of the
//! `MsgType` (1), next outbound `MsgSeqNum` (8), last answered inbound `MsgSeqNum` (8), last
//! reported event (8). The `MsgType` and the message follow. Length and checksum cover everything
//! after the checksum. A torn last record, left by a crash of the host, is truncated on opening.

use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use ironfix_core::message::MsgType;
use ironfix_store::StoredMessage;

use crate::session_state::Progress;

/// The kind of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A message that was sent.
    Message = 1,
    /// A checkpoint: only the sequence numbers.
    Numbers = 2,
    /// A checkpoint that also requires the next logon to reset both sequence numbers to 1.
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

/// A trading day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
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
    /// The `MsgSeqNum` of the last stored message, or 0.
    last: u64,
    /// A reusable buffer for the record being written.
    record: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct IndexEntry {
    number: u64,
    start: u64,
}

/// Bounds the scan for a message. An index entry takes 16 bytes of memory.
const INDEX_STRIDE_BYTES: u64 = 16 * 1_024;
/// Length and checksum.
const PREFIX_BYTES: usize = 8;
/// The fixed fields after the checksum.
const HEADER_BYTES: usize = 26;
/// A larger length is corruption: messages are limited to 128 KiB.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// A broker's messages are confidential.
const OWNER_ONLY: u32 = 0o600;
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
        let (index, record) = (Vec::new(), Vec::new());
        let mut records = Self { path: path.to_owned(), file, end: 0, index, last: 0, record };
        let recovered = records.load()?;
        Ok((records, recovered))
    }

    fn load(&mut self) -> io::Result<Recovered> {
        let mut recovered = Recovered::default();
        recovered.numbers.next = 1;
        let mut reader = RecordReader::new(&self.file, 0)?;
        let (mut index, mut last) = (Vec::new(), 0);
        while let Some(record) = reader.next()? {
            recovered.numbers = record.numbers();
            recovered.is_reset_owed = record.is(Kind::ResetOwed);
            if record.is(Kind::Message) {
                last = recovered.numbers.next - 1;
                add_to_index(&mut index, last, record.start);
            } else if record.is(Kind::Day) {
                let event =
                    record.message().first_chunk().map_or(0, |event| u64::from_le_bytes(*event));
                recovered.day = Day { event, first: recovered.numbers.next };
            }
        }
        let end = reader.start;
        if end < self.file.metadata()?.len() {
            let path = self.path.display();
            tracing::warn!("{path}: truncated to {end} bytes at an incomplete or corrupt record");
            self.file.set_len(end)?;
        }
        (self.end, self.index, self.last) = (end, index, last);
        Ok(recovered)
    }

    /// Appends a record without a message.
    pub(super) fn append_checkpoint(&mut self, kind: Kind, numbers: Numbers) -> io::Result<()> {
        self.append(kind, "", &[], numbers)
    }

    /// Appends the start of a trading day.
    pub(super) fn begin_day(&mut self, event: u64, numbers: Numbers) -> io::Result<()> {
        self.append(Kind::Day, "", &event.to_le_bytes(), numbers)
    }

    /// Appends the message with `MsgSeqNum` `numbers.next - 1`. Stored messages with that number or
    /// a higher one were never sent, and are removed.
    pub(super) fn append_message(
        &mut self,
        kind: &MsgType,
        message: &[u8],
        numbers: Numbers,
    ) -> io::Result<()> {
        let number = numbers.next - 1;
        if number <= self.last {
            self.end = self.find(number)?;
            self.file.set_len(self.end)?;
            self.index.retain(|entry| entry.number < number);
        }
        let start = self.end;
        self.append(Kind::Message, kind.as_str(), message, numbers)?;
        self.last = number;
        add_to_index(&mut self.index, number, start);
        Ok(())
    }

    fn append(
        &mut self,
        kind: Kind,
        msg_type: &str,
        message: &[u8],
        Numbers { next, progress }: Numbers,
    ) -> io::Result<()> {
        let record = &mut self.record;
        record.clear();
        record.extend([0; PREFIX_BYTES]);
        record.extend([kind as u8, u8::try_from(msg_type.len()).unwrap_or(0)]);
        for number in [next, progress.answered_seq_num, progress.reported_event] {
            record.extend(number.to_le_bytes());
        }
        record.extend(msg_type.as_bytes());
        record.extend(message);
        let length = u32::try_from(record.len() - PREFIX_BYTES).map_err(io::Error::other)?;
        let checksum = crc32c::crc32c(&record[PREFIX_BYTES..]);
        record[..4].copy_from_slice(&length.to_le_bytes());
        record[4..PREFIX_BYTES].copy_from_slice(&checksum.to_le_bytes());
        // `end` advances only on success, so the next record overwrites a partial write, which
        // would otherwise hide all later records.
        self.file.write_all_at(record, self.end)?;
        self.end += record.len() as u64;
        Ok(())
    }

    /// At most `limit` messages with a `MsgSeqNum` from `begin` to `end`, in sequence.
    pub(super) fn messages(
        &self,
        begin: u64,
        end: u64,
        limit: usize,
    ) -> io::Result<Vec<StoredMessage>> {
        let mut messages = Vec::new();
        let mut reader = RecordReader::new(&self.file, self.indexed_offset(begin))?;
        while messages.len() < limit
            && reader.start < self.end
            && let Some(record) = reader.next()?
        {
            let number = record.numbers().next - 1;
            if !record.is(Kind::Message) {
                continue;
            }
            if number > end {
                break;
            }
            if number >= begin {
                let kind = MsgType::new(record.msg_type()).map_err(io::Error::other)?;
                let message = Bytes::copy_from_slice(record.message());
                messages.push(StoredMessage::new(number, kind, message));
            }
        }
        Ok(messages)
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
        new.begin_day(recovered.day.event, first)?;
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
        new.begin_day(recovered.day.event, recovered.numbers)?;
        new.replace(self, recovered)
    }

    fn create_replacement(&self) -> io::Result<Self> {
        let path = self.path.with_extension("new");
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true).mode(OWNER_ONLY);
        let file = options.open(path)?;
        file.try_lock().map_err(io::Error::from)?;
        let (index, record) = (Vec::new(), Vec::new());
        Ok(Self { path: self.path.clone(), file, end: 0, index, last: 0, record })
    }

    /// Appends a checkpoint to the new file, syncs it, and renames it over the old one.
    fn replace(mut self, old: &mut Self, recovered: Recovered) -> io::Result<()> {
        let kind = if recovered.is_reset_owed { Kind::ResetOwed } else { Kind::Numbers };
        self.append_checkpoint(kind, recovered.numbers)?;
        self.file.sync_all()?;
        std::fs::rename(self.path.with_extension("new"), &self.path)?;
        *old = self;
        Ok(())
    }

    /// Approximate size of the messages below this `MsgSeqNum`.
    pub(super) fn bytes_before(&self, number: u64) -> u64 {
        self.indexed_offset(number).min(self.end)
    }

    pub(super) fn created(&self) -> io::Result<std::time::SystemTime> {
        self.file.metadata()?.created()
    }
}

/// Adds an index entry if the previous one is far enough back.
fn add_to_index(index: &mut Vec<IndexEntry>, number: u64, start: u64) {
    if index.last().is_none_or(|last| start - last.start >= INDEX_STRIDE_BYTES) {
        index.push(IndexEntry { number, start });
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
        let [length, checksum] = [&prefix[..4], &prefix[4..]]
            .map(|number| u32::from_le_bytes(number.try_into().unwrap_or_default()));
        let length = length as usize;
        if !(HEADER_BYTES..=RECORD_BYTES_MAX).contains(&length) {
            return Ok(None);
        }
        let mut bytes = std::mem::take(&mut self.bytes);
        bytes.resize(length, 0);
        let is_complete = self.try_fill(&mut bytes)?;
        self.bytes = bytes;
        let bytes = &self.bytes[..];
        if !is_complete
            || HEADER_BYTES + usize::from(bytes[1]) > length
            || crc32c::crc32c(bytes) != checksum
        {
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

    fn numbers(&self) -> Numbers {
        let number = |offset: usize| {
            u64::from_le_bytes(self.bytes[offset..offset + 8].try_into().unwrap_or_default())
        };
        Numbers {
            next: number(2),
            progress: Progress { answered_seq_num: number(10), reported_event: number(18) },
        }
    }

    fn msg_type(&self) -> &str {
        str::from_utf8(&self.bytes[HEADER_BYTES..][..self.bytes[1].into()]).unwrap_or_default()
    }

    fn message(&self) -> &[u8] {
        &self.bytes[HEADER_BYTES + usize::from(self.bytes[1])..]
    }
}

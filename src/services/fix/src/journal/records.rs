//! The file of a journal: records one after the other, the last one of which has the numbers that
//! are valid.
//!
//! A record is `length | checksum | kind | size of the type | next message to send | done | told`,
//! the message's type, and the message, as little-endian integers of 4, 4, 1, 1, 8, 8 and 8 bytes.
//! The length counts what follows the checksum. What a crash of the machine leaves of the last
//! record is cut off.

use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use ironfix_core::message::MsgType;
use ironfix_store::StoredMessage;

use crate::session_state::Progress;

/// What a record is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A message that was sent.
    Message = 1,
    /// The numbers alone.
    Numbers = 2,
    /// The numbers, and the next logon must begin both at 1.
    ResetOwed = 3,
    /// The numbers with which a trading day begins. Instead of a message it has the day's first
    /// event, in 8 bytes.
    Day = 4,
}

/// What each record says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Numbers {
    /// The number of the next message to send.
    pub(super) next: u64,
    pub(super) progress: Progress,
}

/// What the records say together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Found {
    pub(super) numbers: Numbers,
    pub(super) is_reset_owed: bool,
    pub(super) day: Day,
}

/// A trading day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Day {
    /// The event that began it.
    pub(super) event: u64,
    /// The number of the first message that was sent on it.
    pub(super) first: u64,
}

pub(super) struct Records {
    path: PathBuf,
    file: File,
    end: u64,
    /// Where some of the messages are: the first one, and others at least [`MARK_BYTES`] apart.
    marks: Vec<Mark>,
    /// The number of the last message that is here, or 0.
    last: u64,
    /// The record that is written, to use its memory again.
    record: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Mark {
    number: u64,
    start: u64,
}

/// What is read at most to find a message. A mark takes 16 bytes of memory.
const MARK_BYTES: u64 = 16 * 1_024;
/// Length and checksum.
const PREFIX_BYTES: usize = 8;
/// The fields after them that each record has.
const HEAD_BYTES: usize = 26;
/// No record is longer: a message has at most some kilobytes.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// Only the owner may read what a broker did.
const OWNER_ONLY: u32 = 0o600;
/// Fewer bytes are not removed: copying the rest of the file would cost more than they take.
pub(super) const TRIM_BYTES: u64 = 1 << 20;

impl Records {
    /// Opens the file at `path`, or creates it.
    pub(super) fn open(path: &Path) -> io::Result<(Self, Found)> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(OWNER_ONLY);
        let file = options.open(path)?;
        file.try_lock().map_err(|_| {
            let why = "another rialto fix has this session; each needs a --state of its own";
            io::Error::new(ErrorKind::ResourceBusy, why)
        })?;
        let (marks, record) = (Vec::new(), Vec::new());
        let mut records = Self { path: path.to_owned(), file, end: 0, marks, last: 0, record };
        let found = records.load()?;
        Ok((records, found))
    }

    fn load(&mut self) -> io::Result<Found> {
        let mut found = Found::default();
        found.numbers.next = 1;
        let mut walk = Walk::new(&self.file, 0)?;
        let (mut marks, mut last) = (Vec::new(), 0);
        while let Some(record) = walk.next()? {
            found.numbers = record.numbers();
            found.is_reset_owed = record.is(Kind::ResetOwed);
            if record.is(Kind::Message) {
                last = found.numbers.next - 1;
                mark(&mut marks, last, record.start);
            } else if record.is(Kind::Day) {
                let event =
                    record.message().first_chunk().map_or(0, |event| u64::from_le_bytes(*event));
                found.day = Day { event, first: found.numbers.next };
            }
        }
        let end = walk.start;
        if end < self.file.metadata()?.len() {
            let path = self.path.display();
            tracing::warn!("{path}: cut off after {end} bytes, where a crash left half a record");
            self.file.set_len(end)?;
        }
        (self.end, self.marks, self.last) = (end, marks, last);
        Ok(found)
    }

    /// Adds a record without a message.
    pub(super) fn note(&mut self, kind: Kind, numbers: Numbers) -> io::Result<()> {
        self.append(kind, "", &[], numbers)
    }

    /// Adds the beginning of a trading day.
    pub(super) fn begin_day(&mut self, event: u64, numbers: Numbers) -> io::Result<()> {
        self.append(Kind::Day, "", &event.to_le_bytes(), numbers)
    }

    /// Adds a message, whose number is the one before the next. One with the same number was never
    /// sent, and is removed.
    pub(super) fn file(
        &mut self,
        kind: &MsgType,
        message: &[u8],
        numbers: Numbers,
    ) -> io::Result<()> {
        let number = numbers.next - 1;
        if number <= self.last {
            self.end = self.find(number)?;
            self.file.set_len(self.end)?;
            self.marks.retain(|mark| mark.number < number);
        }
        let start = self.end;
        self.append(Kind::Message, kind.as_str(), message, numbers)?;
        self.last = number;
        mark(&mut self.marks, number, start);
        Ok(())
    }

    fn append(
        &mut self,
        kind: Kind,
        message_kind: &str,
        message: &[u8],
        Numbers { next, progress }: Numbers,
    ) -> io::Result<()> {
        let record = &mut self.record;
        record.clear();
        record.extend([0; PREFIX_BYTES]);
        record.extend([kind as u8, u8::try_from(message_kind.len()).unwrap_or(0)]);
        for number in [next, progress.done, progress.told] {
            record.extend(number.to_le_bytes());
        }
        record.extend(message_kind.as_bytes());
        record.extend(message);
        let length = u32::try_from(record.len() - PREFIX_BYTES).map_err(io::Error::other)?;
        let checksum = crc32c::crc32c(&record[PREFIX_BYTES..]);
        record[..4].copy_from_slice(&length.to_le_bytes());
        record[4..PREFIX_BYTES].copy_from_slice(&checksum.to_le_bytes());
        // If only half of it is written, the next record is written over it: half a record would
        // hide all later ones.
        self.file.write_all_at(record, self.end)?;
        self.end += record.len() as u64;
        Ok(())
    }

    /// At most `limit` messages with these numbers, in their order.
    pub(super) fn messages(
        &self,
        begin: u64,
        end: u64,
        limit: usize,
    ) -> io::Result<Vec<StoredMessage>> {
        let mut messages = Vec::new();
        let mut walk = Walk::new(&self.file, self.mark_before(begin))?;
        while messages.len() < limit
            && walk.start < self.end
            && let Some(record) = walk.next()?
        {
            let number = record.numbers().next - 1;
            if !record.is(Kind::Message) {
                continue;
            }
            if number > end {
                break;
            }
            if number >= begin {
                let kind = MsgType::new(record.message_kind()).map_err(io::Error::other)?;
                let message = Bytes::copy_from_slice(record.message());
                messages.push(StoredMessage::new(number, kind, message));
            }
        }
        Ok(messages)
    }

    /// Where the first message with this number or a higher one is, or else the end.
    fn find(&self, number: u64) -> io::Result<u64> {
        let mut walk = Walk::new(&self.file, self.mark_before(number))?;
        while walk.start < self.end
            && let Some(record) = walk.next()?
        {
            if record.is(Kind::Message) && record.numbers().next > number {
                return Ok(record.start);
            }
        }
        Ok(self.end)
    }

    fn mark_before(&self, number: u64) -> u64 {
        let behind = self.marks.partition_point(|mark| mark.number <= number);
        self.marks.get(behind.saturating_sub(1)).map_or(self.end, |mark| mark.start)
    }

    /// Removes the messages before this one if they are most of the file. The old file is there
    /// until the new one is whole.
    pub(super) fn trim(&mut self, before: u64, found: Found) -> io::Result<()> {
        if self.end < TRIM_BYTES {
            return Ok(());
        }
        let start = self.find(before)?;
        if start < TRIM_BYTES || start < self.end / 2 {
            return Ok(());
        }
        let mut anew = self.anew()?;
        let first = Numbers { next: found.day.first, ..found.numbers };
        anew.begin_day(found.day.event, first)?;
        let mut rest = &self.file;
        rest.seek(SeekFrom::Start(start))?;
        let mut copy = &anew.file;
        copy.seek(SeekFrom::Start(anew.end))?;
        io::copy(&mut rest.take(self.end - start), &mut copy)?;
        anew.end += self.end - start;
        anew.replace(self, found)?;
        self.load()?;
        Ok(())
    }

    /// Removes all messages, and continues with these numbers.
    pub(super) fn reset(&mut self, found: Found) -> io::Result<()> {
        let mut anew = self.anew()?;
        anew.begin_day(found.day.event, found.numbers)?;
        anew.replace(self, found)
    }

    fn anew(&self) -> io::Result<Self> {
        let path = self.path.with_extension("new");
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true).mode(OWNER_ONLY);
        let file = options.open(path)?;
        file.try_lock().map_err(io::Error::from)?;
        let (marks, record) = (Vec::new(), Vec::new());
        Ok(Self { path: self.path.clone(), file, end: 0, marks, last: 0, record })
    }

    /// Ends the new file with the numbers that are valid, and takes the place of the old one.
    fn replace(mut self, old: &mut Self, found: Found) -> io::Result<()> {
        let kind = if found.is_reset_owed { Kind::ResetOwed } else { Kind::Numbers };
        self.note(kind, found.numbers)?;
        self.file.sync_all()?;
        std::fs::rename(self.path.with_extension("new"), &self.path)?;
        *old = self;
        Ok(())
    }

    /// Bytes of the messages before this one.
    pub(super) fn bytes_before(&self, number: u64) -> u64 {
        self.mark_before(number).min(self.end)
    }

    pub(super) fn created(&self) -> io::Result<std::time::SystemTime> {
        self.file.metadata()?.created()
    }
}

/// Notes where a message is if the last mark is far enough away.
fn mark(marks: &mut Vec<Mark>, number: u64, start: u64) {
    if marks.last().is_none_or(|last| start - last.start >= MARK_BYTES) {
        marks.push(Mark { number, start });
    }
}

/// Reads records one after the other.
struct Walk<'a> {
    file: BufReader<&'a File>,
    /// Where the next record is.
    start: u64,
    bytes: Vec<u8>,
}

/// A record without length and checksum.
struct Record<'a> {
    start: u64,
    bytes: &'a [u8],
}

impl<'a> Walk<'a> {
    fn new(mut file: &'a File, start: u64) -> io::Result<Self> {
        file.seek(SeekFrom::Start(start))?;
        Ok(Self { file: BufReader::with_capacity(64 * 1_024, file), start, bytes: Vec::new() })
    }

    /// The next record; `None` if there is no whole one.
    fn next(&mut self) -> io::Result<Option<Record<'_>>> {
        let mut prefix = [0; PREFIX_BYTES];
        if !self.fills(&mut prefix)? {
            return Ok(None);
        }
        let [length, checksum] = [&prefix[..4], &prefix[4..]]
            .map(|number| u32::from_le_bytes(number.try_into().unwrap_or_default()));
        let length = length as usize;
        if !(HEAD_BYTES..=RECORD_BYTES_MAX).contains(&length) {
            return Ok(None);
        }
        let mut bytes = std::mem::take(&mut self.bytes);
        bytes.resize(length, 0);
        let is_whole = self.fills(&mut bytes)?;
        self.bytes = bytes;
        let bytes = &self.bytes[..];
        if !is_whole
            || HEAD_BYTES + usize::from(bytes[1]) > length
            || crc32c::crc32c(bytes) != checksum
        {
            return Ok(None);
        }
        let start = self.start;
        self.start += (PREFIX_BYTES + length) as u64;
        Ok(Some(Record { start, bytes }))
    }

    /// Whether the file has so many more bytes, which it reads.
    fn fills(&mut self, bytes: &mut [u8]) -> io::Result<bool> {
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
        let number = |place: usize| {
            u64::from_le_bytes(self.bytes[place..place + 8].try_into().unwrap_or_default())
        };
        Numbers { next: number(2), progress: Progress { done: number(10), told: number(18) } }
    }

    fn message_kind(&self) -> &str {
        str::from_utf8(&self.bytes[HEAD_BYTES..][..self.bytes[1].into()]).unwrap_or_default()
    }

    fn message(&self) -> &[u8] {
        &self.bytes[HEAD_BYTES + usize::from(self.bytes[1])..]
    }
}

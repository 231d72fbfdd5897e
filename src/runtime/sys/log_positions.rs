//! The positions file of a log: tells readers in all processes how far its writer is.
//!
//! It also names the log's [hot segments](super::log_memory::HotSegments). Contents from before the
//! machine's boot, or from before the file system was mounted, are ignored, because the pages they
//! refer to may have been only in memory.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rialto_protocol::types::Position;

use super::disk::file::{self, BootId, Presence};
use super::disk::{access_times, cache_mark, sectors};
use super::words::SharedWords;

/// The name of the file in a log's directory.
pub const POSITIONS_FILE: &str = "positions";

/// The link in a log's directory to that of its hot segments, and the extension of their files.
pub const HOT_LINK: &str = "hot";

/// The hot segments of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct HotRange {
    /// Random for each writer, so that no other file can pass for one of these.
    pub(super) token: u64,
    pub(super) numbers: Range<u64>,
}

impl HotRange {
    pub(super) fn file_name(token: u64, number: u64) -> String {
        format!("{number:08}.{token:016x}.{HOT_LINK}")
    }

    /// Where a hot segment of the log in `directory` may be: in memory, or beside the log.
    pub(super) fn paths(&self, directory: &Path, number: u64) -> [PathBuf; 2] {
        let name = Self::file_name(self.token, number);
        [directory.join(HOT_LINK).join(&name), directory.join(name)]
    }
}

/// Whether the positions file of the log in `directory` names hot segments, whether or not they
/// still exist. The files of the segments may then lack the log's end.
#[must_use]
pub fn names_hot_segments(directory: &Path) -> bool {
    let mut magic = [0; 8];
    let file = File::open(directory.join(POSITIONS_FILE));
    let read = file.and_then(|file| sectors::read_exact_at(&file, &mut magic, 0));
    read.is_ok() && u64::from_le_bytes(magic) == HOT_MAGIC
}

/// The commit position of the log in `directory`, if it was written since the machine's boot and
/// since the file system was mounted.
///
/// # Errors
/// An error of the operating system.
pub fn committed_in_this_boot(directory: &Path) -> io::Result<Option<Position>> {
    let positions = Positions::of_this_boot(directory)?;
    Ok(positions.map(|positions| Position(positions.load(COMMIT_WORD))))
}

/// The state of a log's writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriterState {
    /// A process has the log open for writing.
    Lives,
    /// There is no writer: the last one closed the log in order, or there was none since the
    /// machine's boot.
    Closed,
    /// There is no writer: the last one ended without closing the log.
    Died,
}

/// The mapped positions file, as described in `docs/reference/formats/log.md`.
#[derive(Debug)]
pub(super) struct Positions {
    words: SharedWords,
    /// Used to check whether the writer exists.
    file: File,
}

/// The size of the file.
pub const POSITIONS_BYTES: u64 = 4096;
const POSITIONS_MAGIC: u64 = u64::from_le_bytes(*b"RLPOSIT1");
/// The magic while the log has hot segments. Release 0.2.0 takes such a file for one of an earlier
/// boot, and so does not trust the incomplete files of the segments.
const HOT_MAGIC: u64 = u64::from_le_bytes(*b"RLPOSIT2");
const MAGIC_WORD: usize = 0;
const BOOT_WORDS: [usize; 2] = [2, 3];
// In separate cache lines, so that an append does not disturb processes that wait for a commit.
pub(super) const APPEND_WORD: usize = 8;
pub(super) const COMMIT_WORD: usize = 16;
// Readers load these two with the commit position, and they rarely change.
/// Rises whenever hot segments begin or end, which outdates the mappings of unfinished segments.
const STARTS_WORD: usize = 17;
const HOT_FIRST_WORD: usize = 18;
const HOT_END_WORD: usize = 29;
const HOT_TOKEN_WORD: usize = 4;
/// The inode of the log's directory, which a copy of the log does not have.
const HOT_INODE_WORD: usize = 5;
/// The files of the segments are durable up to here.
const DURABLE_WORD: usize = 30;
/// No log has this many hot segments.
const HOT_COUNT_LIMIT: u64 = 1 << 20;
/// The start and the end of [`LogMemory::routine`](super::log_memory::LogMemory::routine).
const ROUTINE_WORDS: [usize; 2] = [9, 10];
const CLOSED_WORD: usize = 24;
/// 1 if the file was marked: see [`cache_mark`].
const MARKED_WORD: usize = 25;
/// The id of the mount through which the writer opened the file; 0 if the kernel does not tell.
const MOUNT_WORD: usize = 26;
/// A copy of the first boot word: the ring is of this boot. Earlier releases write no ring.
const RING_BOOT_WORD: usize = 27;
/// A ring of earlier routine ranges, each with its start and its end.
const RING_WORDS: Range<usize> = 32..WORDS;
/// A shorter range is not worth a place in the ring.
const RING_BYTES_MIN: u64 = 32 << 10;
/// The number of ranges that were put into the ring.
const RING_COUNT_WORD: usize = 28;
const WORDS: usize = 512;

impl Positions {
    /// Maps the file for reading. `None` if it does not exist, or if it was written before the
    /// machine's boot or before its file system was mounted.
    /// Also `None` if the writer has died, and its hot segments are gone.
    pub(super) fn of_this_boot(directory: &Path) -> io::Result<Option<Self>> {
        let file = match File::open(directory.join(POSITIONS_FILE)) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        // A file that must come from a bad sector is not one of this boot.
        if sectors::read_exact_at(&file, &mut [0], 0).is_err_and(|it| sectors::is_unreadable(&it)) {
            return Ok(None);
        }
        let words = match SharedWords::read(&file, WORDS) {
            Ok(words) => words,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            Err(error) => return Err(error),
        };
        let positions = Self { words, file };
        let is_valid = positions.is_of(file::boot_id()?) && positions.has_its_hot(directory)?;
        Ok(is_valid.then_some(positions))
    }

    /// Whether the hot segments that the file names, if any, are this log's and still exist.
    fn has_its_hot(&self, directory: &Path) -> io::Result<bool> {
        let Some(hot) = self.hot() else { return Ok(true) };
        let count = hot.numbers.end.checked_sub(hot.numbers.start);
        let is_possible = count.is_some_and(|count| count < HOT_COUNT_LIMIT)
            && hot.numbers.end < 1 << 30
            && self.durable().is_none_or(Position::is_possible);
        if !is_possible || directory.metadata()?.ino() != self.load(HOT_INODE_WORD) {
            return Ok(false);
        }
        if self.writer()? == WriterState::Lives {
            return Ok(true);
        }
        // Without the right to look, a reader later gets the error that names the remedy.
        let exists = |path: &PathBuf| path.try_exists().unwrap_or(true);
        let mut numbers = hot.numbers.clone();
        let has_all = numbers.all(|number| hot.paths(directory, number).iter().any(exists));
        // A start may have written them out in the meantime.
        Ok(has_all || self.hot() != Some(hot))
    }

    /// Maps the file for writing, without becoming the log's writer.
    pub(super) fn to_change(directory: &Path) -> io::Result<Self> {
        let file = File::options().read(true).write(true).open(directory.join(POSITIONS_FILE))?;
        Ok(Self { words: SharedWords::write(&file, WORDS)?, file })
    }

    /// The hot segments, if there are any.
    #[inline]
    pub(super) fn hot(&self) -> Option<HotRange> {
        (self.load(MAGIC_WORD) == HOT_MAGIC).then(|| HotRange {
            token: self.load(HOT_TOKEN_WORD),
            numbers: self.hot_first()..self.load(HOT_END_WORD),
        })
    }

    #[inline]
    pub(super) fn hot_first(&self) -> u64 {
        self.load(HOT_FIRST_WORD)
    }

    /// See [`STARTS_WORD`].
    #[inline]
    pub(super) fn starts(&self) -> u64 {
        self.load(STARTS_WORD)
    }

    /// The durable position, while there are hot segments.
    pub(super) fn durable(&self) -> Option<Position> {
        (self.load(MAGIC_WORD) == HOT_MAGIC).then(|| Position(self.load(DURABLE_WORD)))
    }

    pub(super) fn set_durable(&self, position: Position) {
        self.store(DURABLE_WORD, position.0);
    }

    /// Names hot segments whose files exist. The magic makes the other words count.
    pub(super) fn begin_hot(&self, hot: &HotRange, inode: u64, durable: Position) {
        self.store(HOT_TOKEN_WORD, hot.token);
        self.store(HOT_INODE_WORD, inode);
        self.store(HOT_FIRST_WORD, hot.numbers.start);
        self.store(HOT_END_WORD, hot.numbers.end);
        self.set_durable(durable);
        self.switch_to(HOT_MAGIC);
    }

    pub(super) fn extend_hot(&self, end: u64) {
        self.store(HOT_END_WORD, end);
    }

    /// Sends readers of the segments before `first` to the disk.
    pub(super) fn give_up_hot(&self, first: u64) {
        self.store(HOT_FIRST_WORD, first);
    }

    /// Says that the files of the segments have the whole log.
    pub(super) fn end_hot(&self) {
        self.switch_to(POSITIONS_MAGIC);
    }

    /// A reader loads the count first, so a mapping is never newer by its count than by its file.
    fn switch_to(&self, magic: u64) {
        self.store(MAGIC_WORD, magic);
        self.store(STARTS_WORD, self.starts().wrapping_add(1));
    }

    /// Maps the file for writing, records the current boot in it, and sets the append position. The
    /// writer counts as existing as long as the returned presence lives.
    pub(super) fn start(
        directory: &Path,
        begin: Position,
        end: Position,
    ) -> io::Result<(Self, Presence)> {
        // Readers of the log must not wait for the disk only to record their access.
        access_times::turn_off(directory);
        let path = directory.join(POSITIONS_FILE);
        // Hot segments that were not written out are lost. The commit position then falls, so the
        // readers that still map this file must not see the new one.
        if names_hot_segments(directory) {
            fs::remove_file(&path)?;
        }
        let file =
            File::options().read(true).write(true).create(true).truncate(false).open(&path)?;
        file::allocate(&file, POSITIONS_BYTES)?;
        sectors::write_unreadable(&file, &[0], 0)?;
        let words = SharedWords::write(&file, WORDS)?;
        // Checked before the file is marked again.
        let positions = Self { words, file: File::open(&path)? };
        let is_of_this_boot = positions.is_of(file::boot_id()?);
        let is_marked = cache_mark::mark(&file);
        let presence = Presence::show(file)?;
        let presence = presence.ok_or(io::ErrorKind::WouldBlock)?;
        let boot = file::boot_id()?;
        if !is_of_this_boot {
            positions.store(BOOT_WORDS[0], 0);
            positions.store(COMMIT_WORD, begin.0);
        }
        let committed = Position(positions.load(COMMIT_WORD));
        assert!(committed <= end, "the log ends at {end}, before its commit position {committed}");
        positions.store(APPEND_WORD, end.0);
        positions.store(ROUTINE_WORDS[1], 0);
        positions.store(ROUTINE_WORDS[0], end.0);
        // Only the ends, so that a reader's race cannot lengthen a range.
        for end in RING_WORDS.skip(1).step_by(2) {
            positions.store(end, 0);
        }
        positions.store(RING_COUNT_WORD, 0);
        // Set after the presence: a reader that finds neither presence nor this flag has found a
        // writer that died.
        positions.store(CLOSED_WORD, 0);
        positions.store(MARKED_WORD, is_marked.into());
        positions.store(MOUNT_WORD, cache_mark::mount_id(&positions.file).unwrap_or(0));
        positions.store(MAGIC_WORD, POSITIONS_MAGIC);
        // The boot id is stored last, so that a reader that sees it also sees the positions.
        let [first, second] = boot_words(boot);
        positions.store(RING_BOOT_WORD, first);
        positions.store(BOOT_WORDS[1], second);
        positions.store(BOOT_WORDS[0], first);
        Ok((positions, presence))
    }

    /// The routine ranges that are known: the newest, and then earlier ones in any order.
    pub(super) fn routines(&self) -> impl Iterator<Item = Range<Position>> {
        let has_ring = self.load(RING_BOOT_WORD) == self.load(BOOT_WORDS[0]);
        let ring = RING_WORDS.step_by(2).take_while(move |_| has_ring);
        [ROUTINE_WORDS[0]].into_iter().chain(ring).map(|word| {
            // Both only rise, and the writer stores the start first. So a race shortens the range.
            let end = Position(self.load(word + 1));
            Position(self.load(word))..end
        })
    }

    #[inline]
    pub(super) fn note_frame(&self, frame: Range<Position>, is_routine: bool) {
        if is_routine {
            return self.store(ROUTINE_WORDS[1], frame.start.0);
        }
        let start = self.load(ROUTINE_WORDS[0]);
        if frame.start.0 >= start + RING_BYTES_MIN {
            let count = self.load(RING_COUNT_WORD);
            let word =
                RING_WORDS.start + usize::try_from(2 * count).unwrap_or(0) % RING_WORDS.len();
            self.store(word, start);
            self.store(word + 1, frame.start.0);
            self.store(RING_COUNT_WORD, count + 1);
        }
        self.store(ROUTINE_WORDS[0], frame.end.0);
    }

    /// Records that the writer closes the log in order.
    pub(super) fn close(&self) {
        self.store(CLOSED_WORD, 1);
    }

    /// The state of the log's writer.
    pub(super) fn writer(&self) -> io::Result<WriterState> {
        if Presence::is_shown(&self.file)? {
            return Ok(WriterState::Lives);
        }
        if self.load(CLOSED_WORD) != 0 {
            return Ok(WriterState::Closed);
        }
        // A new writer may have started in the meantime.
        Ok(if Presence::is_shown(&self.file)? { WriterState::Lives } else { WriterState::Died })
    }

    fn is_of(&self, boot: BootId) -> bool {
        BOOT_WORDS.map(|word| self.load(word)) == boot_words(boot)
            && [POSITIONS_MAGIC, HOT_MAGIC].contains(&self.load(MAGIC_WORD))
            && [APPEND_WORD, COMMIT_WORD]
                .iter()
                .all(|&word| Position(self.load(word)).is_possible())
            && self.is_cached()
    }

    /// Whether the page cache is still the one in which the writer left the log. One of two signs
    /// is enough: the mark may disappear, and other mount namespaces have other mount ids.
    fn is_cached(&self) -> bool {
        self.load(MARKED_WORD) == 0
            || cache_mark::is_marked(&self.file)
            || cache_mark::mount_id(&self.file).is_some_and(|id| id == self.load(MOUNT_WORD))
    }

    #[inline]
    pub(super) fn load(&self, word: usize) -> u64 {
        self.words.load(word)
    }

    #[inline]
    pub(super) fn store(&self, word: usize, value: u64) {
        self.words.store(word, value);
    }
}

fn boot_words(boot: BootId) -> [u64; 2] {
    let number = u128::from_le_bytes(boot);
    #[expect(clippy::cast_possible_truncation, reason = "splits the number into its halves")]
    [number as u64, (number >> 64) as u64]
}

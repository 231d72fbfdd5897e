//! Snapshot files: the engine's state at a position of the command log, from which a restart can
//! continue.
//!
//! A file is never changed. It is written under another name, made durable and then renamed; the
//! previous snapshot is kept. Once commands are retired, a start needs a snapshot that both logs
//! reach. Only the engine interprets the content.
//!
//! | bytes | contents |
//! |---|---|
//! | 0-7 | `RLSNAPS1` |
//! | 8-63 | end of the command log: segment size, position, sequence, hash, index, time, term, 0 |
//! | 64-71 | state hash |
//! | 72-79 | bytes of the content |
//! | 80-87 | XXH3-64 of the content, which is the full state hash |
//! | 88-95 | end of the event log |
//! | 96-103 | chain hash of the event log at its end |
//! | 104-123 | zero |
//! | 124-127 | CRC-32C of bytes 0-123 |
//! | 128- | the content |

use std::fs::{self, File};
use std::hash::Hasher as _;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use rialto_protocol::types::{FrameChain, LINE_BYTES, Nanos, Position};
use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace_with};
use rialto_runtime::sys::disk::file::{create_directory, sync_directory};
use twox_hash::XxHash3_64;
use zerocopy::{FromBytes, FromZeros as _, Immutable, IntoBytes, KnownLayout};

use crate::{Frame, Landmark, Reader, StoreError};

/// Number of snapshots that are kept: the newest, and the previous one in case the newest is
/// damaged.
pub const SNAPSHOTS_KEPT: usize = 2;

/// The position at which a snapshot was taken, and the hash of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotMark {
    /// The chain of the command log after the last command in the snapshot.
    pub commands: FrameChain,
    /// The end of the event log at this point.
    pub events: Landmark,
    /// The state hash at this point.
    pub state_hash: u64,
}

/// The snapshots of a node.
#[derive(Clone, Debug)]
pub struct Snapshots {
    directory: PathBuf,
}

/// Why a snapshot cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotFileError {
    /// The operating system refused.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The failed action.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The file is damaged.
    #[error("{}: {what}; the snapshot cannot be used: remove the file", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The kind of damage.
        what: &'static str,
    },
    /// The snapshot has commands that the log does not have, or no longer has.
    #[error("it was taken at position {position}, but the log of {log} ends at {committed}")]
    Ahead {
        /// The position at which it was taken.
        position: Position,
        /// The kind of the log.
        log: crate::LogKind,
        /// The commit position of the log.
        committed: Position,
    },
    /// The log has another frame at the snapshot's position.
    #[error("it belongs to another log: the log of {log} has another frame at position {position}")]
    OtherLog {
        /// The position at which it was taken.
        position: Position,
        /// The kind of the log.
        log: crate::LogKind,
    },
    /// The log cannot be read at the snapshot's position.
    #[error(transparent)]
    Store(#[from] StoreError),
}

const MAGIC: [u8; 8] = *b"RLSNAPS1";
const EXTENSION: &str = "snapshot";
const UNFINISHED: &str = "new";
const USELESS: &str = "useless";
/// A larger content size means that the file is damaged, because no engine's snapshot is so large.
const CONTENT_BYTES_MAX: u64 = 1 << 40;
/// The content is read and hashed in parts of this size, which fit into the CPU's cache.
const PART_BYTES: usize = 1 << 18;

#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct Header {
    magic: [u8; 8],
    segment_bytes: u64,
    end: Position,
    next_sequence: u64,
    chain_hash: u64,
    index: u64,
    time: Nanos,
    term: u32,
    reserved: u32,
    state_hash: u64,
    content_bytes: u64,
    content_hash: u64,
    events_end: Position,
    events_hash: u64,
    reserved2: [u8; 20],
    crc: u32,
}

const HEADER_BYTES: usize = 128;
const _: () = assert!(size_of::<Header>() == HEADER_BYTES);

impl Snapshots {
    /// The snapshots in `directory`, which need not exist yet.
    #[must_use]
    pub fn new(directory: &Path) -> Self {
        Self { directory: directory.to_owned() }
    }

    /// The directory of the snapshots.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Writes a snapshot durably, and removes those that are no longer kept. Returns its path.
    /// If commands were retired, both logs must be durable up to `mark`.
    ///
    /// # Errors
    /// [`SnapshotFileError::Io`], for example if the disk is full. The existing snapshots are
    /// unchanged.
    pub fn store(&self, mark: &SnapshotMark, content: &[u8]) -> Result<PathBuf, SnapshotFileError> {
        let path = self.add(mark, content)?;
        for old in self.newest_first()?.into_iter().skip(SNAPSHOTS_KEPT) {
            fs::remove_file(&old).map_err(io_error("remove", &old))?;
        }
        Ok(path)
    }

    /// As [`Snapshots::store`], but removes none.
    ///
    /// # Errors
    /// As [`Snapshots::store`].
    #[doc(hidden)]
    pub fn add(&self, mark: &SnapshotMark, content: &[u8]) -> Result<PathBuf, SnapshotFileError> {
        create_directory(&self.directory).map_err(io_error("create", &self.directory))?;
        let name = format!("{:020}.{EXTENSION}", mark.commands.next_sequence - 1);
        let path = self.directory.join(name);
        let unfinished = path.with_extension(UNFINISHED);
        let written = replace_with(&path, &unfinished, UNRESTRICTED, |file| {
            file.write_all(Header::of(mark, content).as_bytes())?;
            file.write_all(content)
        });
        written.map_err(io_error("write", &path))?;
        Ok(path)
    }

    /// Makes the names of the files durable. The contents are durable before a file gets its name.
    ///
    /// # Errors
    /// [`SnapshotFileError::Io`].
    #[doc(hidden)]
    pub fn sync_names(&self) -> Result<(), SnapshotFileError> {
        sync_directory(&self.directory).map_err(io_error("sync", &self.directory))
    }

    /// The snapshot files, newest first. Their contents are not checked.
    ///
    /// # Errors
    /// [`SnapshotFileError::Io`].
    pub fn newest_first(&self) -> Result<Vec<PathBuf>, SnapshotFileError> {
        let mut snapshots = self.files(EXTENSION)?;
        snapshots.sort_unstable_by(|one, other| other.cmp(one));
        Ok(snapshots)
    }

    fn files(&self, extension: &str) -> Result<Vec<PathBuf>, SnapshotFileError> {
        let entries = match fs::read_dir(&self.directory) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(io_error("list", &self.directory)(error)),
        };
        let paths = entries.map(|entry| entry.map(|entry| entry.path()));
        let paths: Vec<_> =
            paths.collect::<Result<_, _>>().map_err(io_error("list", &self.directory))?;
        let is_wanted = |path: &PathBuf| path.extension().is_some_and(|own| own == extension);
        Ok(paths.into_iter().filter(is_wanted).collect())
    }

    /// Removes unfinished snapshots. May be called only by the sole writer of the directory, before
    /// its first snapshot.
    ///
    /// # Errors
    /// [`SnapshotFileError::Io`].
    pub fn remove_unfinished(&self) -> Result<(), SnapshotFileError> {
        for path in self.files(UNFINISHED)? {
            fs::remove_file(&path).map_err(io_error("remove", &path))?;
        }
        Ok(())
    }

    /// Renames an unusable snapshot, so that it does not count as one of those kept.
    ///
    /// # Errors
    /// [`SnapshotFileError::Io`].
    pub fn set_aside(path: &Path) -> Result<(), SnapshotFileError> {
        fs::rename(path, path.with_extension(USELESS)).map_err(io_error("rename", path))
    }

    /// Reads and checks a snapshot.
    ///
    /// # Errors
    /// [`SnapshotFileError::Damaged`] if any byte has changed.
    pub fn load(path: &Path) -> Result<(SnapshotMark, Vec<u8>), SnapshotFileError> {
        let (file, header) = Header::read(path)?;
        let bytes = header.content_len();
        let mut hash = XxHash3_64::new();
        let mut content = Vec::new();
        // A sparse file can be longer than any memory.
        content.try_reserve_exact(bytes).map_err(|error| io_error("read", path)(error.into()))?;
        while content.len() < bytes {
            let before = content.len();
            let part = PART_BYTES.min(bytes - before);
            let read = (&file).take(part as u64).read_to_end(&mut content);
            if read.map_err(io_error("read", path))? == 0 {
                return Err(io_error("read", path)(io::ErrorKind::UnexpectedEof.into()));
            }
            hash.write(&content[before..]);
        }
        header.check_content(path, &hash)?;
        Ok((header.mark(), content))
    }

    /// Checks all bytes of a snapshot, and returns its mark.
    ///
    /// # Errors
    /// As [`Snapshots::load`].
    pub fn check(path: &Path) -> Result<SnapshotMark, SnapshotFileError> {
        let (mut file, header) = Header::read(path)?;
        let mut hash = XxHash3_64::new();
        let mut left = header.content_len();
        let mut part = vec![0; left.min(PART_BYTES)];
        while left > 0 {
            let part = &mut part[..left.min(PART_BYTES)];
            file.read_exact(part).map_err(io_error("read", path))?;
            hash.write(part);
            left -= part.len();
        }
        header.check_content(path, &hash)?;
        Ok(header.mark())
    }

    /// The first bytes of a snapshot's content, which are not checked.
    ///
    /// # Errors
    /// As [`Snapshots::mark`].
    #[doc(hidden)]
    pub fn beginning(path: &Path, bytes: u64) -> Result<Vec<u8>, SnapshotFileError> {
        let (file, _) = Header::read(path)?;
        let mut beginning = Vec::new();
        file.take(bytes).read_to_end(&mut beginning).map_err(io_error("read", path))?;
        Ok(beginning)
    }

    /// Returns the mark in a snapshot's header. The content is not checked.
    ///
    /// # Errors
    /// [`SnapshotFileError::Damaged`] if the header is damaged, or the file has the wrong length.
    pub fn mark(path: &Path) -> Result<SnapshotMark, SnapshotFileError> {
        Ok(Header::read(path)?.1.mark())
    }
}

impl SnapshotMark {
    /// The mark after `frame` of a command log with segments of this size. `events` is the engine's
    /// end of the event log.
    #[must_use]
    pub fn behind(
        frame: &Frame<'_>,
        segment_bytes: u64,
        (events, state_hash): (&FrameChain, u64),
    ) -> Self {
        Self { commands: frame.chain(segment_bytes), events: Landmark::of(events), state_hash }
    }
}

impl Reader {
    /// Checks that the committed log has the frame that ends at `end`, with the same chain.
    ///
    /// # Errors
    /// [`SnapshotFileError::Ahead`], [`SnapshotFileError::OtherLog`], or an error of reading the
    /// log.
    pub fn has_passed(&mut self, end: &FrameChain) -> Result<(), SnapshotFileError> {
        let position = end.end;
        let log = self.kind();
        if position > self.committed() {
            return Err(SnapshotFileError::Ahead { position, log, committed: self.committed() });
        }
        let other = SnapshotFileError::OtherLog { position, log };
        if self.segment_bytes() != end.segment_bytes {
            return Err(other);
        }
        if position == Position::FIRST {
            return Ok(());
        }
        let Some(within) = position.0.checked_sub(LINE_BYTES as u64) else { return Err(other) };
        let segment_bytes = end.segment_bytes;
        let frame = match self.frame_containing(Position(within)) {
            Ok(frame) => frame,
            Err(StoreError::NoRecord { .. }) => return Err(other),
            Err(error) => return Err(error.into()),
        };
        if frame.chain(segment_bytes) == *end { Ok(()) } else { Err(other) }
    }
}

impl Header {
    /// Reads and checks the header and the length of a file. The returned file is positioned at the
    /// content.
    fn read(path: &Path) -> Result<(File, Self), SnapshotFileError> {
        let damaged = |what| SnapshotFileError::Damaged { path: path.to_owned(), what };
        let mut file = File::open(path).map_err(io_error("open", path))?;
        let length = file.metadata().map_err(io_error("read", path))?.len();
        let mut header = Self::new_zeroed();
        match file.read_exact(header.as_mut_bytes()) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(damaged("it ends within its header"));
            }
            read => read.map_err(io_error("read", path))?,
        }
        if header.magic != MAGIC {
            return Err(damaged("it is not a snapshot of this version"));
        }
        if header.crc != header.own_crc() || header.content_bytes > CONTENT_BYTES_MAX {
            return Err(damaged("its header is damaged"));
        }
        if !header.mark().commands.is_possible() || !header.events_end.is_possible() {
            return Err(damaged("a number in its header is out of range"));
        }
        if header.content_bytes != length - HEADER_BYTES as u64 {
            return Err(damaged("its length is wrong"));
        }
        Ok((file, header))
    }

    fn of(mark: &SnapshotMark, content: &[u8]) -> Self {
        let &SnapshotMark { commands, events, state_hash } = mark;
        let FrameChain { segment_bytes, end, next_sequence, hash, index, term, time } = commands;
        let mut header = Self {
            magic: MAGIC,
            segment_bytes,
            end,
            next_sequence,
            chain_hash: hash,
            index,
            time,
            term,
            reserved: 0,
            state_hash,
            content_bytes: content.len() as u64,
            content_hash: XxHash3_64::oneshot(content),
            events_end: events.end,
            events_hash: events.hash,
            reserved2: [0; 20],
            crc: 0,
        };
        header.crc = header.own_crc();
        header
    }

    fn content_len(&self) -> usize {
        usize::try_from(self.content_bytes).expect("a 64-bit machine")
    }

    fn check_content(&self, path: &Path, hash: &XxHash3_64) -> Result<(), SnapshotFileError> {
        if self.content_hash == hash.finish() {
            return Ok(());
        }
        Err(SnapshotFileError::Damaged { path: path.to_owned(), what: "its content is damaged" })
    }

    fn mark(&self) -> SnapshotMark {
        let &Self { segment_bytes, end, next_sequence, chain_hash, index, .. } = self;
        let &Self { time, term, state_hash, events_end: end_of_events, events_hash, .. } = self;
        let hash = chain_hash;
        let events = Landmark { end: end_of_events, hash: events_hash };
        let commands = FrameChain { segment_bytes, end, next_sequence, hash, index, term, time };
        SnapshotMark { commands, events, state_hash }
    }

    fn own_crc(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..HEADER_BYTES - size_of::<u32>()])
    }
}

fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SnapshotFileError {
    let path = path.to_owned();
    move |source| SnapshotFileError::Io { action, path, source }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn scratch() -> tempfile::TempDir {
        tempfile::tempdir_in("/dev/shm").unwrap()
    }

    fn mark(next_sequence: u64) -> SnapshotMark {
        let commands = FrameChain {
            end: Position(640 * next_sequence),
            next_sequence,
            hash: 7,
            index: 3,
            term: 2,
            time: Nanos(5),
            ..FrameChain::empty(1 << 20)
        };
        let events = Landmark { end: Position(64), hash: 13 };
        SnapshotMark { commands, events, state_hash: 11 }
    }

    #[test]
    fn the_two_newest_snapshots_are_kept() {
        let scratch = scratch();
        let snapshots = Snapshots::new(scratch.path());
        assert!(snapshots.newest_first().unwrap().is_empty());
        let paths = [9, 100, 20].map(|next| snapshots.store(&mark(next), b"content").unwrap());
        let kept = snapshots.newest_first().unwrap();
        assert_eq!(kept, [paths[1].clone(), paths[2].clone()]);
        assert_eq!(Snapshots::load(&kept[0]).unwrap(), (mark(100), b"content".to_vec()));
    }

    #[test]
    fn every_flipped_bit_and_every_missing_byte_is_detected() {
        let scratch = scratch();
        let path = Snapshots::new(scratch.path()).store(&mark(9), b"some content").unwrap();
        let whole = fs::read(&path).unwrap();
        for bit in 0..whole.len() * 8 {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            fs::write(&path, damaged).unwrap();
            let error = Snapshots::load(&path).unwrap_err();
            assert_matches!(error, SnapshotFileError::Damaged { .. }, "bit {bit}: {error}");
        }
        for length in 0..whole.len() {
            fs::write(&path, &whole[..length]).unwrap();
            assert!(Snapshots::load(&path).is_err(), "of {length} bytes");
        }
        fs::write(&path, [&whole[..], b"!"].concat()).unwrap();
        assert!(Snapshots::load(&path).is_err());
    }

    #[test]
    fn an_unfinished_snapshot_does_not_count() {
        let scratch = scratch();
        let snapshots = Snapshots::new(scratch.path());
        let path = snapshots.store(&mark(9), b"content").unwrap();
        let unfinished = scratch.path().join("00000000000000000099.new");
        fs::write(&unfinished, b"half").unwrap();
        assert_eq!(snapshots.newest_first().unwrap(), std::slice::from_ref(&path));
        snapshots.remove_unfinished().unwrap();
        assert!(!unfinished.exists() && path.exists());
    }

    #[test]
    fn a_full_disk_is_reported_and_keeps_the_other_snapshots() {
        // Nobody can create files in this directory, not even root.
        let error = Snapshots::new(Path::new("/proc/rialto")).store(&mark(9), b"content");
        assert_matches!(error, Err(SnapshotFileError::Io { .. }));
        let scratch = scratch();
        let snapshots = Snapshots::new(scratch.path());
        let path = snapshots.store(&mark(9), b"content").unwrap();
        // Every write to this device fails because it is full.
        let unfinished = scratch.path().join(format!("{:020}.new", 19));
        std::os::unix::fs::symlink("/dev/full", unfinished).unwrap();
        let error = snapshots.store(&mark(20), b"content").unwrap_err();
        assert!(error.to_string().contains("No space left on device"), "{error}");
        assert_eq!(snapshots.newest_first().unwrap(), [path]);
    }

    #[test]
    fn a_number_out_of_range_is_damage_although_the_checksum_is_valid() {
        let scratch = scratch();
        let path = scratch.path().join("forged.snapshot");
        let sound = || Header::of(&mark(9), b"content");
        for mut forged in [
            Header { segment_bytes: 0, ..sound() },
            Header { segment_bytes: u64::MAX, ..sound() },
            Header { end: Position(u64::MAX - 63), ..sound() },
            Header { next_sequence: 0, ..sound() },
            Header { next_sequence: u64::MAX, ..sound() },
            Header { index: u64::MAX, ..sound() },
            Header { time: Nanos::MAX, ..sound() },
            Header { term: u32::MAX, ..sound() },
            Header { content_bytes: u64::MAX, ..sound() },
            Header { events_end: Position(u64::MAX - 63), ..sound() },
        ] {
            forged.crc = forged.own_crc();
            fs::write(&path, [forged.as_bytes(), b"content"].concat()).unwrap();
            let read = Snapshots::mark(&path);
            assert_matches!(read, Err(SnapshotFileError::Damaged { .. }));
        }
    }
}

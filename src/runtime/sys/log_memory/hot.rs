//! Hot segments: the newest segments of a log on a disk, as files in memory that are used again and
//! again. So the writer touches no new page, and no page that is being written back.
//!
//! The positions file names them. While a segment is hot, its file on the disk lacks its end.

use std::collections::VecDeque;
use std::fs::{self, DirBuilder, File, Metadata};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, chown, fchown, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use rialto_protocol::types::{Line, Position};
use rustix::process::geteuid;
use tracing::warn;

use super::{LogMemory, LogWriter, Pace, Segment, SegmentFile, file, segment_path};
use crate::sys::log_positions::{HOT_LINK, HotRange};
use crate::sys::memory::is_sparing;

/// The segment that is being written, the next one, and the one before, which readers still need.
const SEGMENTS_MIN: u64 = 3;
/// Hot segments leave this much of the tmpfs free: Aeron and other programs need it too.
const TMPFS_RESERVE_BYTES: u64 = 256 << 20;
/// Readers get this many pauses to leave a segment that is no longer hot.
const LEAVE_PAUSES: u32 = 25;
const LEAVE_PAUSE: Duration = Duration::from_millis(2);

/// Where a log may have hot segments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HotPlace {
    /// A directory in memory, in which the log gets one of its own.
    pub directory: PathBuf,
    /// The most bytes of the log's hot segments. It gets three segments in any case.
    pub limit_bytes: u64,
}

/// The hot segments of a log, as its writer's process keeps them.
#[derive(Debug)]
pub struct HotSegments {
    log: Arc<LogMemory>,
    token: u64,
    /// In the order of the log.
    segments: VecDeque<Held>,
    /// The number after that of the newest segment.
    end: u64,
    count_max: u64,
    /// A segment's file on the disk, whose group and mode the hot ones get.
    like: Metadata,
}

#[derive(Debug)]
struct Held {
    path: PathBuf,
    segment: Arc<Segment>,
}

impl HotSegments {
    /// Makes segment `number` hot, in which the log of `writer` ends. The log must be durable up to
    /// its end. Returns the segment, which replaces the writer's own.
    ///
    /// # Errors
    /// An error of the operating system; [`ErrorKind::PermissionDenied`] if another user has the
    /// log's directory in `place`.
    pub fn start(
        writer: &mut LogWriter,
        place: &HotPlace,
        number: u64,
        token: u64,
    ) -> io::Result<(Self, Arc<Segment>)> {
        let log = Arc::clone(writer.log());
        let stored = File::open(segment_path(&log.directory, number))?;
        link_directory(&log.directory, &place.directory)?;
        let mut hot = Self {
            log: Arc::clone(&log),
            token,
            segments: VecDeque::new(),
            end: number + 1,
            count_max: (place.limit_bytes / log.segment_bytes).max(SEGMENTS_MIN),
            like: stored.metadata()?,
        };

        let end = writer.appended();
        let (path, mut file) = hot.create_file(number)?;
        io::copy(&mut stored.take(end.0 - number * log.segment_bytes), &mut file)?;
        let range = HotRange { token, numbers: number..hot.end };
        writer.positions().begin_hot(&range, log.directory.metadata()?.ino(), end);
        let segment = hot.map(number, path, file, Pace::AtOnce)?;
        Ok((hot, segment))
    }

    /// Makes the next segment, with `header`. It gives up the oldest if that is durable and ends
    /// before `passed`, and reuses it if no reader maps it. `None` if the limit allows no further
    /// one yet.
    ///
    /// Their number never falls, because a disk that was late once will be late again.
    ///
    /// # Errors
    /// An error of the operating system; [`ErrorKind::StorageFull`] if the disk has no room either.
    pub fn next(
        &mut self,
        header: Line,
        passed: Position,
        pace: Pace,
    ) -> io::Result<Option<Arc<Segment>>> {
        let number = self.end;
        let mut reused = None;
        if let Some(old) = self.give_up_oldest(passed) {
            reused = self.reuse(old.segment, &old.path, pace);
            // A reader that still maps it keeps the file without its name.
            remove(&old.path)?;
        }
        let segment = match reused {
            Some(segment) => segment,
            None if self.segments.len() as u64 >= self.count_max => return Ok(None),
            None => {
                let (path, file) = self.create_file(number)?;
                self.map(number, path, file, pace)?
            }
        };
        std::os::unix::fs::FileExt::write_all_at(&segment.file, &header.0, 0)?;
        self.end += 1;
        self.log.live_positions().extend_hot(self.end);
        Ok(Some(segment))
    }

    /// The number of hot segments that lie beside the log, because the tmpfs had no room.
    #[must_use]
    pub fn on_disk(&self) -> usize {
        let is_on_disk = |held: &&Held| held.path.parent() == Some(&self.log.directory);
        self.segments.iter().filter(is_on_disk).count()
    }

    fn give_up_oldest(&mut self, passed: Position) -> Option<Held> {
        let oldest = self.segments.front()?.segment.number;
        let done = passed.min(self.log.durable()?);
        if oldest + SEGMENTS_MIN > self.end || (oldest + 1) * self.log.segment_bytes > done.0 {
            return None;
        }
        self.log.live_positions().give_up_hot(oldest + 1);
        self.segments.pop_front()
    }

    /// Turns a segment that was given up into the next one, with its mapping. `None` if it is still
    /// mapped elsewhere.
    fn reuse(&mut self, mut old: Arc<Segment>, path: &Path, pace: Pace) -> Option<Arc<Segment>> {
        let number = self.end;
        let mut pauses = 0;
        let mut segment = loop {
            match Arc::try_unwrap(old) {
                Ok(segment) => break segment,
                Err(shared) => old = shared,
            }
            self.pause(&mut pauses)?;
        };
        while segment.file.try_lock().is_err() {
            self.pause(&mut pauses)?;
        }

        // Renamed first, so that a reader that opened the old name finds it gone after its lock.
        let new_path = path.with_file_name(HotRange::file_name(self.token, number));
        fs::rename(path, &new_path).ok()?;
        for step in self.log.steps(number, pace) {
            let offset = super::to_usize(step.start);
            let bytes = step.end - step.start;
            let first = segment.map.as_mut_ptr().wrapping_add(offset);
            // No slice of the mapping exists: this is its only owner in this process, and the
            // exclusive lock shows that no other process maps the file (rule 5).
            // SAFETY: a step lies within the mapping, which is writable and outlives the call.
            unsafe { first.write_bytes(0, super::to_usize(bytes)) };
        }
        segment.file.lock_shared().ok()?;
        segment.number = number;
        segment.start = number * self.log.segment_bytes;
        let segment = self.log.register(segment);
        self.segments.push_back(Held { path: new_path, segment: Arc::clone(&segment) });
        Some(segment)
    }

    /// Waits a moment for a reader. `None` if that has taken too long, or the writer comes near.
    fn pause(&self, pauses: &mut u32) -> Option<()> {
        *pauses += 1;
        (*pauses <= LEAVE_PAUSES && self.log.is_far_ahead(self.end))
            .then(|| thread::sleep(LEAVE_PAUSE))
    }

    /// Creates the file of a segment, with all its storage: in memory, or else beside the log.
    fn create_file(&self, number: u64) -> io::Result<(PathBuf, File)> {
        let size = self.log.segment_bytes;
        let range = HotRange { token: self.token, numbers: number..number + 1 };
        let [in_memory, beside] = range.paths(&self.log.directory, number);
        let create = |path: PathBuf| {
            let file = File::options().read(true).write(true).create_new(true).open(&path)?;
            let made = fchown(&file, None, Some(self.like.gid()))
                .or_else(unless_not_permitted)
                .and_then(|()| file.set_permissions(self.like.permissions()))
                .and_then(|()| file::allocate(&file, size))
                .and_then(|()| file.lock_shared());
            made.inspect_err(|_| drop(remove(&path)))?;
            Ok((path, file))
        };
        let free = file::free_bytes(&self.log.directory.join(HOT_LINK));
        if free.is_ok_and(|free| free >= size + TMPFS_RESERVE_BYTES) {
            match create(in_memory) {
                Err(error) if file::is_full(&error) => {}
                created => return created,
            }
        }
        create(beside)
    }

    fn map(
        &mut self,
        number: u64,
        path: PathBuf,
        file: File,
        pace: Pace,
    ) -> io::Result<Arc<Segment>> {
        let starts = self.log.live_positions().starts();
        let opened = SegmentFile { file, is_hot: true, starts };
        let segment = self.log.map_to_write(number, opened, pace)?;
        if !is_sparing() {
            let _may_be_swapped_without_the_right = segment.map.lock();
        }
        self.segments.push_back(Held { path, segment: Arc::clone(&segment) });
        Ok(segment)
    }
}

/// Gives the log in `directory` an empty directory below `root`, with its own group and mode, and
/// a link to it. If that cannot be made, all hot segments lie beside the log.
fn link_directory(directory: &Path, root: &Path) -> io::Result<()> {
    remove_hot_files(directory)?;
    let own = std::path::absolute(root)?.join(own_name(directory)?);
    match own.symlink_metadata() {
        Ok(found) if found.is_dir() && found.uid() == geteuid().as_raw() => {
            fs::remove_dir_all(&own)?;
        }
        Ok(_) => {
            let why = format!("{} belongs to another user: remove it", own.display());
            return Err(io::Error::new(ErrorKind::PermissionDenied, why));
        }
        Err(_) => {}
    }
    let like = directory.metadata()?;
    if let Err(error) = DirBuilder::new().mode(0o700).create(&own) {
        warn!(directory = %own.display(), %error, "the hot segments lie beside the log instead");
        return Ok(());
    }
    chown(&own, None, Some(like.gid())).or_else(unless_not_permitted)?;
    fs::set_permissions(&own, like.permissions())?;
    symlink(&own, directory.join(HOT_LINK))
}

/// The name of the directory for the hot segments of the log in `directory`. It is the same at each
/// start, also after the log's own directory was replaced.
fn own_name(directory: &Path) -> io::Result<String> {
    let parent = directory.join("..").metadata()?;
    let name = directory.file_name().unwrap_or_default().display();
    Ok(format!("rialto-{}-{}-{name}", parent.dev(), parent.ino()))
}

/// Removes the directory `tree`, and the hot segments that killed nodes have left for logs in it.
///
/// # Errors
/// As [`fs::remove_dir_all`].
pub fn remove_with_hot_segments(tree: &Path) -> io::Result<()> {
    remove_hot_segments(tree);
    fs::remove_dir_all(tree)
}

/// Removes the hot segments in memory of all logs in the directory `tree`, as far as it can.
pub fn remove_hot_segments(tree: &Path) {
    // The link of a copied log leads to the original's segments.
    if let Ok(linked) = tree.join(HOT_LINK).read_link()
        && own_name(tree).is_ok_and(|own| linked.ends_with(own))
    {
        let _already_gone = fs::remove_dir_all(linked);
    }
    for entry in tree.read_dir().into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_hot_segments(&entry.path());
        }
    }
}

/// Removes the hot segments of `range`, which the positions file no longer names, and their
/// directory.
pub(super) fn remove_hot(directory: &Path, range: &HotRange) -> io::Result<()> {
    // One more may have been made, and not yet named.
    for number in range.numbers.start.saturating_sub(1)..=range.numbers.end {
        range.paths(directory, number).iter().try_for_each(|path| remove(path))?;
    }
    if let Ok(own) = directory.join(HOT_LINK).read_link() {
        let _stays_if_it_has_others = fs::remove_dir(own);
    }
    remove_hot_files(directory)
}

/// Removes the link and all hot segments beside the log. The link of a copied log leads to the
/// original's segments, so it is not followed.
fn remove_hot_files(directory: &Path) -> io::Result<()> {
    for entry in directory.read_dir()? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == HOT_LINK) {
            remove(&path)?;
        }
    }
    // A copy that has followed the link has a directory in its place.
    match fs::remove_dir_all(directory.join(HOT_LINK)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// A process can give files only to its own groups. Without the log's, it has made the log with
/// the same group as these files.
fn unless_not_permitted(error: io::Error) -> io::Result<()> {
    if error.kind() == ErrorKind::PermissionDenied { Ok(()) } else { Err(error) }
}

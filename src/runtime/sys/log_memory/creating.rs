//! Creates the segments of a log, with their storage and their pages.

use std::fs::{self, File, TryLockError};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use memmap2::{Advice, MmapOptions, UncheckedAdvice};
use rialto_protocol::types::Line;

use super::{LogMemory, SPARE_FILE, Segment, SegmentFile, file, segment_path, to_usize};
use crate::sys::memory::is_sparing;

/// A step takes some 100 us.
const STEP_BYTES: usize = 64 << 10;
const STEP_PAUSE: Duration = Duration::from_micros(100);

/// How the pages of a segment in memory are made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Pace {
    /// In one burst, for a writer that waits.
    AtOnce,
    /// With pauses that leave the core to orders, while the writer is in the segment before.
    InSteps,
}

impl LogMemory {
    /// Creates segment `number` as [`LogMemory::create_file`] does, and maps it for the writer.
    ///
    /// # Errors
    /// As there.
    pub fn create_segment(
        self: &Arc<Self>,
        number: u64,
        header: Line,
        pace: Pace,
    ) -> io::Result<Arc<Segment>> {
        let file = self.create_file(number, header, pace)?;
        let opened = SegmentFile { file, is_hot: false, starts: self.live_positions().starts() };
        let mapped = self.map_to_write(number, opened, pace);
        mapped.inspect_err(|_| drop(fs::remove_file(segment_path(&self.directory, number))))
    }

    /// Creates the file of segment `number` with `header`: its storage is allocated, and it is
    /// durable. Reuses the spare file if no process maps it. After an error, no file remains.
    ///
    /// # Errors
    /// An error of the operating system: [`io::ErrorKind::StorageFull`] if there is not enough
    /// space, [`io::ErrorKind::AlreadyExists`] if the file exists.
    pub fn create_file(&self, number: u64, header: Line, pace: Pace) -> io::Result<File> {
        // A file on a disk gets no pages.
        let pace = if self.is_volatile { pace } else { Pace::AtOnce };
        let path = segment_path(&self.directory, number);
        let spare = self.directory.join(SPARE_FILE);
        let (made, file) = match open_spare(&spare)? {
            Some(file) if !path.exists() => (&spare, file),
            // Readers must not find a file that stays incomplete for that long.
            None if pace == Pace::InSteps && !path.exists() => (&spare, File::create_new(&spare)?),
            _ => (&path, File::create_new(&path)?),
        };
        let filled = if made == &spare {
            self.wipe(&file, number, pace)
        } else {
            file::allocate(&file, self.segment_bytes)
        };
        let filled = filled
            .and_then(|()| file.write_all_at(&header.0, 0))
            .and_then(|()| file.sync_all())
            .and_then(|()| if made == &spare { fs::rename(&spare, &path) } else { Ok(()) })
            .and_then(|()| file::sync_directory(&self.directory))
            .and_then(|()| file.lock_shared());
        if filled.is_err() {
            // If this fails, an empty segment remains, which the next start removes.
            let _ = fs::remove_file(made);
            let _ = fs::remove_file(&path);
        }
        filled.map(|()| file)
    }

    /// Whether the writer is in the first half of the segment before `number`, or earlier.
    pub(super) fn is_far_ahead(&self, number: u64) -> bool {
        let size = self.segment_bytes;
        self.appended().is_some_and(|appended| appended.0 + size / 2 < number * size)
    }

    /// The offsets of the steps in which segment `number` is prepared. In steps it pauses before
    /// each, unless the writer is too close: all passes must end within half of its segment.
    pub(super) fn steps(&self, number: u64, pace: Pace) -> impl Iterator<Item = Range<u64>> {
        let appended = || self.appended().map_or(u64::MAX, |position| position.0);
        let size = self.segment_bytes;
        let begun = appended();
        // A log in memory wipes a file, and then maps its pages.
        let passes = 1 + u64::from(self.is_volatile);
        (0..size).step_by(STEP_BYTES).map(move |at| {
            let is_ahead = appended().saturating_sub(begun) < at / (2 * passes);
            if pace == Pace::InSteps && is_ahead && self.is_far_ahead(number) {
                std::thread::sleep(STEP_PAUSE);
            }
            at..size.min(at + STEP_BYTES as u64)
        })
    }

    /// Gives the spare file a segment's storage, full of zeroes.
    fn wipe(&self, file: &File, number: u64, pace: Pace) -> io::Result<()> {
        static ZEROES: [u8; STEP_BYTES] = [0; STEP_BYTES];

        file.set_len(self.segment_bytes)?;
        if file::zero(file, 0..self.segment_bytes)? {
            return file::allocate(file, self.segment_bytes);
        }
        self.steps(number, pace).try_for_each(|step| {
            file.write_all_at(&ZEROES[..to_usize(step.end - step.start)], step.start)
        })
    }

    pub(super) fn map_to_write(
        self: &Arc<Self>,
        number: u64,
        opened: SegmentFile,
        pace: Pace,
    ) -> io::Result<Arc<Segment>> {
        let map = MmapOptions::new().len(to_usize(self.segment_bytes)).map_raw(&opened.file)?;
        // A process that spares memory does not wait for pages that it may never use.
        let is_prefaulted = if is_sparing() {
            opened.is_hot && pace == Pace::InSteps
        } else {
            opened.is_hot || self.is_volatile
        };
        if is_prefaulted {
            let _only_for_speed = map.advise(Advice::HugePage);
            // A file in memory has no writeback, so a read fault makes 16 pages writable at once.
            let populated = self.steps(number, pace).try_for_each(|Range { start, end }| {
                map.advise_range(Advice::PopulateRead, to_usize(start), to_usize(end - start))
            });
            match populated {
                // Linux before 5.14 does not support this. Then pages are mapped when they are
                // first written.
                Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {}
                populated => populated?,
            }
        }
        Ok(self.register(Segment::new(self, number, opened, map, true)))
    }
}

impl Segment {
    /// Unmaps a segment that is no longer used, with pauses: at once it takes milliseconds.
    pub fn unmap_in_steps(self: Arc<Self>) {
        const BYTES: usize = 16 * STEP_BYTES;
        for at in (0..self.map.len()).step_by(BYTES) {
            let bytes = BYTES.min(self.map.len() - at);
            // SAFETY: the mapping is shared, so the pages stay in the file's cache with their
            // bytes, and the next access maps them again.
            let _only_for_speed =
                unsafe { self.map.unchecked_advise_range(UncheckedAdvice::DontNeed, at, bytes) };
            std::thread::sleep(STEP_PAUSE);
        }
    }
}

/// Opens the file at `path` to reuse it, if no process maps it. Otherwise removes its name; the
/// file disappears when it is no longer mapped.
fn open_spare(path: &Path) -> io::Result<Option<File>> {
    let file = match File::options().read(true).write(true).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => {
            fs::remove_file(path)?;
            Ok(None)
        }
        Err(TryLockError::Error(error)) => Err(error),
    }
}

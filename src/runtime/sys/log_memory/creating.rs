//! Creates the segments of a log, with their storage and their pages.

use std::fs::{self, File, TryLockError};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use memmap2::{Advice, MmapOptions};
use rialto_protocol::types::Line;

use super::{LogMemory, SPARE_FILE, Segment, file, segment_path, to_usize};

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
    /// Creates segment `number` with `header`: its storage is allocated, and its file is durable.
    /// Reuses the spare file if no process maps it. Called by the thread that prepares segments.
    /// After an error, no file remains.
    ///
    /// # Errors
    /// An error of the operating system: [`io::ErrorKind::StorageFull`] if there is not enough
    /// space, [`io::ErrorKind::AlreadyExists`] if the file exists.
    pub fn create_segment(self: &Arc<Self>, number: u64, header: Line) -> io::Result<Arc<Segment>> {
        self.create_segment_at(number, header, Pace::AtOnce)
    }

    /// As [`LogMemory::create_segment`], at a pace.
    ///
    /// # Errors
    /// As there.
    pub fn create_segment_at(
        self: &Arc<Self>,
        number: u64,
        header: Line,
        pace: Pace,
    ) -> io::Result<Arc<Segment>> {
        // On a disk the pages are made by the prefaulter, just ahead of the writer.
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
            .and_then(|()| file.lock_shared())
            .and_then(|()| self.map_to_write(number, file, pace));
        if filled.is_err() {
            // If this fails, an empty segment remains, which the next start removes.
            let _ = fs::remove_file(made);
            let _ = fs::remove_file(&path);
        }
        filled
    }

    /// The offsets of the steps in which segment `number` is prepared. In steps it pauses before
    /// each, unless the writer is too close: all passes must end within half of its segment.
    fn steps(&self, number: u64, pace: Pace) -> impl Iterator<Item = Range<u64>> {
        let appended = || self.appended().map_or(u64::MAX, |position| position.0);
        let size = self.segment_bytes;
        let begun = appended();
        let passes = 1 + u64::from(self.is_prefaulted_whole());
        (0..size).step_by(STEP_BYTES).map(move |at| {
            let is_ahead = appended().saturating_sub(begun) < at / (2 * passes);
            if pace == Pace::InSteps && is_ahead && appended() + size / 2 < number * size {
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
        file: File,
        pace: Pace,
    ) -> io::Result<Arc<Segment>> {
        let map = MmapOptions::new().len(to_usize(self.segment_bytes)).map_raw(&file)?;
        let populated = if self.is_prefaulted_whole() {
            let _only_for_speed = map.advise(Advice::HugePage);
            self.steps(number, pace).try_for_each(|Range { start, end }| {
                map.advise_range(self.populate(), to_usize(start), to_usize(end - start))
            })
        } else if self.has_large_folios.load(Ordering::Relaxed) {
            Ok(())
        } else {
            // Readahead makes large folios, and a sync writes whole folios.
            map.advise(Advice::Random)
        };
        match populated {
            // Linux before 5.14 does not support this. Then pages are mapped when they are first
            // written.
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {}
            populated => populated?,
        }
        Ok(self.register(Segment::new(self, number, file, map, true)))
    }
}

impl Segment {
    /// Unmaps a segment that is no longer used, with pauses: at once it takes milliseconds.
    pub fn unmap_in_steps(self: Arc<Self>) {
        const BYTES: usize = 16 * STEP_BYTES;
        let end = self.start + self.log.segment_bytes;
        for at in (self.start..end).step_by(BYTES) {
            let start = Instant::now();
            self.log.unmap_pages(at..end.min(at + BYTES as u64));
            // On a disk most pages are released already, and waking up would cost more than a step.
            if start.elapsed() >= STEP_PAUSE / 10 {
                std::thread::sleep(STEP_PAUSE);
            }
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

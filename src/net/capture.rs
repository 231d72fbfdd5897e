//! Captures the frames of a port as pcap files of bounded size.
//!
//! The thread that polls the port copies each frame into a ring, and never waits: if the ring is
//! full, the copy is lost and counted. Another thread writes the files.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rialto_protocol::types::{LINE_BYTES, Line, Nanos};
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::counter_set;
use rialto_runtime::ring::{Consumer, Producer, ring};

/// The most bytes of a frame that can be kept.
#[doc(hidden)]
pub const SNAP_BYTES_MAX: u16 = 9_216;
/// Lines of the ring of each tap: 8 MiB, or some 65,000 small frames.
const RING_LINES: usize = 128 * 1_024;
/// A copy in the ring begins with its length in lines where the ring expects it, at 4 the frame's
/// length, and at 8 the time.
const PREFIX_BYTES: usize = 16;
/// Sizes of the header of a pcap file, and of that of a frame.
const FILE_HEADER_BYTES: u64 = 24;
const FRAME_HEADER_BYTES: u64 = 16;
/// The first words of a file: the magic number for nanoseconds, version 2.4, and two unused words.
const FILE_HEADER: [u32; 4] = [0xa1b2_3c4d, 4 << 16 | 2, 0, 0];
const LINK_TYPE_ETHERNET: u32 = 1;

counter_set! {
    /// The counters of a capture.
    #[doc(hidden)]
    pub struct CaptureCounters {
        /// Frames written.
        frames,
        /// Frames that are not in the files, because these were written too slowly or not at all.
        lost,
    }
}

/// Copies the frames of one thread.
#[doc(hidden)]
#[derive(Debug)]
pub struct Tap {
    ring: Producer,
    copy: Box<[Line]>,
    snap_bytes: usize,
    lost: Arc<AtomicU64>,
}

impl Tap {
    pub(crate) fn copy(&mut self, frame: &[u8]) {
        let kept = &frame[..frame.len().min(self.snap_bytes)];
        let copy = &mut self.copy[..lines(kept.len())];
        let count = u8::try_from(copy.len()).expect("at most SNAP_BYTES_MAX");
        let bytes = Line::bytes_mut(copy);
        bytes[1] = count;
        bytes[4..8].copy_from_slice(&u32::try_from(frame.len()).unwrap_or(u32::MAX).to_le_bytes());
        bytes[8..PREFIX_BYTES].copy_from_slice(&real_time().0.to_le_bytes());
        bytes[PREFIX_BYTES..][..kept.len()].copy_from_slice(kept);
        if self.ring.push(copy).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

const fn lines(kept_bytes: usize) -> usize {
    (PREFIX_BYTES + kept_bytes).div_ceil(LINE_BYTES)
}

/// The time, the length and the bytes of a copy. Padding follows the bytes.
fn parse(copy: &[Line]) -> (Nanos, u32, &[u8]) {
    let (prefix, bytes) = Line::bytes(copy).split_first_chunk().expect("a line is longer");
    let [_, _, _, _, l0, l1, l2, l3, time @ ..]: [u8; PREFIX_BYTES] = *prefix;
    (Nanos(u64::from_le_bytes(time)), u32::from_le_bytes([l0, l1, l2, l3]), bytes)
}

/// Writes the frames of its taps to a file. When that has half of the allowed size, it gets the
/// suffix `.1`, replacing the one before, and a new one begins.
#[doc(hidden)]
#[derive(Debug)]
pub struct Capture {
    path: PathBuf,
    file: BufWriter<File>,
    file_bytes: u64,
    file_bytes_max: u64,
    snap_bytes: u16,
    rings: Vec<Consumer>,
    frames: u64,
    lost: Arc<AtomicU64>,
}

impl Capture {
    /// Begins a capture of the first `snap_bytes` of each frame, in files of `bytes_max` together.
    /// The file of an earlier capture is kept as the older one.
    ///
    /// # Errors
    /// The file cannot be created, or it exists and is no capture.
    pub fn create(path: &Path, bytes_max: u64, snap_bytes: u16) -> io::Result<Self> {
        let snap_bytes = snap_bytes.min(SNAP_BYTES_MAX);
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        Ok(Self {
            path: path.to_owned(),
            file: begin(path, snap_bytes)?,
            file_bytes: FILE_HEADER_BYTES,
            file_bytes_max: bytes_max / 2,
            snap_bytes,
            rings: Vec::new(),
            frames: 0,
            lost: Arc::default(),
        })
    }

    /// A tap for one more thread or port.
    pub fn tap(&mut self) -> Tap {
        let snap_bytes = usize::from(self.snap_bytes);
        let (ring, consumer) = ring(RING_LINES, lines(snap_bytes));
        self.rings.push(consumer);
        let copy = vec![Line::ZERO; lines(snap_bytes)].into();
        Tap { ring, copy, snap_bytes, lost: Arc::clone(&self.lost) }
    }

    /// Writes the waiting frames, oldest first and at most a ring's worth. Returns their number.
    ///
    /// # Errors
    /// A file cannot be written. The capture must end then.
    pub fn write(&mut self) -> io::Result<usize> {
        let mut frames = 0;
        while frames < RING_LINES {
            let times = self.rings.iter_mut().enumerate();
            let times = times.filter_map(|(at, ring)| Some((parse(ring.peek()?).0, at)));
            let Some((_, oldest)) = times.min() else { break };
            let Some((time, length, bytes)) = self.rings[oldest].peek().map(parse) else { break };
            let kept = length.min(self.snap_bytes.into());
            let size = FRAME_HEADER_BYTES + u64::from(kept);
            if self.file_bytes + size > self.file_bytes_max {
                self.file.flush()?;
                self.file = begin(&self.path, self.snap_bytes)?;
                self.file_bytes = FILE_HEADER_BYTES;
            }
            let [seconds, nanos] = [time.second(), time.0 % Nanos::SECOND.0]
                .map(|part| u32::try_from(part).unwrap_or(u32::MAX));
            self.file
                .write_all([seconds, nanos, kept, length].map(u32::to_le_bytes).as_flattened())?;
            self.file.write_all(&bytes[..kept as usize])?;
            self.rings[oldest].pop();
            self.file_bytes += size;
            self.frames += 1;
            frames += 1;
        }
        self.file.flush()?;
        Ok(frames)
    }

    /// The counters' values now.
    #[must_use]
    pub fn counters(&self) -> CaptureCounters {
        CaptureCounters { frames: self.frames, lost: self.lost.load(Ordering::Relaxed) }
    }
}

/// Makes the file at `path` the older one, and begins a new one. Only its owner may read it,
/// because logins contain passwords.
fn begin(path: &Path, snap_bytes: u16) -> io::Result<BufWriter<File>> {
    let header = FILE_HEADER.into_iter().chain([snap_bytes.into(), LINK_TYPE_ETHERNET]);
    let header: Vec<u8> = header.flat_map(u32::to_le_bytes).collect();
    if path.exists() {
        // A mistaken path must not cost another file.
        let mut first = Vec::new();
        let is_file = path.is_file();
        if is_file {
            io::copy(&mut io::Read::take(File::open(path)?, 4), &mut first)?;
        }
        if !is_file || !header.starts_with(&first) {
            return Err(io::Error::new(
                io::ErrorKind::AlreadyExists,
                "it exists and is no capture",
            ));
        }
        let mut older = path.as_os_str().to_owned();
        older.push(".1");
        fs::rename(path, older)?;
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(&header)?;
    Ok(BufWriter::with_capacity(256 * 1_024, file))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    /// The length and the kept bytes of each frame in a file.
    fn frames(path: &Path) -> Vec<(u32, Vec<u8>)> {
        let file = fs::read(path).unwrap();
        let (mut rest, mut frames) = (&file[24..], Vec::new());
        while !rest.is_empty() {
            let word = |at: usize| u32::from_le_bytes(rest[at..at + 4].try_into().unwrap());
            let (frame, after) = rest[16..].split_at(word(8) as usize);
            frames.push((word(12), frame.to_vec()));
            rest = after;
        }
        frames
    }

    #[test]
    fn two_files_keep_the_newest_frames_within_the_bound() {
        let scratch = tempfile::tempdir().unwrap();
        let paths = ["new/port.pcap.1", "new/port.pcap"].map(|name| scratch.path().join(name));
        let mut capture = Capture::create(&paths[1], 2_000, 64).unwrap();
        let mut tap = capture.tap();
        for number in 0..100 {
            tap.copy(&[number; 100]);
        }
        assert_eq!(capture.write().unwrap(), 100);
        let sizes = paths.each_ref().map(|path| path.metadata().unwrap().len());
        assert_eq!(sizes, [24 + 12 * 80, 24 + 4 * 80]);
        let newest: Vec<_> = (84..100).map(|number| (100, vec![number; 64])).collect();
        assert_eq!(paths.each_ref().map(|path| frames(path)).concat(), newest);
        assert_eq!(paths[1].metadata().unwrap().permissions().mode() & 0o777, 0o600);

        drop(Capture::create(&paths[1], 2_000, 64).unwrap());
        assert_eq!(frames(&paths[0]), newest[12..], "a restart keeps the last file");
    }

    #[test]
    fn a_full_ring_loses_copies_and_counts_them() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("port.pcap");
        let mut capture = Capture::create(&path, 1 << 20, SNAP_BYTES_MAX).unwrap();
        let mut tap = capture.tap();
        for _ in 0..1_000 {
            tap.copy(&[0; 9_018]);
        }
        capture.write().unwrap();
        assert_eq!(capture.counters(), CaptureCounters { frames: 923, lost: 77 });
    }

    #[test]
    fn another_file_is_never_replaced() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("node.toml");
        fs::write(&path, "[node]").unwrap();
        for path in [&path, scratch.path()] {
            let error = Capture::create(path, 1 << 20, 64).unwrap_err();
            assert_eq!(error.to_string(), "it exists and is no capture");
        }
        assert_eq!(fs::read_to_string(&path).unwrap(), "[node]");
    }
}

//! Captures the frames of a port as pcap files of bounded size.
//!
//! The thread that polls the port copies each frame into a ring, and never waits: if the ring is
//! full, the copy is lost and counted. Another thread writes the files.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Write as _};
use std::net::SocketAddrV4;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::ethernet::{ETHER_TYPE_ARP, ETHER_TYPE_IPV4, EthernetHeader};

use rialto_protocol::types::{LINE_BYTES, Line, Nanos};
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::counter_set;
use rialto_runtime::ring::{Consumer, Producer, ring};

/// The most bytes of a frame that can be kept.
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
    pub struct CaptureCounters {
        /// Frames written.
        frames,
        /// Frames that are not in the files, because these were written too slowly or not at all.
        lost,
    }
}

/// Copies the frames of one thread.
#[derive(Debug)]
pub struct Tap {
    ring: Producer,
    copy: Box<[Line]>,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    /// From the highest byte: the peer's address and port, and the snap length. 0 = no capture.
    filter: AtomicU64,
    lost: AtomicU64,
}

/// Whether a frame is from or to a peer. ARP has no ports, and counts for all of them.
fn concerns(frame: &[u8], address: [u8; 4], port: [u8; 2]) -> bool {
    let Some((header, _, packet @ [first, ..])) = EthernetHeader::parse_tagged(frame) else {
        return false;
    };
    let has = |at: usize, bytes: &[u8]| packet.get(at..).is_some_and(|it| it.starts_with(bytes));
    let ports = usize::from(first & 0x0f) * 4;
    let is_end = |ip_at, port_at| has(ip_at, &address) && (port == [0; 2] || has(port_at, &port));
    match header.ether_type {
        ETHER_TYPE_ARP => has(14, &address) || has(24, &address),
        ETHER_TYPE_IPV4 => is_end(12, ports) || is_end(16, ports + 2),
        _ => false,
    }
}

impl Tap {
    #[inline]
    pub(crate) fn copy(&mut self, frame: &[u8]) {
        if let filter @ 1.. = self.shared.filter.load(Ordering::Relaxed) {
            self.copy_filtered(frame, filter);
        }
    }

    fn copy_filtered(&mut self, frame: &[u8], filter: u64) {
        let [address @ .., p0, p1, s0, s1] = filter.to_be_bytes();
        if address != [0; 4] && !concerns(frame, address, [p0, p1]) {
            return;
        }
        let kept = &frame[..frame.len().min(u16::from_be_bytes([s0, s1]).into())];
        let copy = &mut self.copy[..lines(kept.len())];
        let count = u8::try_from(copy.len()).expect("at most SNAP_BYTES_MAX");
        let bytes = Line::bytes_mut(copy);
        bytes[1] = count;
        bytes[4..8].copy_from_slice(&u32::try_from(frame.len()).unwrap_or(u32::MAX).to_le_bytes());
        bytes[8..PREFIX_BYTES].copy_from_slice(&real_time().0.to_le_bytes());
        bytes[PREFIX_BYTES..][..kept.len()].copy_from_slice(kept);
        if self.ring.push(copy).is_err() {
            self.shared.lost.fetch_add(1, Ordering::Relaxed);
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
#[derive(Debug, Default)]
pub struct Capture {
    /// `None` while nothing is captured.
    output: Option<Output>,
    rings: Vec<Consumer>,
    frames: u64,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Output {
    path: PathBuf,
    file: BufWriter<File>,
    bytes: u64,
    bytes_max: u64,
    snap_bytes: u16,
}

impl Capture {
    /// A capture of all peers that has begun.
    ///
    /// # Errors
    /// As [`Capture::begin`].
    pub fn create(path: &Path, bytes_max: u64, snap_bytes: u16) -> io::Result<Self> {
        let mut capture = Self::default();
        capture.begin(path, bytes_max, snap_bytes, None).map(|()| capture)
    }

    /// Begins to capture the first `snap_bytes` of each frame, in files of `bytes_max` together.
    /// The file of an earlier capture is kept as the older one. A `peer`'s port 0 stands for all.
    ///
    /// # Errors
    /// The file cannot be created, or it exists and is no capture.
    pub fn begin(
        &mut self,
        path: &Path,
        bytes_max: u64,
        snap_bytes: u16,
        peer: Option<SocketAddrV4>,
    ) -> io::Result<()> {
        let snap_bytes = snap_bytes.min(SNAP_BYTES_MAX);
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = begin(path, snap_bytes)?;
        let path = path.to_owned();
        let bytes_max = bytes_max / 2;
        self.end();
        self.output = Some(Output { path, file, bytes: FILE_HEADER_BYTES, bytes_max, snap_bytes });
        let peer = peer.map_or(0, |it| u64::from(it.ip().to_bits()) << 16 | u64::from(it.port()));
        self.shared.filter.store(peer << 16 | u64::from(snap_bytes), Ordering::Relaxed);
        Ok(())
    }

    /// Writes the last frames, and closes the file.
    pub fn end(&mut self) {
        self.shared.filter.store(0, Ordering::Relaxed);
        // The next capture may have the path by now, so this one must not rotate.
        if let Some(output) = &mut self.output {
            output.bytes_max = u64::MAX;
        }
        let _counted_as_lost = self.write();
        self.output = None;
        for ring in &mut self.rings {
            while ring.peek().is_some() {
                ring.pop();
                self.shared.lost.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    /// A tap for one more thread or port.
    pub fn tap(&mut self) -> Tap {
        let longest = lines(SNAP_BYTES_MAX.into());
        let (ring, consumer) = ring(RING_LINES, longest);
        self.rings.push(consumer);
        Tap { ring, copy: vec![Line::ZERO; longest].into(), shared: Arc::clone(&self.shared) }
    }

    /// Writes the waiting frames, oldest first and at most a ring's worth. Returns their number.
    ///
    /// # Errors
    /// A file cannot be written. The capture must end then.
    pub fn write(&mut self) -> io::Result<usize> {
        let Some(output) = &mut self.output else { return Ok(0) };
        let mut frames = 0;
        while frames < RING_LINES {
            let times = self.rings.iter_mut().enumerate();
            let times = times.filter_map(|(at, ring)| Some((parse(ring.peek()?).0, at)));
            let Some((_, oldest)) = times.min() else { break };
            let Some((time, length, bytes)) = self.rings[oldest].peek().map(parse) else { break };
            // A tap may have made this copy with the snap length of the last capture.
            let kept =
                length.min(output.snap_bytes.min(bytes.len().try_into().unwrap_or(0)).into());
            let size = FRAME_HEADER_BYTES + u64::from(kept);
            if output.bytes + size > output.bytes_max {
                output.file.flush()?;
                output.file = begin(&output.path, output.snap_bytes)?;
                output.bytes = FILE_HEADER_BYTES;
            }
            let [seconds, nanos] = [time.second(), time.0 % Nanos::SECOND.0]
                .map(|part| u32::try_from(part).unwrap_or(u32::MAX));
            output
                .file
                .write_all([seconds, nanos, kept, length].map(u32::to_le_bytes).as_flattened())?;
            output.file.write_all(&bytes[..kept as usize])?;
            self.rings[oldest].pop();
            output.bytes += size;
            self.frames += 1;
            frames += 1;
        }
        output.file.flush()?;
        Ok(frames)
    }

    /// The counters' values now.
    #[must_use]
    pub fn counters(&self) -> CaptureCounters {
        CaptureCounters { frames: self.frames, lost: self.shared.lost.load(Ordering::Relaxed) }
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
    fn a_capture_of_one_peer_has_only_its_frames_between_begin_and_end() {
        let scratch = tempfile::tempdir().unwrap();
        let (path, mut capture) = (scratch.path().join("port.pcap"), Capture::default());
        let mut tap = capture.tap();
        let all =
            [(2, 1, 7, 9), (1, 2, 9, 7), (2, 1, 8, 7), (3, 1, 7, 9)].map(|(from, to, a, b)| {
                let ends = [10, 0, 0, from, 10, 0, 0, to, 0, a, 0, b];
                (38, [&[2; 12][..], &[8, 0, 0x45], &[0; 11], &ends].concat())
            });
        for (peer, count) in [("10.0.0.2:7", 2), ("10.0.0.2:0", 3)] {
            tap.copy(&all[0].1);
            capture.begin(&path, 1 << 20, 64, peer.parse().ok()).unwrap();
            (0..30).for_each(|length| tap.copy(&all[0].1[..length]));
            for (_, frame) in &all {
                tap.copy(frame);
            }
            capture.end();
            assert_eq!(frames(&path), all[..count]);
        }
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

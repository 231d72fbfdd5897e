//! An approximate index of frame starts: one hint per 16 KiB of log. A record is found from its
//! position by reading a few frame headers from the nearest hint.
//!
//! Readers and the writer add a hint for each frame that they pass; all readers of a process share
//! them. A wrong hint does no harm, because every header is checked. Segments that were not
//! used lately keep one hint per MiB: 4 MiB for a terabyte.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use rialto_protocol::types::{LINE_BYTES, Position, SEGMENT_HEADER_BYTES};
use rialto_runtime::sync::lock;

/// Bytes of log per hint: a quarter of the longest frame, so some steps have no hint.
const STEP_BYTES: u64 = 16 * 1024;
/// Segments that keep all their hints, besides those in use.
const RECENT_MAX: usize = 32;
/// An older segment keeps one hint in this many.
const THINNING: usize = 64;

/// The hints of a log.
#[derive(Debug)]
pub(crate) struct FrameIndex {
    segment_bytes: u64,
    segments: Mutex<Segments>,
}

#[derive(Debug, Default)]
struct Segments {
    /// The segments with all their hints, in the order in which they were added.
    recent: VecDeque<Arc<Hints>>,
    /// The remaining [`Hints::lines`] of the other segments, by the segment's start.
    thinned: BTreeMap<u64, Box<[u32]>>,
}

impl FrameIndex {
    /// An index without hints.
    pub(crate) fn new(segment_bytes: u64) -> Self {
        Self { segment_bytes, segments: Mutex::default() }
    }

    /// The hints of segment `number`.
    pub(crate) fn segment(&self, number: u64) -> Arc<Hints> {
        let Segments { recent, thinned } = &mut *lock(&self.segments);
        let start = number * self.segment_bytes;
        if let Some(hints) = recent.iter().rfind(|hints| hints.segment_start == start) {
            return Arc::clone(hints);
        }
        let hints = Arc::new(Hints::new(number, self.segment_bytes));
        for line in thinned.remove(&start).unwrap_or_default() {
            hints.record_start(Position(start + u64::from(line) * LINE_BYTES as u64));
        }
        // Makes room by thinning the oldest segment that no reader or writer holds.
        if recent.len() >= RECENT_MAX
            && let Some(unused) = recent.iter().position(|hints| Arc::strong_count(hints) == 1)
            && let Some(old) = recent.remove(unused)
        {
            thinned.insert(old.segment_start, old.thinned());
        }
        recent.push_back(Arc::clone(&hints));
        hints
    }

    /// Drops the hints of all segments before `number`, which were retired.
    pub(crate) fn forget_below(&self, number: u64) {
        let Segments { recent, thinned } = &mut *lock(&self.segments);
        let start = number * self.segment_bytes;
        recent.retain(|hints| hints.segment_start >= start);
        *thinned = thinned.split_off(&start);
    }
}

/// The hints of one segment.
#[derive(Debug)]
pub(crate) struct Hints {
    segment_start: u64,
    /// For each step, the first known frame start in it, as a number of lines from the beginning of
    /// the segment. 0 means none, because the segment's header is there.
    lines: Box<[AtomicU32]>,
}

impl Hints {
    fn new(number: u64, segment_bytes: u64) -> Self {
        let lines = (0..segment_bytes / STEP_BYTES).map(|_| AtomicU32::new(0)).collect();
        Self { segment_start: number * segment_bytes, lines }
    }

    /// The first hint of each [`THINNING`] steps.
    fn thinned(&self) -> Box<[u32]> {
        let first = |hints: &[AtomicU32]| {
            hints.iter().map(|hint| hint.load(Ordering::Relaxed)).find(|line| *line != 0)
        };
        self.lines.chunks(THINNING).filter_map(first).collect()
    }

    /// Records that a frame starts at `start`, unless an earlier frame in the same step is known.
    pub(crate) fn record_start(&self, start: Position) {
        let offset = start.0 - self.segment_start;
        let hint = &self.lines[step(offset)];
        // Relaxed, because a hint says nothing about other memory, and a lost hint is found again.
        if hint.load(Ordering::Relaxed) == 0 {
            let line = u32::try_from(offset / LINE_BYTES as u64).expect("2^26 lines at most");
            hint.store(line, Ordering::Relaxed);
        }
    }

    /// Drops the hints of frames that start at `from` or later in this segment, because they are
    /// removed.
    pub(crate) fn forget_from(&self, from: Position) {
        let first = (from.0 - self.segment_start) / LINE_BYTES as u64;
        for hint in &self.lines {
            if u64::from(hint.load(Ordering::Relaxed)) >= first {
                hint.store(0, Ordering::Relaxed);
            }
        }
    }

    /// The last known frame start at or before `at`, or else the start of the segment's first
    /// frame.
    pub(crate) fn at_or_before(&self, at: Position) -> Position {
        let offset = at.0 - self.segment_start;
        for hint in self.lines[..=step(offset)].iter().rev() {
            let start = u64::from(hint.load(Ordering::Relaxed)) * LINE_BYTES as u64;
            if start != 0 && start <= offset {
                return Position(self.segment_start + start);
            }
        }
        Position(self.segment_start + SEGMENT_HEADER_BYTES)
    }
}

/// The step that contains this offset in a segment.
fn step(offset: u64) -> usize {
    usize::try_from(offset / STEP_BYTES).expect("a 64-bit machine")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_known_frame_start_is_found() {
        const SEGMENT: u64 = 1 << 20;
        let index = FrameIndex::new(SEGMENT);
        let hints = index.segment(2);
        let at = |offset| Position(2 * SEGMENT + offset);
        assert_eq!(hints.at_or_before(at(900_032)), at(64));
        hints.record_start(at(70_016));
        hints.record_start(at(72_000));
        hints.record_start(at(700_032));
        assert_eq!(hints.at_or_before(at(70_000 - 48)), at(64));
        assert_eq!(hints.at_or_before(at(90_048)), at(70_016));
        assert_eq!(index.segment(2).at_or_before(at(900_032)), at(700_032));
        hints.forget_from(at(71_000));
        assert_eq!(hints.at_or_before(at(900_032)), at(70_016));
    }

    #[test]
    fn an_old_segment_keeps_a_hint_for_each_mebibyte() {
        const MIB: u64 = 1 << 20;
        let index = FrameIndex::new(4 * MIB);
        for start in (64..400 * MIB).step_by(1 << 15) {
            index.segment(start / (4 * MIB)).record_start(Position(start));
        }
        assert_eq!(lock(&index.segments).recent.len(), RECENT_MAX);
        let hint = |at: u64| index.segment(at / (4 * MIB)).at_or_before(Position(at)).0;
        assert_eq!(hint(7 * MIB - 64), 6 * MIB + 64);
        assert_eq!(hint(399 * MIB - 64), 399 * MIB - (1 << 15) + 64);
    }
}

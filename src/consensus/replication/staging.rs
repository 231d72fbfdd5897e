//! Stores received payloads that are not in the log yet. Its size is limited: frames before the end
//! of the log are dropped first, then those farthest after it. No frame is here and in the log at
//! the same time.

use std::collections::VecDeque;

use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameHeader, Line, Position};

/// Maximum number of payload buffers that are used again: those of a burst of messages.
const SPARE_MAX: usize = 64;

/// Frames ordered by position and term. These identify a frame, because two leaders never share a
/// term, and one leader never builds two frames for one position.
#[derive(Debug)]
pub(crate) struct Staging {
    /// Frames come and go near the ends, where a queue is fast and allocates nothing.
    frames: VecDeque<Staged>,
    /// Payload buffers to use again.
    spare: Vec<Vec<Line>>,
    bytes: usize,
    bytes_max: usize,
}

/// A frame that waits for its entry.
#[derive(Debug)]
struct Staged {
    header: FrameHeader,
    payload: Vec<Line>,
}

impl Staging {
    /// Creates an empty store for at most `bytes_max` bytes of frames.
    #[must_use]
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { frames: VecDeque::new(), spare: Vec::new(), bytes: 0, bytes_max }
    }

    /// A buffer for a payload, with any contents.
    pub(crate) fn buffer(&mut self) -> Vec<Line> {
        // Frames that stay for long must not keep the large buffers of others.
        if self.frames.len() >= SPARE_MAX {
            return Vec::new();
        }
        self.spare.pop().unwrap_or_default()
    }

    /// Takes a buffer back.
    pub(crate) fn recycle(&mut self, buffer: Vec<Line>) {
        if self.spare.len() < SPARE_MAX && buffer.capacity() > 0 {
            self.spare.push(buffer);
        }
    }

    /// Stores a frame with verified checksums. `log_end` is the current end of the log.
    pub(crate) fn insert(&mut self, header: FrameHeader, payload: Vec<Line>, log_end: Position) {
        assert_eq!(size_of_val(payload.as_slice()), header.payload_bytes as usize);
        assert!(self.bytes <= self.bytes_max);

        let size = bytes_of(&header);
        if self.find(&header).is_ok() || size > self.bytes_max {
            return;
        }
        while self.bytes + size > self.bytes_max {
            if self.frames.front().is_some_and(|first| first.header.start < log_end) {
                self.remove(0);
            } else if self.frames.back().is_some_and(|last| key(&last.header) > key(&header)) {
                self.remove(self.frames.len() - 1);
            } else {
                return; // The new frame is the farthest one.
            }
        }
        self.bytes += size;
        let (Ok(at) | Err(at)) = self.find(&header);
        self.frames.insert(at, Staged { header, payload });
    }

    /// Whether the frame with exactly this header is here, or needs no payload.
    #[must_use]
    pub(crate) fn holds(&self, header: &FrameHeader) -> bool {
        header.payload_bytes == 0 || self.place_of(header).is_some()
    }

    /// Removes and returns the payload of the frame with this header.
    pub(crate) fn take(&mut self, header: &FrameHeader) -> Option<Vec<Line>> {
        if header.payload_bytes == 0 {
            return Some(Vec::new());
        }
        self.remove(self.place_of(header)?)
    }

    /// Drops all frames before `position`, up to which the log is committed.
    pub(crate) fn drop_before(&mut self, position: Position) {
        while self.frames.front().is_some_and(|first| first.header.start < position) {
            self.remove(0);
        }
    }

    /// Size in bytes of all stored frames.
    #[must_use]
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Maximum size in bytes of all stored frames.
    #[must_use]
    pub(crate) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// The place of the frame with this position and term, or the place at which to insert it.
    fn find(&self, header: &FrameHeader) -> Result<usize, usize> {
        self.frames.binary_search_by_key(&key(header), |staged| key(&staged.header))
    }

    /// The place of the frame with exactly this header.
    fn place_of(&self, header: &FrameHeader) -> Option<usize> {
        self.find(header).ok().filter(|at| self.frames[*at].header == *header)
    }

    fn remove(&mut self, at: usize) -> Option<Vec<Line>> {
        let Staged { header, payload } = self.frames.remove(at)?;
        self.bytes -= bytes_of(&header);
        Some(payload)
    }
}

fn key(header: &FrameHeader) -> (Position, u32) {
    (header.start, header.term)
}

fn bytes_of(header: &FrameHeader) -> usize {
    FRAME_HEADER_BYTES + header.payload_bytes as usize
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Cause, FrameChain, FrameKind, Nanos};

    use super::*;

    /// Consecutive frames with a payload of one line each.
    fn frames(count: u64) -> Vec<FrameHeader> {
        let mut chain = FrameChain::empty(1 << 20);
        let cause = |index| Cause { index, term: 1, time: Nanos(index) };
        (1..=count).map(|i| chain.seal(FrameKind::Normal, cause(i), 1, &[Line::ZERO])).collect()
    }

    fn staged(frames: &[FrameHeader], staging: &Staging) -> Vec<u64> {
        frames.iter().filter(|header| staging.holds(header)).map(|header| header.index).collect()
    }

    #[test]
    fn frames_before_the_logs_end_are_dropped_first_then_the_farthest() {
        let frames = frames(5);
        let mut staging = Staging::new(3 * 128);
        let log_end = frames[1].start;
        for header in [frames[0], frames[2], frames[4]] {
            staging.insert(header, vec![Line::ZERO], log_end);
        }
        staging.insert(frames[1], vec![Line::ZERO], log_end);
        assert_eq!(staged(&frames, &staging), [2, 3, 5], "the log is past the first");
        staging.insert(frames[3], vec![Line::ZERO], log_end);
        assert_eq!(staged(&frames, &staging), [2, 3, 4], "the fifth was the farthest");
        staging.insert(frames[4], vec![Line::ZERO], log_end);
        assert_eq!(staged(&frames, &staging), [2, 3, 4], "a frame farther away is not stored");
        assert_eq!(staging.bytes(), 3 * 128);
    }

    #[test]
    fn frames_of_different_terms_are_different_frames() {
        let ours = frames(1)[0];
        let rival = FrameChain::empty(1 << 20).seal(
            FrameKind::Normal,
            Cause { index: 1, term: 2, time: Nanos(9) },
            1,
            &[Line::ZERO],
        );
        let mut staging = Staging::new(1 << 20);
        staging.insert(rival, vec![Line::ZERO], Position::FIRST);
        assert!(!staging.holds(&ours));
        assert_eq!(staging.take(&ours), None);
        assert_eq!(staging.take(&rival), Some(vec![Line::ZERO]));
        assert_eq!(staging.bytes(), 0);
    }

    #[test]
    fn frames_before_a_committed_position_are_dropped() {
        let frames = frames(3);
        let mut staging = Staging::new(1 << 20);
        for header in &frames {
            staging.insert(*header, vec![Line::ZERO], Position::FIRST);
        }
        staging.drop_before(frames[2].start);
        assert_eq!(staged(&frames, &staging), [3]);
    }
}

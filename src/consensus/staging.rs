//! Stores received payloads that are not in the log yet. Its size is limited: frames before the end
//! of the log are dropped first, then those farthest after it. No frame is here and in the log at
//! the same time.

use std::collections::BTreeMap;

use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameHeader, Line, Position};

/// Frames by position and term. These identify a frame, because two leaders never share a term, and
/// one leader never builds two frames for one position.
#[derive(Debug)]
pub(super) struct Staging {
    frames: BTreeMap<(Position, u32), (FrameHeader, Vec<Line>)>,
    bytes: usize,
    bytes_max: usize,
}

impl Staging {
    /// Creates an empty store for at most `bytes_max` bytes of frames.
    #[must_use]
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { frames: BTreeMap::new(), bytes: 0, bytes_max }
    }

    /// Stores a frame with verified checksums. `log_end` is the current end of the log.
    pub(super) fn insert(&mut self, header: FrameHeader, payload: Vec<Line>, log_end: Position) {
        let size = bytes_of(&header);
        if self.frames.contains_key(&key(&header)) || size > self.bytes_max {
            return;
        }
        while self.bytes + size > self.bytes_max {
            let passed = self.frames.first_key_value().filter(|((start, _), _)| *start < log_end);
            let victim = passed.or(self.frames.last_key_value()).map(|(key, _)| *key);
            let Some(victim) = victim else { return };
            if victim.0 >= log_end && key(&header) > victim {
                return; // The new frame is the farthest one.
            }
            self.remove(victim);
        }
        self.bytes += size;
        self.frames.insert(key(&header), (header, payload));
    }

    /// Whether the frame with exactly this header is here, or needs no payload.
    #[must_use]
    pub(super) fn holds(&self, header: &FrameHeader) -> bool {
        header.payload_bytes == 0
            || self.frames.get(&key(header)).is_some_and(|(held, _)| held == header)
    }

    /// Removes and returns the payload of the frame with this header.
    pub(super) fn take(&mut self, header: &FrameHeader) -> Option<Vec<Line>> {
        if header.payload_bytes == 0 {
            return Some(Vec::new());
        }
        if !self.holds(header) {
            return None;
        }
        self.remove(key(header)).map(|(_, payload)| payload)
    }

    /// Drops all frames before `position`, up to which the log is committed.
    pub(super) fn pass(&mut self, position: Position) {
        while let Some(((start, term), _)) = self.frames.first_key_value() {
            let first = (*start, *term);
            if first.0 >= position {
                break;
            }
            self.remove(first);
        }
    }

    /// Size in bytes of all stored frames.
    #[must_use]
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Maximum size in bytes of all stored frames.
    #[must_use]
    pub(super) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    fn remove(&mut self, key: (Position, u32)) -> Option<(FrameHeader, Vec<Line>)> {
        let removed = self.frames.remove(&key)?;
        self.bytes -= bytes_of(&removed.0);
        Some(removed)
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
        staging.pass(frames[2].start);
        assert_eq!(staged(&frames, &staging), [3]);
    }
}

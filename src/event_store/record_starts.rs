//! Where the records of one frame begin. A replay asks for each of up to a thousand, backwards and
//! then forwards, and would otherwise walk the frame each time.

use std::time::{Duration, Instant};

use rialto_protocol::types::{FRAME_PAYLOAD_LINES_MAX, LINE_BYTES, Position, split_record};

use crate::{Frame, LogRecord};

/// After this time a frame may have left the page cache, and is checked again.
const CHECKED_FOR: Duration = Duration::from_millis(10);

#[derive(Clone, Debug, Default)]
pub(crate) struct RecordStarts {
    /// The start of the frame, and when it was checked.
    frame: Option<(Position, Instant)>,
    /// A bit for each line of the payload.
    bits: [u64; FRAME_PAYLOAD_LINES_MAX / 64],
}

impl RecordStarts {
    /// Walks a frame that has just been checked.
    pub(crate) fn of(frame: &Frame<'_>) -> Self {
        let mut starts =
            Self { frame: Some((frame.header.start, Instant::now())), ..Self::default() };
        let mut line = 0;
        for record in frame.records().map_while(Result::ok) {
            starts.bits[line / 64] |= 1 << (line % 64);
            line += record.lines.len();
        }
        starts
    }

    pub(crate) fn is_of(&self, frame: &Frame<'_>) -> bool {
        self.frame
            .is_some_and(|(start, at)| start == frame.header.start && at.elapsed() < CHECKED_FOR)
    }

    /// The record that begins at `position`, which is within the committed `frame`.
    pub(crate) fn find<'a>(&self, frame: &Frame<'a>, position: Position) -> Option<LogRecord<'a>> {
        let &Frame { header, payload } = frame;
        let offset = usize::try_from(position.0 - header.start.0).ok()?;
        let line = (offset / LINE_BYTES).checked_sub(1)?;
        let (word, bit) = (self.bits[line / 64], 1 << (line % 64));
        if word & bit == 0 || !offset.is_multiple_of(LINE_BYTES) {
            return None;
        }
        let earlier = self.bits[..line / 64].iter().copied().chain([word & (bit - 1)]);
        let sequence = header.first_sequence + u64::from(earlier.map(u64::count_ones).sum::<u32>());
        Some(LogRecord {
            header,
            sequence,
            position,
            lines: split_record(&payload[line..]).ok()?.0,
        })
    }
}

//! Makes the committed frames of a log durable in its segments, in the background.
//!
//! Usually syncs only pages that the writer has finished, because a write to a page waits while the
//! page is being written to the disk. The caller decides when to sync, on a thread for which
//! nothing waits.

use rialto_protocol::types::Position;
use rialto_runtime::sys::log_sync::SyncMap;

use crate::{Frame, Reader, StoreError};

/// The durable part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watermark {
    /// The end of a frame. Everything before it is durable.
    pub position: Position,
    /// The sequence of the next record.
    pub sequence: u64,
}

impl Watermark {
    fn after(frame: &Frame<'_>) -> Self {
        let sequence = frame.header.first_sequence + u64::from(frame.header.count);
        Self { position: frame.end(), sequence }
    }
}

/// All that a [`BackgroundSync`] needs.
#[derive(Debug)]
pub struct BackgroundSyncParts<'a> {
    /// A reader that was opened for this purpose ([`Reader::open`]). A clone shares locks with
    /// other readers, and a low-priority thread must not hold a lock that a stage may need.
    pub reader: Reader,
    /// The log is known to be durable up to here.
    pub durable: Watermark,
    /// A reader that shares the writer's mappings, if the writer is in this process. Each sync
    /// first releases its full pages from these mappings.
    pub writers_reader: Option<&'a Reader>,
}

/// Reads a log and makes it durable.
#[derive(Debug)]
pub struct BackgroundSync {
    /// Positioned after the frame that ends at `ahead`, or else not after the watermark.
    reader: Reader,
    durable: Watermark,
    /// The end of a frame that was read but is not durable yet.
    ahead: Option<Watermark>,
    /// The segment that was synced last, with its number.
    mapped: Option<(u64, SyncMap)>,
    /// A reader with the writer's mappings and its index of frames, if it is in this process.
    written: Option<Reader>,
}

/// The unit of writes to the disk. It also works with larger pages, whose sizes are multiples of
/// it.
const PAGE_BYTES: u64 = 4096;

impl BackgroundSync {
    /// Starts after the part of the log that is known to be durable.
    ///
    /// # Errors
    /// As [`Reader::seek`].
    pub fn open(parts: BackgroundSyncParts<'_>) -> Result<Self, StoreError> {
        let BackgroundSyncParts { mut reader, mut durable, writers_reader } = parts;
        // Retired segments were durable, so the remaining log begins at a durable position.
        let beginning = reader.beginning();
        if durable.position < beginning.end {
            durable = Watermark { position: beginning.end, sequence: beginning.next_sequence };
        }
        reader.seek(durable.position)?;
        Ok(Self { reader, durable, ahead: None, mapped: None, written: writers_reader.cloned() })
    }

    /// Makes all complete pages of committed frames durable. Blocks until the disk has them.
    ///
    /// # Errors
    /// An error of the operating system. It is then unknown what is durable, and the node should
    /// stop.
    pub fn sync(&mut self) -> Result<Watermark, StoreError> {
        let committed = self.reader.committed().0;
        self.sync_below(Position(committed - committed % PAGE_BYTES))
    }

    /// Makes all committed frames durable.
    ///
    /// # Errors
    /// As [`BackgroundSync::sync`].
    pub fn sync_all(&mut self) -> Result<Watermark, StoreError> {
        self.sync_to(self.committed())
    }

    /// The commit position of the log.
    #[must_use]
    pub fn committed(&self) -> Position {
        self.reader.committed()
    }

    /// Makes the frames up to `end` durable, which is the end of a committed frame.
    ///
    /// # Errors
    /// As [`BackgroundSync::sync`].
    pub fn sync_to(&mut self, end: Position) -> Result<Watermark, StoreError> {
        if end <= self.durable.position {
            return Ok(self.durable);
        }
        // Only the last frame is read. The writer's index finds it without the frames before it.
        let reader = self.written.as_mut().unwrap_or(&mut self.reader);
        reader.assume_recent_from(self.durable.position);
        let last = reader.frame_containing(Position(end.0 - 1))?;
        let reached = Watermark::after(&last);
        self.sync_range(self.durable.position, reached.position)?;
        self.durable = reached;
        self.ahead = None;
        Ok(reached)
    }

    /// Makes the frames durable that end at `bound` or before.
    fn sync_below(&mut self, bound: Position) -> Result<Watermark, StoreError> {
        if self.reader.position() < self.durable.position {
            self.reader.seek(self.durable.position)?;
        }
        let mut reached = self.durable;
        while reached.position < bound {
            let Some(ahead) = self.next()?.filter(|ahead| ahead.position <= bound) else { break };
            reached = ahead;
            self.ahead = None;
        }
        if reached != self.durable {
            self.sync_range(self.durable.position, reached.position)?;
            self.durable = reached;
        }
        Ok(reached)
    }

    /// Syncs the committed bytes between `from` and `to`, with the other bytes of their pages.
    fn sync_range(&mut self, from: Position, to: Position) -> Result<(), StoreError> {
        if let Some(written) = &self.written {
            written.log.memory.release(from.0 - from.0 % PAGE_BYTES..to.0 - to.0 % PAGE_BYTES);
        }
        let segment_bytes = self.reader.segment_bytes();
        for number in from.0 / segment_bytes..=(to.0 - 1) / segment_bytes {
            let path = self.reader.segment_path(number);
            let map = match self.mapped.take() {
                Some((mapped, map)) if mapped == number => map,
                _ => SyncMap::open(&path).map_err(StoreError::io("map to sync", &path))?,
            };
            let (_, map) = self.mapped.insert((number, map));
            let within = |at: Position| {
                usize::try_from(at.0.saturating_sub(number * segment_bytes)).expect("64 bits")
            };
            map.sync(within(from)..within(to)).map_err(StoreError::unsynced(&path))?;
        }
        Ok(())
    }

    /// The end of the next frame. Returns the same frame until the caller clears `ahead`.
    fn next(&mut self) -> Result<Option<Watermark>, StoreError> {
        if self.ahead.is_none() {
            let frame = self.reader.next_frame()?;
            self.ahead = frame.as_ref().map(Watermark::after);
        }
        Ok(self.ahead)
    }
}

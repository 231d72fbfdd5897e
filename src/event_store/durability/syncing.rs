//! Makes a log durable for those who depend on it, and tells how far its disk is behind.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

use rialto_protocol::types::Position;
use rialto_runtime::sys::log_positions::names_hot_segments;

use crate::log::Log;
use crate::{Reader, StoreError, WriterState};

/// How often another process looks at the durable position.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The durable part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watermark {
    /// The end of a frame. Everything before it is durable.
    pub position: Position,
    /// The sequence of the next record.
    pub sequence: u64,
}

/// The state of a log's hot segments; all zero without them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HotStatistics {
    /// Appended bytes that are not durable in the segments' files.
    pub behind_bytes: u64,
    /// The size of the hot segments.
    pub bytes: u64,
    /// How many of them lie beside the log, because memory had no room. Only the writer's process
    /// knows that.
    pub on_disk: u64,
}

/// Returns when all that is committed in the log in `directory` is durable.
///
/// # Errors
/// The log cannot be opened, or as [`Reader::sync_between`].
#[doc(hidden)]
pub fn sync_committed(directory: &Path) -> Result<(), StoreError> {
    let log = Reader::open(directory)?;
    log.sync_between(Position::FIRST, log.committed())
}

impl Log {
    /// Syncs the file of segment `number`, unless it was retired.
    pub(crate) fn sync_file(&self, number: u64) -> Result<(), StoreError> {
        let path = self.segment_path(number);
        match File::open(&path).and_then(|file| file.sync_data()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            synced => synced.map_err(StoreError::unsynced(&path)),
        }
    }
}

impl Reader {
    /// Returns when the log is durable from `from` up to `to`, the end of an appended frame.
    ///
    /// The files of hot segments lack their end, so syncing them would prove nothing. The writer's
    /// own readers have the rest written at once, and others wait until the writer has done that.
    ///
    /// # Errors
    /// [`StoreError::Unsynced`], or [`StoreError::WriterDied`].
    #[doc(hidden)]
    pub fn sync_between(&self, from: Position, to: Position) -> Result<(), StoreError> {
        if let Some(behind) = self.log.behind.get() {
            return behind.sync_to(to);
        }
        while let Some(durable) = self.log.memory.durable() {
            if durable >= to {
                return Ok(());
            }
            if self.writer()? != WriterState::Lives && self.log.memory.durable() == Some(durable) {
                return Err(StoreError::WriterDied { path: self.directory(), durable });
            }
            thread::sleep(POLL_INTERVAL);
        }
        let first = self.log.segment_number(from.max(self.beginning().end));
        (first..to.0.div_ceil(self.segment_bytes())).try_for_each(|it| self.log.sync_file(it))
    }

    /// Makes the committed frames from `durable` up to `end` durable, and returns their watermark.
    ///
    /// # Errors
    /// As [`Reader::sync_between`] and [`Reader::frame_containing`].
    #[doc(hidden)]
    pub fn checkpoint(
        &mut self,
        durable: Watermark,
        end: Position,
    ) -> Result<Watermark, StoreError> {
        if end <= durable.position.max(self.beginning().end) {
            return Ok(durable);
        }
        self.sync_between(durable.position, end)?;
        let last = self.frame_containing(Position(end.0 - 1))?;
        let sequence = last.header.first_sequence + u64::from(last.header.count);
        let reached = Watermark { position: last.end(), sequence };
        self.release_segments();
        Ok(reached)
    }

    /// The position up to which the files of the segments have the committed frames.
    #[doc(hidden)]
    #[must_use]
    pub fn in_files(&self) -> Position {
        let committed = self.committed();
        self.log.memory.durable().map_or(committed, |durable| durable.min(committed))
    }

    /// Fails if the log's end was in hot segments that are gone.
    ///
    /// # Errors
    /// [`StoreError::HotLost`].
    #[doc(hidden)]
    pub fn check_has_its_end(&self) -> Result<(), StoreError> {
        if !self.log.is_live() && names_hot_segments(&self.directory()) {
            return Err(StoreError::HotLost { path: self.directory() });
        }
        Ok(())
    }

    /// The position from which the log is in hot segments; 0 if it has none.
    #[doc(hidden)]
    #[must_use]
    pub fn hot_start(&self) -> Position {
        Position(self.log.memory.hot_numbers().start * self.segment_bytes())
    }

    /// For a reader of the writer: fails if the hot segments cannot reach the disk, or other
    /// processes can no longer find them.
    ///
    /// # Errors
    /// The error of a write, or [`StoreError::HotRemoved`].
    #[doc(hidden)]
    pub fn check_hot_segments(&self) -> Result<(), StoreError> {
        let Some(behind) = self.log.behind.get() else { return Ok(()) };
        behind.check()?;
        let current = self.log.segment_number(Position(self.appended().0 - 1));
        match self.log.memory.open_file(current) {
            Err(_) if self.log.memory.is_hot(current) => {
                Err(StoreError::HotRemoved { path: self.directory() })
            }
            _ => Ok(()),
        }
    }

    /// The state of the hot segments at this moment.
    #[doc(hidden)]
    #[must_use]
    pub fn hot_statistics(&self) -> HotStatistics {
        let Some(durable) = self.log.memory.durable() else { return HotStatistics::default() };
        HotStatistics {
            behind_bytes: self.appended().0.saturating_sub(durable.0),
            bytes: self.log.memory.hot_numbers().count() as u64 * self.segment_bytes(),
            on_disk: self.log.behind.get().map_or(0, |behind| behind.on_disk.load(Relaxed)),
        }
    }
}

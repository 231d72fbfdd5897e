//! Syncs segments of a log, and writes those parts to the disk again that a failed sync may have
//! lost: see [`log_sync`].
//!
//! Does not change the contents of a log, and does not decide how far it was durable.

use std::fs::File;
use std::io;
use std::path::Path;

use rialto_protocol::types::Position;
use rialto_runtime::sys::file::DirectoryLock;
use rialto_runtime::sys::log_memory::segment_path;
use rialto_runtime::sys::log_sync;

use crate::log::{Log, format_of, segment_numbers};
use crate::{Reader, StoreError};

/// Writes the log in `directory` from position `from` on to the disk again and makes it durable,
/// whatever earlier syncs reported. Below `from` the log must be durable. No process may have the
/// log open. After a failed sync, `doubts_metadata` also covers the segments below `from`, with
/// flushes for each.
///
/// # Errors
/// [`StoreError::Unsynced`] if the disk refuses, [`StoreError::Locked`], or an error of the system.
#[doc(hidden)]
pub fn write_again(
    directory: &Path,
    from: Position,
    doubts_metadata: bool,
) -> Result<(), StoreError> {
    let segment_bytes = match format_of(directory) {
        Ok((segment_bytes, _)) => segment_bytes,
        // An empty log needs nothing, and opening a damaged one gives a better error.
        Err(StoreError::NoLog { .. } | StoreError::NoFormat { .. }) => return Ok(()),
        Err(error) => return Err(error),
    };
    let _lock = DirectoryLock::exclusive(directory)
        .map_err(StoreError::io("lock", directory))?
        .ok_or_else(|| StoreError::Locked { path: directory.to_owned() })?;
    for number in segment_numbers(directory)? {
        let start = number * segment_bytes;
        let path = segment_path(directory, number);
        let written = if start + segment_bytes > from.0 {
            log_sync::write_rest_again(&path, from.0.saturating_sub(start))
        } else if !doubts_metadata {
            continue;
        } else {
            // The bytes are durable, but the file system's record of their place may not be.
            File::options()
                .write(true)
                .open(&path)
                .and_then(|file| log_sync::write_metadata_again(&file))
        };
        written.map_err(StoreError::unsynced(&path))?;
    }
    Ok(())
}

/// Makes all that is committed in the log in `directory` durable.
///
/// # Errors
/// The log cannot be opened, or [`StoreError::Unsynced`].
#[doc(hidden)]
pub fn sync_committed(directory: &Path) -> Result<(), StoreError> {
    let log = Reader::open(directory)?;
    log.sync_between(Position::FIRST, log.committed())
}

/// Makes segments of a log in use durable. After a failure the next attempt writes them again.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SegmentSync {
    has_failed: bool,
}

impl SegmentSync {
    /// Makes the committed part of segment `number` durable, if its file exists.
    ///
    /// # Errors
    /// [`StoreError::Unsynced`]; the caller may try again.
    pub(crate) fn sync(&mut self, log: &Log, number: u64) -> Result<(), StoreError> {
        let path = log.segment_path(number);
        let synced = if self.has_failed {
            // Committed bytes never change. The bytes above them are not written.
            let start = number * log.memory.segment_bytes();
            log_sync::write_again(&path, 0..log.committed().0.saturating_sub(start))
        } else {
            File::open(&path).and_then(|file| file.sync_data())
        };
        let failed = synced.err().filter(|error| error.kind() != io::ErrorKind::NotFound);
        self.has_failed = failed.is_some();
        failed.map_or(Ok(()), |error| Err(StoreError::unsynced(&path)(error)))
    }
}

impl Reader {
    /// Makes the segments from that of `from` to that of `to` durable, as far as they exist. Blocks
    /// until the disk has them.
    ///
    /// # Errors
    /// [`StoreError::Unsynced`]. The kernel reports it only once: a second call succeeds even if
    /// the disk lacks the data.
    pub fn sync_segments(&self, from: Position, to: Position) -> Result<(), StoreError> {
        let mut sync = SegmentSync::default();
        let mut segments = from.0 / self.segment_bytes()..=to.0 / self.segment_bytes();
        segments.try_for_each(|number| sync.sync(&self.log, number))
    }

    /// Makes the committed bytes between two positions durable, as far as they exist. The pages
    /// that the writer is about to fill are left alone, if this process may write the files.
    ///
    /// # Errors
    /// Like [`Reader::sync_segments`].
    #[doc(hidden)]
    pub fn sync_between(&self, from: Position, to: Position) -> Result<(), StoreError> {
        let size = self.segment_bytes();
        (from.max(self.beginning().end).0 / size..to.0.div_ceil(size)).try_for_each(|number| {
            let path = self.segment_path(number);
            let Ok(map) = log_sync::SyncMap::open(&path) else {
                return SegmentSync::default().sync(&self.log, number);
            };
            let end = usize::try_from(to.0 - number * size).unwrap_or(usize::MAX);
            map.sync(0..end).map_err(StoreError::unsynced(&path))
        })
    }

    /// Like [`Reader::sync_segments`] after a failed sync: writes the committed part again.
    ///
    /// # Errors
    /// Like [`Reader::sync_segments`].
    #[doc(hidden)]
    pub fn write_segments_again(&self, from: Position, to: Position) -> Result<(), StoreError> {
        let mut segments = from.0 / self.segment_bytes()..=to.0 / self.segment_bytes();
        segments.try_for_each(|number| SegmentSync { has_failed: true }.sync(&self.log, number))
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::{Cause, FrameKind, Line, Nanos};

    use super::*;
    use crate::{LogKind, Options, Writer};

    const SEGMENT: u64 = 1 << 20;

    fn append(writer: &mut Writer) {
        let mut record = Line::ZERO;
        record.0[..2].fill(1);
        let index = writer.chain().index + 1;
        let cause = Cause { index, term: 1, time: Nanos(index) };
        writer.seal(FrameKind::Normal, cause, 200, &[record; 200]).unwrap();
        writer.commit(writer.chain().end);
    }

    #[test]
    fn a_log_that_is_written_again_in_use_and_afterwards_is_what_it_was() {
        let scratch = tempfile::tempdir_in("/var/tmp").unwrap();
        let directory = scratch.path();
        let options = Options::new(LogKind::Events, SEGMENT);
        let (mut writer, _) = Writer::open(directory, options).unwrap();
        for _ in 0..200 {
            append(&mut writer);
            // Also within a page that is not full yet.
            let (reader, end) = (writer.reader(), writer.chain().end);
            reader.write_segments_again(Position(end.0 - 100_000.min(end.0)), end).unwrap();
        }
        assert!(matches!(
            write_again(directory, Position::FIRST, true),
            Err(StoreError::Locked { .. })
        ));
        let chain = *writer.chain();
        drop(writer);
        for from in [Position::FIRST, Position(SEGMENT + 5_000), chain.end] {
            write_again(directory, from, true).unwrap();
        }
        let (writer, recovered) = Writer::open(directory, options).unwrap();
        assert_eq!((*writer.chain(), recovered.torn), (chain, None));
    }
}

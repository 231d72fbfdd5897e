//! Writes those parts of a log to the disk again that a failed sync may have
//! lost: see [`log_sync`].
//!
//! Does not change the contents of a log, and does not decide how far it was durable.

use std::fs::File;
use std::path::Path;

use rialto_protocol::types::Position;
use rialto_runtime::sys::disk::file::DirectoryLock;
use rialto_runtime::sys::disk::log_sync;
use rialto_runtime::sys::log_memory::segment_path;

use crate::StoreError;
use crate::log::{format_of, segment_numbers};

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
    fn a_log_that_is_written_again_is_what_it_was() {
        let scratch = tempfile::tempdir_in("/var/tmp").unwrap();
        let directory = scratch.path();
        let options = Options::new(LogKind::Events, SEGMENT);
        let (mut writer, _) = Writer::open(directory, options).unwrap();
        for _ in 0..200 {
            append(&mut writer);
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

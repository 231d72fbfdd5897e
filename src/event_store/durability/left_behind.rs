//! Gives a log's files the frames that a killed process has left in hot segments.

use std::fs::File;
use std::io::{self, BufReader, Seek as _, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rialto_protocol::types::Position;
use rialto_runtime::sys::disk::file::{self, DirectoryLock};
use rialto_runtime::sys::disk::sectors::{self, BLOCK_BYTES};
use rialto_runtime::sys::log_memory::{LogMemory, segment_path};

use super::behind::{PIECE_BYTES, create_if_missing, to_usize};
use crate::log::format_of;
use crate::{FrameCheck, LogKind, StoreError};

/// Makes the files of the log in `directory` equal to its hot segments, durably, and removes those.
/// The last `doubted_bytes` before the durable position are written even if the files seem to have
/// them. Does nothing without hot segments.
///
/// # Errors
/// [`StoreError::Locked`] while a process has the log open, [`StoreError::Unsynced`],
/// [`StoreError::NoSpace`], or an error of the operating system. The hot segments stay then.
pub fn write_out(directory: &Path, doubted_bytes: u64) -> Result<(), StoreError> {
    let examined = StoreError::io("read the positions file in", directory);
    if LogMemory::hot_end(directory).map_err(examined)?.is_none() {
        return Ok(());
    }
    let lock = DirectoryLock::exclusive(directory)
        .map_err(StoreError::io("lock", directory))?
        .ok_or_else(|| StoreError::Locked { path: directory.to_owned() })?;
    let (segment_bytes, kind) = match format_of(directory) {
        // Opening such a log says what is wrong with it.
        Err(StoreError::NoLog { .. } | StoreError::NoFormat { .. }) => return Ok(()),
        format => format?,
    };
    let memory = LogMemory::frozen(lock, segment_bytes);
    let Some(left) = memory.hot_left() else { return Ok(()) };

    let end = end_of_frames(&memory, kind, left.appended);
    for number in left.start.0 / segment_bytes..end.0.div_ceil(segment_bytes) {
        let start = number * segment_bytes;
        let offset = |at: u64| at.saturating_sub(start).min(segment_bytes);
        let path = segment_path(directory, number);
        create_if_missing(&memory, kind, number)?;
        let hot =
            memory.open_left(number).map_err(StoreError::io("open the hot copy of", &path))?;
        let stored = File::options().read(true).write(true).open(&path);
        let stored = stored.map_err(StoreError::io("open", &path))?;
        file::allocate(&stored, segment_bytes)
            .map_err(StoreError::allocating(&path, segment_bytes))?;

        // Only sound frames may replace durable ones.
        let durable = offset(left.durable.0);
        let mut check = FrameCheck::at(kind, segment_bytes, Position(start));
        let is_sound = check.until(Position(start + durable), BufReader::new(&hot)).is_ok();
        let copy = SegmentCopy {
            hot: &hot,
            stored: &stored,
            offsets: if is_sound { 0 } else { durable }..offset(end.0),
            compared_below: offset(left.durable.0.saturating_sub(doubted_bytes)),
        };
        copy.write().map_err(StoreError::unsynced(&path))?;
    }
    memory.end_hot().map_err(StoreError::io("remove the hot segments of", directory))
}

/// The end of the sound frames that follow `appended` in hot segments. Confirmed ones follow it if
/// an earlier copy of the positions file was put back.
fn end_of_frames(memory: &LogMemory, kind: LogKind, appended: Position) -> Position {
    let segment_bytes = memory.segment_bytes();
    let mut end = appended;
    loop {
        let number = FrameCheck::at(kind, segment_bytes, end).next_start().0 / segment_bytes;
        let start = Position(number * segment_bytes);
        let from = end.max(start);
        let mut check = FrameCheck::at(kind, segment_bytes, from);
        let _stops_after_the_last_frame = memory.open_left(number).and_then(|mut file| {
            file.seek(SeekFrom::Start(from.0 - start.0))?;
            check.until(start.plus(segment_bytes), BufReader::new(file))
        });
        if check.end() == from {
            return end;
        }
        end = check.end();
    }
}

/// A part of a hot segment on its way to the segment's file.
struct SegmentCopy<'a> {
    hot: &'a File,
    stored: &'a File,
    offsets: Range<u64>,
    /// Below this offset, the file is written only where it differs.
    compared_below: u64,
}

impl SegmentCopy<'_> {
    fn write(&self) -> io::Result<()> {
        let mut wanted = vec![0; to_usize(PIECE_BYTES)];
        let mut found = wanted.clone();
        for start in self.offsets.clone().step_by(wanted.len()) {
            let end = self.offsets.end.min(start + PIECE_BYTES);
            let wanted = &mut wanted[..to_usize(end - start)];
            let found = &mut found[..wanted.len()];
            self.hot.read_exact_at(wanted, start)?;
            let is_stored = end.next_multiple_of(BLOCK_BYTES) <= self.compared_below
                && self.stored.read_exact_at(found, start).is_ok()
                && found == wanted;
            if !is_stored {
                sectors::write_unreadable(self.stored, wanted, start)?;
                self.stored.write_all_at(wanted, start)?;
            }
        }
        self.stored.sync_data()
    }
}

//! The work of the journal's thread: copies newly appended frames from the log's mapping, writes
//! them, and publishes how far the log is journaled. No timer delays a write.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

use rialto_protocol::types::{FrameHeader, LINE_BYTES, Line, Position};
use rialto_runtime::agent::{steady_time, wake};
use rialto_runtime::sys::log_memory::AppendedLines;
use zerocopy::transmute_ref;

use super::Shared;
use super::file::JournalFile;
use super::format::{BLOCK_BYTES, Extent};
use crate::log::frame_end;
use crate::{Reader, StoreError};

/// The journal file and its progress. Only the holder of its lock writes the file.
pub(super) struct Worker {
    shared: Arc<Shared>,
    pub(super) file: JournalFile,
    lines: AppendedLines,
    /// Syncs the segments, and gives their paths and the start of each next frame.
    log: Reader,
    /// Every frame up to here is durable, in the current run or in the segments.
    written: Position,
    /// This worker has synced the segments up to here.
    pub(super) synced: Position,
    /// Buffer for the frames of one write, with room for the longest.
    copied: Vec<Line>,
}

/// The frames of one write.
struct Batch {
    write: Extent,
    commands: u64,
}

impl Worker {
    pub(super) fn new(
        shared: Arc<Shared>,
        file: JournalFile,
        lines: AppendedLines,
        log: Reader,
    ) -> Self {
        let copied = vec![Line::ZERO; file.write_bytes_max() / LINE_BYTES];
        let synced = Position(shared.journaled.load(Acquire));
        Self { shared, file, lines, log, written: synced, synced, copied }
    }

    /// Writes new frames, begins a run or ends one, whichever is due. Returns whether any was.
    pub(super) fn step(&mut self) -> Result<bool, StoreError> {
        match (self.shared.is_on.load(Acquire), self.file.is_open()) {
            (true, true) => self.write_waiting(),
            (true, false) => self.begin_run(self.lines.end()).map(|()| true),
            (false, true) => self.close().map(|()| true),
            (false, false) => Ok(false),
        }
    }

    /// Syncs the segments up to `base`, and begins a run there. That empties the journal.
    fn begin_run(&mut self, base: Position) -> Result<(), StoreError> {
        self.sync_segments(base)?;
        self.file.begin_run(base)?;
        self.written = base;
        self.shared.wants_checkpoint.store(false, Relaxed);
        self.publish_written();
        Ok(())
    }

    /// Syncs the segments, and ends the run.
    fn close(&mut self) -> Result<(), StoreError> {
        let end = self.lines.end();
        self.sync_segments(end)?;
        self.shared.wants_checkpoint.store(false, Relaxed);
        self.file.close(end)
    }

    /// Makes the journal forget the frames after `end`, which are about to be cut.
    pub(super) fn forget_after(&mut self, end: Position) -> Result<(), StoreError> {
        self.synced = self.synced.min(end);
        self.shared.journaled.fetch_min(end.0, Release);
        if self.file.is_open() { self.begin_run(end) } else { Ok(()) }
    }

    fn sync_segments(&mut self, end: Position) -> Result<(), StoreError> {
        self.shared.sync_segments(|| {
            let from = self.synced.max(self.shared.checkpoint());
            if from < end { self.log.sync_between(from, end) } else { Ok(()) }
        })?;
        self.synced = end;
        Ok(())
    }

    /// Writes the frames that are not journaled yet, as far as they fit into one write.
    fn write_waiting(&mut self) -> Result<bool, StoreError> {
        // The log's writer resets the published position when it turns the journal off and on.
        if self.shared.journaled.load(Relaxed) != self.written.0 {
            self.publish_written();
        }
        self.file.free_below(self.shared.checkpoint());
        self.shared.wants_checkpoint.store(self.file.wants_checkpoint(), Relaxed);
        let end = self.lines.end();
        if end <= self.written {
            return Ok(false);
        }

        let Batch { write, commands } = self.copy_frames(end)?;
        let began = steady_time();
        let statistics = &self.shared.statistics;
        statistics.write_began_ns.store(began.0, Relaxed);
        if self.file.has_room_for(write) {
            self.file.append(write, &Line::bytes(&self.copied)[..write.bytes()])?;
            self.written = write.to;
            self.publish_written();
            let time = steady_time().since(began);
            statistics.count_write(commands, (write.blocks() * BLOCK_BYTES) as u64, time);
        } else {
            // The ring is full. Waiting for a checkpoint could deadlock: it frees only committed
            // frames, and their commit may need this write. So the segments are synced instead.
            statistics.full.fetch_add(1, Relaxed);
            self.begin_run(end)?;
        }
        self.shared.statistics.write_began_ns.store(0, Relaxed);
        Ok(true)
    }

    /// Copies whole frames from the end of the last write on, at most up to `end`.
    fn copy_frames(&mut self, end: Position) -> Result<Batch, StoreError> {
        let from = self.written;
        let line_of = |at: Position| Extent { from, to: at }.bytes() / LINE_BYTES;
        let count = line_of(end).min(self.copied.len());
        let copied = &mut self.copied[..count];
        self.lines.copy(from, copied).map_err(|source| StoreError::Io {
            action: "map",
            path: self.log.segment_path(from.0 / self.log.segment_bytes()),
            source,
        })?;

        let mut batch = Batch { write: Extent { from, to: from }, commands: 0 };
        while let Some(line) = copied.get(line_of(self.log.frame_start_after(batch.write.to))) {
            let header: &FrameHeader = transmute_ref!(line);
            if line_of(frame_end(header)) > count {
                break;
            }
            assert!(frame_end(header) > batch.write.to, "an appended frame follows the last");
            batch.write.to = frame_end(header);
            batch.commands += u64::from(header.count);
        }
        assert!(batch.write.to > from, "a write takes the longest frame");
        Ok(batch)
    }

    fn publish_written(&self) {
        self.shared.journaled.store(self.written.0, Release);
        // After the store, so that a sleeping stage finds the position when it wakes.
        wake::others();
    }
}

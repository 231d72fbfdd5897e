//! Makes the command log of the event store usable as the Raft log. Consensus decides what is
//! committed and cut. If commits need the disk, a separate thread makes frames durable, and the
//! node does not wait for it.

use std::ops::RangeInclusive;
use std::path::Path;

use rialto_event_store::{
    Durability, IndexedWriter, Options, Reader, Recovered, StoreError, Syncer, Writer,
};
use rialto_protocol::types::{FRAME_BYTES_MAX, FrameChain, FrameHeader, Line, Nanos, Position};

use crate::storage::read_ahead::ReadAhead;
use crate::storage::{FrameLog, StoreFailure};

/// Maximum number of bytes appended but not yet durable with [`Durability::Disk`]. At this limit an
/// append waits for the disk. After a power loss this part of the log can have holes.
pub const UNSYNCED_BYTES_MAX: u64 = 16 << 20;

/// A replicated command log.
#[derive(Debug)]
pub struct CommandLog {
    /// Copies of old frames, for hosts that catch up.
    old: ReadAhead,
    log: IndexedWriter,
    /// Index of the last committed frame.
    committed: u64,
    /// The syncer; `None` if an append counts as stored once it is in memory.
    disk: Option<Disk>,
    /// The syncer while `disk` does not have it.
    spare: Option<Syncer>,
}

/// The thread that makes frames durable, and its progress.
#[derive(Debug)]
struct Disk {
    syncer: Syncer,
    /// The last durable frame.
    synced: FrameEnd,
    /// The last frame in the range that is being synced, unless it was cut in the meantime.
    syncing: FrameEnd,
}

/// The end of a frame in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct FrameEnd {
    index: u64,
    position: Position,
}

impl FrameEnd {
    /// The end of the last frame in `chain`.
    const fn of(chain: &FrameChain) -> Self {
        Self { index: chain.index, position: chain.end }
    }
}

impl CommandLog {
    /// Opens the log in `directory` like [`Writer::open_watched`].
    ///
    /// # Errors
    /// Those of [`Writer::open`].
    pub fn open(
        directory: &Path,
        options: Options,
        durability: Durability,
        progress: &mut dyn FnMut(Position, Position),
    ) -> Result<(Self, Recovered), StoreError> {
        let (mut log, recovered) = IndexedWriter::open(directory, options, progress)?;
        let syncer = Syncer::start(directory, options.segment_bytes)?;
        let (disk, spare) = match durability {
            Durability::Memory => (None, Some(syncer)),
            Durability::Disk => {
                // The existing log must be durable from the start, whatever durability the last
                // start had.
                log.sync()?;
                let end = FrameEnd::of(log.chain());
                (Some(Disk { syncer, synced: end, syncing: end }), None)
            }
        };
        let committed = log.committed();
        let old = ReadAhead::start(log.reader());
        let old = old.map_err(StoreError::io("start a thread to read", directory))?;
        Ok((Self { old, log, committed, disk, spare }, recovered))
    }

    /// A reader in this process, positioned before the first frame.
    #[must_use]
    pub fn reader(&self) -> Reader {
        self.log.reader()
    }

    /// The writer, for reading its state.
    #[must_use]
    pub const fn writer(&self) -> &Writer {
        self.log.writer()
    }

    /// The state of the frame chain after the frame with this index, if the log contains that frame
    /// or begins right after it.
    #[must_use]
    pub fn chain_at(&self, index: u64) -> Option<FrameChain> {
        self.log.chain_at(index)
    }

    /// Marks all frames below `position`, the end of a frame, as committed, so that readers see
    /// them.
    pub fn commit_below(&mut self, position: Position) {
        let index = self.log.last_before(position);
        if index > self.committed {
            self.commit(index);
        }
    }

    /// Makes all appended frames durable, and waits for the disk.
    ///
    /// # Errors
    /// Errors of the operating system. It is then unknown what is durable, and the node should
    /// stop.
    pub fn sync_all(&mut self) -> Result<(), StoreError> {
        self.log.sync()
    }

    /// Changes to [`Durability::Disk`] for a log that is `durable` up to a position, or with `None`
    /// to [`Durability::Memory`]. Returns the durability that it has then: a disk that is far
    /// behind would block the next append.
    ///
    /// # Errors
    /// An earlier sync has failed.
    #[doc(hidden)]
    pub fn sync_from(&mut self, durable: Option<Position>) -> Result<Durability, StoreError> {
        if let Some(result) = self.spare.as_mut().and_then(Syncer::poll) {
            result?;
        }
        if let Some(from) = durable.map(|durable| durable.max(self.log.beginning().end)) {
            let is_near = from.plus(UNSYNCED_BYTES_MAX / 2) > self.log.chain().end;
            if let Some(syncer) = self.spare.take_if(|syncer| is_near && !syncer.is_busy()) {
                // No frame counts as persisted until the first sync has ended.
                let start = FrameEnd { index: 0, position: from };
                self.disk = Some(Disk { syncer, synced: start, syncing: start });
            }
        } else if let Some(disk) = self.disk.take() {
            self.spare = Some(disk.syncer);
        }
        Ok(if self.disk.is_some() { Durability::Disk } else { Durability::Memory })
    }

    /// The end of the frames that are committed and, if commits need the disk, durable on this
    /// node's.
    #[doc(hidden)]
    #[must_use]
    pub fn committed_and_durable(&self) -> Position {
        let committed = self.writer().committed();
        self.disk.as_ref().map_or(committed, |disk| committed.min(disk.synced.position))
    }

    /// Back pressure before the `next` frame: a start assumes that a power loss has harmed no more
    /// than [`UNSYNCED_BYTES_MAX`].
    fn wait_if_disk_lags(&mut self, next: &FrameHeader) -> Result<(), StoreError> {
        if let Some(disk) = &mut self.disk
            && next.start.plus(FRAME_BYTES_MAX) > disk.synced.position.plus(UNSYNCED_BYTES_MAX)
        {
            disk.wait(self.log.chain())?;
        }
        Ok(())
    }
}

impl FrameLog for CommandLog {
    #[inline]
    fn chain(&self) -> &FrameChain {
        self.log.chain()
    }

    fn base(&self) -> (u64, u32) {
        let FrameChain { index, term, .. } = self.log.beginning();
        (index, term)
    }

    fn committed(&self) -> u64 {
        self.committed
    }

    fn header(&self, index: u64) -> Option<FrameHeader> {
        let copy = self.old.frame(index, self.committed).map(|(header, _)| header);
        copy.or_else(|| self.log.header(index)).copied()
    }

    fn payload(&self, index: u64) -> Option<&[Line]> {
        let copy = self.old.frame(index, self.committed).map(|(_, payload)| payload);
        copy.or_else(|| Some(self.log.frame(index)?.payload))
    }

    fn prefetch(&self, frames: RangeInclusive<u64>) -> bool {
        self.old.want(frames, &self.log, self.committed)
    }

    #[inline]
    fn collect(&mut self, now: Nanos) {
        self.old.collect(now);
    }

    fn append(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), StoreFailure> {
        self.wait_if_disk_lags(header)?;
        Ok(self.log.append(header, payload)?)
    }

    fn append_sealed(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        chain: &FrameChain,
    ) -> Result<(), StoreFailure> {
        self.wait_if_disk_lags(header)?;
        Ok(self.log.append_sealed(header, payload, chain)?)
    }

    fn cut(&mut self, last: u64) -> Result<(), StoreFailure> {
        let Some(disk) = &mut self.disk else {
            return Ok(self.log.cut(last, Durability::Memory)?);
        };
        // Wait until the current sync has finished, so that it cannot write the cut frames after
        // the cut has blanked them.
        disk.syncer.wait()?;
        self.log.cut(last, Durability::Disk)?;
        let end = FrameEnd { index: last, position: self.log.chain().end };
        disk.synced = disk.syncing.min(end);
        disk.syncing = disk.synced;
        Ok(())
    }

    fn commit(&mut self, index: u64) {
        self.log.commit(index);
        self.committed = self.committed.max(index);
    }

    fn sync(&mut self) -> Result<(), StoreFailure> {
        if let Some(disk) = &mut self.disk {
            disk.sync(self.log.chain())?;
        }
        Ok(())
    }

    #[inline]
    fn synced(&self) -> u64 {
        self.disk.as_ref().map_or(self.log.chain().index, |disk| disk.synced.index)
    }
}

impl Disk {
    /// Checks whether the current sync has finished, and starts the next one.
    fn sync(&mut self, chain: &FrameChain) -> Result<(), StoreError> {
        if let Some(result) = self.syncer.poll() {
            result?;
            self.synced = self.syncing;
        }
        if !self.syncer.is_busy() && self.synced.index < chain.index {
            self.syncing = FrameEnd::of(chain);
            self.syncer.begin(self.synced.position..chain.end);
        }
        Ok(())
    }

    /// Waits until all appended frames are durable.
    fn wait(&mut self, chain: &FrameChain) -> Result<(), StoreError> {
        // First the sync that is under way, then one for the frames appended since it began.
        self.syncer.wait()?;
        self.synced = self.syncing;
        self.sync(chain)?;
        self.syncer.wait()?;
        self.synced = self.syncing;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::thread;
    use std::time::Duration;

    use rialto_event_store::LogKind;
    use rialto_protocol::types::{Cause, FrameKind};

    use super::*;

    const SEGMENT: u64 = 4 << 20;

    struct Scratch(tempfile::TempDir);

    impl Scratch {
        fn new() -> Self {
            Self(tempfile::tempdir().unwrap())
        }

        fn open(&self, durability: Durability) -> CommandLog {
            let options = Options::new(LogKind::Commands, SEGMENT);
            CommandLog::open(self.0.path(), options, durability, &mut |_, _| ()).unwrap().0
        }
    }

    fn append(log: &mut CommandLog, term: u32, lines: u16) {
        let mut chain = *log.chain();
        let mut record = Line::ZERO;
        (record.0[0], record.0[1]) = (1, 1);
        let payload = vec![record; lines.into()];
        let cause = Cause { index: chain.index + 1, term, time: Nanos(chain.index + 1) };
        let header = chain.seal(FrameKind::Normal, cause, lines, &payload);
        log.append(&header, &payload).unwrap();
    }

    fn sync_to(log: &mut CommandLog, index: u64) {
        for _ in 0..20_000 {
            log.sync().unwrap();
            if log.synced() >= index {
                assert_eq!(log.synced(), index);
                return;
            }
            thread::sleep(Duration::from_millis(1));
        }
        panic!("durable only up to {}", log.synced());
    }

    #[test]
    fn with_memory_durability_a_frame_is_persisted_at_once() {
        let scratch = Scratch::new();
        let mut log = scratch.open(Durability::Memory);
        append(&mut log, 1, 3);
        assert_eq!(log.synced(), 1);
        log.cut(0).unwrap();
        assert_eq!((log.synced(), log.header(1)), (0, None));
    }

    #[test]
    fn with_disk_durability_frames_are_persisted_after_a_sync_unless_cut() {
        let scratch = Scratch::new();
        let mut log = scratch.open(Durability::Disk);
        for _ in 0..3 {
            append(&mut log, 1, 3);
        }
        assert_eq!(log.synced(), 0);
        sync_to(&mut log, 3);
        append(&mut log, 1, 3);
        log.sync().unwrap();
        // The fourth frame is being synced, and is cut together with the third.
        log.cut(2).unwrap();
        assert_eq!(log.synced(), 2);
        append(&mut log, 2, 1);
        assert_eq!(log.synced(), 2, "the new third frame is not durable yet");
        sync_to(&mut log, 3);
        drop(log);
        let log = scratch.open(Durability::Disk);
        assert_eq!((log.synced(), log.header(3).unwrap().term), (3, 2));
    }

    #[test]
    fn old_frames_are_read_in_the_background_and_dropped_when_nobody_wants_them() {
        let scratch = Scratch::new();
        let mut log = scratch.open(Durability::Memory);
        (1..=30_000).for_each(|index| append(&mut log, 1, 1 + index % 7));
        log.commit(30_000);
        assert!(log.prefetch(26_000..=30_000) && !log.prefetch(0..=1));
        for index in 1..25_000 {
            while !log.prefetch(index..=index) {
                thread::yield_now();
                log.collect(Nanos::SECOND);
            }
            let stored = log.log.frame(index).unwrap();
            assert_eq!(log.old.frame(index, 30_000), Some((stored.header, stored.payload)));
        }
        (0..200).for_each(|second| log.collect(Nanos::from_secs(second)));
        assert!(!log.prefetch(24_000..=24_000));
    }

    #[test]
    fn appends_wait_when_too_many_bytes_are_not_durable() {
        let scratch = Scratch::new();
        let mut log = scratch.open(Durability::Disk);
        while log.chain().end.0 < 2 * UNSYNCED_BYTES_MAX {
            append(&mut log, 1, 1_000);
            let behind = log.chain().end.0 - log.disk.as_ref().unwrap().synced.position.0;
            assert!(behind <= UNSYNCED_BYTES_MAX, "{behind} bytes");
        }
    }

    #[test]
    fn the_commit_index_survives_a_restart_of_the_process_only() {
        let scratch = Scratch::new();
        let mut log = scratch.open(Durability::Memory);
        for _ in 0..5 {
            append(&mut log, 1, 3);
        }
        log.commit(3);
        log.commit(2);
        let end = log.header(2).unwrap().start;
        drop(log);
        let log = scratch.open(Durability::Memory);
        assert_eq!(log.committed(), 3);
        drop(log);
        std::fs::remove_file(scratch.0.path().join("positions")).unwrap();
        let mut log = scratch.open(Durability::Memory);
        assert_eq!(log.committed(), 0);
        log.commit_below(end);
        assert_eq!(log.committed(), 1);
    }
}

//! Makes the command log of the event store usable as the Raft log. Consensus decides what is
//! committed and cut. If commits need the disk, the journal makes frames durable, and the node does
//! not wait for it.

use std::ops::RangeInclusive;
use std::path::Path;

use rialto_event_store::{
    Durability, HotPlace, IndexedWriter, Journal, JournalOptions, Options, Reader, Recovered,
    StoreError, Writer,
};
use rialto_protocol::types::{FrameChain, FrameHeader, Line, Nanos, Position};

use crate::storage::read_ahead::ReadAhead;
use crate::storage::{FrameLog, StoreFailure};

/// A replicated command log.
#[derive(Debug)]
pub struct CommandLog {
    /// Copies of old frames, for hosts that catch up.
    old: ReadAhead,
    /// Without a journal, or while it is off, an append counts as stored once it is in memory.
    /// Declared before `log`, because its thread reads the log.
    journal: Option<Journal>,
    log: IndexedWriter,
    /// Index of the last committed frame.
    committed: u64,
    /// The last frame that is known to be journaled, while the journal is on.
    journaled: FrameEnd,
}

/// The end of a frame in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct FrameEnd {
    index: u64,
    position: Position,
}

impl FrameEnd {
    /// Before the first frame.
    const NONE: Self = Self { index: 0, position: Position::FIRST };

    /// The end of the last frame in `chain`.
    const fn of(chain: &FrameChain) -> Self {
        Self { index: chain.index, position: chain.end }
    }
}

impl CommandLog {
    /// Opens the log in `directory` like [`Writer::open_watched`], without a journal.
    ///
    /// # Errors
    /// Those of [`Writer::open`].
    pub fn open(
        directory: &Path,
        options: Options,
        progress: &mut dyn FnMut(Position, Position),
    ) -> Result<(Self, Recovered), StoreError> {
        let (log, recovered) = IndexedWriter::open(directory, options, progress)?;
        let committed = log.committed();
        let old = ReadAhead::start(log.reader());
        let old = old.map_err(StoreError::io("start a thread to read", directory))?;
        Ok((Self { old, journal: None, log, committed, journaled: FrameEnd::NONE }, recovered))
    }

    /// As [`Writer::use_hot_segments`].
    ///
    /// # Errors
    /// As there.
    pub fn use_hot_segments(&mut self, place: &HotPlace) -> Result<(), StoreError> {
        self.log.use_hot_segments(place)
    }

    /// Gives the log its journal.
    ///
    /// # Errors
    /// Those of [`Journal::open`].
    pub fn open_journal(&mut self, options: JournalOptions) -> Result<&Journal, StoreError> {
        let journal = self.log.open_journal(options)?;
        // A journal that is on from the start has synced the whole log.
        self.journaled = FrameEnd::of(self.log.chain());
        Ok(self.journal.insert(journal))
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

    /// Makes all appended frames durable in the segments, and turns the journal off.
    ///
    /// # Errors
    /// Errors of the operating system. It is then unknown what is durable, and the node should
    /// stop.
    pub fn close(&mut self) -> Result<(), StoreError> {
        if let Some(journal) = &mut self.journal {
            journal.close()?;
        }
        self.log.sync()
    }

    /// Turns the journal on or off. After it is turned on, no frame counts as persisted until the
    /// journal has all of them.
    ///
    /// # Panics
    /// If the log has no journal.
    pub fn set_durability(&mut self, durability: Durability) {
        let journal = self.journal.as_mut().expect("only a log on a disk changes its durability");
        if journal.durability() != durability {
            journal.set_durability(durability);
            self.journaled = FrameEnd::NONE;
        }
    }

    #[inline]
    fn durability(&self) -> Durability {
        self.journal.as_ref().map_or(Durability::Memory, Journal::durability)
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
        Ok(self.log.append(header, payload)?)
    }

    fn append_sealed(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        chain: &FrameChain,
    ) -> Result<(), StoreFailure> {
        Ok(self.log.append_sealed(header, payload, chain)?)
    }

    #[inline]
    fn has_room(&self) -> bool {
        self.log.writer().has_room()
            && self.journal.as_ref().is_none_or(|journal| journal.has_room(self.log.chain().end))
    }

    fn cut(&mut self, last: u64) -> Result<(), StoreFailure> {
        let durability = self.durability();
        let end = FrameEnd::of(&self.log.chain_at(last).expect("what stays is in the log"));
        let mut cut = || self.log.cut(last, durability);
        match &mut self.journal {
            Some(journal) => journal.cut(end.position, cut)?,
            None => cut()?,
        }
        self.journaled = self.journaled.min(end);
        Ok(())
    }

    fn commit(&mut self, index: u64) {
        self.log.commit(index);
        self.committed = self.committed.max(index);
    }

    #[inline]
    fn sync(&mut self) -> Result<(), StoreFailure> {
        let Some(journal) = &mut self.journal else { return Ok(()) };
        let end = FrameEnd::of(self.log.chain());
        let position = journal.poll(end.position)?;
        if position == end.position {
            self.journaled = end;
        } else if position > self.journaled.position {
            self.journaled = FrameEnd { index: self.log.last_before(position), position };
        }
        Ok(())
    }

    #[inline]
    fn synced(&self) -> u64 {
        match self.durability() {
            Durability::Memory => self.log.chain().index,
            Durability::Disk => self.journaled.index,
        }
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
            let (mut log, _) = CommandLog::open(self.0.path(), options, &mut |_, _| ()).unwrap();
            let durable = Position::FIRST;
            log.open_journal(JournalOptions { durability, durable, previous_id: None, core: None })
                .unwrap();
            log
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
    fn uncommitted_frames_that_exceed_the_journal_are_persisted_all_the_same() {
        let scratch = Scratch::new();
        let mut log = scratch.open(Durability::Disk);
        while log.chain().end.0 < 3 * SEGMENT {
            append(&mut log, 1, 1_000);
            let last = log.chain().index;
            sync_to(&mut log, last);
        }
        assert_eq!(log.committed(), 0);
        assert!(log.journal.as_ref().unwrap().monitor().statistics(Nanos::ZERO).full >= 2);
    }

    #[test]
    fn at_night_frames_are_persisted_only_once_the_journal_has_the_whole_day() {
        let scratch = Scratch::new();
        let mut log = scratch.open(Durability::Memory);
        for night in 1..=3 {
            append(&mut log, 1, 3);
            log.set_durability(Durability::Disk);
            assert_eq!(log.synced(), 0);
            sync_to(&mut log, night);
            log.set_durability(Durability::Memory);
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

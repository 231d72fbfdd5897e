//! Tests of the journal over real files. A power cut is a copy of the files, put together from the
//! sectors that the disk had before and after a write.

use std::assert_matches;
use std::fs;
use std::path::Path;

use rialto_protocol::types::{Cause, FrameKind, Line};
use rialto_runtime::rng::Rng;
use rialto_runtime::sys::log_memory::segment_path;
use tempfile::TempDir;

use super::format::{BLOCK_BYTES, HEADER_BLOCKS};
use super::*;
use crate::{IndexedWriter, LogKind, Options, Reader, survey};

const SEGMENT_BYTES: u64 = 1 << 20;
const SECTOR_BYTES: usize = 512;
/// Small, so that the ring wraps around and fills up within a few writes.
const FILE_BYTES: u64 = 640 << 10;

/// The files of a log, as a disk has them.
#[derive(Clone)]
struct Disk {
    journal: Vec<u8>,
    segments: Vec<Vec<u8>>,
}

impl Disk {
    fn read(directory: &Path) -> Self {
        let segment = |number| fs::read(segment_path(directory, number)).ok();
        Self {
            journal: fs::read(directory.join(JOURNAL_FILE)).unwrap(),
            segments: (0..).map_while(segment).collect(),
        }
    }

    /// A directory with these files, as after a reboot.
    fn mount(&self) -> TempDir {
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        fs::write(directory.path().join(JOURNAL_FILE), &self.journal).unwrap();
        for (number, segment) in (0..).zip(&self.segments) {
            fs::write(segment_path(directory.path(), number), segment).unwrap();
        }
        directory
    }

    /// Loses each page of the segments after `synced` with this probability.
    fn lose_pages(&mut self, synced: Position, permille: u64, rng: &mut Rng) {
        for (number, segment) in (0..).zip(&mut self.segments) {
            // A segment is durable with its header before it is written.
            let first = synced.0.saturating_sub(number * SEGMENT_BYTES).clamp(64, SEGMENT_BYTES);
            let first = usize::try_from(first).unwrap();
            let (rest_of_page, pages) =
                segment[first..].split_at_mut(first.next_multiple_of(BLOCK_BYTES) - first);
            for page in [rest_of_page].into_iter().chain(pages.chunks_mut(BLOCK_BYTES)) {
                if rng.permille(permille) {
                    page.fill(0);
                }
            }
        }
    }
}

/// A log and its journal, whose steps the test takes itself.
struct Node {
    journal: Journal,
    log: IndexedWriter,
    directory: TempDir,
    term: u32,
    /// The durable position of the control file.
    durable: Position,
}

impl Node {
    fn new() -> Self {
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        let options = Options::new(LogKind::Commands, SEGMENT_BYTES);
        let (mut log, _) = IndexedWriter::open(directory.path(), options, &mut |_, _| ()).unwrap();
        let durable = Position::FIRST;
        let options =
            JournalOptions { durability: Durability::Disk, durable, previous_id: None, core: None };
        let journal = Journal::without_thread(log.writer_mut(), options, FILE_BYTES).unwrap();
        Self { journal, log, directory, term: 1, durable }
    }

    /// A node that has confirmed this many orders, each with a write of its own.
    fn with_orders(count: usize) -> Self {
        let mut node = Self::new();
        for _ in 0..count {
            node.append(2);
            node.journal.drain().unwrap();
        }
        node
    }

    fn append(&mut self, lines: u16) {
        let mut chain = *self.log.chain();
        let mut record = Line([chain.index.to_le_bytes()[0] | 1; 64]);
        record.0[1] = 1;
        let payload = vec![record; lines.into()];
        let cause = Cause { index: chain.index + 1, term: self.term, time: Nanos(chain.index + 1) };
        let header = chain.seal(FrameKind::Normal, cause, lines, &payload);
        self.log.append(&header, &payload).unwrap();
    }

    fn journaled(&self) -> Position {
        self.journal.journaled().unwrap()
    }

    fn commit(&mut self) {
        let index = self.log.last_before(self.journaled());
        if index > 0 {
            self.log.commit(index);
        }
    }

    fn checkpoint(&mut self) {
        let position = self.log.writer().committed();
        self.journal.monitor().checkpoint(|| Ok(Watermark { position, sequence: 0 })).unwrap();
        self.durable = position;
    }

    /// The position up to which the segments were synced.
    fn synced(&self) -> Position {
        lock(&self.journal.worker).synced.max(self.durable)
    }

    /// The disk after a power cut that has lost all pages that were not synced.
    fn cut_power(&self) -> Disk {
        let mut disk = Disk::read(self.directory.path());
        disk.lose_pages(self.synced(), 1_000, &mut Rng::new(1));
        disk
    }

    /// Recovers a disk of this node as a start does, and returns the log.
    fn recover(&self, disk: &Disk) -> Result<(Position, Disk), StoreError> {
        let mounted = disk.mount();
        let journaled = JournaledEnd::read(mounted.path(), self.durable)?;
        if let Some(fault) = journaled.fault() {
            return Err(fault);
        }
        journaled.copy_to_segments()?;
        let options = Options {
            durable: journaled.end().max(self.durable),
            unsynced: u64::MAX,
            ..Options::new(LogKind::Commands, SEGMENT_BYTES)
        };
        let (_writer, recovered) = Writer::open(mounted.path(), options)?;
        Ok((recovered.chain.end, Disk::read(mounted.path())))
    }

    fn fault_of(&self, disk: &Disk) -> Option<JournalFault> {
        match self.recover(disk) {
            Ok((end, _)) => {
                assert_eq!(end, self.journaled(), "a confirmed order is lost in silence");
                None
            }
            Err(StoreError::Journal { fault, .. }) => Some(fault),
            Err(error) => panic!("{error}"),
        }
    }
}

/// The bytes of the journal's write with this number, in a node made by [`Node::with_orders`].
fn write_of(number: usize) -> std::ops::Range<usize> {
    (HEADER_BLOCKS + number) * BLOCK_BYTES..(HEADER_BLOCKS + number + 1) * BLOCK_BYTES
}

/// The journal of a disk that lost power between these two states: any of the sectors that differ
/// may be new. The header's first copy is complete before its second is written.
fn torn(before: &[u8], after: &[u8], rng: &mut Rng) -> Vec<u8> {
    let permille = rng.pick(&[0, 100, 500, 900, 1_000]);
    let mut journal = before.to_vec();
    for (sector, new) in journal.chunks_mut(SECTOR_BYTES).zip(after.chunks(SECTOR_BYTES)) {
        if sector != new && rng.permille(permille) {
            sector.copy_from_slice(new);
        }
    }
    let second = BLOCK_BYTES..2 * BLOCK_BYTES;
    if journal[second.clone()] != before[second] {
        journal[..BLOCK_BYTES].copy_from_slice(&after[..BLOCK_BYTES]);
    }
    journal
}

/// Flips a bit or ruins a block, mostly among the last writes, which matter most.
fn damage(journal: &mut [u8], last_write: usize, rng: &mut Rng) {
    let blocks = journal.len() / BLOCK_BYTES;
    let mut below = |limit: usize| usize::try_from(rng.below(limit as u64)).unwrap();
    let block = match below(4) {
        0 => below(HEADER_BLOCKS),
        1 => below(blocks),
        _ => (last_write + blocks + 2 - below(6)) % blocks,
    };
    let block = &mut journal[block * BLOCK_BYTES..][..BLOCK_BYTES];
    match below(3) {
        0 => block.fill(0),
        1 => block[below(SECTOR_BYTES)] ^= 1 << below(8),
        _ => block[below(BLOCK_BYTES)] ^= 1 << below(8),
    }
}

/// Whether two disks have the same log up to `end`.
fn agree(first: &Disk, second: &Disk, end: Position) -> bool {
    let end = usize::try_from(end.0).unwrap();
    first.segments.concat()[..end] == second.segments.concat()[..end]
}

#[test]
fn a_power_cut_at_any_write_loses_no_confirmed_frame_and_damage_loses_none_in_silence() {
    let first_seed = std::env::var("RIALTO_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut refusals = 0;
    let mut survived_damages = 0;
    let mut full = 0;
    for seed in first_seed..first_seed + 6 {
        let mut rng = Rng::new(seed);
        let mut node = Node::new();
        let checkpoint_permille = if seed % 2 == 0 { 0 } else { 200 };
        for step in 0..70 {
            for _ in 0..=rng.below(4) {
                node.append(rng.pick(&[1, 2, 7, 59, 60, 300, 1_000]));
            }
            let before = Disk::read(node.directory.path());
            let mut confirmed = node.journaled();
            let mut synced = node.synced();
            let uncommitted = node.log.chain().index - node.log.committed();
            if rng.permille(80) {
                // A new leader replaces frames, also journaled ones.
                let last = node.log.chain().index - 1 - rng.below(uncommitted);
                let end = node.log.chain_at(last).unwrap().end;
                node.journal.cut(end, || node.log.cut(last, Durability::Disk)).unwrap();
                node.term += 1;
                confirmed = confirmed.min(end);
                synced = synced.min(end);
            } else {
                assert!(lock(&node.journal.worker).step().unwrap());
            }
            let after = Disk::read(node.directory.path());
            let mut blocks =
                before.journal.chunks(BLOCK_BYTES).zip(after.journal.chunks(BLOCK_BYTES));
            let last_write = blocks.rposition(|(old, new)| old != new).unwrap();

            for is_damaged in [false, true] {
                let journal = torn(&before.journal, &after.journal, &mut rng);
                let has_new_header = journal[..BLOCK_BYTES] != before.journal[..BLOCK_BYTES];
                // A write that is complete may have been confirmed.
                let needed = if journal == after.journal { node.journaled() } else { confirmed };
                let mut disk = Disk { journal, segments: before.segments.clone() };
                let synced = if has_new_header { node.synced() } else { synced };
                disk.lose_pages(synced, rng.pick(&[1_000, 1_000, 500, 20]), &mut rng);
                if is_damaged {
                    damage(&mut disk.journal, last_write, &mut rng);
                }
                match node.recover(&disk) {
                    Ok((end, recovered)) => {
                        let is_whole = end >= needed && agree(&recovered, &before, needed);
                        assert!(is_whole, "seed {seed}, step {step}: {end}, but {needed} was due");
                        survived_damages += u32::from(is_damaged);
                    }
                    Err(StoreError::Journal { .. }) if is_damaged => refusals += 1,
                    Err(error) => panic!("seed {seed}, step {step}: {error}"),
                }
            }
            if rng.permille(700) {
                node.commit();
            }
            if rng.permille(checkpoint_permille) {
                node.checkpoint();
            }
        }
        full += node.journal.monitor().statistics(Nanos::ZERO).full;
    }
    assert!(refusals > 0 && survived_damages > 0 && full > 0);
}

#[test]
fn one_write_takes_all_frames_that_wait() {
    let mut node = Node::new();
    for _ in 0..100 {
        node.append(3);
    }
    assert_eq!(node.journaled(), Position::FIRST);
    node.journal.drain().unwrap();
    assert_eq!(node.journaled(), node.log.chain().end);
    let statistics = node.journal.monitor().statistics(Nanos::ZERO);
    assert_eq!((statistics.writes, statistics.commands, statistics.bytes), (1, 300, 7 * 4_096));
}

#[test]
fn a_bad_bit_in_a_confirmed_order_is_damage_unless_the_segments_have_the_order() {
    let node = Node::with_orders(10);
    for number in [0, 5, 9] {
        let order_start = Position::FIRST.plus(number as u64 * 192);
        let bit = write_of(number).start + 100;
        let mut disk = node.cut_power();
        disk.journal[bit] ^= 1;
        assert_eq!(node.fault_of(&disk), Some(JournalFault::Damaged(order_start)));
        disk.segments = Disk::read(node.directory.path()).segments;
        assert_eq!(node.fault_of(&disk), None);
    }
}

#[test]
fn a_last_write_that_is_ruined_whole_is_damage_of_unknown_extent() {
    let node = Node::with_orders(10);
    let mut disk = Disk::read(node.directory.path());
    disk.journal[write_of(9)].fill(0);
    assert_eq!(node.fault_of(&disk), Some(JournalFault::Damaged(Position(64 + 9 * 192))));
}

#[test]
fn damage_that_touches_no_confirmed_order_is_harmless() {
    let node = Node::with_orders(10);
    let unused_sector = write_of(9).start + SECTOR_BYTES..write_of(9).end;
    let part_of_next = write_of(10).start..write_of(10).end - SECTOR_BYTES;
    for ruined in [0..BLOCK_BYTES, unused_sector, part_of_next, write_of(11)] {
        let mut disk = node.cut_power();
        disk.journal[ruined].fill(7);
        assert_eq!(node.fault_of(&disk), None);
    }
}

#[test]
fn a_journal_that_is_missing_foreign_or_cut_short_is_named() {
    let node = Node::with_orders(3);
    let whole = node.cut_power();
    let with = |journal: &[u8]| Disk { journal: journal.to_vec(), ..whole.clone() };
    let foreign = Node::with_orders(3).cut_power().mount();
    assert!(read_header(whole.mount().path()).unwrap().belongs_to(node.journal.id()));
    assert!(!read_header(foreign.path()).unwrap().belongs_to(node.journal.id()));
    assert_eq!(node.fault_of(&with(&whole.journal[..20_000])), Some(JournalFault::CutShort));
    assert_eq!(node.fault_of(&with(&[])), Some(JournalFault::NoHeader));

    let mounted = whole.mount();
    fs::remove_file(mounted.path().join(JOURNAL_FILE)).unwrap();
    let error = JournaledEnd::read(mounted.path(), node.durable).unwrap_err();
    assert!(error.to_string().contains("journal: the journal is missing"), "{error}");
}

#[test]
fn readers_do_not_take_the_segments_for_the_whole_log() {
    let node = Node::with_orders(10);
    let mounted = node.cut_power().mount();
    let refused = Reader::open(mounted.path()).unwrap_err();
    assert!(matches!(refused, StoreError::OnlyInJournal { end, .. } if end == node.journaled()));
    let survey = survey(mounted.path(), |_| ()).unwrap();
    assert_eq!((survey.frames, survey.journaled), (0, Some(node.journaled())));

    let journaled = JournaledEnd::read(mounted.path(), node.durable).unwrap();
    journaled.copy_to_segments().unwrap();
    assert_eq!(Reader::open(mounted.path()).unwrap().committed(), node.journaled());
}

#[test]
fn a_closed_journal_is_not_needed() {
    let mut node = Node::with_orders(10);
    let end = node.journaled();
    assert!(JournaledEnd::is_left_open(node.directory.path()));
    node.journal.close().unwrap();
    assert!(!JournaledEnd::is_left_open(node.directory.path()));
    assert_eq!(Reader::open(node.cut_power().mount().path()).unwrap().committed(), end);
}

#[test]
fn after_a_failed_checkpoint_the_journal_keeps_its_frames() {
    let mut node = Node::with_orders(10);
    let source = io::Error::other("the disk is gone");
    let failed = || Err(StoreError::Unsynced { path: PathBuf::new(), source });
    node.journal.monitor().checkpoint(failed).unwrap_err();
    assert_matches!(node.journal.close(), Err(StoreError::Unsynced { .. }));
    assert_eq!(node.recover(&node.cut_power()).unwrap().0, node.log.chain().end);
}

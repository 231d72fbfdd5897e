//! A node's simulated disk: a log in a page cache over a disk that can lose, tear and corrupt
//! frames, and a reliable control file. After a power loss the log is recovered as by the event
//! store: frame by frame, up to the first invalid one.

use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::{Range, RangeInclusive};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use rialto_consensus::{Control, ControlState, FrameLog, Members, NodeId, StoreFailure};
use rialto_event_store::Durability;
use rialto_node::ReplicaLog;
use rialto_protocol::types::{FrameChain, FrameHeader, Line, Nanos, chain_hash};
use rialto_runtime::rng::Rng;
use zerocopy::IntoBytes;

/// Segment size of the simulated log: small, so that frames often begin a new segment.
const SEGMENT_BYTES: u64 = 1 << 20;

/// Committed frames whose headers are in memory.
const RECENT: u64 = 8;

type Frame = Rc<(FrameHeader, Vec<Line>)>;

/// A simulated command log.
#[derive(Clone, Debug)]
pub(super) struct SimLog {
    /// State of the frame chain before the first frame of the log.
    base: FrameChain,
    /// The frames as the node reads them.
    frames: VecDeque<Frame>,
    /// The frames on disk. The first `clean` ones equal those in `frames`.
    disk: VecDeque<Frame>,
    /// Number of durable frames; the others are not synced yet.
    clean: usize,
    /// End of the current sync, as an index into `frames`.
    syncing: Option<usize>,
    chain: FrameChain,
    committed: u64,
    /// The oldest frame that is in memory, and the oldest that was asked for.
    warm: (u64, Cell<u64>),
    /// Committed frames that fail their checksums until they are repaired, and whether their
    /// headers do too.
    pub(super) damaged: (Range<u64>, bool),
    /// Whether the disk is full, so that no frame can be appended.
    pub(super) is_full: bool,
    /// With this many frames that are not synced, the log has no room for more.
    pub(super) unsynced_max: usize,
    pub(super) fuse: Fuse,
    /// Whether a sync was requested that the simulation has not scheduled yet.
    pub(super) wants_sync: bool,
    /// Index of the first appended frame that does not match its header or does not continue the
    /// log.
    pub(super) breach: Option<u64>,
}

impl SimLog {
    pub(super) fn new() -> Self {
        Self::behind(FrameChain::empty(SEGMENT_BYTES))
    }

    /// Creates a log that begins after `base`, which is committed.
    pub(super) fn behind(base: FrameChain) -> Self {
        Self {
            base,
            frames: VecDeque::new(),
            disk: VecDeque::new(),
            clean: 0,
            syncing: None,
            unsynced_max: usize::MAX,
            chain: base,
            committed: base.index,
            warm: (u64::MAX, Cell::new(u64::MAX)),
            damaged: (0..0, false),
            is_full: false,
            fuse: Fuse::default(),
            wants_sync: false,
            breach: None,
        }
    }

    /// Completes the current sync, except for frames that were cut in the meantime.
    pub(super) fn sync_done(&mut self) {
        if let Some(end) = self.syncing.take() {
            self.make_durable(end);
        }
    }

    /// The process has ended, and with it the sync that it had begun.
    pub(super) const fn abandon_sync(&mut self) {
        (self.syncing, self.wants_sync) = (None, false);
    }

    fn make_durable(&mut self, end: usize) {
        if end > self.clean {
            self.disk.truncate(self.clean);
            self.disk.extend(self.frames.range(self.clean..end).cloned());
            self.clean = end;
        }
    }

    /// Makes all frames durable at once.
    pub(super) fn sync_now(&mut self) {
        self.syncing = Some(self.frames.len());
        self.sync_done();
    }

    /// Deletes the frames up to this index, which an image replaces. Frames in an image are
    /// durable.
    pub(super) fn retire(&mut self, index: u64) {
        let Some(base) = self.chain_at(index).filter(|base| base.index <= self.committed) else {
            return;
        };
        let gone = usize::try_from(index - self.base.index).expect("in memory");
        self.make_durable(gone);
        self.frames.drain(..gone);
        self.disk.drain(..gone);
        self.clean -= gone;
        self.syncing = self.syncing.map(|end| end.saturating_sub(gone));
        self.base = base;
    }

    /// Simulates a power loss: each frame that was not synced has its old contents, its new
    /// contents, or is torn. Then opens the log again.
    pub(super) fn lose_power(&mut self, rng: &mut Rng) {
        let mut found: Vec<_> = self.frames.range(..self.clean).cloned().collect();
        for at in self.clean..self.frames.len().max(self.disk.len()) {
            let candidate = match rng.below(4) {
                0 => self.disk.get(at),
                1 => None,
                _ => self.frames.get(at),
            };
            let Some(frame) = candidate else { break };
            if rng.permille(100) {
                found.push(Rc::new(flipped(frame, rng)));
                break;
            }
            found.push(Rc::clone(frame));
        }
        // The commit index is not durable.
        self.committed = self.base.index;
        self.open(&found);
    }

    /// Flips one bit of a durable frame. Returns `false` if there is none.
    pub(super) fn flip_bit(&mut self, rng: &mut Rng) -> bool {
        if self.clean == 0 {
            return false;
        }
        let at = usize::try_from(rng.below(self.clean as u64)).expect("below a length");
        let mut found: Vec<_> = self.frames.iter().cloned().collect();
        found[at] = Rc::new(flipped(&found[at], rng));
        self.open(&found);
        assert!(self.frames.len() <= at, "a flipped bit of frame {} was not detected", at + 1);
        true
    }

    /// Loses all frames after the one with this index.
    pub(super) fn lose_after(&mut self, index: u64) {
        let kept = self.frames.iter().take_while(|frame| frame.0.index <= index);
        self.open(&kept.cloned().collect::<Vec<_>>());
    }

    /// Opens the log with the valid frames up to the first invalid one.
    fn open(&mut self, found: &[Frame]) {
        let mut chain = self.base;
        let sound = found.iter().take_while(|frame| {
            let (header, payload) = frame.as_ref();
            header.check().is_ok()
                && header.check_payload(payload).is_ok()
                && header.index == chain.index + 1
                && chain.follow(header, payload).is_ok()
        });
        self.frames = sound.cloned().collect();
        self.clean = 0;
        self.chain = chain;
        self.committed = self.committed.min(chain.index);
        self.abandon_sync();
        self.sync_now();
    }

    fn get(&self, index: u64) -> Option<&Frame> {
        self.frames.get(usize::try_from(index.checked_sub(self.base.index + 1)?).ok()?)
    }
}

impl ReplicaLog for SimLog {
    fn chain_at(&self, index: u64) -> Option<FrameChain> {
        if index == self.base.index {
            return Some(self.base);
        }
        self.get(index).map(|frame| chain_behind(&frame.0, &frame.1))
    }
}

impl FrameLog for SimLog {
    fn chain(&self) -> &FrameChain {
        &self.chain
    }

    fn base(&self) -> (u64, u32) {
        (self.base.index, self.base.term)
    }

    fn committed(&self) -> u64 {
        self.committed
    }

    fn header(&self, index: u64) -> Option<FrameHeader> {
        let (frames, has_headers) = &self.damaged;
        let is_lost = *has_headers && frames.contains(&index) && index + RECENT < self.committed;
        self.get(index).filter(|_| !is_lost).map(|frame| frame.0)
    }

    fn payload(&self, index: u64) -> Option<&[Line]> {
        self.get(index).filter(|_| !self.damaged.0.contains(&index)).map(|it| it.1.as_slice())
    }

    /// All but the last hundred frames come one duty cycle after they were first wanted.
    fn prefetch(&self, frames: RangeInclusive<u64>) -> bool {
        let is_warm = *frames.start() >= self.warm.0.min(self.committed.saturating_sub(100));
        if !is_warm {
            self.warm.1.update(|oldest| oldest.min(*frames.start()));
        }
        let is_old = |index: &u64| index + 100 < self.committed;
        is_warm && !self.damaged.0.clone().filter(is_old).any(|index| frames.contains(&index))
    }

    fn collect(&mut self, _: Nanos) {
        self.warm.0 = self.warm.1.get();
    }

    fn append(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), StoreFailure> {
        self.fuse.burn()?;
        if self.is_full {
            return Err("no space left on device".into());
        }
        let continues = self.chain.index + 1 == header.index;
        let sound = header.check_payload(payload).is_ok();
        let breach = !continues || !sound || self.chain.follow(header, payload).is_err();
        if breach {
            self.breach = self.breach.or(Some(header.index));
            self.chain = chain_behind(header, payload);
        }
        self.frames.push_back(Rc::new((*header, payload.to_vec())));
        Ok(())
    }

    fn has_room(&self) -> bool {
        self.frames.len() - self.clean < self.unsynced_max
    }

    fn cut(&mut self, last: u64) -> Result<(), StoreFailure> {
        self.fuse.burn()?;
        assert!(last >= self.committed, "cuts frame {} which is committed", last + 1);
        let keep = usize::try_from(last - self.base.index).expect("an index in memory");
        self.frames.truncate(keep);
        self.clean = self.clean.min(keep);
        self.syncing = self.syncing.map(|end| end.min(keep));
        self.chain = self.frames.back().map_or(self.base, |frame| chain_behind(&frame.0, &frame.1));
        Ok(())
    }

    fn commit(&mut self, index: u64) {
        self.committed = self.committed.max(index);
    }

    fn sync(&mut self) -> Result<(), StoreFailure> {
        if self.syncing.is_none() {
            self.syncing = Some(self.frames.len());
            self.wants_sync = true;
        }
        Ok(())
    }

    fn synced(&self) -> u64 {
        self.base.index + self.clean as u64
    }
}

fn chain_behind(header: &FrameHeader, payload: &[Line]) -> FrameChain {
    FrameChain {
        segment_bytes: SEGMENT_BYTES,
        end: header.start.plus(header.frame_bytes()),
        next_sequence: header.first_sequence + u64::from(header.count),
        hash: chain_hash(header, payload),
        index: header.index,
        term: header.term,
        time: header.time,
    }
}

fn flipped(frame: &Frame, rng: &mut Rng) -> (FrameHeader, Vec<Line>) {
    let (mut header, mut payload) = frame.as_ref().clone();
    let bytes = size_of::<FrameHeader>() as u64 + u64::from(header.payload_bytes);
    let at = usize::try_from(rng.below(bytes)).expect("small");
    let bit = rng.below(8);
    match header.as_mut_bytes().get_mut(at) {
        Some(byte) => *byte ^= 1 << bit,
        None => Line::bytes_mut(&mut payload)[at - size_of::<FrameHeader>()] ^= 1 << bit,
    }
    (header, payload)
}

/// Kills a process within a step: counts its next writes down, and fails the last.
#[derive(Clone, Debug, Default)]
pub(super) struct Fuse(Arc<AtomicU64>);

impl Fuse {
    /// 0 = never.
    pub(super) fn set(&self, writes: u64) {
        self.0.store(writes, Relaxed);
    }

    fn burn(&self) -> Result<(), StoreFailure> {
        let left = self.0.swap(self.0.load(Relaxed).saturating_sub(1), Relaxed);
        if left == 1 { Err("killed".into()) } else { Ok(()) }
    }
}

/// A simulated control file.
#[derive(Clone, Debug)]
pub struct ControlFile {
    pub(super) state: ControlState,
    /// 0 before the first start.
    pub(super) incarnation: u32,
    pub(super) durability: Durability,
    /// Whether the node has given up that incarnation.
    pub(super) is_renounced: bool,
    pub(super) fuse: Fuse,
}

impl ControlFile {
    /// The file of a node that knows these members, and has never voted.
    #[must_use]
    pub fn of(members: Members) -> Self {
        let state = ControlState { term: 0, vote: 0, members, members_index: 0 };
        let (incarnation, durability, is_renounced, fuse) = Default::default();
        Self { state, incarnation, durability, is_renounced, fuse }
    }
}

impl Default for ControlFile {
    fn default() -> Self {
        Self::of(Members::default())
    }
}

impl Control for ControlFile {
    fn state(&self) -> &ControlState {
        &self.state
    }

    fn save(&mut self, state: &ControlState) -> Result<(), StoreFailure> {
        self.fuse.burn()?;
        self.state = state.clone();
        self.fuse.burn()
    }

    fn supersede(&mut self, known: NodeId) -> Result<bool, StoreFailure> {
        (self.incarnation, self.durability) = (known.incarnation, Durability::Memory);
        self.is_renounced = true;
        Ok(true)
    }

    fn refound(&mut self, state: &ControlState, next: NodeId) -> Result<(), StoreFailure> {
        (self.state, self.incarnation) = (state.clone(), next.incarnation);
        Ok(())
    }
}

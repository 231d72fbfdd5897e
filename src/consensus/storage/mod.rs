//! The interfaces of consensus to its storage. The command log is the Raft log: frames by index,
//! appended and cut at its end. The control file keeps the few facts that must survive even if the
//! log is lost.

pub(crate) mod command_log;
pub(crate) mod raft_storage;
pub(crate) mod read_ahead;

use std::error::Error;
use std::ops::RangeInclusive;

use rialto_protocol::types::{FrameChain, FrameHeader, Line, Nanos};

use crate::{Members, NodeId};

/// Error of a log or a control file. The node stops, because it cannot store elsewhere what it has
/// to remember.
pub type StoreFailure = Box<dyn Error + Send + Sync>;

/// A log of frames. Each frame is one Raft entry, and indexes have no gaps.
pub trait FrameLog {
    /// The state of the frame chain at the end of the log.
    fn chain(&self) -> &FrameChain;

    /// Index and term of the frame before the first one in the log; zeroes if no frame was deleted.
    /// Only committed frames may be deleted; if commits need the disk, only those that are synced.
    fn base(&self) -> (u64, u32);

    /// Index up to which the log knows its frames to be committed; 0 = none.
    fn committed(&self) -> u64;

    /// The header of the frame with this index, if the log has it.
    fn header(&self, index: u64) -> Option<FrameHeader>;

    /// The payload of the frame with this index, if the log has it.
    fn payload(&self, index: u64) -> Option<&[Line]>;

    /// Whether these frames can be read without waiting for the disk. If not, the log reads them in
    /// the background, and the caller asks again later.
    fn prefetch(&self, _frames: RangeInclusive<u64>) -> bool {
        true
    }

    /// Takes over the frames that were read in the background.
    fn collect(&mut self, _now: Nanos) {}

    /// Appends the next frame. It can be read at once, and is durable once [`FrameLog::synced`]
    /// includes it.
    ///
    /// # Errors
    /// If the disk is full or fails. The frame is then not in the log.
    fn append(&mut self, header: &FrameHeader, payload: &[Line]) -> Result<(), StoreFailure>;

    /// As [`FrameLog::append`], for a frame that this node has sealed. `chain` is the chain after
    /// it, so the log need not hash the frame again.
    fn append_sealed(
        &mut self,
        header: &FrameHeader,
        payload: &[Line],
        _chain: &FrameChain,
    ) -> Result<(), StoreFailure> {
        self.append(header, payload)
    }

    /// Whether the log takes more frames. It takes none while its disk is far behind, and they wait
    /// outside Raft. Raft's own frames, of elections and changes of members, are always taken.
    fn has_room(&self) -> bool {
        true
    }

    /// Removes all frames after the one with index `last`.
    ///
    /// # Errors
    /// If the disk fails.
    fn cut(&mut self, last: u64) -> Result<(), StoreFailure>;

    /// Marks the frames up to this index as committed.
    fn commit(&mut self, index: u64);

    /// Starts to make appended frames durable. Never blocks.
    ///
    /// # Errors
    /// If the disk fails.
    fn sync(&mut self) -> Result<(), StoreFailure>;

    /// Index up to which the frames in the log are durable.
    fn synced(&self) -> u64;
}

/// The state that a node must never lose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlState {
    /// The highest term that the node has seen.
    pub term: u64,
    /// The Raft id of the node that it voted for in that term; 0 = none.
    pub vote: u64,
    /// The members after all changes up to `members_index`.
    pub members: Members,
    /// Index of the last applied change of membership.
    pub members_index: u64,
}

/// Storage of the control state.
pub trait Control {
    /// The last saved state.
    fn state(&self) -> &ControlState;

    /// Saves the state durably before it returns. Only elections and changes of membership need
    /// this.
    ///
    /// # Errors
    /// If the disk fails.
    fn save(&mut self, state: &ControlState) -> Result<(), StoreFailure>;

    /// Saves the state durably, and makes the node `next` from its next start on. The cluster may
    /// then have lost committed frames.
    ///
    /// # Errors
    /// If the disk fails.
    fn refound(&mut self, state: &ControlState, next: NodeId) -> Result<(), StoreFailure>;

    /// Makes the next start take an incarnation above that of `known`. Returns whether it can.
    ///
    /// # Errors
    /// If the disk fails.
    fn supersede(&mut self, _known: NodeId) -> Result<bool, StoreFailure> {
        Ok(false)
    }
}

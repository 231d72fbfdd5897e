//! Takes the leader's proposals: the first step of every frame.

use rialto_protocol::types::Line;

use crate::{Control, FrameLog, Moment, Node, NodeFailure, Transport};

/// Maximum number of frames that the leader has proposed and not committed. At this limit clients
/// wait, so that the log of a leader without followers does not grow without end.
pub const UNCOMMITTED_FRAMES_MAX: u64 = 1024;

/// The outcome of a proposal. No part of one that was refused is in any log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Proposed {
    /// The frame is in this node's log. It is final only once it is committed in the current term.
    Appended {
        /// Index of the frame.
        index: u64,
    },
    /// Refused: the node does not lead, is handing over, or has not yet committed all frames of
    /// earlier leaders.
    NotServing,
    /// Refused: the maximum number of frames is already waiting for its commit, or for the disk.
    Full,
}

/// Commands that Raft has an entry for, and that wait for their frame.
#[derive(Debug)]
pub(super) struct Proposal {
    /// Index of the entry.
    pub(super) index: u64,
    /// Number of commands in the payload.
    pub(super) count: u16,
    pub(super) payload: Vec<Line>,
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Proposes a frame of `count` commands.
    ///
    /// # Errors
    /// [`NodeFailure`]: the node must stop.
    ///
    /// # Panics
    /// If raft does not append the entry at the end of the log in the current term.
    pub fn propose(
        &mut self,
        now: Moment,
        count: u16,
        payload: Vec<Line>,
        transport: &mut impl Transport,
    ) -> Result<Proposed, NodeFailure> {
        // Messages that were taken may have ended the term, and their effects are sent first.
        if self.release.is_some() || self.raft.has_ready() {
            self.drive_raft(now, transport)?;
        }
        if !self.is_serving() {
            return Ok(Proposed::NotServing);
        }
        if !self.may_propose() {
            return Ok(Proposed::Full);
        }

        let term = self.term();
        let index = self.log().chain().index + 1;
        assert!(index > self.committed, "only frames in the log are committed");
        assert_eq!(u64::from(self.log().chain().term), term, "the log ends in this term");
        assert_eq!(self.saved.term, term, "a leader has saved its term");
        assert!(self.release.is_none(), "Raft has seen all messages that were taken");

        // The entry needs no data: its frame is built when Raft asks for the entry to be stored.
        if self.raft.propose(Vec::new(), Vec::new()).is_err() {
            return Ok(Proposed::NotServing);
        }
        self.proposal = Some(Proposal { index, count, payload });
        self.drive_raft(now, transport)?;
        assert!(self.proposal.is_none(), "every proposed payload has its frame");
        Ok(Proposed::Appended { index })
    }

    /// As [`Node::propose`], with a copy of the payload in a buffer that is used again.
    ///
    /// # Errors
    /// [`NodeFailure`]: the node must stop.
    pub fn propose_lines(
        &mut self,
        now: Moment,
        count: u16,
        payload: &[Line],
        transport: &mut impl Transport,
    ) -> Result<Proposed, NodeFailure> {
        let mut buffer = self.staging.buffer();
        payload.clone_into(&mut buffer);
        self.propose(now, count, buffer, transport)
    }
}

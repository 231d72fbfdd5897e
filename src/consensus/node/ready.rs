//! Carries out the work that Raft has ready, in the required order: save the hard state, write
//! frames to the log, send, and apply commits. Messages that acknowledge frames wait until these
//! are persisted.
//!
//! These are the steps of raft's asynchronous `Ready` interface. One *step* handles one `Ready`.

use raft::eraftpb::{Entry, EntryType, HardState, Message, MessageType};
use rialto_event_store::Durability;
use rialto_protocol::types::{Cause, FrameHeader, FrameKind, Line, Nanos};

use crate::codec::{copy_to_lines, header_of};
use crate::node::raft_ext::RaftExt as _;
use crate::storage::raft_storage::is_change;
use crate::{Control, ControlState, FrameLog, Moment, Node, NodeFailure, Transport};

/// Maximum number of steps in one call of [`Node::drive_raft`].
const STEPS_MAX: usize = 64;

/// A step whose entries are in the log, but may not be durable yet.
#[derive(Debug)]
pub(super) struct UnpersistedStep {
    /// Raft's number of the step.
    number: u64,
    /// The step is persisted once the log is durable up to this index.
    last_index: u64,
}

/// A message that may be sent only once a step is persisted.
#[derive(Debug)]
pub(super) struct DeferredMessage {
    /// Number of that step.
    step: u64,
    message: Message,
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Takes steps until Raft has nothing ready, or the limit of one call is reached.
    pub(crate) fn drive_raft(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        self.release_held_entries();
        for _ in 0..STEPS_MAX {
            // A persisted step can complete a quorum, and so give Raft a commit to report.
            self.finish_persisted_steps(transport);
            if self.raft.has_ready() {
                self.handle_ready(now, transport)?;
                continue;
            }
            // The sync begins only now, so that it covers the frames of all these steps.
            let has_synced_more = self.poll_sync()?;
            if !has_synced_more {
                break;
            }
            self.release_held_entries();
        }
        self.held.enter_term(self.term());
        self.schedule_commit_notice(now.monotonic);

        assert!(self.committed <= self.log().chain().index, "commits are in the log");
        Ok(())
    }

    /// Takes one step.
    fn handle_ready(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let mut ready = self.raft.ready();
        assert!(ready.snapshot().is_empty(), "Raft gets only snapshots that the log includes");
        let step = ready.number();
        let new_entries = ready.take_entries();
        let committed_entries = ready.take_committed_entries();
        let leader_messages = ready.take_messages();

        // Store. Term and vote are durable before any frame or message of that term exists.
        if let Some(hard_state) = ready.hs() {
            self.save_term_and_vote(hard_state)?;
        }
        for entry in &new_entries {
            self.append_entry(now, entry)?;
        }
        let last_index = self.log().chain().index;
        self.unpersisted.push_back(UnpersistedStep { number: step, last_index });

        // Respond. A follower's responses make promises about its log, so they wait for its disk.
        for message in ready.take_persisted_messages() {
            if waits_for_disk(&message) {
                self.deferred.push_back(DeferredMessage { step, message });
            } else {
                self.send_raft(message, transport);
            }
        }
        self.raft.advance_append_async(ready);

        // Replicate. A leader does not wait for its disk, so all disks write at the same time.
        self.track_flows(now.monotonic);
        for entry in &new_entries {
            if self.leads_term(entry.term) {
                self.send_new_frame(now.monotonic, entry.index, transport);
            }
        }
        for message in leader_messages {
            self.send_raft(message, transport);
        }
        // A change of the membership may remove this leader, which can then announce nothing. So
        // its commit does not wait for the next frame.
        if committed_entries.iter().any(|entry| entry.entry_type == EntryType::EntryConfChangeV2) {
            self.flows.announce_commit();
        }
        self.send_appends(now.monotonic, transport);

        // Commit. This comes last, because a change of the membership can remove this leader.
        self.apply_committed(&committed_entries)?;
        self.commit_ahead_of_disk()
    }

    /// The commit index is not saved; a start derives it from the log.
    fn save_term_and_vote(&mut self, hard_state: &HardState) -> Result<(), NodeFailure> {
        assert!(hard_state.term >= self.saved.term, "terms only rise");
        if hard_state.term != self.saved.term || hard_state.vote != self.saved.vote {
            self.saved.term = hard_state.term;
            self.saved.vote = hard_state.vote;
            // The members in memory are not always fit to store; see `is_reading_members`.
            let HardState { term, vote, .. } = *hard_state;
            self.control.save(&ControlState { term, vote, ..self.control.state().clone() })?;
        }
        Ok(())
    }

    /// Writes the frame of an entry to the log, in place of any frames from its index on.
    fn append_entry(&mut self, now: Moment, entry: &Entry) -> Result<(), NodeFailure> {
        assert!(
            entry.index > self.committed,
            "frame {} is committed and would be cut",
            entry.index
        );
        if entry.index <= self.log().chain().index {
            self.cut_log_after(entry.index - 1)?;
        }
        assert_eq!(entry.index, self.log().chain().index + 1, "the log has no gaps");

        if self.leads_term(entry.term) {
            self.append_own_frame(now, entry)?;
        } else {
            self.append_received_frame(now, entry)?;
        }
        assert_eq!(self.log().chain().index, entry.index, "the frame has its entry's index");
        assert_eq!(
            u64::from(self.log().chain().term),
            entry.term,
            "the frame has its entry's term"
        );
        Ok(())
    }

    /// Removes the uncommitted frames after `last`, which a later leader has replaced.
    fn cut_log_after(&mut self, last: u64) -> Result<(), NodeFailure> {
        self.log_mut().cut(last)?;
        self.counters.cuts += 1;
        // No step may wait for a frame that is gone.
        for step in &mut self.unpersisted {
            step.last_index = step.last_index.min(last);
        }
        Ok(())
    }

    /// Whether this node is the leader of `term`, and so makes its frames.
    fn leads_term(&self, term: u64) -> bool {
        self.is_leader() && term == self.term()
    }

    /// Builds and appends the frame of an entry that this node proposed, or that Raft added as the
    /// leader. This gives the commands their sequence numbers and their time.
    fn append_own_frame(&mut self, now: Moment, entry: &Entry) -> Result<(), NodeFailure> {
        let mut kind = FrameKind::Noop;
        let mut count = 0;
        let mut payload = Vec::new();
        if let Some(proposal) = self.proposal.take_if(|proposal| proposal.index == entry.index) {
            kind = FrameKind::Normal;
            count = proposal.count;
            payload = proposal.payload;
        } else if entry.get_entry_type() == EntryType::EntryConfChangeV2 {
            kind = FrameKind::ConfChange;
            let is_whole = copy_to_lines(&entry.context, &mut payload);
            assert!(is_whole, "made of lines by `propose_changes`");
        }

        // A copy: the log advances its own chain when the frame is appended.
        let mut chain = *self.log().chain();
        let time = self.log_time(now).max(chain.time.after(Nanos(1)));
        let term = u32::try_from(entry.term).expect("terms count elections");
        let header = chain.seal(kind, Cause { index: entry.index, term, time }, count, &payload);
        self.log_mut().append_sealed(&header, &payload, &chain)?;
        self.staging.recycle(payload);
        Ok(())
    }

    /// Appends an entry that a leader has sent, with its staged payload.
    fn append_received_frame(&mut self, now: Moment, entry: &Entry) -> Result<(), NodeFailure> {
        let header = header_of(entry);
        let payload = self.take_staged_payload(&header);
        // Frames of earlier terms can be of any age, so the clock does not follow them.
        if entry.term == self.term() {
            self.follow_time(now, header.time);
        }
        self.log_mut().append(&header, &payload)?;
        self.staging.recycle(payload);
        Ok(())
    }

    fn take_staged_payload(&mut self, header: &FrameHeader) -> Vec<Line> {
        let staged = self.staging.take(header);
        sabotage!(NeverHoldBack, {
            let lines = header.payload_bytes as usize / size_of::<Line>();
            staged.unwrap_or_else(|| vec![Line::ZERO; lines])
        });
        staged.expect("held back until it was staged")
    }

    /// Has the new frames written, if commits need the disk. Returns whether more frames are
    /// durable than before the call.
    fn poll_sync(&mut self) -> Result<bool, NodeFailure> {
        let synced = self.log().synced();
        if self.settings.durability == Durability::Disk && synced < self.log().chain().index {
            self.log_mut().sync()?;
        }
        Ok(self.log().synced() > synced)
    }

    /// Tells Raft which steps are durable by now, and sends the messages that waited for them.
    fn finish_persisted_steps(&mut self, transport: &mut impl Transport) {
        let durable = match self.settings.durability {
            Durability::Memory => self.log().chain().index,
            Durability::Disk => self.log().synced(),
        };
        let mut last_step = 0;
        while let Some(step) = self.unpersisted.pop_front_if(|step| step.last_index <= durable) {
            assert!(step.number > last_step, "steps are persisted in order");
            self.raft.on_persist_ready(step.number);
            last_step = step.number;
        }

        while let Some(due) = self.deferred.pop_front_if(|deferred| deferred.step <= last_step) {
            let next = self.deferred.front().filter(|next| next.step <= last_step);
            let is_implied = next.is_some_and(|next| implies(&next.message, &due.message));
            // Messages of an earlier term may no longer be true, and no node waits for them.
            if due.message.term >= self.term() && !is_implied {
                self.send_raft(due.message, transport);
            }
        }
    }

    /// Handles committed entries that are durable here: applies changes of the membership, and
    /// marks the frames as committed in the log.
    fn apply_committed(&mut self, entries: &[Entry]) -> Result<(), NodeFailure> {
        let Some(last) = entries.last() else { return Ok(()) };
        // Changes come first: a start assumes that the control file has all committed ones.
        for entry in entries {
            let is_change = entry.entry_type == EntryType::EntryConfChangeV2;
            if is_change && entry.index > self.saved.members_index {
                self.apply_change(entry.index)?;
            }
        }
        self.raft.advance_apply_to(last.index);
        self.commit(last.index)
    }

    /// A leader does not wait for its own disk: the frames that Raft has committed are on a quorum
    /// of disks, whether or not its own is among them. A change of the membership still waits,
    /// because the control file must not be ahead of the log.
    fn commit_ahead_of_disk(&mut self) -> Result<(), NodeFailure> {
        if !self.is_leader() {
            return Ok(());
        }
        let decided = self.committed + 1..=self.raft.commit_index();
        // A frame with a damaged header may be such a change.
        let is_no_change =
            |&index: &u64| self.log().header(index).is_some() && !is_change(self.log(), index);
        if let Some(last) = decided.take_while(is_no_change).last() {
            self.commit(last)?;
        }
        Ok(())
    }

    /// Lets the readers of the log, such as the engine, see the frames up to this index.
    fn commit(&mut self, index: u64) -> Result<(), NodeFailure> {
        assert!(index <= self.raft.commit_index(), "only Raft decides commits");
        // A leader may have committed the frame ahead of its disk.
        if index <= self.committed {
            return Ok(());
        }
        // The members that were read from the log are saved before any later frame is committed.
        if self.is_reading_members() && index >= self.log().committed() {
            self.control.save(&self.saved)?;
        }
        self.committed = index;
        let header = self.log().header(index).expect("committed, and so in the log");
        self.staging.drop_before(header.start.plus(header.frame_bytes()));
        self.log_mut().commit(index);
        Ok(())
    }
}

/// Whether a follower's or candidate's message waits until its step is persisted. The answer to a
/// heartbeat promises only the term, which is saved at once. If it waited, a pause of the
/// followers' disks would depose the leader.
fn waits_for_disk(message: &Message) -> bool {
    sabotage!(HeartbeatsWaitForDisk, true);
    message.get_msg_type() != MessageType::MsgHeartbeatResponse
}

/// Whether `later` acknowledges all that `earlier` is the response to, so that it alone is sent.
fn implies(later: &Message, earlier: &Message) -> bool {
    let responds = |message: &Message| message.get_msg_type() == MessageType::MsgAppendResponse;
    let is_same_leader = later.to == earlier.to && later.term == earlier.term;
    responds(later)
        && responds(earlier)
        && is_same_leader
        && !later.reject
        && later.index >= earlier.index
}

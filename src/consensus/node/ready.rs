//! Carries out what Raft has ready, in the required order: save the hard state, write frames to the
//! log, apply commits, and send. Messages that acknowledge frames wait until these are persisted.
//!
//! These are the steps of raft's asynchronous `Ready` interface.

use raft::eraftpb::{Entry, EntryType, HardState, Message, MessageType};
use rialto_event_store::Durability;
use rialto_protocol::types::{Cause, FrameHeader, FrameKind, Line, Nanos};

use crate::codec::{copy_to_lines, header_of};
use crate::failure::NodeFailure;
use crate::node::{Node, Unpersisted};
use crate::replication::flow::Flow;
use crate::storage::raft_storage::is_change;
use crate::storage::{Control, FrameLog};
use crate::{Change, Members, Moment, NodeId, Settings, Transport};

/// Maximum number of steps in one duty cycle.
const STEPS_MAX: usize = 64;

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Takes steps until Raft has nothing ready, or the limit of one duty cycle is reached.
    pub(crate) fn drive_raft(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        self.release();
        for _ in 0..STEPS_MAX {
            self.persisted(transport);
            if self.raft.has_ready() {
                self.handle_ready(now, transport)?;
            } else if !self.sync()? {
                break;
            }
        }
        self.held.enter_term(self.term());
        self.plan_notice(now.monotonic);
        Ok(())
    }

    /// Starts the next sync, if commits need the disk. Returns whether the last one has ended.
    fn sync(&mut self) -> Result<bool, NodeFailure> {
        let synced = self.log().synced();
        if self.settings.durability == Durability::Disk && synced < self.log().chain().index {
            self.log_mut().sync()?;
        }
        Ok(self.log().synced() > synced)
    }

    fn handle_ready(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let mut ready = self.raft.ready();
        assert!(ready.snapshot().is_empty(), "Raft gets only snapshots that the log includes");
        if let Some(hard) = ready.hs() {
            self.save_vote(hard)?;
        }
        let (number, entries) = (ready.number(), ready.take_entries());
        entries.iter().try_for_each(|entry| self.store(entry, now))?;
        self.unpersisted.push_back(Unpersisted { number, index: self.log().chain().index });
        let (messages, committed) = (ready.take_messages(), ready.take_committed_entries());
        for message in ready.take_persisted_messages() {
            if waits_for_disk(&message) {
                self.waiting.push_back((number, message));
            } else {
                self.send_raft(message, transport);
            }
        }
        self.raft.advance_append_async(ready);

        self.track_flows(now.monotonic);
        for entry in &entries {
            if self.is_own(entry.term) {
                self.spread(now.monotonic, entry.index, transport);
            }
        }
        for message in messages {
            self.send_raft(message, transport);
        }
        // A change may remove this leader, which can announce nothing later.
        let is_urgent = |entry: &Entry| {
            entry.entry_type == EntryType::EntryConfChangeV2 || self.channels.is_earlier_release
        };
        if committed.iter().any(is_urgent) {
            self.flows.all.iter_mut().for_each(Flow::announce);
        }
        self.push(now.monotonic, transport);
        self.apply(&committed)?;
        self.commit_ahead_of_disk();
        Ok(())
    }

    /// Sends the messages whose entries are durable by now.
    fn persisted(&mut self, transport: &mut impl Transport) {
        let durable = match self.settings.durability {
            Durability::Memory => self.log().chain().index,
            Durability::Disk => self.log().synced(),
        };
        let mut persisted = 0;
        while let Some(step) = self.unpersisted.pop_front_if(|step| step.index <= durable) {
            self.raft.on_persist_ready(step.number);
            persisted = step.number;
        }
        let is_due = |(number, _): &(u64, Message)| *number <= persisted;
        while let Some((_, message)) = self.waiting.pop_front_if(|next| is_due(next)) {
            let next = self.waiting.front().filter(|next| is_due(next));
            let is_implied = next.is_some_and(|(_, next)| implies(next, &message));
            // Messages of an earlier term may no longer be true, and no node waits for them.
            if message.term >= self.term() && !is_implied {
                self.send_raft(message, transport);
            }
        }
    }

    /// The commit index is not saved; a start derives it from the log.
    fn save_vote(&mut self, hard: &HardState) -> Result<(), NodeFailure> {
        if (hard.term, hard.vote) != (self.saved.term, self.saved.vote) {
            (self.saved.term, self.saved.vote) = (hard.term, hard.vote);
            self.control.save(&self.saved)?;
        }
        Ok(())
    }

    /// Writes the frame of an entry to the log. A received frame has its staged payload; this
    /// node's own entry gets its frame here.
    fn store(&mut self, entry: &Entry, now: Moment) -> Result<(), NodeFailure> {
        if entry.index <= self.log().chain().index {
            let keep = entry.index - 1;
            assert!(keep >= self.committed, "frame {} is committed and would be cut", entry.index);
            self.log_mut().cut(keep)?;
            self.counters.cuts += 1;
            for step in &mut self.unpersisted {
                step.index = step.index.min(keep);
            }
        }
        let (header, payload) = if self.is_own(entry.term) {
            self.frame(entry, now)
        } else {
            let header = header_of(entry);
            let payload = self.staged(&header);
            if entry.term == self.term() {
                // Frames of earlier terms can be of any age, so the clock does not follow them.
                self.follow_time(now, header.time);
            }
            (header, payload)
        };
        self.log_mut().append(&header, &payload)?;
        self.staging.recycle(payload);
        Ok(())
    }

    /// Whether this node makes the entries of `term`.
    fn is_own(&self, term: u64) -> bool {
        self.is_leader() && term == self.term()
    }

    fn staged(&mut self, header: &FrameHeader) -> Vec<Line> {
        let staged = self.staging.take(header);
        sabotage!(NeverHoldBack, {
            let lines = header.payload_bytes as usize / size_of::<Line>();
            staged.unwrap_or_else(|| vec![Line::ZERO; lines])
        });
        staged.expect("held back until it was staged")
    }

    /// Builds the frame of an entry that this node proposed, or that Raft added as the leader.
    fn frame(&mut self, entry: &Entry, now: Moment) -> (FrameHeader, Vec<Line>) {
        let mut chain = *self.log().chain();
        let (kind, count, payload) = match self.proposed.take_if(|p| p.0 == entry.index) {
            Some((_, count, payload)) => (FrameKind::Normal, count, payload),
            None if entry.get_entry_type() == EntryType::EntryConfChangeV2 => {
                let mut lines = Vec::new();
                let is_whole = copy_to_lines(&entry.context, &mut lines);
                assert!(is_whole, "made of lines by `propose_changes`");
                (FrameKind::ConfChange, 0, lines)
            }
            None => (FrameKind::Noop, 0, Vec::new()),
        };
        let time = self.log_time(now).max(chain.time.after(Nanos(1)));
        let term = u32::try_from(entry.term).expect("terms count elections");
        let cause = Cause { index: entry.index, term, time };
        let header = chain.seal(kind, cause, count, &payload);
        (header, payload)
    }

    /// Handles committed frames that are durable here: marks them as committed in the log, and
    /// applies changes of the membership.
    fn apply(&mut self, committed: &[Entry]) -> Result<(), NodeFailure> {
        let Some(last) = committed.last() else { return Ok(()) };
        for &Entry { entry_type, index, .. } in committed {
            if entry_type == EntryType::EntryConfChangeV2 && index > self.saved.members_index {
                self.change_members(index)?;
            }
        }
        self.raft.advance_apply_to(last.index);
        self.commit(last.index);
        Ok(())
    }

    /// A leader does not wait for its own disk: the frames that Raft has committed are on a quorum
    /// of disks, whether or not its own is among them. A change of the membership still waits,
    /// because the control file must not be ahead of the log.
    fn commit_ahead_of_disk(&mut self) {
        if !self.is_leader() || self.channels.is_earlier_release {
            return;
        }
        let decided = self.committed + 1..=self.raft.status().hs.commit;
        // A frame with a damaged header may be such a change.
        let is_plain = |&at: &u64| self.log().header(at).is_some() && !is_change(self.log(), at);
        if let Some(last) = decided.take_while(is_plain).last() {
            self.commit(last);
        }
    }

    /// Lets readers see the frames up to this index.
    fn commit(&mut self, index: u64) {
        if index > self.committed {
            self.committed = index;
            let decided = self.log().header(index).expect("committed, and so in the log");
            self.staging.pass(decided.start.plus(decided.frame_bytes()));
            self.log_mut().commit(index);
        }
    }

    /// Applies a change of the membership and saves the result at once. Without it a restarted node
    /// could elect a leader with the former members.
    fn change_members(&mut self, index: u64) -> Result<(), NodeFailure> {
        let changes = self.log().payload(index).and_then(Change::read);
        let changes = changes.ok_or(NodeFailure::UnknownChange { index })?;
        match changes[..] {
            [Change::Found(node)] => self.found(node)?,
            _ => self.replay(&changes)?,
        }
        self.saved.members_index = index;
        self.control.save(&self.saved)?;
        self.note_members();
        self.check_observes()?;
        self.step_down_if_removed();
        // A restore may have given the hosts' numbers to other machines.
        let time = self.log().header(index).map_or(Nanos::MAX, |header| header.time);
        if !self.histories.is_of_lost_history(time) {
            for change in &changes {
                self.note_host(change);
            }
        }
        Ok(())
    }

    /// Applies `changes`, after the end of a joint membership if there is one.
    fn reconfigure(&mut self, changes: &[Change]) -> Result<(), NodeFailure> {
        let leave = self.saved.members.is_joint().then_some(&[][..]);
        for step in leave.into_iter().chain((!changes.is_empty()).then_some(changes)) {
            let state = self.raft.apply_conf_change(&Change::to_raft(step))?;
            self.saved.members = Members::from_raft(&state);
        }
        Ok(())
    }

    /// A new incarnation can know members of a later time than its log, and then applies the same
    /// changes again. The last change that names a node decides its role. In between no voter may
    /// be left, which Raft refuses, so an incarnation that never exists stands in.
    fn replay(&mut self, changes: &[Change]) -> Result<(), NodeFailure> {
        let stand_in = NodeId { incarnation: 0, ..self.settings.id };
        let adds_voter = changes.iter().any(|change| matches!(change, Change::Voter(_)));
        let is_named = |voter: &NodeId| changes.iter().any(|change| change.node() == *voter);
        if !adds_voter && self.saved.members.voters.iter().all(is_named) {
            self.reconfigure(&[Change::Voter(stand_in)])?;
        }
        self.reconfigure(changes)?;
        let members = &self.saved.members;
        if !members.is_joint() && members.voters.len() > 1 && members.voters.contains(&stand_in) {
            self.reconfigure(&[Change::Remove(stand_in)])?;
        }
        Ok(())
    }

    /// Makes `node` the only member.
    fn found(&mut self, node: NodeId) -> Result<(), NodeFailure> {
        let others = self.saved.members.all().filter(|member| *member != node);
        let changes: Vec<_> =
            [Change::Voter(node)].into_iter().chain(others.map(Change::Remove)).collect();
        self.reconfigure(&changes)?;
        self.reconfigure(&[])
    }

    /// Updates the known hosts after a host was admitted or removed for good.
    fn note_host(&mut self, change: &Change) {
        let Settings { voters, learners, id, .. } = &mut self.settings;
        match *change {
            Change::Learner(node) => {
                if let Some(votes) = self.dismissed.remove(&node.host) {
                    if votes { voters } else { learners }.push(node.host);
                }
            }
            Change::Dismiss(node) => {
                if voters.contains(&node.host) || learners.contains(&node.host) {
                    self.dismissed.insert(node.host, voters.contains(&node.host));
                }
                // A new machine with this number may have an earlier clock.
                self.incarnations.remove(&node.host);
                self.last_heard.remove(&node);
                voters.retain(|host| *host != node.host);
                learners.retain(|host| *host != node.host);
            }
            Change::Newcomer(node, place) => {
                let hosts = if place.votes { voters } else { learners };
                if !hosts.contains(&node.host) {
                    hosts.push(node.host);
                }
                self.expected.remove(&node.host);
                self.dismissed.remove(&node.host);
                if node.host != id.host {
                    self.newcomers.push((node.host, place.address));
                }
            }
            Change::Voter(_) | Change::Remove(_) | Change::Found(_) => {}
        }
    }
}

/// The answer to a heartbeat promises only the term, which is saved at once. If it waited, a pause
/// of the followers' disks would depose the leader.
fn waits_for_disk(message: &Message) -> bool {
    sabotage!(HeartbeatsWaitForDisk, true);
    message.get_msg_type() != MessageType::MsgHeartbeatResponse
}

/// Whether `later` acknowledges all that `earlier` is the response to, so that it alone is sent.
fn implies(later: &Message, earlier: &Message) -> bool {
    let responds = |message: &Message| message.get_msg_type() == MessageType::MsgAppendResponse;
    let is_same_leader = (later.to, later.term) == (earlier.to, earlier.term);
    responds(later)
        && responds(earlier)
        && is_same_leader
        && !later.reject
        && later.index >= earlier.index
}

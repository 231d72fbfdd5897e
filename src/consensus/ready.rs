//! Carries out what Raft has ready, in the required order: save the hard state, write frames to the
//! log, apply commits, and send. Messages that acknowledge frames wait until these are persisted.
//!
//! Only raft's asynchronous calls are used, so commits appear only in the next `Ready`.

use raft::StateRole;
use raft::eraftpb::{ConfChangeV2, ConfState, Entry, EntryType, HardState, Message, MessageType};
use rialto_event_store::Durability;
use rialto_protocol::types::{Cause, FrameHeader, FrameKind, Line, Nanos};
use twox_hash::XxHash3_64;
use zerocopy::IntoBytes;

use super::codec::{copy_to_lines, header_of};
use super::failure::NodeFailure;
use super::log::{Control, FrameLog};
use super::node::{Node, Unpersisted};
use super::{Change, Members, Moment, NodeId, Settings, Transport};

/// Maximum number of `Ready` values handled in one duty cycle.
const READIES_MAX: usize = 64;

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Handles Raft's `Ready` values until there are no more, or the limit of one duty cycle is
    /// reached.
    pub(super) fn drive(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        self.release();
        for _ in 0..READIES_MAX {
            self.persisted(transport);
            if !self.raft.has_ready() {
                break;
            }
            self.carry_out_ready(now, transport)?;
        }
        if self.settings.durability == Durability::Disk
            && self.log().synced() < self.log().chain().index
        {
            self.log_mut().sync()?;
        }
        self.held.enter_term(self.term());
        self.draw_election_timeout();
        self.plan_notice(now.monotonic);
        Ok(())
    }

    fn carry_out_ready(
        &mut self,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let mut ready = self.raft.ready();
        if let Some(hard) = ready.hs() {
            self.save_hard_state(hard)?;
        }
        let entries = ready.take_entries();
        for entry in &entries {
            self.store(entry, now)?;
        }
        let (number, committed) = (ready.number(), ready.take_committed_entries());
        let previous = self.unpersisted.back().map_or(0, |earlier| earlier.index);
        let index = entries.last().map_or(previous, |entry| entry.index);
        self.unpersisted.push_back(Unpersisted { number, index });
        // Only a leader has messages of the first kind, which do not wait for its own disk.
        let (mut at_once, mut later) = (ready.take_messages(), ready.take_persisted_messages());
        self.raft.advance_append_async(ready);
        self.deliver(&committed)?;
        self.deliver_ahead_of_disk();
        self.waiting.extend(later.drain(..).map(|message| (number, message)));
        for entry in &entries {
            if self.is_own(entry) {
                self.spread(now.monotonic, entry.index, &mut at_once, transport);
            }
        }
        for message in at_once.drain(..) {
            self.send_raft(message, transport);
        }
        // If Raft has given its buffer of messages away, it would allocate another.
        if self.raft.raft.msgs.capacity() == 0 {
            self.raft.raft.msgs = if at_once.capacity() > 0 { at_once } else { later };
        }
        Ok(())
    }

    /// Sets the election timeout. Raft takes a random number of the thread; this replaces it,
    /// before it is used, by a function of the seed, so that simulations can be repeated.
    pub(super) fn draw_election_timeout(&mut self) {
        let ticks = self.settings.timing.election_ticks;
        let drawn = [self.settings.id.raft(), self.term(), self.elections];
        let hash = XxHash3_64::oneshot_with_seed(self.settings.seed, drawn.as_bytes());
        let spread = usize::try_from(hash % ticks as u64).expect("less than a usize");
        self.raft.raft.set_randomized_election_timeout(ticks + spread);
    }

    /// Sends the messages whose entries are durable by now.
    fn persisted(&mut self, transport: &mut impl Transport) {
        let durable = match self.settings.durability {
            Durability::Memory => self.log().chain().index,
            Durability::Disk => self.log().synced(),
        };
        let mut persisted = 0;
        while let Some(ready) = self.unpersisted.pop_front_if(|ready| ready.index <= durable) {
            self.raft.on_persist_ready(ready.number);
            persisted = ready.number;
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

    fn save_hard_state(&mut self, hard: &HardState) -> Result<(), NodeFailure> {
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
            for ready in &mut self.unpersisted {
                ready.index = ready.index.min(keep);
            }
        }
        let (header, payload) = if self.is_own(entry) {
            self.frame(entry, now)
        } else {
            let header = header_of(entry);
            let payload = self.staged(&header);
            if entry.term == self.term() {
                // Frames of earlier terms can be of any age, so the clock does not follow them.
                self.log_clock.follow(now.monotonic, now.wall, header.time);
            }
            (header, payload)
        };
        self.log_mut().append(&header, &payload)?;
        self.staging.recycle(payload);
        Ok(())
    }

    fn is_own(&self, entry: &Entry) -> bool {
        self.raft.raft.state == StateRole::Leader && entry.term == self.term()
    }

    fn staged(&mut self, header: &FrameHeader) -> Vec<Line> {
        let staged = self.staging.take(header);
        #[cfg(feature = "sabotage")]
        if self.never_holds_back {
            let lines = header.payload_bytes as usize / size_of::<Line>();
            return staged.unwrap_or_else(|| vec![Line::ZERO; lines]);
        }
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

    /// Handles newly committed frames: marks them as committed in the log, and applies changes of
    /// the membership.
    fn deliver(&mut self, entries: &[Entry]) -> Result<(), NodeFailure> {
        let Some(last) = entries.last() else { return Ok(()) };
        for entry in entries {
            let is_change = entry.get_entry_type() == EntryType::EntryConfChangeV2;
            if is_change && entry.index > self.saved.members_index {
                self.change_members(entry.index)?;
            }
        }
        if last.index > self.raft.raft.raft_log.applied {
            self.raft.advance_apply_to(last.index);
        }
        self.commit(last.index);
        Ok(())
    }

    /// Raft hands out only committed entries that are durable here. A leader goes further: the
    /// frames that Raft has committed are on a quorum of disks, whether or not its own is among
    /// them. A change of the membership still waits, because the control file must not be ahead of
    /// the log.
    fn deliver_ahead_of_disk(&mut self) {
        if !self.is_leader() || self.channels.is_earlier_release {
            return;
        }
        let is_change = |header: FrameHeader| header.kind == FrameKind::ConfChange as u8;
        let decided = self.committed + 1..=self.raft.raft.raft_log.committed;
        let ahead = decided.take_while(|at| self.log().header(*at).is_some_and(|h| !is_change(h)));
        if let Some(last) = ahead.last() {
            // Retention may now delete these frames, and before an election Raft reads all that it
            // has not applied. `advance_apply_to` takes only an index that is durable here.
            self.raft.raft.raft_log.applied = last;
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
        // A new incarnation can know members of a later time than its log, and then applies the
        // same changes again. The last change that names a node decides its role.
        let state = match (&changes[..], self.saved.members.is_joint()) {
            (&[Change::Found(node)], _) => self.found(node)?,
            ([], false) => self.saved.members.to_raft(),
            ([_, ..], true) => {
                self.raft.apply_conf_change(&ConfChangeV2::default())?;
                self.raft.apply_conf_change(&Change::to_raft(&changes))?
            }
            _ => self.raft.apply_conf_change(&Change::to_raft(&changes))?,
        };
        self.saved.members = Members::from_raft(&state);
        self.saved.members_index = index;
        self.control.save(&self.saved)?;
        self.note_members();
        self.check_observes()?;
        // A restore may have given the hosts' numbers to other machines.
        let time = self.log().header(index).map_or(Nanos::MAX, |header| header.time);
        if !self.strangers.is_of_lost_history(time) {
            for change in &changes {
                self.note_host(change);
            }
        }
        Ok(())
    }

    /// Makes `node` the only member, in as many steps as Raft needs for it.
    fn found(&mut self, node: NodeId) -> Result<ConfState, NodeFailure> {
        let leave = ConfChangeV2::default();
        if self.saved.members.is_joint() {
            self.saved.members = Members::from_raft(&self.raft.apply_conf_change(&leave)?);
        }
        let others = self.saved.members.all().filter(|member| *member != node);
        let changes: Vec<_> =
            [Change::Voter(node)].into_iter().chain(others.map(Change::Remove)).collect();
        let state = self.raft.apply_conf_change(&Change::to_raft(&changes))?;
        if state.voters_outgoing.is_empty() {
            return Ok(state);
        }
        Ok(self.raft.apply_conf_change(&leave)?)
    }

    /// Updates the known hosts after a host was admitted or removed for good.
    fn note_host(&mut self, change: &Change) {
        let Settings { voters, learners, id, .. } = &mut self.settings;
        match *change {
            Change::Dismiss(node) => {
                voters.retain(|host| *host != node.host);
                learners.retain(|host| *host != node.host);
            }
            Change::Newcomer(node, place) => {
                let hosts = if place.votes { voters } else { learners };
                if !hosts.contains(&node.host) {
                    hosts.push(node.host);
                }
                self.expected.remove(&node.host);
                if node.host != id.host {
                    self.newcomers.push((node.host, place.address));
                }
            }
            Change::Voter(_) | Change::Remove(_) | Change::Learner(_) | Change::Found(_) => {}
        }
    }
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

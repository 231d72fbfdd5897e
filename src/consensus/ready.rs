//! Carries out what Raft has ready, in the required order: save the hard state, write frames to the
//! log, send the messages that acknowledge frames only once these are persisted, and last apply
//! commits.
//!
//! Only raft's asynchronous calls are used, so commits appear only in the next `Ready`.

use raft::StateRole;
use raft::eraftpb::{ConfChangeV2, ConfState, Entry, EntryType, HardState, Message, MessageType};
use rialto_event_store::Durability;
use rialto_protocol::types::{Cause, FrameHeader, FrameKind, Line, Nanos};
use twox_hash::XxHash3_64;
use zerocopy::IntoBytes;

use super::codec::{Body, MESSAGE_ENTRIES_MAX, Packet, entry_of, header_of, lines_of};
use super::failure::NodeFailure;
use super::log::{Control, FrameLog};
use super::node::{Node, Unpersisted};
use super::{Change, Members, Moment, NodeId, PayloadMode, Settings, Transport};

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
        for _ in 0..READIES_MAX {
            self.persisted(transport);
            if !self.raft.has_ready() {
                break;
            }
            let mut ready = self.raft.ready();
            if let Some(hard) = ready.hs() {
                self.save_hard_state(hard)?;
            }
            let entries = ready.take_entries();
            for entry in &entries {
                self.store(entry, now, transport)?;
            }
            // Only a leader has such messages. They do not depend on its own log being durable.
            for message in ready.take_messages() {
                self.send_raft(message, transport);
            }
            let previous = self.unpersisted.back().map_or(0, |earlier| earlier.index);
            self.unpersisted.push_back(Unpersisted {
                number: ready.number(),
                index: entries.last().map_or(previous, |entry| entry.index),
                messages: ready.take_persisted_messages(),
            });
            let committed = ready.take_committed_entries();
            self.raft.advance_append_async(ready);
            self.deliver(&committed)?;
        }
        if self.settings.durability == Durability::Disk
            && self.log().synced() < self.log().chain().index
        {
            self.log_mut().sync()?;
        }
        self.held.enter_term(self.term());
        self.draw_election_timeout();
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
        while self.unpersisted.front().is_some_and(|ready| ready.index <= durable) {
            let ready = self.unpersisted.pop_front().expect("seen above");
            self.raft.on_persist_ready(ready.number);
            for message in ready.messages {
                // Messages of an earlier term may no longer be true, and no node waits for them.
                if message.term >= self.term() {
                    self.send_raft(message, transport);
                }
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
    fn store(
        &mut self,
        entry: &Entry,
        now: Moment,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        if entry.index <= self.log().chain().index {
            let keep = entry.index - 1;
            assert!(keep >= self.committed, "frame {} is committed and would be cut", entry.index);
            self.log_mut().cut(keep)?;
            self.counters.cuts += 1;
            for ready in &mut self.unpersisted {
                ready.index = ready.index.min(keep);
            }
        }
        let is_own = self.raft.raft.state == StateRole::Leader && entry.term == self.term();
        let (header, payload) = if is_own {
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
        if is_own && self.settings.payload == PayloadMode::Multicast && header.payload_bytes > 0 {
            self.send_frame(None, &header, transport);
        }
        Ok(())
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
        let (kind, count, payload) = match self.proposed.pop_front_if(|p| p.0 == entry.index) {
            Some((_, count, payload)) => (FrameKind::Normal, count, payload),
            None if entry.get_entry_type() == EntryType::EntryConfChangeV2 => {
                let lines = lines_of(&entry.context).expect("made of lines by `propose_changes`");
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
        self.committed = last.index;
        self.raft.advance_apply_to(last.index);
        let decided = self.log().header(last.index).expect("committed, and so in the log");
        self.staging.pass(decided.start.plus(decided.frame_bytes()));
        self.log_mut().commit(last.index);
        Ok(())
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

    fn send_raft(&mut self, mut message: Message, transport: &mut impl Transport) {
        let to = NodeId::from_raft(message.to);
        match message.get_msg_type() {
            MessageType::MsgRequestPreVote | MessageType::MsgRequestVote => self.elections += 1,
            MessageType::MsgAppend => {
                let mut entries = message.take_entries().into_vec();
                entries.truncate(MESSAGE_ENTRIES_MAX);
                for entry in &mut entries {
                    // The frame exists by now, but Raft still sends the bare proposal while its
                    // `Ready` is being handled. Replace it by the frame's header.
                    let header = self.log().header(entry.index).expect("frames precede messages");
                    assert_eq!(u64::from(header.term), entry.term, "entry {}", entry.index);
                    *entry = entry_of(&header);
                    if self.settings.payload == PayloadMode::Unicast && header.payload_bytes > 0 {
                        self.send_frame(Some(to), &header, transport);
                    }
                }
                message.set_entries(entries.into());
            }
            MessageType::MsgSnapshot => return self.tell_where_the_log_begins(message, transport),
            // This node never forwards proposals or reads to another leader.
            MessageType::MsgPropose | MessageType::MsgReadIndex => return,
            _ => {}
        }
        self.send(Some(to), Body::Raft(message), transport);
    }

    pub(super) fn send_frame(
        &mut self,
        to: Option<NodeId>,
        header: &FrameHeader,
        transport: &mut impl Transport,
    ) {
        let Self { raft, codec, buffer, settings, .. } = self;
        let payload = raft.store().log.payload(header.index).expect("its header is there");
        let body = Body::Frame { header: *header, payload: Line::bytes(payload) };
        codec.encode(&Packet { from: settings.id, to, body }, buffer);
        match to {
            Some(to) => transport.send(to.host, buffer),
            None => transport.publish(buffer),
        }
    }

    /// Sends a message to a host, in whatever incarnation it is.
    pub(super) fn send_to_host(
        &mut self,
        host: u32,
        body: Body<'_>,
        transport: &mut impl Transport,
    ) {
        let packet = Packet { from: self.settings.id, to: None, body };
        self.codec.encode(&packet, &mut self.buffer);
        transport.send(host, &self.buffer);
    }

    pub(super) fn send(
        &mut self,
        to: Option<NodeId>,
        body: Body<'_>,
        transport: &mut impl Transport,
    ) {
        let packet = Packet { from: self.settings.id, to, body };
        self.codec.encode(&packet, &mut self.buffer);
        match to {
            Some(to) => transport.send(to.host, &self.buffer),
            None => transport.publish(&self.buffer),
        }
    }
}

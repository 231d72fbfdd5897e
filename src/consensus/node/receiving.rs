//! Handles received messages. Appends and their responses come in bursts, and Raft's work is
//! carried out once for a whole burst: consecutive appends become one in the hold-back queue, and
//! responses change no log. Before any other message the node catches up with Raft, so that the
//! checks here see the log that Raft sees.

use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};
use rialto_protocol::types::FrameHeader;

use super::has_entry;
use super::sending::NOTICE;
use crate::codec::channel::Admission;
use crate::codec::{Body, Contents, Fetch, Incoming, copy_to_lines, header_of};
use crate::{Control, FrameLog, Moment, Node, NodeFailure, NodeId, Settings, Transport};

/// The reason to pass held entries to Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Release {
    /// The payload of the first entry has arrived.
    Payload,
    /// An append has arrived, which needs a response even if no entry can be passed on.
    Append,
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Handles a received message, and responds to it.
    ///
    /// # Errors
    /// [`NodeFailure`]: the node must stop.
    pub fn receive(
        &mut self,
        now: Moment,
        message: &[u8],
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        self.take(now, message, transport)?;
        self.drive_raft(now, transport)
    }

    /// Handles one message of a burst. Its effects may wait for [`Node::do_work`], which
    /// acknowledges all frames of the burst with one response.
    ///
    /// # Errors
    /// [`NodeFailure`]: the node must stop.
    pub fn take(
        &mut self,
        now: Moment,
        message: &[u8],
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        #[cfg(feature = "sabotage")]
        if crate::sabotage::FLAW.get() == Some(crate::sabotage::Flaw::ForgetVotes) {
            super::raft_ext::RaftExt::forget_vote(&mut self.raft);
        }
        self.has_new_messages = true;
        self.codec.refresh_keys(&self.settings.key);
        let Ok(incoming) = self.codec.receive(message) else {
            self.drop_unreadable(now, message);
            return Ok(());
        };
        if !self.admit(now, &incoming, transport)? {
            return Ok(());
        }
        // Aeron carries all other messages in small packets, however long they are.
        if incoming.contents.is_frame_or_image_part() {
            self.paths.note_length(incoming.from.host, message.len());
        }
        if incoming.contents.is_replication() && self.histories.is_foreign(incoming.from) {
            return Ok(());
        }
        self.dispatch(now, incoming, transport)
    }

    /// Counts a message that cannot be decoded, and names its sender if that is too old.
    #[cold]
    fn drop_unreadable(&mut self, now: Moment, message: &[u8]) {
        // The sender is not authenticated, so only a listed host gets a channel.
        let Settings { voters, learners, .. } = &self.settings;
        let is_listed = |host: &u32| voters.contains(host) || learners.contains(host);
        let Some(host) = self.codec.sender_of_version_1(message).filter(is_listed) else {
            self.counters.unreadable += 1;
            return;
        };
        if self.channels.drop_version_1(now.monotonic, host) {
            self.histories.note_earlier_release(host);
        }
    }

    /// Whether an authentic message is for this node, of no incarnation that a committed change has
    /// replaced, and no replay.
    fn admit(
        &mut self,
        now: Moment,
        incoming: &Incoming<'_>,
        transport: &mut impl Transport,
    ) -> Result<bool, NodeFailure> {
        let Incoming { from, to, serial, ref contents } = *incoming;
        if from.host == self.settings.id.host {
            return Ok(false);
        }
        let is_sender_replaced = from.incarnation < self.highest_incarnation(from.host);
        if is_sender_replaced || to.is_some_and(|to| to != self.settings.id) {
            self.handle_stale_message(now, incoming, transport)?;
            return Ok(false);
        }

        let admission = self.channels.admit(now.monotonic, from.host, serial, contents);
        match admission {
            Admission::Fresh if incoming.is_of_running_node() => self.note_alive(now, from),
            Admission::Hello(hello) => self.send(from, Body::Fetch(hello), transport),
            Admission::Refuse => self.histories.note_earlier_release(from.host),
            Admission::Fresh | Admission::Drop => {}
        }
        Ok(admission == Admission::Fresh)
    }

    /// Passes an admitted message to its handler.
    fn dispatch(
        &mut self,
        now: Moment,
        incoming: Incoming<'_>,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let Incoming { from, to, contents, .. } = incoming;
        match contents {
            // The usual case at a follower: a new frame with its append.
            Contents::Carried(carried) => {
                self.stage_payload(carried.header, carried.payload);
                if let Some(append) = carried.append(from, self.settings.id) {
                    self.handle_append(now, append, &[carried.header], transport)?;
                }
            }
            // The usual case at the leader.
            Contents::Body(Body::Raft(response))
                if response.msg_type == MessageType::MsgAppendResponse =>
            {
                self.handle_append_response(from, response);
            }
            // A follower that catches up gets payloads and appends separately.
            Contents::Body(Body::Frame { header, payload }) => {
                self.repair.note_arrival(now.monotonic, header.index);
                self.stage_payload(header, payload);
            }
            Contents::Body(Body::Raft(mut append)) if append.msg_type == MessageType::MsgAppend => {
                let entries: Vec<_> = append.take_entries().iter().map(header_of).collect();
                self.handle_append(now, append, &entries, transport)?;
            }
            // Any other message ends the burst, so that its handler sees the log that Raft sees.
            contents => {
                self.drive_raft(now, transport)?;
                self.handle_control_message(now, from, to, contents, transport)?;
                self.drive_raft(now, transport)?;
            }
        }
        Ok(())
    }

    /// Keeps a received payload until its entry goes into the log.
    fn stage_payload(&mut self, header: FrameHeader, payload: &[u8]) {
        // Of earlier terms only requested frames are useful; repaired frames can be of any term.
        let is_useful = u64::from(header.term) + 1 >= self.term() || self.held.wants(&header);
        let is_known = header.index <= self.committed
            || has_entry(self.log(), header.index, header.term.into())
            || self.staging.holds(&header);
        if is_known || !is_useful {
            return;
        }

        let mut lines = self.staging.buffer();
        let is_whole = copy_to_lines(payload, &mut lines);
        if !is_whole || header.check_payload(&lines).is_err() {
            self.counters.damaged_payloads += 1;
            return;
        }
        let log_end = self.log().chain().end;
        self.staging.insert(header, lines, log_end);

        let was_awaited = self.held.held().next() == Some(&header);
        if was_awaited && self.release.is_none() {
            self.release = Some(Release::Payload);
        }
    }

    /// Puts the entries of an append, which are given apart from it, into the hold-back queue.
    fn handle_append(
        &mut self,
        now: Moment,
        append: Message,
        entries: &[FrameHeader],
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        assert_eq!(append.msg_type, MessageType::MsgAppend, "`dispatch` passes only appends");
        assert!(append.entries.is_empty(), "Raft gets entries only with their payloads");

        // This append would replace the held entries, so those that are ready go to Raft first.
        if self.release.is_some() && !self.held.is_continued_by(&append) {
            self.drive_raft(now, transport)?;
        }
        self.note_leader_message(now, &append);
        if append.term < self.term() {
            // Raft answers an old leader with its own, higher term.
            self.step_raft(append);
        } else if self.is_of_own_history(&append, entries) {
            let log = &self.raft.store().log;
            match self.held.offer(append, entries, |index, term| has_entry(log, index, term)) {
                None => self.release = Some(Release::Append),
                // Raft's rejection tells the leader where this log ends.
                Some(after_gap) => self.step_raft(after_gap),
            }
        }
        Ok(())
    }

    /// Passes the held entries whose payloads have arrived to Raft, as one append, if the log has
    /// room for them.
    pub(super) fn release_held_entries(&mut self) {
        // No message announces that the log has room again for an entry that has its payload.
        let is_first_staged = || self.held.held().next().is_some_and(|it| self.staging.holds(it));
        let for_room = || is_first_staged().then_some(Release::Payload);
        let Some(reason) = self.release.take().or_else(for_room) else { return };
        let log = &self.raft.store().log;
        let has_room = log.has_room();
        let is_in_log = |index, term| has_entry(log, index, term);
        let has_payload = |header: &FrameHeader| {
            sabotage!(NeverHoldBack, true);
            has_room && self.staging.holds(header)
        };
        let Some(append) = self.held.release(is_in_log, has_payload) else { return };
        if reason == Release::Append || !append.get_entries().is_empty() {
            self.step_raft(append);
        }
    }

    /// Handles a follower's response. Raft commits the frames that a quorum has acknowledged.
    fn handle_append_response(&mut self, from: NodeId, response: Message) {
        let is_rejected = response.reject;
        self.step_raft(response);
        // Raft ignores an outdated rejection. After any other it searches for the end of that log.
        if is_rejected
            && self.progress(from).is_some_and(|it| it.state != ProgressState::Replicate)
            && let Some(flow) = self.flows.of(from)
        {
            flow.restart();
        }
    }

    /// Handles the messages that replicate no frame.
    fn handle_control_message(
        &mut self,
        now: Moment,
        from: NodeId,
        to: Option<NodeId>,
        contents: Contents<'_>,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        match contents {
            Contents::Report(report) => self.note_report(now, from, &report, transport),
            Contents::Notice(heartbeat) => {
                self.handle_raft_message(now, Message { context: NOTICE.into(), ..heartbeat })?;
            }
            Contents::Body(Body::Raft(message)) => {
                let answers_heartbeat = message.msg_type == MessageType::MsgHeartbeatResponse;
                self.handle_raft_message(now, message)?;
                if answers_heartbeat {
                    self.skip_follower_past_damage(from, transport);
                }
            }
            // `admit` has handled a hello and a short report, and `dispatch` handles frames.
            Contents::Body(Body::Fetch(Fetch { wanted: 0, .. }))
            | Contents::ShortReport
            | Contents::Carried(_) => {}
            Contents::Body(Body::Fetch(fetch)) => {
                if let Some(flow) = self.flows.of(from) {
                    flow.note_fetch(now.monotonic);
                }
                self.send_requested_frames(from, fetch, transport);
            }
            Contents::Body(Body::Join) => self.note_join(from, transport),
            Contents::Body(Body::Survey) => self.answer_survey(now, from, to.is_some(), transport),
            Contents::Body(Body::Status(status)) => {
                self.statuses.insert(from.host, (from, status));
            }
            Contents::Body(Body::Sample(sample)) => self.state_check.record_hash(from, sample),
            Contents::Body(body) => self.handle_image_message(now, from, &body, transport)?,
        }
        Ok(())
    }

    /// Passes a heartbeat, a vote or the like to Raft, after the checks that Raft leaves to its
    /// caller.
    fn handle_raft_message(&mut self, now: Moment, message: Message) -> Result<(), NodeFailure> {
        let from = NodeId::from_raft(message.from);
        match message.get_msg_type() {
            MessageType::MsgSnapshot => {
                self.note_leader_message(now, &message);
                self.handle_log_base(message);
                return Ok(());
            }
            MessageType::MsgTimeoutNow => {
                if !self.may_campaign(now) {
                    return Ok(());
                }
                self.health.note_transfer(now.monotonic);
            }
            MessageType::MsgRequestPreVoteResponse | MessageType::MsgRequestVoteResponse
                if !self.may_count_vote(now, from) =>
            {
                return Ok(());
            }
            MessageType::MsgHeartbeat => {
                self.check_log_reaches_commit(&message)?;
                self.note_leader_message(now, &message);
            }
            MessageType::MsgHeartbeatResponse => {
                if let Some(flow) = self.flows.of(from) {
                    flow.note_heartbeat();
                }
            }
            _ => {}
        }
        self.step_raft(message);
        Ok(())
    }

    /// A heartbeat announces only commits that this node has acknowledged. If the log ends before
    /// them, it has lost frames, and Raft itself would panic.
    fn check_log_reaches_commit(&mut self, heartbeat: &Message) -> Result<(), NodeFailure> {
        let last = self.log().chain().index;
        if heartbeat.commit > last && heartbeat.term >= self.term() {
            self.renounce(self.settings.id)?;
            return Err(NodeFailure::LostTail { commit: heartbeat.commit, last });
        }
        Ok(())
    }

    /// Records the time and the commit index of a leader's message, unless that leader is deposed.
    fn note_leader_message(&mut self, now: Moment, message: &Message) {
        if message.term >= self.term() {
            self.leader_heard_at = now.monotonic;
            self.announced_commit = self.announced_commit.max(message.commit);
        }
    }

    /// Passes a message to raft. Its errors mean that the sender or the receiver is not a member;
    /// the message is then ignored as if it were lost.
    pub(crate) fn step_raft(&mut self, message: Message) {
        if self.would_read_disk(&message) {
            return;
        }
        drop(self.raft.step(message));
        #[cfg(feature = "sabotage")]
        if crate::sabotage::FLAW.get() == Some(crate::sabotage::Flaw::CommitEarlierTerms) {
            super::raft_ext::RaftExt::commit_by_count(&mut self.raft);
        }
    }

    /// Whether Raft would wait for the disk to handle this response: it reads the term of the
    /// follower's last frame. The frame is then read in the background, and until it is in memory
    /// such responses count as lost.
    fn would_read_disk(&self, response: &Message) -> bool {
        let followers_last = match response.get_msg_type() {
            MessageType::MsgAppendResponse if response.reject => Some(response.reject_hint),
            MessageType::MsgHeartbeatResponse => {
                let progress = self.progress(NodeId::from_raft(response.from));
                progress.map(|progress| progress.next_idx.saturating_sub(1))
            }
            _ => None,
        };
        followers_last.is_some_and(|index| !self.log().prefetch(index..=index))
    }
}

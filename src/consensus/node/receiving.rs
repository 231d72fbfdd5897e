//! Handles received messages. Appends and their responses come in bursts, and Raft's work is
//! carried out once for a whole burst: consecutive appends become one in the hold-back queue, and
//! responses change no log. Before any other message the node catches up with Raft, so that the
//! checks here see the log that Raft sees.

use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};
use rialto_protocol::types::FrameHeader;

use crate::codec::channel::Freshness;
use crate::codec::{Body, Contents, Fetch, Incoming, Seal, copy_to_lines, header_of};
use crate::failure::NodeFailure;
use crate::node::sending::NOTICE;
use crate::node::{Node, Release, has};
use crate::replication::flow::Flow;
use crate::storage::{Control, FrameLog};
use crate::{Change, LogBlock, Moment, NodeId, Transport};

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
            crate::node::raft_ext::RaftExt::forget_vote(&mut self.raft);
        }
        self.codec.follow(&self.settings.key);
        let is_known = |seal| seal == Seal::Version1 || !self.channels.is_earlier_release;
        let Some(incoming) = self.codec.receive(message).ok().filter(|read| is_known(read.seal))
        else {
            self.counters.unreadable += 1;
            return Ok(());
        };
        if !self.admit(now, &incoming, transport)? {
            return Ok(());
        }
        let Incoming { from, to, contents, .. } = incoming;
        // Aeron carries all other messages in small packets, however long they are.
        if let Contents::Body(Body::Frame { .. } | Body::Part { .. }) | Contents::Carried(_) =
            contents
        {
            self.paths.note_length(from.host, message.len());
        }
        match contents {
            Contents::Body(Body::Raft(_) | Body::Frame { .. })
            | Contents::Carried(_)
            | Contents::Notice(_)
                if self.histories.is_foreign(from) => {}
            Contents::Body(Body::Frame { header, payload }) => {
                self.repair.arrived(now.monotonic, header.index);
                self.stage(header, payload);
            }
            Contents::Carried(carried) => {
                self.stage(carried.header, carried.payload);
                if let Some(append) = carried.append(from, self.settings.id) {
                    self.append(now, append, &[carried.header], transport)?;
                }
            }
            Contents::Body(Body::Raft(mut append)) if append.msg_type == MessageType::MsgAppend => {
                let entries: Vec<_> = append.take_entries().iter().map(header_of).collect();
                self.append(now, append, &entries, transport)?;
            }
            Contents::Body(Body::Raft(response))
                if response.msg_type == MessageType::MsgAppendResponse =>
            {
                let is_rejected = response.reject;
                self.step_raft(response);
                if is_rejected
                    && self.progress(from).is_some_and(|it| it.state != ProgressState::Replicate)
                {
                    self.flows.of(from).into_iter().for_each(Flow::restart);
                }
            }
            contents => {
                self.drive_raft(now, transport)?;
                self.handle(now, (from, to), contents, transport)?;
                self.drive_raft(now, transport)?;
            }
        }
        Ok(())
    }

    /// Whether an authentic message is for this node, of no incarnation that a committed change has
    /// replaced, and no replay.
    fn admit(
        &mut self,
        now: Moment,
        &Incoming { from, to, seal, ref contents }: &Incoming<'_>,
        transport: &mut impl Transport,
    ) -> Result<bool, NodeFailure> {
        if from.host == self.settings.id.host {
            return Ok(false);
        }
        let highest = *self.incarnations.entry(from.host).or_default();
        if from.incarnation < highest || to.is_some_and(|to| to != self.settings.id) {
            self.counters.stale_incarnation += 1;
            if from.incarnation < highest
                && self.is_leader()
                && matches!(contents, Contents::Body(Body::Join))
            {
                self.send(NodeId { incarnation: highest, ..from }, Body::Survey, transport);
            }
            self.check_founding(to, contents)?;
            self.check_incarnation(now, to, contents)?;
            return Ok(false);
        }
        let Freshness { is_fresh, hello } =
            self.channels.admit(now.monotonic, from.host, seal, contents);
        if let Some((seal, hello)) = hello {
            self.send_sealed(from.host, Some(from), Body::Fetch(hello), seal, transport);
        }
        // A host whose node cannot start sends these too.
        let shows_life = match contents {
            Contents::Body(Body::Survey) => to.is_some(),
            Contents::Body(Body::Get { image, part, .. } | Body::Part { image, part, .. }) => {
                LogBlock::of(*image, *part).is_none()
            }
            _ => true,
        };
        if is_fresh && shows_life {
            self.note_alive(now, from);
        }
        Ok(is_fresh)
    }

    /// A host is the incarnation that spoke last: a spare may have given way to the member again.
    fn note_alive(&mut self, now: Moment, node: NodeId) {
        if self.last_heard.insert(node, now.monotonic).is_none() {
            self.last_heard.retain(|other, _| other.host != node.host || *other == node);
            self.joining.remove(&node.host);
            sabotage!(
                TrustAnyIncarnation,
                self.incarnations.extend([(node.host, node.incarnation)])
            );
        }
    }

    /// The cluster may know a higher incarnation of this host: a wiped one took its number from a
    /// wrong clock, or the disk was put back to an earlier image. The leader answers its Join with
    /// a survey `to` that one. A host with a log waits for a heartbeat, which only members get.
    fn check_incarnation(
        &mut self,
        now: Moment,
        to: Option<NodeId>,
        contents: &Contents<'_>,
    ) -> Result<(), NodeFailure> {
        let own = self.settings.id;
        let is_proof = match contents {
            Contents::Body(Body::Survey) => self.log().chain().index == 0,
            Contents::Body(Body::Raft(message)) => {
                message.get_msg_type() == MessageType::MsgHeartbeat
                    && message.term >= self.term()
                    && self.stand(now.monotonic).hears.is_none()
            }
            _ => false,
        };
        let higher = to.filter(|to| to.host == own.host && *to > own && is_proof);
        higher.map_or(Ok(()), |known| self.renounce(known))
    }

    /// Gives up all incarnations up to `known` for good, and starts again as after an empty image.
    fn renounce(&mut self, known: NodeId) -> Result<(), NodeFailure> {
        if self.control.supersede(known)? { Err(NodeFailure::Moved { index: 0 }) } else { Ok(()) }
    }

    /// Detects a second founding of the cluster, by a message `to` another incarnation of this
    /// host. Two clusters with the same number and key would accept each other's entries. While a
    /// founder is alone, no member of its own cluster can know another incarnation of its host.
    fn check_founding(
        &self,
        to: Option<NodeId>,
        contents: &Contents<'_>,
    ) -> Result<(), NodeFailure> {
        // Before it started, this host surveyed the others in an earlier incarnation. A hello and
        // the status of an empty node may be late answers, and show no cluster.
        match contents {
            Contents::Body(Body::Fetch(Fetch { wanted: 0, .. })) => return Ok(()),
            Contents::Body(Body::Stand(stand)) if stand.last.1 == 0 => return Ok(()),
            _ => {}
        }
        let own = self.settings.id;
        let NodeId { host, .. } = own;
        let Some(life) = to.filter(|to| to.host == host && *to != own) else { return Ok(()) };
        if !self.saved.members.all().eq([own]) {
            return Ok(());
        }
        let founded = self.log().payload(self.saved.members_index).and_then(Change::read);
        let is_first = self.saved.members_index == 0 || founded == Some(vec![Change::Voter(own)]);
        if is_first { Err(NodeFailure::Founded { host, life }) } else { Ok(()) }
    }

    /// Handles the messages that replicate no frame.
    fn handle(
        &mut self,
        now: Moment,
        (from, to): (NodeId, Option<NodeId>),
        contents: Contents<'_>,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        match contents {
            Contents::Report(report) => self.note_report(now, from, &report, transport),
            Contents::Notice(heartbeat) => {
                self.step(Message { context: NOTICE.into(), ..heartbeat }, now)?;
            }
            Contents::Body(Body::Raft(message)) => {
                let answers_heartbeat = message.msg_type == MessageType::MsgHeartbeatResponse;
                self.step(message, now)?;
                if answers_heartbeat {
                    self.skip_follower_past_damage(from, transport);
                }
            }
            // A hello, and a frame, have had their effect.
            Contents::Body(Body::Fetch(Fetch { wanted: 0, .. })) | Contents::Carried(_) => {}
            Contents::Body(Body::Fetch(fetch)) => {
                self.flows.of(from).into_iter().for_each(|flow| flow.note_fetch(now.monotonic));
                self.serve(from, fetch, transport);
            }
            Contents::Body(Body::Join) => self.note_join(from, transport),
            Contents::Body(Body::Survey) => {
                self.answer_survey(now, from, to.is_some(), transport);
            }
            Contents::Body(Body::Stand(stand)) => {
                self.statuses.insert(from.host, (from, stand));
                self.note_version(from, stand.supports);
            }
            Contents::Body(Body::Sample(sample)) => self.samples.note(from, sample),
            Contents::Body(body) => self.handle_image_message(now, from, &body, transport)?,
        }
        Ok(())
    }

    fn step(&mut self, message: Message, now: Moment) -> Result<(), NodeFailure> {
        let last = self.log().chain().index;
        match message.get_msg_type() {
            MessageType::MsgSnapshot => {
                self.hear_leader(now, &message);
                self.handle_log_base(message);
                return Ok(());
            }
            MessageType::MsgTimeoutNow if !self.may_campaign(now) => return Ok(()),
            MessageType::MsgTimeoutNow => self.health.note_transfer(now.monotonic),
            MessageType::MsgRequestPreVoteResponse | MessageType::MsgRequestVoteResponse
                if !self.may_count_vote(now, NodeId::from_raft(message.from)) =>
            {
                return Ok(());
            }
            // The leader commits only what this node acknowledged, so frames are missing here. Raft
            // itself would panic.
            MessageType::MsgHeartbeat if message.commit > last && message.term >= self.term() => {
                self.renounce(self.settings.id)?;
                return Err(NodeFailure::LostTail { commit: message.commit, last });
            }
            MessageType::MsgHeartbeat => self.hear_leader(now, &message),
            MessageType::MsgHeartbeatResponse => {
                self.flows
                    .of(NodeId::from_raft(message.from))
                    .into_iter()
                    .for_each(Flow::note_heartbeat);
            }
            _ => {}
        }
        self.step_raft(message);
        Ok(())
    }

    fn hear_leader(&mut self, now: Moment, message: &Message) {
        if message.term >= self.term() {
            self.heard = now.monotonic;
            self.told = self.told.max(message.commit);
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
            crate::node::raft_ext::RaftExt::commit_by_count(&mut self.raft);
        }
    }

    /// Raft would read the term of the follower's last frame, for which it cannot be made to wait.
    /// So the response counts as lost until that frame is in memory.
    fn would_read_disk(&self, response: &Message) -> bool {
        let last = match response.get_msg_type() {
            MessageType::MsgAppendResponse if response.reject => Some(response.reject_hint),
            MessageType::MsgHeartbeatResponse => self
                .progress(NodeId::from_raft(response.from))
                .map(|it| it.next_idx.saturating_sub(1)),
            _ => None,
        };
        last.is_some_and(|last| !self.log().prefetch(last..=last))
    }

    /// Handles an append, whose entries are given apart from `message`.
    fn append(
        &mut self,
        now: Moment,
        message: Message,
        entries: &[FrameHeader],
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        if self.release.is_some() && !self.held.is_continued_by(&message) {
            self.drive_raft(now, transport)?;
        }
        self.hear_leader(now, &message);
        if message.term < self.term() {
            // Raft answers an old leader with its own, higher term.
            self.step_raft(message);
        } else if self.is_of_own_history(&message, entries) {
            let log = &self.raft.store().log;
            match self.held.offer(message, entries, |index, term| has(log, index, term)) {
                None => self.release = Some(Release::Append),
                Some(rejected) => self.step_raft(rejected),
            }
        }
        Ok(())
    }

    /// Passes held entries whose payloads have arrived to raft.
    pub(crate) fn release(&mut self) {
        let Some(why) = self.release.take() else { return };
        let log = &self.raft.store().log;
        let present = |header: &FrameHeader| {
            sabotage!(NeverHoldBack, true);
            self.staging.holds(header)
        };
        let Some(message) = self.held.release(|index, term| has(log, index, term), present) else {
            return;
        };
        if why == Release::Append || !message.get_entries().is_empty() {
            self.step_raft(message);
        }
    }

    fn stage(&mut self, header: FrameHeader, payload: &[u8]) {
        // Of earlier terms only requested frames are useful; repaired frames can be of any term.
        let is_of_use = u64::from(header.term) + 1 >= self.term() || self.held.wants(&header);
        let is_known = header.index <= self.committed
            || has(self.log(), header.index, header.term.into())
            || self.staging.holds(&header);
        if is_known || !is_of_use {
            return;
        }
        let mut lines = self.staging.buffer();
        if !copy_to_lines(payload, &mut lines) || header.check_payload(&lines).is_err() {
            self.counters.damaged_payloads += 1;
            return;
        }
        let log_end = self.log().chain().end;
        self.staging.insert(header, lines, log_end);
        if self.held.held().next() == Some(&header) {
            self.release.get_or_insert(Release::Payload);
        }
    }
}

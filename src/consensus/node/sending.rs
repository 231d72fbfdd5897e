//! Encodes messages, and sends them.
//!
//! A new frame costs one message to each follower and one response. The message has the frame and
//! its append, and is encoded once for all. It also announces the commit of the frames before; only
//! if no frame follows soon does a commit get a notice of its own.

use raft::eraftpb::{Message, MessageType};
use rialto_protocol::types::{FrameHeader, Line, Nanos};

use crate::codec::{Body, Carried, Packet, Receiver, entry_of, heartbeat};
use crate::udp::PEERS_MAX;
use crate::{Control, FrameLog, Node, NodeId, PayloadMode, Transport};

/// How long a commit waits for the next frame to announce it. Followers and observers apply the
/// last frame of a burst this much later than the leader.
const NOTICE_DELAY: Nanos = Nanos::from_micros(200);

/// The context of a heartbeat that only announces a commit. Raft copies it into the response, which
/// is not sent.
pub(super) const NOTICE: &[u8] = b"notice";

/// A commit that a follower has not been told of.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unannounced {
    follower: NodeId,
    /// The highest committed index that the follower has acknowledged.
    commit: u64,
}

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Sends this leader's new frame, with an append for the followers that lack no other. The
    /// remaining followers get their append from [`Node::send_appends`].
    pub(super) fn send_new_frame(
        &mut self,
        now: Nanos,
        index: u64,
        transport: &mut impl Transport,
    ) {
        let header = self.log().header(index).expect("just stored");
        assert!(self.is_leader(), "only a leader makes frames");
        assert_eq!(u64::from(header.term), self.term(), "a new frame is of this term");

        let room = Carried::room(&header).min(PEERS_MAX);
        let mut receivers = [Receiver::default(); PEERS_MAX];
        let count = self.choose_receivers(now, &header, &mut receivers[..room]);
        self.flows.published = index;

        if count > 0 {
            self.send_frame_with_append(&header, &mut receivers[..count], transport);
        } else if self.settings.payload == PayloadMode::Multicast && header.payload_bytes > 0 {
            self.publish_frame(&header, transport);
        }
    }

    /// Fills `receivers` with followers that are ready for this frame's append, and counts it as
    /// sent to them. Returns their number.
    fn choose_receivers(
        &mut self,
        now: Nanos,
        header: &FrameHeader,
        receivers: &mut [Receiver],
    ) -> usize {
        let mut count = 0;
        for flow in &mut self.flows.all {
            if count < receivers.len()
                && flow.is_ready_for(header, self.settings.payload, self.committed)
            {
                flow.note_new_frame(now, header, self.settings.payload);
                receivers[count] = flow.to.raft().to_le_bytes();
                count += 1;
            }
        }
        count
    }

    /// Encodes a frame and its append once, and sends that message to all `receivers`.
    fn send_frame_with_append(
        &mut self,
        header: &FrameHeader,
        receivers: &mut [Receiver],
        transport: &mut impl Transport,
    ) {
        let node_of = |receiver: &Receiver| NodeId::from_raft(u64::from_le_bytes(*receiver));
        // Voters first, because the commit waits for them.
        let voters = &self.saved.members.voters;
        receivers.sort_unstable_by_key(|to| (!voters.contains(&node_of(to)), *to));

        let log = &self.raft.store().log;
        let log_term = if let Some(previous) = log.header(header.index - 1) {
            previous.term.into()
        } else {
            let (_, base_term) = log.base();
            base_term.into()
        };
        let payload = Line::bytes(log.payload(header.index).expect("just stored"));
        let commit = self.raft.status().hs.commit;
        let carried = Carried { header: *header, payload, log_term, commit, receivers };
        let serial = self.channels.serials.take();
        self.codec.encode_carried(self.settings.id, &carried, serial, &mut self.buffer);

        let is_multicast = self.settings.payload == PayloadMode::Multicast;
        if is_multicast {
            transport.publish(&self.buffer);
        }
        for NodeId { host, .. } in receivers.iter().map(node_of) {
            self.channels.note_announced_commit(host, commit);
            if !is_multicast {
                transport.send(host, &self.buffer);
            }
        }
    }

    /// Multicasts a new frame without an append.
    fn publish_frame(&mut self, header: &FrameHeader, transport: &mut impl Transport) {
        let payload = self.raft.store().log.payload(header.index).expect("just stored");
        let body = Body::Frame { header: *header, payload: Line::bytes(payload) };
        let packet = Packet { from: self.settings.id, to: None, body };
        self.codec.encode(&packet, self.channels.serials.take(), &mut self.buffer);
        transport.publish(&self.buffer);
    }

    /// Sends a message that Raft has made, unless this node's own messages replace it.
    pub(super) fn send_raft(&mut self, message: Message, transport: &mut impl Transport) {
        let to = NodeId::from_raft(message.to);
        match message.get_msg_type() {
            MessageType::MsgAppend => return self.send_raft_append(message, transport),
            MessageType::MsgSnapshot => return self.send_log_base(message, transport),
            // A commit notice gets no response.
            MessageType::MsgHeartbeatResponse if message.context == NOTICE => return,
            // This node never forwards proposals or reads to another leader.
            MessageType::MsgPropose | MessageType::MsgReadIndex => return,
            MessageType::MsgRequestPreVote | MessageType::MsgRequestVote => {
                self.vote_requests += 1;
                // The voter's clock then arrives before its vote.
                self.request_report(to, transport);
            }
            MessageType::MsgHeartbeat => {
                self.channels.note_announced_commit(to.host, message.commit);
            }
            _ => {}
        }
        self.send(to, Body::Raft(message), transport);
    }

    /// Sends an append with which Raft searches for the end of a follower's log. Once that is
    /// found, the follower's flow makes the appends, and those of Raft are dropped.
    fn send_raft_append(&mut self, mut append: Message, transport: &mut impl Transport) {
        let to = NodeId::from_raft(append.to);
        let (base, _) = self.log().base();
        if self.flows.of(to).is_some_and(|flow| flow.makes_appends(base)) {
            return;
        }
        let mut entries = append.take_entries().into_vec();
        for entry in &mut entries {
            // Raft's own entries have a placeholder instead of the frame's header.
            let Some(header) = self.log().header(entry.index) else { return };
            assert_eq!(u64::from(header.term), entry.term, "entry {}", entry.index);
            *entry = entry_of(&header);
            // The payload goes first, so that the follower need not hold the entry back.
            if header.payload_bytes > 0 {
                self.send_frame(to, &header, transport);
            }
        }
        let last = append.index + entries.len() as u64;
        self.channels.note_announced_commit(to.host, append.commit.min(last));
        append.set_entries(entries.into());
        self.send(to, Body::Raft(append), transport);
    }

    /// A follower that has acknowledged committed frames, and was not told of their commit.
    pub(super) fn next_unannounced(&self) -> Option<Unannounced> {
        let status = self.raft.status();
        for (id, progress) in status.progress?.iter() {
            let follower = NodeId::from_raft(*id);
            let commit = progress.matched.min(status.hs.commit);
            if *id != status.id && commit > self.channels.announced_commit(follower.host) {
                return Some(Unannounced { follower, commit });
            }
        }
        None
    }

    /// Starts the delay of a commit notice, or ends it if an append has announced the commit.
    pub(super) fn schedule_commit_notice(&mut self, now: Nanos) {
        if self.next_unannounced().is_none() {
            self.notice_due = None;
        } else if self.notice_due.is_none() {
            self.notice_due = Some(now.after(NOTICE_DELAY));
        }
    }

    /// Sends the commit notices that are due.
    pub(super) fn send_commit_notices(&mut self, now: Nanos, transport: &mut impl Transport) {
        if self.notice_due.is_none_or(|due| now < due) {
            return;
        }
        self.notice_due = None;
        while let Some(Unannounced { follower, commit }) = self.next_unannounced() {
            let notice = heartbeat(self.settings.id, follower, self.term(), commit);
            self.channels.note_announced_commit(follower.host, commit);
            self.codec.encode_notice(notice, self.channels.serials.take(), &mut self.buffer);
            transport.send(follower.host, &self.buffer);
        }
    }

    /// Sends a frame of the log to one node, without an append.
    pub(crate) fn send_frame(
        &mut self,
        to: NodeId,
        header: &FrameHeader,
        transport: &mut impl Transport,
    ) {
        let Self { raft, codec, channels, buffer, settings, .. } = self;
        // If it is damaged here, the receiver fetches it from another host.
        let Some(payload) = raft.store().log.payload(header.index) else { return };
        let body = Body::Frame { header: *header, payload: Line::bytes(payload) };
        let packet = Packet { from: settings.id, to: Some(to), body };
        codec.encode(&packet, channels.serials.take(), buffer);
        transport.send(to.host, buffer);
    }

    /// Sends a message to a host, in whatever incarnation it is.
    pub(crate) fn send_to_host(
        &mut self,
        host: u32,
        body: Body<'_>,
        transport: &mut impl Transport,
    ) {
        self.send_packet(host, &Packet { from: self.settings.id, to: None, body }, transport);
    }

    /// Sends a message to one incarnation of a host.
    pub(crate) fn send(&mut self, to: NodeId, body: Body<'_>, transport: &mut impl Transport) {
        self.send_packet(
            to.host,
            &Packet { from: self.settings.id, to: Some(to), body },
            transport,
        );
    }

    fn send_packet(&mut self, host: u32, packet: &Packet<'_>, transport: &mut impl Transport) {
        self.codec.encode(packet, self.channels.serials.take(), &mut self.buffer);
        transport.send(host, &self.buffer);
    }
}

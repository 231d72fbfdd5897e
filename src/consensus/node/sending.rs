//! Sends messages, each in the version that its receiver reads.
//!
//! A new frame costs one message to each follower and one response. The message has the frame and
//! its append, and is encoded once for all. It also announces the commit of the frames before; only
//! if no frame follows soon does a commit get a notice of its own.

use raft::eraftpb::{Message, MessageType};
use rialto_protocol::types::{FrameHeader, Line, Nanos};

use crate::codec::{Body, Carried, Packet, Receiver, Seal, entry_of, heartbeat};
use crate::node::Node;
use crate::storage::{Control, FrameLog};
use crate::udp::PEERS_MAX;
use crate::{NodeId, PayloadMode, Transport};

/// How long a commit waits for the next frame to announce it. Followers and observers apply the
/// last frame of a burst this much later than the leader.
const NOTICE_DELAY: Nanos = Nanos::from_micros(200);

/// The context of a heartbeat that only announces a commit. Raft copies it into the response, which
/// is not sent.
pub(crate) const NOTICE: &[u8] = b"notice";

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Sends this leader's new frame, with an append for the followers that lack no other.
    pub(crate) fn spread(&mut self, now: Nanos, index: u64, transport: &mut impl Transport) {
        let Self { raft, codec, channels, buffer, settings, saved, flows, committed, .. } = self;
        let log = &raft.store().log;
        let header = log.header(index).expect("just stored");
        let payload = Line::bytes(log.payload(index).expect("just stored"));
        let is_multicast = settings.payload == PayloadMode::Multicast;
        let is_version_2 = !is_multicast || channels.may_publish_version_2(now);
        let room = if is_version_2 { Carried::room(&header).min(PEERS_MAX) } else { 0 };
        let (mut receivers, mut count) = ([Receiver::default(); PEERS_MAX], 0);
        for flow in &mut flows.all {
            if count < room
                && channels.is_upgraded(flow.to.host)
                && flow.take(now, &header, settings.payload, *committed)
            {
                receivers[count] = flow.to.raft().to_le_bytes();
                count += 1;
            }
        }
        flows.published = index;
        if count == 0 {
            if is_multicast && !payload.is_empty() {
                let body = Body::Frame { header, payload };
                let packet = Packet { from: settings.id, to: None, body };
                codec.encode_as(&packet, channels.seal(is_version_2), buffer);
                transport.publish(buffer);
            }
            return;
        }
        let node_of = |receiver: &Receiver| NodeId::from_raft(u64::from_le_bytes(*receiver));
        let receivers = &mut receivers[..count];
        // Voters first, because the commit waits for them.
        receivers.sort_unstable_by_key(|to| (!saved.members.voters.contains(&node_of(to)), *to));
        let log_term = log.header(index - 1).map_or(log.base().1, |before| before.term).into();
        let commit = raft.status().hs.commit;
        let carried = Carried { header, payload, log_term, commit, receivers };
        codec.encode_carried(settings.id, &carried, channels.seal(true), buffer);
        if is_multicast {
            transport.publish(buffer);
        }
        for NodeId { host, .. } in receivers.iter().map(node_of) {
            channels.note_announced_commit(host, commit);
            if !is_multicast {
                transport.send(host, buffer);
            }
        }
    }

    pub(crate) fn send_raft(&mut self, mut message: Message, transport: &mut impl Transport) {
        let to = NodeId::from_raft(message.to);
        match message.get_msg_type() {
            MessageType::MsgRequestPreVote | MessageType::MsgRequestVote => {
                self.elections += 1;
                // The voter's clock then arrives before its vote.
                self.request_report(to, transport);
            }
            MessageType::MsgHeartbeatResponse if message.context == NOTICE => return,
            MessageType::MsgAppend => {
                let (base, _) = self.log().base();
                if self.flows.of(to).is_some_and(|flow| flow.sent >= Some(base)) {
                    return;
                }
                let mut entries = message.take_entries().into_vec();
                for entry in &mut entries {
                    // Raft's own entries have a placeholder instead of the frame's header.
                    let Some(header) = self.log().header(entry.index) else { return };
                    assert_eq!(u64::from(header.term), entry.term, "entry {}", entry.index);
                    *entry = entry_of(&header);
                    if header.payload_bytes > 0 {
                        self.send_frame(to, &header, transport);
                    }
                }
                let last = message.index + entries.len() as u64;
                self.channels.note_announced_commit(to.host, message.commit.min(last));
                message.set_entries(entries.into());
            }
            MessageType::MsgHeartbeat => {
                self.channels.note_announced_commit(to.host, message.commit)
            }
            MessageType::MsgSnapshot => return self.send_log_base(message, transport),
            // This node never forwards proposals or reads to another leader.
            MessageType::MsgPropose | MessageType::MsgReadIndex => return,
            _ => {}
        }
        self.send(to, Body::Raft(message), transport);
    }

    /// A follower that has acknowledged committed frames and was not told of their commit, with the
    /// index to tell it.
    fn untold(&self) -> Option<(NodeId, u64)> {
        let status = self.raft.status();
        let followers = status.progress?.iter().filter(|(id, _)| **id != status.id);
        followers
            .map(|(id, other)| (NodeId::from_raft(*id), other.matched.min(status.hs.commit)))
            .find(|(follower, commit)| *commit > self.channels.announced_commit(follower.host))
    }

    /// Starts the delay of a commit notice, or ends it if an append has announced the commit.
    pub(crate) fn plan_notice(&mut self, now: Nanos) {
        let due = self.notice_due.unwrap_or(now.after(NOTICE_DELAY));
        self.notice_due = self.untold().map(|_| due);
    }

    /// Sends the commit notices that are due. An earlier release gets a heartbeat instead.
    pub(crate) fn announce_commit(&mut self, now: Nanos, transport: &mut impl Transport) {
        if self.notice_due.take_if(|due| now >= *due).is_none() {
            return;
        }
        while let Some((to, commit)) = self.untold() {
            let notice = heartbeat((self.settings.id, to), self.term(), commit);
            if self.channels.is_upgraded(to.host) {
                self.channels.note_announced_commit(to.host, commit);
                self.codec.encode_notice(notice, self.channels.seal(true), &mut self.buffer);
                transport.send(to.host, &self.buffer);
            } else {
                self.send_raft(notice, transport);
            }
        }
    }

    /// Asks hosts that do not answer version 2 for their status in version 1.
    pub(crate) fn probe_silent_hosts(&mut self, now: Nanos, transport: &mut impl Transport) {
        while let Some(host) = self.channels.next_probe(now) {
            self.send_sealed(host, None, Body::Survey, Seal::Version1, transport);
        }
    }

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
        codec.encode_as(&packet, channels.seal_for(to.host), buffer);
        transport.send(to.host, buffer);
    }

    /// Sends a message to a host, in whatever incarnation it is.
    pub(crate) fn send_to_host(
        &mut self,
        host: u32,
        body: Body<'_>,
        transport: &mut impl Transport,
    ) {
        let seal = self.channels.seal_for(host);
        self.send_sealed(host, None, body, seal, transport);
    }

    pub(crate) fn send(&mut self, to: NodeId, body: Body<'_>, transport: &mut impl Transport) {
        let seal = self.channels.seal_for(to.host);
        self.send_sealed(to.host, Some(to), body, seal, transport);
    }

    pub(crate) fn send_sealed(
        &mut self,
        host: u32,
        to: Option<NodeId>,
        body: Body<'_>,
        seal: Seal,
        transport: &mut impl Transport,
    ) {
        self.codec.encode_as(&Packet { from: self.settings.id, to, body }, seal, &mut self.buffer);
        transport.send(host, &self.buffer);
    }
}

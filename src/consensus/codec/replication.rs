//! The two messages of a usual commit: an append that carries its frame, and a commit notice.

use raft::eraftpb::{Message, MessageType};
use rialto_protocol::types::{FRAME_HEADER_BYTES, FrameHeader};
use zerocopy::IntoBytes;

use super::{Body, Codec, ENVELOPE_BYTES, Envelope, Packet, read_header};
use crate::{MESSAGE_BYTES_MAX, NodeId};

pub(super) const CARRIED: u8 = 11;
pub(super) const NOTICE: u8 = 12;

/// A follower's host and incarnation: its id in Raft, little-endian.
pub(crate) type Receiver = [u8; 8];

/// A leader's newest frame, and its append for some followers. Other nodes only keep the frame.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Carried<'a> {
    /// The frame's term is the leader's.
    pub(crate) header: FrameHeader,
    pub(crate) payload: &'a [u8],
    /// Term of the frame before.
    pub(crate) log_term: u64,
    /// The leader's commit index.
    pub(crate) commit: u64,
    /// The followers for which the message is also an append.
    pub(crate) receivers: &'a [Receiver],
}

impl Carried<'_> {
    /// The number of receivers that a message has room for beside this frame.
    pub(crate) const fn room(header: &FrameHeader) -> usize {
        let bytes = ENVELOPE_BYTES + FRAME_HEADER_BYTES + header.payload_bytes as usize;
        (MESSAGE_BYTES_MAX - bytes) / size_of::<Receiver>()
    }

    /// The append for `to`, without its entry, if `to` is among the receivers.
    pub(crate) fn append(&self, from: NodeId, to: NodeId) -> Option<Message> {
        self.receivers.contains(&to.raft().to_le_bytes()).then(|| Message {
            msg_type: MessageType::MsgAppend,
            from: from.raft(),
            to: to.raft(),
            term: self.header.term.into(),
            index: self.header.index - 1,
            log_term: self.log_term,
            commit: self.commit,
            ..Message::default()
        })
    }
}

impl Codec {
    /// Encodes an append with its frame into `out`, replacing its contents.
    pub(crate) fn encode_carried(
        &self,
        from: NodeId,
        carried: &Carried<'_>,
        serial: u64,
        out: &mut Vec<u8>,
    ) {
        Self::begin(Self::carried_envelope(from, carried), serial, out);
        out.extend_from_slice(carried.header.as_bytes());
        out.extend_from_slice(carried.payload);
        out.extend_from_slice(carried.receivers.as_flattened());
        self.sign(out);
    }

    /// Decodes an append with its frame; `None` if this version would not write it.
    pub(super) fn read_carried<'a>(
        from: NodeId,
        envelope: &Envelope,
        rest: &'a [u8],
    ) -> Option<Carried<'a>> {
        let (descriptor, rest) = rest.split_at_checked(FRAME_HEADER_BYTES)?;
        let (payload, rest) = rest.split_at_checked(envelope.payload_bytes as usize)?;
        let (receivers, []) = rest.as_chunks() else { return None };
        let header = read_header(descriptor, payload)?;
        let &Envelope { log_term, commit, .. } = envelope;
        let carried = Carried { header, payload, log_term, commit, receivers };
        let follows = header.index != 0 && header.term != 0 && log_term <= header.term.into();
        (follows && Self::carried_envelope(from, &carried) == *envelope).then_some(carried)
    }

    fn carried_envelope(from: NodeId, carried: &Carried<'_>) -> Envelope {
        let &Carried { header, payload, log_term, commit, receivers } = carried;
        Envelope {
            kind: CARRIED,
            term: header.term.into(),
            log_term,
            index: header.index - 1,
            commit,
            wanted: receivers.len() as u64,
            ..Self::envelope(&Packet { from, to: None, body: Body::Frame { header, payload } })
        }
    }

    /// Encodes a heartbeat as a commit notice into `out`, replacing its contents.
    pub(crate) fn encode_notice(&self, heartbeat: Message, serial: u64, out: &mut Vec<u8>) {
        Self::begin(Self::notice_envelope(heartbeat), serial, out);
        self.sign(out);
    }

    /// Decodes a commit notice as a heartbeat; `None` if this version would not write it.
    pub(super) fn read_notice(
        from: NodeId,
        to: NodeId,
        envelope: &Envelope,
        rest: &[u8],
    ) -> Option<Message> {
        let notice = || heartbeat(from, to, envelope.term, envelope.commit);
        let is_sound = rest.is_empty() && to.host != 0 && envelope.term != 0;
        (is_sound && Self::notice_envelope(notice()) == *envelope).then(notice)
    }

    fn notice_envelope(heartbeat: Message) -> Envelope {
        let from = NodeId::from_raft(heartbeat.from);
        let to = NodeId::from_raft(heartbeat.to);
        let packet = Packet { from, to: Some(to), body: Body::Raft(heartbeat) };
        Envelope { kind: NOTICE, ..Self::envelope(&packet) }
    }
}

/// A leader's heartbeat. The receiver must have acknowledged the frames up to `commit`.
pub(crate) fn heartbeat(from: NodeId, to: NodeId, term: u64, commit: u64) -> Message {
    Message {
        msg_type: MessageType::MsgHeartbeat,
        from: from.raft(),
        to: to.raft(),
        term,
        commit,
        ..Message::default()
    }
}

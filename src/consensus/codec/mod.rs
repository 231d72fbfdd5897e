//! Encodes and decodes the messages between nodes. All have the same fixed envelope, and are
//! authenticated before any field is read. Raft's own Protobuf encoding is not used.
//!
//! See `docs/reference/formats/consensus.md`.

pub(crate) mod channel;
mod mac;
mod replication;
mod report;

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};
use rialto_protocol::types::{ClusterKey, FRAME_HEADER_BYTES, FrameHeader, FrameKind, Line};
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

use self::mac::{Authenticated, MessageKey};
pub(crate) use self::replication::{Carried, Receiver, heartbeat};
use crate::health::fitness::Report;
use crate::{
    IMAGE_DESCRIPTION_BYTES_MAX, IMAGE_PART_BYTES_MAX, LogBlock, NodeId, Offer, Sample, Status,
};

/// Maximum number of entries in one message.
pub(crate) const MESSAGE_ENTRIES_MAX: usize = 64;

/// Size of the envelope and the MAC, which every message has besides descriptors and payload.
pub(crate) const ENVELOPE_BYTES: usize = 128;

const MAGIC: u32 = 0x4D43_4C52; // "RLCM"
const VERSION: u8 = 2;

// The flags of an envelope.
const REJECT: u32 = 1;
const TRANSFER: u32 = 2;
const OBSERVES: u32 = 4;

/// Context that raft writes into a vote request after a leadership transfer.
const CAMPAIGN_TRANSFER: &[u8] = b"CampaignTransfer";

// The kinds of messages.
const FRAME: u8 = 32;
const FETCH: u8 = 33;
const JOIN: u8 = 34;
const SEEK: u8 = 35;
const OFFER: u8 = 36;
const GET: u8 = 37;
const PART: u8 = 38;
const SAMPLE: u8 = 39;
const SURVEY: u8 = 40;
const STATUS: u8 = 41;
const APPEND: u8 = 1;
const HEARTBEAT: u8 = 3;
const HEARTBEAT_RESPONSE: u8 = 4;
const RAFT_KINDS: [(u8, MessageType); 10] = [
    (APPEND, MessageType::MsgAppend),
    (2, MessageType::MsgAppendResponse),
    (HEARTBEAT, MessageType::MsgHeartbeat),
    (HEARTBEAT_RESPONSE, MessageType::MsgHeartbeatResponse),
    (5, MessageType::MsgRequestVote),
    (6, MessageType::MsgRequestVoteResponse),
    (7, MessageType::MsgRequestPreVote),
    (8, MessageType::MsgRequestPreVoteResponse),
    (9, MessageType::MsgTimeoutNow),
    // Says only where the leader's log begins.
    (10, MessageType::MsgSnapshot),
];

/// A message between nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct Packet<'a> {
    /// The sender.
    pub from: NodeId,
    /// The receiver; `None` = every node that receives it.
    pub to: Option<NodeId>,
    /// The contents.
    pub body: Body<'a>,
}

/// Contents of a message between nodes.
#[derive(Clone, Debug, PartialEq)]
pub enum Body<'a> {
    /// A message of Raft. The data of each entry is the header of its frame.
    Raft(Message),
    /// A frame with its payload.
    Frame {
        /// The frame's header. Its checksum is verified; that of the payload is not yet.
        header: FrameHeader,
        /// The payload, with the length given in the header.
        payload: &'a [u8],
    },
    /// Requests frames.
    Fetch(Fetch),
    /// Asks to become a member.
    Join,
    /// Requests an image that includes the frame with this index.
    Seek {
        /// Index of the frame.
        index: u64,
    },
    /// Offers an image.
    Offer {
        /// The offered image.
        offer: Offer,
        /// Description of its contents, for [`Images::begin`](crate::Images::begin).
        description: &'a [u8],
    },
    /// Requests parts of an image.
    Get {
        /// Name of the image.
        image: u64,
        /// Number of the first part.
        part: u64,
        /// Bit `i` requests part `part + i`.
        wanted: u64,
    },
    /// A part of an image.
    Part {
        /// Name of the image.
        image: u64,
        /// Number of the part, from 0.
        part: u64,
        /// The bytes of the part.
        bytes: &'a [u8],
    },
    /// Hash of a node's state, for the leader.
    Sample(Sample),
    /// Requests the status of a node.
    Survey,
    /// Status of a node.
    Status(Status),
}

/// A request for frames with indexes in a range of 64.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetch {
    /// The first index.
    pub index: u64,
    /// Bit `i` requests the frame with index `index + i`.
    pub wanted: u64,
}

/// Why received bytes are not a message of this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The message is shorter than the envelope.
    #[error("shorter than an envelope")]
    Short,
    /// The MAC does not match this cluster's key.
    #[error("not authenticated by this cluster's key")]
    Mac,
    /// The message has another protocol or version.
    #[error("of another protocol or version")]
    Foreign,
    /// The message is authentic, but this version would not write it.
    #[error("malformed")]
    Malformed,
}

/// Encodes and decodes the messages of one cluster.
#[derive(Clone, Debug)]
pub struct Codec {
    cluster: u64,
    /// The keys of the ring: the one in use, then those that peers may use during a rotation.
    keys: Vec<MessageKey>,
    revision: u64,
}

/// An authentic message of any kind.
#[derive(Debug, PartialEq)]
pub(crate) struct Incoming<'a> {
    pub(crate) from: NodeId,
    pub(crate) to: Option<NodeId>,
    /// Rises with each message of the sender, whichever host receives it.
    pub(crate) serial: u64,
    pub(crate) contents: Contents<'a>,
}

/// The contents of a message, including the kinds that only a node handles.
#[derive(Debug, PartialEq)]
pub(crate) enum Contents<'a> {
    Body(Body<'a>),
    /// A health report.
    Report(Report),
    /// A health report that lacks fields, as only releases before 0.2.0 send it.
    ShortReport,
    /// A new frame with its append.
    Carried(Carried<'a>),
    /// A heartbeat that only announces a commit, and gets no response.
    Notice(Message),
}

impl Incoming<'_> {
    /// Whether only a running node sends this message. A host whose node cannot start still asks
    /// for the status of others, and exchanges blocks of its logs.
    pub(crate) fn is_of_running_node(&self) -> bool {
        match self.contents {
            Contents::Body(Body::Survey) => self.to.is_some(),
            Contents::Body(Body::Get { image, part, .. } | Body::Part { image, part, .. }) => {
                LogBlock::of(image, part).is_none()
            }
            _ => true,
        }
    }
}

impl Contents<'_> {
    /// Whether this is a frame or a message of Raft, and so can change the log.
    pub(crate) const fn is_replication(&self) -> bool {
        matches!(
            self,
            Self::Body(Body::Raft(_) | Body::Frame { .. }) | Self::Carried(_) | Self::Notice(_)
        )
    }

    /// Whether this is a frame or a part of an image, which travel in packets of full size.
    pub(crate) const fn is_frame_or_image_part(&self) -> bool {
        matches!(self, Self::Body(Body::Frame { .. } | Body::Part { .. }) | Self::Carried(_))
    }
}

/// The fixed fields with which every message begins.
#[derive(Clone, Copy, PartialEq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct Envelope {
    magic: u32,
    version: u8,
    kind: u8,
    /// Number of descriptors after the envelope.
    count: u16,
    serial: u64,
    from: [u32; 2],
    to: [u32; 2],
    term: u64,
    log_term: u64,
    index: u64,
    commit: u64,
    commit_term: u64,
    reject_hint: u64,
    wanted: u64,
    flags: u32,
    payload_bytes: u32,
}

impl Envelope {
    const fn sender(&self) -> NodeId {
        NodeId { host: self.from[0], incarnation: self.from[1] }
    }

    /// Zeroes stand for every node that receives the message.
    const fn receiver(&self) -> NodeId {
        NodeId { host: self.to[0], incarnation: self.to[1] }
    }
}

const _: () = assert!(size_of::<Envelope>() + mac::MAC_BYTES == ENVELOPE_BYTES);

impl Codec {
    /// The codec of the cluster with this number and key.
    #[must_use]
    pub fn new(cluster: u64, key: &ClusterKey) -> Self {
        let revision = key.revision();
        let keys = key.each().iter().map(|key| MessageKey::new(cluster, key)).collect();
        Self { cluster, keys, revision }
    }

    /// Takes the keys of the ring again, if they have changed.
    pub(crate) fn refresh_keys(&mut self, key: &ClusterKey) {
        if key.revision() != self.revision {
            *self = Self::new(self.cluster, key);
        }
    }

    /// Encodes `packet` into `out`, replacing its contents. `serial` comes from the sender's
    /// [`Serials`](crate::Serials).
    ///
    /// # Panics
    /// If an entry's data is not a frame header, or if messages of this kind are never sent: both
    /// are defects of the caller.
    pub fn encode(&self, packet: &Packet<'_>, serial: u64, out: &mut Vec<u8>) {
        Self::begin(Self::envelope(packet), serial, out);
        match &packet.body {
            Body::Raft(message) => {
                for entry in message.get_entries() {
                    assert_eq!(entry.data.len(), FRAME_HEADER_BYTES, "entry {}", entry.index);
                    out.extend_from_slice(&entry.data);
                }
            }
            Body::Frame { header, payload } => {
                out.extend_from_slice(header.as_bytes());
                out.extend_from_slice(payload);
            }
            Body::Offer { description: bytes, .. } | Body::Part { bytes, .. } => {
                out.extend_from_slice(bytes);
            }
            Body::Fetch(_)
            | Body::Join
            | Body::Seek { .. }
            | Body::Get { .. }
            | Body::Sample(_)
            | Body::Survey
            | Body::Status(_) => {}
        }
        self.sign(out);
    }

    /// Whether `bytes` look like a message that only a node with a log sends. Nothing is
    /// authenticated, so this may only be a reason to wait.
    #[must_use]
    pub fn seems_of_a_member(bytes: &[u8]) -> bool {
        Envelope::read_from_prefix(bytes).is_ok_and(|(envelope, _)| {
            let is_raft = RAFT_KINDS.iter().any(|(kind, _)| *kind == envelope.kind);
            envelope.magic == MAGIC && (is_raft || envelope.kind == SURVEY && envelope.to[0] != 0)
        })
    }

    /// The host that `bytes` name as their sender, if they look like a message of this cluster in
    /// version 1, as only releases before 0.2.0 send it. Nothing is authenticated, so this may only
    /// be a reason to tell the operator.
    pub(crate) fn sender_of_version_1(&self, bytes: &[u8]) -> Option<u32> {
        let (envelope, _) = Envelope::read_from_prefix(bytes).ok()?;
        // Version 1 has the cluster's number in place of the serial number.
        let is_of_version_1 =
            envelope.magic == MAGIC && envelope.version == 1 && envelope.serial == self.cluster;
        is_of_version_1.then_some(envelope.sender().host)
    }

    /// Decodes a message. An append that carries its frame is decoded as that frame.
    ///
    /// # Errors
    /// [`CodecError`].
    pub fn decode<'a>(&self, bytes: &'a [u8]) -> Result<Packet<'a>, CodecError> {
        let Incoming { from, to, contents, .. } = self.receive(bytes)?;
        let body = match contents {
            Contents::Body(body) => body,
            Contents::Carried(Carried { header, payload, .. }) => Body::Frame { header, payload },
            Contents::Notice(heartbeat) => Body::Raft(heartbeat),
            Contents::Report(_) | Contents::ShortReport => return Err(CodecError::Malformed),
        };
        Ok(Packet { from, to, body })
    }

    /// Decodes a message of any kind.
    pub(crate) fn receive<'a>(&self, bytes: &'a [u8]) -> Result<Incoming<'a>, CodecError> {
        let Authenticated { envelope, serial, rest } = self.authenticate(bytes)?;
        let from = envelope.sender();
        let to = envelope.receiver();
        let contents = match envelope.kind {
            report::REPORT => report::read(&envelope, rest).filter(|_| to.host != 0),
            replication::CARRIED => {
                Self::read_carried(from, &envelope, rest).map(Contents::Carried)
            }
            replication::NOTICE => {
                Self::read_notice(from, to, &envelope, rest).map(Contents::Notice)
            }
            _ => Some(Contents::Body(Self::packet(&envelope, rest)?.body)),
        };
        let contents = contents.filter(|_| from.host != 0).ok_or(CodecError::Malformed)?;
        Ok(Incoming { from, to: (to.raft() != 0).then_some(to), serial, contents })
    }

    /// Decodes a message that has a [`Body`].
    fn packet<'a>(envelope: &Envelope, rest: &'a [u8]) -> Result<Packet<'a>, CodecError> {
        let from = envelope.sender();
        let to = Some(envelope.receiver()).filter(|to| to.raft() != 0);
        let body = read_body(envelope, rest).ok_or(CodecError::Malformed)?;
        let has_valid_receiver = match to {
            Some(to) => to.host != 0,
            None => {
                matches!(body, Body::Frame { .. } | Body::Join | Body::Seek { .. } | Body::Survey)
            }
        };
        let packet = Packet { from, to, body };
        // Encoding the packet again shows that all unused fields are zero.
        let is_canonical = Self::envelope(&packet) == *envelope;
        if from.host == 0 || !has_valid_receiver || !is_canonical {
            return Err(CodecError::Malformed);
        }
        Ok(packet)
    }

    /// The envelope of `packet`. Messages other than Raft's reuse its fields for their own values.
    fn envelope(packet: &Packet<'_>) -> Envelope {
        let to = packet.to.map_or([0; 2], |to| [to.host, to.incarnation]);
        let envelope = Envelope {
            magic: MAGIC,
            version: VERSION,
            from: [packet.from.host, packet.from.incarnation],
            to,
            ..Envelope::new_zeroed()
        };
        match &packet.body {
            Body::Raft(message) => Envelope {
                kind: kind_of(message.get_msg_type()),
                count: u16::try_from(message.get_entries().len()).expect("MESSAGE_ENTRIES_MAX"),
                term: message.term,
                log_term: message.log_term,
                index: message.index,
                commit: message.commit,
                commit_term: message.commit_term,
                reject_hint: message.reject_hint,
                flags: if message.reject { REJECT } else { 0 }
                    | if message.context == CAMPAIGN_TRANSFER { TRANSFER } else { 0 },
                ..envelope
            },
            Body::Frame { header, .. } => {
                Envelope { kind: FRAME, count: 1, payload_bytes: header.payload_bytes, ..envelope }
            }
            Body::Fetch(Fetch { index, wanted }) => {
                Envelope { kind: FETCH, index: *index, wanted: *wanted, ..envelope }
            }
            Body::Join => Envelope { kind: JOIN, ..envelope },
            &Body::Seek { index } => Envelope { kind: SEEK, index, ..envelope },
            &Body::Offer { offer, description } => Envelope {
                kind: OFFER,
                index: offer.index,
                log_term: offer.term,
                commit: offer.image,
                wanted: offer.parts,
                payload_bytes: u32::try_from(description.len()).expect("bounded"),
                ..envelope
            },
            &Body::Get { image, part, wanted } => {
                Envelope { kind: GET, index: part, commit: image, wanted, ..envelope }
            }
            &Body::Sample(Sample { at, hash }) => {
                Envelope { kind: SAMPLE, index: at, commit: hash, ..envelope }
            }
            Body::Survey => Envelope { kind: SURVEY, ..envelope },
            &Body::Status(Status { term, last, committed, leader, supports, observes }) => {
                Envelope {
                    kind: STATUS,
                    term,
                    log_term: last.0,
                    index: last.1,
                    commit: committed,
                    wanted: leader.map_or(0, NodeId::raft),
                    reject_hint: supports.into(),
                    flags: if observes { OBSERVES } else { 0 },
                    ..envelope
                }
            }
            &Body::Part { image, part, bytes } => Envelope {
                kind: PART,
                index: part,
                commit: image,
                payload_bytes: u32::try_from(bytes.len()).expect("bounded"),
                ..envelope
            },
        }
    }
}

/// The data of entries whose header is not needed, or is taken from the log when they are sent. It
/// has the size of a header, by which Raft limits its messages.
pub(crate) const PLACEHOLDER: &[u8] = &[0; FRAME_HEADER_BYTES];

/// The Raft entry of the frame with this header.
#[must_use]
pub(crate) fn entry_of(header: &FrameHeader) -> Entry {
    entry_with(header, Bytes::copy_from_slice(header.as_bytes()))
}

/// The Raft entry of the frame with this header, with the given data.
#[must_use]
pub(crate) fn entry_with(header: &FrameHeader, data: Bytes) -> Entry {
    let mut entry = Entry::default();
    if header.kind == FrameKind::ConfChange as u8 {
        entry.set_entry_type(EntryType::EntryConfChangeV2);
    }
    entry.term = header.term.into();
    entry.index = header.index;
    entry.data = data;
    entry
}

/// The frame header in a received or stored entry.
///
/// # Panics
/// If the entry contains none.
#[must_use]
pub(crate) fn header_of(entry: &Entry) -> FrameHeader {
    FrameHeader::read_from_bytes(&entry.data).expect("an entry is its frame's header")
}

/// Copies a payload, which need not be aligned, into `lines`, replacing their contents. Returns
/// whether it is a whole number of lines.
#[must_use]
pub(crate) fn copy_to_lines(payload: &[u8], lines: &mut Vec<Line>) -> bool {
    let (whole, rest) = payload.as_chunks();
    lines.clear();
    lines.extend(whole.iter().copied().map(Line));
    rest.is_empty()
}

/// Whether an encoded message is a frame, an append, or a part of an image. Transports can send
/// these separately, so that other messages do not wait for them.
#[cfg(feature = "aeron")]
#[must_use]
pub(crate) fn is_bulk(message: &[u8]) -> bool {
    Envelope::read_from_prefix(message).is_ok_and(|(Envelope { kind, reject_hint, .. }, _)| {
        let is_probe =
            kind == report::REPORT && reject_hint & crate::health::path_mtu::IS_PROBE != 0;
        matches!(kind, APPEND | FRAME | PART) || is_probe
    })
}

/// Whether an idle cluster sends this message too: a heartbeat, its response, a report or a sample.
#[must_use]
pub fn is_periodic(message: &[u8]) -> bool {
    Envelope::read_from_prefix(message).is_ok_and(|(Envelope { kind, .. }, _)| {
        matches!(kind, HEARTBEAT | HEARTBEAT_RESPONSE | report::REPORT | SAMPLE)
    })
}

fn read_body<'a>(envelope: &Envelope, rest: &'a [u8]) -> Option<Body<'a>> {
    let descriptors = usize::from(envelope.count) * FRAME_HEADER_BYTES;
    let (descriptors, payload) = rest.split_at_checked(descriptors)?;
    if payload.len() != envelope.payload_bytes as usize {
        return None;
    }
    match envelope.kind {
        FRAME => Some(Body::Frame { header: read_header(descriptors, payload)?, payload }),
        FETCH => Some(Body::Fetch(Fetch { index: envelope.index, wanted: envelope.wanted })),
        JOIN => Some(Body::Join),
        SEEK => Some(Body::Seek { index: envelope.index }),
        OFFER => {
            let &Envelope { commit: image, index, log_term: term, wanted: parts, .. } = envelope;
            let offer = Offer { image, index, term, parts };
            (payload.len() <= IMAGE_DESCRIPTION_BYTES_MAX)
                .then_some(Body::Offer { offer, description: payload })
        }
        SAMPLE => Some(Body::Sample(Sample { at: envelope.index, hash: envelope.commit })),
        SURVEY => Some(Body::Survey),
        STATUS => Some(Body::Status(Status {
            term: envelope.term,
            last: (envelope.log_term, envelope.index),
            committed: envelope.commit,
            leader: (envelope.wanted != 0).then(|| NodeId::from_raft(envelope.wanted)),
            supports: u32::try_from(envelope.reject_hint).ok()?,
            observes: envelope.flags & OBSERVES != 0,
        })),
        GET => {
            let &Envelope { commit: image, index: part, wanted, .. } = envelope;
            Some(Body::Get { image, part, wanted })
        }
        PART => {
            let &Envelope { commit: image, index: part, .. } = envelope;
            (payload.len() <= IMAGE_PART_BYTES_MAX).then_some(Body::Part {
                image,
                part,
                bytes: payload,
            })
        }
        kind => read_raft(kind, envelope, descriptors).map(Body::Raft),
    }
}

/// The header in `descriptor`, if it is valid and announces a payload of this size.
fn read_header(descriptor: &[u8], payload: &[u8]) -> Option<FrameHeader> {
    let header = FrameHeader::read_from_bytes(descriptor).ok()?;
    (header.check().is_ok() && header.payload_bytes as usize == payload.len()).then_some(header)
}

fn read_raft(kind: u8, envelope: &Envelope, descriptors: &[u8]) -> Option<Message> {
    let (_, kind) = *RAFT_KINDS.iter().find(|(number, _)| *number == kind)?;
    let mut message = Message::default();
    message.set_msg_type(kind);
    message.from = envelope.sender().raft();
    message.to = envelope.receiver().raft();
    message.term = envelope.term;
    message.log_term = envelope.log_term;
    message.index = envelope.index;
    message.commit = envelope.commit;
    message.commit_term = envelope.commit_term;
    message.reject_hint = envelope.reject_hint;
    message.reject = envelope.flags & REJECT != 0;
    if envelope.flags & TRANSFER != 0 {
        message.context = CAMPAIGN_TRANSFER.into();
    }
    let entries = read_entries(&message, descriptors)?;
    let has_entries = !entries.is_empty();
    message.set_entries(entries.into());
    // Raft uses term zero only for messages of a node to itself.
    let sound = message.term != 0 && (!has_entries || kind == MessageType::MsgAppend);
    sound.then_some(message)
}

/// Reads the entries after `message.index`. They must have no gaps, and their terms must neither
/// fall nor exceed the leader's.
fn read_entries(message: &Message, descriptors: &[u8]) -> Option<Vec<Entry>> {
    if descriptors.len() > MESSAGE_ENTRIES_MAX * FRAME_HEADER_BYTES {
        return None;
    }
    let mut index = message.index;
    let mut term = message.log_term;
    let mut entries = Vec::with_capacity(descriptors.len() / FRAME_HEADER_BYTES);
    for descriptor in descriptors.as_chunks::<FRAME_HEADER_BYTES>().0 {
        let header = FrameHeader::read_from_bytes(descriptor).ok()?;
        header.check().ok()?;
        let follows = header.index == index.checked_add(1)?
            && (term..=message.term).contains(&header.term.into());
        if !follows {
            return None;
        }
        index = header.index;
        term = header.term.into();
        entries.push(entry_of(&header));
    }
    Some(entries)
}

fn kind_of(kind: MessageType) -> u8 {
    let found = RAFT_KINDS.iter().find(|(_, known)| *known == kind);
    found.unwrap_or_else(|| panic!("{kind:?} is never sent between nodes")).0
}

#[cfg(test)]
mod tests;

//! Tests that encoded messages are decoded unchanged, and that all other bytes are refused.

use proptest::prelude::*;
use rialto_protocol::types::{Cause, FrameChain, Nanos, STORED_NUMBER_LIMIT, STORED_TERM_LIMIT};

use super::*;

const FROM: NodeId = NodeId { host: 1, incarnation: 2 };
const TO: NodeId = NodeId { host: 3, incarnation: 4 };
const SERIAL: u64 = 77;

fn codec() -> Codec {
    Codec::new(0x0123_4567_89AB_CDEF, &ClusterKey::new([9; ClusterKey::BYTES]))
}

fn encoded(packet: &Packet<'_>) -> Vec<u8> {
    let mut bytes = vec![0xEE; 3];
    codec().encode(packet, SERIAL, &mut bytes);
    bytes
}

/// The frame after `index`, with its payload.
fn frame(index: u64, term: u32, kind: FrameKind, lines: usize) -> (FrameHeader, Vec<Line>) {
    let mut chain = FrameChain { index, ..FrameChain::empty(1 << 20) };
    let payload = vec![Line([7; 64]); lines];
    let count = u16::from(kind == FrameKind::Normal && lines > 0);
    let cause = Cause { index: index + 1, term, time: Nanos(index) };
    (chain.seal(kind, cause, count, &payload), payload)
}

fn heartbeat() -> Packet<'static> {
    let mut message = Message::default();
    message.set_msg_type(MessageType::MsgHeartbeat);
    (message.from, message.to, message.term) = (FROM.raft(), TO.raft(), 5);
    message.commit = 42;
    Packet { from: FROM, to: Some(TO), body: Body::Raft(message) }
}

/// A raft message of any kind that is sent, with random fields.
fn any_raft() -> impl Strategy<Value = Packet<'static>> {
    let fields = (1..u64::from(STORED_TERM_LIMIT), any::<[u64; 5]>(), any::<bool>(), any::<bool>());
    (0..RAFT_KINDS.len(), fields, 0..=MESSAGE_ENTRIES_MAX).prop_map(
        |(
            kind,
            (term, [log_term, index, commit, commit_term, reject_hint], reject, transfer),
            n,
        )| {
            let mut message = Message::default();
            message.set_msg_type(RAFT_KINDS[kind].1);
            (message.from, message.to, message.term) = (FROM.raft(), TO.raft(), term);
            message.log_term = log_term % (term + 1);
            message.index = index % (STORED_NUMBER_LIMIT - MESSAGE_ENTRIES_MAX as u64);
            (message.commit, message.commit_term) = (commit, commit_term);
            (message.reject_hint, message.reject) = (reject_hint, reject);
            if transfer {
                message.context = CAMPAIGN_TRANSFER.into();
            }
            if RAFT_KINDS[kind].1 == MessageType::MsgAppend {
                let kinds = [FrameKind::Normal, FrameKind::ConfChange, FrameKind::Noop];
                let last = u32::try_from(term).unwrap();
                let entries = (0..n).map(|i| {
                    let at = message.index + i as u64;
                    entry_of(&frame(at, last, kinds[i % 3], i % 3).0)
                });
                let entries: Vec<_> = entries.collect();
                message.set_entries(entries.into());
            }
            Packet { from: FROM, to: Some(TO), body: Body::Raft(message) }
        },
    )
}

proptest! {
    #[test]
    fn every_raft_message_is_decoded_unchanged(packet in any_raft()) {
        let bytes = encoded(&packet);
        prop_assert_eq!(codec().decode(&bytes), Ok(packet));
    }

    /// Bytes with a valid MAC are either refused, or decoded to a message that encodes to the same
    /// bytes.
    #[test]
    fn authentic_bytes_are_refused_or_decoded_unambiguously(
        packet in any_raft(),
        kind in prop::sample::select(vec![
            0_u8, 1, 2, 5, 9, 10, 11, FRAME, FETCH, JOIN, SEEK, OFFER, GET, PART, SAMPLE, SURVEY,
            STATUS, 255,
        ]),
        changes in prop::collection::vec((any::<usize>(), any::<u8>()), 0..4),
        cut in prop::option::of(any::<usize>()),
    ) {
        let mut bytes = encoded(&packet);
        bytes.truncate(bytes.len() - mac::MAC_BYTES);
        if changes.len() % 2 == 0 {
            bytes[5] = kind;
        }
        for (at, value) in changes {
            let at = at % bytes.len();
            bytes[at] = value;
        }
        if let Some(cut) = cut {
            bytes.truncate(size_of::<Envelope>().max(cut % (bytes.len() + 1)));
        }
        codec().sign(&mut bytes);
        // The other contents have a test of their own.
        if let Ok(Incoming { from, to, serial, contents: Contents::Body(body) }) =
            codec().receive(&bytes)
        {
            let mut again = Vec::new();
            codec().encode(&Packet { from, to, body }, serial, &mut again);
            prop_assert_eq!(again, bytes);
        }
    }

    #[test]
    fn random_bytes_are_refused(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        prop_assert!(codec().decode(&bytes).is_err());
    }
}

const OFFER_OF_THREE: Offer = Offer { image: 9, index: 60, term: 4, parts: 3 };

#[test]
fn parts_and_descriptions_of_images_have_maximum_sizes() {
    let bytes = vec![1; IMAGE_PART_BYTES_MAX + 1];
    let part = |length| Body::Part { image: 9, part: 0, bytes: &bytes[..length] };
    let offer = |length| Body::Offer { offer: OFFER_OF_THREE, description: &bytes[..length] };
    for (body, is_sound) in [
        (part(IMAGE_PART_BYTES_MAX), true),
        (part(IMAGE_PART_BYTES_MAX + 1), false),
        (offer(IMAGE_DESCRIPTION_BYTES_MAX), true),
        (offer(IMAGE_DESCRIPTION_BYTES_MAX + 1), false),
    ] {
        let packet = Packet { from: FROM, to: Some(TO), body };
        assert_eq!(codec().decode(&encoded(&packet)).is_ok(), is_sound);
    }
}

#[test]
fn other_messages_are_decoded_unchanged() {
    let (header, payload) = frame(6, 3, FrameKind::Normal, 5);
    let payload = Line::bytes(&payload);
    for (to, body) in [
        (None, Body::Frame { header, payload }),
        (Some(TO), Body::Frame { header, payload }),
        (Some(TO), Body::Fetch(Fetch { index: 9, wanted: 0b1011 })),
        (None, Body::Join),
        (None, Body::Seek { index: 7 }),
        (Some(TO), Body::Offer { offer: OFFER_OF_THREE, description: b"what is in it" }),
        (Some(TO), Body::Get { image: 9, part: 16, wanted: 0b101 }),
        (Some(TO), Body::Part { image: 9, part: 18, bytes: &[5; 1_000] }),
        (Some(TO), Body::Part { image: 9, part: 19, bytes: &[] }),
        (None, Body::Survey),
        (
            Some(TO),
            Body::Status(Status {
                term: 3,
                last: (2, 9),
                committed: 8,
                supports: 1,
                observes: true,
                ..Status::default()
            }),
        ),
        (Some(FROM), Body::Status(Status { leader: Some(TO), ..Status::default() })),
        (Some(TO), Body::Sample(Sample { at: 65_536, hash: 7 })),
    ] {
        let packet = Packet { from: FROM, to, body };
        let bytes = encoded(&packet);
        assert_eq!(codec().decode(&bytes), Ok(packet.clone()));
        for length in 0..bytes.len() {
            assert!(codec().decode(&bytes[..length]).is_err(), "{length} bytes of {packet:?}");
        }
    }
}

#[test]
fn messages_of_another_cluster_or_key_are_refused() {
    let bytes = encoded(&heartbeat());
    let key = ClusterKey::new([9; ClusterKey::BYTES]);
    assert_eq!(Codec::new(1, &key).decode(&bytes), Err(CodecError::Mac));
    let other = ClusterKey::new([8; ClusterKey::BYTES]);
    let other = Codec::new(0x0123_4567_89AB_CDEF, &other);
    assert_eq!(other.decode(&bytes), Err(CodecError::Mac));
}

#[test]
fn entries_that_do_not_follow_each_other_are_malformed() {
    let (first, _) = frame(6, 3, FrameKind::Noop, 0);
    let (behind_a_gap, _) = frame(8, 3, FrameKind::Noop, 0);
    let (of_a_later_term, _) = frame(7, 6, FrameKind::Noop, 0);
    for second in [behind_a_gap, of_a_later_term, first] {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgAppend);
        (message.from, message.to, message.term) = (FROM.raft(), TO.raft(), 5);
        (message.index, message.log_term) = (6, 3);
        message.set_entries(vec![entry_of(&first), entry_of(&second)].into());
        let packet = Packet { from: FROM, to: Some(TO), body: Body::Raft(message) };
        assert_eq!(codec().decode(&encoded(&packet)), Err(CodecError::Malformed));
    }
}

#[test]
fn a_heartbeat_of_version_1_is_refused_but_names_its_sender() {
    let message = [
        "524c434d01030000efcdab896745230101000000020000000300000004000000",
        "0500000000000000000000000000000000000000000000002a00000000000000",
        "0000000000000000000000000000000000000000000000000000000000000000",
        "eaa5f7f615d2180609df759265243cfcc5c1e0f529c199ad73808f36e6e5a814",
    ]
    .concat();
    let byte = |at: usize| u8::from_str_radix(&message[2 * at..2 * at + 2], 16).unwrap();
    let bytes: Vec<_> = (0..ENVELOPE_BYTES).map(byte).collect();
    assert_eq!(codec().decode(&bytes), Err(CodecError::Mac));
    assert_eq!(codec().sender_of_version_1(&bytes), Some(FROM.host));
    assert!(Codec::seems_of_a_member(&bytes), "an empty host must not found a second cluster");

    let other_cluster = Codec::new(1, &ClusterKey::new([9; ClusterKey::BYTES]));
    assert_eq!(other_cluster.sender_of_version_1(&bytes), None);
    assert_eq!(codec().sender_of_version_1(&encoded(&heartbeat())), None);
}

#[test]
fn the_encoding_of_a_request_for_frames_is_fixed() {
    let fetch = Body::Fetch(Fetch { index: 9, wanted: 0x8000_0000_0000_0001 });
    let bytes = encoded(&Packet { from: FROM, to: Some(TO), body: fetch });
    assert_eq!(bytes[5], 33);
    assert_eq!(hex(&bytes[48..56]), "0900000000000000");
    assert_eq!(hex(&bytes[80..88]), "0100000000000080");
}

fn carried(lines: usize, receivers: &[Receiver]) -> Vec<u8> {
    let (header, payload) = frame(6, 3, FrameKind::Normal, lines);
    let payload = Line::bytes(&payload);
    let (carried, mut bytes) =
        (Carried { header, payload, log_term: 2, commit: 5, receivers }, vec![]);
    codec().encode_carried(FROM, &carried, SERIAL, &mut bytes);
    assert_eq!(codec().receive(&bytes).unwrap().contents, Contents::Carried(carried));
    bytes
}

fn notice() -> Vec<u8> {
    let mut bytes = Vec::new();
    codec().encode_notice(super::heartbeat(FROM, TO, 5, 42), SERIAL, &mut bytes);
    bytes
}

fn any_of_version_2() -> impl Strategy<Value = Vec<u8>> {
    let raft = any_raft().prop_map(|packet| {
        let mut bytes = Vec::new();
        codec().encode(&packet, SERIAL, &mut bytes);
        assert_eq!(codec().decode(&bytes), Ok(packet));
        bytes
    });
    let receivers = prop::collection::vec(any::<Receiver>(), 0..4);
    let carried = (0..3_usize, receivers).prop_map(|(lines, receivers)| carried(lines, &receivers));
    prop_oneof![raft, carried, Just(notice())]
}

proptest! {
    #[test]
    fn any_changed_bit_breaks_the_mac_of_version_2(
        mut bytes in any_of_version_2(),
        at in any::<usize>(),
    ) {
        let key = ClusterKey::new([9; ClusterKey::BYTES]);
        prop_assert_eq!(Codec::new(1, &key).decode(&bytes), Err(CodecError::Mac));
        let bit = at % (bytes.len() * 8);
        bytes[bit / 8] ^= 1 << (bit % 8);
        prop_assert_eq!(codec().decode(&bytes), Err(CodecError::Mac));
    }

    #[test]
    fn authentic_bytes_of_version_2_are_refused_or_decoded_unambiguously(
        mut bytes in any_of_version_2(),
        changes in prop::collection::vec((5..200_usize, 0..13_u8), 0..3),
        cut in prop::option::of(0..200_usize),
    ) {
        bytes.truncate(bytes.len() - mac::MAC_BYTES);
        bytes.truncate(size_of::<Envelope>().saturating_add(cut.unwrap_or(usize::MAX)));
        for (at, value) in changes {
            if let Some(byte) = bytes.get_mut(at) {
                *byte = value;
            }
        }
        let (codec, mut again) = (codec(), Vec::new());
        codec.sign(&mut bytes);
        let Ok(Incoming { from, to, serial, contents }) = codec.receive(&bytes) else {
            return Ok(());
        };
        match contents {
            Contents::Body(body) => codec.encode(&Packet { from, to, body }, serial, &mut again),
            Contents::Carried(carried) => codec.encode_carried(from, &carried, serial, &mut again),
            Contents::Notice(notice) => codec.encode_notice(notice, serial, &mut again),
            Contents::Report(_) | Contents::ShortReport => {
                unreachable!("no change writes its kind")
            }
        }
        prop_assert_eq!(again, bytes);
    }
}

#[test]
fn a_carried_frame_is_an_append_only_for_its_receivers() {
    let bytes = carried(1, &[TO.raft().to_le_bytes()]);
    let Contents::Carried(read) = codec().receive(&bytes).unwrap().contents else { panic!() };
    let append = read.append(FROM, TO).unwrap();
    assert_eq!((append.term, append.index, append.log_term, append.commit), (3, 6, 2, 5));
    assert_eq!(read.append(FROM, TO.next()), None);
}

/// The MAC was computed with Python's `hmac` and `blake3`, from the description of the format.
#[test]
fn the_encoding_of_a_commit_notice_is_fixed() {
    let expected = [
        "524c434d020c00004d0000000000000001000000020000000300000004000000",
        "0500000000000000000000000000000000000000000000002a00000000000000",
        "0000000000000000000000000000000000000000000000000000000000000000",
        "ec8a9d0e735c1fac06702cd8685a2d503187ab8dff074f2cf32fed29b2f5cdbc",
    ];
    assert_eq!(hex(&notice()), expected.concat());
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
}

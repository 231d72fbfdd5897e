//! Finds the messages in a broker's byte stream, and splits them into fields.

use ironfix_core::FieldRef;
use ironfix_core::message::{MsgType, RawMessage};
use ironfix_tagvalue::Decoder;

use super::{RejectReason, SOH, TRAILER_BYTES, find, trailer};
use crate::fields::number_of;
use crate::tag;

/// Limit on the `BodyLength` of an inbound message.
const BODY_BYTES_MAX: usize = 128 * 1_024;
/// Limit on the fields of an inbound message.
const FIELDS_MAX: usize = 4_096;
/// How much is kept of a message above [`BODY_BYTES_MAX`]: enough for its header.
const HEAD_BYTES: usize = 1_024;
/// Limit on the size of `BeginString` and `BodyLength` together.
const PREFIX_BYTES_MAX: usize = 40;
const BEGIN: &[u8] = b"8=FIX";

/// The item at the beginning of a byte stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Framed {
    /// A message of this size with correct length and checksum, or the head of a message that is
    /// too long. The rest of such a message then counts as garbled.
    Message(usize),
    /// This many bytes that are no message.
    Garbled(usize),
    /// More bytes are needed.
    Incomplete,
}

/// Examines the beginning of a byte stream. The cost of a whole stream is linear in its length.
pub(crate) fn next_frame(bytes: &[u8]) -> Framed {
    let may_begin = |rest: &[u8]| rest.starts_with(BEGIN) || BEGIN.starts_with(rest);
    let garbled = || {
        let next = (1..bytes.len()).find(|start| may_begin(&bytes[*start..]));
        Framed::Garbled(next.unwrap_or(bytes.len()))
    };
    if !may_begin(bytes) {
        return garbled();
    }
    let mut fields = bytes[..bytes.len().min(PREFIX_BYTES_MAX)].split(|byte| *byte == SOH);
    let (Some(begin), Some(length), Some(_)) = (fields.next(), fields.next(), fields.next()) else {
        return if bytes.len() < PREFIX_BYTES_MAX { Framed::Incomplete } else { garbled() };
    };
    let start = begin.len() + length.len() + 2;
    let length = length.strip_prefix(b"9=").and_then(number_of);
    let Some(length) = length.and_then(|length| usize::try_from(length).ok()) else {
        return garbled();
    };
    if length > BODY_BYTES_MAX {
        let head = &bytes[..bytes.len().min(HEAD_BYTES)];
        return match head.iter().rposition(|byte| *byte == SOH) {
            _ if find(head, b"\x0110=").is_some() => garbled(),
            Some(last) if head.len() == HEAD_BYTES => Framed::Message(last + 1),
            _ => Framed::Incomplete,
        };
    }
    let end = start + length;
    match bytes.get(end..end + TRAILER_BYTES) {
        None => Framed::Incomplete,
        Some(given) if !given.starts_with(b"10=") || bytes[end - 1] != SOH => garbled(),
        Some(given) if given == trailer(&bytes[..end]) => Framed::Message(end + TRAILER_BYTES),
        Some(_) => Framed::Garbled(end),
    }
}

/// An inbound message.
#[derive(Debug)]
pub(crate) struct Inbound<'a> {
    pub(crate) message: RawMessage<'a>,
    /// Why it must be rejected, whatever its type. `message` may then lack fields.
    pub(crate) defect: Option<RejectReason>,
}

impl<'a> Inbound<'a> {
    /// Parses a [`Framed::Message`]. `None` if it is garbled.
    pub(crate) fn parse(frame: &'a [u8]) -> Option<Self> {
        let Ok(message) = Decoder::new(frame).with_checksum_validation(false).decode() else {
            return Self::parse_defective(frame);
        };
        let defect = (message.field_count() > FIELDS_MAX).then(|| {
            RejectReason::new(RejectReason::OTHER, "the message has more than 4096 fields")
        });
        Some(Self { message, defect })
    }

    /// Reads what it can of a message that the decoder refuses, so that it can be rejected and its
    /// number used up. Otherwise it would be requested again at every logon.
    fn parse_defective(frame: &'a [u8]) -> Option<Self> {
        let mut defect = RejectReason::new(
            RejectReason::INCORRECT_FORMAT,
            "a data field does not have its stated length",
        );
        let mut fields = Vec::new();
        for field in frame.strip_suffix(&[SOH])?.split(|byte| *byte == SOH) {
            let equals = field.iter().position(|byte| *byte == b'=')?;
            let tag: i64 = str::from_utf8(&field[..equals]).ok()?.parse().ok()?;
            if let Ok(tag) = u32::try_from(tag) {
                fields.push(FieldRef::new(tag, &field[equals + 1..]));
            } else {
                defect = RejectReason {
                    ref_tag: Some(tag),
                    ..RejectReason::new(RejectReason::INVALID_TAG, "invalid tag")
                };
            }
        }
        let [begin, length, kind] =
            fields.first_chunk::<3>().filter(|[.., kind]| kind.tag == tag::MSG_TYPE)?;
        let kind = kind.as_str().ok().and_then(|kind| MsgType::new(kind).ok());
        if number_of(length.as_bytes())? > BODY_BYTES_MAX as u64 {
            defect = RejectReason::new(RejectReason::OTHER, "the message is longer than 128 KiB")
                .with_ref_tag(tag::BODY_LENGTH);
        } else if kind.is_none() {
            defect = RejectReason::new(RejectReason::INVALID_MSG_TYPE, "invalid MsgType(35)");
        }
        let kind = kind.or_else(|| MsgType::new("?").ok())?;
        let begin = "8=".len().."8=".len() + begin.len();
        let message = RawMessage::new(frame, begin, 0..0, kind, fields.into()).ok()?;
        Some(Self { message, defect: Some(defect) })
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::wire::push_frame;

    fn frame(fields: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        push_frame(&mut bytes, "FIX.4.4", &[fields.replace('|', "\u{1}").as_bytes()]);
        bytes
    }

    /// The `MsgSeqNum` and defect of each message in a stream that arrives in pieces of this size.
    fn read(stream: &[u8], piece: usize) -> Vec<(String, Option<u32>)> {
        let (mut found, mut buffer) = (Vec::new(), Vec::new());
        for piece in stream.chunks(piece) {
            buffer.extend_from_slice(piece);
            loop {
                let size = match next_frame(&buffer) {
                    Framed::Incomplete => break,
                    Framed::Garbled(size) => size,
                    Framed::Message(size) => {
                        found.extend(Inbound::parse(&buffer[..size]).map(|inbound| {
                            let number = inbound.message.get_field_str(34).unwrap_or_default();
                            (number.to_owned(), inbound.defect.map(|defect| defect.code))
                        }));
                        size
                    }
                };
                assert!(size > 0);
                buffer.drain(..size);
            }
            assert!(buffer.len() < PREFIX_BYTES_MAX + BODY_BYTES_MAX + TRAILER_BYTES);
        }
        found
    }

    #[test]
    fn garbled_messages_are_skipped_and_defective_ones_keep_their_number() {
        let mut wrong_sum = frame("35=0|34=2|");
        wrong_sum[20] ^= 1;
        let stream = [
            frame("35=0|34=1|95=8|96=|10=000||"),
            wrong_sum,
            b"8=FIX.4.4\x019=30\x0135=0\x0134=3\x0110=000\x01".to_vec(),
            b"8=FIX.4.4\x019=999999999\x0135=0\x0134=4\x0110=000\x01".to_vec(),
            frame("34=5|35=0|"),
            frame("35=0|34=6|4x9=A|"),
            frame("35=0|34=7|-1=A|"),
            frame(&format!("35=D|34=8|55={}|", "8=FIX".repeat(BODY_BYTES_MAX))),
            frame(&format!("35=D|34=9|{}", "55=A|".repeat(FIELDS_MAX))),
            frame("35=|34=10|"),
            frame("35=0|34=11|"),
        ];
        let expected = [(1, None), (7, Some(0)), (8, Some(99)), (9, Some(99)), (10, Some(11))];
        let expected = expected.into_iter().chain([(11, None)]);
        let expected: Vec<_> = expected.map(|(number, code)| (number.to_string(), code)).collect();
        for piece in [7, 4_096] {
            assert_eq!(read(&stream.concat(), piece), expected);
        }
    }

    proptest! {
        #[test]
        fn messages_are_found_between_any_garbage(
            garbage in vec("(8=FIX.4.4\x01|9=[0-9]{1,2}\x01|10=|35=|[ -~\x01]){0,12}", 1..8),
            piece in 1..200_usize,
        ) {
            let mut stream = Vec::new();
            for (number, garbage) in garbage.iter().enumerate() {
                stream.extend(garbage.bytes());
                // So long that no length in the garbage reaches its trailer.
                stream.extend(frame(&format!("35=0|34={number}|112={}|", "x".repeat(200))));
            }
            let expected: Vec<_> = (0..garbage.len()).map(|at| (at.to_string(), None)).collect();
            prop_assert_eq!(read(&stream, piece), expected);
        }

        #[test]
        fn any_fields_are_parsed_or_garbled(
            fields in "(35=|9[56]=|-?[0-9]{1,12}=|[ -~]|\\|){0,30}",
        ) {
            prop_assert!(read(&frame(&[&fields, "|"].concat()), 1_000).len() <= 1);
        }
    }
}

//! Converts events to the packets that sessions get.

use rialto_event_store::LogRecord;
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{LINE_BYTES, Line, Nanos, PortName, RECORD_LINES_MAX};
use rialto_protocol::wire::{ouch, ouch42, soup, ufo};

use crate::sessions::tokens::Tokens;

/// The buffer for the packet that is being built.
#[derive(Debug)]
pub(crate) struct Encoder {
    packet: [u8; PACKET_BYTES_MAX],
}

const PACKET_BYTES_MAX: usize = soup::HEADER_BYTES + MESSAGE_BYTES_MAX;
const MESSAGE_BYTES_MAX: usize =
    if ouch::OUT_MAX > RECORD_BYTES_MAX { ouch::OUT_MAX } else { RECORD_BYTES_MAX };
const RECORD_BYTES_MAX: usize = RECORD_LINES_MAX * LINE_BYTES;
const _: () = assert!(ouch42::OUT_MAX <= MESSAGE_BYTES_MAX);
const _: () = assert!(MESSAGE_BYTES_MAX <= ufo::MESSAGE_BYTES_MAX);
const FITS: &str = "a packet holds the longest message";

/// One message of a session's stream, as a packet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sequenced<'a> {
    packet: &'a [u8],
}

/// The sequence and the time of an event in the log, which its message repeats.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogStamp {
    pub(crate) sequence: u64,
    pub(crate) time: Nanos,
}

impl LogStamp {
    #[inline]
    pub(crate) fn of(record: &LogRecord<'_>) -> Self {
        Self { sequence: record.sequence, time: record.header.time }
    }
}

/// The form in which a session gets an event.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Form<'a> {
    /// The record itself, for operators.
    Record,
    /// An OUCH 5.0 message, for participants.
    Message,
    /// An OUCH 4.2 message, for participants whose orders have these tokens.
    Message42(&'a Tokens),
    /// The OUCH 5.0 message that this port got, for drop copies of its firm.
    CopyOf(PortName),
}

impl Encoder {
    pub(crate) fn new() -> Self {
        Self { packet: [0; PACKET_BYTES_MAX] }
    }

    /// Builds the packet for an event, whose record is `lines`. Timestamps count from `midnight`.
    ///
    /// An event without an OUCH form becomes an empty message. Sequence numbers are implicit on the
    /// wire, so leaving a message out would shift all later numbers.
    #[inline]
    pub(crate) fn encode(
        &mut self,
        form: Form<'_>,
        lines: &[Line],
        event: &Event<'_>,
        logged: LogStamp,
        midnight: Nanos,
    ) -> Sequenced<'_> {
        let sequence = logged.sequence;
        let timestamp = logged.time.since(midnight).0;
        let copy_of = if let Form::CopyOf(port) = form { Some(port) } else { None };
        // The message is written in its place, and the header once its size is known.
        let (header, message) = self.packet.split_at_mut(soup::HEADER_BYTES);
        let size = match form {
            Form::Record => {
                let record = Line::bytes(lines);
                message[..record.len()].copy_from_slice(record);
                Some(record.len())
            }
            Form::Message | Form::CopyOf(_) => {
                let stamp = ouch::Stamp { sequence, timestamp, copy_of };
                ouch::emit(event, &stamp, message.first_chunk_mut().expect(FITS))
            }
            Form::Message42(tokens) => {
                let stamp = ouch42::Stamp { sequence, timestamp };
                let token_of = |number| tokens.token_of(number);
                ouch42::emit(event, &stamp, token_of, message.first_chunk_mut().expect(FITS))
            }
        };
        let size = size.unwrap_or(0);
        header.copy_from_slice(&soup::sequenced_header(size).expect(FITS));
        Sequenced { packet: &self.packet[..soup::HEADER_BYTES + size] }
    }
}

impl<'a> Sequenced<'a> {
    /// The SoupBinTCP packet.
    pub(crate) fn in_soup(&self) -> &'a [u8] {
        self.packet
    }

    /// The message alone.
    pub(crate) fn message(&self) -> &'a [u8] {
        &self.packet[soup::HEADER_BYTES..]
    }
}

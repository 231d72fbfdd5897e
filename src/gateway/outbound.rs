//! Converts events to the packets that sessions get.

use rialto_event_store::LogRecord;
use rialto_protocol::types::event::LogEvent;
use rialto_protocol::types::{LINE_BYTES, Line, Nanos, PortName, RECORD_LINES_MAX};
use rialto_protocol::wire::{ouch, ouch42, soup, ufo};

use super::tokens::Tokens;

/// Buffers for the packet that is being built.
#[derive(Debug)]
pub(super) struct Encoder {
    message: [u8; ouch::OUT_MAX],
    message42: [u8; ouch42::OUT_MAX],
    packet: [u8; PACKET_BYTES_MAX],
}

const PACKET_BYTES_MAX: usize = soup::HEADER_BYTES + MESSAGE_BYTES_MAX;
const MESSAGE_BYTES_MAX: usize =
    if ouch::OUT_MAX > RECORD_BYTES_MAX { ouch::OUT_MAX } else { RECORD_BYTES_MAX };
const RECORD_BYTES_MAX: usize = RECORD_LINES_MAX * LINE_BYTES;
const _: () = assert!(MESSAGE_BYTES_MAX <= ufo::MESSAGE_BYTES_MAX);

/// One message of a session's stream, as a packet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sequenced<'a> {
    packet: &'a [u8],
}

/// The sequence and the time of an event in the log, which its message repeats.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogStamp {
    pub(super) sequence: u64,
    pub(super) time: Nanos,
}

impl LogStamp {
    #[inline]
    pub(super) fn of(record: &LogRecord<'_>) -> Self {
        Self { sequence: record.sequence, time: record.header.time }
    }
}

/// The form in which a session gets an event.
#[derive(Clone, Copy, Debug)]
pub(super) enum Form<'a> {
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
    pub(super) fn new() -> Self {
        Self {
            message: [0; ouch::OUT_MAX],
            message42: [0; ouch42::OUT_MAX],
            packet: [0; PACKET_BYTES_MAX],
        }
    }

    /// Builds the packet for an event, whose record is `lines`. Timestamps count from `midnight`.
    ///
    /// An event without an OUCH form becomes an empty message. Sequence numbers are implicit on the
    /// wire, so leaving a message out would shift all later numbers.
    #[inline]
    pub(super) fn encode(
        &mut self,
        form: Form<'_>,
        lines: &[Line],
        event: &LogEvent<'_>,
        logged: LogStamp,
        midnight: Nanos,
    ) -> Sequenced<'_> {
        let sequence = logged.sequence;
        let timestamp = logged.time.since(midnight).0;
        let copy_of = if let Form::CopyOf(port) = form { Some(port) } else { None };
        let message = match form {
            Form::Record => Line::bytes(lines),
            Form::Message | Form::CopyOf(_) => {
                let stamp = ouch::Stamp { sequence, timestamp, copy_of };
                let size = ouch::emit_logged(event, &stamp, &mut self.message);
                &self.message[..size.unwrap_or(0)]
            }
            Form::Message42(tokens) => {
                let stamp = ouch42::Stamp { sequence, timestamp };
                let token_of = |number| tokens.token_of(number);
                let size = ouch42::emit_logged(event, &stamp, token_of, &mut self.message42);
                &self.message42[..size.unwrap_or(0)]
            }
        };
        let size = soup::Packet::SequencedData(message).emit(&mut self.packet);
        Sequenced { packet: &self.packet[..size.expect("the buffer holds the longest message")] }
    }
}

impl<'a> Sequenced<'a> {
    /// The SoupBinTCP packet.
    pub(super) fn in_soup(&self) -> &'a [u8] {
        self.packet
    }

    /// The message alone.
    pub(super) fn message(&self) -> &'a [u8] {
        &self.packet[soup::HEADER_BYTES..]
    }
}

//! Numbers and frames a connection's outbound messages, and holds them until they are journaled.

use std::ops::Range;
use std::time::Instant;

use ironfix_core::message::{MsgType, RawMessage};
use ironfix_core::types::Timestamp;
use rialto_protocol::types::Nanos;

use super::dialect::translate;
use super::{Now, SessionIdentity, Store};
use crate::settings::Version;
use crate::tag;
use crate::wire::{OutboundMessage, SOH, TRAILER_BYTES, find, push_field, push_frame};

/// The pairs of header fields by which a Logon may name a desk or a location of either party.
const SUB_PARTY_TAGS: [(u32, u32); 2] =
    [(tag::SENDER_SUB_ID, tag::TARGET_SUB_ID), (tag::SENDER_LOCATION_ID, tag::TARGET_LOCATION_ID)];

/// A message that has its number, and is not journaled yet.
#[derive(Debug)]
pub(crate) struct Numbered {
    /// The `MsgSeqNum`.
    pub(crate) number: u64,
    pub(crate) msg_type: MsgType,
    /// The message's range among the output's bytes.
    pub(crate) range: Range<usize>,
    /// The event that it reports, or 0.
    pub(crate) event: u64,
}

#[derive(Debug)]
pub(super) struct Output {
    version: Version,
    milliseconds: bool,
    /// The encoded fields that name sender and target.
    parties: Vec<u8>,
    /// The next `MsgSeqNum`.
    pub(super) next: u64,
    pub(super) last_sent: Instant,
    pub(super) bytes: Vec<u8>,
    unjournaled: Vec<Numbered>,
    /// The time of the last message.
    time: Nanos,
    /// That time as a `SendingTime`. A batch formats it once.
    sending_time: String,
    /// A reusable buffer.
    header: Vec<u8>,
}

/// Whether a `ResendRequest` gets a message of this type again. Others are replaced by a gap fill:
/// old heartbeats and old market data would mislead.
pub(crate) fn is_resent(msg_type: &str) -> bool {
    // Of the session messages only a `Reject` is resent.
    let is_session_message = matches!(msg_type, "0" | "1" | "2" | "4" | "5" | "A");
    let is_market_data = matches!(msg_type, "W" | "X" | "Y" | "y" | "f" | "h");
    !is_session_message && !is_market_data
}

/// Appends the fields of `message` with the first tag of each pair under the second, and the
/// reverse: an answer goes back the way that the message came.
pub(super) fn push_reversed(bytes: &mut Vec<u8>, message: &RawMessage<'_>, pairs: &[(u32, u32)]) {
    const VALUE_BYTES_MAX: usize = 64;
    let is_plain = |value: &&[u8]| {
        value.len() <= VALUE_BYTES_MAX && value.iter().all(|byte| (b' '..=b'~').contains(byte))
    };
    for (from, to) in pairs.iter().flat_map(|&(one, other)| [(one, other), (other, one)]) {
        if let Some(value) = message.get_field(from).map(|field| field.value).filter(is_plain) {
            push_field(bytes, to, value);
        }
    }
}

impl Output {
    pub(super) fn new(
        identity: &SessionIdentity,
        logon: &RawMessage<'_>,
        next: u64,
        now: Now,
    ) -> Self {
        let mut parties = Vec::new();
        push_field(&mut parties, tag::SENDER_COMP_ID, identity.exchange.as_bytes());
        push_field(&mut parties, tag::TARGET_COMP_ID, identity.broker.as_bytes());
        push_reversed(&mut parties, logon, &SUB_PARTY_TAGS);
        Self {
            version: identity.version,
            milliseconds: identity.milliseconds,
            parties,
            next,
            last_sent: now.instant,
            bytes: Vec::new(),
            unjournaled: Vec::new(),
            time: Nanos::MAX,
            sending_time: String::new(),
            header: Vec::new(),
        }
    }

    /// Sends a message under the next number. `routing` are further encoded header fields.
    pub(super) fn push(&mut self, message: &OutboundMessage, routing: &[u8], event: u64, now: Now) {
        let message = translate(message, self.version, self.milliseconds);
        let start = self.bytes.len();
        let number = self.next;
        let msg_type = message.msg_type();
        self.begin_header(msg_type, number, now);
        push_field(&mut self.header, tag::SENDING_TIME, self.sending_time.as_bytes());
        let parts = [&self.header, routing, message.body()];
        push_frame(&mut self.bytes, self.version.begin_string(), &parts);
        self.next += 1;
        let range = start..self.bytes.len();
        self.unjournaled.push(Numbered { number, msg_type: msg_type.clone(), range, event });
    }

    /// Sends a gap fill for these numbers, if there are any.
    pub(super) fn push_gap_fill(&mut self, numbers: Range<u64>, now: Now) {
        if numbers.is_empty() {
            return;
        }
        let mut fill = OutboundMessage::new(MsgType::SequenceReset);
        self.begin_header(fill.msg_type(), numbers.start, now);
        fill.push_bool(tag::POSS_DUP_FLAG, true)
            .push_str(tag::SENDING_TIME, &self.sending_time)
            .push_str(tag::ORIG_SENDING_TIME, &self.sending_time);
        fill.push_bool(tag::GAP_FILL_FLAG, true).push_uint(tag::NEW_SEQ_NO, numbers.end);
        push_frame(&mut self.bytes, self.version.begin_string(), &[&self.header, fill.body()]);
    }

    /// Sends a journaled message again, as a possible duplicate.
    pub(super) fn push_again(&mut self, frame: &[u8], now: Now) -> Option<()> {
        let start = find(frame, b"\x0135=")? + 1;
        let time = find(frame, b"\x0152=")? + 1;
        self.note_sending(now);
        // The old `SendingTime` becomes the value of `OrigSendingTime`.
        let marks = format!("43=Y{0}52={1}{0}122=", char::from(SOH), self.sending_time);
        let rest = frame.get(time + "52=".len()..frame.len() - TRAILER_BYTES)?;
        let parts = [frame.get(start..time)?, marks.as_bytes(), rest];
        push_frame(&mut self.bytes, self.version.begin_string(), &parts);
        Some(())
    }

    /// Journals the new messages. If that fails, the output is discarded: a message that is not in
    /// the journal must never reach the broker.
    pub(super) fn journal(&mut self, store: &impl Store) -> std::io::Result<()> {
        if self.unjournaled.is_empty() {
            return Ok(());
        }
        let result = store.append(&self.bytes, &self.unjournaled);
        self.unjournaled.clear();
        result.inspect_err(|_| self.bytes.clear())
    }

    fn begin_header(&mut self, msg_type: &MsgType, number: u64, now: Now) {
        self.note_sending(now);
        self.header.clear();
        push_field(&mut self.header, tag::MSG_TYPE, msg_type.as_str().as_bytes());
        if self.version == Version::Fix50Sp2 && !msg_type.is_admin() {
            push_field(&mut self.header, tag::APPL_VER_ID, b"9");
        }
        self.header.extend_from_slice(&self.parties);
        push_field(&mut self.header, tag::MSG_SEQ_NUM, number.to_string().as_bytes());
    }

    fn note_sending(&mut self, now: Now) {
        self.last_sent = now.instant;
        if self.time != now.time {
            let time = Timestamp::from_nanos(now.time.0).map(Timestamp::format_millis);
            self.time = now.time;
            time.unwrap_or_default().as_str().clone_into(&mut self.sending_time);
        }
    }
}

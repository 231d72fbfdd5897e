//! Numbers and frames a connection's outbound messages, and holds them until they are journaled.

use std::ops::Range;
use std::time::Instant;

use ironfix_core::message::{MsgType, RawMessage};
use ironfix_core::types::Timestamp;
use rialto_protocol::types::Nanos;

use super::dialect::translate;
use super::{Identity, Now, Store};
use crate::settings::Version;
use crate::wire::{OutboundMessage, SOH, TRAILER_BYTES, find, push_field, push_frame};

/// A message that has its number, and is not journaled yet.
#[derive(Debug)]
pub(crate) struct Numbered {
    pub(crate) number: u64,
    pub(crate) kind: MsgType,
    /// The message's place among the output's bytes.
    pub(crate) place: Range<usize>,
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
    /// The last `SendingTime`, as a time and encoded. A batch formats it once.
    time: (Nanos, String),
    /// A reusable buffer.
    header: Vec<u8>,
}

/// Whether a `ResendRequest` gets a message of this type again. Others are replaced by a gap fill:
/// old heartbeats and old market data would mislead.
pub(crate) fn is_resent(kind: &str) -> bool {
    !matches!(kind, "0" | "1" | "2" | "4" | "5" | "A" | "W" | "X" | "Y" | "y" | "f" | "h")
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
    pub(super) fn new(identity: &Identity, logon: &RawMessage<'_>, next: u64, now: Now) -> Self {
        let mut parties = Vec::new();
        push_field(&mut parties, 49, identity.exchange.as_bytes());
        push_field(&mut parties, 56, identity.broker.as_bytes());
        push_reversed(&mut parties, logon, &[(50, 57), (142, 143)]);
        Self {
            version: identity.version,
            milliseconds: identity.milliseconds,
            parties,
            next,
            last_sent: now.instant,
            bytes: Vec::new(),
            unjournaled: Vec::new(),
            time: (Nanos::MAX, String::new()),
            header: Vec::new(),
        }
    }

    /// Sends a message under the next number. `routing` are further encoded header fields.
    pub(super) fn push(&mut self, message: &OutboundMessage, routing: &[u8], event: u64, now: Now) {
        let message = translate(message, self.version, self.milliseconds);
        let (start, number, kind) = (self.bytes.len(), self.next, message.kind());
        self.begin(kind, number, now);
        push_field(&mut self.header, 52, self.time.1.as_bytes());
        let parts = [&self.header, routing, message.body()];
        push_frame(&mut self.bytes, self.version.begin_string(), &parts);
        self.next += 1;
        let place = start..self.bytes.len();
        self.unjournaled.push(Numbered { number, kind: kind.clone(), place, event });
    }

    /// Sends a gap fill for these numbers, if there are any.
    pub(super) fn push_gap_fill(&mut self, numbers: Range<u64>, now: Now) {
        if numbers.is_empty() {
            return;
        }
        let mut fill = OutboundMessage::new(MsgType::SequenceReset);
        self.begin(fill.kind(), numbers.start, now);
        fill.push_bool(43, true).push_str(52, &self.time.1).push_str(122, &self.time.1);
        fill.push_bool(123, true).push_uint(36, numbers.end);
        push_frame(&mut self.bytes, self.version.begin_string(), &[&self.header, fill.body()]);
    }

    /// Sends a journaled message again, as a possible duplicate.
    pub(super) fn push_again(&mut self, frame: &[u8], now: Now) -> Option<()> {
        let (start, time) = (find(frame, b"\x0135=")? + 1, find(frame, b"\x0152=")? + 1);
        self.touch(now);
        // The old `SendingTime` becomes the value of `OrigSendingTime`.
        let marks = format!("43=Y{0}52={1}{0}122=", char::from(SOH), self.time.1);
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

    fn begin(&mut self, kind: &MsgType, number: u64, now: Now) {
        self.touch(now);
        self.header.clear();
        push_field(&mut self.header, 35, kind.as_str().as_bytes());
        if self.version == Version::Fix50Sp2 && !kind.is_admin() {
            push_field(&mut self.header, 1128, b"9");
        }
        self.header.extend_from_slice(&self.parties);
        push_field(&mut self.header, 34, number.to_string().as_bytes());
    }

    fn touch(&mut self, now: Now) {
        self.last_sent = now.instant;
        if self.time.0 != now.time {
            let time = Timestamp::from_nanos(now.time.0).map(Timestamp::format_millis);
            self.time = (now.time, time.unwrap_or_default().as_str().to_owned());
        }
    }
}

//! The FIX session protocol of one connection: sequence numbers, gaps, resends, heartbeats, logout.
//!
//! It is a sans-I/O state machine: the caller supplies messages, the time and a [`Store`], and
//! takes the bytes to send. A message is journaled before its bytes are handed out.

mod checks;
mod dialect;
mod logon;
mod output;
mod position;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;
use std::time::{Duration, Instant};

use ironfix_core::message::{MsgType, RawMessage};
use rialto_protocol::types::Nanos;

pub(crate) use self::checks::CLOCK_SKEW_MAX;
use self::checks::number;
pub(crate) use self::logon::Start;
pub(crate) use self::output::{Numbered, is_resent};
use self::output::{Output, push_reversed};
use crate::fields::{flag, text};
use crate::settings::Version;
use crate::tag;
use crate::wire::{Inbound, OutboundMessage, RejectReason};

/// How long a Logout waits for the broker's reply.
const LOGOUT_TIMEOUT: Duration = Duration::from_secs(1);
/// A gap that gets no smaller for this long is requested again.
const RESEND_TIMEOUT: Duration = Duration::from_secs(10);
/// Requests for a gap after which the broker is logged out.
const RESEND_ATTEMPTS_MAX: u32 = 3;
/// Limit on the messages that wait above a gap. Further ones are dropped: the `ResendRequest`
/// covers them.
const HELD_BYTES_MAX: usize = 4 << 20;
/// Limit on the body of an outbound message, well within that of a journal's record.
const BODY_BYTES_MAX: usize = 512 << 10;
/// A resend proceeds in pages of this size, each when the output has less.
const PAGE_BYTES: usize = 64 << 10;
/// With this much output, market data waits.
const OUTPUT_BYTES_HIGH: usize = 256 << 10;
/// With this much output, or this many resends to do, inbound messages wait.
const OUTPUT_BYTES_MAX: usize = 1 << 20;
const RESENDS_MAX: usize = 16;

/// The pairs of header fields by which a third party routes a message, and its `Reject` back.
const ROUTING_TAGS: [(u32, u32); 3] = [
    (tag::ON_BEHALF_OF_COMP_ID, tag::DELIVER_TO_COMP_ID),
    (tag::ON_BEHALF_OF_SUB_ID, tag::DELIVER_TO_SUB_ID),
    (tag::ON_BEHALF_OF_LOCATION_ID, tag::DELIVER_TO_LOCATION_ID),
];

/// A moment by both clocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Now {
    pub(crate) instant: Instant,
    pub(crate) time: Nanos,
}

impl Now {
    fn since(self, earlier: Instant) -> Duration {
        self.instant.saturating_duration_since(earlier)
    }
}

/// The two parties of a session, and its version of FIX.
#[derive(Clone, Debug)]
pub(crate) struct SessionIdentity {
    pub(crate) version: Version,
    /// Whether times have milliseconds instead of microseconds.
    pub(crate) milliseconds: bool,
    /// The `CompID` of the exchange.
    pub(crate) exchange: String,
    /// The `CompID` of the broker.
    pub(crate) broker: String,
}

/// An outbound message from the journal.
#[derive(Debug)]
pub(crate) struct StoredMessage {
    /// The `MsgSeqNum`.
    pub(crate) number: u64,
    pub(crate) frame: Vec<u8>,
}

/// What is left to do for an inbound message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Received {
    /// Nothing: the session layer has answered, held or ignored it.
    Handled,
    /// It is an application message with the expected number and a valid header.
    ForApplication,
}

/// A session's journal. An operation that fails changes nothing.
pub(crate) trait Store {
    /// Stores outbound messages, whose ranges are in `bytes`.
    fn append(&self, bytes: &[u8], messages: &[Numbered]) -> io::Result<()>;

    /// The first stored messages with these numbers that are [resent](is_resent). It stops after
    /// the message that reaches `bytes_max`.
    fn read(&self, numbers: Range<u64>, bytes_max: usize) -> io::Result<Vec<StoredMessage>>;

    /// Removes all messages, and begins both sequences at 1.
    fn reset(&self) -> io::Result<()>;

    /// Whether another host can continue the session. Only then are the other methods used.
    fn is_marked(&self) -> bool {
        false
    }

    /// Whether the session is being taken over, and it is unknown which messages the broker has.
    fn awaits_position(&self) -> bool {
        false
    }

    /// The broker lacks this message first. Returns the next inbound `MsgSeqNum`.
    fn set_position(&self, _expected: u64) -> io::Result<u64> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns whether the broker should acknowledge the messages stored so far.
    fn begin_probe(&self) -> bool {
        false
    }

    /// The broker has all messages that were stored at the last [`Store::begin_probe`].
    fn acknowledge(&self) {}
}

#[derive(Debug)]
pub(crate) struct Protocol {
    identity: SessionIdentity,
    phase: Phase,
    heartbeat: Duration,
    /// The next inbound `MsgSeqNum`.
    next_in: u64,
    last_received: Instant,
    /// When the unanswered `TestRequest` was sent.
    test_request: Option<Instant>,
    gap: Option<Gap>,
    /// The numbers that are still to be resent.
    resends: VecDeque<Range<u64>>,
    /// Since when a takeover waits for the broker's `ResendRequest`.
    awaiting_position: Option<Instant>,
    /// The `TestReqID` of the unanswered probe.
    probe: Option<u64>,
    /// When a probe was last considered.
    probed: Instant,
    output: Output,
}

#[derive(Debug)]
enum Phase {
    Active,
    /// The gateway has sent a last probe, whose answer a Logout with this text will follow.
    Leaving {
        since: Instant,
        why: String,
    },
    /// The gateway has sent a Logout with this text, and waits for the reply.
    LoggingOut {
        since: Instant,
        why: String,
    },
    /// Ended for this reason. The output may still have bytes.
    Closed(String),
}

/// Inbound messages that are missing and requested.
#[derive(Debug)]
struct Gap {
    /// The highest `MsgSeqNum` seen.
    highest: u64,
    /// The messages above the gap; `None` for one that was handled on arrival.
    held: BTreeMap<u64, Option<Vec<u8>>>,
    held_bytes: usize,
    /// When the gap was last requested, or got smaller.
    since: Instant,
    attempts: u32,
}

impl Gap {
    const fn new(now: Now) -> Self {
        Self { highest: 0, held: BTreeMap::new(), held_bytes: 0, since: now.instant, attempts: 1 }
    }

    /// The memory of a held message, with its entry in the map.
    fn bytes_of(frame: Option<&[u8]>) -> usize {
        64 + frame.map_or(0, <[u8]>::len)
    }
}

impl Protocol {
    /// Handles a message from the connection. The caller then takes the messages of
    /// [`Protocol::next_held`].
    pub(crate) fn receive(
        &mut self,
        inbound: &Inbound<'_>,
        store: &impl Store,
        now: Now,
    ) -> Received {
        let message = &inbound.message;
        self.note_life(now);
        self.check_probe(message, store, now);
        if !self.is_active() {
            self.receive_while_ending(message);
            return Received::Handled;
        }
        let Some(given) = self.check_header(message, now) else { return Received::Handled };
        // The first arms come before the check of the number, which does not count for them.
        match message.msg_type() {
            MsgType::Logout => self.on_logout(given, now),
            MsgType::Logon
                if flag(message, tag::RESET_SEQ_NUM_FLAG) && !flag(message, tag::POSS_DUP_FLAG) =>
            {
                let checked = self.identity.check_logon(inbound, now);
                if let Err(why) = checked.and_then(|()| self.answer_logon(message, store, now)) {
                    self.log_out(&why, now);
                }
            }
            _ if self.awaiting_position.is_some() && given >= self.next_in => {
                self.receive_without_position(inbound, given, store, now);
            }
            MsgType::SequenceReset if !flag(message, tag::GAP_FILL_FLAG) => {
                let checked = checks::form(inbound, self.identity.version);
                if let Err(reason) = checked.and_then(|()| self.on_sequence_reset(message, now)) {
                    self.reject(message, &reason, now);
                }
            }
            _ if given == self.next_in => return self.receive_next(inbound, store, now),
            _ if given < self.next_in => self.receive_too_low(message, given, now),
            _ => self.receive_too_high(inbound, given, store, now),
        }
        Received::Handled
    }

    /// The broker counts as alive, so no `TestRequest` is outstanding.
    const fn note_life(&mut self, now: Now) {
        self.last_received = now.instant;
        self.test_request = None;
    }

    /// Uses up an inbound `MsgSeqNum` if it is the expected one.
    const fn consume_if_next(&mut self, given: u64) {
        if given == self.next_in {
            self.next_in += 1;
        }
    }

    /// After the gateway's Logout, requests stay unprocessed, so the next logon asks for them.
    fn receive_while_ending(&mut self, message: &RawMessage<'_>) {
        let msg_type = message.msg_type();
        if matches!(msg_type, MsgType::Heartbeat | MsgType::Logout)
            && let Some(given) = number(message, tag::MSG_SEQ_NUM)
        {
            self.consume_if_next(given);
        }
        if *msg_type == MsgType::Logout {
            self.close("");
        }
    }

    /// Returns the `MsgSeqNum`, or logs the broker out for a fault that ends the session.
    fn check_header(&mut self, message: &RawMessage<'_>, now: Now) -> Option<u64> {
        let begin_string = self.identity.version.begin_string();
        if text(message, tag::BEGIN_STRING) != Some(begin_string) {
            self.log_out(&format!("BeginString(8) must be {begin_string}"), now);
            return None;
        }
        let Some(given) = number(message, tag::MSG_SEQ_NUM) else {
            self.log_out("MsgSeqNum(34) is missing or not a number", now);
            return None;
        };
        if let Err(reason) = checks::origin(message, &self.identity, now) {
            self.consume_if_next(given);
            self.reject(message, &reason, now);
            self.log_out(&reason.text, now);
            return None;
        }
        Some(given)
    }

    fn on_logout(&mut self, given: u64, now: Now) {
        self.consume_if_next(given);
        // A broker that may have a gap gets no Logout: see `position`.
        if self.awaiting_position.is_none() {
            self.send(&OutboundMessage::new(MsgType::Logout), now);
        }
        self.close("the broker logged out");
    }

    /// A number that was used is ignored in a possible duplicate, and otherwise ends the session.
    fn receive_too_low(&mut self, message: &RawMessage<'_>, given: u64, now: Now) {
        if !flag(message, tag::POSS_DUP_FLAG) {
            self.log_out(&self.too_low(given), now);
        } else if let Err(reason) = checks::duplicate(message) {
            self.reject(message, &reason, now);
        }
    }

    /// A message above a gap waits. A `ResendRequest` does not: if both sides have a gap, neither
    /// may wait for the other.
    fn receive_too_high(
        &mut self,
        inbound: &Inbound<'_>,
        given: u64,
        store: &impl Store,
        now: Now,
    ) {
        let message = &inbound.message;
        let is_handled = *message.msg_type() == MsgType::ResendRequest
            && checks::form(inbound, self.identity.version).is_ok()
            && self.on_resend_request(message, store, now).is_ok();
        self.hold(given, (!is_handled).then(|| message.buffer()), now);
    }

    /// Handles the message with the expected number.
    pub(crate) fn receive_next(
        &mut self,
        inbound: &Inbound<'_>,
        store: &impl Store,
        now: Now,
    ) -> Received {
        if !self.is_active() {
            return Received::Handled;
        }
        let message = &inbound.message;
        self.advance(self.next_in + 1, now);
        if let Err(reason) = checks::form(inbound, self.identity.version) {
            self.reject(message, &reason, now);
            return Received::Handled;
        }
        let handled = match message.msg_type() {
            MsgType::Heartbeat | MsgType::Reject => Ok(()),
            MsgType::TestRequest => {
                let mut heartbeat = OutboundMessage::new(MsgType::Heartbeat);
                heartbeat.push_str(
                    tag::TEST_REQ_ID,
                    text(message, tag::TEST_REQ_ID).unwrap_or_default(),
                );
                self.send(&heartbeat, now);
                Ok(())
            }
            MsgType::ResendRequest => self.on_resend_request(message, store, now),
            MsgType::SequenceReset => self.on_sequence_reset(message, now),
            MsgType::Logon if flag(message, tag::POSS_DUP_FLAG) => Ok(()),
            MsgType::Logon => {
                Err(RejectReason::new(RejectReason::OTHER, "the session is already logged on"))
            }
            _ => return Received::ForApplication,
        };
        if let Err(reason) = handled {
            self.reject(message, &reason, now);
        }
        Received::Handled
    }

    /// The message that waited above a gap and is now next, for [`Protocol::receive_next`].
    pub(crate) fn next_held(&mut self) -> Option<Vec<u8>> {
        while self.is_active() && self.awaiting_position.is_none() {
            let gap = self.gap.as_mut()?;
            let Some(first) = gap.held.first_entry().filter(|first| *first.key() <= self.next_in)
            else {
                self.gap.take_if(|gap| gap.highest < self.next_in);
                return None;
            };
            let (given, frame) = first.remove_entry();
            gap.held_bytes -= Gap::bytes_of(frame.as_deref());
            if given == self.next_in {
                if frame.is_some() {
                    return frame;
                }
                self.next_in += 1;
            }
        }
        None
    }

    /// Keeps a message whose number is too high, and requests the gap unless that is done.
    fn hold(&mut self, given: u64, frame: Option<&[u8]>, now: Now) {
        if self.gap.is_none() {
            self.request_resend(now);
        }
        let gap = self.gap.get_or_insert_with(|| Gap::new(now));
        gap.highest = gap.highest.max(given);
        if gap.held_bytes < HELD_BYTES_MAX && !gap.held.contains_key(&given) {
            gap.held_bytes += Gap::bytes_of(frame);
            gap.held.insert(given, frame.map(<[u8]>::to_vec));
        }
    }

    fn request_resend(&mut self, now: Now) {
        let mut request = OutboundMessage::new(MsgType::ResendRequest);
        self.send(
            request.push_uint(tag::BEGIN_SEQ_NO, self.next_in).push_uint(tag::END_SEQ_NO, 0),
            now,
        );
    }

    /// Progress of the inbound sequence gives the broker new time to fill a gap.
    fn advance(&mut self, next_in: u64, now: Now) {
        assert!(next_in >= self.next_in, "only a Logon lowers the inbound number");
        self.next_in = next_in;
        self.restart_gap_timer(now);
    }

    const fn restart_gap_timer(&mut self, now: Now) {
        if let Some(gap) = &mut self.gap {
            gap.since = now.instant;
            gap.attempts = 1;
        }
    }

    fn on_sequence_reset(
        &mut self,
        message: &RawMessage<'_>,
        now: Now,
    ) -> Result<(), RejectReason> {
        let next = number(message, tag::NEW_SEQ_NO)
            .filter(|next| *next >= self.next_in)
            .ok_or_else(|| {
                let text = format!("NewSeqNo(36) must be at least {}", self.next_in);
                RejectReason::new(RejectReason::VALUE_INCORRECT, text).with_ref_tag(tag::NEW_SEQ_NO)
            })?;
        self.advance(next, now);
        Ok(())
    }

    fn too_low(&self, given: u64) -> String {
        format!("MsgSeqNum too low, expecting {} but received {given}", self.next_in)
    }

    fn on_resend_request(
        &mut self,
        message: &RawMessage<'_>,
        store: &impl Store,
        now: Now,
    ) -> Result<(), RejectReason> {
        let next = self.output.next;
        let end =
            number(message, tag::END_SEQ_NO).filter(|last| *last > 0).map_or(next, |last| last + 1);
        let numbers = number(message, tag::BEGIN_SEQ_NO).unwrap_or(0)..end.min(next);
        if numbers.start == 0 || numbers.is_empty() {
            let text = format!("BeginSeqNo(7) must be from 1 to EndSeqNo(16), and below {next}");
            return Err(RejectReason::new(RejectReason::VALUE_INCORRECT, text)
                .with_ref_tag(tag::BEGIN_SEQ_NO));
        }
        self.resends.push_back(numbers);
        self.resend(store, now);
        Ok(())
    }

    /// Resends until the output has a page.
    fn resend(&mut self, store: &impl Store, now: Now) {
        while self.is_active()
            && self.output.bytes.len() < PAGE_BYTES
            && let Some(mut numbers) = self.resends.pop_front()
        {
            if let Err(error) = self.output.journal(store) {
                return self.fail(&error);
            }
            // A gap fill in place of a message that cannot be read would hide the loss.
            let Ok(page) = store.read(numbers.clone(), PAGE_BYTES) else {
                return self.on_unreadable(store, now);
            };
            if page.is_empty() {
                self.output.push_gap_fill(numbers, now);
                continue;
            }
            for StoredMessage { number, frame } in page {
                self.output.push_gap_fill(numbers.start..number, now);
                if self.output.push_again(&frame, now).is_none() {
                    return self.on_unreadable(store, now);
                }
                numbers.start = number + 1;
            }
            if !numbers.is_empty() {
                self.resends.push_front(numbers);
            }
        }
    }

    fn on_unreadable(&mut self, store: &impl Store, now: Now) {
        if store.is_marked() {
            // A takeover follows, and the broker must not take a Logout for the missing message.
            return self.close("the gateway cannot read its journal");
        }
        let why = "the gateway cannot read its journal: log on again, and if this recurs, with \
                   ResetSeqNumFlag(141); then request the status of orders";
        self.log_out(why, now);
    }

    /// Answers a message with a session-level `Reject`.
    pub(crate) fn reject(&mut self, message: &RawMessage<'_>, reason: &RejectReason, now: Now) {
        let mut reject = OutboundMessage::new(MsgType::Reject);
        reject.push_uint(tag::REF_SEQ_NUM, number(message, tag::MSG_SEQ_NUM).unwrap_or(0));
        if let Some(tag) = reason.ref_tag {
            reject.push_str(tag::REF_TAG_ID, &tag.to_string());
        }
        reject
            .push_str(tag::REF_MSG_TYPE, message.msg_type().as_str())
            .push_uint(tag::SESSION_REJECT_REASON, reason.code.into());
        reject.push_str(tag::TEXT, &reason.text);
        let mut routing = Vec::new();
        push_reversed(&mut routing, message, &ROUTING_TAGS);
        if !self.is_closed() {
            self.output.push(&reject, &routing, 0, now);
        }
    }

    /// Sends a message that reports no event.
    pub(crate) fn send(&mut self, message: &OutboundMessage, now: Now) {
        self.send_report(message, None, now);
    }

    /// Sends a message, which may report an event. One that is too long is replaced by a notice of
    /// that, so that the messages after it still go out.
    pub(crate) fn send_report(&mut self, message: &OutboundMessage, event: Option<u64>, now: Now) {
        let event = event.unwrap_or(0);
        if self.is_closed() {
            return;
        }
        if message.body().len() <= BODY_BYTES_MAX {
            return self.output.push(message, &[], event, now);
        }
        let mut reject = OutboundMessage::new(MsgType::BusinessMessageReject);
        reject
            .push_str(tag::REF_MSG_TYPE, message.msg_type().as_str())
            .push_uint(tag::BUSINESS_REJECT_REASON, 0);
        reject.push_str(tag::TEXT, "a message of this type was too long to be sent to you");
        self.output.push(&reject, &[], event, now);
    }

    /// Sends heartbeats, and acts on timeouts. Call it several times a second. `is_reading` is
    /// false while the caller applies backpressure: silence is then not the broker's fault.
    pub(crate) fn tick(&mut self, is_reading: bool, now: Now) {
        if !self.is_active() {
            return self.check_logout_timeout(now);
        }
        if let Some(logon) = self.awaiting_position {
            if now.since(logon) >= RESEND_TIMEOUT {
                self.close("the broker has not requested the gap that the Logon showed");
            }
            return;
        }
        if !is_reading {
            self.note_life(now);
            self.restart_gap_timer(now);
        }
        self.check_heartbeats(now);
        self.check_gap_timeout(now);
    }

    fn check_logout_timeout(&mut self, now: Now) {
        match &self.phase {
            Phase::Leaving { since, why } if now.since(*since) >= LOGOUT_TIMEOUT => {
                // A broker that has not answered the last probe is told the reason all the same.
                let mut logout = OutboundMessage::new(MsgType::Logout);
                logout.push_str(tag::TEXT, why);
                self.send(&logout, now);
                self.close("");
            }
            Phase::LoggingOut { since, .. } if now.since(*since) >= LOGOUT_TIMEOUT => {
                self.close("");
            }
            _ => {}
        }
    }

    fn check_heartbeats(&mut self, now: Now) {
        // The allowance for transmission is a fifth of the interval, and at least a second.
        let silence_limit = self.heartbeat + (self.heartbeat / 5).max(Duration::from_secs(1));
        if let Some(sent) = self.test_request {
            if now.since(sent) >= silence_limit {
                self.close("no answer to a TestRequest");
            }
        } else if now.since(self.last_received) >= silence_limit {
            let mut request = OutboundMessage::new(MsgType::TestRequest);
            self.send(request.push_uint(tag::TEST_REQ_ID, self.output.next), now);
            self.test_request = Some(now.instant);
        } else if now.since(self.output.last_sent) >= self.heartbeat {
            self.send(&OutboundMessage::new(MsgType::Heartbeat), now);
        }
    }

    fn check_gap_timeout(&mut self, now: Now) {
        let Some(gap) = &mut self.gap else { return };
        if now.since(gap.since) < RESEND_TIMEOUT {
            return;
        }
        gap.since = now.instant;
        gap.attempts += 1;
        if gap.attempts > RESEND_ATTEMPTS_MAX {
            self.log_out(&format!("MsgSeqNum {} was not resent", self.next_in), now);
        } else {
            self.request_resend(now);
        }
    }

    /// Sends a Logout. From now on no request is processed, and no report is sent.
    pub(crate) fn log_out(&mut self, why: &str, now: Now) {
        if self.is_active() {
            self.send(OutboundMessage::new(MsgType::Logout).push_str(tag::TEXT, why), now);
            self.phase = Phase::LoggingOut { since: now.instant, why: why.to_owned() };
        }
    }

    /// Ends the connection without a Logout. An earlier reason takes precedence over `why`.
    pub(crate) fn close(&mut self, why: &str) {
        self.phase = Phase::Closed(self.reason().unwrap_or(why).to_owned());
    }

    /// Not even a Logout can be sent, because it could not be journaled.
    fn fail(&mut self, error: &io::Error) {
        self.close(&format!("cannot write the journal: {error}"));
    }

    /// Continues a resend, journals the new messages, and moves the output to the empty `bytes`.
    pub(crate) fn flush(&mut self, store: &impl Store, bytes: &mut Vec<u8>, now: Now) {
        assert!(bytes.is_empty(), "the buffer becomes the next output");
        self.resend(store, now);
        if let Err(error) = self.output.journal(store) {
            self.fail(&error);
        }
        std::mem::swap(&mut self.output.bytes, bytes);
    }

    /// Why the connection ends, if it does.
    pub(crate) fn reason(&self) -> Option<&str> {
        match &self.phase {
            Phase::Active => None,
            Phase::Leaving { why, .. } | Phase::LoggingOut { why, .. } | Phase::Closed(why) => {
                Some(why)
            }
        }
    }

    pub(crate) const fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Active)
    }

    /// The heartbeat interval of the Logon's answer.
    pub(crate) const fn heartbeat(&self) -> Duration {
        self.heartbeat
    }

    pub(crate) const fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed(_))
    }

    /// Whether new reports may be sent. They wait for a resend, so that they arrive in sequence.
    pub(crate) fn takes_reports(&self) -> bool {
        self.is_active() && self.resends.is_empty() && self.awaiting_position.is_none()
    }

    pub(crate) fn takes_market_data(&self) -> bool {
        self.takes_reports() && self.output.bytes.len() < OUTPUT_BYTES_HIGH
    }

    /// Whether there is room for the answer to another inbound message.
    pub(crate) fn takes_input(&self) -> bool {
        self.output.bytes.len() < OUTPUT_BYTES_MAX && self.resends.len() < RESENDS_MAX
    }

    /// Whether inbound messages are missing.
    pub(crate) const fn has_gap(&self) -> bool {
        self.gap.is_some()
    }

    /// The next outbound `MsgSeqNum`.
    pub(crate) const fn next_out(&self) -> u64 {
        self.output.next
    }

    /// The `MsgSeqNum` up to which all inbound messages were handled or passed to the application.
    pub(crate) const fn last_in(&self) -> u64 {
        self.next_in - 1
    }
}

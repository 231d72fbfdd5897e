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

/// A moment by both clocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Now {
    pub(crate) instant: Instant,
    pub(crate) time: Nanos,
}

/// The two parties of a session, and its version of FIX.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) version: Version,
    /// Whether times have milliseconds instead of microseconds.
    pub(crate) milliseconds: bool,
    /// The `CompID` of the exchange.
    pub(crate) exchange: String,
    /// The `CompID` of the broker.
    pub(crate) broker: String,
}

/// A session's journal. An operation that fails changes nothing.
pub(crate) trait Store {
    /// Stores outbound messages, whose places are in `bytes`.
    fn append(&self, bytes: &[u8], messages: &[Numbered]) -> io::Result<()>;

    /// The first stored messages with these numbers that are [resent](is_resent), each with its
    /// number. It stops after the message that reaches `bytes_max`.
    fn read(&self, numbers: Range<u64>, bytes_max: usize) -> io::Result<Vec<(u64, Vec<u8>)>>;

    /// Removes all messages, and begins both sequences at 1.
    fn reset(&self) -> io::Result<()>;

    /// Whether another host can continue the session. Only then are the other methods used.
    fn is_marked(&self) -> bool {
        false
    }

    /// Whether the session is being taken over, and it is unknown which messages the broker has.
    fn awaits_place(&self) -> bool {
        false
    }

    /// The broker lacks this message first. Returns the next inbound `MsgSeqNum`.
    fn place(&self, _expected: u64) -> io::Result<u64> {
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
    identity: Identity,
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
    unplaced: Option<Instant>,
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
    Leaving(Instant, String),
    /// The gateway has sent a Logout with this text, and waits for the reply.
    LoggingOut(Instant, String),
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
    /// Handles a message from the connection. Returns whether the application must handle it. The
    /// caller then takes the messages of [`Protocol::next_held`].
    pub(crate) fn receive(&mut self, inbound: &Inbound<'_>, store: &impl Store, now: Now) -> bool {
        let message = &inbound.message;
        let (kind, given) = (message.msg_type(), number(message, 34));
        (self.last_received, self.test_request) = (now.instant, None);
        self.check_probe(message, store, now);
        if !self.is_active() {
            // Requests stay unprocessed, so the next logon asks for them again.
            let is_skipped = matches!(kind, MsgType::Heartbeat | MsgType::Logout);
            self.next_in += u64::from(is_skipped && given == Some(self.next_in));
            if *kind == MsgType::Logout {
                self.close("");
            }
            return false;
        }
        let begin_string = self.identity.version.begin_string();
        if text(message, 8) != Some(begin_string) {
            self.log_out(&format!("BeginString(8) must be {begin_string}"), now);
            return false;
        }
        let Some(given) = given else {
            self.log_out("MsgSeqNum(34) is missing or not a number", now);
            return false;
        };
        if let Err(reason) = checks::origin(message, &self.identity, now) {
            self.next_in += u64::from(given == self.next_in);
            self.reject(message, &reason, now);
            self.log_out(&reason.text, now);
            return false;
        }
        match kind {
            MsgType::Logout => {
                self.next_in += u64::from(given == self.next_in);
                if self.unplaced.is_none() {
                    self.send(&OutboundMessage::new(MsgType::Logout), 0, now);
                }
                self.close("the broker logged out");
            }
            MsgType::Logon if flag(message, 141) && !flag(message, 43) => {
                let checked = self.identity.check_logon(inbound, now);
                if let Err(why) = checked.and_then(|()| self.answer_logon(message, store, now)) {
                    self.log_out(&why, now);
                }
            }
            _ if self.unplaced.is_some() && given >= self.next_in => {
                self.receive_unplaced(inbound, given, store, now);
            }
            // In reset mode, the message's own number does not count.
            MsgType::SequenceReset if !flag(message, 123) => {
                let checked = checks::form(inbound, self.identity.version);
                if let Err(reason) = checked.and_then(|()| self.skip(message, now)) {
                    self.reject(message, &reason, now);
                }
            }
            _ if given == self.next_in => return self.receive_next(inbound, store, now),
            _ if given < self.next_in && !flag(message, 43) => {
                self.log_out(&self.too_low(given), now);
            }
            _ if given < self.next_in => {
                if let Err(reason) = checks::duplicate(message) {
                    self.reject(message, &reason, now);
                }
            }
            // If both sides have a gap, neither may wait for the other.
            MsgType::ResendRequest
                if checks::form(inbound, self.identity.version).is_ok()
                    && self.on_resend_request(message, store, now).is_ok() =>
            {
                self.hold(given, None, now);
            }
            _ => self.hold(given, Some(message.buffer()), now),
        }
        false
    }

    /// Handles the message with the expected number. Returns whether the application must handle
    /// it.
    pub(crate) fn receive_next(
        &mut self,
        inbound: &Inbound<'_>,
        store: &impl Store,
        now: Now,
    ) -> bool {
        if !self.is_active() {
            return false;
        }
        let message = &inbound.message;
        self.advance(self.next_in + 1, now);
        let checked = checks::form(inbound, self.identity.version);
        let handled = match message.msg_type() {
            _ if checked.is_err() => checked,
            MsgType::Heartbeat | MsgType::Reject => Ok(()),
            MsgType::TestRequest => {
                let mut heartbeat = OutboundMessage::new(MsgType::Heartbeat);
                self.send(heartbeat.push_str(112, text(message, 112).unwrap_or_default()), 0, now);
                Ok(())
            }
            MsgType::ResendRequest => self.on_resend_request(message, store, now),
            MsgType::SequenceReset => self.skip(message, now),
            MsgType::Logon if flag(message, 43) => Ok(()),
            MsgType::Logon => Err(RejectReason::new(99, "the session is already logged on")),
            _ => return true,
        };
        if let Err(reason) = handled {
            self.reject(message, &reason, now);
        }
        false
    }

    /// The message that waited above a gap and is now next, for [`Protocol::receive_next`].
    pub(crate) fn next_held(&mut self) -> Option<Vec<u8>> {
        while self.is_active() && self.unplaced.is_none() {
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
        self.send(request.push_uint(7, self.next_in).push_uint(16, 0), 0, now);
    }

    fn advance(&mut self, next_in: u64, now: Now) {
        self.next_in = next_in;
        if let Some(gap) = &mut self.gap {
            (gap.since, gap.attempts) = (now.instant, 1);
        }
    }

    /// Carries out a `SequenceReset`.
    fn skip(&mut self, message: &RawMessage<'_>, now: Now) -> Result<(), RejectReason> {
        let next = number(message, 36).filter(|next| *next >= self.next_in).ok_or_else(|| {
            let text = format!("NewSeqNo(36) must be at least {}", self.next_in);
            RejectReason::new(5, text).with_ref_tag(36)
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
        let end = number(message, 16).filter(|last| *last > 0).map_or(next, |last| last + 1);
        let numbers = number(message, 7).unwrap_or(0)..end.min(next);
        if numbers.start == 0 || numbers.is_empty() {
            let text = format!("BeginSeqNo(7) must be from 1 to EndSeqNo(16), and below {next}");
            return Err(RejectReason::new(5, text).with_ref_tag(7));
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
            for (number, frame) in page {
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
        reject.push_uint(45, number(message, 34).unwrap_or(0));
        if let Some(tag) = reason.ref_tag {
            reject.push_str(371, &tag.to_string());
        }
        reject.push_str(372, message.msg_type().as_str()).push_uint(373, reason.code.into());
        reject.push_str(58, &reason.text);
        let mut routing = Vec::new();
        push_reversed(&mut routing, message, &[(115, 128), (116, 129), (144, 145)]);
        if !self.is_closed() {
            self.output.push(&reject, &routing, 0, now);
        }
    }

    /// Sends a message. `event` is the event that it reports, or 0. One that is too long is
    /// replaced by a notice of that, so that the messages after it still go out.
    pub(crate) fn send(&mut self, message: &OutboundMessage, event: u64, now: Now) {
        if self.is_closed() {
            return;
        }
        if message.body().len() <= BODY_BYTES_MAX {
            return self.output.push(message, &[], event, now);
        }
        let mut reject = OutboundMessage::new(MsgType::BusinessMessageReject);
        reject.push_str(372, message.kind().as_str()).push_uint(380, 0);
        reject.push_str(58, "a message of this type was too long to be sent to you");
        self.output.push(&reject, &[], event, now);
    }

    /// Sends heartbeats, and acts on timeouts. Call it several times a second. `is_reading` is
    /// false while the caller applies backpressure: silence is then not the broker's fault.
    pub(crate) fn tick(&mut self, is_reading: bool, now: Now) {
        let since = |instant: Instant| now.instant.saturating_duration_since(instant);
        match self.phase {
            Phase::Active => {}
            Phase::Leaving(sent, _) | Phase::LoggingOut(sent, _)
                if since(sent) >= LOGOUT_TIMEOUT =>
            {
                // A broker that has not answered the last probe is told the reason all the same.
                if let Phase::Leaving(_, why) = &self.phase {
                    let why = why.clone();
                    self.send(OutboundMessage::new(MsgType::Logout).push_str(58, &why), 0, now);
                }
                return self.close("");
            }
            Phase::Leaving(..) | Phase::LoggingOut(..) | Phase::Closed(_) => return,
        }
        if let Some(logon) = self.unplaced {
            if since(logon) >= RESEND_TIMEOUT {
                self.close("the broker has not requested the gap that the Logon showed");
            }
            return;
        }
        if !is_reading {
            (self.last_received, self.test_request) = (now.instant, None);
            self.advance(self.next_in, now);
        }
        // The allowance for transmission is a fifth of the interval, and at least a second.
        let silence_limit = self.heartbeat + (self.heartbeat / 5).max(Duration::from_secs(1));
        if let Some(sent) = self.test_request {
            if since(sent) >= silence_limit {
                self.close("no answer to a TestRequest");
            }
        } else if since(self.last_received) >= silence_limit {
            let mut request = OutboundMessage::new(MsgType::TestRequest);
            self.send(request.push_uint(112, self.output.next), 0, now);
            self.test_request = Some(now.instant);
        } else if since(self.output.last_sent) >= self.heartbeat {
            self.send(&OutboundMessage::new(MsgType::Heartbeat), 0, now);
        }
        if let Some(gap) = self.gap.as_mut().filter(|gap| since(gap.since) >= RESEND_TIMEOUT) {
            (gap.since, gap.attempts) = (now.instant, gap.attempts + 1);
            if gap.attempts > RESEND_ATTEMPTS_MAX {
                self.log_out(&format!("MsgSeqNum {} was not resent", self.next_in), now);
            } else {
                self.request_resend(now);
            }
        }
    }

    /// Sends a Logout. From now on no request is processed, and no report is sent.
    pub(crate) fn log_out(&mut self, why: &str, now: Now) {
        if self.is_active() {
            self.send(OutboundMessage::new(MsgType::Logout).push_str(58, why), 0, now);
            self.phase = Phase::LoggingOut(now.instant, why.to_owned());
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
            Phase::Leaving(_, why) | Phase::LoggingOut(_, why) | Phase::Closed(why) => Some(why),
        }
    }

    pub(crate) const fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Active)
    }

    pub(crate) const fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed(_))
    }

    /// Whether new reports may be sent. They wait for a resend, so that they arrive in sequence.
    pub(crate) fn takes_reports(&self) -> bool {
        self.is_active() && self.resends.is_empty() && self.unplaced.is_none()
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

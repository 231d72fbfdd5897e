//! Answers a Logon: the first message of a connection, or a later one that resets the numbers.

use std::collections::VecDeque;
use std::time::Duration;

use ironfix_core::message::{MsgType, RawMessage};

use super::checks::{self, number};
use super::output::Output;
use super::{Gap, Now, Phase, Protocol, SessionIdentity, Store};
use crate::fields::{flag, text};
use crate::settings::Version;
use crate::tag;
use crate::wire::{Inbound, OutboundMessage};

/// The longest heartbeat interval, in seconds. A lost connection keeps its broker from logging on
/// again until it times out, so a longer interval, or none, is answered with this one.
const HEARTBEAT_SECONDS_MAX: u64 = 300;
/// A Logon that asks for a longer interval is refused.
const ASKED_SECONDS_MAX: u64 = 3_600;

/// The state of a session from which a connection begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Start<'a> {
    /// The next outbound `MsgSeqNum`.
    pub(crate) next_out: u64,
    /// The next inbound `MsgSeqNum`.
    pub(crate) next_in: u64,
    /// The numbers cannot be continued.
    pub(crate) is_reset_owed: bool,
    /// Why the gateway accepts no logon at present.
    pub(crate) refusal: Option<&'a str>,
}

impl SessionIdentity {
    /// Checks the first message of a connection, except its password. A failure gets no answer,
    /// because the sender is unknown.
    pub(crate) fn check_logon(&self, logon: &Inbound<'_>, now: Now) -> Result<(), String> {
        let message = &logon.message;
        if *message.msg_type() != MsgType::Logon {
            return Err("the first message is not a Logon".to_owned());
        }
        let given = text(message, tag::BEGIN_STRING).unwrap_or_default();
        let own = self.version.begin_string();
        if given != own {
            return Err(format!(
                "BeginString(8) must be {own}, the session's version, not {given:?}"
            ));
        }
        let checked = checks::origin(message, self, now);
        checked.and_then(|()| checks::form(logon, self.version)).map_err(|reason| {
            let tag = reason.ref_tag.map(|tag| format!(" (tag {tag})"));
            format!("{}{}", reason.text, tag.unwrap_or_default())
        })
    }
}

impl Protocol {
    /// Begins a connection whose Logon is authenticated. If the Logon is refused, the output has a
    /// Logout with the reason, and the connection is closed.
    pub(crate) fn accept(
        identity: SessionIdentity,
        logon: &RawMessage<'_>,
        start: Start<'_>,
        store: &impl Store,
        now: Now,
    ) -> Self {
        let mut protocol = Self {
            output: Output::new(&identity, logon, start.next_out, now),
            identity,
            phase: Phase::Active,
            heartbeat: Duration::ZERO,
            next_in: start.next_in,
            last_received: now.instant,
            test_request: None,
            gap: None,
            resends: VecDeque::new(),
            awaiting_position: store.awaits_position().then_some(now.instant),
            probe: None,
            probed: now.instant,
        };
        let answered = if let Some(refusal) = start.refusal {
            Err(refusal.to_owned())
        } else if start.is_reset_owed
            && start.next_out == 1
            && number(logon, tag::MSG_SEQ_NUM) == Some(1)
        {
            // Neither side has a number to continue, so the flag is not needed.
            let reset =
                store.reset().map_err(|_| "the gateway cannot write its journal".to_owned());
            reset.and_then(|()| protocol.answer_logon(logon, store, now))
        } else if start.is_reset_owed && !flag(logon, tag::RESET_SEQ_NUM_FLAG) {
            Err("the gateway cannot continue the sequence numbers: log on with ResetSeqNumFlag(141)"
                .to_owned())
        } else {
            protocol.answer_logon(logon, store, now)
        };
        if let Err(why) = answered {
            protocol.log_out(&why, now);
            protocol.close(&why);
        }
        // A logon counts only if it can be answered.
        if let Err(error) = protocol.output.journal(store) {
            protocol.fail(&error);
        }
        protocol
    }

    /// An error is the text of the Logout that refuses the Logon.
    pub(super) fn answer_logon(
        &mut self,
        logon: &RawMessage<'_>,
        store: &impl Store,
        now: Now,
    ) -> Result<(), String> {
        let seconds = heartbeat_seconds(logon, self.identity.version)?;
        let given = number(logon, tag::MSG_SEQ_NUM).ok_or("MsgSeqNum(34) is not a number")?;
        let is_reset = flag(logon, tag::RESET_SEQ_NUM_FLAG);
        let has_next_expected = logon.get_field(tag::NEXT_EXPECTED_MSG_SEQ_NUM).is_some();
        let mut missed = None;
        if is_reset {
            if given != 1 {
                return Err("a Logon with ResetSeqNumFlag(141) must have MsgSeqNum 1".to_owned());
            }
            if let Err(error) = self.output.journal(store).and_then(|()| store.reset()) {
                self.fail(&error);
                return Ok(());
            }
            self.reset_sequences();
        } else if given < self.next_in {
            return Err(self.too_low(given));
        } else if has_next_expected {
            let next = self.output.next;
            let expected = number(logon, tag::NEXT_EXPECTED_MSG_SEQ_NUM)
                .filter(|expected| (1..=next).contains(expected));
            let expected = expected.ok_or_else(|| {
                format!("NextExpectedMsgSeqNum(789) must be from 1 to {next}, the next number")
            })?;
            // The gap fill also covers the answer, which the broker sees as too high.
            missed = (expected < next).then_some(expected..next + 1);
            self.set_position(expected, store);
        }
        self.heartbeat = Duration::from_secs(seconds);
        if self.awaiting_position.is_none() {
            self.consume_if_next(given);
        }

        let mut answer = OutboundMessage::new(MsgType::Logon);
        answer.push_uint(tag::ENCRYPT_METHOD, 0).push_uint(tag::HEART_BT_INT, seconds);
        if is_reset {
            answer.push_bool(tag::RESET_SEQ_NUM_FLAG, true);
        }
        if has_next_expected {
            answer.push_uint(tag::NEXT_EXPECTED_MSG_SEQ_NUM, self.next_in);
        }
        if self.identity.version == Version::Fix50Sp2 {
            answer.push_uint(tag::DEFAULT_APPL_VER_ID, 9);
        }
        self.send(&answer, now);
        if given >= self.next_in {
            // A broker that uses tag 789 resends unasked, and a takeover asks later.
            self.gap =
                (has_next_expected || self.awaiting_position.is_some()).then(|| Gap::new(now));
            self.hold(given, None, now);
        }
        self.resends.extend(missed);
        self.resend(store, now);
        Ok(())
    }

    /// Begins both sequences at 1.
    fn reset_sequences(&mut self) {
        self.next_in = 1;
        self.output.next = 1;
        self.gap = None;
        self.awaiting_position = None;
        self.probe = None;
        self.resends.clear();
    }
}

/// Checks the terms of a Logon, and returns the heartbeat interval.
fn heartbeat_seconds(logon: &RawMessage<'_>, version: Version) -> Result<u64, &'static str> {
    if logon.get_field(tag::NEW_PASSWORD).is_some() {
        return Err("NewPassword(925) is not supported: the exchange's operator replaces secrets");
    }
    if text(logon, tag::ENCRYPT_METHOD) != Some("0") {
        return Err("EncryptMethod(98) must be 0");
    }
    if version == Version::Fix50Sp2 && text(logon, tag::DEFAULT_APPL_VER_ID) != Some("9") {
        return Err("DefaultApplVerID(1137) must be 9, FIX 5.0 SP2");
    }
    match number(logon, tag::HEART_BT_INT) {
        Some(seconds @ 1..=HEARTBEAT_SECONDS_MAX) => Ok(seconds),
        Some(..=ASKED_SECONDS_MAX) => Ok(HEARTBEAT_SECONDS_MAX),
        _ => Err("HeartBtInt(108) must be from 1 to 300 seconds"),
    }
}

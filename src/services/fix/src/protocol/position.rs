//! Finds out which messages the broker has, for a session that another host may have to continue.
//!
//! After a takeover, the broker's `ResendRequest` tells. Otherwise a probe does: a `TestRequest`,
//! which a broker answers only when it has all messages before it.
//!
//! `QuickFIX` counts a Logout as the message that it expects, whatever its number. So a broker
//! that may have a gap gets no Logout: it would never request that message.

use std::time::Duration;

use ironfix_core::message::{MsgType, RawMessage};

use super::checks::{self, number};
use super::{Now, Phase, Protocol, Store};
use crate::tag;
use crate::wire::{Inbound, OutboundMessage};

/// The least time between two probes, and before the first of a connection.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

impl Protocol {
    /// Handles a message during a takeover. All wait for the broker's `ResendRequest`, because it
    /// decides which of them were answered.
    pub(super) fn receive_without_position(
        &mut self,
        inbound: &Inbound<'_>,
        given: u64,
        store: &impl Store,
        now: Now,
    ) {
        let message = &inbound.message;
        let is_request = *message.msg_type() == MsgType::ResendRequest
            && checks::form(inbound, self.identity.version).is_ok();
        let first = number(message, tag::BEGIN_SEQ_NO)
            .filter(|first| (1..self.output.next).contains(first));
        let Some(first) = first.filter(|_| is_request) else {
            return self.hold(given, Some(message.buffer()), now);
        };
        self.set_position(first, store);
        let is_handled = self.on_resend_request(message, store, now).is_ok();
        self.hold(given, (!is_handled).then(|| message.buffer()), now);
        self.restart_gap_timer(now);
        if self.gap.as_ref().is_some_and(|gap| !gap.held.contains_key(&self.next_in)) {
            self.request_resend(now);
        }
    }

    /// Ends the wait of a takeover, if there is one: the broker lacks this message first.
    pub(super) fn set_position(&mut self, expected: u64, store: &impl Store) {
        if self.awaiting_position.take().is_some() {
            match store.set_position(expected) {
                Ok(next_in) => self.next_in = next_in,
                Err(error) => self.fail(&error),
            }
        }
    }

    /// Sends a probe if one is due. Call it several times a second.
    pub(crate) fn probe(&mut self, store: &impl Store, now: Now) {
        if self.takes_reports()
            && self.probe.is_none()
            && now.instant >= self.probed + PROBE_INTERVAL
        {
            self.send_probe(store, now);
        }
    }

    /// Returns whether a probe was needed.
    fn send_probe(&mut self, store: &impl Store, now: Now) -> bool {
        if let Err(error) = self.output.journal(store) {
            self.fail(&error);
        }
        self.probed = now.instant;
        self.probe = (self.is_active() && store.begin_probe()).then_some(self.output.next);
        if let Some(id) = self.probe {
            self.send(
                OutboundMessage::new(MsgType::TestRequest).push_uint(tag::TEST_REQ_ID, id),
                now,
            );
        }
        self.probe.is_some()
    }

    /// Notices the answer to a probe.
    pub(super) fn check_probe(&mut self, message: &RawMessage<'_>, store: &impl Store, now: Now) {
        let is_answer = |id: &mut u64| {
            *message.msg_type() == MsgType::Heartbeat
                && number(message, tag::TEST_REQ_ID) == Some(*id)
        };
        if self.probe.take_if(is_answer).is_some() {
            store.acknowledge();
            if let Phase::Leaving { why, .. } = &self.phase {
                let why = why.clone();
                self.phase = Phase::Active;
                self.log_out(&why, now);
            }
        }
    }

    /// Ends the connection in order. If another host can continue the session, the broker first
    /// acknowledges its reports, so that none is repeated.
    pub(crate) fn leave(&mut self, why: &str, store: &impl Store, now: Now) {
        if !store.is_marked() || !self.is_active() {
            self.log_out(why, now);
        } else if !self.takes_reports() {
            self.close(why);
        } else if self.send_probe(store, now) {
            self.phase = Phase::Leaving { since: now.instant, why: why.to_owned() };
        } else {
            self.log_out(why, now);
        }
    }
}

//! Decides the answer to a datagram whose sender has no session.
//!
//! After a failover the new leader knows none of the old leader's peers, and tells each to log in
//! again. A peer whose session was ended on purpose must not do that: it would take the port back
//! from the login that has replaced it. The notice of that end can be lost, so it is repeated.

use std::net::SocketAddrV4;

use rialto_net::{Lasting, RateLimit, Recent};
use rialto_protocol::types::Nanos;
use rialto_protocol::wire::soup::LoginReject;
use rialto_protocol::wire::ufo::{LOG_IN_AGAIN, SESSION_ENDED};

/// Answers to all strangers together, per second and at once. A source address can be forged, so
/// this limits what is reflected to other hosts. A peer without an answer notices the silence.
const ANSWERS_PER_SECOND_MAX: u64 = 2_000;
const ANSWER_BURST_MAX: u64 = 2_000;
/// How long the end of a session is repeated to its peer.
const END_REPEAT_TIME: Nanos = Nanos::from_secs(60);
/// Places in the table of ended sessions for each possible session. Each key has only a few places,
/// so a sparse table is needed to keep all of them.
const PLACES_PER_SESSION: usize = 4;

/// The rate limit of the answers, and the peers whose sessions were ended recently.
#[derive(Debug)]
pub(crate) struct Strangers {
    answers: RateLimit,
    ended: Recent<EndedSession>,
}

#[derive(Clone, Copy, Debug, Default)]
struct EndedSession {
    repeated_until: Nanos,
}

impl Lasting for EndedSession {
    fn until(&self) -> Nanos {
        self.repeated_until
    }
}

impl Strangers {
    /// For a gateway with at most `sessions_max` sessions over UDP.
    pub(crate) fn new(sessions_max: u32) -> Self {
        Self {
            answers: RateLimit::new(ANSWERS_PER_SECOND_MAX, ANSWER_BURST_MAX),
            ended: Recent::new(PLACES_PER_SESSION * sessions_max as usize),
        }
    }

    /// Notes that the session of `peer` was ended on purpose.
    pub(crate) fn note_end(&mut self, peer: SocketAddrV4, now: Nanos) {
        self.ended.entry(key(peer)).repeated_until = now.after(END_REPEAT_TIME);
    }

    /// Notes that `peer` has a new session, to which an earlier end does not apply.
    pub(crate) fn note_login(&mut self, peer: SocketAddrV4) {
        if self.ended.get(key(peer)).is_some() {
            *self.ended.entry(key(peer)) = EndedSession::default();
        }
    }

    /// The answer to a datagram of `peer`; `None` above the rate limit.
    pub(crate) fn answer(&mut self, peer: SocketAddrV4, now: Nanos) -> Option<LoginReject> {
        if !self.answers.take(now) {
            return None;
        }
        let has_ended = self.ended.get(key(peer)).is_some_and(|ended| now < ended.repeated_until);
        Some(if has_ended { SESSION_ENDED } else { LOG_IN_AGAIN })
    }
}

fn key(peer: SocketAddrV4) -> u128 {
    u128::from(peer.ip().to_bits()) << u16::BITS | u128::from(peer.port())
}

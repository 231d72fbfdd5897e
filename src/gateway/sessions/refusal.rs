//! Reasons for refusing a login: a letter on the wire, and text for the node's log and for
//! participants that ask.

use std::fmt;

use rialto_protocol::types::{Epoch, Nanos, SessionId};
use rialto_protocol::wire::inquiry::{BACK_OFF, LAST_LOGIN, READ_AS};
use rialto_protocol::wire::soup::LoginReject;

/// Why a login is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The port may not log in from the participant's address.
    Elsewhere,
    /// Too many wrong secrets from that address. The next one is checked after this time.
    TooManyFailures(Nanos),
    /// The port does not exist, or the secret is wrong.
    NotAuthorized,
    /// No trading day is open. The session of the last one, if there was any, can be read.
    NoDay(Option<SessionId>),
    /// The requested session is not the current one, which is given here.
    OtherSession(SessionId),
    /// The requested sequence is above the next one, which is given here.
    NotReached(u32),
    /// Another command has the session of this operator's port.
    InUse,
    /// The login only tests the secret and the node. This is the port's last session.
    Probe(Epoch),
}

impl Refusal {
    /// The reason on the wire.
    pub(crate) const fn letter(self) -> LoginReject {
        match self {
            Self::Elsewhere | Self::TooManyFailures(_) | Self::NotAuthorized => {
                LoginReject::NotAuthorized
            }
            Self::NoDay(_)
            | Self::OtherSession(_)
            | Self::NotReached(_)
            | Self::InUse
            | Self::Probe(_) => LoginReject::SessionNotAvailable,
        }
    }

    /// The reason that a participant may know: it does not reveal which ports exist or from where
    /// they may log in.
    pub(crate) const fn for_participant(self) -> Self {
        match self {
            Self::Elsewhere => Self::NotAuthorized,
            told => told,
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Elsewhere => f.write_str("the port may not log in from this address"),
            Self::TooManyFailures(wait) => {
                let seconds = wait.0.div_ceil(Nanos::SECOND.0).max(1);
                write!(f, "{BACK_OFF}{seconds} s")
            }
            Self::NotAuthorized => f.write_str("unknown user or wrong secret for it"),
            Self::InUse => f.write_str("another command uses this port"),
            Self::Probe(last) => write!(f, "{LAST_LOGIN}{}", last.0),
            Self::NoDay(None) => f.write_str("no trading day is open"),
            Self::NoDay(Some(last)) => {
                write!(f, "no trading day is open{READ_AS}{last}")
            }
            Self::OtherSession(current) => {
                write!(f, "no such session; the current one is {current}")
            }
            Self::NotReached(next) => {
                write!(f, "the requested sequence does not exist yet; the next message is {next}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::wire::inquiry::{ended_session, is_back_off, last_login};

    use super::*;

    #[test]
    fn clients_find_the_ended_days_session_in_the_text() {
        let last = SessionId::new("2611220001");
        assert_eq!(ended_session(&Refusal::NoDay(last).to_string()), last);
        assert_eq!(ended_session(&Refusal::NoDay(None).to_string()), None);
    }

    #[test]
    fn clients_find_the_last_login_in_the_text() {
        assert_eq!(last_login(&Refusal::Probe(Epoch(93)).to_string()), Some(Epoch(93)));
        assert_eq!(last_login(&Refusal::NoDay(None).to_string()), None);
    }

    #[test]
    fn clients_tell_a_back_off_from_a_wrong_secret() {
        assert!(is_back_off(&Refusal::TooManyFailures(Nanos::SECOND).to_string()));
        assert!(!is_back_off(&Refusal::NotAuthorized.to_string()));
    }

    #[test]
    fn a_wait_is_rounded_up_to_whole_seconds() {
        let told = |nanos| Refusal::TooManyFailures(Nanos(nanos)).to_string();
        assert_eq!(told(0), "too many failures, wait 1 s");
        assert_eq!(told(1_000_000_000), "too many failures, wait 1 s");
        assert_eq!(told(1_000_000_001), "too many failures, wait 2 s");
    }
}

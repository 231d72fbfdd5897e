//! How browsers are signed in: a token that works once becomes a cookie, which a browser sends with
//! each request.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use axum::http::header::COOKIE;
use rialto_broker::failure::Failure;

use crate::keys::{Caller, random_digits};

const NAME: &str = "rialto-session";
/// How long a browser stays signed in.
const SESSION: Duration = Duration::from_hours(12);
/// Most sessions of an account, and most tokens; another one replaces the oldest.
const EACH_MAX: usize = 64;
const TOKEN_BYTES: usize = 32;

/// The sessions of browsers, and the tokens that were not used yet.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    known: Mutex<HashMap<String, Ticket>>,
}

#[derive(Clone, Copy, Debug)]
struct Ticket {
    caller: Caller,
    kind: Kind,
    until: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Can be exchanged for a session, once.
    Token,
    Session,
}

impl Sessions {
    /// A token that signs a browser in, once and until `lifetime` is over.
    pub(crate) fn invite(&self, caller: Caller, lifetime: Duration) -> Result<String, Failure> {
        self.issue(caller, Kind::Token, lifetime)
    }

    /// Takes a token, and returns a cookie for it. `None` if it is unknown, was used or is too old.
    pub(crate) fn sign_in(&self, token: &str, is_secure: bool) -> Result<Option<String>, Failure> {
        let Some(caller) = self.take(token) else { return Ok(None) };
        let session = self.issue(caller, Kind::Session, SESSION)?;
        let secure = if is_secure { "; Secure" } else { "" };
        let age = SESSION.as_secs();
        Ok(Some(format!(
            "{NAME}={session}; Path=/; Max-Age={age}; HttpOnly; SameSite=Strict{secure}"
        )))
    }

    /// Ends the session of a request.
    pub(crate) fn sign_out(&self, headers: &HeaderMap) {
        if let Some(session) = cookie(headers) {
            self.lock().remove(session);
        }
    }

    /// The caller whose session the request names.
    pub(crate) fn caller(&self, headers: &HeaderMap) -> Option<Caller> {
        let ticket = *self.lock().get(cookie(headers)?)?;
        (ticket.kind == Kind::Session && ticket.until > Instant::now()).then_some(ticket.caller)
    }

    fn take(&self, token: &str) -> Option<Caller> {
        let mut known = self.lock();
        let ticket = *known.get(token).filter(|ticket| ticket.kind == Kind::Token)?;
        known.remove(token);
        (ticket.until > Instant::now()).then_some(ticket.caller)
    }

    fn issue(&self, caller: Caller, kind: Kind, lifetime: Duration) -> Result<String, Failure> {
        let name = random_digits(TOKEN_BYTES)?;
        let now = Instant::now();
        let mut known = self.lock();
        known.retain(|_, ticket| ticket.until > now);
        let is_like =
            |ticket: &Ticket| ticket.kind == kind && ticket.caller.account == caller.account;
        if known.values().filter(|ticket| is_like(ticket)).count() >= EACH_MAX {
            let like = known.iter().filter(|(_, ticket)| is_like(ticket));
            let oldest = like.min_by_key(|(_, ticket)| ticket.until).map(|(name, _)| name.clone());
            oldest.and_then(|oldest| known.remove(&oldest));
        }
        known.insert(name.clone(), Ticket { caller, kind, until: now + lifetime });
        Ok(name)
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Ticket>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The session that a request names.
pub(crate) fn cookie(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs =
        cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == NAME).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;
    use rialto_protocol::types::AccountId;

    use super::*;

    #[test]
    fn a_token_signs_in_once_and_the_session_lasts_until_it_is_ended() {
        let sessions = Sessions::default();
        let caller = Caller { account: AccountId(7), may_trade: true };
        let token = sessions.invite(caller, Duration::from_mins(1)).unwrap();
        let cookie = sessions.sign_in(&token, false).unwrap().unwrap();
        assert!(cookie.ends_with("; HttpOnly; SameSite=Strict"), "{cookie}");
        assert_eq!(sessions.sign_in(&token, false).unwrap(), None);
        let sent = |cookie: &str| {
            let value = format!("a=b; {}", cookie.split(';').next().unwrap());
            HeaderMap::from_iter([(COOKIE, HeaderValue::from_str(&value).unwrap())])
        };
        assert_eq!(sessions.caller(&sent(&cookie)), Some(caller));
        // A token is no session, and a session is no token.
        let token = sessions.invite(caller, Duration::from_mins(1)).unwrap();
        assert_eq!(sessions.caller(&sent(&format!("{NAME}={token}"))), None);
        let session = cookie.split(['=', ';']).nth(1).unwrap();
        assert_eq!(sessions.sign_in(session, false).unwrap(), None);
        sessions.sign_out(&sent(&cookie));
        assert_eq!(sessions.caller(&sent(&cookie)), None);
        let late = sessions.invite(caller, Duration::ZERO).unwrap();
        assert_eq!(sessions.sign_in(&late, false).unwrap(), None);
    }

    #[test]
    fn the_oldest_session_of_an_account_gives_way() {
        let sessions = Sessions::default();
        let caller = Caller { account: AccountId(7), may_trade: true };
        let tokens: Vec<_> =
            (0..=EACH_MAX).map(|_| sessions.invite(caller, SESSION).unwrap()).collect();
        assert_eq!(sessions.sign_in(&tokens[0], false).unwrap(), None);
        assert!(sessions.sign_in(&tokens[EACH_MAX], false).unwrap().is_some());
    }
}

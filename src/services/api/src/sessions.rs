//! Browser sessions: a single-use sign-in token is exchanged for a session cookie. Neither has
//! rights of its own: each names the key that it came from.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use axum::http::header::COOKIE;
use rialto_broker::failure::Failure;
use rialto_runtime::sync::lock;

use crate::keys::{Caller, Grantor, random_hex};

const COOKIE_NAME: &str = "rialto-session";
/// Lifetime of a session.
const SESSION_LIFETIME: Duration = Duration::from_hours(12);
/// Maximum sessions per account, and maximum tokens per account; a new one evicts the oldest.
const PER_ACCOUNT_MAX: usize = 64;
const TOKEN_BYTES: usize = 32;

/// The sessions, and the unused sign-in tokens.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    grants: Mutex<HashMap<String, Grant>>,
}

#[derive(Debug)]
struct Grant {
    grantor: Grantor,
    kind: Kind,
    expiry: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Can be exchanged for a session, once.
    Token,
    Session,
}

impl Sessions {
    /// Issues a single-use sign-in token that expires after `lifetime`.
    pub(crate) fn issue_token(
        &self,
        caller: Caller,
        lifetime: Duration,
    ) -> Result<String, Failure> {
        self.issue(caller.grantor, Kind::Token, lifetime)
    }

    /// Redeems a token for a Set-Cookie value. `None` if the token is unknown, used or expired.
    pub(crate) fn sign_in(&self, token: &str, is_secure: bool) -> Result<Option<String>, Failure> {
        let Some(grantor) = self.redeem(token) else { return Ok(None) };
        let session = self.issue(grantor, Kind::Session, SESSION_LIFETIME)?;
        let secure = if is_secure { "; Secure" } else { "" };
        let age = SESSION_LIFETIME.as_secs();
        Ok(Some(format!(
            "{COOKIE_NAME}={session}; Path=/; Max-Age={age}; HttpOnly; SameSite=Strict{secure}"
        )))
    }

    /// Ends the session of a request.
    pub(crate) fn sign_out(&self, headers: &HeaderMap) {
        if let Some(session) = cookie(headers) {
            lock(&self.grants).remove(session);
        }
    }

    /// Ends all sessions.
    pub(crate) fn sign_out_all(&self) {
        lock(&self.grants).retain(|_, grant| grant.kind != Kind::Session);
    }

    /// The grantor of the request's session cookie.
    pub(crate) fn caller(&self, headers: &HeaderMap) -> Option<Grantor> {
        self.grantor(cookie(headers)?)
    }

    /// The grantor of a session that has not ended.
    pub(crate) fn grantor(&self, session: &str) -> Option<Grantor> {
        let grants = lock(&self.grants);
        let grant = grants.get(session).filter(|grant| grant.kind == Kind::Session)?;
        (grant.expiry > Instant::now()).then(|| grant.grantor.clone())
    }

    /// The grantor of a token, which stays unused.
    pub(crate) fn issuer(&self, token: &str) -> Option<Grantor> {
        lock(&self.grants).get(token).map(|grant| grant.grantor.clone())
    }

    fn redeem(&self, token: &str) -> Option<Grantor> {
        let mut grants = lock(&self.grants);
        grants.get(token).filter(|grant| grant.kind == Kind::Token)?;
        let grant = grants.remove(token)?;
        (grant.expiry > Instant::now()).then_some(grant.grantor)
    }

    fn issue(&self, grantor: Grantor, kind: Kind, lifetime: Duration) -> Result<String, Failure> {
        let name = random_hex(TOKEN_BYTES)?;
        let now = Instant::now();
        let mut grants = lock(&self.grants);
        grants.retain(|_, grant| grant.expiry > now);
        let is_sibling =
            |grant: &Grant| grant.kind == kind && grant.grantor.account() == grantor.account();
        if grants.values().filter(|grant| is_sibling(grant)).count() >= PER_ACCOUNT_MAX {
            let siblings = grants.iter().filter(|(_, grant)| is_sibling(grant));
            let oldest =
                siblings.min_by_key(|(_, grant)| grant.expiry).map(|(name, _)| name.clone());
            oldest.and_then(|oldest| grants.remove(&oldest));
        }
        grants.insert(name.clone(), Grant { grantor, kind, expiry: now + lifetime });
        Ok(name)
    }
}

/// The session id in a request's cookie.
pub(crate) fn cookie(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs =
        cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == COOKIE_NAME).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;
    use rialto_protocol::types::AccountId;

    use super::*;

    #[test]
    fn a_token_signs_in_once_and_the_session_lasts_until_it_is_ended() {
        let sessions = Sessions::default();
        let caller = Caller::of_operator(AccountId(7));
        let token = sessions.issue_token(caller.clone(), Duration::from_mins(1)).unwrap();
        let cookie = sessions.sign_in(&token, false).unwrap().unwrap();
        assert!(cookie.ends_with("; HttpOnly; SameSite=Strict"), "{cookie}");
        assert_eq!(sessions.sign_in(&token, false).unwrap(), None);
        let sent = |cookie: &str| {
            let value = format!("a=b; {}", cookie.split(';').next().unwrap());
            HeaderMap::from_iter([(COOKIE, HeaderValue::from_str(&value).unwrap())])
        };
        assert_eq!(sessions.caller(&sent(&cookie)), Some(caller.grantor.clone()));
        // Tokens and session ids are not interchangeable.
        let token = sessions.issue_token(caller.clone(), Duration::from_mins(1)).unwrap();
        assert_eq!(sessions.caller(&sent(&format!("{COOKIE_NAME}={token}"))), None);
        let session = cookie.split(['=', ';']).nth(1).unwrap();
        assert_eq!(sessions.sign_in(session, false).unwrap(), None);
        sessions.sign_out(&sent(&cookie));
        assert_eq!(sessions.caller(&sent(&cookie)), None);
        let late = sessions.issue_token(caller, Duration::ZERO).unwrap();
        assert_eq!(sessions.sign_in(&late, false).unwrap(), None);
    }

    #[test]
    fn the_oldest_token_of_an_account_is_evicted() {
        let sessions = Sessions::default();
        let caller = Caller::of_operator(AccountId(7));
        let tokens: Vec<_> = (0..=PER_ACCOUNT_MAX)
            .map(|_| sessions.issue_token(caller.clone(), SESSION_LIFETIME).unwrap())
            .collect();
        assert_eq!(sessions.sign_in(&tokens[0], false).unwrap(), None);
        assert!(sessions.sign_in(&tokens[PER_ACCOUNT_MAX], false).unwrap().is_some());
    }
}

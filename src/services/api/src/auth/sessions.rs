//! Browser sessions: a sign-in link is exchanged, once, for a cookie. Neither has rights of its
//! own: each names the key that it came from.
//!
//! In a venue each key has a row of the registry with its used links and the hashes of its cookies.
//! So a session, and its end, outlive a restart and a failover.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use axum::http::HeaderMap;
use axum::http::header::COOKIE;
use rialto_broker::failure::Failure;
use rialto_control_plane::registry::{Table, Write, Writer};
use rialto_control_plane::sign_in::{self, MINUTES_MAX, Token};
use rialto_protocol::types::{AccountId, Nanos};
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use rialto_text::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::auth::key_store::failure;
use crate::auth::keys::{Grantor, KeyId, Keys, random_hex};
use crate::wire::number::millis;

const COOKIE_NAME: &str = "rialto-session";
/// A script cannot remove the session's cookie. So the page sets this one when it signs out, which
/// takes effect also if no server answers.
const SIGNED_OUT_COOKIE: &str = "rialto-signed-out";
const SESSION_SECONDS: u64 = 12 * 3_600;
/// Maximum sessions per key; a new one evicts the oldest.
const PER_KEY_MAX: usize = 64;
const SECRET_BYTES: usize = 32;
/// With the account's number, this stands for the key of the link that `--sign-in` prints.
const OPERATOR: &str = "--sign-in=";

#[derive(Debug)]
pub(crate) struct Sessions {
    /// By the id of the key.
    rows: Mutex<HashMap<String, VersionedRow>>,
    /// Held throughout a change.
    writer: Mutex<Option<Writer>>,
    /// Whether the venue has the port for these writes, which needs version 4 of the rules.
    pub(crate) has_port: AtomicBool,
    /// Without the registry, a link from before this time may have been used at another server.
    horizon: AtomicU64,
    /// The account of `--sign-in`.
    operator: Option<AccountId>,
    /// Signs the link that `--sign-in` prints.
    operator_secret: String,
}

#[derive(Clone, Debug, Default)]
struct VersionedRow {
    /// The row's version in the registry; `None` if only this process has the row.
    version: Option<u64>,
    row: Row,
}

/// The sign-ins of one key.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Row {
    key: Option<KeyId>,
    /// Links that were made up to this time count as used.
    used_until: u64,
    /// Oldest first.
    sessions: Vec<Session>,
    /// When a browser last signed out, in Unix milliseconds. Earlier releases do not keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_sign_out: Option<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Session {
    /// When its link was made, in nanoseconds.
    link: u64,
    /// Unix seconds.
    began: u64,
    /// The hash of the cookie; empty after the sign-out.
    hash: String,
}

impl Sessions {
    pub(crate) fn new(
        writer: Option<Writer>,
        operator: Option<AccountId>,
    ) -> Result<Self, Failure> {
        Ok(Self {
            rows: Mutex::default(),
            writer: Mutex::new(writer),
            has_port: AtomicBool::new(false),
            horizon: real_time().0.into(),
            operator,
            operator_secret: random_hex(SECRET_BYTES)?,
        })
    }

    /// The path that `--sign-in` prints.
    pub(crate) fn operators_link(&self) -> Option<String> {
        Some(sign_in::path(&operators_key(self.operator?), &self.operator_secret, MINUTES_MAX))
    }

    /// The grantor of `--sign-in`, if `key` stands for it. A session that was stored for another
    /// account thus never gets this one.
    fn operator_of(&self, key: &str) -> Option<Grantor> {
        self.operator.filter(|account| key == operators_key(*account)).map(Grantor::Operator)
    }

    /// The signer of a token; `None` unless a valid key has signed it.
    pub(crate) fn issuer(&self, token: &Token, keys: &Keys) -> Option<Grantor> {
        if let Some(operator) = self.operator_of(&token.key) {
            return token.is_signed_by(&self.operator_secret).then_some(operator);
        }
        keys.get(&token.key)?.issuer_of(token)
    }

    /// Redeems a token for a session; `None` if it is used. This may wait for a commit.
    pub(crate) fn sign_in(
        &self,
        token: &Token,
        issuer: &Grantor,
        now: Nanos,
    ) -> Result<Option<String>, Failure> {
        let cookie = random_hex(SECRET_BYTES)? + &hex::encode(token.key.as_bytes());
        let new = Session { link: token.issued.0, began: now.second(), hash: hash(&cookie) };
        let key = if let Grantor::Key(key) = issuer { Some(KeyId::clone(key)) } else { None };
        let horizon = if key.is_some() { self.horizon.load(Ordering::Relaxed) } else { 0 };
        let is_new = self.change(&token.key, |row, is_durable| {
            if row.key != key {
                *row = Row { key, ..Row::default() };
            }
            let used_until = row.used_until.max(if is_durable { 0 } else { horizon });
            if new.link <= used_until || row.sessions.iter().any(|it| it.link == new.link) {
                return false;
            }
            row.add(new);
            true
        })?;
        Ok(is_new.then_some(cookie))
    }

    /// Ends a session. This may wait for a commit.
    pub(crate) fn sign_out(&self, session: &str) -> Result<bool, Failure> {
        self.change(&key_of(session).unwrap_or_default(), |row, _| {
            row.last_sign_out = Some(millis(real_time()));
            row.end(session)
        })
    }

    /// When a browser of this grantor last signed out, in Unix milliseconds.
    pub(crate) fn last_sign_out(&self, grantor: &Grantor) -> Option<u64> {
        let key = match grantor {
            Grantor::Key(key) => key.id.clone(),
            Grantor::Operator(account) => operators_key(*account),
        };
        lock(&self.rows).get(&key)?.row.last_sign_out
    }

    /// Stores a key's row if `edit` returns true. It also gets whether the registry will have it.
    fn change(
        &self,
        key: &str,
        edit: impl FnOnce(&mut Row, bool) -> bool,
    ) -> Result<bool, Failure> {
        let mut writer = lock(&self.writer);
        let writer = writer.as_mut().filter(|_| self.has_port.load(Ordering::Relaxed));
        let VersionedRow { mut version, mut row } =
            lock(&self.rows).get(key).cloned().unwrap_or_default();
        if !edit(&mut row, writer.is_some()) {
            return Ok(false);
        }
        if let Some(writer) = writer {
            let write = Write::store(Table::SESSIONS, key, version.into(), &row);
            version = Some(writer.write(&write).map_err(failure)?);
        }
        self.learn(key, version, row);
        Ok(true)
    }

    /// Ends a session whose browser has signed in anew. That is no sign-out: the customer may have
    /// been away. This may wait for a commit.
    pub(crate) fn supersede(&self, session: &str) -> Result<bool, Failure> {
        self.change(&key_of(session).unwrap_or_default(), |row, _| row.end(session))
    }

    /// Takes a row, unless a later version is known.
    pub(crate) fn learn(&self, key: &str, version: Option<u64>, row: Row) {
        let mut rows = lock(&self.rows);
        if rows.get(key).is_none_or(|known| known.version <= version) {
            rows.insert(key.to_owned(), VersionedRow { version, row });
        }
    }

    /// Ends the sessions that only this process knows. Call it when the leader changes, because
    /// they may be signed out at another server meanwhile.
    pub(crate) fn forget_local(&self) {
        self.horizon.store(real_time().0, Ordering::Relaxed);
        for local in lock(&self.rows).values_mut().filter(|known| known.version.is_none()) {
            for session in &mut local.row.sessions {
                session.hash.clear();
            }
        }
    }

    /// The grantor of the request's session cookie, unless the browser has signed out.
    pub(crate) fn caller(&self, headers: &HeaderMap) -> Option<Grantor> {
        self.grantor(cookie(headers).filter(|_| !is_signed_out(headers))?)
    }

    /// The grantor of a session that has not ended.
    pub(crate) fn grantor(&self, session: &str) -> Option<Grantor> {
        let hash = hash(session);
        let now = real_time().second();
        let rows = lock(&self.rows);
        let key = key_of(session)?;
        let row = &rows.get(&key)?.row;
        let is_valid = |known: &Session| known.hash == hash && now < known.began + SESSION_SECONDS;
        if !row.sessions.iter().any(is_valid) {
            return None;
        }
        match &row.key {
            Some(key) => Some(Grantor::Key(Arc::new(key.clone()))),
            None => self.operator_of(&key),
        }
    }
}

impl Row {
    /// Ends a session. Returns whether the row had it.
    fn end(&mut self, session: &str) -> bool {
        let hash = hash(session);
        self.sessions.iter_mut().find(|it| it.hash == hash).map(|it| it.hash.clear()).is_some()
    }

    /// Adds a session. It evicts the sessions whose links have expired, and if the row is full, at
    /// least the oldest. Their links stay used.
    fn add(&mut self, new: Session) {
        let has_expired = |old: &&Session| old.began + 60 * u64::from(MINUTES_MAX) < new.began;
        let expired = self.sessions.iter().take_while(has_expired).count();
        let excess = usize::from(self.sessions.len() >= PER_KEY_MAX);
        for evicted in self.sessions.drain(..expired.max(excess)) {
            self.used_until = self.used_until.max(evicted.link);
        }
        self.sessions.push(new);
    }
}

fn operators_key(account: AccountId) -> String {
    format!("{OPERATOR}{account}")
}

/// Whether a token is that of a link which `--sign-in` has printed.
pub(crate) fn is_operators(token: &Token) -> bool {
    token.key.starts_with(OPERATOR)
}

fn hash(session: &str) -> String {
    hex::encode(&Sha256::digest(session)[..16])
}

/// The id of the key that a session came from. It follows the cookie's random part.
fn key_of(session: &str) -> Option<String> {
    String::from_utf8(hex::decode(session.get(2 * SECRET_BYTES..)?)?).ok()
}

/// The value of Set-Cookie that gives a browser this session, or takes its session away.
pub(crate) fn set_cookie(session: Option<&str>) -> String {
    let (session, age) = session.map_or(("", 0), |session| (session, SESSION_SECONDS));
    format!("{COOKIE_NAME}={session}; Path=/; Max-Age={age}; HttpOnly; SameSite=Strict")
}

/// Whether the request has the mark of a sign-out that no server has confirmed yet.
pub(crate) fn is_signed_out(headers: &HeaderMap) -> bool {
    named(headers, SIGNED_OUT_COOKIE).is_some()
}

/// The value of Set-Cookie that removes the mark of a sign-out, if the request has it.
pub(crate) fn unset_signed_out(headers: &HeaderMap) -> Option<String> {
    is_signed_out(headers).then(|| format!("{SIGNED_OUT_COOKIE}=; Path=/; Max-Age=0"))
}

/// The session id in a request's cookie.
pub(crate) fn cookie(headers: &HeaderMap) -> Option<&str> {
    named(headers, COOKIE_NAME)
}

fn named<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs =
        cookies.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == wanted).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sign_in(sessions: &Sessions, link: &str, now: Nanos) -> Option<String> {
        let token = Token::parse(link.split_once('=')?.1, real_time().max(now))?;
        sessions.sign_in(&token, &sessions.issuer(&token, &Keys::default())?, now).unwrap()
    }

    #[test]
    fn a_link_signs_in_once_and_the_session_lasts_until_it_is_ended_or_old() {
        let [sessions, other] = [7, 7].map(|it| Sessions::new(None, Some(AccountId(it))).unwrap());
        let (link, now) = (sessions.operators_link().unwrap(), real_time());
        assert_eq!(sign_in(&other, &link, now), None);
        assert_eq!(sign_in(&sessions, &link, now.after(Nanos::from_secs(86_400))), None);
        let session = sign_in(&sessions, &link, now).unwrap();
        assert_eq!(sessions.grantor(&session), Some(Grantor::Operator(AccountId(7))));
        assert!(sessions.sign_out(&session).unwrap());
        assert_eq!((sessions.grantor(&session), sign_in(&sessions, &link, now)), (None, None));
        let earlier = now.since(Nanos::from_secs(SESSION_SECONDS));
        let old = sign_in(&sessions, &sessions.operators_link().unwrap(), earlier).unwrap();
        assert_eq!(sessions.grantor(&old), None);
    }

    #[test]
    fn a_stored_session_of_the_printed_link_holds_only_for_its_account() {
        let first = Sessions::new(None, Some(AccountId(7))).unwrap();
        let session = sign_in(&first, &first.operators_link().unwrap(), real_time()).unwrap();
        let key = operators_key(AccountId(7));
        for (account, is_valid) in [(Some(7), true), (Some(8), false), (None, false)] {
            let next = Sessions::new(None, account.map(AccountId)).unwrap();
            next.learn(&key, Some(1), lock(&first.rows)[&key].row.clone());
            assert_eq!(next.grantor(&session).is_some(), is_valid, "{account:?}");
        }
    }

    #[test]
    fn the_link_of_an_evicted_session_stays_used() {
        let sessions = Sessions::new(None, Some(AccountId(7))).unwrap();
        let links = [(); PER_KEY_MAX + 1].map(|()| sessions.operators_link().unwrap());
        let all = links.each_ref().map(|link| sign_in(&sessions, link, real_time()).unwrap());
        assert!(sessions.grantor(&all[0]).is_none() && sessions.grantor(&all[1]).is_some());
        assert_eq!(sign_in(&sessions, &links[0], real_time()), None);
    }
}

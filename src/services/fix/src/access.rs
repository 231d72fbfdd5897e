//! A port's secret as far as the gateway knows it.
//!
//! Only the node can tell whether a password is the port's secret. Its verdict holds while the
//! port's verifier in the event log is unchanged. During that time the gateway judges passwords
//! itself, so that guesses do not make the node back off the gateway's own logins.

use std::net::SocketAddr;
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use rialto_broker::session::ANSWER_MAX;
use rialto_client::{ClientError, Credentials, Protocol, SessionClient};
use rialto_protocol::types::event::PortDefined;
use rialto_protocol::types::{DisconnectPolicy, PortKind, PortName, PortSecret, SessionId};
use rialto_protocol::wire::inquiry::is_back_off;
use rialto_protocol::wire::soup::LoginReject;
use rialto_runtime::sync::lock;
use tokio::task::spawn_blocking;

/// How long a password that the node has refused is not submitted again. A broker that retries an
/// old one would make the node back off from the new one too.
const REFUSAL_MEMORY: Duration = Duration::from_secs(20);
/// How long a login that has not reached order entry counts, unless a later one has. A broker that
/// is locked out tries again within this time.
const OUTAGE_MEMORY: Duration = Duration::from_mins(1);

/// Identifies a port's secret in the event log; `None` while the port is not defined.
pub(crate) type Verifier = Option<[u8; 32]>;

#[derive(Debug, Default)]
pub(crate) struct Access {
    state: Mutex<AccessState>,
    /// Empty while the port is not defined.
    kind: OnceLock<Option<PortKind>>,
    /// Held while the node is asked, so that the next logon benefits from the answer.
    asking: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct AccessState {
    verifier: Verifier,
    keeps_orders: bool,
    /// From the secrets file, or from the last logon.
    secret: Option<PortSecret>,
    /// Whether the node has accepted `secret` under this verifier.
    is_confirmed: bool,
    refused: Option<RefusedSecret>,
    /// The time of the last login, if order entry has not answered it.
    unanswered_at: Option<Instant>,
}

/// The last secret that the node has refused.
#[derive(Debug)]
struct RefusedSecret {
    secret: PortSecret,
    at: Instant,
}

/// Why a password is not accepted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Denial {
    Wrong,
    /// The node gave no verdict, for this reason.
    Unverified(String),
}

/// The node's verdict on a secret, by the outcome of a login.
fn verdict(login: Result<(), &ClientError>) -> Result<(), Denial> {
    let Err(error) = login else { return Ok(()) };
    match error {
        // The node checks the secret before the session.
        ClientError::Refused(LoginReject::SessionNotAvailable)
        | ClientError::RefusedBecause(LoginReject::SessionNotAvailable, _) => Ok(()),
        ClientError::RefusedBecause(_, why) if is_back_off(why) => {
            Err(Denial::Unverified(error.to_string()))
        }
        ClientError::Refused(_) | ClientError::RefusedBecause(..) => Err(Denial::Wrong),
        _ => Err(Denial::Unverified(error.to_string())),
    }
}

pub(crate) fn credentials(port: PortName, secret: &PortSecret) -> Credentials {
    Credentials::new(&port.text(), &secret.reveal()).expect("a name and a secret fit a login")
}

/// Compares secrets in constant time.
fn is_same(one: &PortSecret, other: &PortSecret) -> bool {
    let [one, other] = [one, other].map(|secret| credentials(PortName::BLANK, secret).secret);
    one.iter().zip(other).fold(0, |all, (one, other)| all | (one ^ other)) == 0
}

impl Access {
    pub(crate) fn on_port_defined(&self, port: &PortDefined) {
        self.learn_kind(port);
        let mut state = lock(&self.state);
        if state.verifier.replace(port.verifier) != Some(port.verifier) {
            state.is_confirmed = false;
            state.refused = None;
        }
        state.keeps_orders =
            DisconnectPolicy::from_byte(port.disconnect) == Some(DisconnectPolicy::Keep);
    }

    pub(crate) fn verifier(&self) -> Verifier {
        lock(&self.state).verifier
    }

    pub(crate) fn is_order_entry(&self) -> bool {
        self.kind.get() == Some(&Some(PortKind::OrderEntry))
    }

    pub(crate) fn is_drop_copy(&self) -> bool {
        self.kind.get() == Some(&Some(PortKind::DropCopy))
    }

    pub(crate) fn may_be_drop_copy(&self) -> bool {
        self.kind.get().is_none_or(|kind| *kind == Some(PortKind::DropCopy))
    }

    pub(crate) fn learn_kind(&self, port: &PortDefined) {
        let _never_changes = self.kind.set(PortKind::from_byte(port.kind));
    }

    /// Whether the port takes orders, and leaves them open when its OUCH session ends.
    pub(crate) fn keeps_orders(&self) -> bool {
        let state = lock(&self.state);
        self.is_order_entry() && state.keeps_orders
    }

    /// Takes a secret from the secrets file, unless the node has confirmed one.
    pub(crate) fn offer(&self, secret: &PortSecret) {
        let mut state = lock(&self.state);
        if !state.is_confirmed {
            state.secret = Some(secret.clone());
        }
    }

    /// Checks a Logon's password. Returns the verifier for as long as which the logon is valid.
    /// Unless `is_log_live`, the verifier may be outdated, so the node is asked first.
    pub(crate) async fn verify(
        &self,
        exchange: SocketAddr,
        port: PortName,
        password: &str,
        is_log_live: bool,
    ) -> Result<Verifier, Denial> {
        let password = PortSecret::new(password).ok_or(Denial::Wrong)?;
        let _asking = self.asking.lock().await;
        let (verifier, is_known) = {
            let state = lock(&self.state);
            let known = state.secret.as_ref().filter(|_| state.is_confirmed);
            let is_known = known.map(|secret| is_same(secret, &password));
            let is_refused = state.refused.as_ref().is_some_and(|refused| {
                is_same(&refused.secret, &password) && refused.at.elapsed() < REFUSAL_MEMORY
            });
            match is_known {
                Some(true) if is_log_live => return Ok(state.verifier),
                Some(false) if is_log_live => return Err(Denial::Wrong),
                _ if is_refused => return Err(Denial::Wrong),
                _ => (state.verifier, is_known == Some(true)),
            }
        };
        // A login to a session that does not exist is checked and then refused. Unlike a real one,
        // it neither replaces the port's OUCH session nor enters the log.
        let credentials = credentials(port, &password);
        let login = spawn_blocking(move || {
            let none = SessionId::new("FIX LOGON").expect("ten characters fit");
            SessionClient::login_by(Protocol::Soup, exchange, credentials, none, 0, ANSWER_MAX)
        });
        let login = login.await.map_err(|error| Denial::Unverified(error.to_string()))?;
        self.note_answer(login.as_ref().map(|_| ()));
        let verdict = verdict(login.as_ref().map(|_| ()));
        self.learn(&password, verifier, &verdict);
        match verdict {
            Err(Denial::Unverified(_)) if is_known => Ok(verifier),
            verdict => verdict.map(|()| verifier),
        }
    }

    /// Records the node's verdict on a secret that was submitted under this verifier.
    fn learn(&self, secret: &PortSecret, verifier: Verifier, verdict: &Result<(), Denial>) {
        let mut state = lock(&self.state);
        match verdict {
            _ if state.verifier != verifier => {}
            Ok(()) => {
                state.secret = Some(secret.clone());
                state.is_confirmed = true;
            }
            Err(Denial::Wrong) => {
                if state.secret.take_if(|known| is_same(known, secret)).is_some() {
                    state.is_confirmed = false;
                }
                state.refused = Some(RefusedSecret { secret: secret.clone(), at: Instant::now() });
            }
            Err(Denial::Unverified(_)) => {}
        }
    }

    /// Records the outcome of the port's own login. A refusal does not say why, and may be a
    /// back-off that another program has caused; so it does not count against a confirmed secret.
    pub(crate) fn on_login(
        &self,
        secret: &PortSecret,
        verifier: Verifier,
        login: Result<(), &ClientError>,
    ) {
        self.note_answer(login);
        if !lock(&self.state).is_confirmed {
            self.learn(secret, verifier, &verdict(login));
        }
    }

    /// A refusal is an answer too, so a broker with a wrong password raises no alarm.
    fn note_answer(&self, login: Result<(), &ClientError>) {
        let is_answered = matches!(
            login,
            Ok(()) | Err(ClientError::Refused(_) | ClientError::RefusedBecause(..))
        );
        lock(&self.state).unanswered_at = (!is_answered).then(Instant::now);
    }

    /// Whether the gateway has lately failed to reach order entry for this port.
    pub(crate) fn is_cut_off(&self) -> bool {
        lock(&self.state).unanswered_at.is_some_and(|at| at.elapsed() < OUTAGE_MEMORY)
    }

    /// The secret to log in with, if the port takes orders.
    pub(crate) fn login(&self) -> Option<(PortSecret, Verifier)> {
        let state = lock(&self.state);
        state
            .secret
            .clone()
            .filter(|_| self.is_order_entry())
            .map(|secret| (secret, state.verifier))
    }
}

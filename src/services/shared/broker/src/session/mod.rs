//! An OUCH session that reconnects whenever it ends. In a cluster the order entry address floats
//! with the leader, so after a failover the next login reaches the new leader.

mod connection;
mod handler;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use connection::Connection;
pub use connection::is_barrier;
pub use handler::SessionHandler;
use rialto_client::{ClientError, Credentials, SessionClient};
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::soup::LoginReject;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// Timeout of a login, and of the response to a request.
pub const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Delay before reconnecting.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);
/// Interval at which that delay checks whether a trading day has begun or ended.
const DAY_POLL: Duration = Duration::from_millis(10);
/// A secret that is refused this soon causes no warning: after a founding or a rotation of the key,
/// the leader takes a moment to give the API's port its secret.
const SECRET_GRACE: Duration = Duration::from_secs(2);

/// An OUCH session that logs in again whenever it is lost.
#[derive(Debug)]
pub struct ReconnectingSession<T: SessionHandler> {
    address: SocketAddr,
    credentials: Credentials,
    handler: T,
    jobs: mpsc::Receiver<T::Job>,
    is_up: Arc<AtomicBool>,
    /// [`SessionHandler::open_day`] at the last login.
    day: Option<SessionId>,
}

/// The orderly end of a login.
enum End {
    ByExchange,
    Released,
}

impl<T: SessionHandler> ReconnectingSession<T> {
    /// A session that sends `jobs` through the port of these credentials. It sets `is_up` while it
    /// is ready for them.
    pub const fn new(
        address: SocketAddr,
        credentials: Credentials,
        handler: T,
        jobs: mpsc::Receiver<T::Job>,
        is_up: Arc<AtomicBool>,
    ) -> Self {
        Self { address, credentials, handler, jobs, is_up, day: None }
    }

    /// Gives back the queue of jobs, for a session with other credentials.
    pub fn into_jobs(self) -> mpsc::Receiver<T::Job> {
        self.jobs
    }

    /// Runs the session and its reconnects, and passes the outcome of each login to `on_login`. It
    /// never returns.
    pub async fn run(&mut self, on_login: impl FnMut(Result<(), &ClientError>)) {
        self.run_while(|| true, std::future::pending, on_login).await;
    }

    /// As [`ReconnectingSession::run`], for a port that other programs use too. Returns if
    /// `may_log_in` objects to a login, or logs out and returns once the future of `released` ends.
    /// A login that is under way is completed first, so that its session ends by a logout too.
    pub async fn run_while<F: Future<Output = ()>>(
        &mut self,
        may_log_in: impl Fn() -> bool,
        released: impl Fn() -> F,
        mut on_login: impl FnMut(Result<(), &ClientError>),
    ) {
        let started = Instant::now();
        let mut last_error = String::new();
        while may_log_in() {
            self.day = self.handler.open_day();
            let login = self.log_in().await;
            on_login(login.as_ref().map(|_| ()));
            let ended = match login {
                Ok(client) => {
                    last_error.clear();
                    self.serve(client, released()).await
                }
                Err(error) => Err(error),
            };
            self.is_up.store(false, Ordering::Relaxed);

            let port = self.credentials.name;
            match &ended {
                Ok(End::Released) => {
                    tracing::info!("{port}: logged out; the port is free for other programs");
                    return;
                }
                Ok(End::ByExchange) => {
                    tracing::info!("{port}: the exchange ended the OUCH session; reconnecting");
                }
                Err(error) if is_early_refusal(error, started.elapsed()) => {
                    tracing::info!("{port}: {error}; trying again, as the secret may be new");
                }
                // An error is logged only once, because at night every attempt fails alike.
                Err(error) if last_error == error.to_string() => {}
                Err(error) => {
                    last_error = error.to_string();
                    self.log_failure(error);
                }
            }
            // After a broken connection another host may lead, whose gateway must keep the port.
            // So only an orderly end or a refusal lets a new day cut the delay short.
            let is_orderly = ended.err().is_none_or(|error| refusal(&error).is_some());
            reconnect_delay(|| is_orderly && self.handler.open_day() != self.day).await;
        }
    }

    async fn log_in(&self) -> Result<SessionClient, ClientError> {
        let address = self.address;
        let credentials = self.credentials;
        let session = if self.handler.has_parked_orders() {
            SessionId::PARKED
        } else {
            self.handler.current_session()
        };
        let login = move || SessionClient::login(address, credentials, session, 0, ANSWER_MAX);
        let failed = |error: tokio::task::JoinError| ClientError::Io {
            action: "log in",
            source: error.into(),
        };
        tokio::task::spawn_blocking(login).await.map_err(failed)?
    }

    /// Sends jobs until the exchange ends the session, or the port is released.
    async fn serve(
        &mut self,
        client: SessionClient,
        released: impl Future<Output = ()>,
    ) -> Result<End, ClientError> {
        let mut connection = Connection::begin(self, client)?;
        tokio::select! {
            served = connection.serve() => served.map(|()| End::ByExchange),
            () = released => connection.log_out().map(|()| End::Released),
        }
    }

    fn log_failure(&self, error: &ClientError) {
        let port = self.credentials.name;
        // The login asks for the current session and its next message, so the exchange has only one
        // reason for this code.
        if refusal(error) == Some(LoginReject::SessionNotAvailable) {
            tracing::info!("{port}: no trading day is open; waiting for the next");
        } else {
            tracing::warn!("{port}: OUCH session down: {error}; reconnecting");
        }
    }
}

/// The reason, if the exchange has refused a login.
const fn refusal(error: &ClientError) -> Option<LoginReject> {
    match error {
        ClientError::Refused(why) | ClientError::RefusedBecause(why, _) => Some(*why),
        _ => None,
    }
}

fn is_early_refusal(error: &ClientError, since_start: Duration) -> bool {
    refusal(error) == Some(LoginReject::NotAuthorized) && since_start < SECRET_GRACE
}

/// Waits before the next login. Neither a day's first orders nor the cancels after its close may
/// wait, so the delay ends when the day changes.
async fn reconnect_delay(has_day_changed: impl Fn() -> bool) {
    let _same_day = timeout(RECONNECT_DELAY, async {
        while !has_day_changed() {
            sleep(DAY_POLL).await;
        }
    })
    .await;
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_reconnect_delay_ends_with_a_change_of_the_day() {
        let start = Instant::now();
        reconnect_delay(|| false).await;
        assert_eq!(start.elapsed(), RECONNECT_DELAY);

        let opening = Instant::now() + 3 * DAY_POLL;
        reconnect_delay(|| Instant::now() >= opening).await;
        assert_eq!(Instant::now(), opening);
    }

    #[test]
    fn a_refused_secret_is_excused_only_at_first() {
        let secret = ClientError::Refused(LoginReject::NotAuthorized);
        assert!(is_early_refusal(&secret, RECONNECT_DELAY));
        assert!(!is_early_refusal(&secret, SECRET_GRACE));
        let other = ClientError::Refused(LoginReject::SessionNotAvailable);
        assert!(!is_early_refusal(&other, Duration::ZERO));
    }
}

//! An OUCH session that reconnects whenever it ends. In a cluster the order entry address floats
//! with the leader, so after a failover the next login reaches the new leader.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Credentials, Incoming, SessionClient};
use rialto_protocol::types::SessionId;
use rialto_protocol::types::event::Event;
use rialto_protocol::wire::ouch::{AccountQuery, Options, REQUEST_BYTES_MAX};
use rialto_protocol::wire::soup::LoginReject;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use crate::ledger::Answer;

/// Timeout of a login, and of the response to a request.
pub const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Delay before reconnecting.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);
/// Interval at which that delay checks whether a trading day has begun or ended.
const DAY_POLL: Duration = Duration::from_millis(10);
/// A secret that is refused this soon causes no warning: after a founding or a rotation of the key,
/// the leader takes a moment to give the API's port its secret.
const SECRET_GRACE: Duration = Duration::from_secs(2);
/// Interval at which an idle session is polled, so that it sends its heartbeats.
const IDLE_POLL: Duration = Duration::from_millis(500);
/// Jobs sent per flush.
const BATCH_MAX: usize = 64;
/// How long a request may stay unanswered before a barrier follows it.
const BARRIER_DELAY: Duration = Duration::from_millis(2);
/// The `UserRefIdx` of barriers. On channel 0, a late barrier of an earlier session would pass for
/// the initial Account Query of the next.
const BARRIER_CHANNEL: u8 = 255;

/// Whether this event answers a barrier of the port in its header: see
/// [`SessionHandler::needs_barrier`].
#[must_use]
pub const fn is_barrier(event: &Event<'_>) -> bool {
    matches!(event, Event::AccountAnswered(answer) if answer.user_ref_idx == BARRIER_CHANNEL)
}

fn is_early_refusal(error: &ClientError, since_start: Duration) -> bool {
    let (ClientError::Refused(why) | ClientError::RefusedBecause(why, _)) = error else {
        return false;
    };
    *why == LoginReject::NotAuthorized && since_start < SECRET_GRACE
}

/// Whether a login was refused because no trading day is open. It asks for the current session and
/// its next message, so the exchange has no other reason for this code.
const fn is_between_days(error: &ClientError) -> bool {
    matches!(
        error,
        ClientError::Refused(LoginReject::SessionNotAvailable)
            | ClientError::RefusedBecause(LoginReject::SessionNotAvailable, _)
    )
}

/// The application's side of a [`ReconnectingSession`]: encodes its requests and watches the event
/// log for responses.
pub trait SessionHandler: Send + Sync + 'static {
    /// A request to send.
    type Job: Send;

    /// Called after each login. The receiver gets [`Answer::Ready`] when the event log has the
    /// response to the session's initial Account Query. By then the log also has the responses to
    /// all requests that earlier sessions delivered.
    fn begin(&self) -> oneshot::Receiver<Answer>;

    /// Called when the event log may have new events: after receiving from the exchange, and after
    /// sending to it.
    fn heard(&self);

    /// Called when the session is ready; `next` is the next `UserRefNum`. Requests that earlier
    /// sessions did not deliver can be resent here.
    ///
    /// # Errors
    /// If sending fails.
    fn resume(&self, _session: &mut SessionClient, _next: &mut u32) -> Result<(), ClientError> {
        Ok(())
    }

    /// The session of the trading day that is open in the event log. When it changes, the next
    /// login does not wait for the reconnect delay.
    fn open_day(&self) -> Option<SessionId> {
        None
    }

    /// Whether the day has ended with open orders. The session then logs in for their cancels.
    fn has_parked_orders(&self) -> bool {
        false
    }

    /// Whether the engine may ignore this job. The others set no timer for a barrier.
    fn may_be_ignored(&self, _job: &Self::Job) -> bool {
        true
    }

    /// Called some milliseconds after jobs were sent. Returns whether one of them still lacks its
    /// response and needs a barrier behind it.
    ///
    /// The engine ignores a cancel or replace that has no effect, but answers an Account Query in
    /// order. So once the event log has the barrier's response ([`is_barrier`]), the requests sent
    /// before this call will never get another. Barriers are answered in order; those that are
    /// still open at [`Answer::Ready`] were lost with their session.
    fn needs_barrier(&self) -> bool {
        false
    }

    /// Asked while a session is not ready. Returns whether the event log stands still within the
    /// trading day of this session, so that the `UserRefNum`s in it name the same orders.
    ///
    /// If so, the session stays logged in until the log moves again, and carries cancels meanwhile:
    /// unlike all other requests, even a Mass Cancel, they need no new `UserRefNum`.
    fn is_stalled_in(&self, _session: SessionId) -> bool {
        false
    }

    /// Called once before [`SessionHandler::send_if_cancel`]. Cancels that earlier sessions may not
    /// have delivered can be resent here.
    ///
    /// # Errors
    /// If sending fails.
    fn resume_cancels(&self, _session: &mut SessionClient) -> Result<(), ClientError> {
        Ok(())
    }

    /// Takes the place of [`SessionHandler::send`] while the session carries only cancels. The log
    /// has their responses after [`Answer::Ready`].
    ///
    /// # Errors
    /// If sending fails.
    fn send_if_cancel(
        &self,
        _session: &mut SessionClient,
        _job: Self::Job,
    ) -> Result<(), ClientError> {
        Ok(())
    }

    /// Queues a job's message, and increments `next` if the message uses that `UserRefNum`.
    ///
    /// # Errors
    /// If sending fails.
    fn send(
        &self,
        session: &mut SessionClient,
        next: &mut u32,
        job: Self::Job,
    ) -> Result<(), ClientError>;
}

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

    /// Runs the session and its reconnects; never returns.
    pub async fn run(mut self) {
        self.run_observed(|_| {}).await;
    }

    /// Gives back the queue of jobs, for a session with other credentials.
    pub fn into_jobs(self) -> mpsc::Receiver<T::Job> {
        self.jobs
    }

    /// Like [`ReconnectingSession::run`], and passes the outcome of each login to `on_login`.
    pub async fn run_observed(&mut self, mut on_login: impl FnMut(Result<(), &ClientError>)) {
        let port = self.credentials.name;
        let (started, mut last_error) = (Instant::now(), String::new());
        loop {
            self.day = self.handler.open_day();
            let login = self.log_in().await;
            on_login(login.as_ref().map(|_| ()));
            let error = match login {
                Ok(session) => {
                    last_error.clear();
                    self.serve(session).await.err()
                }
                Err(error) => Some(error),
            };
            self.is_up.store(false, Ordering::Relaxed);
            // After any other error another host may lead, whose gateway must keep the port.
            let follows_day = matches!(
                error,
                None | Some(ClientError::Refused(_) | ClientError::RefusedBecause(..))
            );
            match error {
                Some(error) if is_early_refusal(&error, started.elapsed()) => {
                    tracing::info!("{port}: {error}; trying again, as the secret may be new");
                }
                // Log an error only once: between trading days every attempt fails alike.
                Some(error) if last_error != error.to_string() => {
                    last_error = error.to_string();
                    if is_between_days(&error) {
                        tracing::info!("{port}: no trading day is open; waiting for the next");
                    } else {
                        tracing::warn!("{port}: OUCH session down: {error}; reconnecting");
                    }
                }
                Some(_) => {}
                None => {
                    last_error.clear();
                    tracing::info!("{port}: the exchange ended the OUCH session; reconnecting");
                }
            }
            reconnect_delay(|| follows_day && self.handler.open_day() != self.day).await;
        }
    }

    async fn log_in(&self) -> Result<SessionClient, ClientError> {
        let (address, credentials) = (self.address, self.credentials);
        let session =
            if self.handler.has_parked_orders() { SessionId::PARKED } else { SessionId::BLANK };
        let login = move || SessionClient::login(address, credentials, session, 0, ANSWER_MAX);
        let failed = |error: tokio::task::JoinError| ClientError::Io {
            action: "log in",
            source: error.into(),
        };
        tokio::task::spawn_blocking(login).await.map_err(failed)?
    }

    /// Sends jobs until the exchange ends the session.
    async fn serve(&mut self, mut session: SessionClient) -> Result<(), ClientError> {
        let io = |source| ClientError::Io { action: "wait for the exchange", source };
        let socket = session_socket(&session).map_err(io)?;
        let mut queried = self.handler.begin();
        session.send(&[AccountQuery::KIND])?;
        let mut queried_at = Instant::now();
        let mut next = 0;
        let mut batch = Vec::with_capacity(BATCH_MAX);
        let mut barrier = pin!(sleep(Duration::ZERO));
        let mut is_barrier_due = false;
        let mut only_cancels = false;
        loop {
            let was_stalled = only_cancels;
            only_cancels = next == 0 && self.handler.is_stalled_in(session.session());
            if only_cancels {
                queried_at = Instant::now();
            }
            if only_cancels && !was_stalled {
                let port = self.credentials.name;
                tracing::warn!("{port}: the OUCH session carries only cancels until the log moves");
                self.handler.resume_cancels(&mut session)?;
                session.flush()?;
            }
            let takes_jobs = next > 0 || only_cancels;
            let mut may_need_barrier = false;
            tokio::select! {
                ready = socket.readable() => {
                    ready.map_err(io)?;
                    if drain(&socket, &mut session)? {
                        return Ok(());
                    }
                    self.handler.heard();
                }
                answer = &mut queried, if !queried.is_terminated() => {
                    if let Ok(Answer::Ready { next: number }) = answer {
                        next = number;
                        // The log may have been a day behind at the login.
                        self.day = self.handler.open_day();
                        self.handler.resume(&mut session, &mut next)?;
                        session.flush()?;
                        may_need_barrier = true;
                        self.is_up.store(true, Ordering::Relaxed);
                        tracing::info!("{}: OUCH session up", self.credentials.name);
                    }
                }
                _count = self.jobs.recv_many(&mut batch, BATCH_MAX), if takes_jobs => {
                    let may_be_ignored = |job| self.handler.may_be_ignored(job);
                    may_need_barrier = !only_cancels && batch.iter().any(may_be_ignored);
                    for job in batch.drain(..) {
                        if only_cancels {
                            self.handler.send_if_cancel(&mut session, job)?;
                        } else {
                            self.handler.send(&mut session, &mut next, job)?;
                        }
                    }
                    session.flush()?;
                    // Catch up on other events while the exchange works, so that the response does
                    // not queue behind them.
                    self.handler.heard();
                }
                () = &mut barrier, if is_barrier_due => {
                    is_barrier_due = false;
                    self.handler.heard();
                    if self.handler.needs_barrier() {
                        send_barrier(&mut session)?;
                    }
                }
                () = sleep(IDLE_POLL) => {
                    if next == 0 && queried_at.elapsed() > ANSWER_MAX {
                        let what = "Account Query response in the event log";
                        return Err(ClientError::Timeout { what, after: ANSWER_MAX });
                    }
                    while session.receive(Duration::ZERO)?.is_some() {}
                }
            }
            if may_need_barrier && !is_barrier_due {
                barrier.as_mut().reset((Instant::now() + BARRIER_DELAY).into());
                is_barrier_due = true;
            }
        }
    }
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

fn send_barrier(session: &mut SessionClient) -> Result<(), ClientError> {
    let options = Options { user_ref_idx: BARRIER_CHANNEL, ..Options::default() };
    let mut message = [0; REQUEST_BYTES_MAX];
    let length = AccountQuery::emit(&options, &mut message);
    session.send(&message[..length])?;
    session.flush()
}

/// A duplicate of the session's socket, registered with the runtime for readiness.
fn session_socket(session: &SessionClient) -> io::Result<TcpStream> {
    TcpStream::from_std(session.as_fd().try_clone_to_owned()?.into())
}

/// Drains the socket. Returns whether the exchange has ended the session.
fn drain(socket: &TcpStream, session: &mut SessionClient) -> Result<bool, ClientError> {
    let mut outcome = Ok(false);
    // Returning `WouldBlock` clears the runtime's readiness flag.
    let _would_block = socket.try_io(Interest::READABLE, || -> io::Result<()> {
        outcome = loop {
            match session.receive(Duration::ZERO) {
                Ok(Some(Incoming::EndOfSession)) => break Ok(true),
                Ok(Some(Incoming::Message { .. })) => {}
                Ok(None) => break Ok(false),
                Err(error) => break Err(error),
            }
        };
        Err(ErrorKind::WouldBlock.into())
    });
    outcome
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

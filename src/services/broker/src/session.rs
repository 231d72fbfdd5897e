//! A session of one port, which is kept: if it ends, another login replaces it. The address of
//! order entry moves with the leader of a cluster, so the next login finds the new one.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Credentials, Incoming, SessionClient};
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::ouch::AccountQuery;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use crate::ledger::Answer;

/// Longest wait for a login, and for the answer to a request.
pub const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Pause before another login.
const RETRY: Duration = Duration::from_secs(1);
/// Interval at which the session is read and sends its heartbeats, also without requests.
const LOOK: Duration = Duration::from_millis(500);
/// Jobs that leave together.
const BATCH_MAX: usize = 64;

/// What a program sends through its session, and how it learns the answers.
pub trait Trade: Send + Sync + 'static {
    /// Something to send.
    type Job: Send;

    /// Receives [`Answer::Ready`] when the event log has the answer to the question with which a
    /// session begins. By then it has the answers to all that the exchange got through earlier
    /// sessions.
    fn begin(&self) -> oneshot::Receiver<Answer>;

    /// The exchange has sent something, so the event log has news.
    fn heard(&self);

    /// The session begins; `next` is the number for the next order. What earlier sessions lost can
    /// be queued again here.
    ///
    /// # Errors
    /// Those of the session.
    fn resume(&self, _session: &mut SessionClient, _next: &mut u32) -> Result<(), ClientError> {
        Ok(())
    }

    /// Queues a job's message, and raises `next` if the message uses that number.
    ///
    /// # Errors
    /// Those of the session.
    fn send(
        &self,
        session: &mut SessionClient,
        next: &mut u32,
        job: Self::Job,
    ) -> Result<(), ClientError>;
}

/// Keeps a session with the exchange.
#[derive(Debug)]
pub struct Keeper<T: Trade> {
    address: SocketAddr,
    credentials: Credentials,
    trade: T,
    jobs: mpsc::Receiver<T::Job>,
    is_up: Arc<AtomicBool>,
}

impl<T: Trade> Keeper<T> {
    /// Sends the `jobs` through the port of these credentials. `is_up` is true while they can be
    /// sent.
    pub const fn new(
        address: SocketAddr,
        credentials: Credentials,
        trade: T,
        jobs: mpsc::Receiver<T::Job>,
        is_up: Arc<AtomicBool>,
    ) -> Self {
        Self { address, credentials, trade, jobs, is_up }
    }

    /// Keeps a session open, and never returns.
    pub async fn run(mut self) {
        let port = self.credentials.name;
        let mut last_error = String::new();
        loop {
            let error = match self.log_in().await {
                Ok(session) => {
                    last_error.clear();
                    self.serve(session).await.err()
                }
                Err(error) => Some(error),
            };
            self.is_up.store(false, Ordering::Relaxed);
            match error {
                // Between two trading days the same error comes each second.
                Some(error) if last_error != error.to_string() => {
                    last_error = error.to_string();
                    tracing::warn!("{port}: no orders can be sent: {last_error}; trying again");
                }
                Some(_) => {}
                None => {
                    last_error.clear();
                    tracing::info!(
                        "{port}: the exchange has ended the session; logging in to the next"
                    );
                }
            }
            sleep(RETRY).await;
        }
    }

    async fn log_in(&self) -> Result<SessionClient, ClientError> {
        let (address, credentials) = (self.address, self.credentials);
        let login =
            move || SessionClient::login(address, credentials, SessionId::BLANK, 0, ANSWER_MAX);
        let failed = |error: tokio::task::JoinError| ClientError::Io {
            action: "log in",
            source: error.into(),
        };
        tokio::task::spawn_blocking(login).await.map_err(failed)?
    }

    /// Sends what is asked for until the exchange ends the session.
    async fn serve(&mut self, mut session: SessionClient) -> Result<(), ClientError> {
        let io = |source| ClientError::Io { action: "wait for the exchange", source };
        let socket = session_socket(&session).map_err(io)?;
        let mut begun = self.trade.begin();
        session.send(&[AccountQuery::KIND])?;
        let asked = Instant::now();
        let mut next = 0;
        let mut due = Vec::with_capacity(BATCH_MAX);
        loop {
            tokio::select! {
                ready = socket.readable() => {
                    ready.map_err(io)?;
                    if read(&socket, &mut session)? {
                        return Ok(());
                    }
                    self.trade.heard();
                }
                answer = &mut begun, if !begun.is_terminated() => {
                    if let Ok(Answer::Ready { next: number }) = answer {
                        next = number;
                        self.trade.resume(&mut session, &mut next)?;
                        session.flush()?;
                        self.is_up.store(true, Ordering::Relaxed);
                        tracing::info!("{}: orders can be sent", self.credentials.name);
                    }
                }
                _count = self.jobs.recv_many(&mut due, BATCH_MAX), if next > 0 => {
                    for job in due.drain(..) {
                        self.trade.send(&mut session, &mut next, job)?;
                    }
                    session.flush()?;
                    // While the exchange works on it, the log may have news of others, which the
                    // answer would have to wait for.
                    self.trade.heard();
                }
                () = sleep(LOOK) => {
                    if next == 0 && asked.elapsed() > ANSWER_MAX {
                        let what = "answer in the event log";
                        return Err(ClientError::Timeout { what, after: ANSWER_MAX });
                    }
                    while session.receive(Duration::ZERO)?.is_some() {}
                }
            }
        }
    }
}

/// The session's socket, to wait for.
fn session_socket(session: &SessionClient) -> io::Result<TcpStream> {
    TcpStream::from_std(session.as_fd().try_clone_to_owned()?.into())
}

/// Reads all that has come. Returns whether the exchange has ended the session.
fn read(socket: &TcpStream, session: &mut SessionClient) -> Result<bool, ClientError> {
    let mut outcome = Ok(false);
    // The socket counts as readable until this says that nothing is left.
    let _nothing_left = socket.try_io(Interest::READABLE, || -> io::Result<()> {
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

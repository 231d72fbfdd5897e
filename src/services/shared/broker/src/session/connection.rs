//! One login of a reconnecting session: it learns the next `UserRefNum` from the event log, and
//! then writes jobs and barriers to the exchange. The messages that it receives are discarded.

use std::io::{self, ErrorKind};
use std::os::fd::AsFd as _;
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rialto_client::{ClientError, Incoming, SessionClient};
use rialto_protocol::types::event::Event;
use rialto_protocol::wire::ouch::{AccountQuery, Options, REQUEST_BYTES_MAX};
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::{Sleep, sleep};

use super::{ANSWER_MAX, ReconnectingSession, SessionHandler};
use crate::ledger::Answer;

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

pub(super) struct Connection<'a, T: SessionHandler> {
    session: &'a mut ReconnectingSession<T>,
    client: SessionClient,
    /// A duplicate of the client's socket, registered with the runtime for readiness.
    socket: TcpStream,
    phase: Phase,
    /// Gets the response to the initial Account Query.
    query: oneshot::Receiver<Answer>,
    /// The start of the timeout for that response. It does not run while the log is stalled.
    queried_at: Instant,
    /// The next `UserRefNum`; 0 until the query is answered, and if the numbers are exhausted.
    next: u32,
    barrier_timer: Pin<Box<Sleep>>,
    is_barrier_timer_armed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The next `UserRefNum` is unknown, and jobs wait in their queue.
    Starting,
    /// That number is unknown because the event log is stalled. Only cancels are sent.
    CancelsOnly,
    Ready,
}

/// The state of the session after its socket was read.
#[derive(PartialEq, Eq)]
enum Received {
    StillOpen,
    EndOfSession,
}

impl<'a, T: SessionHandler> Connection<'a, T> {
    /// Sends the initial Account Query.
    pub(super) fn begin(
        session: &'a mut ReconnectingSession<T>,
        mut client: SessionClient,
    ) -> Result<Self, ClientError> {
        let socket = client.as_fd().try_clone_to_owned().map_err(wait_failed)?;
        let socket = TcpStream::from_std(socket.into()).map_err(wait_failed)?;
        let query = session.handler.begin(&client);
        client.send(&[AccountQuery::KIND])?;
        Ok(Self {
            session,
            client,
            socket,
            phase: Phase::Starting,
            query,
            queried_at: Instant::now(),
            next: 0,
            barrier_timer: Box::pin(sleep(Duration::ZERO)),
            is_barrier_timer_armed: false,
        })
    }

    /// Sends jobs until the exchange ends the session.
    pub(super) async fn serve(&mut self) -> Result<(), ClientError> {
        let mut batch = Vec::with_capacity(BATCH_MAX);
        loop {
            self.update_phase()?;
            let takes_jobs = self.phase != Phase::Starting;
            let awaits_query = !self.query.is_terminated();
            tokio::select! {
                ready = self.socket.readable() => {
                    ready.map_err(wait_failed)?;
                    if self.drain_socket()? == Received::EndOfSession {
                        return Ok(());
                    }
                    self.session.handler.on_messages();
                }
                answer = &mut self.query, if awaits_query => {
                    if let Ok(Answer::Ready { next }) = answer {
                        self.become_ready(next)?;
                    }
                }
                _count = self.session.jobs.recv_many(&mut batch, BATCH_MAX), if takes_jobs => {
                    self.send_batch(&mut batch)?;
                }
                () = &mut self.barrier_timer, if self.is_barrier_timer_armed => {
                    self.send_barrier_if_needed()?;
                }
                () = sleep(IDLE_POLL) => self.poll_idle()?,
            }
        }
    }

    pub(super) fn log_out(mut self) -> Result<(), ClientError> {
        // Closing a socket with unread bytes resets it, which could discard the Logout Request.
        discard_messages(&mut self.client)?;
        self.client.logout()
    }

    fn update_phase(&mut self) -> Result<(), ClientError> {
        let handler = &self.session.handler;
        if self.next > 0 {
            self.phase = Phase::Ready;
        } else if handler.is_stalled_in(self.client.session()) {
            self.queried_at = Instant::now();
            if self.phase != Phase::CancelsOnly {
                self.phase = Phase::CancelsOnly;
                let port = self.session.credentials.name;
                tracing::warn!("{port}: the OUCH session carries only cancels until the log moves");
                handler.resume_cancels(&mut self.client)?;
                self.client.flush()?;
            }
        } else {
            self.phase = Phase::Starting;
        }
        Ok(())
    }

    fn become_ready(&mut self, next: u32) -> Result<(), ClientError> {
        self.next = next;
        // The log may have been a day behind at the login.
        self.session.day = self.session.handler.open_day();
        self.session.handler.resume(&mut self.client, &mut self.next)?;
        self.client.flush()?;
        // The cancels that were sent before, and the requests that were just resent, may need one.
        self.arm_barrier_timer();
        self.session.is_up.store(true, Ordering::Relaxed);
        tracing::info!("{}: OUCH session up", self.session.credentials.name);
        Ok(())
    }

    fn send_batch(&mut self, batch: &mut Vec<T::Job>) -> Result<(), ClientError> {
        let handler = &self.session.handler;
        let mut may_need_barrier = false;
        for job in batch.drain(..) {
            if self.phase == Phase::CancelsOnly {
                handler.send_if_cancel(&mut self.client, job)?;
            } else {
                may_need_barrier |= handler.may_be_ignored(&job);
                handler.send(&mut self.client, &mut self.next, job)?;
            }
        }
        self.client.flush()?;
        // Catch up on other events while the exchange works, so that the response does not queue
        // after them.
        handler.poll_log();
        if may_need_barrier {
            self.arm_barrier_timer();
        }
        Ok(())
    }

    fn arm_barrier_timer(&mut self) {
        if !self.is_barrier_timer_armed {
            self.barrier_timer.as_mut().reset((Instant::now() + BARRIER_DELAY).into());
            self.is_barrier_timer_armed = true;
        }
    }

    fn send_barrier_if_needed(&mut self) -> Result<(), ClientError> {
        self.is_barrier_timer_armed = false;
        self.session.handler.poll_log();
        if !self.session.handler.needs_barrier() {
            return Ok(());
        }
        let options = Options { user_ref_idx: BARRIER_CHANNEL, ..Options::default() };
        let mut message = [0; REQUEST_BYTES_MAX];
        let length = AccountQuery::emit(&options, &mut message);
        self.client.send(&message[..length])?;
        self.client.flush()
    }

    /// Gives up on a query that stays unanswered, and lets the client send its heartbeat.
    fn poll_idle(&mut self) -> Result<(), ClientError> {
        if self.next == 0 && self.queried_at.elapsed() > ANSWER_MAX {
            let what = "Account Query response in the event log";
            return Err(ClientError::Timeout { what, after: ANSWER_MAX });
        }
        while self.client.receive(Duration::ZERO)?.is_some() {}
        Ok(())
    }

    fn drain_socket(&mut self) -> Result<Received, ClientError> {
        let mut outcome = Ok(Received::StillOpen);
        // Returning `WouldBlock` clears the runtime's readiness flag.
        let _would_block = self.socket.try_io(Interest::READABLE, || -> io::Result<()> {
            outcome = discard_messages(&mut self.client);
            Err(ErrorKind::WouldBlock.into())
        });
        outcome
    }
}

fn discard_messages(client: &mut SessionClient) -> Result<Received, ClientError> {
    loop {
        match client.receive(Duration::ZERO)? {
            Some(Incoming::Message { .. }) => {}
            Some(Incoming::EndOfSession) => return Ok(Received::EndOfSession),
            None => return Ok(Received::StillOpen),
        }
    }
}

const fn wait_failed(source: io::Error) -> ClientError {
    ClientError::Io { action: "wait for the exchange", source }
}

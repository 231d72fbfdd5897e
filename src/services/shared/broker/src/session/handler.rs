//! The interface between a reconnecting session and the gateway that uses it.

use rialto_client::{ClientError, SessionClient};
use rialto_protocol::types::SessionId;
use tokio::sync::oneshot;

use crate::ledger::Answer;

/// The gateway's side of a [`ReconnectingSession`](super::ReconnectingSession): encodes its
/// requests and watches the event log for responses.
///
/// After each login the session calls `begin`, then `resume` once it is ready, and then `send` for
/// each job. If the event log is stalled before it is ready, it calls `resume_cancels`, and then
/// `send_if_cancel` for each job.
pub trait SessionHandler: Send + Sync + 'static {
    /// A request to send.
    type Job: Send;

    /// Called after each login. The receiver gets [`Answer::Ready`] when the event log has the
    /// response to the session's initial Account Query. By then the log also has the responses to
    /// all requests that earlier sessions delivered.
    fn begin(&self, session: &SessionClient) -> oneshot::Receiver<Answer>;

    /// Called when the event log may have new events, such as after sending to the exchange.
    fn poll_log(&self);

    /// Called after receiving from the exchange. The event log of its host has the events of these
    /// messages, but that of another host may get them later.
    fn on_messages(&self) {
        self.poll_log();
    }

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

    /// The session by which the next login asks for the current day. Some names also say what a
    /// lost session does to the port's orders.
    fn current_session(&self) -> SessionId {
        SessionId::BLANK
    }

    /// Whether the engine may ignore this job, so that it may need a barrier.
    fn may_be_ignored(&self, _job: &Self::Job) -> bool {
        true
    }

    /// Called some milliseconds after jobs were sent. Returns whether one of them still lacks its
    /// response and needs a barrier after it.
    ///
    /// The engine ignores a cancel or replace that has no effect, but answers an Account Query in
    /// order. A barrier is such a query. Once the event log has its response (see
    /// [`is_barrier`](super::is_barrier)), the unanswered requests before it were ignored. Barriers
    /// that are still open at [`Answer::Ready`] were lost with their session.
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

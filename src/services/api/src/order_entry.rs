//! Order entry: one OUCH session, logged in as one port, carries the orders of all accounts of that
//! port's firm.
//!
//! Answers are read from the event log rather than from the session, because the log has them even
//! if the session disconnects.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use rialto_broker::ledger::Answer;
use rialto_broker::session::{ANSWER_MAX, ReconnectingSession, SessionHandler};
use rialto_client::{ClientError, Credentials, SessionClient};
use rialto_protocol::types::{OrderRef, Quantity, SessionId, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, Options, Replace};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::error::ApiError;
use crate::market::Market;
use crate::pending::{Outcome, Request};

/// Capacity of the request queue. When it is full, requests fail with 503 (backpressure).
const QUEUE_CAPACITY: usize = 4_096;

/// The handlers' end of the request queue.
#[derive(Debug)]
pub(crate) struct OrderEntry {
    requests: mpsc::Sender<Job>,
    is_up: Arc<AtomicBool>,
    market: Arc<Market>,
}

/// A request to the exchange. Enters and replaces get their `UserRefNum` when they are sent.
#[derive(Clone, Debug)]
pub(crate) enum OrderRequest {
    Enter(Enter, Options),
    Replace { order: OrderRef, message: Replace, options: Options },
    Cancel { order: OrderRef, number: u32 },
}

#[derive(Debug)]
pub(crate) struct Job {
    order_request: OrderRequest,
    sent: oneshot::Sender<Sent>,
}

#[derive(Debug)]
pub(crate) struct Sent {
    at: Instant,
    answer: oneshot::Receiver<Outcome>,
}

/// The exchange's answer and its latency.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reply {
    pub(crate) outcome: Outcome,
    pub(crate) latency: Duration,
}

/// Writes queued requests to the session and registers them for their answers.
#[derive(Debug)]
pub(crate) struct Dispatcher {
    market: Arc<Market>,
}

/// The error for a request that the exchange has not executed.
pub(crate) fn unavailable() -> ApiError {
    let message = "order entry is unavailable; the request was not executed and can be retried";
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message).with_retry_after(1)
}

impl OrderEntry {
    /// Returns the queue's sending end, and the session task that the caller must run.
    pub(crate) fn new(
        address: SocketAddr,
        credentials: Credentials,
        market: Arc<Market>,
    ) -> (Self, ReconnectingSession<Dispatcher>) {
        let (requests, jobs) = mpsc::channel(QUEUE_CAPACITY);
        let is_up = Arc::new(AtomicBool::new(false));
        let dispatcher = Dispatcher { market: Arc::clone(&market) };
        let keeper =
            ReconnectingSession::new(address, credentials, dispatcher, jobs, Arc::clone(&is_up));
        (Self { requests, is_up, market }, keeper)
    }

    /// Whether the session is logged in.
    pub(crate) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    /// Sends a request.
    pub(crate) async fn send(&self, order_request: OrderRequest) -> Result<Sent, ApiError> {
        let is_cancel = matches!(order_request, OrderRequest::Cancel { .. });
        // Beside a stalled log no session gets ready, but it carries cancels.
        let may_be_sent = self.is_up() || (is_cancel && !self.market.is_live());
        if !may_be_sent {
            let mut error = unavailable();
            if self.market.read().is_day_over() {
                error.message = "the trading day has ended; the request was not executed and can \
                    be retried when the next day has begun"
                    .into();
            }
            return Err(error);
        }
        let (sent, was_sent) = oneshot::channel();
        self.requests.try_send(Job { order_request, sent }).map_err(|_| unavailable())?;
        // If this wait times out, the dispatcher finds `was_sent` dropped and sends nothing.
        let sent = timeout(ANSWER_MAX, was_sent).await;
        sent.ok().and_then(Result::ok).ok_or_else(unavailable)
    }

    /// Sends a request, and waits for its answer.
    pub(crate) async fn submit(&self, order_request: OrderRequest) -> Result<Reply, ApiError> {
        let Sent { at, answer } = self.send(order_request).await?;
        match timeout(ANSWER_MAX, answer).await {
            Ok(Ok(outcome)) => Ok(Reply { outcome, latency: at.elapsed() }),
            // The session disconnected before the exchange received the request.
            Ok(Err(_)) => Err(unavailable()),
            Err(_) => {
                let message = "the exchange did not answer in time; check the order's status \
                    before retrying";
                Err(ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message))
            }
        }
    }
}

impl SessionHandler for Dispatcher {
    type Job = Job;

    fn begin(&self) -> oneshot::Receiver<Answer> {
        let ready = self.market.pending().begin_session();
        // Switches the follower from the idle poll interval to the short one.
        self.market.wake();
        ready
    }

    fn may_be_ignored(&self, job: &Job) -> bool {
        !matches!(job.order_request, OrderRequest::Enter(..))
    }

    fn needs_barrier(&self) -> bool {
        self.market.pending().needs_barrier()
    }

    fn heard(&self) {
        self.market.wake();
    }

    fn is_stalled_in(&self, session: SessionId) -> bool {
        !self.market.is_live()
            && self.market.read().view().day().is_some_and(|day| day.session == session)
    }

    fn send_if_cancel(&self, session: &mut SessionClient, job: Job) -> Result<(), ClientError> {
        match job.order_request {
            OrderRequest::Cancel { .. } => self.send(session, &mut 0, job),
            OrderRequest::Enter(..) | OrderRequest::Replace { .. } => Ok(()),
        }
    }

    /// Assigns a request its `UserRefNum` and queues it, unless its caller has stopped waiting.
    fn send(
        &self,
        session: &mut SessionClient,
        next: &mut u32,
        Job { order_request, sent }: Job,
    ) -> Result<(), ClientError> {
        let number = *next;
        let request = match order_request {
            OrderRequest::Enter(..) => Request::Enter { number },
            OrderRequest::Replace { order, .. } => Request::Replace { number, order },
            OrderRequest::Cancel { order, number } => Request::Cancel { number, order },
        };
        let (sender, answer) = oneshot::channel();
        if sent.send(Sent { at: Instant::now(), answer }).is_err() {
            return Ok(());
        }
        // A request may have waited here for the next day's session, in which its order's
        // `UserRefNum` belongs to another order.
        if request.order().is_some_and(|order| self.market.read().ledger.order(order).is_none()) {
            return Ok(());
        }
        self.market.pending().register(request, sender);
        match order_request {
            OrderRequest::Enter(order, options) => {
                *next += 1;
                session.enter(&Enter { user_ref_num: number.into(), ..order }, &options)
            }
            OrderRequest::Replace { message, options, .. } => {
                *next += 1;
                let replace = Replace { user_ref_num: number.into(), ..message };
                session.replace_or_keep(&replace, &options)
            }
            OrderRequest::Cancel { number, .. } => session
                .cancel(&Cancel::new(UserRefNum(number), Quantity::ZERO), &Options::default()),
        }
    }
}

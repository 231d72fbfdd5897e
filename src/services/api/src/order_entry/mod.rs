//! Order entry: one OUCH session, logged in as one port, carries the orders of all accounts of that
//! port's firm.
//!
//! A handler queues its request through [`OrderEntry`]. The task of the [`Port`] takes it from the
//! queue, and the `dispatcher` registers it as [pending](crate::market::pending) and sends it. The
//! answer is read from the event log, which has it even if the session disconnects.

mod dispatcher;
mod port;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
pub(crate) use port::Port;
use rialto_broker::session::ANSWER_MAX;
use rialto_protocol::types::{AccountId, Conditions, OrderRef, RejectReason};
use rialto_protocol::wire::ouch::{Enter, Options, Replace};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::market::Market;
use crate::market::pending::{InFlightFilter, Outcome};
use crate::market::term::Term;
use crate::wire::error::ApiError;

/// Capacity of the request queue. When it is full, requests fail with 503 (backpressure).
const QUEUE_CAPACITY: usize = 4_096;
/// The engine's answer to an order of a stopped firm. The server gives it without asking, because
/// the node ends the session of such a firm if it sends many.
const FIRM_STOPPED: Outcome = Outcome::Rejected(RejectReason::FirmNotAuthorized.code());

/// The handlers' end of the request queue.
#[derive(Debug)]
pub(crate) struct OrderQueue {
    jobs: mpsc::Sender<Job>,
    is_up: Arc<AtomicBool>,
    market: Arc<Market>,
}

/// Sends the messages of one HTTP request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OrderEntry<'a> {
    queue: &'a OrderQueue,
    /// The term in which the HTTP request was admitted. Nothing is sent in a later one.
    term: Term,
}

/// A request to the exchange. Enters and replaces get their `UserRefNum` when they are sent.
#[derive(Clone, Debug)]
pub(crate) enum OrderRequest {
    Enter {
        message: Enter,
        options: Options,
        conditions: Conditions,
    },
    Replace {
        order: OrderRef,
        message: Replace,
        options: Options,
        conditions: Conditions,
    },
    Cancel {
        order: OrderRef,
    },
    /// Cancels orders that were sent and are not in the ledger yet. It is answered like a barrier.
    CancelInFlight {
        account: AccountId,
        filter: InFlightFilter,
    },
    /// Changes nothing. It is answered once the ledger has the effects of all earlier requests.
    Barrier,
}

/// The exchange's answer and its latency.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reply {
    pub(crate) outcome: Outcome,
    pub(crate) latency: Duration,
}

/// Tells a handler that its request has left the queue.
#[derive(Debug)]
pub(crate) struct Receipt {
    sent_at: Instant,
    /// Its sender is dropped if the exchange never receives the request.
    outcome: oneshot::Receiver<Outcome>,
}

/// A request in the queue.
#[derive(Debug)]
struct Job {
    request: OrderRequest,
    term: Term,
    queued_at: Instant,
    /// Dropping this tells the handler that nothing was sent.
    receipt: oneshot::Sender<Receipt>,
}

impl OrderQueue {
    /// Returns both ends of the queue. The caller must run [`Port::hold`].
    pub(crate) fn new(market: &Arc<Market>) -> (Self, Port) {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let is_up = Arc::new(AtomicBool::new(false));
        let port = Port { jobs: receiver, is_up: Arc::clone(&is_up), market: Arc::clone(market) };
        (Self { jobs: sender, is_up, market: Arc::clone(market) }, port)
    }

    /// Order entry for an HTTP request that was admitted in this term.
    pub(crate) const fn in_term(&self, term: Term) -> OrderEntry<'_> {
        OrderEntry { queue: self, term }
    }

    /// Whether the OUCH session is logged in and ready.
    pub(crate) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }
}

impl OrderEntry<'_> {
    /// Sends a request, and waits for its answer.
    pub(crate) async fn submit(&self, request: OrderRequest) -> Result<Reply, ApiError> {
        let market = &self.queue.market;
        if request.makes_order() && market.is_firm_stopped() {
            // An order that follows `start-firm` must not be refused.
            market.catch_up().await;
            if market.is_firm_stopped() && !market.read().is_day_over() {
                return Ok(Reply { outcome: FIRM_STOPPED, latency: Duration::ZERO });
            }
        }
        let receipt = self.send(request).await?;
        match timeout(ANSWER_MAX, receipt.outcome).await {
            // The term has ended, or the wait has timed out.
            Ok(Ok(Outcome::Unknown)) | Err(_) => Err(unanswered()),
            Ok(Ok(outcome)) => Ok(Reply { outcome, latency: receipt.sent_at.elapsed() }),
            Ok(Err(_never_received)) => Err(unavailable()),
        }
    }

    /// Sends a request, and does not wait for its answer. After an error, nothing was sent.
    pub(crate) async fn send(&self, request: OrderRequest) -> Result<Receipt, ApiError> {
        self.check_available(&request)?;
        let (sender, receipt) = oneshot::channel();
        let job = Job { request, term: self.term, queued_at: Instant::now(), receipt: sender };
        self.queue.jobs.try_send(job).map_err(|_full| unavailable())?;
        // After a timeout the dispatcher finds the receiver dropped, and sends nothing.
        match timeout(ANSWER_MAX, receipt).await {
            Ok(Ok(receipt)) => Ok(receipt),
            Ok(Err(_)) | Err(_) => Err(unavailable()),
        }
    }

    /// Cancels an account's orders that were sent and are not in the ledger yet. Returns whether
    /// there were any. Look in the ledger afterwards, because an order may just have arrived there.
    pub(crate) async fn cancel_in_flight(
        &self,
        account: AccountId,
        filter: InFlightFilter,
    ) -> Result<bool, ApiError> {
        if self.queue.market.pending().in_flight(account, filter).is_empty() {
            return Ok(false);
        }
        self.send(OrderRequest::CancelInFlight { account, filter }).await?;
        Ok(true)
    }

    fn check_available(&self, request: &OrderRequest) -> Result<(), ApiError> {
        let market = &self.queue.market;
        let is_available = if request.is_cancel() {
            // While the log is stalled the session does not get ready, but it carries cancels.
            self.queue.is_up() || !market.is_live()
        } else if market.read().is_day_over() {
            // At night the session is up only for the cancels of parked orders.
            return Err(day_over());
        } else {
            self.queue.is_up()
        };
        if is_available { Ok(()) } else { Err(unavailable()) }
    }
}

impl OrderRequest {
    const fn makes_order(&self) -> bool {
        matches!(self, Self::Enter { .. } | Self::Replace { .. })
    }

    const fn is_cancel(&self) -> bool {
        matches!(self, Self::Cancel { .. } | Self::CancelInFlight { .. })
    }
}

/// The error for a request that the exchange has not executed.
pub(crate) fn unavailable() -> ApiError {
    let message = "order entry is unavailable; the request was not executed and can be retried";
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message).with_retry_after(1)
}

fn day_over() -> ApiError {
    let message = "the trading day has ended; the request was not executed and can be retried \
        when the next day has begun";
    ApiError { message: message.to_owned(), ..unavailable() }
}

fn unanswered() -> ApiError {
    let message = "the exchange did not answer in time; check the order's status before retrying";
    ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message)
}

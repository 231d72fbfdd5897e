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
use rialto_protocol::types::{
    AccountId, Conditions, OrderRef, Quantity, RejectReason, SessionId, UserRefNum,
};
use rialto_protocol::wire::ouch::{Cancel, Enter, Options, Replace};
use rialto_runtime::deadlines::READER_LAG;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use crate::market::Market;
use crate::market::pending::{Meant, Outcome, Request, Unread};
use crate::market::term::Term;
use crate::wire::error::ApiError;

/// Capacity of the request queue. When it is full, requests fail with 503 (backpressure).
const QUEUE_CAPACITY: usize = 4_096;
/// Interval at which the port's holder checks that it is still to hold it.
const HOLD_POLL: Duration = Duration::from_millis(100);
/// The engine's answer to an order of a stopped firm. The server gives it without asking, because
/// the node ends the session of such a firm if it sends many.
const STOPPED: Outcome = Outcome::Rejected(RejectReason::FirmNotAuthorized.code());

/// The handlers' end of the request queue.
#[derive(Clone, Debug)]
pub(crate) struct OrderEntry {
    requests: mpsc::Sender<Job>,
    is_up: Arc<AtomicBool>,
    market: Arc<Market>,
    /// The [`Term::count`] in which the requests were admitted.
    term: u64,
}

/// The session's end of the request queue.
#[derive(Debug)]
pub(crate) struct Port {
    jobs: mpsc::Receiver<Job>,
    is_up: Arc<AtomicBool>,
    market: Arc<Market>,
}

/// A request to the exchange. Enters and replaces get their `UserRefNum` when they are sent.
#[derive(Clone, Debug)]
pub(crate) enum OrderRequest {
    Enter(Enter, Options, Conditions),
    Replace {
        order: OrderRef,
        message: Replace,
        options: Options,
        conditions: Conditions,
    },
    Cancel {
        order: OrderRef,
    },
    /// Answered as a read is, after which the ledger has the orders.
    CancelUnread(AccountId, Meant),
    Read,
}

impl OrderRequest {
    const fn makes_order(&self) -> bool {
        matches!(self, Self::Enter(..) | Self::Replace { .. })
    }
}

#[derive(Debug)]
struct Job {
    order_request: OrderRequest,
    term: u64,
    queued: Instant,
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
struct Dispatcher {
    market: Arc<Market>,
}

/// The error for a request that the exchange has not executed.
pub(crate) fn unavailable() -> ApiError {
    let message = "order entry is unavailable; the request was not executed and can be retried";
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message).with_retry_after(1)
}

impl OrderEntry {
    /// Returns both ends of the queue. The caller must run [`Port::hold`].
    pub(crate) fn new(market: Arc<Market>) -> (Self, Port) {
        let (requests, jobs) = mpsc::channel(QUEUE_CAPACITY);
        let is_up = Arc::new(AtomicBool::new(false));
        let port = Port { jobs, is_up: Arc::clone(&is_up), market: Arc::clone(&market) };
        (Self { requests, is_up, market, term: 0 }, port)
    }

    /// The queue for a request that was admitted in this term.
    pub(crate) fn in_term(&self, term: Term) -> Self {
        Self { term: term.count, ..self.clone() }
    }

    /// Whether the session is logged in.
    pub(crate) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    /// Sends a request.
    pub(crate) async fn send(&self, order_request: OrderRequest) -> Result<Sent, ApiError> {
        let is_cancel =
            matches!(order_request, OrderRequest::Cancel { .. } | OrderRequest::CancelUnread(..));
        // Beside a stalled log no session gets ready, but it carries cancels.
        let may_be_sent = self.is_up() || (is_cancel && !self.market.is_live());
        let is_day_over = self.market.read().is_day_over();
        if !may_be_sent || is_day_over && !is_cancel {
            let mut error = unavailable();
            // A cancel can be retried as soon as the session for parked orders is up.
            if is_day_over && !is_cancel {
                error.message = "the trading day has ended; the request was not executed and can \
                    be retried when the next day has begun"
                    .into();
            }
            return Err(error);
        }
        let (sent, was_sent) = oneshot::channel();
        self.requests
            .try_send(Job { order_request, term: self.term, queued: Instant::now(), sent })
            .map_err(|_| unavailable())?;
        // If this wait times out, the dispatcher finds `was_sent` dropped and sends nothing.
        let sent = timeout(ANSWER_MAX, was_sent).await;
        sent.ok().and_then(Result::ok).ok_or_else(unavailable)
    }

    /// Cancels orders that the ledger lacks yet. Look for them there afterwards, because they may
    /// just have arrived. Returns whether there were any.
    pub(crate) async fn cancel_unread(
        &self,
        account: AccountId,
        meant: Meant,
    ) -> Result<bool, ApiError> {
        if self.market.pending().unread(account, meant).is_empty() {
            return Ok(false);
        }
        self.send(OrderRequest::CancelUnread(account, meant)).await.map(|_| true)
    }

    /// Sends a request, and waits for its answer.
    pub(crate) async fn submit(&self, order_request: OrderRequest) -> Result<Reply, ApiError> {
        if order_request.makes_order() && self.market.is_firm_stopped() {
            // An order that follows `start-firm` must not be refused.
            self.market.catch_up().await;
            if self.market.is_firm_stopped() && !self.market.read().is_day_over() {
                return Ok(Reply { outcome: STOPPED, latency: Duration::ZERO });
            }
        }
        let Sent { at, answer } = self.send(order_request).await?;
        match timeout(ANSWER_MAX, answer).await {
            Ok(Ok(Outcome::Unknown)) | Err(_) => {
                let message = "the exchange did not answer in time; check the order's status \
                    before retrying";
                Err(ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message))
            }
            Ok(Ok(outcome)) => Ok(Reply { outcome, latency: at.elapsed() }),
            // The session disconnected before the exchange received the request.
            Ok(Err(_)) => Err(unavailable()),
        }
    }
}

impl Port {
    /// Stays logged in at `address` while `wanted` gives credentials; never returns.
    pub(crate) async fn hold(self, address: SocketAddr, wanted: impl Fn() -> Option<Credentials>) {
        let Self { mut jobs, is_up, market } = self;
        loop {
            let Some(credentials) = wanted() else {
                // Drops the queued jobs, so that their callers learn at once that nothing was sent.
                while jobs.try_recv().is_ok() {}
                sleep(HOLD_POLL).await;
                continue;
            };
            let dispatcher = Dispatcher { market: Arc::clone(&market) };
            let mut session = ReconnectingSession::new(
                address,
                credentials,
                dispatcher,
                jobs,
                Arc::clone(&is_up),
            );
            // A new secret is needed only for the next login.
            let goes_on = |now: Credentials| {
                now.secret == credentials.secret || is_up.load(Ordering::Relaxed)
            };
            let outdated = async {
                while wanted().is_some_and(goes_on) {
                    sleep(HOLD_POLL).await;
                }
            };
            tokio::select! {
                () = session.run_observed(|_| {}) => {}
                () = outdated => {}
            }
            is_up.store(false, Ordering::Relaxed);
            jobs = session.into_jobs();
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

    fn open_day(&self) -> Option<SessionId> {
        self.market.read().view().day().filter(|day| !day.is_over).map(|day| day.session)
    }

    fn has_parked_orders(&self) -> bool {
        let state = self.market.read();
        state.is_day_over()
            && state.ledger.all_open_orders().any(|it| state.ledger.is_own_port(it.port))
    }

    fn is_stalled_in(&self, session: SessionId) -> bool {
        !self.market.is_live()
            && self.market.read().view().day().is_some_and(|day| day.session == session)
    }

    fn send_if_cancel(&self, session: &mut SessionClient, job: Job) -> Result<(), ClientError> {
        match job.order_request {
            OrderRequest::Cancel { .. } => self.send(session, &mut 0, job),
            _ => Ok(()),
        }
    }

    /// Assigns a request its `UserRefNum` and queues it, unless its caller has stopped waiting, or
    /// it makes an order and has waited too long or belongs to a stopped firm.
    fn send(
        &self,
        session: &mut SessionClient,
        next: &mut u32,
        Job { order_request, term, queued, sent }: Job,
    ) -> Result<(), ClientError> {
        let number = *next;
        // A request may have waited here for the next day, on which its order has another number.
        let original = match order_request {
            OrderRequest::Replace { order, .. } | OrderRequest::Cancel { order } => {
                let Some((order, _)) = self.market.read().ledger.find(order) else { return Ok(()) };
                Some(order)
            }
            _ => None,
        };
        let unread = match (&order_request, &original) {
            (OrderRequest::Enter(order, options, _), _) => Some(Unread {
                account: options.account,
                symbol: order.symbol,
                id: options.client_order_id,
                replaces: None,
            }),
            (OrderRequest::Replace { options, .. }, Some(original)) => Some(Unread {
                account: original.account,
                symbol: original.symbol,
                id: options.client_order_id,
                replaces: Some(original.reference),
            }),
            _ => None,
        };
        if unread.is_some() && queued.elapsed() > READER_LAG.duration() {
            return Ok(());
        }
        let original = original.map_or(UserRefNum::NONE, |order| order.number);
        let request = match order_request {
            OrderRequest::Enter(_, Options { account, .. }, _) => {
                Request::Enter { number, account }
            }
            OrderRequest::Replace { order, .. } => Request::Replace { number, order },
            OrderRequest::Cancel { order } => Request::Cancel { number: original.0, order },
            OrderRequest::CancelUnread(..) | OrderRequest::Read => Request::Read,
        };
        let (sender, answer) = oneshot::channel();
        if sent.send(Sent { at: Instant::now(), answer }).is_err() {
            return Ok(());
        }
        if order_request.makes_order() && self.market.is_firm_stopped() {
            let _timed_out = sender.send(STOPPED);
            return Ok(());
        }
        {
            let mut pending = self.market.pending();
            // In a term between, another server may have accepted the same signature.
            if pending.term() != term {
                return Ok(());
            }
            pending.register(request, sender);
            if let Some(order) = unread {
                pending.note_unread(number, order);
            }
        }
        match order_request {
            OrderRequest::Enter(order, options, conditions) => {
                *next += 1;
                session.enter_with(
                    &Enter { user_ref_num: number.into(), ..order },
                    &options,
                    conditions,
                )
            }
            OrderRequest::Replace { message, options, conditions, .. } => {
                *next += 1;
                let replace = Replace {
                    user_ref_num: number.into(),
                    orig_user_ref_num: original.0.into(),
                    ..message
                };
                session.replace_with(&replace, &options, conditions)
            }
            OrderRequest::Cancel { .. } => cancel(session, original),
            OrderRequest::CancelUnread(account, meant) => {
                let numbers = self.market.pending().unread(account, meant);
                numbers.into_iter().try_for_each(|number| cancel(session, UserRefNum(number)))
            }
            OrderRequest::Read => Ok(()),
        }
    }
}

fn cancel(session: &mut SessionClient, order: UserRefNum) -> Result<(), ClientError> {
    session.cancel(&Cancel::new(order, Quantity::ZERO), &Options::default())
}

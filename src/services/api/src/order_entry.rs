//! Sends orders to the exchange: through a session of one port, for all accounts of the port's
//! firm.
//!
//! The answers are read from the event log and not from the session, because the log has them even
//! if the session breaks off.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use axum::http::StatusCode;
use rialto_broker::ledger::Answer;
use rialto_broker::session::{ANSWER_MAX, Keeper, Trade};
use rialto_client::{ClientError, Credentials, SessionClient};
use rialto_protocol::types::{OrderRef, Quantity, UserRefNum};
use rialto_protocol::wire::ouch::{Cancel, Enter, Options, Replace};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::error::ApiError;
use crate::market::{Market, Request};

/// Requests that may wait for their turn.
const WAITING_MAX: usize = 4_096;

/// Sends requests to the exchange.
#[derive(Debug)]
pub(crate) struct Exchange {
    requests: mpsc::Sender<Job>,
    is_up: Arc<AtomicBool>,
}

/// A request to the exchange. Orders and replaces get their numbers when they are sent.
#[derive(Clone, Debug)]
pub(crate) enum Wish {
    Enter(Enter, Options),
    Replace { order: OrderRef, by: Replace, options: Options },
    Cancel { order: OrderRef, number: u32 },
}

#[derive(Debug)]
pub(crate) struct Job {
    wish: Wish,
    sent: oneshot::Sender<Sent>,
}

#[derive(Debug)]
struct Sent {
    at: Instant,
    answer: oneshot::Receiver<Answer>,
}

/// An answer, and how long the exchange took for it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Answered {
    pub(crate) answer: Answer,
    pub(crate) took: Duration,
}

/// Sends the jobs, and has their answers delivered to those who wait.
#[derive(Debug)]
pub(crate) struct Desk {
    market: Arc<Market>,
}

impl Exchange {
    /// The sending end, and what must run for it.
    pub(crate) fn new(
        address: SocketAddr,
        credentials: Credentials,
        market: Arc<Market>,
    ) -> (Self, Keeper<Desk>) {
        let (requests, jobs) = mpsc::channel(WAITING_MAX);
        let is_up = Arc::new(AtomicBool::new(false));
        let desk = Desk { market };
        let keeper = Keeper::new(address, credentials, desk, jobs, Arc::clone(&is_up));
        (Self { requests, is_up }, keeper)
    }

    /// Whether a session is there.
    pub(crate) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    /// Sends a request, and waits for its answer.
    pub(crate) async fn ask(&self, wish: Wish) -> Result<Answered, ApiError> {
        let unavailable = || {
            let message = "the exchange takes no orders from here now; nothing was sent";
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", message).after(1)
        };
        if !self.is_up() {
            return Err(unavailable());
        }
        let (sent, was_sent) = oneshot::channel();
        self.requests.try_send(Job { wish, sent }).map_err(|_| unavailable())?;
        // If this wait ends too early, the desk finds `was_sent` dropped and sends nothing.
        let sent = timeout(ANSWER_MAX, was_sent).await;
        let Ok(Ok(Sent { at, answer })) = sent else { return Err(unavailable()) };
        match timeout(ANSWER_MAX, answer).await {
            Ok(Ok(answer)) => Ok(Answered { answer, took: at.elapsed() }),
            // The session broke off before the exchange had it.
            Ok(Err(_)) => Err(unavailable()),
            Err(_) => {
                let message = "the exchange has not answered the request; look at the orders \
                    before you send it again";
                Err(ApiError::new(StatusCode::GATEWAY_TIMEOUT, "ORDER_STATUS_UNKNOWN", message))
            }
        }
    }
}

impl Trade for Desk {
    type Job = Job;

    fn begin(&self) -> oneshot::Receiver<Answer> {
        self.market.expect(Request::Begin)
    }

    fn heard(&self) {
        self.market.wake();
    }

    /// Gives a request its number and queues it, unless its caller has stopped waiting.
    fn send(
        &self,
        session: &mut SessionClient,
        next: &mut u32,
        Job { wish, sent }: Job,
    ) -> Result<(), ClientError> {
        let number = *next;
        let request = match wish {
            Wish::Enter(..) => Request::Enter { number },
            Wish::Replace { order, .. } => Request::Replace { number, order },
            Wish::Cancel { order, number } => Request::Cancel { number, order },
        };
        let answer = self.market.expect(request);
        if sent.send(Sent { at: Instant::now(), answer }).is_err() {
            return Ok(());
        }
        match wish {
            Wish::Enter(order, options) => {
                *next += 1;
                session.enter(&Enter { user_ref_num: number.into(), ..order }, &options)
            }
            Wish::Replace { by, options, .. } => {
                *next += 1;
                session.replace(&Replace { user_ref_num: number.into(), ..by }, &options)
            }
            Wish::Cancel { number, .. } => session
                .cancel(&Cancel::new(UserRefNum(number), Quantity::ZERO), &Options::default()),
        }
    }
}

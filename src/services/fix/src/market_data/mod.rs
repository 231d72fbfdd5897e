//! Market data, security lists and trading status over FIX, for brokers without ITCH.

mod books;
mod follower;
mod prints;
mod reference;
mod statistics;
mod status;

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ironfix_core::message::{MsgType, RawMessage};
use rialto_event_store::freshness::Freshness;
use rialto_market_data::views::MarketView;
use rialto_protocol::types::{InstrumentId, Symbol};
use rialto_runtime::deadlines::FIX_SUBSCRIPTION_PAUSE;
use rialto_runtime::sync::lock;
use tokio::task::AbortHandle;
use tokio::time::{Interval, MissedTickBehavior, interval, sleep};

pub(crate) use self::follower::BookFollower;
use crate::connection::Connection;
use crate::session::Session;

/// Conflation interval: the minimum time between two updates of a book.
const CONFLATION: Duration = Duration::from_millis(100);
/// Limit on a session's concurrent subscriptions.
const SUBSCRIPTIONS_MAX: usize = 100;
/// Limit on the books of all subscriptions of a session. Each keeps the levels last published.
const BOOKS_MAX: usize = 20_000;
const FELL_BEHIND: &str = "the gateway is behind the exchange's events, and the subscription has \
    ended; subscribe again";

/// Values of `MDReqRejReason`.
const UNKNOWN_SYMBOL: char = '0';
const DUPLICATE_ID: char = '1';
const INSUFFICIENT_BANDWIDTH: char = '2';

/// A connection's subscriptions by request id, each with its number of books.
#[derive(Debug, Default)]
pub(crate) struct Subscriptions {
    by_id: Mutex<HashMap<String, (AbortHandle, usize)>>,
    /// The queue of the requests that wait for the books. Each holds a reference.
    waiting: Arc<tokio::sync::Mutex<()>>,
}

impl Subscriptions {
    fn add(&self, id: String, books: usize, task: impl Future<Output = ()> + Send + 'static) {
        lock(&self.by_id).insert(id, (tokio::spawn(task).abort_handle(), books));
    }

    fn end(&self, id: &str) {
        if let Some((subscription, _)) = lock(&self.by_id).remove(id) {
            subscription.abort();
        }
    }

    pub(crate) fn end_all(&self) {
        lock(&self.by_id).drain().for_each(|(_, (subscription, _))| subscription.abort());
    }

    /// Why a subscription to this many books cannot be added, with the `MDReqRejReason`.
    fn obstacle(&self, id: &str, books: usize) -> Option<(char, &'static str)> {
        let mut known = lock(&self.by_id);
        known.retain(|_, (subscription, _)| !subscription.is_finished());
        let books = books + known.values().map(|(_, books)| books).sum::<usize>();
        if known.contains_key(id) {
            Some((DUPLICATE_ID, "a subscription has this id already"))
        } else if known.len() >= SUBSCRIPTIONS_MAX || books > BOOKS_MAX {
            let why =
                "a session may have 100 subscriptions with 20000 symbols in all; end one first";
            Some((INSUFFICIENT_BANDWIDTH, why))
        } else {
            None
        }
    }
}

/// Handles a request for market data, a security list or a trading status.
pub(crate) async fn respond(session: &Session, connection: &Connection, message: &RawMessage<'_>) {
    match message.msg_type() {
        MsgType::MarketDataRequest => books::respond(session, connection, message).await,
        MsgType::SecurityListRequest => {
            for reply in reference::security_list(session, message) {
                // Fails if the connection has closed, which also ends its requests.
                let _closed = connection.send(reply).await;
            }
        }
        _ => status::respond(session, connection, message).await,
    }
}

/// Why a subscription ends, if its instrument has given up its symbol: another may take it.
fn renamed(view: &MarketView, instrument: InstrumentId, symbol: Symbol) -> Option<String> {
    let now = view.instrument(instrument)?.symbol();
    (now != symbol)
        .then(|| format!("{symbol} is now {now}, and the subscription has ended; subscribe again"))
}

/// Waits while a reader is behind. Returns false if that takes too long.
async fn await_reader(freshness: &Freshness) -> bool {
    let since = Instant::now();
    while freshness.is_behind() {
        if since.elapsed() > FIX_SUBSCRIPTION_PAUSE.duration() {
            return false;
        }
        sleep(CONFLATION).await;
    }
    true
}

fn ticks() -> Interval {
    let mut ticks = interval(CONFLATION);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

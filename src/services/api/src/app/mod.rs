//! The state that all request handlers share.

pub(crate) mod reload;
pub(crate) mod rows;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use axum::http::StatusCode;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::clients::ClientAccess;
use rialto_control_plane::lags::Lags;
use rialto_protocol::types::AccountId;
use rialto_runtime::agent::real_time;
use tokio::runtime::Handle;

use crate::auth::keys::Keys;
use crate::auth::replay::ReplayCache;
use crate::auth::sessions::Sessions;
use crate::databases::history::History;
use crate::databases::onboarding::ApplicationStore;
use crate::hub::Hub;
use crate::hub::open_streams::OpenStreams;
use crate::market::fair_shares::{Claim, FairShares, Reservation};
use crate::market::term::Term;
use crate::market::{Market, State};
use crate::network::host_allowlist::HostAllowlist;
use crate::network::proxies::Proxies;
use crate::network::rate_limit::RateLimiter;
use crate::network::relay::Relay;
use crate::order_entry::{OrderEntry, OrderQueue, OrderRequest};
use crate::wire::error::{ApiError, not_live};
use crate::wire::number::millis;

/// Shared state of the server.
#[derive(Debug)]
pub(crate) struct App {
    pub(crate) market: Arc<Market>,
    pub(crate) hub: Arc<Hub>,
    /// The node beside this server.
    pub(crate) plane: ControlPlane,
    /// `None` if this server serves market data only.
    pub(crate) order_queue: Option<OrderQueue>,
    /// Whether the node beside this server leads; a lone node always does.
    pub(crate) leads: AtomicBool,
    /// Tells the node how far this server's readers lag, and whether its port can log in.
    pub(crate) lags: Lags,
    /// Forwards requests to the leader's server; `None` unless this is the server of a venue's
    /// cluster.
    pub(crate) relay: Option<Relay>,
    /// `None` if this server offers no KYC onboarding.
    pub(crate) applications: Option<ApplicationStore>,
    pub(crate) keys: Arc<Keys>,
    pub(crate) sessions: Sessions,
    /// The account of `--sign-in`, which trades without a key.
    pub(crate) sign_in: Option<AccountId>,
    pub(crate) fair_shares: FairShares,
    /// Limits HTTP requests.
    pub(crate) rate_limiter: RateLimiter,
    /// Limits the messages of WebSocket clients, apart from requests, so that subscribing never
    /// delays a cancel.
    pub(crate) message_limiter: RateLimiter,
    pub(crate) streams: OpenStreams,
    /// Runs the streams, on other threads than the requests.
    pub(crate) stream_runtime: Handle,
    pub(crate) access: Arc<ClientAccess>,
    pub(crate) proxies: Proxies,
    pub(crate) hosts: HostAllowlist,
    /// `None` if this server serves only the current trading day.
    pub(crate) history: Option<History>,
    pub(crate) replay_cache: ReplayCache,
    /// Whether clients connect over TLS.
    pub(crate) is_secure: bool,
    /// Whether sign-in, cookies and applications are served to every client without TLS.
    pub(crate) allows_plain_http: bool,
}

impl App {
    pub(crate) fn leads(&self) -> bool {
        self.leads.load(Ordering::Relaxed)
    }

    /// The way to the leader's server, unless this server answers all requests itself.
    pub(crate) fn upstream(&self) -> Option<&Relay> {
        self.relay.as_ref().filter(|_| !self.leads())
    }

    /// Whether this server can send orders to the exchange now.
    pub(crate) fn accepts_orders(&self) -> bool {
        let state = self.market.read();
        self.order_queue.as_ref().is_some_and(OrderQueue::is_up)
            && self.market.is_live()
            // At night a session is up only to cancel parked orders.
            && !state.is_day_over()
            && state.term().horizon <= millis(real_time())
    }

    /// Whether a trading day is open, and this server has a port that is not logged in.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.order_queue.as_ref().is_some_and(|queue| !queue.is_up())
            && self.market.read().view().day().is_some_and(|day| !day.is_over)
    }

    /// Counts an order or a replace against its account's shares.
    pub(crate) fn claim(
        &self,
        state: &State,
        claim: Claim,
    ) -> Result<Option<Reservation<'_>>, ApiError> {
        let is_other = |other| other != claim.account && state.ledger.account(other).is_some();
        let is_alone = || !self.sign_in.is_some_and(is_other) && !self.keys.any_trader(is_other);
        self.fair_shares.claim(&state.limits, claim, Instant::now(), is_alone)
    }

    pub(crate) fn history(&self) -> Result<&History, ApiError> {
        History::required(self.history.as_ref())
    }

    /// Waits until the market's state has all that the cluster had committed at the call. This
    /// fails on a leader that is deposed and does not know it, whose successor may have new orders.
    pub(crate) async fn read_barrier(&self, term: Term) -> Result<(), ApiError> {
        // At night there may be no OUCH session, but a new leader may have begun the next day.
        let is_day_over = self.market.read().is_day_over();
        // The node ends the session of a stopped firm that sends many barriers, so such a firm
        // sends one only to resolve a request in doubt.
        let avoids_barrier =
            self.market.is_firm_stopped() && self.market.pending().in_doubt().is_empty();
        if is_day_over || avoids_barrier {
            return self.market.await_commit().await;
        }
        let order_entry = self.order_entry(term)?;
        order_entry.submit(OrderRequest::Barrier).await.map_err(|_| not_live())?;
        Ok(())
    }

    /// Order entry for a request that was admitted in this term.
    pub(crate) fn order_entry(&self, term: Term) -> Result<OrderEntry<'_>, ApiError> {
        self.order_queue.as_ref().map(|queue| queue.in_term(term)).ok_or_else(|| {
            let message = "this server serves market data only and accepts no orders";
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "NO_TRADING_HERE", message)
        })
    }
}

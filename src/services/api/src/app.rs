//! What all requests share, and the routes.

use std::sync::Arc;

use axum::http::StatusCode;

use crate::error::ApiError;
use crate::history::History;
use crate::host_allowlist::HostAllowlist;
use crate::hub::Hub;
use crate::keys::Keys;
use crate::market::Market;
use crate::onboarding::Applications;
use crate::order_entry::Exchange;
use crate::rate_limit::Limits;
use crate::replay::Seen;
use crate::sessions::Sessions;

/// What all requests share.
#[derive(Debug)]
pub(crate) struct App {
    pub(crate) market: Arc<Market>,
    pub(crate) hub: Arc<Hub>,
    /// Sends orders; `None` if this server takes none.
    pub(crate) exchange: Option<Exchange>,
    /// Takes applications for accounts; `None` if this server takes none.
    pub(crate) applications: Option<Applications>,
    pub(crate) keys: Keys,
    pub(crate) sessions: Sessions,
    pub(crate) limits: Limits,
    pub(crate) names: HostAllowlist,
    /// Earlier days; `None` if this server has only today.
    pub(crate) history: Option<History>,
    pub(crate) seen: Seen,
    /// Whether callers come over TLS.
    pub(crate) is_secure: bool,
}

impl App {
    /// Whether orders can be sent to the exchange now.
    pub(crate) fn takes_orders(&self) -> bool {
        self.exchange.as_ref().is_some_and(Exchange::is_up)
    }

    pub(crate) fn history(&self) -> Result<&History, ApiError> {
        History::required(self.history.as_ref())
    }

    pub(crate) fn exchange(&self) -> Result<&Exchange, ApiError> {
        self.exchange.as_ref().ok_or_else(|| {
            let message = "this server shows the market, and takes no orders";
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "NO_TRADING_HERE", message)
        })
    }
}

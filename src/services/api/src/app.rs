//! What all requests share, and the routes.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::header::{
    CONTENT_SECURITY_POLICY, HeaderName, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::{get, post};
use tower_http::catch_panic::CatchPanicLayer;

use crate::admission::{Names, Seen, admit};
use crate::error::ApiError;
use crate::exchange::Exchange;
use crate::history::History;
use crate::hub::Hub;
use crate::keys::Keys;
use crate::limits::Limits;
use crate::market::Market;
use crate::rest::applications::{self, Applications};
use crate::rest::{account, candles, market, orders, statement};
use crate::sessions::Sessions;
use crate::{openapi, page, stream, trace};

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
    pub(crate) names: Names,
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
        self.history.as_ref().ok_or_else(|| {
            let message = "this server knows only the trading day that goes on, not earlier ones";
            ApiError::new(StatusCode::NOT_FOUND, "NO_HISTORY_HERE", message)
        })
    }

    pub(crate) fn exchange(&self) -> Result<&Exchange, ApiError> {
        self.exchange.as_ref().ok_or_else(|| {
            let message = "this server shows the market, and takes no orders";
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "NO_TRADING_HERE", message)
        })
    }
}

/// Headers of every answer. Those of `cross-origin` isolate the page from others. Browsers give
/// such a page a clock with steps of 5 instead of 100 microseconds.
const HEADERS: [(HeaderName, &str); 6] = [
    (CONTENT_SECURITY_POLICY, "default-src 'self'; frame-ancestors 'none'"),
    (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    (HeaderName::from_static("cross-origin-embedder-policy"), "require-corp"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
    (REFERRER_POLICY, "no-referrer"),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
];

pub(crate) fn router(app: Arc<App>) -> Router {
    Router::new()
        .route("/v1/time", get(market::time))
        .route("/v1/status", get(market::status))
        .route("/v1/products", get(market::products))
        .route("/v1/marketdata/orderBook/L2", get(market::book))
        .route("/v1/marketdata/trades", get(market::trades))
        .route("/v1/marketdata/ticker", get(market::ticker))
        .route("/v1/marketdata/candles", get(candles::candles))
        .route("/v1/order", post(orders::enter))
        .route("/v1/order/{id}", get(orders::show).delete(orders::cancel).put(orders::replace))
        .route("/v1/orders", get(orders::list))
        .route("/v1/execution", get(account::executions))
        .route("/v1/account", get(account::show))
        .route("/v1/account/statement", get(statement::show))
        .route("/v1/session", post(account::invite).delete(account::sign_out))
        .route("/v1/application", post(applications::apply))
        .route("/v1/application/{id}", get(applications::show))
        .route("/v1/stream", get(stream::open))
        .route("/sign-in", get(account::sign_in))
        .route("/openapi.json", get(openapi::show))
        .fallback_service(get(page::show))
        .method_not_allowed_fallback(wrong_method)
        .layer(from_fn_with_state(Arc::clone(&app), admit))
        .with_state(app)
        .layer(CatchPanicLayer::new())
        .layer(from_fn(finish))
}

/// Gives the answer to a request its number and the headers that every answer has. One layer for
/// all: each costs some memory and time with every request.
async fn finish(request: Request, next: Next) -> Response {
    let mut response = trace::number(request, next).await;
    for (name, value) in HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

async fn wrong_method() -> ApiError {
    let message = "this address has other methods; the header Allow lists them";
    ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", message)
}

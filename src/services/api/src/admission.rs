//! Checks each request before its endpoint gets it: the host that it names, its sender, how many
//! requests the sender has made, and the length and speed of its body.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{ConnectInfo, FromRequestParts, Request, State};
use axum::http::header::{HOST, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use rialto_protocol::types::AccountId;
use rialto_runtime::agent::real_time;

use crate::app::App;
use crate::error::ApiError;
use crate::keys::Caller;
use crate::number::millis;
use crate::rate_limit::Quota;

/// Bytes of a body. An order takes some 200.
const BODY_MAX: usize = 16 * 1024;
/// A body must be there within this time.
const BODY_WAIT: Duration = Duration::from_secs(10);
/// A signature is valid for so many milliseconds around its time, unless the request asks for
/// another window.
const WINDOW: u64 = 5_000;
const WINDOW_MAX: u64 = 60_000;
/// Milliseconds that a request's time may be ahead of this server's.
const AHEAD_MAX: u64 = 1_000;

/// An account that the caller may see.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Owner(pub(crate) AccountId);

/// An account that the caller may trade for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trader(pub(crate) AccountId);

fn caller(parts: &Parts) -> Result<Caller, ApiError> {
    parts.extensions.get::<Caller>().copied().ok_or_else(|| {
        let message = "this needs an account: sign the request with a key, or sign in";
        ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", message)
    })
}

impl<S: Sync> FromRequestParts<S> for Owner {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        Ok(Self(caller(parts)?.account))
    }
}

impl<S: Sync> FromRequestParts<S> for Trader {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let Caller { account, may_trade } = caller(parts)?;
        let message = "this key may see the account, but not trade for it";
        let forbidden = || ApiError::new(StatusCode::FORBIDDEN, "KEY_MAY_NOT_TRADE", message);
        may_trade.then_some(Self(account)).ok_or_else(forbidden)
    }
}

/// Lets a request in, or answers what is wrong with it.
pub(crate) async fn admit(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let (parts, body) = request.into_parts();
    let address = peer.ip().to_canonical();
    if let Err(error) = app.names.check(&parts.headers) {
        return error.into_response();
    }
    // Before the body is read, so that a caller with too many requests costs little.
    let quota = app.limits.take(address, Instant::now());
    let response = match quota {
        Some(quota) if !quota.is_granted => too_many(quota).into_response(),
        _ => match let_in(&app, address, parts, body).await {
            Ok(request) => next.run(request).await,
            Err(error) => error.into_response(),
        },
    };
    with_quota(response, quota)
}

async fn let_in(
    app: &App,
    address: IpAddr,
    mut parts: Parts,
    body: Body,
) -> Result<Request, ApiError> {
    let body = read(&parts.headers, body).await?;
    let caller = if parts.headers.contains_key("x-api-key") {
        Some(signed(app, address, &parts, &body)?)
    } else {
        let caller = app.sessions.caller(&parts.headers);
        let changes = parts.method != Method::GET && parts.method != Method::HEAD;
        let is_upgrade = parts.headers.contains_key("upgrade");
        if caller.is_some() && (changes || is_upgrade) {
            check_origin(&parts.headers)?;
        }
        caller
    };
    if let Some(caller) = caller {
        parts.extensions.insert(caller);
    }
    Ok(Request::from_parts(parts, Body::from(body)))
}

async fn read(headers: &HeaderMap, body: Body) -> Result<Bytes, ApiError> {
    let too_long = || {
        let message = format!("a body has at most {BODY_MAX} bytes");
        ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "BODY_TOO_LARGE", message)
    };
    let length =
        headers.get("content-length").and_then(|length| length.to_str().ok()?.parse().ok());
    if length.is_some_and(|length: u64| length > BODY_MAX as u64) {
        return Err(too_long());
    }
    match tokio::time::timeout(BODY_WAIT, to_bytes(body, BODY_MAX)).await {
        Ok(Ok(body)) => Ok(body),
        Ok(Err(_)) => Err(too_long()),
        Err(_) => {
            let message = format!("the body did not come within {} s", BODY_WAIT.as_secs());
            Err(ApiError::new(StatusCode::REQUEST_TIMEOUT, "BODY_TOO_SLOW", message))
        }
    }
}

/// The owner of the key that signed a request.
fn signed(app: &App, address: IpAddr, parts: &Parts, body: &[u8]) -> Result<Caller, ApiError> {
    let refused = |code, message: &str| ApiError::new(StatusCode::UNAUTHORIZED, code, message);
    let header = |name: &str| parts.headers.get(name).and_then(|value| value.to_str().ok());
    let key = header("x-api-key").and_then(|id| app.keys.get(id));
    let key = key.ok_or_else(|| refused("UNKNOWN_KEY", "there is no such key"))?;
    let stamp = header("x-timestamp").unwrap_or_default();
    let number = |text: &str| text.parse::<u64>().ok();
    let time = number(stamp).ok_or_else(|| {
        refused("INVALID_TIMESTAMP", "X-TIMESTAMP must be the time in milliseconds since 1970")
    })?;
    let window = header("x-recv-window").map_or(Some(WINDOW), number);
    let window = window.filter(|window| (1..=WINDOW_MAX).contains(window)).ok_or_else(|| {
        refused("INVALID_WINDOW", "X-RECV-WINDOW must be from 1 to 60000 milliseconds")
    })?;
    let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let signature = header("x-signature").unwrap_or_default();
    let signed = [stamp.as_bytes(), parts.method.as_str().as_bytes(), path.as_bytes(), body];
    if !key.has_signed(signature, &signed) {
        let message =
            "X-SIGNATURE must be the HMAC-SHA256 of time, method, path with query, and body";
        return Err(refused("BAD_SIGNATURE", message));
    }
    let now = millis(real_time());
    if time > now + AHEAD_MAX || now.saturating_sub(time) > window {
        let message = format!(
            "the request's time is not within {window} ms of the exchange's, which is {now}"
        );
        return Err(refused("TIMESTAMP_OUT_OF_WINDOW", &message));
    }
    if !key.may_come_from(address) {
        let message = "this key may not be used from this address";
        return Err(ApiError::new(StatusCode::FORBIDDEN, "ADDRESS_NOT_ALLOWED", message));
    }
    // Two equal GETs within a millisecond have the same signature and do no harm.
    if parts.method != Method::GET && !app.seen.is_new(signature, time + window, now) {
        return Err(refused("REPLAYED_REQUEST", "this very request has come before"));
    }
    Ok(key.caller)
}

fn too_many(quota: Quota) -> ApiError {
    let message = "too many requests; the header RateLimit-Limit has how many there may be at once";
    ApiError::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_REQUESTS", message)
        .after(quota.reset.max(1))
}

fn with_quota(mut response: Response, quota: Option<Quota>) -> Response {
    if let Some(Quota { limit, remaining, reset, .. }) = quota {
        let headers = response.headers_mut();
        headers.insert("ratelimit-limit", HeaderValue::from(limit));
        headers.insert("ratelimit-remaining", HeaderValue::from(remaining));
        headers.insert("ratelimit-reset", HeaderValue::from(reset));
    }
    response
}

/// Whether a request with a cookie was made by a page of this server.
fn check_origin(headers: &HeaderMap) -> Result<(), ApiError> {
    let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
    let origin = text(ORIGIN).and_then(|origin| origin.split_once("://")).map(|(_, host)| host);
    let message = "a request with a cookie must come from the page of this server";
    let wrong = || ApiError::new(StatusCode::FORBIDDEN, "FOREIGN_ORIGIN", message);
    (origin.is_some() && origin == text(HOST)).then_some(()).ok_or_else(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let pairs = pairs
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), HeaderValue::from_static(value)));
        pairs.collect()
    }

    #[test]
    fn a_cookie_acts_only_for_our_own_page() {
        let own = [("host", "127.0.0.1:8080"), ("origin", "http://127.0.0.1:8080")];
        check_origin(&headers(&own)).unwrap();
        for origin in ["http://127.0.0.1:8081", "http://evil.example", "null", ""] {
            let foreign = [("host", "127.0.0.1:8080"), ("origin", origin)];
            assert_eq!(check_origin(&headers(&foreign)).unwrap_err().code, "FOREIGN_ORIGIN");
        }
        check_origin(&headers(&own[..1])).unwrap_err();
    }
}

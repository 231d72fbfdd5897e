//! Admission control, run before every handler: the client's address, Host allowlist, rate limit,
//! limits on the body, and authentication by HMAC signature or session cookie.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{ConnectInfo, FromRequestParts, Request, State};
use axum::http::header::{CONNECTION, HOST, ORIGIN};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use rialto_protocol::types::AccountId;
use rialto_runtime::agent::real_time;
use rialto_text::hex;

use crate::app::App;
use crate::auth::keys::{Caller, Denial};
use crate::auth::replay::{SKEW_MAX, Use, WINDOW_MAX};
use crate::auth::sessions::cookie;
use crate::market::term::Term;
use crate::network::connections::{Permit, too_many};
use crate::network::rate_limit::{Payer, Quota};
use crate::network::relay::{Forwarded, Relay, no_leader};
use crate::wire::error::ApiError;
use crate::wire::number::millis;

/// Maximum size of a request body. An order takes about 200 bytes.
const BODY_MAX: usize = 16 * 1024;
/// Timeout for receiving the body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// Default validity of a signature after its timestamp, in milliseconds; `X-RECV-WINDOW` overrides
/// it.
const WINDOW: u64 = 5_000;

/// Extracts the account that the caller may read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Owner(pub(crate) AccountId);

/// Extracts the account that the caller may trade for, and the term of its admission.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trader(pub(crate) AccountId, pub(crate) Term);

/// A valid signature, and its timestamp.
#[derive(Clone, Copy, Debug)]
struct Signed {
    signature: [u8; 32],
    time: u64,
}

/// The caller of a request, or why it has none.
pub(crate) fn caller(extensions: &Extensions) -> Result<&Caller, ApiError> {
    extensions.get::<Caller>().ok_or_else(|| {
        if let Some(denial) = extensions.get::<Denial>() {
            return denied(*denial);
        }
        let message = "authentication required: sign the request with an API key, or sign in";
        ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", message)
    })
}

fn denied(denial: Denial) -> ApiError {
    match denial {
        Denial::KeyEnded => {
            let message = "the API key that signed this browser in is revoked or suspended";
            ApiError::new(StatusCode::UNAUTHORIZED, "NOT_SIGNED_IN", message)
        }
        Denial::Blocked => {
            let message = "all API keys are blocked, as after a restore, until the operator \
                releases them; the request was not executed";
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "KEYS_BLOCKED", message)
        }
        Denial::AddressNotAllowed => {
            let message = "the client's IP address is not in this API key's allowlist";
            ApiError::new(StatusCode::FORBIDDEN, "ADDRESS_NOT_ALLOWED", message)
        }
    }
}

impl<S: Sync> FromRequestParts<S> for Owner {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        Ok(Self(caller(&parts.extensions)?.account))
    }
}

impl<S: Sync> FromRequestParts<S> for Trader {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let &Caller { account, may_trade, .. } = caller(&parts.extensions)?;
        let message = "this API key is read-only; trading needs the scope trade";
        let forbidden = || ApiError::new(StatusCode::FORBIDDEN, "KEY_MAY_NOT_TRADE", message);
        let term = parts.extensions.get().copied().unwrap_or_default();
        may_trade.then_some(Self(account, term)).ok_or_else(forbidden)
    }
}

/// Passes a request on to its handler, or responds with the reason for rejecting it.
pub(crate) async fn admit(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let (mut parts, body) = request.into_parts();
    let (address, _permit) = match locate(&app, peer, &mut parts) {
        Ok(client) => client,
        Err(error) => return refuse(peer.ip(), error),
    };
    if let Err(error) = app.hosts.check(&parts.headers) {
        return refuse(address, error);
    }
    let has_credentials = has_credentials(&parts.headers);
    let is_forwarded = parts.extensions.get::<Forwarded>().is_some();
    let is_private = is_for_leader(parts.uri.path(), has_credentials);
    if app.access.blocks(address) && (is_private || !is_forwarded) {
        let message = "the exchange has blocked the client's IP address";
        return refuse(address, ApiError::new(StatusCode::FORBIDDEN, "ADDRESS_BLOCKED", message));
    }
    let permit = parts.extensions.get::<Arc<Permit>>();
    if parts.uri.path() == "/v1/stream" && permit.is_some_and(|permit| permit.is_reserved()) {
        return ([(CONNECTION, "close")], refuse(address, too_many())).into_response();
    }
    if let Some(relay) = app.upstream().filter(|_| is_private) {
        // A request is forwarded once, so that it cannot circle while the leader changes.
        let response = if is_forwarded {
            Err(no_leader())
        } else {
            forward(relay, address, parts, body).await
        };
        return response.unwrap_or_else(|error| refuse(address, error));
    }
    // Another server's own questions have no client whose rate they could use.
    let is_free = is_forwarded && !is_private;
    let take = |payer: Payer| app.rate_limiter.take(payer, Instant::now()).filter(|_| !is_free);
    // Without credentials the rate is checked before the body is read, so that a refusal costs
    // little.
    let mut quota = if has_credentials { None } else { take(address.into()) };
    let mut admitted = match within_rate(quota) {
        Ok(()) => authenticate(&app, address, parts, body).await,
        Err(error) => Err(error),
    };
    if has_credentials {
        // Only an account's own requests use its rate, and no neighbour at its address can.
        let caller = admitted.as_ref().ok().and_then(|request| caller(request.extensions()).ok());
        quota = take(caller.map_or(address.into(), |caller| Payer::Account(caller.account)));
        admitted = within_rate(quota).and(admitted);
    }
    // Last, so that requests above the rate cannot fill the cache of signatures.
    let response = match admitted.and_then(|request| check_replay(&app, request)) {
        Ok(request) => app.market.day_start.run(request, next).await.into_response(),
        Err(error) => refuse(address, error),
    };
    with_quota(response, quota)
}

/// Whether a request names an API key or a browser's session, valid or not.
fn has_credentials(headers: &HeaderMap) -> bool {
    headers.contains_key("x-api-key") || cookie(headers).is_some()
}

/// Whether a request needs state that only the leader's server has. Every host has the public data.
fn is_for_leader(path: &str, has_credentials: bool) -> bool {
    let is_public = |name: &str| {
        ["time", "status", "products"].contains(&name) || name.starts_with("marketdata/")
    };
    match path.strip_prefix("/v1/") {
        Some(name) => name.starts_with("application") || (has_credentials && !is_public(name)),
        None => path == "/sign-in",
    }
}

async fn forward(
    relay: &Relay,
    client: IpAddr,
    parts: Parts,
    body: Body,
) -> Result<Response, ApiError> {
    let body = read_body(&parts.headers, body).await?;
    relay.forward(client, parts, body).await
}

/// Logged at debug level only, because anybody can cause any number of refusals.
fn refuse(client: IpAddr, error: ApiError) -> Response {
    tracing::debug!("request of {client} refused: {}", error.code);
    error.into_response()
}

/// The client's address. Behind a trusted proxy or another server, the request counts as a
/// connection of the client while the returned permit is held, and handlers see only the client.
fn locate(
    app: &App,
    peer: SocketAddr,
    parts: &mut Parts,
) -> Result<(IpAddr, Option<Arc<Permit>>), ApiError> {
    let peer = peer.ip().to_canonical();
    let client = match &app.relay {
        Some(relay) if parts.extensions.get::<Forwarded>().is_some() => relay.client(parts)?,
        _ if app.proxies.trusts(peer) => app.proxies.client(peer, &parts.headers)?,
        _ => return Ok((peer, None)),
    };
    let carrier = parts.extensions.remove::<Arc<Permit>>();
    let permit = carrier.and_then(|carrier| carrier.carry(client)).ok_or_else(too_many)?;
    parts.extensions.insert(Arc::clone(&permit));
    parts.extensions.insert(ConnectInfo(SocketAddr::new(client, 0)));
    Ok((client, Some(permit)))
}

async fn authenticate(
    app: &App,
    address: IpAddr,
    mut parts: Parts,
    body: Body,
) -> Result<Request, ApiError> {
    let body = read_body(&parts.headers, body).await?;
    if parts.headers.contains_key("x-api-key") {
        let (caller, signed) = verify_signature(app, address, &parts, &body)?;
        parts.extensions.insert(signed);
        parts.extensions.insert(caller);
    } else if let Some(grantor) = app.sessions.caller(&parts.headers) {
        let is_mutating = parts.method != Method::GET && parts.method != Method::HEAD;
        // A sign-in has its token for a proof, and its form sends no origin.
        if is_mutating && parts.uri.path() != "/sign-in" || parts.headers.contains_key("upgrade") {
            check_origin(&parts.headers)?;
        }
        // A browser without rights still gets the page and market data.
        match app.keys.caller(&grantor, address) {
            Ok(caller) => {
                check_account(&parts.headers, caller.account)?;
                parts.extensions.insert(caller);
            }
            Err(denial) => drop(parts.extensions.insert(denial)),
        }
    }
    Ok(Request::from_parts(parts, Body::from(body)))
}

/// Tabs share one cookie, so a page names the account that it shows.
fn check_account(headers: &HeaderMap, account: AccountId) -> Result<(), ApiError> {
    if headers.get("x-account").is_none_or(|shown| *shown == account.0.to_string()) {
        return Ok(());
    }
    let message = "another tab has signed this browser in to another account; reload the page";
    Err(ApiError::new(StatusCode::FORBIDDEN, "OTHER_ACCOUNT", message))
}

async fn read_body(headers: &HeaderMap, body: Body) -> Result<Bytes, ApiError> {
    let too_long = || {
        let message = format!("the request body exceeds {BODY_MAX} bytes");
        ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, "BODY_TOO_LARGE", message)
    };
    let length =
        headers.get("content-length").and_then(|length| length.to_str().ok()?.parse().ok());
    if length.is_some_and(|length: u64| length > BODY_MAX as u64) {
        return Err(too_long());
    }
    match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, BODY_MAX)).await {
        Ok(Ok(body)) => Ok(body),
        Ok(Err(_)) => Err(too_long()),
        Err(_) => {
            let message =
                format!("the request body did not arrive within {} s", BODY_TIMEOUT.as_secs());
            Err(ApiError::new(StatusCode::REQUEST_TIMEOUT, "BODY_TOO_SLOW", message))
        }
    }
}

/// Verifies a request's signature and returns the owner of its API key.
fn verify_signature(
    app: &App,
    address: IpAddr,
    parts: &Parts,
    body: &[u8],
) -> Result<(Caller, Signed), ApiError> {
    let header = |name: &str| parts.headers.get(name).and_then(|value| value.to_str().ok());
    let key = header("x-api-key").and_then(|id| app.keys.get(id));
    let unknown = "the API key is unknown, revoked or suspended";
    let key = key.ok_or_else(|| unauthorized("UNKNOWN_KEY", unknown))?;
    let stamp = header("x-timestamp").unwrap_or_default();
    let number = |text: &str| text.parse::<u64>().ok();
    let time = number(stamp).ok_or_else(|| {
        unauthorized("INVALID_TIMESTAMP", "X-TIMESTAMP must be Unix time in milliseconds")
    })?;
    let window = header("x-recv-window").map_or(Some(WINDOW), number);
    let window = window.filter(|window| (1..=WINDOW_MAX).contains(window)).ok_or_else(|| {
        unauthorized("INVALID_WINDOW", "X-RECV-WINDOW must be from 1 to 60000 milliseconds")
    })?;
    let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let signature = header("x-signature").and_then(hex::decode_array);
    let signed = [stamp.as_bytes(), parts.method.as_str().as_bytes(), path.as_bytes(), body];
    let Some(signature) = signature.filter(|signature| key.verifies(signature, &signed)) else {
        let message =
            "X-SIGNATURE must be the HMAC-SHA256 of timestamp, method, path with query, and body";
        return Err(unauthorized("BAD_SIGNATURE", message));
    };
    let now = millis(real_time());
    if time > now + SKEW_MAX || now.saturating_sub(time) > window {
        let message =
            format!("X-TIMESTAMP is not within {window} ms of the server's time, which is {now}");
        return Err(unauthorized("TIMESTAMP_OUT_OF_WINDOW", &message));
    }
    Ok((app.keys.admit(&key, address).map_err(denied)?, Signed { signature, time }))
}

/// Records the signature of a request, and refuses one that may have been used before.
fn check_replay(app: &App, mut request: Request) -> Result<Request, ApiError> {
    if request.method() == Method::GET {
        // GETs are idempotent, and two identical ones within a millisecond have the same signature.
        return Ok(request);
    }
    let (term, now) = (app.market.read().term(), millis(real_time()));
    request.extensions_mut().insert(term);
    let Some(Signed { signature, time }) = request.extensions().get() else { return Ok(request) };
    // A cancel only lowers risk, so it is carried out in case of doubt.
    let is_cancel = request.method() == Method::DELETE;
    let is_of_term = is_cancel || *time >= term.horizon;
    match if is_of_term { app.replay_cache.record(signature, *time, now) } else { Use::Unknown } {
        Use::First => Ok(request),
        Use::Repeated => {
            Err(unauthorized("REPLAYED_REQUEST", "this signature has already been used"))
        }
        Use::Unknown if is_cancel => Ok(request),
        Use::Unknown if now < term.horizon => {
            let message = "this server is taking over; the request was not executed: sign it \
                again in a second";
            let status = StatusCode::SERVICE_UNAVAILABLE;
            Err(ApiError::new(status, "UNAVAILABLE", message).with_retry_after(1))
        }
        Use::Unknown => {
            let message = "X-TIMESTAMP is older than this server's record of used signatures, \
                as after a restart or a failover; sign the request again";
            Err(unauthorized("TIMESTAMP_OUT_OF_WINDOW", message))
        }
    }
}

fn unauthorized(code: &'static str, message: &str) -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, code, message)
}

fn within_rate(quota: Option<Quota>) -> Result<(), ApiError> {
    let Some(Quota { is_granted: false, reset, .. }) = quota else { return Ok(()) };
    let message = "rate limit exceeded; retry after the seconds in the Retry-After header";
    Err(ApiError::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_REQUESTS", message)
        .with_retry_after(reset.max(1)))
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

/// CSRF protection: a request that is authenticated by cookie must be same-origin.
fn check_origin(headers: &HeaderMap) -> Result<(), ApiError> {
    let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
    let origin = text(ORIGIN).and_then(|origin| origin.split_once("://")).map(|(_, host)| host);
    let message = "a request with a session cookie must be same-origin";
    let error = || ApiError::new(StatusCode::FORBIDDEN, "FOREIGN_ORIGIN", message);
    (origin.is_some() && origin == text(HOST)).then_some(()).ok_or_else(error)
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
    fn a_cookie_is_accepted_only_from_the_same_origin() {
        let own = [("host", "127.0.0.1:8080"), ("origin", "http://127.0.0.1:8080")];
        check_origin(&headers(&own)).unwrap();
        for origin in ["http://127.0.0.1:8081", "http://evil.example", "null", ""] {
            let foreign = [("host", "127.0.0.1:8080"), ("origin", origin)];
            assert_eq!(check_origin(&headers(&foreign)).unwrap_err().code, "FOREIGN_ORIGIN");
        }
        check_origin(&headers(&own[..1])).unwrap_err();
    }
}

//! Admission control, run before every handler: the client's address, the Host allowlist, the rate
//! limit, the limits on the body, and authentication by HMAC signature or session cookie.

mod body;
mod caller;
mod cookie;
pub(crate) mod link_page;
mod plain_http;
mod scheme;
mod signature;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::CONNECTION;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
pub(crate) use caller::{Owner, Trader, caller, denied};
use cookie::Removal;
use scheme::Scheme;
use signature::API_KEY;

use crate::app::App;
use crate::auth::sessions;
use crate::network::connections::{Permit, too_many};
use crate::network::rate_limit::{Payer, Quota};
use crate::network::relay::{Forwarded, Relay, no_leader};
use crate::wire::error::ApiError;

/// The sender of a request, as far as it is known before authentication.
struct Client {
    address: IpAddr,
    /// Behind a trusted proxy or another server, this counts the request as a connection of the
    /// client until the response is made.
    _permit: Option<Arc<Permit>>,
    /// Whether the request names an API key or a browser's session, valid or not.
    has_credentials: bool,
    /// Whether another server of the venue has sent the request.
    is_forwarded: bool,
    /// Whether the request needs state that only the leader's server has.
    needs_leader: bool,
}

/// Passes a request on to its handler, or responds with the reason for rejecting it.
pub(crate) async fn admit(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let peer = peer.ip().to_canonical();
    let is_forwarded = request.extensions().get::<Forwarded>().is_some();
    let scheme = Scheme::of(&app, peer, is_forwarded, request.headers());
    let removal = Removal::of(&request);
    let opens_link = link_page::is_for(request.uri(), request.headers());
    let mut response = respond(app, peer, scheme, request, next).await;
    if opens_link {
        response = link_page::explain_failure(response);
    }
    removal.apply(&mut response);
    if scheme == Scheme::Https {
        cookie::secure(&mut response);
    }
    response
}

async fn respond(
    app: Arc<App>,
    peer: IpAddr,
    scheme: Scheme,
    request: Request,
    next: Next,
) -> Response {
    // 1. Find the client, and refuse it on the headers alone if possible.
    let (mut parts, body) = request.into_parts();
    let client = match Client::identify(&app, peer, scheme, &mut parts) {
        Ok(client) => client,
        Err(error) => return refuse(peer, error),
    };
    if let Err(error) = client.check_access(&app, &parts) {
        return refuse(client.address, error);
    }
    if is_stream_in_reserve(&parts) {
        return ([(CONNECTION, "close")], refuse(client.address, too_many())).into_response();
    }

    // 2. On a host that does not lead, leave all further steps to the leader's server.
    if client.needs_leader
        && let Some(relay) = app.upstream()
    {
        let response = client.forward(relay, parts, body).await;
        return response.unwrap_or_else(|error| refuse(client.address, error));
    }

    // 3. Authenticate the client, and charge its rate limit.
    let quota;
    let admitted = if client.has_credentials {
        // Only an account's own requests use its rate, and no neighbour at its address can.
        let request = client.authenticate(&app, parts, body).await;
        quota = client.take_token(&app, request.as_ref().ok());
        within_rate(quota).and(request)
    } else {
        // The rate is checked before the body is read, so that a refusal costs little.
        quota = client.take_token(&app, None);
        match within_rate(quota) {
            Ok(()) => client.authenticate(&app, parts, body).await,
            Err(error) => Err(error),
        }
    };

    // 4. Check for a replay only now, so that requests above the rate cannot fill the cache.
    let admitted = admitted.and_then(|mut request| {
        signature::check_replay(&app, &mut request)?;
        Ok(request)
    });

    // 5. Run the handler.
    let response = match admitted {
        Ok(request) => app.market.day_start.run(request, next).await.into_response(),
        Err(error) => refuse(client.address, error),
    };
    with_quota(response, quota)
}

impl Client {
    /// Behind a trusted proxy or another server, this puts the client's address and permit into the
    /// request's extensions, so that handlers see only the client.
    fn identify(
        app: &App,
        peer: IpAddr,
        scheme: Scheme,
        parts: &mut Parts,
    ) -> Result<Self, ApiError> {
        let is_forwarded = parts.extensions.get::<Forwarded>().is_some();
        let reported = match &app.relay {
            Some(relay) if is_forwarded => Some(relay.client(parts)?),
            _ if app.proxies.trusts(peer) => Some(app.proxies.client(peer, &parts.headers)?),
            _ => None,
        };
        let permit = reported.map(|client| stand_in_for(client, parts)).transpose()?;
        if scheme == Scheme::PublicHttp {
            plain_http::restrict(parts)?;
        }
        let has_credentials =
            parts.headers.contains_key(API_KEY) || sessions::cookie(&parts.headers).is_some();
        Ok(Self {
            address: reported.unwrap_or(peer),
            _permit: permit,
            has_credentials,
            is_forwarded,
            needs_leader: needs_leader(parts.uri.path(), has_credentials),
        })
    }

    /// Whether another server asks on its own behalf, as it does for the leader's status. Neither
    /// the blocklist nor a rate limit applies then.
    const fn is_other_server(&self) -> bool {
        self.is_forwarded && !self.needs_leader
    }

    fn check_access(&self, app: &App, parts: &Parts) -> Result<(), ApiError> {
        app.hosts.check(&parts.headers)?;
        if app.access.blocks(self.address) && !self.is_other_server() {
            let message = "the exchange has blocked the client's IP address";
            return Err(ApiError::new(StatusCode::FORBIDDEN, "ADDRESS_BLOCKED", message));
        }
        Ok(())
    }

    async fn forward(&self, relay: &Relay, parts: Parts, body: Body) -> Result<Response, ApiError> {
        // A request is forwarded once, so that it cannot circle while the leader changes.
        if self.is_forwarded {
            return Err(no_leader());
        }
        let body = body::read(&parts.headers, body).await?;
        relay.forward(self.address, parts, body).await
    }

    /// Reads the body, and adds the caller, if there is one, to the request's extensions.
    async fn authenticate(
        &self,
        app: &App,
        mut parts: Parts,
        body: Body,
    ) -> Result<Request, ApiError> {
        let body = body::read(&parts.headers, body).await?;
        if parts.headers.contains_key(API_KEY) {
            signature::authenticate(app, self.address, &mut parts, &body)?;
        } else {
            cookie::authenticate(app, self.address, &mut parts)?;
        }
        Ok(Request::from_parts(parts, Body::from(body)))
    }

    /// Takes a token from the bucket of the request's account, or else of the client's address.
    /// `None` if no limit applies.
    fn take_token(&self, app: &App, request: Option<&Request>) -> Option<Quota> {
        if self.is_other_server() {
            return None;
        }
        let payer = match request.and_then(|request| caller(request.extensions()).ok()) {
            Some(caller) => Payer::Account(caller.account),
            None => Payer::Address(self.address),
        };
        app.rate_limiter.take(payer, Instant::now())
    }
}

/// Makes a request on the connection of a proxy or another server look like one of the client.
fn stand_in_for(client: IpAddr, parts: &mut Parts) -> Result<Arc<Permit>, ApiError> {
    let carrier = parts.extensions.remove::<Arc<Permit>>();
    let permit = carrier.and_then(|carrier| carrier.carry(client)).ok_or_else(too_many)?;
    parts.extensions.insert(Arc::clone(&permit));
    parts.extensions.insert(ConnectInfo(SocketAddr::new(client, 0)));
    Ok(permit)
}

/// Whether a WebSocket would occupy one of the connections that are reserved for requests.
fn is_stream_in_reserve(parts: &Parts) -> bool {
    parts.uri.path() == "/v1/stream"
        && parts.extensions.get::<Arc<Permit>>().is_some_and(|permit| permit.is_reserved())
}

/// Whether a request needs state that only the leader's server has. Every host has the public data.
fn needs_leader(path: &str, has_credentials: bool) -> bool {
    let is_public = |name: &str| {
        ["time", "status", "products"].contains(&name) || name.starts_with("marketdata/")
    };
    match path.strip_prefix("/v1/") {
        Some(name) => name.starts_with("application") || (has_credentials && !is_public(name)),
        None => path == "/sign-in",
    }
}

/// Logged at debug level only, because anybody can cause any number of refusals.
fn refuse(client: IpAddr, error: ApiError) -> Response {
    tracing::debug!("request of {client} refused: {}", error.code);
    error.into_response()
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

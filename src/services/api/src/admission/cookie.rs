//! Authenticates a browser by its session cookie.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::header::{Entry, HOST, ORIGIN, SET_COOKIE, UPGRADE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use rialto_protocol::types::AccountId;

use crate::app::App;
use crate::auth::sessions::{is_signed_out, set_cookie};
use crate::wire::error::ApiError;

/// Adds the caller of a valid session to the request's extensions, or else the reason why that
/// session has no rights.
pub(super) fn authenticate(app: &App, address: IpAddr, parts: &mut Parts) -> Result<(), ApiError> {
    let Some(grantor) = app.sessions.caller(&parts.headers) else { return Ok(()) };
    if needs_same_origin(parts) {
        check_origin(&parts.headers)?;
    }
    match app.keys.caller(&grantor, address) {
        Ok(caller) => {
            check_account(&parts.headers, caller.account)?;
            parts.extensions.insert(caller);
        }
        // A browser without rights still gets the page and market data.
        Err(denial) => {
            parts.extensions.insert(denial);
        }
    }
    Ok(())
}

pub(super) fn is_sign_out(method: &Method, path: &str) -> bool {
    method == Method::DELETE && path == "/v1/session"
}

/// When the response to a request takes the session's cookie away.
#[derive(Clone, Copy, Debug)]
pub(super) enum Removal {
    Never,
    /// The client may not ask again, so it loses its cookie also if the session cannot be ended.
    Always,
    /// The page has disabled the cookie, and needs it to ask again. If the request finds the
    /// session ended, the browser may have a new cookie by the time of the response.
    IfEnded,
}

impl Removal {
    pub(super) fn of(request: &Request) -> Self {
        if !is_sign_out(request.method(), request.uri().path()) {
            Self::Never
        } else if is_signed_out(request.headers()) {
            Self::IfEnded
        } else {
            Self::Always
        }
    }

    pub(super) fn apply(self, response: &mut Response) {
        let removes = match self {
            Self::Never => false,
            Self::Always => true,
            Self::IfEnded => response.status().is_success(),
        };
        if removes {
            let removal = set_cookie(None).parse().expect("a constant text");
            response.headers_mut().insert(SET_COOKIE, removal);
        }
    }
}

/// Keeps the response's cookies off plain HTTP. The server that has the client's connection does
/// this, because the leader's server, which sets them, cannot know its scheme.
pub(super) fn secure(response: &mut Response) {
    const SECURE: &[u8] = b"; Secure";
    let Entry::Occupied(mut cookies) = response.headers_mut().entry(SET_COOKIE) else { return };
    for cookie in cookies.iter_mut().filter(|cookie| !cookie.as_bytes().ends_with(SECURE)) {
        let secured = [cookie.as_bytes(), SECURE].concat();
        *cookie = HeaderValue::from_bytes(&secured).expect("both parts are valid");
    }
}

/// Whether another site's page could do harm with this request: by a change, or by reading a
/// WebSocket, which browsers do not restrict to the same origin.
fn needs_same_origin(parts: &Parts) -> bool {
    let is_mutating = parts.method != Method::GET && parts.method != Method::HEAD;
    // A sign-in is authorized by its token, and its form sends no origin.
    let is_sign_in = parts.uri.path() == "/sign-in";
    (is_mutating && !is_sign_in) || parts.headers.contains_key(UPGRADE)
}

/// CSRF protection: the Origin header must name the host that the request is for.
fn check_origin(headers: &HeaderMap) -> Result<(), ApiError> {
    let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
    let origin = text(ORIGIN).and_then(|origin| origin.split_once("://")).map(|(_, host)| host);
    if origin.is_some() && origin == text(HOST) {
        return Ok(());
    }
    let message = "a request with a session cookie must be same-origin; a reverse proxy must pass \
        on the Host header with its port";
    Err(ApiError::new(StatusCode::FORBIDDEN, "FOREIGN_ORIGIN", message))
}

/// Tabs share one cookie, so a page names the account that it shows.
fn check_account(headers: &HeaderMap, account: AccountId) -> Result<(), ApiError> {
    if headers.get("x-account").is_none_or(|shown| *shown == account.0.to_string()) {
        return Ok(());
    }
    let message = "another tab has signed this browser in to another account; reload the page";
    Err(ApiError::new(StatusCode::FORBIDDEN, "OTHER_ACCOUNT", message))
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

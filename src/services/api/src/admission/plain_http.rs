//! Keeps sign-in links, cookies and applications off connections that others can read.
//!
//! Public data and signed requests carry no secret, so they are served on every connection.

use axum::http::StatusCode;
use axum::http::header::COOKIE;
use axum::http::request::Parts;

use super::cookie::is_sign_out;
use crate::auth::sessions;
use crate::wire::error::ApiError;

/// Marks a request that lacks a caller because its connection cannot carry a cookie.
#[derive(Clone, Copy, Debug)]
pub(super) struct CookieNeedsTls;

/// Refuses a request on a connection that is not private, or else removes its cookie.
pub(super) fn restrict(parts: &mut Parts) -> Result<(), ApiError> {
    let path = parts.uri.path();
    // A cookie that has come over such a connection is better ended than kept.
    if is_sign_out(&parts.method, path) {
        return Ok(());
    }
    // The response to this request has a sign-in link.
    let asks_for_link = path == "/v1/session" && parts.method == "POST";
    if path == "/sign-in" || asks_for_link || path.starts_with("/v1/application") {
        return Err(tls_required());
    }
    // The page learns from its stream why it cannot sign in.
    if path == "/v1/stream" || sessions::cookie(&parts.headers).is_some() {
        parts.extensions.insert(CookieNeedsTls);
    }
    parts.headers.remove(COOKIE);
    Ok(())
}

pub(super) fn tls_required() -> ApiError {
    let message = "sign-in and applications need HTTPS; the operator must set \
        api.tls_certificate, api.trusted_proxies or api.allow_plain_http (--allow-plain-http), and \
        a proxy must not report the scheme http";
    ApiError::new(StatusCode::FORBIDDEN, "TLS_REQUIRED", message)
}

#[cfg(test)]
mod tests {
    use axum::http::Request;

    use super::*;
    use crate::admission::caller;

    fn request(method: &str, path: &str) -> Parts {
        Request::builder().method(method).uri(path).body(()).unwrap().into_parts().0
    }

    #[test]
    fn only_links_and_applications_are_refused() {
        for (method, path, expected) in [
            ("GET", "/sign-in?token=5f0c", Err("TLS_REQUIRED")),
            ("POST", "/sign-in?token=5f0c", Err("TLS_REQUIRED")),
            ("POST", "/v1/session", Err("TLS_REQUIRED")),
            ("POST", "/v1/application", Err("TLS_REQUIRED")),
            ("GET", "/v1/application/1", Err("TLS_REQUIRED")),
            ("DELETE", "/v1/session", Ok(())),
            ("POST", "/v1/order", Ok(())),
            ("GET", "/v1/products", Ok(())),
            ("GET", "/", Ok(())),
        ] {
            let outcome = restrict(&mut request(method, path)).map_err(|error| error.code);
            assert_eq!(outcome, expected, "{method} {path}");
        }
    }

    #[test]
    fn a_cookie_is_removed_and_the_browser_is_told_why() {
        let denial = |mut parts: Parts| {
            restrict(&mut parts).unwrap();
            assert_eq!(sessions::cookie(&parts.headers), None);
            caller(&parts.extensions).unwrap_err().code
        };
        let mut with_cookie = request("GET", "/v1/account");
        let cookie = sessions::set_cookie(Some("5f0c"));
        with_cookie.headers.insert(COOKIE, cookie.parse().unwrap());
        assert_eq!(denial(with_cookie), "TLS_REQUIRED");
        assert_eq!(denial(request("GET", "/v1/stream")), "TLS_REQUIRED");
        assert_eq!(denial(request("GET", "/v1/account")), "NOT_SIGNED_IN");
    }
}

//! The allowlist of the Host header, which protects against DNS rebinding.

use std::net::IpAddr;

use axum::http::header::HOST;
use axum::http::{HeaderMap, StatusCode};

use crate::wire::error::ApiError;

/// This server's host names. Other names are rejected, because another site can point its own name
/// at this server's address.
#[derive(Clone, Debug, Default)]
pub(crate) struct HostAllowlist(pub(crate) Vec<String>);

impl HostAllowlist {
    /// Accepts a Host header that is an IP address, `localhost` or one of the names. A request may
    /// also have none: a browser always sends it, but the health check of a proxy may not.
    pub(crate) fn check(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        let Some(name) = name_in(headers) else { return Ok(()) };
        let is_allowed = name.parse::<IpAddr>().is_ok()
            || name.eq_ignore_ascii_case("localhost")
            || self.0.iter().any(|own| own.eq_ignore_ascii_case(name));
        let message = "the Host header is not in this server's allowlist; add it to api.names \
            (--name)";
        let error = || ApiError::new(StatusCode::MISDIRECTED_REQUEST, "UNKNOWN_HOST", message);
        is_allowed.then_some(()).ok_or_else(error)
    }
}

/// Whether the Host header is `localhost` or a loopback address.
pub(crate) fn names_loopback(headers: &HeaderMap) -> bool {
    name_in(headers).is_some_and(|name| {
        name.eq_ignore_ascii_case("localhost")
            || name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    })
}

/// The Host header without its port, and without the brackets of an IPv6 address.
fn name_in(headers: &HeaderMap) -> Option<&str> {
    let host = headers.get(HOST)?.to_str().unwrap_or_default();
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    };
    Some(name.strip_circumfix('[', ']').unwrap_or(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(host: &str) -> HeaderMap {
        HeaderMap::from_iter([(HOST, host.parse().unwrap())])
    }

    #[test]
    fn only_listed_names_and_ip_addresses_are_allowed() {
        let names = HostAllowlist(vec!["rialto.example".to_owned()]);
        for host in [
            "127.0.0.1:8080",
            "[::1]:8080",
            "[::1]",
            "localhost",
            "LOCALHOST:1",
            "rialto.example:443",
        ] {
            names.check(&headers(host)).unwrap();
        }
        names.check(&HeaderMap::new()).unwrap();
        for host in ["evil.example", "127.0.0.1.evil.example:8080", "", "rialto.example.evil"] {
            assert_eq!(names.check(&headers(host)).unwrap_err().code, "UNKNOWN_HOST");
        }
    }
}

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
    /// Accepts a Host header that is an IP address, `localhost` or one of the names.
    pub(crate) fn check(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        let name = match host.rsplit_once(':') {
            Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
            _ => host,
        };
        let address = name.trim_start_matches('[').trim_end_matches(']');
        let is_allowed = address.parse::<IpAddr>().is_ok()
            || name.eq_ignore_ascii_case("localhost")
            || self.0.iter().any(|own| own.eq_ignore_ascii_case(name));
        let message = "the Host header is not in this server's allowlist; add it with --name";
        let error = || ApiError::new(StatusCode::MISDIRECTED_REQUEST, "UNKNOWN_HOST", message);
        is_allowed.then_some(()).ok_or_else(error)
    }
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
        for host in ["evil.example", "127.0.0.1.evil.example:8080", "", "rialto.example.evil"] {
            assert_eq!(names.check(&headers(host)).unwrap_err().code, "UNKNOWN_HOST");
        }
    }
}

//! Finds out whether a client uses HTTPS, which may end at a reverse proxy.

use std::net::IpAddr;

use axum::http::HeaderMap;
use axum::http::header::{FORWARDED, ORIGIN};

use crate::app::App;
use crate::network::host_allowlist::names_loopback;

const FORWARDED_FOR: &str = "x-forwarded-for";
const FORWARDED_PROTO: &str = "x-forwarded-proto";

/// The security of the client's own connection, which decides whether it may carry a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scheme {
    /// Secrets are allowed, and cookies are `Secure`.
    Https,
    /// Secrets are allowed without TLS: on loopback, or by `allow_plain_http`.
    PrivateHttp,
    /// Others may read the connection.
    PublicHttp,
}

/// The facts about a connection that do not depend on any header.
#[derive(Clone, Copy, Debug)]
struct Peer {
    has_tls: bool,
    is_loopback: bool,
    is_trusted: bool,
}

impl Scheme {
    /// `is_forwarded` marks a request from another server, which has judged its connection.
    pub(super) fn of(app: &App, peer: IpAddr, is_forwarded: bool, headers: &HeaderMap) -> Self {
        if app.allows_plain_http || is_forwarded {
            let is_https = app.is_secure || claims_https(headers);
            return if is_https { Self::Https } else { Self::PrivateHttp };
        }
        let peer = Peer {
            has_tls: app.is_secure,
            is_loopback: peer.is_loopback(),
            is_trusted: app.proxies.trusts(peer),
        };
        Self::judge(peer, headers)
    }

    /// Every peer is believed if it reports plain HTTP, because a liar only locks itself out.
    fn judge(peer: Peer, headers: &HeaderMap) -> Self {
        if reported(headers).any(|scheme| is_one_of(scheme, ["http", "ws"])) {
            return Self::PublicHttp;
        }
        if peer.has_tls {
            return Self::Https;
        }
        if !peer.is_loopback {
            return if peer.is_trusted { Self::Https } else { Self::PublicHttp };
        }
        // A proxy on this host shows itself by its headers, or by the public name that it serves.
        let has_header =
            [FORWARDED_FOR, FORWARDED.as_str()].iter().any(|name| headers.contains_key(*name));
        let is_proxy = has_header || (peer.is_trusted && !names_loopback(headers));
        if is_proxy || claims_https(headers) { Self::Https } else { Self::PrivateHttp }
    }
}

fn claims_https(headers: &HeaderMap) -> bool {
    headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https:"))
        || reported(headers).any(|scheme| is_one_of(scheme, ["https", "wss"]))
}

/// The scheme in each forwarding header. Of several hops, the first is the client's.
fn reported(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let of_proto = text(FORWARDED_PROTO).and_then(|list| list.split(',').next());
    let of_forwarded = text(FORWARDED.as_str()).and_then(|list| {
        let mut pairs = list.split([',', ';']).filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(name, _)| name.eq_ignore_ascii_case("proto")).map(|(_, value)| value)
    });
    of_proto.into_iter().chain(of_forwarded).map(|scheme| scheme.trim().trim_matches('"'))
}

fn is_one_of(scheme: &str, names: [&str; 2]) -> bool {
    names.iter().any(|name| scheme.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::Scheme::{Https, PrivateHttp, PublicHttp};
    use super::*;

    #[test]
    fn a_proxy_counts_as_https_unless_it_reports_plain_http() {
        let stranger = Peer { has_tls: false, is_loopback: false, is_trusted: false };
        let proxy = Peer { is_trusted: true, ..stranger };
        let local = Peer { is_loopback: true, ..stranger };
        let local_proxy = Peer { is_trusted: true, ..local };
        let with_tls = Peer { has_tls: true, ..proxy };
        for (peer, lines, expected) in [
            (stranger, "x-forwarded-proto: https", PublicHttp),
            (proxy, "origin: null", Https),
            (proxy, "x-forwarded-proto: https, http", Https),
            (proxy, "x-forwarded-proto: HTTP", PublicHttp),
            (proxy, "x-forwarded-proto: ws", PublicHttp),
            (
                proxy,
                "x-forwarded-proto: https\nforwarded: for=192.0.2.1; Proto=\"http\"",
                PublicHttp,
            ),
            (proxy, "x-forwarded-proto: http\nforwarded: proto=https", PublicHttp),
            (with_tls, "origin: null", Https),
            (with_tls, "x-forwarded-proto: http", PublicHttp),
            (local, "host: venue.example", PrivateHttp),
            (local, "origin: https://venue.example", Https),
            (local, "x-forwarded-for: 192.0.2.1", Https),
            (local, "forwarded: proto=http", PublicHttp),
            (local_proxy, "host: 127.0.0.1:8080", PrivateHttp),
            (local_proxy, "host: localhost", PrivateHttp),
            (local_proxy, "host: venue.example", Https),
        ] {
            let pairs = lines.lines().map(|line| line.split_once(": ").unwrap());
            let headers: HeaderMap = pairs
                .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
                .collect();
            assert_eq!(Scheme::judge(peer, &headers), expected, "{peer:?} {lines}");
        }
    }
}

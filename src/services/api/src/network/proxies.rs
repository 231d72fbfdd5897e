//! Trusted reverse proxies, and the client addresses that they report.

use std::net::{IpAddr, SocketAddr};

use axum::http::HeaderMap;
use rialto_config::venue::Api;
use rialto_text::cidr::Network;

use crate::wire::error::ApiError;

/// The options of `rialto api serve` about reverse proxies.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Proxies {
    /// Trust reverse proxies in this network, in CIDR notation, to report the client's address;
    /// repeatable. Limits and the networks of API keys then apply to that address.
    #[arg(long = "trusted-proxy", value_name = "ADDRESS/BITS")]
    trusted: Vec<Network>,
    /// The header to which the trusted proxies append the client's address. The other header is
    /// ignored, because a proxy passes it on as the client wrote it.
    #[arg(long = "proxy-header", value_enum, default_value = "x-forwarded-for")]
    #[arg(requires = "trusted")]
    header: Header,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Header {
    XForwardedFor,
    Forwarded,
}

impl Proxies {
    /// These options, or the keys of `[api]` if they name no proxy.
    pub(crate) fn or_table(&self, table: &Api) -> Result<Self, String> {
        if !self.trusted.is_empty() {
            return Ok(self.clone());
        }
        let trusted = table.trusted_proxies.iter().map(|network| network.parse());
        let header = clap::ValueEnum::from_str(&table.proxy_header, true)?;
        Ok(Self { trusted: trusted.collect::<Result<_, _>>()?, header })
    }

    pub(crate) fn trusts(&self, address: IpAddr) -> bool {
        self.trusted.iter().any(|network| network.contains(address))
    }

    /// The client of a request that came from `peer`. Each proxy appends the address of its own
    /// peer, so the header is read from the right, up to the first address that is not trusted.
    /// All before that is the client's own text.
    pub(crate) fn client(&self, peer: IpAddr, headers: &HeaderMap) -> Result<IpAddr, ApiError> {
        let name = match self.header {
            Header::XForwardedFor => "x-forwarded-for",
            Header::Forwarded => "forwarded",
        };
        let lines = headers.get_all(name).into_iter().rev();
        let mut hops = lines.flat_map(|line| from_the_right(line.as_bytes(), b','));
        let mut client = peer;
        while self.trusts(client)
            && let Some(hop) = hops.next()
        {
            client = self.address_in(hop).ok_or_else(|| {
                let message = format!("the reverse proxy must append an IP address to {name}");
                ApiError::invalid("INVALID_PROXY_HEADER", message)
            })?;
        }
        Ok(client)
    }

    fn address_in(&self, hop: &[u8]) -> Option<IpAddr> {
        // An escaped quote would mislead `from_the_right`, and no address needs one.
        if hop.contains(&b'\\') {
            return None;
        }
        let node = match self.header {
            Header::XForwardedFor => hop,
            Header::Forwarded => from_the_right(hop, b';').find_map(|pair| {
                let (name, value) = pair.split_at_checked("for=".len())?;
                name.eq_ignore_ascii_case(b"for=").then_some(value)
            })?,
        };
        let node = str::from_utf8(node).ok()?.trim_matches('"');
        let with_port = || node.parse().ok().as_ref().map(SocketAddr::ip);
        let address = node.trim_matches(['[', ']']).parse().ok().or_else(with_port)?;
        Some(address.to_canonical())
    }
}

/// The items of a list, last first. A separator between quotes is text.
fn from_the_right(list: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let mut is_quoted = false;
    let items = list.rsplit(move |&byte| {
        is_quoted ^= byte == b'"';
        byte == separator && !is_quoted
    });
    items.map(<[u8]>::trim_ascii)
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;
    use proptest::prelude::*;

    use super::Header::{Forwarded, XForwardedFor};
    use super::*;

    /// The client of a request with these lines in both headers.
    fn client(header: Header, peer: &str, lines: &[&[u8]]) -> String {
        let proxies = Proxies { trusted: vec!["10.0.0.0/8".parse().unwrap()], header };
        let mut headers = HeaderMap::new();
        for line in lines {
            for name in ["x-forwarded-for", "forwarded"] {
                headers.append(name, HeaderValue::from_bytes(line).unwrap());
            }
        }
        let client = proxies.client(peer.parse().unwrap(), &headers);
        client.map_or_else(|error| error.code.to_owned(), |client| client.to_string())
    }

    #[test]
    fn the_client_is_the_last_address_that_is_no_trusted_proxy() {
        for (header, line, expected) in [
            (XForwardedFor, "192.0.2.9, 192.0.2.1, 10.0.0.2", "192.0.2.1"),
            (XForwardedFor, "192.0.2.1:4711", "192.0.2.1"),
            (XForwardedFor, "::ffff:192.0.2.1", "192.0.2.1"),
            (XForwardedFor, "10.0.0.3,10.0.0.2", "10.0.0.3"),
            (XForwardedFor, "192.0.2.9, unknown", "INVALID_PROXY_HEADER"),
            (Forwarded, "for=192.0.2.9, by=10.0.0.1; For=192.0.2.1;proto=https", "192.0.2.1"),
            (Forwarded, r#"for="[2001:db8::1]:4711", for=10.0.0.2"#, "2001:db8::1"),
            (Forwarded, r#"for="[2001:db8::1]";host="a,b;for=192.0.2.9""#, "2001:db8::1"),
            (Forwarded, r#"for=192.0.2.1;host="\",for=192.0.2.9;a=\"""#, "INVALID_PROXY_HEADER"),
            (Forwarded, "for=192.0.2.9, proto=https", "INVALID_PROXY_HEADER"),
        ] {
            assert_eq!(client(header, "10.0.0.1", &[line.as_bytes()]), expected, "{line}");
            assert_eq!(client(header, "192.0.2.7", &[line.as_bytes()]), "192.0.2.7");
        }
        assert_eq!(client(XForwardedFor, "10.0.0.1", &[]), "10.0.0.1");
    }

    proptest! {
        #[test]
        fn nothing_that_a_client_writes_changes_its_address(
            own in r#"([ -~\u{e9}]|[",;\\]|for=|10\.0\.0\.2|192\.0\.2\.9){0,12}"#,
        ) {
            let hops = [(XForwardedFor, "192.0.2.1"), (Forwarded, "for=\"192.0.2.1\"")];
            for (header, added) in hops {
                let joined = format!("{own}, {added}");
                for lines in [&[joined.as_bytes()][..], &[own.as_bytes(), added.as_bytes()]] {
                    prop_assert_eq!(client(header, "10.0.0.1", lines), "192.0.2.1");
                }
                // Without the proxy's part, any text is an address or an error.
                let alone = client(header, "10.0.0.1", &[own.as_bytes()]);
                prop_assert!(alone.parse::<IpAddr>().is_ok() || alone == "INVALID_PROXY_HEADER");
            }
        }
    }
}

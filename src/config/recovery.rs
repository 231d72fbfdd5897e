//! The `[recovery]` section: retransmission of lost messages, snapshots, and further lines of
//! the feed.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_net::ipv4::Ipv4Network;
use rialto_protocol::wire::itch::PRICE_DECIMALS;
use serde::Deserialize;

use super::Feed;
use super::access::networks;
use super::aeron_line::{AeronLine, AeronLineTable};
use super::decimal::DECIMALS_MAX;
use super::error::{ConfigError, Source};
use super::values::{in_range, parsed, quoted};

/// Recovery services for subscribers of the feed. Any node that has the event log can offer them,
/// including an observer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovery {
    /// UDP address that answers requests for lost messages.
    pub requests: Option<SocketAddrV4>,
    /// TCP address that serves snapshots.
    pub snapshots: Option<SocketAddrV4>,
    /// Multicast group of a second line of the feed.
    pub second_line: Option<SocketAddrV4>,
    /// A line of the feed over Aeron.
    pub aeron: Option<AeronLine>,
    /// Address of the interface that sends these lines.
    pub source: Ipv4Addr,
    /// Time to live of their datagrams: the number of routers they may cross, plus one.
    pub ttl: u8,
    /// Networks whose requests are answered.
    pub allow: Vec<Ipv4Network>,
    /// Maximum number of requests per second that are answered in total.
    pub requests_per_second_max: u32,
    /// Maximum number of requests per second that are answered for one source address.
    pub requests_per_second_per_source_max: u32,
    /// Maximum number of subscribers that read a snapshot at the same time.
    pub readers_max: u32,
    /// Number of decimals of the feed's prices.
    pub price_decimals: u8,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct RecoveryTable {
    requests: Option<String>,
    snapshots: Option<String>,
    second_line: Option<String>,
    aeron: Option<AeronLineTable>,
    source: Option<Ipv4Addr>,
    ttl: Option<u8>,
    allow: Vec<String>,
    requests_per_second_max: u32,
    requests_per_second_per_source_max: u32,
    readers_max: u32,
    price_decimals: Option<u8>,
}

impl Default for RecoveryTable {
    fn default() -> Self {
        Self {
            requests: None,
            snapshots: None,
            second_line: None,
            aeron: None,
            source: None,
            ttl: None,
            allow: vec!["127.0.0.0/8".to_owned()],
            requests_per_second_max: 100_000,
            requests_per_second_per_source_max: 20_000,
            readers_max: 32,
            price_decimals: None,
        }
    }
}

impl RecoveryTable {
    /// `feed` is this node's feed. Its settings are the defaults of those that the table leaves
    /// out.
    pub(super) fn validate(
        self,
        source: &Source,
        feed: Option<&Feed>,
    ) -> Result<Recovery, ConfigError> {
        let address = |key: &str, text: Option<String>| {
            let rule = "must be an IPv4 address and a port, such as 10.9.0.1:9101";
            text.map(|text| parsed(source, key, &text, rule)).transpose()
        };
        let requests: Option<SocketAddrV4> = address("recovery.requests", self.requests)?;
        let snapshots = address("recovery.snapshots", self.snapshots)?;
        let rule = "must be a multicast address and a port, such as 239.9.9.10:9100, and not the \
                    group of [feed]";
        let second_line: Option<SocketAddrV4> = self
            .second_line
            .map(|text| parsed(source, "recovery.second_line", &text, rule))
            .transpose()?;
        if let Some(group) = second_line {
            let is_other = feed.is_none_or(|feed| feed.group != group);
            let is_group = group.ip().is_multicast() && group.port() != 0;
            source.rule(is_group && is_other, "recovery.second_line", group, rule)?;
        }
        let rule = "must list at least one network that gets answers; 0.0.0.0/0 allows everyone";
        source.rule(!self.allow.is_empty(), "recovery.allow", "[]", rule)?;
        let allow = networks(source, "recovery.allow", &self.allow)?;
        let rates = 1..=10_000_000;
        let total = self.requests_per_second_max;
        let each = self.requests_per_second_per_source_max;
        in_range(source, "recovery.requests_per_second_max", total, &rates)?;
        in_range(source, "recovery.requests_per_second_per_source_max", each, &rates)?;
        in_range(source, "recovery.readers_max", self.readers_max, &(1..=1_024))?;
        let known = feed.map_or((Ipv4Addr::LOCALHOST, 1, PRICE_DECIMALS), |feed| {
            (feed.source, feed.ttl, feed.price_decimals)
        });
        let ttl = self.ttl.unwrap_or(known.1);
        source.rule(ttl > 0, "recovery.ttl", ttl, "must be at least 1")?;
        let price_decimals = self.price_decimals.unwrap_or(known.2);
        let rule = format_args!(
            "must be at most {DECIMALS_MAX}, and equal to feed.price_decimals if the file has \
             [feed]"
        );
        let is_same = feed.is_none_or(|feed| feed.price_decimals == price_decimals);
        let is_valid = price_decimals <= DECIMALS_MAX && is_same;
        source.rule(is_valid, "recovery.price_decimals", price_decimals, rule)?;
        let groups = [feed.map(|feed| feed.group), second_line];
        let aeron = self.aeron.map(|table| table.validate(source, groups)).transpose()?;
        if let Some(AeronLine { group: None, port, .. }) = aeron {
            let is_free = requests.is_none_or(|requests| requests.port() != port);
            let rule = "is the port of recovery.requests: choose another";
            source.rule(is_free, "recovery.aeron.control_port", port, rule)?;
        }
        let is_any = requests.or(snapshots).or(second_line).is_some() || aeron.is_some();
        let rule = "must have at least one of requests, snapshots, second_line and aeron";
        source.rule(is_any, "recovery", quoted(""), rule)?;
        Ok(Recovery {
            requests,
            snapshots,
            second_line,
            aeron,
            source: self.source.unwrap_or(known.0),
            ttl,
            allow,
            requests_per_second_max: total,
            requests_per_second_per_source_max: each,
            readers_max: self.readers_max,
            price_decimals,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::Config;
    use super::*;
    use crate::tests::MINIMAL;

    fn parse(recovery: &str) -> Result<Recovery, String> {
        let text = format!("{MINIMAL}source = \"10.9.0.1\"\nprice_decimals = 2\n{recovery}");
        let config =
            Config::parse(Path::new("node.toml"), &text).map_err(|error| error.to_string())?;
        Ok(config.recovery().expect("it has the table").clone())
    }

    #[test]
    fn by_default_only_loopback_is_served_with_the_feeds_settings() {
        let recovery = parse("[recovery]\nrequests = \"10.9.0.1:9101\"").unwrap();
        assert_eq!(recovery.requests, Some("10.9.0.1:9101".parse().unwrap()));
        assert_eq!((recovery.snapshots, recovery.second_line), (None, None));
        assert_eq!(recovery.allow, ["127.0.0.0/8".parse().unwrap()]);
        assert_eq!((recovery.source, recovery.ttl), (Ipv4Addr::new(10, 9, 0, 1), 1));
        assert_eq!(recovery.price_decimals, 2);
    }

    #[test]
    fn invalid_settings_are_refused() {
        for (table, said) in [
            ("[recovery]", "must have at least one"),
            ("[recovery]\nrequests = \"9101\"", "recovery.requests = \"9101\": must be an IPv4"),
            ("[recovery]\nsecond_line = \"10.9.0.1:1\"", "must be a multicast address"),
            ("[recovery]\nsecond_line = \"239.9.9.9:9100\"", "not the group of [feed]"),
            (
                "[recovery]\nsnapshots = \"127.0.0.1:1\"\nallow = []",
                "must list at least one network",
            ),
            (
                "[recovery]\nsnapshots = \"127.0.0.1:1\"\nprice_decimals = 4",
                "equal to feed.price_decimals",
            ),
            ("[recovery]\nsnapshots = \"127.0.0.1:1\"\nreaders_max = 0", "must be in 1..=1024"),
        ] {
            let error = parse(table).unwrap_err();
            assert!(error.contains(said), "{table}: {error}");
        }
    }
}

//! Access lists: the networks from which anybody may connect, and those from which each port may
//! log in.
//!
//! Lists are checked for every packet, so they are stored sorted and without overlaps, whatever the
//! operator configured.

use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_protocol::types::PortName;
use rialto_runtime::sys::network::tcp::is_of_own_user;
use tracing::warn;

use crate::ipv4::Ipv4Network;

/// The addresses that may connect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessList {
    /// First and last address of each range, ascending, with a gap between any two.
    ranges: Box<[(u32, u32)]>,
}

/// The networks from which each port may log in. Ports without an entry may log in from every
/// address that may connect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortNetworks {
    let_in: AccessList,
    networks: HashMap<PortName, Vec<Ipv4Network>>,
    companions: Option<Companions>,
}

/// Programs on the node's host that may log in to their ports although the lists do not name its
/// address. They run as the node's user, who could change the lists too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Companions {
    /// The source address of their connections.
    pub source: Ipv4Addr,
    /// The address to which they connect.
    pub entry: SocketAddrV4,
    /// Their ports, in upper case.
    pub ports: Vec<PortName>,
}

impl AccessList {
    /// Allows the networks in `allow`, or all if it is empty, except those in `block`.
    #[must_use]
    pub fn new(allow: &[Ipv4Network], block: &[Ipv4Network]) -> Self {
        let everybody = [Ipv4Network::ALL];
        let allowed = merged(if allow.is_empty() { &everybody } else { allow });
        let blocked = merged(block);
        let mut ranges = Vec::new();
        for (first, last) in allowed {
            let mut from = Some(first);
            for &(begin, end) in blocked.iter().filter(|&&(b, e)| b <= last && e >= first) {
                match from {
                    Some(open) if open < begin => ranges.push((open, begin - 1)),
                    _ => {}
                }
                from = end.checked_add(1);
            }
            ranges.extend(from.filter(|&open| open <= last).map(|open| (open, last)));
        }
        Self { ranges: ranges.into_boxed_slice() }
    }

    /// Whether this address may connect.
    #[must_use]
    pub fn permits(&self, address: Ipv4Addr) -> bool {
        let address = address.to_bits();
        let after = self.ranges.partition_point(|&(first, _)| first <= address);
        after.checked_sub(1).is_some_and(|at| address <= self.ranges[at].1)
    }
}

impl PortNetworks {
    /// Combines the addresses that may connect with the networks of single ports.
    #[must_use]
    pub fn new(
        let_in: AccessList,
        networks: impl IntoIterator<Item = (PortName, Vec<Ipv4Network>)>,
    ) -> Self {
        let networks = networks.into_iter().map(|(name, networks)| (name.upper(), networks));
        Self { let_in, networks: networks.collect(), companions: None }
    }

    /// Admits `companions` beside those whom the lists admit.
    pub fn admit(&mut self, companions: Companions) {
        self.companions = Some(companions);
    }

    /// Whether any port may log in from `source`.
    #[must_use]
    pub fn let_in(&self, source: Ipv4Addr) -> bool {
        self.let_in.permits(source)
    }

    /// Whether `port` may log in from `source`.
    #[must_use]
    pub fn permit(&self, port: PortName, source: Ipv4Addr) -> bool {
        // The transport lets everybody connect who has the companions' address.
        let shares_source = self.companions.as_ref().is_some_and(|it| it.source == source);
        if shares_source && !self.let_in(source) {
            return false;
        }
        let networks = self.networks.get(&port.upper());
        networks.is_none_or(|networks| networks.iter().any(|network| network.contains(source)))
    }

    /// Whether the TCP connection from `peer` is that of a companion that uses `port`.
    #[must_use]
    pub fn is_companion(&self, port: PortName, peer: SocketAddrV4) -> bool {
        let Some(Companions { source, entry, ports }) = &self.companions else { return false };
        peer.ip() == source
            && ports.contains(&port.upper())
            && is_of_own_user(peer, *entry).unwrap_or_else(|error| {
                warn!(%peer, %error, "cannot learn a connection's user: list its address instead");
                false
            })
    }
}

impl Default for PortNetworks {
    /// Every port may log in from anywhere.
    fn default() -> Self {
        Self::new(AccessList::new(&[], &[]), [])
    }
}

/// Converts networks to ascending ranges that neither overlap nor touch.
fn merged(networks: &[Ipv4Network]) -> Vec<(u32, u32)> {
    let mut all: Vec<_> = networks.iter().map(|network| network.range()).collect();
    all.sort_unstable();
    let mut ranges: Vec<(u32, u32)> = Vec::with_capacity(all.len());
    for (first, last) in all {
        match ranges.last_mut() {
            Some(before) if first <= before.1.saturating_add(1) => before.1 = before.1.max(last),
            _ => ranges.push((first, last)),
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    fn networks(texts: &[&str]) -> Vec<Ipv4Network> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    fn list(allow: &[&str], block: &[&str]) -> AccessList {
        AccessList::new(&networks(allow), &networks(block))
    }

    fn permits(list: &AccessList, address: &str) -> bool {
        list.permits(address.parse().unwrap())
    }

    #[test]
    fn blocked_networks_override_allowed_ones() {
        let list =
            list(&["10.9.0.0/24", "10.8.0.0/16"], &["10.9.0.66", "10.8.7.0/24", "1.0.0.0/8"]);
        for address in
            ["10.9.0.0", "10.9.0.65", "10.9.0.67", "10.9.0.255", "10.8.6.255", "10.8.8.0"]
        {
            assert!(permits(&list, address), "{address}");
        }
        for address in ["10.9.0.66", "10.8.7.0", "10.8.7.255", "10.9.1.0", "1.2.3.4", "0.0.0.0"] {
            assert!(!permits(&list, address), "{address}");
        }
    }

    #[test]
    fn an_empty_allow_list_permits_all_but_the_blocked() {
        let list = list(&[], &["0.0.0.0", "255.255.255.255", "10.0.0.0/8"]);
        assert!(permits(&list, "0.0.0.1") && permits(&list, "255.255.255.254"));
        assert!(permits(&list, "9.255.255.255") && permits(&list, "11.0.0.0"));
        for address in ["0.0.0.0", "255.255.255.255", "10.0.0.0", "10.255.255.255"] {
            assert!(!permits(&list, address), "{address}");
        }
    }

    #[test]
    fn blocking_everything_permits_nobody() {
        let list = list(&["10.9.0.0/24"], &["0.0.0.0/0"]);
        assert!(!permits(&list, "10.9.0.1"));
    }

    #[test]
    fn order_and_overlap_of_networks_do_not_matter() {
        let one = list(&["10.9.0.0/24"], &["10.9.0.128/25"]);
        let other = list(
            &["10.9.0.64/26", "10.9.0.0/25", "10.9.0.0/26"],
            &["10.9.0.192/26", "10.9.0.128/26"],
        );
        assert_eq!(one, other);
    }

    fn name(text: &str) -> PortName {
        PortName::new(text).unwrap()
    }

    #[test]
    fn a_port_with_networks_logs_in_from_them_only() {
        let networks = vec!["10.9.0.0/28".parse().unwrap(), "10.8.0.1".parse().unwrap()];
        let networks = PortNetworks::new(list(&[], &["10.9.0.66"]), [(name("brkr01"), networks)]);
        let from = |text: &str| networks.permit(name("BRKR01"), text.parse().unwrap());
        assert!(from("10.9.0.15") && from("10.8.0.1"));
        assert!(!from("10.9.0.16") && !from("10.8.0.2"));
        assert!(networks.permit(name("BRKR02"), "10.9.0.16".parse().unwrap()));
        let let_in = |text: &str| networks.let_in(text.parse().unwrap());
        assert!(let_in("10.9.0.16") && !let_in("10.9.0.66"));
    }
}

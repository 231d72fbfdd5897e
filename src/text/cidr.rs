//! IPv4 and IPv6 networks in CIDR notation.

use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

use ipnet::{IpNet, Ipv6Net};

/// The length of the prefix `::ffff:0:0/96`, under which IPv6 has the addresses of IPv4.
const MAPPED_PREFIX: u8 = 96;

/// A CIDR block: the addresses with the same prefix. Bits after the prefix are ignored.
///
/// It is kept as IPv6, because a dual-stack socket reports an IPv4 client by its mapped address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(Ipv6Net);

impl Network {
    /// Whether `address` is in the network.
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&as_ipv6(address))
    }
}

fn as_ipv6(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("{text} is no network such as 192.0.2.0/24 or 2001:db8::/32");
        Ok(Self(match parse(text).ok_or_else(wrong)? {
            IpNet::V4(network) => Ipv6Net::new_assert(
                network.addr().to_ipv6_mapped(),
                MAPPED_PREFIX + network.prefix_len(),
            ),
            IpNet::V6(network) => network,
        }))
    }
}

/// Parses `192.0.2.0/24`. Without a length, the prefix is the whole address.
#[must_use]
pub fn parse(text: &str) -> Option<IpNet> {
    // The parser of `IpNet` needs a length, and accepts `010`, which other tools read as octal.
    let (address, prefix) = text.split_once('/').unwrap_or((text, ""));
    let address: IpAddr = address.parse().ok()?;
    if prefix.is_empty() {
        return Some(address.into());
    }
    IpNet::new(address, prefix.parse().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_has_the_addresses_with_its_prefix() {
        let contains = |network: &str, address: &str| {
            Network::from_str(network).unwrap().contains(address.parse().unwrap())
        };
        assert!(contains("192.0.2.0/24", "192.0.2.255") && !contains("192.0.2.0/24", "192.0.3.0"));
        assert!(contains("0.0.0.0/0", "192.0.3.0") && !contains("0.0.0.0/0", "2001:db8::1"));
        assert!(contains("2001:db8::/32", "2001:db8::1") && contains("::1", "::1"));
        assert!(contains("127.0.0.1", "127.0.0.1") && !contains("127.0.0.1", "127.0.0.2"));
        assert!(contains("192.0.2.7/24", "::ffff:192.0.2.1"));
        for wrong in ["", "010.0.0.0/8", "1.2.3.4/33", "1.2.3/8", "::/129", "1.2.3.4/x"] {
            Network::from_str(wrong).unwrap_err();
        }
    }
}

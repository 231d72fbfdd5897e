//! IPv4 and IPv6 networks in CIDR notation.

use std::net::IpAddr;
use std::str::FromStr;

/// A CIDR block: the addresses with the same prefix. Bits after the prefix are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    first: u128,
    prefix: u8,
}

impl Network {
    /// Whether `address` is in the network.
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        let differing = bits(address) ^ self.first;
        differing.leading_zeros() >= self.prefix.into()
    }
}

/// The bits of an IPv6 address, or of an IPv4 address mapped to IPv6.
fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
    .to_bits()
}

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("{text} is no network such as 192.0.2.0/24 or 2001:db8::/32");
        let (address, prefix) = parse(text).ok_or_else(wrong)?;
        let mapped = if address.is_ipv4() { 96 } else { 0 };
        Ok(Self { first: bits(address), prefix: mapped + prefix })
    }
}

/// The address and the prefix length of `192.0.2.0/24`. Without a length, the prefix is the whole
/// address.
#[must_use]
pub fn parse(text: &str) -> Option<(IpAddr, u8)> {
    let (address, prefix) = text.split_once('/').unwrap_or((text, ""));
    let address: IpAddr = address.parse().ok()?;
    let longest = if address.is_ipv4() { 32 } else { 128 };
    let prefix = if prefix.is_empty() { longest } else { prefix.parse().ok()? };
    (prefix <= longest).then_some((address, prefix))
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
        for wrong in ["", "1.2.3.4/33", "1.2.3/8", "::/129", "1.2.3.4/x"] {
            Network::from_str(wrong).unwrap_err();
        }
    }
}

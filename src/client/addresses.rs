//! The addresses at which a service may answer: one that follows the leader, or one for each host.

use std::net::{SocketAddr, ToSocketAddrs as _};
use std::str::FromStr;
use std::{fmt, io};

use super::ClientError;

/// One address or more, written as `10.9.0.11:9001,host2.example:9001`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addresses(Vec<Address>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Address {
    Numeric(SocketAddr),
    Named { host: String, port: u16 },
}

/// An element of a list of addresses is malformed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not HOST:PORT: write a list as in 10.9.0.11:9001,host2.example:9001")]
pub struct AddressError(String);

impl Addresses {
    /// Returns `None` if there is no address.
    #[must_use]
    pub fn new(addresses: Vec<SocketAddr>) -> Option<Self> {
        let addresses: Vec<_> = addresses.into_iter().map(Address::Numeric).collect();
        (!addresses.is_empty()).then_some(Self(addresses))
    }

    /// The addresses of all these lists; `None` if there is no list.
    #[must_use]
    pub fn joined(lists: &[Self]) -> Option<Self> {
        (!lists.is_empty()).then(|| Self(lists.iter().flat_map(|it| it.0.clone()).collect()))
    }

    /// The addresses in their written order, with all IPv4 addresses that a name has now. There is
    /// at least one. A name without an address is skipped, because its host may be out of service.
    ///
    /// # Errors
    /// [`ClientError::Io`] if no address is left.
    pub fn resolve(&self) -> Result<Vec<SocketAddr>, ClientError> {
        let mut found = Vec::new();
        let mut cause = "no IPv4 address".to_owned();
        for address in &self.0 {
            match address {
                Address::Numeric(address) => found.push(*address),
                Address::Named { host, port } => match (host.as_str(), *port).to_socket_addrs() {
                    // A venue listens on IPv4 only.
                    Ok(all) => found.extend(all.filter(SocketAddr::is_ipv4)),
                    Err(error) => cause = error.to_string(),
                },
            }
        }
        if found.is_empty() {
            let why = format!("{self}: {cause}; check the name, or give its numeric address");
            let source = io::Error::other(why);
            return Err(ClientError::Io { action: "resolve the host name", source });
        }
        found.dedup();
        Ok(found)
    }

    /// The address, if there is exactly one and it can never change.
    pub(super) fn fixed(&self) -> Option<SocketAddr> {
        match self.0[..] {
            [Address::Numeric(address)] => Some(address),
            _ => None,
        }
    }
}

impl From<SocketAddr> for Addresses {
    fn from(address: SocketAddr) -> Self {
        Self(vec![Address::Numeric(address)])
    }
}

impl FromStr for Addresses {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let parse = |text: &str| Address::parse(text).ok_or_else(|| AddressError(text.to_owned()));
        // Even an empty text has one element.
        text.split(',').map(str::trim).map(parse).collect::<Result<_, _>>().map(Self)
    }
}

impl fmt::Display for Addresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |address: &Address| match address {
            Address::Numeric(address) => address.to_string(),
            Address::Named { host, port } => format!("{host}:{port}"),
        };
        f.write_str(&self.0.iter().map(text).collect::<Vec<_>>().join(","))
    }
}

impl Address {
    fn parse(text: &str) -> Option<Self> {
        if let Ok(address) = text.parse() {
            return Some(Self::Numeric(address));
        }
        let (host, port) = text.split_once(':')?;
        // Without a letter it is a mistyped address, and the resolver would take 10.9.1 for
        // 10.9.0.1.
        let is_name = host.bytes().all(|it| it.is_ascii_alphanumeric() || b"-._".contains(&it))
            && host.bytes().any(|it| it.is_ascii_alphabetic());
        let port = port.parse().ok()?;
        is_name.then(|| Self::Named { host: host.to_owned(), port })
    }
}

/// A list, and the addresses that its names had when they were last resolved.
#[derive(Debug)]
pub(super) struct Resolved {
    pub(super) written: Addresses,
    all: Vec<SocketAddr>,
}

impl Resolved {
    pub(super) fn new(addresses: &Addresses) -> Result<Self, ClientError> {
        Ok(Self { all: addresses.resolve()?, written: addresses.clone() })
    }

    /// Resolves the names again. If that fails, the last addresses stay: the outage that has
    /// taken a host may have taken the name server too.
    pub(super) fn refresh(&mut self) {
        if let Ok(all) = self.written.resolve() {
            self.all = all;
        }
    }

    /// There is at least one.
    pub(super) fn all(&self) -> &[SocketAddr] {
        &self.all
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_list_keeps_its_order_and_may_have_spaces() {
        let list: Addresses = "10.9.0.12:9001, 10.9.0.11:9003 ".parse().unwrap();
        assert_eq!(list.to_string(), "10.9.0.12:9001,10.9.0.11:9003");
        assert_eq!(list.fixed(), None);
    }

    #[test]
    fn a_name_stands_for_its_ipv4_addresses() {
        let list: Addresses = "10.9.0.12:9001,localhost:9002".parse().unwrap();
        let expected = ["10.9.0.12:9001", "127.0.0.1:9002"].map(|it| it.parse().unwrap());
        assert_eq!(list.resolve().unwrap(), expected);
    }

    #[test]
    fn the_error_names_the_malformed_element() {
        for (text, element) in [
            ("", ""),
            ("10.9.0.1:1,", ""),
            ("10.9.0.1,10.9.0.2:1", "10.9.0.1"),
            ("10.9.1:1", "10.9.1:1"),
            ("host:65536", "host:65536"),
        ] {
            assert_eq!(text.parse::<Addresses>(), Err(AddressError(element.to_owned())));
        }
    }

    proptest! {
        #[test]
        fn any_text_is_refused_or_gives_a_list_that_is_parsed_back(
            text in "( ?([0-9]{1,3}\\.){3}[0-9]{1,2}:[0-9]{0,5},?|\\PC){0,4}",
        ) {
            if let Ok(list) = text.parse::<Addresses>() {
                prop_assert!(!list.0.is_empty());
                prop_assert_eq!(list.to_string().parse(), Ok(list));
            }
        }
    }
}

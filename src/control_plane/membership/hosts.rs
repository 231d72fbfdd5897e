//! The list of a venue's hosts. It is that of `[cluster]` until a host is added or removed; from
//! then on it is a file in the control directory, which the nodes keep equal on all hosts.

use std::io::{self, ErrorKind};
use std::net::SocketAddrV4;

use rialto_config::Config;
use rialto_config::venue::{Endpoint, Venue};
use rialto_protocol::types::stored;
use serde::{Deserialize, Serialize};

use crate::error::Refusal;
use crate::files::{about, write_private};

/// The limits of `[cluster]`. A longer list would keep every node from starting.
const VOTERS_MAX: usize = 7;
const HOSTS_MAX: usize = 16;

/// The hosts of a venue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hosts {
    /// The list with the highest version is valid; 0 = the list of `[cluster]`.
    #[serde(deserialize_with = "stored::number")]
    pub(crate) version: u64,
    members: Vec<Host>,
    #[serde(default)]
    learners: Vec<Host>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Host {
    host: u32,
    address: SocketAddrV4,
}

impl Hosts {
    /// The list as it is now, which may be newer than `config`.
    ///
    /// # Errors
    /// The file cannot be read, or is invalid.
    pub fn current(config: &Config) -> io::Result<Self> {
        let path = config.control().hosts_file();
        match rialto_text::file::read(&path) {
            Ok(text) => rialto_text::toml::parse(&text).map_err(io::Error::other),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::configured(config)),
            Err(error) => Err(error),
        }
        .map_err(|error| about(&path, &error))
    }

    /// The list at the time when `config` was loaded.
    #[must_use]
    pub fn configured(config: &Config) -> Self {
        let mut hosts = Self::default();
        for peer in config.cluster().iter().flat_map(|cluster| &cluster.peers) {
            hosts.list(peer.votes).push(Host { host: peer.host, address: peer.address });
        }
        hosts
    }

    /// Each host's number and address, and whether it votes.
    pub fn all(&self) -> impl Iterator<Item = (u32, SocketAddrV4, bool)> {
        let members = self.members.iter().map(|it| (it.host, it.address, true));
        members.chain(self.learners.iter().map(|it| (it.host, it.address, false)))
    }

    /// The address of a host's node and link.
    #[must_use]
    pub fn address(&self, host: u32) -> Option<SocketAddrV4> {
        self.all().find(|(other, ..)| *other == host).map(|(_, address, _)| address)
    }

    /// The addresses at which brokers reach an endpoint, as `rialto client --connect` takes them:
    /// the service address, or else each voter's own. `at` is the address for this host.
    #[must_use]
    pub fn for_brokers(&self, venue: &Venue, at: SocketAddrV4) -> String {
        if !venue.needs_list_of_hosts() || *at.ip() != venue.host_address {
            return at.to_string();
        }
        let each = self.members.iter().map(|it| format!("{}:{}", it.address.ip(), at.port()));
        each.collect::<Vec<_>>().join(",")
    }

    /// For a cluster without a service address, lines that say which lists brokers need.
    #[must_use]
    pub fn lists_of_brokers(&self, config: &Config) -> Option<String> {
        let venue = config.venue().filter(|venue| venue.needs_list_of_hosts())?;
        let recovery = config.recovery();
        let on_host = |at: SocketAddrV4| {
            if at.ip().is_unspecified() {
                SocketAddrV4::new(venue.host_address, at.port())
            } else {
                at
            }
        };
        let endpoints = [
            ("OUCH", Some(venue.public(Endpoint::OrderEntry))),
            ("UFO", config.public_ufo()),
            ("recovery", recovery.and_then(|it| it.requests).map(on_host)),
            ("snapshots", recovery.and_then(|it| it.snapshots).map(on_host)),
            ("FIX", Some(venue.public(Endpoint::Fix))),
            ("API", Some(venue.public(Endpoint::Api))),
        ];
        let lines = endpoints.into_iter().filter_map(|(name, at)| {
            Some(format!("\n  {name:<10}{}", self.for_brokers(venue, at?)))
        });
        Some(format!("brokers try each of these addresses:{}", lines.collect::<String>()))
    }

    /// The number of voters that a leader needs before it serves.
    pub(crate) const fn quorum(&self) -> usize {
        self.members.len().div_ceil(2)
    }

    const fn list(&mut self, votes: bool) -> &mut Vec<Host> {
        if votes { &mut self.members } else { &mut self.learners }
    }

    /// The list with another host. A host that is listed in the same way may be added again.
    pub(crate) fn with(
        &self,
        host: u32,
        address: SocketAddrV4,
        votes: bool,
    ) -> Result<Self, Refusal> {
        let mut hosts = self.clone();
        match self.all().find(|other| other.0 == host || other.1 == address) {
            Some(same) if same == (host, address, votes) => return Ok(hosts),
            Some((other, at, _)) => {
                return Err(Refusal::other(format!(
                    "host {other} is already in the cluster, at {at}: choose another number and \
                     address, or remove it first"
                )));
            }
            None => hosts.list(votes).push(Host { host, address }),
        }
        let ip = address.ip();
        let is_unicast = !(ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast());
        if host == 0 || address.port() == 0 || !is_unicast {
            return Err(Refusal::other(
                "a host needs a number from 1, a unicast address and a port",
            ));
        }
        if hosts.members.len() > VOTERS_MAX || hosts.all().count() > HOSTS_MAX {
            return Err(Refusal::other(format!(
                "a cluster has at most {VOTERS_MAX} voters and {HOSTS_MAX} hosts: remove one first"
            )));
        }
        Ok(hosts)
    }

    /// The list without `host`.
    pub(crate) fn without(&self, host: u32) -> Self {
        let mut hosts = self.clone();
        for votes in [true, false] {
            hosts.list(votes).retain(|other| other.host != host);
        }
        hosts
    }

    fn text(&self) -> String {
        let list = |hosts: &[Host]| {
            let line = |it: &Host| {
                format!("    {{ host = {}, address = \"{}\" }},\n", it.host, it.address)
            };
            hosts.iter().map(line).collect::<Vec<_>>().concat()
        };
        format!(
            "# Written by `rialto cluster add` and `remove`. It replaces the lists of [cluster].\n\
             version = {}\nmembers = [\n{}]\nlearners = [\n{}]\n",
            self.version,
            list(&self.members),
            list(&self.learners)
        )
    }

    pub(crate) fn store(&self, config: &Config) -> io::Result<()> {
        write_private(&config.control().hosts_file(), self.text().as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_changes_leave_a_list_that_a_node_accepts(
            changes in prop::collection::vec((0..20_u32, 0..20_u8, any::<Option<bool>>()), 0..60),
        ) {
            let mut hosts = Hosts::default();
            for (host, at, votes) in changes {
                let address = SocketAddrV4::new([0, 0, 0, at].into(), 9_200);
                hosts = match votes {
                    Some(votes) => hosts.with(host, address, votes).unwrap_or(hosts),
                    None => hosts.without(host),
                };
            }
            prop_assert_eq!(&rialto_text::toml::parse::<Hosts>(&hosts.text()).unwrap(), &hosts);
            prop_assert!(hosts.members.len() <= VOTERS_MAX && hosts.all().count() <= HOSTS_MAX);
            for (host, address, _) in hosts.all() {
                let alike = hosts.all().filter(|other| other.0 == host || other.1 == address);
                prop_assert!(alike.count() == 1 && host > 0 && !address.ip().is_unspecified());
            }
        }
    }

    #[test]
    fn a_version_that_cannot_be_raised_is_refused() {
        let forged = Hosts { version: u64::MAX / 2, ..Hosts::default() };
        let error = rialto_text::toml::parse::<Hosts>(&forged.text()).unwrap_err();
        assert!(error.contains("out of range"), "{error}");
    }
}

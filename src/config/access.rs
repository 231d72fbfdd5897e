//! Reads `access.toml`: which networks may connect to order entry, and from which networks each
//! port may log in. A node reads this file again while it runs; no other configuration file.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use rialto_net::ipv4::Ipv4Network;
use rialto_net::{AccessList, PortNetworks};
use rialto_protocol::types::PortName;
use serde::Deserialize;

use super::error::{ConfigError, Source};
use super::read;

/// The contents of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    /// The networks that may connect.
    pub list: AccessList,
    /// The networks from which each port may log in.
    pub ports: PortNetworks,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    /// Replaces the networks of `node.toml`.
    allow: Option<Vec<String>>,
    #[serde(default)]
    block: Vec<String>,
    #[serde(default)]
    ports: BTreeMap<String, Vec<String>>,
}

/// Maximum number of networks in all lists of the file together.
const NETWORKS_MAX: usize = 65_536;

impl Access {
    /// The access rules without a file: the networks of `node.toml`.
    #[must_use]
    pub fn of(allow: &[Ipv4Network]) -> Self {
        Self::new(AccessList::new(allow, &[]), [])
    }

    fn new(
        list: AccessList,
        ports: impl IntoIterator<Item = (PortName, Vec<Ipv4Network>)>,
    ) -> Self {
        Self { ports: PortNetworks::new(list.clone(), ports), list }
    }

    /// Reads and checks the file; `allow` has the networks of `node.toml`.
    ///
    /// # Errors
    /// The first problem: file, key, value and the rule that the value breaks.
    pub fn load(path: &Path, allow: &[Ipv4Network]) -> Result<Self, ConfigError> {
        Ok(AccessRules::load(path)?.access(allow))
    }
}

/// The lists as the file has them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct AccessRules {
    pub allow: Option<Vec<Ipv4Network>>,
    pub block: Vec<Ipv4Network>,
    pub ports: BTreeMap<PortName, Vec<Ipv4Network>>,
}

/// As a file. Hosts compare this text, so it depends on neither order nor spelling.
impl fmt::Display for AccessRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |networks: &[Ipv4Network]| {
            let sorted: BTreeSet<_> = networks.iter().map(ToString::to_string).collect();
            Vec::from_iter(sorted)
        };
        if let Some(allow) = &self.allow {
            writeln!(f, "allow = {:?}", list(allow))?;
        }
        writeln!(f, "block = {:?}\n[ports]", list(&self.block))?;
        self.ports
            .iter()
            .try_for_each(|(port, from)| writeln!(f, "{:?} = {:?}", port.text(), list(from)))
    }
}

impl AccessRules {
    /// Reads and checks the file.
    ///
    /// # Errors
    /// As [`Access::load`].
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::parse(path, &read(path)?)
    }

    /// The lists in force; `allow` has the networks of `node.toml`.
    #[must_use]
    pub fn access(self, allow: &[Ipv4Network]) -> Access {
        Access::new(
            AccessList::new(self.allow.as_deref().unwrap_or(allow), &self.block),
            self.ports,
        )
    }

    fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        let source = Source::new(path);
        let File { allow: own, block, ports } = source.parse(text)?;
        let count = own.iter().chain(ports.values()).map(Vec::len).sum::<usize>() + block.len();
        let rule = format_args!("must be at most {NETWORKS_MAX} networks in all");
        source.rule(count <= NETWORKS_MAX, "allow, block and ports", count, rule)?;
        let allow = match own {
            None => None,
            Some(own) => {
                let rule = "must list at least one network that may connect; 0.0.0.0/0 allows \
                            everyone";
                source.rule(!own.is_empty(), "allow", "[]", rule)?;
                Some(networks(&source, "allow", &own)?)
            }
        };
        let block = networks(&source, "block", &block)?;
        let ports = ports.iter().map(|(name, from)| {
            let key = format!("ports.{name}");
            let rule = "must be the name of a port: up to six letters and digits";
            let port = PortName::new(name).ok_or_else(|| source.broken(&key, "[...]", rule))?;
            Ok((port.upper(), networks(&source, &key, from)?))
        });
        Ok(Self { allow, block, ports: ports.collect::<Result<_, ConfigError>>()? })
    }
}

/// Parses `texts`, the list of networks at `key`.
pub(super) fn networks(
    source: &Source<'_>,
    key: &str,
    texts: &[String],
) -> Result<Vec<Ipv4Network>, ConfigError> {
    let networks = texts.iter().enumerate().map(|(index, text)| {
        text.parse().map_err(|rule| {
            source.broken(format_args!("{key}[{index}]"), format_args!("{text:?}"), rule)
        })
    });
    networks.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Access, ConfigError> {
        let rules = AccessRules::parse(Path::new("access.toml"), text)?;
        Ok(rules.access(&["10.9.0.0/24".parse().unwrap()]))
    }

    #[test]
    fn files_with_the_same_meaning_have_the_same_text() {
        let text = |file: &str| AccessRules::parse(Path::new(""), file).unwrap().to_string();
        let one = text("block = ['10.0.0.2', '10.0.0.1/32']\nports.a1 = ['10.1.0.0/16'] # why");
        assert_eq!(
            one,
            text("block = ['10.0.0.1', '10.0.0.2']\r\n[ports]\r\nA1 = ['10.1.0.0/16']")
        );
        assert_eq!(one, text(&one));
        assert_ne!(one, text("block = ['10.0.0.1', '10.0.0.2']"));
    }

    #[test]
    fn an_empty_file_keeps_the_networks_of_the_node_file() {
        assert_eq!(parse("").unwrap(), Access::of(&["10.9.0.0/24".parse().unwrap()]));
    }

    #[test]
    fn a_file_allows_and_blocks_networks_and_restricts_ports() {
        let access = parse(
            "allow = [\"10.8.0.0/16\"]\nblock = [\"10.8.0.66\"]\n\
             [ports]\nbrkr01 = [\"10.8.0.2\"]\n",
        )
        .unwrap();
        let permits = |text: &str| access.list.permits(text.parse().unwrap());
        assert!(permits("10.8.0.65") && !permits("10.8.0.66") && !permits("10.9.0.1"));
        let port = PortName::new("BRKR01").unwrap();
        assert!(access.ports.permit(port, "10.8.0.2".parse().unwrap()));
        assert!(!access.ports.permit(port, "10.8.0.3".parse().unwrap()));
    }

    #[test]
    fn errors_name_file_key_value_and_rule() {
        let error = |text| parse(text).unwrap_err().to_string();
        assert_eq!(
            error("allow = []"),
            "access.toml: allow = []: must list at least one network that may connect; 0.0.0.0/0 \
             allows everyone"
        );
        assert_eq!(
            error("block = [\"10.9.0.1\", \"10.9.0.1/24\"]"),
            "access.toml: block[1] = \"10.9.0.1/24\": must have no address bits below its prefix"
        );
        assert_eq!(
            error("[ports]\nBRKR01 = [\"x\"]"),
            "access.toml: ports.BRKR01[0] = \"x\": must be a network such as 10.9.0.0/24, or a \
             single address"
        );
        assert_eq!(
            error("[ports]\nTOOLONGNAME = []"),
            "access.toml: ports.TOOLONGNAME = [...]: must be the name of a port: up to six letters \
             and digits"
        );
        assert!(error("deny = []").contains("unknown field `deny`"));
    }
}

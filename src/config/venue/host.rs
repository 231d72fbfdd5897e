//! `host.toml`, and the keys of the node's file that follow from it.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::{Endpoint, HOSTS_FILE, loopback_of};
use crate::Config;
use crate::cluster::HostsFile;
use crate::error::{ConfigError, Source, read};
use crate::table::{File, Required, RequiredWithoutVenue};

/// The name of the file beside the node's file.
pub const HOST_FILE: &str = "host.toml";
/// The feed's multicast group, unless the node's file names one.
const GROUP: Ipv4Addr = Ipv4Addr::new(239, 9, 9, 9);

/// The settings in which the hosts of a venue differ.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Host {
    /// The host's number.
    pub id: u32,
    /// Contains the logs, the control directory and the state of the companions.
    pub directory: PathBuf,
    /// The interface that gets the service address while this host leads.
    pub interface: Option<String>,
    /// Length in bits of the mask of the service address's network.
    pub prefix: Option<u8>,
    /// The address from which this host sends the feed.
    pub source: Option<Ipv4Addr>,
    /// This host's device for `[cluster.dpdk]`.
    pub cluster_device: Option<String>,
}

impl Host {
    /// A host without a service address.
    #[must_use]
    pub const fn new(id: u32, directory: PathBuf) -> Self {
        Self { id, directory, interface: None, prefix: None, source: None, cluster_device: None }
    }

    /// The text of [`HOST_FILE`].
    ///
    /// # Panics
    /// If the directory's path is not UTF-8, which [`Config::parse_with_host`] refuses.
    #[must_use]
    pub fn text(&self) -> String {
        let keys = toml::to_string(self).expect("the path is text");
        format!("# The settings of this host alone. Never copy this file to another host.\n{keys}")
    }

    /// The keys that a node's file may leave out. `written` is that file.
    fn defaults(&self, file: &File, written: &Table) -> Table {
        let venue = file.venue.as_ref().expect("only a venue has a host file");
        let own = file.cluster.as_ref().and_then(|cluster| cluster.address_of(self.id));
        let own = own.map(|own| *own.ip()).or(venue.address).unwrap_or(Ipv4Addr::LOCALHOST);
        let at = |ip, endpoint: Endpoint| {
            SocketAddrV4::new(ip, endpoint.port(venue.port_base)).to_string()
        };
        let service = venue.address.unwrap_or(own);
        let path = |name: &str| self.directory.join(name).display().to_string();
        let key = |table: &str, key: &str| written.get(table)?.get(key)?.as_str();
        let mut keys: Vec<(&str, &str, Value)> = vec![
            ("node", "id", self.id.into()),
            ("node", "name", format!("rialto-{}", self.id).into()),
            ("venue", "directory", self.directory.display().to_string().into()),
            ("logs", "directory", path("logs").into()),
            ("control", "directory", path("control").into()),
            ("order_entry", "backend", "kernel".into()),
            ("order_entry", "listen", at(service, Endpoint::OrderEntry).into()),
            ("order_entry", "allow", vec!["127.0.0.0/8"].into()),
            ("order_entry", "access_file", path("access/access.toml").into()),
            ("feed", "group", at(GROUP, Endpoint::Feed).into()),
            ("feed", "source", self.source.unwrap_or(own).to_string().into()),
            ("admin", "listen", at(loopback_of(own), Endpoint::Admin).into()),
        ];
        // Order entry takes the service address itself if it listens there with a kernel socket.
        let listen = key("order_entry", "listen").and_then(|at| at.parse::<SocketAddrV4>().ok());
        let takes_address = file.cluster.is_some()
            && key("order_entry", "backend").is_none_or(|backend| backend == "kernel")
            && listen.is_none_or(|listen| *listen.ip() == service);
        for table in ["venue"].into_iter().chain(takes_address.then_some("order_entry")) {
            keys.extend(self.interface.clone().map(|name| (table, "interface", name.into())));
            keys.extend(self.prefix.map(|prefix| (table, "prefix", prefix.into())));
        }
        // An observer has no feed whose address the recovery services could take.
        if written.contains_key("recovery") {
            let source = self.source.unwrap_or(own).to_string();
            keys.push(("recovery", "source", key("feed", "source").unwrap_or(&source).into()));
        }
        if key("retention", "keep") == Some("needed") {
            let archive = key("archive", "directory").map_or_else(|| path("archive"), Into::into);
            keys.push(("retention", "archive", archive.into()));
            let reports = !venue.without.contains(&super::Program::Reporter);
            keys.push(("retention", "reporter", reports.into()));
        }
        let mut defaults = Table::new();
        for (table, key, value) in keys {
            let keys = Table::from_iter([(key.to_owned(), value)]);
            merge(&mut defaults, Table::from_iter([(table.to_owned(), keys.into())]));
        }
        defaults
    }
}

/// Adds the keys of `changes` to `table`, or replaces them there.
pub fn merge(table: &mut Table, changes: Table) {
    for (key, value) in changes {
        match (table.get_mut(&key), value) {
            (Some(Value::Table(inner)), Value::Table(changes)) => merge(inner, changes),
            (_, value) => drop(table.insert(key, value)),
        }
    }
}

/// Reads a file that may be missing.
fn optional(path: &Path) -> Result<Option<String>, ConfigError> {
    path.exists().then(|| read(path)).transpose()
}

/// Checks a node's file. `given` stands for `host.toml` and the file of hosts.
pub(crate) fn parse(
    path: &Path,
    text: &str,
    given: Option<(&Host, Option<&str>)>,
) -> Result<Config, ConfigError> {
    let source = Source::new(path);
    let mut file: File = source.parse(text)?;
    if file.venue.is_none() {
        source.rule(given.is_none(), "venue", "(missing)", "is needed by a host of a venue")?;
        source.parse::<Required>(text)?;
        source.parse::<RequiredWithoutVenue>(text)?;
        return file.validate(&source);
    }
    let host_file = path.with_file_name(HOST_FILE);
    let host = match given {
        Some((host, _)) => Some(host.clone()),
        None => {
            optional(&host_file)?.map(|text| Source::new(&host_file).parse(&text)).transpose()?
        }
    };
    let written: Table = source.parse(text)?;
    let mut control = file.control.directory.clone();
    if let Some(Host { directory, .. }) = &host {
        let is_valid = directory.is_absolute() && directory.to_str().is_some();
        let rule = "must be an absolute path in UTF-8";
        Source::new(&host_file).rule(is_valid, "directory", directory.display(), rule)?;
        if control.as_os_str().is_empty() {
            control = directory.join("control");
        }
    } else {
        let rule = format_args!(
            "{} is missing, which says which host this is. `rialto init` writes it on the first \
             host, and `rialto join` on the others",
            host_file.display()
        );
        source.rule(written.contains_key("node"), "node", "(missing)", rule)?;
        source.parse::<Required>(text)?;
    }
    let list_file = control.join(HOSTS_FILE);
    let hosts = match given {
        Some((_, hosts)) => hosts.map(str::to_owned),
        None => optional(&list_file)?,
    };
    let hosts: Option<HostsFile> =
        hosts.map(|text| Source::new(&list_file).parse(&text)).transpose()?;
    let replace_hosts = |file: &mut File| {
        if let (Some(cluster), Some(hosts)) = (&mut file.cluster, &hosts) {
            cluster.replace_hosts(hosts);
        }
    };
    replace_hosts(&mut file);
    if let Some(host) = &host {
        let mut whole = host.defaults(&file, &written);
        merge(&mut whole, written);
        if let Some(device) = &host.cluster_device {
            let port = whole.get_mut("cluster").and_then(|it| it.get_mut("dpdk")?.as_table_mut());
            let rule = "needs the table [cluster.dpdk] in the node's file";
            let lacks = || Source::new(&host_file).broken("cluster_device", device, rule);
            port.ok_or_else(lacks)?.insert("device".to_owned(), device.as_str().into());
        }
        file = source.parse(&whole.to_string())?;
        replace_hosts(&mut file);
    }
    file.validate(&source)
}

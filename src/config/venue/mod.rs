//! A venue: a node whose file has `[venue]`, and which runs all services of an exchange as its
//! companions. The file is equal on all hosts; `host.toml` beside it has the rest.

mod database;
mod disconnect;
mod host;
pub(super) mod tables;
#[cfg(test)]
mod tests;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::{fs, io};

pub use database::{ServerUrl, without_password};
pub use disconnect::CancelOnDisconnect;
pub(super) use host::parse;
pub use host::{HOST_FILE, Host, merge};
use rialto_net::ipv4::Ipv4Network;
use rialto_protocol::types::PortName;

use super::Reporter;

/// [`Control::hosts_file`](super::Control::hosts_file) within the control directory.
pub(super) const HOSTS_FILE: &str = "hosts/hosts.toml";

/// The file in a companion's state directory whose numbers the node publishes as `health.NAME`.
const STATUS_FILE: &str = "status.json";

/// A companion of a venue's node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Program {
    /// REST, WebSocket and the web page.
    Api,
    /// The FIX gateway.
    Fix,
    /// The server for the staff.
    Desk,
    /// Keeps the database of orders and executions.
    Reporter,
    /// Serves the counters to Prometheus.
    Metrics,
    /// Relays requests to the leader, and files to new hosts.
    Link,
    /// Runs the calendar, archives and reconciles.
    Days,
}

impl Program {
    /// All companions.
    pub const ALL: [Self; 7] =
        [Self::Api, Self::Fix, Self::Desk, Self::Reporter, Self::Metrics, Self::Link, Self::Days];

    /// The name in `venue.without`, of its directory and of its counters.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Fix => "fix",
            Self::Desk => "desk",
            Self::Reporter => "reporter",
            Self::Metrics => "metrics",
            Self::Link => "link",
            Self::Days => "days",
        }
    }
}

/// A socket of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Endpoint {
    /// OUCH.
    OrderEntry,
    /// Administration of the node.
    Admin,
    /// The multicast group of the feed.
    Feed,
    /// Replication over UDP, and the link over TCP.
    Cluster,
    /// FIX.
    Fix,
    /// The public listener of the API.
    Api,
    /// The API's listener for requests that other hosts forward.
    ApiPrivate,
    /// The desk.
    Desk,
    /// Prometheus.
    Metrics,
}

impl Endpoint {
    const COUNT: usize = 9;
    /// Ports from `venue.port_base` on that a host may use.
    pub const PORTS: u16 = 13;

    /// The default port.
    #[must_use]
    pub fn port(self, port_base: Option<u16>) -> u16 {
        let (usual, offset) = match self {
            Self::OrderEntry => (9001, 0),
            Self::Admin => (9002, 1),
            Self::Feed => (9100, 2),
            Self::Cluster => (9200, 3),
            Self::Fix => (9878, 5),
            Self::Api => (8080, 6),
            Self::ApiPrivate => (8081, 7),
            Self::Desk => (8092, 8),
            Self::Metrics => (9464, 9),
        };
        port_base.map_or(usual, |base| base.saturating_add(offset))
    }

    /// The port at which the link leads to this endpoint of the leader, if it does.
    fn relay_port(self, port_base: Option<u16>) -> Option<u16> {
        let (usual, offset) = match self {
            Self::Admin => (9012, 10),
            Self::ApiPrivate => (8091, 11),
            Self::Desk => (8090, 12),
            _ => return None,
        };
        Some(port_base.map_or(usual, |base| base + offset))
    }
}

/// The loopback address of the host with this address. Hosts on one machine each have their own.
const fn loopback_of(host: Ipv4Addr) -> Ipv4Addr {
    if host.is_loopback() { host } else { Ipv4Addr::LOCALHOST }
}

/// Settings of a venue on one host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Venue {
    /// Contains the state directory of each companion.
    pub directory: PathBuf,
    /// The address of OUCH, FIX and API, which follows the leader of a cluster.
    pub address: Option<Ipv4Addr>,
    /// The address of this host.
    pub host_address: Ipv4Addr,
    /// The interface that gets `address` while this host leads, unless order entry sees to that.
    pub lease: Option<(String, Ipv4Network)>,
    /// The database of applications for accounts; `None` turns onboarding off.
    pub applications: Option<String>,
    /// The directory of the archived days.
    pub archive: PathBuf,
    /// The number of dates that archive and database keep, and the directory that must have a copy
    /// of a day before they remove it; `None` keeps all.
    pub kept_days: Option<(usize, PathBuf)>,
    /// The firms whose orders and executions the reporter stores; `None` for all.
    pub reported_firms: Option<Vec<String>>,
    /// Whether a day without a calendar lasts until its third midnight, as in a sandbox.
    pub has_long_days: bool,
    /// `[api]`.
    pub api: Api,
    /// `[fix]`.
    pub fix: Fix,
    /// `[desk]`.
    pub desk: Desk,
    /// `[metrics]`.
    pub metrics: Metrics,
    /// `[reporter]`.
    pub reporter: Reporter,
    without: Vec<Program>,
    port_base: Option<u16>,
    in_cluster: bool,
    /// Indexed by [`Endpoint`].
    listeners: [SocketAddrV4; Endpoint::COUNT],
    /// Where this host reaches its order entry, if a DPDK port has the brokers' address.
    local_entry: Option<SocketAddrV4>,
    order_entry_tls: Option<Certificate>,
}

/// The files of a TLS server, in PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Certificate {
    /// The certificate chain, leaf first.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// Settings of the API server. The flags of `rialto api serve` explain them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Api {
    /// The order-entry port through which it trades; its secret is derived from the cluster key.
    pub port: Option<PortName>,
    pub tls: Option<Certificate>,
    pub allow_plain_http: bool,
    pub names: Vec<String>,
    pub rate: u32,
    pub connections_max: usize,
    pub connections_each: usize,
    pub trusted_proxies: Vec<String>,
    pub proxy_header: String,
    pub host_checks: bool,
    pub applications_key: Option<String>,
    /// Appended to its command line.
    pub arguments: Vec<String>,
}

/// Settings of the FIX gateway. The flags of `rialto fix serve` explain them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Fix {
    pub comp_id: String,
    pub journal_mib: u64,
    pub message_log_mib: u64,
    pub spin: bool,
    pub tls: Option<Certificate>,
    pub sessions: Vec<FixSession>,
}

/// A broker's FIX session.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FixSession {
    /// The broker's `SenderCompID`.
    pub comp_id: String,
    /// The port of the market file through which it trades.
    pub port: String,
    /// `FIX.4.2`, `FIX.4.4` or `FIX.5.0SP2`.
    #[serde(default = "tables::fix_version")]
    pub version: String,
    /// The allowlist of source addresses, in CIDR notation.
    #[serde(default)]
    pub networks: Vec<String>,
    /// Whether its orders are canceled when the broker is gone.
    #[serde(default)]
    pub cancel_on_disconnect: CancelOnDisconnect,
    /// Whether times have milliseconds instead of microseconds, as they always do in FIX 4.2.
    #[serde(default)]
    pub milliseconds: bool,
}

/// Settings of the desk.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Desk {
    /// Whether each API key that can trade needs four-eyes approval.
    pub four_eyes_keys: bool,
    /// The file of the private key that decrypts applications, if the registry does not have it.
    pub applications_key: Option<PathBuf>,
}

/// Settings of the server for Prometheus.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Metrics {
    /// Networks that may connect, besides loopback.
    pub allow: Vec<Ipv4Network>,
    /// Whether there are metrics per session and per instrument.
    pub market: bool,
}

impl Venue {
    /// The directory that a companion may write.
    #[must_use]
    pub fn state(&self, program: Program) -> PathBuf {
        self.directory.join(program.name())
    }

    /// The directory in which the reporter leaves closing files for the archive. Only a venue whose
    /// database lacks rows needs them.
    #[must_use]
    pub fn closings(&self) -> Option<PathBuf> {
        let lacks_rows = self.kept_days.is_some() || self.reported_firms.is_some();
        let is_needed = lacks_rows && self.runs(Program::Reporter);
        is_needed.then(|| self.state(Program::Reporter).join("closings"))
    }

    /// The file in which a companion tells the node its status.
    #[must_use]
    pub fn status_file(&self, program: Program) -> PathBuf {
        self.state(program).join(STATUS_FILE)
    }

    /// Replaces a companion's [`status_file`](Self::status_file).
    ///
    /// # Errors
    /// The operating system's error.
    pub fn write_status(&self, program: Program, numbers: &[(&str, u64)]) -> io::Result<()> {
        let members = numbers.iter().map(|(name, value)| format!("\"{name}\": {value}"));
        let path = self.status_file(program);
        let unfinished = path.with_extension("new");
        fs::write(&unfinished, format!("{{{}}}\n", members.collect::<Vec<_>>().join(", ")))?;
        fs::rename(unfinished, path)
    }

    /// Whether the node starts this companion.
    #[must_use]
    pub fn runs(&self, program: Program) -> bool {
        !self.without.contains(&program) && (self.in_cluster || program != Program::Link)
    }

    /// The address to bind.
    #[must_use]
    pub const fn listen(&self, at: Endpoint) -> SocketAddrV4 {
        self.listeners[at as usize]
    }

    /// The address at which a program of this host reaches the host's own endpoint.
    #[must_use]
    pub const fn own_address(&self, at: Endpoint) -> SocketAddrV4 {
        let listen = match (at, self.local_entry) {
            (Endpoint::OrderEntry, Some(local)) => local,
            _ => self.listen(at),
        };
        if listen.ip().is_unspecified() {
            SocketAddrV4::new(loopback_of(self.host_address), listen.port())
        } else {
            listen
        }
    }

    /// The loopback address that leads to the leader's endpoint. For an endpoint that the link does
    /// not relay, and on a lone host, it is [`Venue::own_address`].
    #[must_use]
    pub fn leader(&self, at: Endpoint) -> SocketAddrV4 {
        let port = at.relay_port(self.port_base).filter(|_| self.in_cluster);
        port.map_or(self.own_address(at), |port| {
            SocketAddrV4::new(loopback_of(self.host_address), port)
        })
    }

    /// Whether the venue is a cluster without a service address, so that brokers try each host.
    #[must_use]
    pub const fn needs_list_of_hosts(&self) -> bool {
        self.in_cluster && self.address.is_none()
    }

    /// The address to which brokers connect.
    #[must_use]
    pub fn public(&self, at: Endpoint) -> SocketAddrV4 {
        let listen = self.listen(at);
        let on_one_machine = self.in_cluster && self.address.is_some_and(|ip| ip.is_loopback());
        let is_forwarded = on_one_machine && matches!(at, Endpoint::Fix | Endpoint::Api);
        if listen.ip().is_unspecified() || is_forwarded {
            SocketAddrV4::new(self.address.unwrap_or(self.host_address), listen.port())
        } else {
            listen
        }
    }

    /// Where a kernel socket finds that the venue serves. It may have no way to a DPDK port, but
    /// FIX and API have the service address.
    #[must_use]
    pub fn probes(&self) -> Vec<SocketAddrV4> {
        let entry = self.public(Endpoint::OrderEntry);
        let others = [Endpoint::Fix, Endpoint::Api].map(|at| self.public(at)).into_iter();
        let others = others.filter(|at| Some(*at.ip()) == self.address && at.ip() != entry.ip());
        others.chain([entry]).collect()
    }

    /// The certificates and private keys that the node's file names. Each host needs them.
    #[must_use]
    pub fn files(&self) -> Vec<&Path> {
        let servers = [&self.order_entry_tls, &self.api.tls, &self.fix.tls].into_iter().flatten();
        let files = servers.flat_map(|tls| [&tls.certificate, &tls.key]);
        let mut files: Vec<_> =
            files.chain(&self.desk.applications_key).map(PathBuf::as_path).collect();
        files.sort_unstable();
        files.dedup();
        files
    }
}

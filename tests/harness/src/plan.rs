//! The parameters of a [`Venue`](crate::Venue).

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;

use rialto_config::venue::Program;

use crate::{NodeConfig, PLACEMENTS, SMALL_MARKET};

/// Long enough for a busy machine, and short enough for a failover in a test.
const ELECTION_MS: u32 = 1_000;
/// Order entry with [`Backend::Cards`].
pub(crate) const CARDS_ENTRY: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 9, 5, 1), 9_001);
/// Makes the trading network, and the card of host `$0`, unless they exist. It begins with the
/// lab's own interface, so that it changes nothing outside a lab.
pub(crate) const ADD_CARD: &str = "ip link show rialto0
    if ! ip link show trading; then
        ip link add trading address 02:00:00:00:00:fe up type bridge mcast_snooping 0
        ip addr add 10.9.5.2/24 dev trading
        ethtool -K trading tx off tso off gso off
    fi
    if ! ip link show card$0; then
        ip link add cable$0 type veth peer name card$0
        ip link set cable$0 master trading up
        ip link set card$0 arp off up
        echo 0 >/proc/sys/net/ipv4/conf/card$0/forwarding
    fi";

/// The network stack of order entry and feed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Backend {
    #[default]
    Kernel,
    /// A `net_ring` port, which leads nowhere. All orders come through the local order entry that
    /// such a host opens for API and FIX.
    Dpdk,
    /// DPDK on the interface `cardN` of host N, in 10.9.5.0/24. It works only in `lab.sh`.
    Cards,
}

/// The transport of replication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Transport {
    #[default]
    Udp,
    /// UDP with a multicast group.
    Multicast,
    /// With multicast. It needs the feature `aeron`.
    Aeron,
}

/// The settings of a venue to start.
#[derive(Clone, Debug, Default)]
pub struct VenuePlan {
    pub(crate) hosts: u32,
    pub(crate) programs: Vec<Program>,
    pub(crate) market: String,
    settings: Vec<String>,
    /// Keys for single hosts, by their numbers.
    pub(crate) host_settings: Vec<(u32, String)>,
    has_cluster_port: bool,
    pub(crate) init_arguments: Vec<String>,
    pub(crate) run_arguments: Vec<String>,
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) program: Option<PathBuf>,
    /// Whether `program` is that of an earlier release.
    pub(crate) is_released: bool,
    pub(crate) backend: Backend,
    pub(crate) transport: Transport,
    pub(crate) is_bare: bool,
    /// The directory of a benchmark.
    pub(crate) bench: Option<PathBuf>,
}

impl VenuePlan {
    /// A lone host, or a cluster, with all companions and `hwconfig/market-small.toml`. With
    /// `RIALTO_DPDK_AERON` in the environment, a cluster has DPDK, Aeron and several threads.
    pub fn new(hosts: u32) -> Self {
        let market = SMALL_MARKET.to_owned();
        let plan = Self { hosts, programs: Program::ALL.to_vec(), market, ..Self::default() };
        if hosts > 1 && std::env::var_os("RIALTO_DPDK_AERON").is_some() {
            return plan
                .backend(Backend::Cards)
                .transport(Transport::Aeron)
                .placement(PLACEMENTS[1]);
        }
        plan
    }

    /// A lone node whose file has no `[venue]`, for the tests of separate services. Its files and
    /// addresses are where a venue has them.
    pub fn bare_node() -> Self {
        Self { is_bare: true, ..Self::new(1) }
    }

    /// A lone host with the sizes that `init` chooses, and its files in `directory`. This `rialto`
    /// runs all commands, which end with the calling thread. Both paths are absolute.
    pub fn of_bench(rialto: PathBuf, directory: PathBuf) -> Self {
        Self { bench: Some(directory), ..Self::new(1).program(rialto) }
    }

    #[must_use]
    pub fn hosts(self, hosts: u32) -> Self {
        Self { hosts, ..self }
    }

    #[must_use]
    pub fn backend(self, backend: Backend) -> Self {
        Self { backend, ..self }
    }

    #[must_use]
    pub fn transport(self, transport: Transport) -> Self {
        Self { transport, ..self }
    }

    /// Runs the agents on these threads, such as one of [`PLACEMENTS`].
    #[must_use]
    pub fn placement(self, threads: &str) -> Self {
        self.settings(&format!("placement.threads = [{threads}]"))
    }

    /// Runs only these companions, and the link.
    #[must_use]
    pub fn only(mut self, programs: &[Program]) -> Self {
        self.programs = [programs, &[Program::Link]].concat();
        self
    }

    /// Uses this text as the market file.
    #[must_use]
    pub fn market(mut self, text: impl Into<String>) -> Self {
        self.market = text.into();
        self
    }

    /// Adds keys to `node.toml`.
    #[must_use]
    pub fn settings(mut self, toml: &str) -> Self {
        self.settings.push(toml.to_owned());
        self
    }

    /// Adds keys to the `node.toml` of one host.
    #[must_use]
    pub fn host_settings(mut self, host: u32, toml: &str) -> Self {
        self.host_settings.push((host, toml.to_owned()));
        self
    }

    /// Replicates over a DPDK port with this device, in a network of its own.
    #[must_use]
    pub fn cluster_port(self, device: &str) -> Self {
        let plan = Self { has_cluster_port: true, ..self };
        plan.init_arguments(&[&format!("--cluster-dpdk={device}@10.9.2.0/24")])
    }

    /// Adds arguments to `rialto init`.
    #[must_use]
    pub fn init_arguments(mut self, arguments: &[&str]) -> Self {
        self.init_arguments.extend(arguments.iter().map(|&argument| argument.to_owned()));
        self
    }

    /// Gives the nodes and the operators' commands these variables.
    #[must_use]
    pub fn environment(mut self, variables: impl IntoIterator<Item = (String, String)>) -> Self {
        self.environment.extend(variables);
        self
    }

    /// Adds an argument to each `rialto run`.
    #[must_use]
    pub fn run_argument(mut self, argument: String) -> Self {
        self.run_arguments.push(argument);
        self
    }

    /// Runs the nodes with this `rialto`, and so with the companions beside it.
    #[must_use]
    pub fn program(mut self, rialto: PathBuf) -> Self {
        self.program = Some(rialto);
        self
    }

    /// As [`VenuePlan::program`], for an earlier release. It also runs all commands until the
    /// upgrade, because it may not read the files that today's `init` writes.
    #[must_use]
    pub fn release(self, rialto: PathBuf) -> Self {
        Self { is_released: true, ..self.program(rialto) }
    }

    /// Gives the API the firm of the first broker, unless the plan chooses one. Tests can then
    /// reach one account over OUCH, FIX and REST.
    pub(crate) fn api_firm_arguments(&self) -> Vec<String> {
        let market: toml::Table = self.market.parse().unwrap_or_default();
        let ports = market.get("port").and_then(toml::Value::as_array);
        let port_with = |key: &str, text: &str| {
            let mut ports = ports.into_iter().flatten();
            ports.find(|port| port.get(key).and_then(toml::Value::as_str) == Some(text))
        };
        let is_chosen = port_with("name", "API").is_some()
            || self.init_arguments.iter().any(|argument| argument.starts_with("--api-firm"));
        let firm = port_with("kind", "order_entry").and_then(|port| port.get("firm")?.as_str());
        firm.filter(|_| !is_chosen).map(|firm| format!("--api-firm={firm}")).into_iter().collect()
    }

    /// Adds the keys of this plan to `config`. No other venue has the port of `feed`.
    pub(crate) fn configure(&self, mut config: NodeConfig, feed: SocketAddrV4) -> NodeConfig {
        config = config.with(&format!("node.host_checks = 'off'\nfeed.group = '{feed}'"));
        if self.bench.is_none() {
            config = config.segments(4).with("capacity.orders = 65536");
            // Many nodes share a few cores, and most of them wait.
            config = config.with("placement.idle_sleep_us = 1000");
        }
        if !self.is_bare {
            // Most tests have one clerk admit a customer.
            config = config.with("desk.four_eyes_keys = false");
        }
        if self.hosts > 1 {
            config = config.with(&format!("cluster.election_ms = {ELECTION_MS}"));
        }
        if self.backend == Backend::Dpdk {
            let entry = "order_entry = { backend = 'dpdk', listen = '10.9.0.1:9001' }";
            config = config.with(entry).with("dpdk.device = 'net_ring0'");
        }
        if self.backend == Backend::Cards {
            let entry = format!("listen = '{CARDS_ENTRY}', allow = ['10.9.5.0/24', '127.0.0.0/8']");
            config = config.with(&format!("order_entry = {{ backend = 'dpdk', {entry} }}"));
        }
        if self.transport == Transport::Multicast {
            config = config.with(&format!("cluster.group = '239.255.73.1:{}'", feed.port()));
        }
        if self.transport == Transport::Aeron {
            let group = format!("cluster.aeron.group = '239.255.73.1:{}'", feed.port());
            config = config.with(&group).with("cluster.transport = 'aeron'");
        }
        if self.transport == Transport::Aeron && !self.has_cluster_port {
            // Aeron knows an interface only by its first address.
            config = config.with("cluster.aeron.interface = '127.0.0.1'");
        }
        self.settings.iter().fold(config, |all, more| all.with(more))
    }
}

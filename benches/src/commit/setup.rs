//! The kinds of exchanges that the commit bench compares, and how one is started in its lab.

use std::fmt;
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto::client::Credentials;
use rialto::config::secrets::PortSecrets;
use rialto_harness::NodeConfig;
use rialto_lab::network::cluster::{Cluster, Program};
use rialto_lab::network::site::{self, BackendArg, Directories, NodeDirectories, TransportArg};
use rialto_lab::{LabError, network};
use serde::{Deserialize, Serialize};

use crate::error::BenchError;
use crate::harness::durability::Durability;
use crate::wire::brokers::Brokers;
use crate::wire::ways::SleepingWire;

/// What carries orders and cluster traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
pub(crate) enum Backend {
    /// Kernel sockets.
    Kernel,
    /// DPDK, each port on a veth pair.
    Dpdk,
}

/// How a leader reaches its followers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
pub(crate) enum Transport {
    /// UDP, a copy for each follower.
    Udp,
    /// UDP with a multicast group.
    Multicast,
    /// Aeron with a multicast group.
    Aeron,
}

/// A kind of exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Setup {
    pub(super) backend: Backend,
    /// None for a lone node.
    pub(super) transport: Option<Transport>,
    pub(super) durability: Durability,
}

/// Sessions of the brokers that make the load. One more sends single orders.
pub(super) const SESSIONS: u32 = 8;
/// Orders in a TCP segment.
pub(super) const BATCH: u32 = 16;
/// The leader echoes the connections from this port.
pub(super) const ECHO_PORT: u16 = 20_000;
/// Long, because the nodes share their cores and no election belongs to the measurement.
const ELECTION_MS: u32 = 2_000;

impl Setup {
    pub(super) const fn nodes(self) -> u32 {
        if self.transport.is_some() { 3 } else { 1 }
    }

    const fn of_lab(self) -> site::Setup {
        let backend = match self.backend {
            Backend::Kernel => BackendArg::Kernel,
            Backend::Dpdk => BackendArg::Dpdk,
        };
        let transport = match self.transport {
            Some(Transport::Aeron) => TransportArg::Aeron,
            Some(Transport::Multicast) => TransportArg::UdpMulticast,
            Some(Transport::Udp) | None => TransportArg::Udp,
        };
        let (nodes, brokers) = (self.nodes(), SESSIONS + 1);
        site::Setup { nodes, backend, transport, election_ms: ELECTION_MS, brokers }
    }

    /// Adds the durability to a node's file. With DPDK, cluster traffic has a port of its own.
    fn adapt(self, text: String) -> String {
        let text =
            if self.backend == Backend::Dpdk { site::with_cluster_port(&text) } else { text };
        let file = NodeConfig(text.parse().expect("the lab writes TOML"));
        file.with(&self.durability.setting()).0.to_string()
    }

    /// Starts the nodes with the program `rialto`, and their files in `dir`, or in `memory` if they
    /// need no disk. The inner error is the reason why this program refuses the configuration.
    pub(super) fn start(
        self,
        rialto: &Path,
        dir: &Path,
        memory: &Path,
    ) -> Result<Result<Exchange, String>, BenchError> {
        let options = vec!["--bench-echo".to_owned(), format!("{ECHO_PORT}-{ECHO_PORT}")];
        let program = Program { path: rialto.to_owned(), options };
        let logs = match self.durability {
            Durability::Disk => dir.join("logs"),
            Durability::Memory => memory.to_owned(),
        };
        let directories = Directories { files: dir, logs: &logs, shared_memory: memory };
        match Cluster::begin_running(program, &self.of_lab(), directories, |text| self.adapt(text))
        {
            Ok(cluster) => {
                let leader = cluster.leader().unwrap_or(0);
                let address = cluster.sites[leader].order_entry(&self.of_lab());
                Ok(Ok(Exchange { cluster, leader, address, secrets: site::secrets(dir) }))
            }
            Err(error) => {
                let mut check = Command::new(rialto);
                check.current_dir(dir).args(["config", "check", "node1.toml"]);
                match check.output() {
                    Ok(end) if end.status.code() == Some(1) && dir.join("node1.toml").exists() => {
                        let said = String::from_utf8_lossy(&end.stderr);
                        Ok(Err(format!("the program refuses it: {}", reason(said.trim_end()))))
                    }
                    _ => Err(error.into()),
                }
            }
        }
    }
}

/// The reason in a message of `rialto config check`, without the quoted file and the list of keys.
fn reason(said: &str) -> &str {
    let line = said.lines().last().unwrap_or_default();
    let line = line.split_once("node1.toml: ").map_or(line, |(_, rest)| rest);
    line.split_once(", expected").map_or(line, |(reason, _)| reason)
}

/// The setup's name in results, such as `kernel.udp`.
impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let transport = match self.transport {
            None => "alone",
            Some(Transport::Udp) => "udp",
            Some(Transport::Multicast) => "multicast",
            Some(Transport::Aeron) => "aeron",
        };
        write!(f, "{}.{transport}", self.of_lab().backend.name())
    }
}

/// Nodes that run.
pub(super) struct Exchange {
    pub(super) cluster: Cluster,
    leader: usize,
    /// The address of order entry.
    pub(super) address: SocketAddrV4,
    secrets: PathBuf,
}

impl Exchange {
    /// The processes of all nodes, the leader's first.
    pub(super) fn processes(&self) -> Vec<u32> {
        let mut all: Vec<_> =
            (0..self.cluster.sites.len()).map(|at| self.cluster.pid(at)).collect();
        all.swap(0, self.leader);
        all
    }

    pub(super) fn sites(&self) -> &[NodeDirectories] {
        &self.cluster.sites
    }

    /// The login of a broker; they are numbered from 1.
    pub(super) fn login(&self, broker: u32) -> Result<Credentials, BenchError> {
        let login = network::credentials(&PortSecrets::read(&self.secrets)?, &site::port(broker));
        Ok(login.ok_or(LabError::Credentials)?)
    }

    /// Logs the brokers of the load in.
    pub(super) fn brokers(&self) -> Result<Brokers<SleepingWire>, BenchError> {
        let logins = (1..=SESSIONS).map(|broker| self.login(broker)).collect::<Result<_, _>>()?;
        Brokers::log_in(logins, &mut |port| SleepingWire::connect(self.address, port))
    }
}

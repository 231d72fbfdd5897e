//! The DPDK ports of a node: those of order entry, of the feed and of the cluster.
//!
//! The main thread watches their links and reads their counters, because the driver of a network
//! card takes longer for that than an order may wait.

use std::io;
use std::sync::Mutex;

use rialto_config::{Config, Dpdk};
use rialto_net::dpdk::DpdkError;
use rialto_net::{DpdkDevice, PortCounters, PortSettings, Ports};
use rialto_protocol::types::Nanos;
use rialto_runtime::counters::CounterFile;
use rialto_runtime::sync::lock;
use tracing::warn;

use crate::network::capture::Capturing;

/// The open ports of a node; none if it uses only kernel sockets.
#[derive(Debug, Default)]
pub(crate) struct Devices {
    ports: Vec<PortCounters>,
    pub(crate) capture: Option<Capturing>,
    /// Whether this node has the cluster's port, which is closed with it.
    has_cluster_port: bool,
}

/// The cluster's port while no transport uses it. It belongs to the process, like EAL: DPDK cannot
/// open a closed port again, and a host asks for its cluster before its node starts.
static IDLE: Mutex<Option<DpdkDevice>> = Mutex::new(None);
/// The counters of that port, until the node watches them.
static UNWATCHED: Mutex<Option<PortCounters>> = Mutex::new(None);

/// The port for the messages between the nodes, if there is one.
fn cluster_port(config: &Config) -> Option<&Dpdk> {
    config.replication().port.as_ref().map(|port| &port.dpdk)
}

/// Opens a port of `config`. The first call starts EAL with the devices of all its ports.
fn open(config: &Config, port: &PortSettings) -> Result<Vec<DpdkDevice>, DpdkError> {
    let network = config.network();
    let cluster = cluster_port(config);
    let of_cluster = cluster.map(Dpdk::port);
    let ports: Vec<_> = network.ports().chain(&of_cluster).collect();
    let brokers = config.service().filter(|_| network.port.is_some()).map(|service| &service.dpdk);
    let eal_args = brokers.or(cluster).ok_or(DpdkError::NoPort)?.eal_args_for(&ports);
    Ports::start(&eal_args, &ports)?.open(port)
}

/// Opens the cluster's port, or takes it from its last user.
pub(crate) fn open_cluster_port(config: &Config, port: &Dpdk) -> Result<DpdkDevice, DpdkError> {
    if let Some(device) = lock(&IDLE).take() {
        return Ok(device);
    }
    let mut device = open(config, &port.port())?.swap_remove(0);
    *lock(&UNWATCHED) = device.take_counters();
    Ok(device)
}

/// Keeps the cluster's port open for its next user.
pub(crate) fn keep_cluster_port(mut device: DpdkDevice) {
    device.leave_thread();
    *lock(&IDLE) = Some(device);
}

impl Devices {
    /// Watches the cluster's port, if it was opened.
    pub(crate) fn new(counters: &mut CounterFile) -> Self {
        let mut port = lock(&UNWATCHED).take();
        if let Some(port) = &mut port {
            port.publish_in(counters, "cluster", &[]);
        }
        Self { has_cluster_port: port.is_some(), ports: Vec::from_iter(port), capture: None }
    }

    /// Opens a port of `config` and watches it. Its counters begin with `network`, and those of its
    /// queues with the names in `queues`.
    pub(crate) fn open(
        &mut self,
        config: &Config,
        port: &PortSettings,
        network: &str,
        queues: &[String],
        counters: &mut CounterFile,
    ) -> Result<Vec<DpdkDevice>, DpdkError> {
        let mut devices = open(config, port)?;
        if let Some(mut port) = devices[0].take_counters() {
            port.publish_in(counters, network, queues);
            self.ports.push(port);
        }
        Ok(devices)
    }

    /// Starts, changes or stops the capture.
    pub(crate) fn reload(&self, config: &Config) -> io::Result<()> {
        let wanted = config.network().capture.as_ref();
        if wanted.is_some() && self.capture.is_none() {
            warn!("dpdk.capture has no effect without a DPDK port: use tcpdump");
        }
        match &self.capture {
            Some(capture) => capture.follow(wanted),
            None => Ok(()),
        }
    }

    /// Reads the links and publishes the counters if that is due; always at [`Nanos::MAX`].
    pub(crate) fn poll(&mut self, now: Nanos) {
        for port in &mut self.ports {
            port.refresh(now);
        }
    }

    /// Whether every port has a link.
    pub(crate) fn has_link(&self) -> bool {
        self.ports.iter().all(PortCounters::link_is_up)
    }
}

impl Drop for Devices {
    fn drop(&mut self) {
        if self.has_cluster_port {
            lock(&IDLE).take();
        }
    }
}

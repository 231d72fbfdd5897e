//! Where a node and its brokers run: at both ends of a lab's wire, or on two hosts.

use std::net::{Ipv4Addr, SocketAddrV4};

use rialto_lab::network::{self, BROKERS_ADDRESS, NODE_ADDRESS, NODE_INTERFACE, NODE_PREFIX};

use super::remote::Remote;
use super::{Cores, Medium};
use crate::error::BenchError;
use crate::harness::durability::Durability;
use crate::harness::host::Host;

pub(super) const ORDER_ENTRY_PORT: u16 = 9_001;

/// Where a node and its clients run.
#[derive(Clone, Debug)]
pub(super) struct Place {
    /// The device of the node's DPDK port.
    pub(super) device: String,
    pub(super) hugepages: bool,
    pub(super) cores: Cores,
    pub(super) durability: Durability,
    pub(super) node: Ipv4Addr,
    pub(super) brokers: Ipv4Addr,
    /// The brokers' host, if it is another one.
    pub(super) remote: Option<Remote>,
    /// The device of a DPDK port on that host.
    pub(super) remote_device: Option<String>,
}

impl Place {
    pub(super) fn in_lab(device: &str, cores: Cores, durability: Durability) -> Self {
        let [node, brokers] =
            [NODE_ADDRESS, BROKERS_ADDRESS].map(|text| text.parse().expect("an address"));
        let (device, remote, remote_device) = (device.to_owned(), None, None);
        Self { device, hugepages: false, cores, durability, node, brokers, remote, remote_device }
    }

    /// Describes this host, with the cores that the bench uses on it.
    pub(super) fn host(&self) -> Result<Host, BenchError> {
        let cores = [self.cores.node, self.cores.client];
        Host::probe(if self.remote.is_some() { &cores[..1] } else { &cores })
    }

    pub(super) const fn listen(&self) -> SocketAddrV4 {
        SocketAddrV4::new(self.node, ORDER_ENTRY_PORT)
    }

    /// The addresses that may connect. Outside a lab, the node answers the brokers' host alone.
    pub(super) fn allowed(&self) -> String {
        let [a, b, c, _] = self.node.octets();
        match self.remote {
            Some(_) => self.brokers.to_string(),
            None => format!("{a}.{b}.{c}.0/{NODE_PREFIX}"),
        }
    }

    /// The node's DPDK device.
    pub(super) fn node_device(&self, backend: Medium) -> String {
        memif(backend, "server").unwrap_or_else(|| self.device.clone())
    }

    /// The client's DPDK device; none if it uses the kernel's sockets.
    pub(super) fn client_device(&self, backend: Medium) -> Option<String> {
        memif(backend, "client").or_else(|| self.remote_device.clone())
    }

    /// The node's device, for a result.
    pub(super) fn device_name(&self, backend: Medium) -> &str {
        match backend.name() {
            "memif" => "net_memif",
            "kernel" if self.remote.is_none() => NODE_INTERFACE,
            _ => &self.device,
        }
    }

    /// Runs `work` while the kernel of the lab has the node's address, if `backend` needs that.
    pub(super) fn with_address<R>(
        &self,
        backend: Medium,
        work: impl FnOnce() -> Result<R, BenchError>,
    ) -> Result<R, BenchError> {
        if backend != Medium::Kernel || self.remote.is_some() {
            return work();
        }
        network::give_address()?;
        let result = work()?;
        network::take_address()?;
        Ok(result)
    }
}

/// The device of one end of the shared memory, if the backend uses it.
fn memif(backend: Medium, role: &str) -> Option<String> {
    (backend.name() == "memif").then(|| format!("net_memif0,role={role},socket=rialto-bench"))
}

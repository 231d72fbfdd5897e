//! The second DPDK port, which carries the messages between the nodes without the kernel. The
//! replica's thread polls it.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::{Deref, DerefMut};

use rialto_config::Config;
use rialto_consensus::udp::{Batch, Loss, Wire};
use rialto_net::DpdkDevice;
use rialto_net::device::RX_BURST_MAX;
use rialto_net::ipv4::Ipv4Network;
use rialto_net::stack::{DatagramPort, Unsent};
use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::datagrams::Received;

use crate::NodeError;
use crate::network::devices::{keep_cluster_port, open_cluster_port};

/// Interval of the checks that every peer's Ethernet address is known. Followers send nothing to
/// each other until an election, which must not wait for ARP.
const RESOLVE_INTERVAL: Nanos = Nanos::from_millis(100);

/// The port in use. Its drop keeps the device for the next transport, because DPDK cannot open a
/// closed port again.
#[derive(Debug)]
pub(super) struct OpenPort(Option<DatagramPort<DpdkDevice>>);

/// Opens the port at the address `own`, if one is configured.
pub(super) fn open(config: &Config, own: Ipv4Addr) -> Result<Option<OpenPort>, NodeError> {
    let Some(port) = &config.replication().port else { return Ok(None) };
    let device = open_cluster_port(config, &port.dpdk).map_err(failed)?;
    let network = Ipv4Network::new(own, port.prefix).expect("the configuration is validated");
    let ttl = config.replication().ttl;
    let port = DatagramPort::new(device, network, port.gateway, ttl).map_err(failed)?;
    Ok(Some(OpenPort(Some(port))))
}

fn failed(error: impl std::error::Error + Send + Sync + 'static) -> NodeError {
    NodeError::ClusterPort(Box::new(error))
}

impl Deref for OpenPort {
    type Target = DatagramPort<DpdkDevice>;

    fn deref(&self) -> &Self::Target {
        self.0.as_ref().expect("only the drop takes it")
    }
}

impl DerefMut for OpenPort {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.0.as_mut().expect("only the drop takes it")
    }
}

impl Drop for OpenPort {
    fn drop(&mut self) {
        if let Some(port) = self.0.take() {
            keep_cluster_port(port.into_device());
        }
    }
}

/// The port as the wire of the UDP transport.
#[derive(Debug)]
pub(super) struct PortWire {
    port: OpenPort,
    own: SocketAddrV4,
    group: Option<SocketAddrV4>,
    now: Nanos,
    resolve_at: Nanos,
}

impl PortWire {
    /// Receives at `own` and `group`.
    pub(super) fn new(mut port: OpenPort, own: SocketAddrV4, group: Option<SocketAddrV4>) -> Self {
        assert!(group.is_none_or(|group| port.join(*group.ip())), "a port has room for one group");
        Self { port, own, group, now: Nanos::ZERO, resolve_at: Nanos::ZERO }
    }
}

impl Wire for PortWire {
    fn send(&mut self, batch: &Batch, mut lost: impl FnMut(usize, Loss)) {
        let Self { port, own, .. } = self;
        for (parcel, (to, bytes)) in batch.parcels().enumerate() {
            let mut datagrams = bytes.chunks(batch.datagram_bytes());
            match datagrams.try_for_each(|datagram| port.send(own.port(), to, datagram)) {
                Ok(()) => {}
                Err(Unsent::Full) => lost(parcel, Loss::Full),
                Err(_) => lost(parcel, Loss::Refused),
            }
        }
        port.flush();
    }

    fn receive(&mut self, inbox: &mut Received) -> bool {
        let frames = self.port.poll(self.now);
        while let Some((from, to, payload)) = self.port.next_datagram() {
            if to == self.own || Some(to) == self.group {
                inbox.push(from, payload);
            }
        }
        frames >= RX_BURST_MAX
    }

    fn tend(&mut self, now: Nanos, peers: impl Iterator<Item = SocketAddrV4>) {
        self.now = now;
        if now >= self.resolve_at {
            self.resolve_at = now.after(RESOLVE_INTERVAL);
            for peer in peers {
                self.port.resolve(*peer.ip());
            }
        }
        // Sends the stack's own frames, and those for which the device had no room before.
        self.port.flush();
    }
}

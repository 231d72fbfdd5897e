//! The generator's network on a DPDK port of its own.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;
use std::{io, thread};

use rialto_client::ClientError;
use rialto_net::dpdk::DpdkError;
use rialto_net::ipv4::Ipv4Network;
use rialto_net::{ClientConnection, ClientHost, DpdkConfig, DpdkDevice};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::steady_time;
use rialto_runtime::counters::CounterBlock;

use super::{Network, duration, nanos};

/// The arguments of EAL, up to the name of a virtual device, which needs no privilege and leaves no
/// files, or of a PCI device.
const VIRTUAL: &str = "--no-pci --no-telemetry --no-huge -m 128 --no-shconf --vdev";
const PCI: &str = "--no-telemetry --in-memory -m 128 --allow";
/// The length of the prefix of the network that has both the port and the exchange.
const PREFIX: u8 = 24;
/// The first local port that is chosen for a connection.
const FIRST_PORT: u16 = 40_000;
/// A DPDK port wakes nobody. It is polled without a pause for this long after a request, and then
/// at this interval until the answers and their messages of the feed have come.
const SHORT_NAP: Nanos = Nanos::from_micros(50);
/// The interval at which it is polled otherwise.
const LONG_NAP: Duration = Duration::from_millis(1);

/// A DPDK port with its own TCP stack.
#[derive(Debug)]
pub struct Port {
    host: ClientHost<DpdkDevice>,
    server: SocketAddrV4,
    connections: Vec<ClientConnection>,
    /// Whether the last wait was for an answer.
    has_awaited: bool,
}

impl Port {
    /// Starts DPDK, which a process can do only once, and opens this device.
    pub fn open_device(device: &str) -> Result<DpdkDevice, DpdkError> {
        let eal = format!("{}={device}", if device.starts_with("net_") { VIRTUAL } else { PCI });
        let arguments = eal.split(' ').map(str::to_owned).collect();
        DpdkDevice::open(&DpdkConfig::new(arguments), CounterBlock::none())
    }

    /// Gives an open device its address, in the network of the exchange at `server`.
    pub fn new(device: DpdkDevice, address: Ipv4Addr, server: SocketAddrV4) -> Self {
        let network = Ipv4Network::new(address, PREFIX).expect("a valid prefix");
        let host = ClientHost::new(device, network, server, steady_time());
        Self { host, server, connections: Vec::new(), has_awaited: false }
    }

    /// Receives the feed of this group. It sends no IGMP, so it needs a direct link.
    pub fn subscribe(&mut self, group: SocketAddrV4) {
        self.host.subscribe(group);
    }
}

impl Network for Port {
    fn connect(&mut self, from: Option<u16>, limit: Duration) -> Result<usize, ClientError> {
        let mut unused = (FIRST_PORT..=u16::MAX).cycle().skip(self.connections.len());
        let connection = self.host.connect(from.or_else(|| unused.next()).expect("it cycles"));
        self.connections.push(connection);
        let deadline = steady_time().after(nanos(limit));
        while !self.host.is_open(connection) {
            let now = steady_time();
            if now > deadline {
                let source = io::ErrorKind::TimedOut.into();
                return Err(ClientError::Connect { address: self.server.into(), source });
            }
            self.host.poll(now);
            thread::yield_now();
        }
        Ok(connection.index())
    }

    /// The exchange ends a session that has fallen silent.
    fn close(&mut self, _: usize) {}

    #[inline]
    fn is_open(&self, connection: usize) -> bool {
        self.host.may_receive(self.connections[connection])
    }

    #[inline]
    fn queue(&mut self, connection: usize, bytes: &[u8]) -> usize {
        self.host.queue(self.connections[connection], bytes)
    }

    #[inline]
    fn flush(&mut self) {
        self.host.flush();
    }

    fn wait(&mut self, limit: Duration, since_send: Option<Nanos>) -> io::Result<()> {
        let nap = match since_send {
            Some(time) if time < SHORT_NAP => Duration::ZERO,
            None if !self.has_awaited => LONG_NAP,
            _ => duration(SHORT_NAP),
        };
        self.has_awaited = since_send.is_some();
        thread::sleep(nap.min(limit));
        Ok(())
    }

    #[inline]
    fn poll(&mut self, now: Nanos) {
        self.host.poll(now);
    }

    #[inline]
    fn next_readable(&mut self) -> Option<usize> {
        self.host.next_readable().map(ClientConnection::index)
    }

    #[inline]
    fn receive(&mut self, connection: usize, into: &mut [u8]) -> Result<usize, ClientError> {
        Ok(self.host.receive(self.connections[connection], into))
    }

    #[inline]
    fn next_datagram(&mut self) -> Option<&[u8]> {
        self.host.next_datagram()
    }
}

//! The connections from a bench's client to the node: the kernel's sockets, or the client's own
//! DPDK port if there is no kernel between them. None of them blocks when it sends or receives.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddrV4, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use rialto::client::ClientError;
use rialto::sys::network::wait::readable;
use socket2::{Domain, Socket, Type};

use super::client::ANSWER_MAX;
use crate::error::BenchError;

/// A connection, or a pair of UDP ports.
pub(crate) trait Wire {
    /// Sends what fits into the buffer, and returns the number of bytes.
    fn send_some(&mut self, bytes: &[u8]) -> Result<usize, BenchError>;
    /// Reads what has arrived, and returns the number of bytes; 0 if there are none.
    fn receive(&mut self, into: &mut [u8]) -> Result<usize, BenchError>;

    /// Waits for something to read, at most `limit`. A client with a core of its own spins instead.
    fn wait(&self, _limit: Duration) -> Result<(), BenchError> {
        Ok(())
    }

    /// Sends all of `bytes`. Fails if they do not fit into the buffer.
    fn send(&mut self, bytes: &[u8]) -> Result<(), BenchError> {
        if self.send_some(bytes)? == bytes.len() { Ok(()) } else { Err(ClientError::Closed.into()) }
    }
}

/// A TCP socket of the kernel. It is closed with a reset, so that its port does not stay in
/// `TIME_WAIT`. With ten thousand such ports, the kernel would take milliseconds to find a free
/// one, and the next client would connect so slowly that its first connections would exceed the
/// time limit for a login.
pub(crate) struct KernelWire(pub(crate) TcpStream);

impl KernelWire {
    pub(crate) fn connect(to: SocketAddrV4, from: Option<u16>) -> Result<Self, BenchError> {
        let connect = || {
            let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
            socket.set_linger(Some(Duration::ZERO))?;
            if let Some(port) = from {
                socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port).into())?;
            }
            socket.connect_timeout(&to.into(), ANSWER_MAX)?;
            socket.set_tcp_nodelay(true)?;
            socket.set_nonblocking(true)?;
            Ok(Self(socket.into()))
        };
        // The link of a physical card is down for seconds after its driver has started.
        let start = Instant::now();
        loop {
            match connect() {
                Err(error) if is_unreachable(&error) && start.elapsed() < ANSWER_MAX => {
                    std::thread::sleep(LINK_PAUSE);
                }
                wire => return wire.map_err(BenchError::Connection),
            }
        }
    }
}

/// Time between two attempts to connect while the link is down.
const LINK_PAUSE: Duration = Duration::from_millis(100);

fn is_unreachable(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable)
}

/// A TCP socket of a client that shares its core with nodes, and sleeps while it waits.
pub(crate) struct SleepingWire(KernelWire);

impl SleepingWire {
    pub(crate) fn connect(to: SocketAddrV4, from: Option<u16>) -> Result<Self, BenchError> {
        KernelWire::connect(to, from).map(Self)
    }
}

impl Wire for SleepingWire {
    fn send_some(&mut self, bytes: &[u8]) -> Result<usize, BenchError> {
        self.0.send_some(bytes)
    }

    fn receive(&mut self, into: &mut [u8]) -> Result<usize, BenchError> {
        self.0.receive(into)
    }

    fn wait(&self, limit: Duration) -> Result<(), BenchError> {
        readable(&self.0.0, limit).map_err(BenchError::Connection)
    }
}

impl Wire for KernelWire {
    fn send_some(&mut self, bytes: &[u8]) -> Result<usize, BenchError> {
        match self.0.write(bytes) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(0),
            sent => sent.map_err(BenchError::Connection),
        }
    }

    fn receive(&mut self, into: &mut [u8]) -> Result<usize, BenchError> {
        match self.0.read(into) {
            Ok(0) => Err(ClientError::Closed.into()),
            Ok(count) => Ok(count),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(0),
            Err(error) => Err(BenchError::Connection(error)),
        }
    }
}

/// Datagrams between two ports. A lost datagram is not repeated: the bench fails.
pub(crate) struct KernelDatagrams(pub(crate) UdpSocket);

impl KernelDatagrams {
    pub(crate) fn bind(to: SocketAddrV4, from: u16) -> Result<Self, BenchError> {
        let bind = || {
            let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, from))?;
            socket.connect(to)?;
            socket.set_nonblocking(true)?;
            Ok(Self(socket))
        };
        bind().map_err(BenchError::Connection)
    }

    /// Receives a multicast group, with as large a buffer as the kernel allows.
    pub(crate) fn join(group: SocketAddrV4, interface: Ipv4Addr) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), None)?;
        socket.set_reuse_address(true)?;
        socket.set_recv_buffer_size(256 << 20)?;
        socket.bind(&group.into())?;
        socket.join_multicast_v4(group.ip(), &interface)?;
        Ok(Self(socket.into()))
    }
}

impl Wire for KernelDatagrams {
    fn send_some(&mut self, bytes: &[u8]) -> Result<usize, BenchError> {
        self.0.send(bytes).map_err(BenchError::Connection)
    }

    fn receive(&mut self, into: &mut [u8]) -> Result<usize, BenchError> {
        match self.0.recv(into) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(0),
            received => received.map_err(BenchError::Connection),
        }
    }
}

#[cfg(feature = "dpdk")]
pub(crate) use dpdk::{DpdkFeed, DpdkWire, host_on, open, open_device};

#[cfg(feature = "dpdk")]
mod dpdk {
    //! The client's own DPDK port, with its own TCP stack.

    use std::cell::RefCell;
    use std::net::{Ipv4Addr, SocketAddrV4};
    use std::rc::Rc;
    use std::time::Instant;

    use super::super::client::{ANSWER_MAX, silence};
    use super::{BenchError, Wire};
    use rialto::agent::real_time;
    use rialto::counters::CounterBlock;
    use rialto::net::ipv4::Ipv4Network;
    use rialto::net::{ClientConnection, ClientHost, DpdkConfig, DpdkDevice};

    /// Arguments of EAL, which end with the option for a virtual device or for a PCI device.
    const VIRTUAL: &str = "--no-pci --no-telemetry --no-huge -m 128 --no-shconf --vdev";
    const PCI: &str = "--no-telemetry --in-memory -m 128 --allow";

    type Host = Rc<RefCell<ClientHost<DpdkDevice>>>;

    /// Opens the port and gives it this address.
    pub(crate) fn open(
        device: &str,
        address: Ipv4Addr,
        node: SocketAddrV4,
    ) -> Result<Host, BenchError> {
        Ok(host_on(open_device(device)?, address, node))
    }

    /// Starts DPDK, and opens the port of this device.
    pub(crate) fn open_device(device: &str) -> Result<DpdkDevice, BenchError> {
        let arguments =
            format!("{}={device}", if device.starts_with("net_") { VIRTUAL } else { PCI });
        let arguments = arguments.split(' ').map(str::to_owned).collect();
        Ok(DpdkDevice::open(&DpdkConfig::new(arguments), CounterBlock::none())?)
    }

    /// Gives an open port this address.
    pub(crate) fn host_on(device: DpdkDevice, address: Ipv4Addr, node: SocketAddrV4) -> Host {
        let network = Ipv4Network::new(address, 24).expect("a prefix of 24 bits");
        Rc::new(RefCell::new(ClientHost::new(device, network, node, real_time())))
    }

    /// The datagrams of the port's subscription. They arrive while a [`DpdkWire`] receives.
    pub(crate) struct DpdkFeed(pub(crate) Host);

    impl Wire for DpdkFeed {
        /// A subscriber has no room to send.
        fn send_some(&mut self, _: &[u8]) -> Result<usize, BenchError> {
            Ok(0)
        }

        fn receive(&mut self, into: &mut [u8]) -> Result<usize, BenchError> {
            let mut host = self.0.borrow_mut();
            let datagram = host.next_datagram().unwrap_or_default();
            into[..datagram.len()].copy_from_slice(datagram);
            Ok(datagram.len())
        }
    }

    /// A connection over the DPDK port.
    pub(crate) struct DpdkWire {
        host: Host,
        pub(crate) connection: ClientConnection,
    }

    impl DpdkWire {
        /// Connects from a local port that no other connection uses.
        pub(crate) fn connect(host: &Host, from: u16) -> Result<Self, BenchError> {
            let connection = host.borrow_mut().connect(from);
            let start = Instant::now();
            while !host.borrow().is_open(connection) {
                host.borrow_mut().poll(real_time());
                if start.elapsed() > ANSWER_MAX {
                    return Err(silence("connection"));
                }
            }
            Ok(Self { host: Rc::clone(host), connection })
        }
    }

    impl Wire for DpdkWire {
        fn send_some(&mut self, bytes: &[u8]) -> Result<usize, BenchError> {
            Ok(self.host.borrow_mut().send(self.connection, bytes))
        }

        fn receive(&mut self, into: &mut [u8]) -> Result<usize, BenchError> {
            let mut host = self.host.borrow_mut();
            host.poll(real_time());
            Ok(host.receive(self.connection, into))
        }
    }
}

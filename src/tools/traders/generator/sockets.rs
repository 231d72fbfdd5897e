//! The generator's network on the kernel's sockets.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream, UdpSocket};
use std::time::Duration;

use rialto_client::ClientError;
use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::epoll::{Epoll, Hangup};
use rialto_runtime::sys::network::wait::readable;
use socket2::{Domain, Socket, Type};

use super::Network;

/// The feed's token in the epoll instance. That of a connection is its number.
const FEED: u64 = u64::MAX;
/// The kernel lowers this to what it allows.
const FEED_BUFFER_BYTES: usize = 256 << 20;
const DATAGRAM_BYTES_MAX: usize = 9_000;

/// Sockets that do not block.
#[derive(Debug)]
pub struct Sockets {
    /// The addresses at which the exchange may answer. Each attempt tries the next one.
    servers: VecDeque<SocketAddr>,
    epoll: Epoll,
    connections: Vec<Option<Connection>>,
    readable: VecDeque<usize>,
    feed: Option<UdpSocket>,
    has_datagrams: bool,
    datagram: Vec<u8>,
}

#[derive(Debug)]
struct Connection {
    stream: TcpStream,
    /// Whether a read may find bytes. A short read has taken all, which saves the next one.
    has_bytes: bool,
    /// Whether the peer has closed it. No further change is reported then.
    has_ended: bool,
}

impl Sockets {
    pub fn new(servers: impl IntoIterator<Item = SocketAddr>) -> io::Result<Self> {
        Ok(Self {
            servers: servers.into_iter().collect(),
            epoll: Epoll::new()?,
            connections: Vec::new(),
            readable: VecDeque::new(),
            feed: None,
            has_datagrams: false,
            datagram: vec![0; DATAGRAM_BYTES_MAX],
        })
    }

    /// Receives the feed of this group, on the interface with this address.
    pub fn subscribe(&mut self, group: SocketAddrV4, interface: Ipv4Addr) -> io::Result<()> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), None)?;
        socket.set_reuse_address(true)?;
        socket.set_recv_buffer_size(FEED_BUFFER_BYTES)?;
        socket.bind(&group.into())?;
        socket.join_multicast_v4(group.ip(), &interface)?;
        self.epoll.add(&socket, FEED)?;
        self.feed = Some(socket.into());
        Ok(())
    }

    fn open(&self, to: SocketAddr, from: Option<u16>, limit: Duration) -> io::Result<TcpStream> {
        let socket = Socket::new(Domain::for_address(to), Type::STREAM, None)?;
        if let Some(port) = from {
            // It is closed with a reset, or the next run would find its port in `TIME_WAIT`.
            socket.set_linger(Some(Duration::ZERO))?;
            socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port).into())?;
        }
        socket.connect_timeout(&to.into(), limit)?;
        socket.set_tcp_nodelay(true)?;
        socket.set_nonblocking(true)?;
        self.epoll.add(&socket, self.connections.len() as u64)?;
        Ok(socket.into())
    }
}

impl Network for Sockets {
    fn connect(&mut self, from: Option<u16>, limit: Duration) -> Result<usize, ClientError> {
        let address = self.servers[0];
        self.servers.rotate_left(1);
        let stream = self.open(address, from, limit);
        let stream = stream.map_err(|source| ClientError::Connect { address, source })?;
        self.connections.push(Some(Connection { stream, has_bytes: false, has_ended: false }));
        Ok(self.connections.len() - 1)
    }

    fn close(&mut self, connection: usize) {
        self.connections[connection] = None;
    }

    fn is_open(&self, connection: usize) -> bool {
        self.connections[connection].is_some()
    }

    /// The next read finds a connection that has failed.
    fn queue(&mut self, connection: usize, bytes: &[u8]) -> usize {
        let Some(connection) = &mut self.connections[connection] else { return 0 };
        connection.stream.write(bytes).unwrap_or(0)
    }

    fn flush(&mut self) {}

    fn wait(&mut self, limit: Duration, _: Option<Nanos>) -> io::Result<()> {
        if self.readable.is_empty() { readable(self.epoll.file(), limit) } else { Ok(()) }
    }

    fn poll(&mut self, _: Nanos) {
        self.epoll.poll(|token, readiness| {
            if token == FEED {
                self.has_datagrams |= readiness.readable;
            } else if readiness.readable
                && let Ok(number) = usize::try_from(token)
                && let Some(connection) = &mut self.connections[number]
            {
                connection.has_bytes = true;
                connection.has_ended = readiness.hangup != Hangup::No;
                self.readable.push_back(number);
            }
        });
    }

    fn next_readable(&mut self) -> Option<usize> {
        self.readable.pop_front()
    }

    fn receive(&mut self, connection: usize, into: &mut [u8]) -> Result<usize, ClientError> {
        let Some(connection) = &mut self.connections[connection] else { return Ok(0) };
        if !connection.has_bytes {
            return Ok(0);
        }
        let count = match connection.stream.read(into) {
            Ok(0) => return Err(ClientError::Closed),
            Ok(count) => count,
            Err(error) if error.kind() == ErrorKind::WouldBlock => 0,
            Err(source) => return Err(ClientError::Io { action: "receive", source }),
        };
        connection.has_bytes = count == into.len() || connection.has_ended;
        Ok(count)
    }

    fn next_datagram(&mut self) -> Option<&[u8]> {
        let feed = self.feed.as_ref().filter(|_| self.has_datagrams)?;
        let size = feed.recv(&mut self.datagram).ok();
        self.has_datagrams = size.is_some();
        Some(&self.datagram[..size?])
    }
}

//! Opens the listening socket, which several shards may share.

use std::io;
use std::net::{SocketAddrV4, TcpListener};

use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::reuse_port::choose_by_source;
use rialto_runtime::sys::network::timestamps;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};

use super::{KernelError, ServiceAddress};

/// Connection requests that the kernel may queue.
const BACKLOG: i32 = 1024;

/// The settings of a listener.
#[derive(Clone, Copy, Debug)]
pub(super) struct Listening {
    pub(super) address: SocketAddrV4,
    pub(super) shards: u8,
    /// `SO_RCVBUF` of each connection.
    pub(super) window_bytes: usize,
}

/// Adds the address to this host if it moves between hosts, and listens on it.
pub(super) fn listen(
    listening: Listening,
    service: Option<&mut ServiceAddress>,
    now: Nanos,
) -> Result<TcpListener, KernelError> {
    if let Some(service) = service {
        let interface = service.interface().to_owned();
        service.take(now).map_err(|source| KernelError::Service { interface, source })?;
    }
    listener(listening).map_err(|source| KernelError::Listen { address: listening.address, source })
}

fn listener(Listening { address, shards, window_bytes }: Listening) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.set_reuse_port(shards > 1)?;
    // Connections inherit both. Otherwise the kernel lets the window grow to megabytes.
    socket.set_recv_buffer_size(window_bytes)?;
    timestamps::enable(&socket)?;
    socket.bind(&SockAddr::from(address))?;
    socket.listen(BACKLOG)?;
    choose_among(&socket, shards)?;
    Ok(socket.into())
}

/// Makes the kernel distribute peers over the `shards` sockets that share a port. Must be called
/// after the socket was bound and listens: only then it belongs to the port's group.
pub(super) fn choose_among(socket: &Socket, shards: u8) -> io::Result<()> {
    if shards > 1 { choose_by_source(socket, shards.into()) } else { Ok(()) }
}

/// Checks that nobody else listens on an address. When sockets share a port, listening itself does
/// not report another listener.
///
/// # Errors
/// The operating system's error, if the address is in use.
pub fn is_free(address: SocketAddrV4) -> io::Result<()> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.bind(&SockAddr::from(address))
}

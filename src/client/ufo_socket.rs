//! The UDP socket of a UFO client, which exchanges datagrams only with the exchange's addresses.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};

use super::addresses::Resolved;
use super::{Addresses, ClientError};

/// A socket that never blocks. It lasts through failovers, so programs can keep its descriptor.
#[derive(Debug)]
pub(super) struct UfoSocket {
    socket: UdpSocket,
    addresses: Resolved,
}

/// A datagram at the start of the caller's buffer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Datagram {
    pub(super) size: usize,
    pub(super) from: SocketAddr,
}

impl UfoSocket {
    pub(super) fn open(addresses: &Addresses) -> Result<Self, ClientError> {
        let resolved = Resolved::new(addresses)?;
        let failed = |source| ClientError::Connect { address: resolved.all()[0], source };
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).map_err(failed)?;
        socket.set_nonblocking(true).map_err(failed)?;
        let Some(address) = addresses.fixed() else {
            return Ok(Self { socket, addresses: resolved });
        };
        // The kernel then drops the datagrams of other senders. It also resolves `0.0.0.0`.
        socket.connect(address).map_err(failed)?;
        let addresses = Resolved::new(&socket.peer_addr().map_err(failed)?.into())?;
        Ok(Self { socket, addresses })
    }

    pub(super) const fn addresses(&self) -> &Resolved {
        &self.addresses
    }

    pub(super) fn resolve_again(&mut self) {
        self.addresses.refresh();
    }

    pub(super) fn send(&self, datagram: &[u8], to: SocketAddr) -> Result<(), ClientError> {
        let sent = match self.addresses.written.fixed() {
            // A connected socket has its route already.
            Some(_) => self.socket.send(datagram),
            None => self.socket.send_to(datagram, to),
        };
        match sent {
            Err(source) if !is_loss(&source) => Err(ClientError::Io { action: "send", source }),
            _ => Ok(()),
        }
    }

    pub(super) fn send_to_all(&self, datagram: &[u8]) -> Result<(), ClientError> {
        self.addresses.all().iter().try_for_each(|&to| self.send(datagram, to))
    }

    /// Takes the next datagram from one of the addresses; `None` if none is waiting.
    pub(super) fn receive(&self, buffer: &mut [u8]) -> Result<Option<Datagram>, ClientError> {
        loop {
            match self.socket.recv_from(buffer) {
                Ok((size, from)) if self.addresses.all().contains(&from) => {
                    return Ok(Some(Datagram { size, from }));
                }
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(None),
                // The error is about a datagram that was sent. Others may wait after it.
                Err(error) if is_loss(&error) => {}
                Err(source) => return Err(ClientError::Io { action: "receive", source }),
            }
        }
    }
}

/// Whether an error only says that one datagram did not reach its host, or was not sent.
fn is_loss(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::ConnectionRefused
            | ErrorKind::HostUnreachable
            | ErrorKind::NetworkUnreachable
            | ErrorKind::WouldBlock
            | ErrorKind::Interrupted
    )
}

impl AsFd for UfoSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

//! The socket over which a subscriber requests lost messages of the feed again.

use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};

use rialto_protocol::wire::mold::Request;

use super::addresses::Resolved;
use super::{Addresses, ClientError};

/// Asks one re-request server at a time, and the next one if that does not answer. It never blocks,
/// except to resolve names.
#[derive(Debug)]
pub(super) struct Retransmission {
    socket: UdpSocket,
    servers: Resolved,
    /// The index of the server that is asked.
    turn: usize,
    /// The sequence of the first message that was last requested.
    asked: Option<u64>,
}

impl Retransmission {
    pub(super) fn open(servers: &Addresses) -> Result<Self, ClientError> {
        let failed =
            |source| ClientError::Io { action: "open a socket for retransmission", source };
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).map_err(failed)?;
        socket.set_nonblocking(true).map_err(failed)?;
        Ok(Self { socket, servers: Resolved::new(servers)?, turn: 0, asked: None })
    }

    pub(super) fn send(&mut self, request: &[u8]) {
        let first = Request::parse(request).ok().map(|request| request.sequence);
        if self.asked == first {
            self.turn += 1;
        }
        self.asked = first;
        if self.turn == self.servers.all().len() {
            self.turn = 0;
            self.servers.refresh();
        }
        // An unreachable server is treated like one that does not answer.
        let _unreachable = self.socket.send_to(request, self.servers.all()[self.turn]);
    }

    /// The next answer of a server; `None` if none is waiting.
    pub(super) fn receive<'a>(&self, buffer: &'a mut [u8]) -> Option<&'a [u8]> {
        loop {
            let (size, from) = self.socket.recv_from(buffer).ok()?;
            // A server that listens on all addresses of its host may answer from another one.
            if self.servers.all().iter().any(|server| server.port() == from.port()) {
                return Some(&buffer[..size]);
            }
        }
    }
}

impl AsFd for Retransmission {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

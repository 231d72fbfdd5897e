//! One TCP connection of the kernel transport: its socket and buffers.
//!
//! It never waits: it reads and writes until the kernel would block, and continues when epoll
//! reports the socket.

use std::io::{ErrorKind, Write};
use std::net::{Ipv4Addr, Shutdown, TcpStream};
use std::time::Duration;

use rialto_runtime::sys::network::epoll::{Hangup, Readiness};
use rialto_runtime::sys::network::tcp::TcpInfo;
use rialto_runtime::sys::network::timestamps;
use socket2::SockRef;

use super::reorder::Reorder;
use crate::buffer::Buffer;
use crate::events::EventQueue;
use crate::{Arrival, ConnectionId, NetEvent};

#[derive(Debug)]
pub(super) struct KernelConnection {
    stream: Option<TcpStream>,
    /// The peer's address.
    pub(super) source: Ipv4Addr,
    pub(super) phase: Phase,
    pub(super) generation: u32,
    received: Buffer,
    unsent: Buffer,
    /// The socket's readiness, from epoll and from our own reads and writes. After a hangup, reads
    /// continue until they find the peer's end.
    readiness: Readiness,
    /// The last bytes of `received`, whose arrival is not reported yet.
    unreported: usize,
    input: Input,
    /// Whether the connection is reset or has timed out. The kernel still has what came before.
    is_broken: bool,
    /// Whether the connection is in the transport's queue of connections to serve.
    pub(super) busy: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The slot has no connection.
    Free,
    /// The connection is in use.
    Open,
    /// The user has closed the connection. Queued bytes are still sent.
    Draining,
}

/// The state of the peer's direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Input {
    Open,
    /// A read has found the end.
    Ended,
    /// `Ended` was reported.
    Reported,
}

/// Reads from one connection before the next is served.
const READS_MAX: usize = 4;

impl KernelConnection {
    pub(super) fn new(rx_bytes: usize, tx_bytes: usize) -> Self {
        Self {
            stream: None,
            source: Ipv4Addr::UNSPECIFIED,
            phase: Phase::Free,
            generation: 0,
            received: Buffer::new(rx_bytes),
            unsent: Buffer::new(tx_bytes),
            readiness: Readiness::default(),
            unreported: 0,
            input: Input::Open,
            is_broken: false,
            busy: false,
        }
    }

    pub(super) fn id(&self, slot: u32) -> ConnectionId {
        ConnectionId { slot, generation: self.generation }
    }

    pub(super) fn open(&mut self, stream: TcpStream, source: Ipv4Addr) {
        self.stream = Some(stream);
        self.source = source;
        self.phase = Phase::Open;
        self.readiness = Readiness { readable: true, writable: true, ..Readiness::default() };
    }

    /// Takes over what epoll reported about the socket.
    pub(super) fn ready(&mut self, readiness: Readiness) {
        self.readiness.readable |= readiness.readable;
        self.readiness.writable |= readiness.writable;
        self.readiness.hangup = self.readiness.hangup.max(readiness.hangup);
    }

    /// Writes, and reports the connection's end. If the user `keeps_unread`, a broken one stays
    /// until the user closes it. Returns `false` when it is finished and can be released.
    pub(super) fn serve(&mut self, slot: u32, events: &mut EventQueue, keeps_unread: bool) -> bool {
        let id = self.id(slot);
        let written = self.write();
        let has_ended = self.input != Input::Open;
        if self.phase == Phase::Open {
            // After the peer's end, reads report no error. But if both directions are shut down
            // before this side has closed, the peer has reset the connection.
            self.is_broken |= has_ended && self.readiness.hangup == Hangup::Both;
            if written > 0 {
                events.push(NetEvent::Writable(id));
            }
            if self.is_broken && !keeps_unread {
                events.push(NetEvent::Closed(id));
                return false;
            }
            // The end is reported only after the arrival of all bytes before it.
            if self.input == Input::Ended && self.unreported == 0 {
                self.input = Input::Reported;
                events.push(NetEvent::Ended(id));
            }
            return true;
        }
        // The user has closed the connection, which stays until both directions have ended.
        if self.unsent.is_empty() && !has_ended {
            self.shut_down();
        }
        let is_finished = self.is_broken || (has_ended && self.unsent.is_empty());
        !is_finished
    }

    /// Whether the connection has more to read, write or report now.
    pub(super) fn wants_service(&self) -> bool {
        self.can_read()
            || (self.readiness.writable && !self.unsent.is_empty() && !self.is_broken)
            || (self.phase == Phase::Open && self.input == Input::Ended)
    }

    pub(super) fn can_read(&self) -> bool {
        self.readiness.readable && self.input == Input::Open && self.received.room() > 0
    }

    /// Notes that the arrival of `count` bytes is reported. Returns the unread bytes up to these.
    pub(super) fn report(&mut self, count: usize) -> usize {
        self.unreported -= count;
        self.received().len().saturating_sub(self.unreported)
    }

    pub(super) fn close(&mut self) {
        self.phase = Phase::Draining;
        self.received.clear();
    }

    /// Makes [`KernelConnection::release`] reset the connection.
    pub(super) fn abort(&mut self) {
        if let Some(stream) = &self.stream {
            // If this fails, the connection is broken already.
            let _ = SockRef::from(stream).set_linger(Some(Duration::ZERO));
        }
    }

    /// Closes the socket and frees the slot.
    pub(super) fn release(&mut self) {
        self.stream = None;
        self.phase = Phase::Free;
        self.generation = self.generation.wrapping_add(1);
        self.received.clear();
        self.unsent.clear();
        self.readiness = Readiness::default();
        self.unreported = 0;
        self.input = Input::Open;
        self.is_broken = false;
    }

    #[inline]
    pub(super) fn received(&self) -> &[u8] {
        self.received.content()
    }

    #[inline]
    pub(super) fn consume(&mut self, count: usize) {
        self.received.consume(count);
    }

    #[inline]
    pub(super) fn send(&mut self, bytes: &[u8]) -> bool {
        !self.is_broken && self.unsent.push(bytes)
    }

    pub(super) fn tcp_info(&self) -> Option<TcpInfo> {
        Some(
            TcpInfo::of(self.stream.as_ref()?)?
                .below(self.received.content(), self.unsent.content()),
        )
    }

    pub(super) fn room(&self) -> usize {
        match self.phase {
            Phase::Open if !self.is_broken => self.unsent.room(),
            _ => 0,
        }
    }

    /// Reads as much as there is room for.
    pub(super) fn read(
        &mut self,
        slot: u32,
        events: &mut EventQueue,
        reorder: Option<&mut Reorder>,
    ) {
        let mut total = 0;
        let mut stamp = None;
        for _ in 0..READS_MAX {
            let Some(stream) = self.stream.as_ref().filter(|_| self.can_read()) else { break };
            let spare = self.received.spare();
            let room = spare.len();
            match timestamps::receive(stream, spare) {
                Ok(read) if read.length == 0 => self.input = Input::Ended,
                Ok(read) => {
                    // A short read has emptied the socket. Epoll reports when more arrives.
                    self.readiness.readable =
                        read.length == room || self.readiness.hangup > Hangup::No;
                    if self.phase == Phase::Open {
                        self.received.filled(read.length);
                        total += read.length;
                        stamp = read.stamp;
                    }
                }
                Err(error) => match error.kind() {
                    ErrorKind::WouldBlock => self.readiness.readable = false,
                    ErrorKind::Interrupted => {}
                    _ => {
                        self.input = Input::Ended;
                        self.is_broken = true;
                    }
                },
            }
        }
        if total > 0 {
            events.push(NetEvent::Readable(self.id(slot)));
            if let Some(reorder) = reorder {
                self.unreported += total;
                reorder.push(Arrival::Bytes { connection: self.id(slot), unread: total }, stamp);
            }
        }
    }

    /// Writes queued bytes until the kernel would block. Returns their number.
    fn write(&mut self) -> usize {
        let Some(stream) = &mut self.stream else { return 0 };
        let mut total = 0;
        while self.readiness.writable && !self.unsent.is_empty() && !self.is_broken {
            match stream.write(self.unsent.content()) {
                Ok(count) => {
                    total += count;
                    self.unsent.consume(count);
                }
                Err(error) => match error.kind() {
                    ErrorKind::WouldBlock => self.readiness.writable = false,
                    ErrorKind::Interrupted => {}
                    _ => self.is_broken = true,
                },
            }
        }
        total
    }

    /// Tells the peer that no more bytes come. The socket stays open until the peer's end: closing
    /// it with unread bytes would reset the connection and lose bytes that are on their way to the
    /// peer.
    fn shut_down(&mut self) {
        if let Some(stream) = &self.stream {
            // If this fails, the connection is broken and the next read reports it.
            let _ = stream.shutdown(Shutdown::Write);
        }
    }
}

//! One TCP connection of the kernel transport: its socket and buffers.
//!
//! It never waits: it reads and writes until the kernel would block, and continues when epoll
//! reports the socket.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpStream};
use std::time::Duration;

use rialto_runtime::sys::epoll::{Hangup, Readiness};
use socket2::SockRef;

use crate::buffer::Buffer;
use crate::events::EventQueue;
use crate::{ConnectionId, NetEvent};

#[derive(Debug)]
pub(super) struct KernelConnection {
    stream: Option<TcpStream>,
    /// The peer's address.
    pub(super) source: Ipv4Addr,
    pub(super) phase: Phase,
    pub(super) generation: u32,
    received: Buffer,
    unsent: Buffer,
    /// What the socket can do according to epoll and our own reads and writes: it may have bytes to
    /// read, may have room to write, and may be hung up. After a hangup, reads continue until they
    /// find the peer's end.
    can: Readiness,
    /// How the peer ended the connection, if it did.
    end: Option<End>,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The peer has sent everything and closed its direction.
    Orderly,
    /// The connection broke. Bytes on their way are lost.
    Broken,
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
            can: Readiness::default(),
            end: None,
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
        self.can = Readiness { readable: true, writable: true, ..Readiness::default() };
    }

    /// Takes over what epoll reported about the socket.
    pub(super) fn ready(&mut self, readiness: Readiness) {
        self.can.readable |= readiness.readable;
        self.can.writable |= readiness.writable;
        self.can.hangup = self.can.hangup.max(readiness.hangup);
    }

    /// Reads, writes, and reports events. Returns `false` when the connection is finished and can
    /// be released.
    pub(super) fn serve(&mut self, slot: u32, events: &mut EventQueue) -> bool {
        let id = self.id(slot);
        let end_before = self.end;
        let read = self.read();
        let written = self.write();
        // After the peer's end, reads report no error. But if both directions are shut down before
        // this side has closed, the peer has reset the connection.
        if self.phase == Phase::Open && self.can.hangup == Hangup::Both && self.end.is_some() {
            self.end = Some(End::Broken);
        }

        if self.phase == Phase::Open {
            if read > 0 {
                events.push(NetEvent::Readable(id));
            }
            if written > 0 {
                events.push(NetEvent::Writable(id));
            }
            match self.end {
                Some(End::Broken) => {
                    events.push(NetEvent::Closed(id));
                    self.close();
                }
                Some(End::Orderly) if end_before.is_none() => events.push(NetEvent::Ended(id)),
                _ => {}
            }
        }
        if self.phase == Phase::Draining {
            self.received.clear();
            if self.unsent.is_empty() && self.end.is_none() {
                self.shut_down();
            }
            let done = match self.end {
                Some(End::Broken) => true,
                Some(End::Orderly) => self.unsent.is_empty(),
                None => false,
            };
            return !done;
        }
        true
    }

    /// Whether the connection has more to read or write now.
    pub(super) fn wants_service(&self) -> bool {
        let can_read = self.can.readable && self.end.is_none() && self.received.room() > 0;
        can_read || (self.can.writable && !self.unsent.is_empty())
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
        self.can = Readiness::default();
        self.end = None;
    }

    pub(super) fn received(&self) -> &[u8] {
        self.received.content()
    }

    pub(super) fn consume(&mut self, count: usize) {
        self.received.consume(count);
    }

    pub(super) fn send(&mut self, bytes: &[u8]) -> bool {
        self.unsent.push(bytes)
    }

    pub(super) fn room(&self) -> usize {
        match self.phase {
            Phase::Open if self.end != Some(End::Broken) => self.unsent.room(),
            _ => 0,
        }
    }

    fn read(&mut self) -> usize {
        let Some(stream) = &mut self.stream else { return 0 };
        let mut total = 0;
        for _ in 0..READS_MAX {
            if !self.can.readable || self.end.is_some() || self.received.room() == 0 {
                break;
            }
            let spare = self.received.spare();
            let room = spare.len();
            match stream.read(spare) {
                Ok(0) => self.end = Some(End::Orderly),
                Ok(count) => {
                    total += count;
                    // A short read has emptied the socket. Epoll reports when more arrives.
                    self.can.readable = count == room || self.can.hangup > Hangup::No;
                    if self.phase == Phase::Open {
                        self.received.filled(count);
                    }
                }
                Err(error) => match blocked(&error) {
                    Some(true) => self.can.readable = false,
                    Some(false) => {}
                    None => self.end = Some(End::Broken),
                },
            }
        }
        total
    }

    fn write(&mut self) -> usize {
        let Some(stream) = &mut self.stream else { return 0 };
        let mut total = 0;
        while self.can.writable && !self.unsent.is_empty() && self.end != Some(End::Broken) {
            match stream.write(self.unsent.content()) {
                Ok(count) => {
                    total += count;
                    self.unsent.consume(count);
                }
                Err(error) => match blocked(&error) {
                    Some(true) => self.can.writable = false,
                    Some(false) => {}
                    None => self.end = Some(End::Broken),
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

/// Whether an error means "would block" (`Some(true)`), "try again" (`Some(false)`), or a broken
/// connection (`None`).
fn blocked(error: &io::Error) -> Option<bool> {
    match error.kind() {
        ErrorKind::WouldBlock => Some(true),
        ErrorKind::Interrupted => Some(false),
        _ => None,
    }
}

//! One TLS connection: its rustls state, and buffers for decrypted bytes.
//!
//! Reads from the underlying transport and sends to it, a bounded amount in each call.

use std::io::{self, ErrorKind, Read as _, Write};
use std::net::SocketAddrV4;
use std::sync::Arc;

use rustls::{ServerConfig, ServerConnection};

use rialto_runtime::sys::network::tcp::TcpInfo;

use crate::buffer::Buffer;
use crate::{ConnectionId, Transport};

pub(super) struct TlsConnection {
    pub(super) id: ConnectionId,
    pub(super) peer: SocketAddrV4,
    pub(super) phase: Phase,
    tls: ServerConnection,
    /// Decrypted bytes for the user.
    received: Buffer,
    /// Bytes from the user that are not encrypted yet.
    unsent: Buffer,
    /// The unread bytes of the transport whose arrival it has reported. No others are decrypted.
    pub(super) arrived: usize,
    /// Whether the peer has closed its direction: no bytes come after those received.
    pub(super) has_ended: bool,
    /// Whether all received bytes were decrypted and moved to `received`.
    is_drained: bool,
    /// Whether the user was given `Ended`.
    is_end_reported: bool,
    /// Whether the notice that the connection closes was queued for the peer.
    is_close_notified: bool,
    pub(super) queued: Queued,
}

/// The queues of the TLS transport in which a connection waits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Queued {
    pub(super) reading: bool,
    pub(super) sending: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The TLS handshake is not finished, and the user does not know the connection.
    Handshake,
    /// The connection is in use.
    Open,
    /// The user has closed the connection. Queued bytes are still sent.
    Draining,
}

/// Result of [`TlsConnection::read`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// There is nothing new for the user.
    Nothing,
    /// There are new bytes for the user.
    Read,
    /// The peer violated the TLS protocol.
    Bad,
}

/// Size of the buffer for decrypted bytes.
const RECEIVED_BYTES: usize = 16 * 1024;
/// Size of the buffer for bytes to be encrypted.
const UNSENT_BYTES: usize = 32 * 1024;
/// Size of both buffers.
pub(super) const BUFFERS_BYTES: usize = RECEIVED_BYTES + UNSENT_BYTES;
/// Most bytes in one TLS record.
const RECORD_BYTES_MAX: usize = 16 * 1024;
/// Reads of 4 KiB each from one connection in its turn.
const READS_MAX: usize = 4;

impl TlsConnection {
    /// Creates a connection before its handshake; `None` if rustls refuses the settings.
    pub(super) fn new(
        id: ConnectionId,
        peer: SocketAddrV4,
        config: &Arc<ServerConfig>,
    ) -> Option<Self> {
        Some(Self {
            id,
            peer,
            phase: Phase::Handshake,
            tls: ServerConnection::new(Arc::clone(config)).ok()?,
            // The buffers are allocated after the handshake.
            received: Buffer::new(0),
            unsent: Buffer::new(0),
            arrived: usize::MAX,
            has_ended: false,
            is_drained: true,
            is_end_reported: false,
            is_close_notified: false,
            queued: Queued::default(),
        })
    }

    /// Receives and decrypts, as much as one turn allows.
    pub(super) fn read<T: Transport>(&mut self, transport: &mut T) -> Step {
        let mut has_read = self.decrypt();
        for _ in 0..READS_MAX {
            if !self.is_drained {
                break;
            }
            let bytes = transport.received(self.id);
            let mut bytes = &bytes[..bytes.len().min(self.arrived)];
            if bytes.is_empty() {
                break;
            }
            // rustls only refuses bytes if its buffer is full of data that it cannot parse.
            let Ok(taken) = self.tls.read_tls(&mut bytes) else { return Step::Bad };
            transport.consume(self.id, taken);
            self.arrived -= taken;
            match self.tls.process_new_packets() {
                Ok(state) => self.has_ended |= state.peer_has_closed(),
                Err(_) => return Step::Bad,
            }
            if self.phase == Phase::Handshake && !self.tls.is_handshaking() {
                self.phase = Phase::Open;
                self.received = Buffer::new(RECEIVED_BYTES);
                self.unsent = Buffer::new(UNSENT_BYTES);
            }
            has_read |= self.decrypt();
            if taken == 0 {
                // After the peer's end rustls takes no more bytes, so they are dropped.
                let count = transport.received(self.id).len();
                transport.consume(self.id, count);
            }
        }
        self.is_drained &= self.arrived == 0 || transport.received(self.id).is_empty();
        if has_read { Step::Read } else { Step::Nothing }
    }

    /// Moves decrypted bytes to `received`, as far as there is room. Returns whether there were
    /// any.
    fn decrypt(&mut self) -> bool {
        let mut has_read = false;
        self.is_drained = true;
        if self.phase != Phase::Open {
            return false;
        }
        loop {
            if self.received.room() == 0 {
                self.is_drained = false;
                return has_read;
            }
            match self.tls.reader().read(self.received.spare()) {
                Ok(0) | Err(_) => return has_read,
                Ok(count) => {
                    self.received.filled(count);
                    has_read = true;
                }
            }
        }
    }

    /// Ends the input at a violation of the protocol. The records before it can still be read.
    pub(super) fn cut_off(&mut self) {
        self.has_ended = true;
        self.arrived = 0;
        self.decrypt();
    }

    /// Whether there are bytes to decrypt, and room for them.
    pub(super) fn wants_turn(&self) -> bool {
        !self.is_drained && (self.phase != Phase::Open || self.received.room() > 0)
    }

    /// Whether `Ended` must be reported now. Returns true only once.
    pub(super) fn take_end(&mut self) -> bool {
        let is_due = self.has_ended && self.is_drained && !self.is_end_reported;
        self.is_end_reported |= is_due;
        is_due
    }

    pub(super) fn received(&self) -> &[u8] {
        self.received.content()
    }

    pub(super) fn consume(&mut self, count: usize) {
        self.received.consume(count);
    }

    /// Queues bytes from the user completely, or returns `false` if there is no room.
    pub(super) fn queue(&mut self, bytes: &[u8]) -> bool {
        self.unsent.push(bytes)
    }

    pub(super) fn tcp_info(&self, socket: TcpInfo) -> TcpInfo {
        socket.below(self.received.content(), self.unsent.content())
    }

    pub(super) fn room(&self) -> usize {
        self.unsent.room()
    }

    /// Closes the connection for the user.
    pub(super) fn close(&mut self) {
        self.phase = Phase::Draining;
        self.received.clear();
    }

    /// Encrypts and sends queued bytes, as far as the transport takes them. Returns whether there
    /// is more room for the user's bytes.
    pub(super) fn send<T: Transport>(&mut self, transport: &mut T) -> bool {
        let before = self.unsent.room();
        while self.push(transport) {
            let queued = self.unsent.content();
            let piece = &queued[..queued.len().min(RECORD_BYTES_MAX)];
            if !piece.is_empty() {
                // An error can only mean that the connection broke before.
                let Ok(taken) = self.tls.writer().write(piece) else { break };
                self.unsent.consume(taken);
            } else if self.phase == Phase::Draining && !self.is_close_notified {
                self.tls.send_close_notify();
                self.is_close_notified = true;
            } else {
                break;
            }
        }
        self.unsent.room() > before
    }

    /// Passes encrypted bytes to the transport; returns whether it took all.
    fn push<T: Transport>(&mut self, transport: &mut T) -> bool {
        let mut below = Below { transport, id: self.id };
        while self.tls.wants_write() {
            if self.tls.write_tls(&mut below).is_err() {
                return false;
            }
        }
        true
    }

    /// Whether all bytes, and the notice that the connection closes, were sent.
    pub(super) fn has_sent_all(&self) -> bool {
        self.is_close_notified && self.unsent.is_empty() && !self.tls.wants_write()
    }
}

/// The connection of the underlying transport, to which rustls writes.
struct Below<'a, T> {
    transport: &'a mut T,
    id: ConnectionId,
}

impl<T: Transport> Write for Below<'_, T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = bytes.len().min(self.transport.send_room(self.id));
        if count == 0 || !self.transport.send(self.id, &bytes[..count]) {
            return Err(ErrorKind::WouldBlock.into());
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

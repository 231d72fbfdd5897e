//! One TCP connection: its socket in smoltcp, and what the stack has reported about it.
//!
//! A connection is a slot that is reused, with buffers that are allocated once.
//!
//! With thousands of connections, neither the state of a connection is in the cache nor its memory
//! pages in the TLB when a segment arrives. So the state is aligned to cache lines, and the sockets
//! are next to each other in memory instead of each before its buffers. With 1,000 sessions this
//! makes receiving an order measurably faster.

use std::net::SocketAddrV4;

use rialto_protocol::types::Nanos;
use rialto_runtime::sys::network::tcp::TcpInfo;
use smoltcp::iface::{SocketHandle, SocketSet, SocketStorage};
use smoltcp::socket::tcp::{Socket, SocketBuffer, State};
use smoltcp::wire::IpListenEndpoint;

use super::clock::ACK_DELAY;
use super::recovery::Recovery;
use crate::buffer::Buffer;
use crate::ethernet::MacAddress;
use crate::events::EventQueue;
use crate::tcp::Progress;
use crate::{ConnectionId, NetEvent};

/// Received bytes up to this number are always contiguous: twice the longest packet of a
/// participant.
pub(super) const CONTIGUOUS_BYTES: usize = 2048;

#[derive(Debug)]
#[repr(align(64))]
pub(super) struct StackConnection {
    /// A set with one socket, because smoltcp visits all sockets of a set in every poll.
    pub(super) sockets: SocketSet<'static>,
    handle: SocketHandle,
    pub(super) phase: Phase,
    pub(super) generation: u32,
    pub(super) peer: SocketAddrV4,
    /// The Ethernet address for answers: at first that of the SYN, then see `neighbours`.
    pub(super) neighbour: MacAddress,
    /// The sequence numbers of the last segment sent to the peer.
    pub(super) progress: Progress,
    pub(super) recovery: Recovery,
    pub(super) retransmissions: u32,
    /// When the connection is released by force, unless it is [`Phase::Open`].
    pub(super) deadline: Nanos,
    /// Whether the connection is in the stack's queue of those that have something to send.
    pub(super) dirty: bool,
    /// Whether it is in the stack's list of those whose timers must be armed again.
    pub(super) is_unscheduled: bool,
    /// Whether `Ended` was reported.
    ended: bool,
    /// The oldest received bytes, if they had to be copied because they wrapped around the end of
    /// smoltcp's ring buffer.
    straddling: Buffer,
    /// Bytes in the buffers when events were last reported.
    pub(super) unread: usize,
    unsent: usize,
}

/// At most three cache lines, because with many connections none of them is in the cache when a
/// segment arrives.
const _: () = assert!(size_of::<StackConnection>() <= 3 * 64);

/// The numbers of bytes in smoltcp's buffers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Queues {
    /// In the receive buffer.
    pub(super) unread: u32,
    /// In the send buffer, whether they were sent yet or not.
    pub(super) unacknowledged: u32,
}

/// The memory that a connection allocates besides its socket.
#[derive(Debug)]
struct Buffers {
    rx: SocketBuffer<'static>,
    tx: SocketBuffer<'static>,
    straddling: Buffer,
    recovery: Recovery,
}

impl Buffers {
    fn new(rx_bytes: usize, tx_bytes: usize) -> Self {
        let buffer = |bytes| SocketBuffer::new(vec![0; bytes]);
        let straddling = Buffer::new(CONTIGUOUS_BYTES);
        Self {
            rx: buffer(rx_bytes),
            tx: buffer(tx_bytes),
            straddling,
            recovery: Recovery::default(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The slot has no connection.
    Free,
    /// Waits for the third segment of the handshake.
    HalfOpen,
    /// The connection is in use.
    Open,
    /// The user has closed the connection. Queued bytes are still sent, and both ends close.
    Draining,
}

impl StackConnection {
    /// Creates `count` connections. All buffers are allocated before all sockets, so that several
    /// sockets share a memory page and fewer pages are needed in the TLB.
    pub(super) fn many(count: usize, rx_bytes: usize, tx_bytes: usize) -> Vec<Self> {
        let buffers: Vec<_> = (0..count).map(|_| Buffers::new(rx_bytes, tx_bytes)).collect();
        buffers.into_iter().map(Self::new).collect()
    }

    fn new(Buffers { rx, tx, straddling, recovery }: Buffers) -> Self {
        let mut socket = Socket::new(rx, tx);
        socket.set_ack_delay(Some(ACK_DELAY));
        let mut sockets = SocketSet::new(vec![SocketStorage::EMPTY]);
        let handle = sockets.add(socket);
        Self {
            sockets,
            handle,
            phase: Phase::Free,
            generation: 0,
            peer: SocketAddrV4::new(std::net::Ipv4Addr::UNSPECIFIED, 0),
            neighbour: MacAddress::default(),
            progress: Progress::default(),
            recovery,
            retransmissions: 0,
            deadline: Nanos::MAX,
            dirty: false,
            is_unscheduled: false,
            ended: false,
            straddling,
            unread: 0,
            unsent: 0,
        }
    }

    /// Number of bytes received and not consumed.
    fn unread(&self) -> usize {
        self.straddling.content().len() + self.socket().recv_queue()
    }

    pub(super) fn tcp_info(&self) -> TcpInfo {
        TcpInfo {
            round_trip_us: self.recovery.round_trip_micros,
            retransmissions: self.retransmissions,
            unread_bytes: self.unread(),
            unsent_bytes: self.socket().send_queue(),
        }
    }

    pub(super) fn id(&self, slot: u32) -> ConnectionId {
        ConnectionId { slot, generation: self.generation }
    }

    pub(super) fn socket(&self) -> &Socket<'static> {
        self.sockets.get(self.handle)
    }

    pub(super) fn socket_mut(&mut self) -> &mut Socket<'static> {
        self.sockets.get_mut(self.handle)
    }

    /// Prepares the slot for `peer`'s first segment, which the caller passes to smoltcp next.
    pub(super) fn listen(&mut self, local: IpListenEndpoint, peer: SocketAddrV4, from: MacAddress) {
        let socket = self.socket_mut();
        socket.abort();
        socket.set_nagle_enabled(false);
        socket.listen(local).expect("an aborted socket is closed, and the port is not zero");
        self.phase = Phase::HalfOpen;
        self.peer = peer;
        self.retransmissions = 0;
        self.neighbour = from;
    }

    /// The fill levels of smoltcp's buffers.
    #[inline]
    pub(super) fn queues(&self) -> Queues {
        let socket = self.socket();
        let count = |bytes| u32::try_from(bytes).unwrap_or(u32::MAX);
        Queues { unread: count(socket.recv_queue()), unacknowledged: count(socket.send_queue()) }
    }

    /// Whether smoltcp may send now.
    pub(super) fn may_send(&self) -> bool {
        self.phase != Phase::HalfOpen || self.recovery.may_answer()
    }

    /// Whether an open connection has no byte that was never sent.
    pub(super) fn has_sent_all(&self) -> bool {
        self.phase == Phase::Open
            && self.recovery.in_flight(self.progress.next()) == self.queues().unacknowledged
    }

    /// Whether the peer still has to acknowledge bytes or the end of the stream.
    pub(super) fn awaits_acknowledgment(&self) -> bool {
        let ends =
            matches!(self.socket().state(), State::FinWait1 | State::Closing | State::LastAck);
        ends || self.socket().send_queue() > 0
    }

    /// Whether both ends have closed. The slot is only kept for late segments, or for a reset that
    /// could not be sent yet.
    pub(super) fn is_finished(&self) -> bool {
        let state = self.socket().state();
        self.phase == Phase::Draining && matches!(state, State::TimeWait | State::Closed)
    }

    /// Reports what has changed since the last call. Returns `false` when the connection is
    /// finished and can be released.
    pub(super) fn report_changes(
        &mut self,
        slot: u32,
        events: &mut EventQueue,
        keeps_unread: bool,
        now: Nanos,
    ) -> bool {
        let id = self.id(slot);
        let state = self.socket().state();
        let is_over = self.socket().remote_endpoint().is_none();

        if self.phase == Phase::HalfOpen && !is_over && state != State::SynReceived {
            self.phase = Phase::Open;
            self.deadline = Nanos::MAX;
            self.recovery.established(now);
            events.push(NetEvent::Opened { connection: id, peer: self.peer });
        }
        if self.phase == Phase::Draining {
            self.discard_received();
        }
        if self.phase != Phase::Open {
            return !is_over;
        }
        if is_over && !keeps_unread {
            events.push(NetEvent::Closed(id));
            return false;
        }

        let unread = self.unread();
        let unsent = self.socket().send_queue();
        if unread > self.unread {
            events.push(NetEvent::Readable(id));
        }
        if unsent < self.unsent {
            events.push(NetEvent::Writable(id));
        }
        self.unread = unread;
        self.unsent = unsent;

        if (is_over || state == State::CloseWait) && !self.ended {
            self.ended = true;
            events.push(NetEvent::Ended(id));
        }
        true
    }

    /// Closes this side after the queued bytes were sent.
    pub(super) fn close(&mut self, linger_until: Nanos) {
        self.socket_mut().close();
        self.phase = Phase::Draining;
        self.deadline = linger_until;
        self.discard_received();
    }

    /// Resets the connection. The next egress sends the reset.
    pub(super) fn abort(&mut self, linger_until: Nanos) {
        self.socket_mut().abort();
        self.phase = Phase::Draining;
        self.deadline = linger_until;
    }

    /// Frees the slot.
    pub(super) fn release(&mut self) {
        self.phase = Phase::Free;
        self.generation = self.generation.wrapping_add(1);
        self.deadline = Nanos::MAX;
        self.ended = false;
        self.straddling.consume(usize::MAX);
        self.unread = 0;
        self.unsent = 0;
    }

    /// Queues `bytes` completely, or returns `false` if there is no room.
    pub(super) fn send(&mut self, bytes: &[u8]) -> bool {
        if self.room() < bytes.len() {
            return false;
        }
        let queued = self.socket_mut().send_slice(bytes);
        self.unsent += bytes.len();
        queued == Ok(bytes.len())
    }

    pub(super) fn room(&self) -> usize {
        let socket = self.socket();
        match self.phase {
            Phase::Open if socket.may_send() => socket.send_capacity() - socket.send_queue(),
            _ => 0,
        }
    }

    /// The oldest received bytes in one piece: all, or at least [`CONTIGUOUS_BYTES`].
    ///
    /// smoltcp's ring buffer only returns the bytes before its end. A message that wraps around
    /// the end would never be contiguous, so in that case the oldest bytes are copied.
    pub(super) fn received(&mut self) -> &[u8] {
        let Self { sockets, handle, straddling, .. } = self;
        let socket = sockets.get_mut::<Socket<'_>>(*handle);
        let queued = socket.recv_queue();
        let in_one_piece = socket.peek(usize::MAX).unwrap_or(&[]).len();
        if straddling.is_empty() && (in_one_piece == queued || in_one_piece >= CONTIGUOUS_BYTES) {
            return socket.peek(usize::MAX).unwrap_or(&[]);
        }
        while straddling.room() > 0 && socket.recv_queue() > 0 {
            let moved = socket.recv(|bytes| {
                let count = bytes.len().min(straddling.room());
                (count, straddling.push(&bytes[..count]))
            });
            if moved != Ok(true) {
                break;
            }
        }
        straddling.content()
    }

    /// Removes the `count` oldest received bytes: first the copied ones, then those in smoltcp.
    pub(super) fn consume(&mut self, count: usize) {
        let mut left = count;
        let copied = left.min(self.straddling.content().len());
        self.straddling.consume(copied);
        left -= copied;
        // Twice, because the bytes may wrap around the end of the ring.
        for _ in 0..2 {
            if left == 0 {
                break;
            }
            let taken = self.socket_mut().recv(|bytes| {
                let taken = left.min(bytes.len());
                (taken, taken)
            });
            left -= taken.unwrap_or(0);
        }
        self.unread = self.unread();
    }

    fn discard_received(&mut self) {
        self.consume(usize::MAX);
    }
}

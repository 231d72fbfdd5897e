//! The kernel transport's UDP sockets: one that sends and, if configured, one that receives.
//!
//! Received datagrams wait in the kernel, which drops those for which it has no room.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::ops::Range;

use rialto_runtime::sys::network::datagrams::{self, BATCH_MAX};
use rialto_runtime::sys::network::timestamps::{self, Stamped};
use socket2::{Domain, Protocol, SockRef, Socket, Type};

use super::KernelCounters;
use super::listener::choose_among;
use super::reorder::Reorder;
use crate::inbox::Inbox;
use crate::{Arrival, DATAGRAM_BYTES_MAX};

/// The sockets, and the datagrams that were read.
pub(super) struct Datagrams {
    sending: UdpSocket,
    receiving: Option<UdpSocket>,
    /// Whether the receiving socket may have datagrams.
    pub(super) may_receive: bool,
    /// The kernel's count of drops at the receiving socket, as far as the counters have it.
    dropped: u32,
    /// One byte longer than the longest allowed datagram, to recognize longer ones.
    buffer: [u8; DATAGRAM_BYTES_MAX + 1],
    pub(super) inbox: Inbox,
    /// The receivers of the multicast datagrams that wait for one `sendmmsg`, and their payloads.
    queued: Vec<(SocketAddrV4, Range<usize>)>,
    payloads: Vec<u8>,
}

/// Why a datagram is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// Its sender's address is not allowed.
    Denied,
    /// Its sender exceeded its rate.
    Flood,
}

/// Room in the kernel for the bursts of all brokers. It grants at most `net.core.rmem_max`.
const RECEIVE_BUFFER_BYTES: usize = 8 << 20;
/// Datagrams for a dead host wait for ARP, and take up to `unres_qlen_bytes` of the shared send
/// buffer, by default all of it. This size, which the kernel doubles, is enough for 300 such hosts.
const SEND_BUFFER_BYTES: i32 = 32 << 20;
/// Datagrams that one poll reads, and that may wait for the user.
pub(super) const READS_MAX: usize = 64;

impl Datagrams {
    /// Opens the sending socket. Multicast is sent through `interface` with `ttl` hops.
    pub(super) fn new(interface: Ipv4Addr, ttl: u8) -> io::Result<Self> {
        let sending = UdpSocket::bind(SocketAddrV4::new(interface, 0))?;
        sending.set_nonblocking(true)?;
        let options = SockRef::from(&sending);
        options.set_multicast_if_v4(&interface)?;
        options.set_multicast_ttl_v4(u32::from(ttl))?;
        let buffer = [0; DATAGRAM_BYTES_MAX + 1];
        let queued = Vec::with_capacity(BATCH_MAX);
        let payloads = Vec::with_capacity(BATCH_MAX * DATAGRAM_BYTES_MAX);
        Ok(Self {
            sending,
            receiving: None,
            may_receive: false,
            dropped: 0,
            buffer,
            inbox: Inbox::new(READS_MAX),
            queued,
            payloads,
        })
    }

    /// Opens the receiving socket at `address`, which `shards` transports share. Unicast is sent
    /// from it, too.
    pub(super) fn receive_at(
        &mut self,
        address: SocketAddrV4,
        shards: u8,
    ) -> io::Result<&UdpSocket> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
        socket.set_nonblocking(true)?;
        socket.set_reuse_port(shards > 1)?;
        socket.set_recv_buffer_size(RECEIVE_BUFFER_BYTES)?;
        datagrams::force_send_buffer(&socket, SEND_BUFFER_BYTES)?;
        timestamps::enable(&socket)?;
        socket.bind(&address.into())?;
        choose_among(&socket, shards)?;
        self.may_receive = true;
        self.dropped = 0;
        Ok(self.receiving.insert(socket.into()))
    }

    /// Counts the datagrams for which the kernel had no room.
    pub(super) fn count_drops(&mut self, counters: &mut KernelCounters) {
        if let Some(Ok(dropped)) = self.receiving.as_ref().map(datagrams::dropped) {
            counters.datagrams_lost += u64::from(dropped.wrapping_sub(self.dropped));
            self.dropped = dropped;
        }
    }

    /// Closes the receiving socket.
    pub(super) fn stop_receiving(&mut self) {
        self.receiving = None;
        self.inbox.clear();
    }

    /// The receiving socket.
    #[cfg(test)]
    pub(super) fn receiving(&self) -> Option<&UdpSocket> {
        self.receiving.as_ref()
    }

    pub(super) fn send(
        &self,
        to: SocketAddrV4,
        payload: &[u8],
        counters: &mut KernelCounters,
    ) -> bool {
        let unicast = self.receiving.as_ref().filter(|_| !to.ip().is_multicast());
        match unicast.unwrap_or(&self.sending).send_to(payload, to) {
            Ok(_) => counters.datagrams += 1,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return false,
            // The datagram can never be sent, so it is dropped.
            Err(_) => counters.datagram_errors += 1,
        }
        true
    }

    /// As [`Datagrams::send`], but multicast waits for [`Datagrams::flush`].
    pub(super) fn queue(
        &mut self,
        to: SocketAddrV4,
        payload: &[u8],
        counters: &mut KernelCounters,
    ) -> bool {
        if !to.ip().is_multicast() {
            return self.send(to, payload, counters);
        }
        let is_full = self.queued.len() == BATCH_MAX
            || self.payloads.len() + payload.len() > self.payloads.capacity();
        if is_full && !self.flush(counters) {
            return false;
        }
        self.queued.push((to, self.payloads.len()..self.payloads.len() + payload.len()));
        self.payloads.extend_from_slice(payload);
        true
    }

    /// Returns whether the kernel had room for all queued datagrams.
    pub(super) fn flush(&mut self, counters: &mut KernelCounters) -> bool {
        while !self.queued.is_empty() {
            let batch = self.queued.iter().map(|(to, bytes)| (*to, &self.payloads[bytes.clone()]));
            let count = match datagrams::send(&self.sending, batch) {
                Ok(sent) => {
                    counters.datagrams += sent as u64;
                    sent
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => return false,
                // The first datagram can never be sent, so it is dropped.
                Err(_) => {
                    counters.datagram_errors += 1;
                    1
                }
            };
            self.queued.drain(..count);
        }
        self.payloads.clear();
        true
    }

    /// Moves the datagrams that `admits` lets in to the inbox. Returns the number of reads.
    pub(super) fn read(
        &mut self,
        mut admits: impl FnMut(Ipv4Addr) -> Result<(), Refusal>,
        mut reorder: Option<&mut Reorder>,
        counters: &mut KernelCounters,
    ) -> usize {
        let Some(socket) = self.receiving.as_ref().filter(|_| self.may_receive) else { return 0 };
        let mut reads = 0;
        let mut kept = 0;
        while reads < READS_MAX
            && !self.inbox.is_full()
            && !reorder.as_deref().is_some_and(Reorder::is_full)
        {
            let Stamped { length, from, stamp } =
                match timestamps::receive(socket, &mut self.buffer) {
                    Ok(read) => read,
                    // Any other error concerns a datagram sent earlier. The next poll continues.
                    Err(error) => {
                        self.may_receive = error.kind() != ErrorKind::WouldBlock;
                        return reads;
                    }
                };
            reads += 1;
            match admits(*from.ip()) {
                Err(Refusal::Denied) => counters.denied += 1,
                Err(Refusal::Flood) => counters.source_flood += 1,
                Ok(()) if !self.inbox.push(from, &self.buffer[..length]) => {
                    counters.datagrams_lost += 1;
                }
                Ok(()) => {
                    counters.datagrams_received += 1;
                    kept += 1;
                    if let Some(reorder) = &mut reorder {
                        reorder.push(Arrival::Datagram, stamp);
                    }
                }
            }
        }
        // TCP waits for a backlog of datagrams, but not for a flood of refused ones.
        if let Some(reorder) = reorder.filter(|_| 2 * kept > reads) {
            reorder.cut_off();
        }
        reads
    }
}

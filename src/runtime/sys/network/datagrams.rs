//! Sends and receives batches of UDP datagrams with one system call (`sendmmsg`, `recvmmsg`),
//! without allocation. The sockets must be of IPv4.

use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::{io, ptr};

/// Most datagrams of one system call.
pub const BATCH_MAX: usize = 32;
/// The longest payload of a datagram. It also limits a send that the kernel segments.
pub const PAYLOAD_BYTES_MAX: usize = 65_507;
/// Most datagrams that the kernel coalesces: `UDP_MAX_SEGMENTS`.
const SEGMENTS_MAX: usize = 128;

pub(super) const NO_ADDRESS: libc::sockaddr_in =
    address(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0));
const NO_BYTES: libc::iovec = libc::iovec { iov_base: ptr::null_mut(), iov_len: 0 };

/// A queue of received datagrams. It is filled in batches, and reused once it has been read.
#[derive(Debug)]
pub struct Received {
    /// One place of [`PAYLOAD_BYTES_MAX`] for each datagram, or for several that were
    /// [coalesced](coalesce). Only pages in use take memory.
    places: Box<[u8]>,
    places_used: usize,
    /// The sender of each datagram, and its bytes in `places`.
    datagrams: Vec<(SocketAddrV4, Range<usize>)>,
}

/// A control message of the type `UDP_GRO`: the size of each coalesced datagram but the last.
#[derive(Clone, Copy)]
#[repr(C)]
struct SegmentSize(libc::cmsghdr, libc::c_int);

impl SegmentSize {
    const NONE: Self = Self(libc::cmsghdr { cmsg_len: 0, cmsg_level: 0, cmsg_type: 0 }, 0);

    fn get(self) -> Option<usize> {
        let is_set = (self.0.cmsg_level, self.0.cmsg_type) == (libc::SOL_UDP, libc::UDP_GRO);
        usize::try_from(self.1).ok().filter(|size| is_set && *size > 0)
    }
}

impl Received {
    /// Room for one batch from each of two sockets.
    const PLACES: usize = 2 * BATCH_MAX;

    /// An empty queue.
    #[must_use]
    pub fn new() -> Self {
        let places = vec![0; Self::PLACES * PAYLOAD_BYTES_MAX].into();
        Self { places, places_used: 0, datagrams: Vec::with_capacity(Self::PLACES * SEGMENTS_MAX) }
    }

    /// The sender and the payload of the datagram at `index`.
    #[inline]
    #[must_use]
    pub fn get(&self, index: usize) -> Option<(SocketAddrV4, &[u8])> {
        let (from, bytes) = self.datagrams.get(index)?;
        Some((*from, &self.places[bytes.clone()]))
    }

    /// Removes all datagrams.
    #[inline]
    pub fn clear(&mut self) {
        self.datagrams.clear();
        self.places_used = 0;
    }

    /// Appends a datagram that came from elsewhere than a socket.
    ///
    /// # Panics
    /// If the queue holds two full batches, or the payload is longer than [`PAYLOAD_BYTES_MAX`].
    #[inline]
    pub fn push(&mut self, from: SocketAddrV4, payload: &[u8]) {
        let place = &mut self.places[self.places_used * PAYLOAD_BYTES_MAX..];
        place[..PAYLOAD_BYTES_MAX][..payload.len()].copy_from_slice(payload);
        self.add_datagrams(from, payload.len(), PAYLOAD_BYTES_MAX);
    }

    /// Notes the `length` bytes in the next place as datagrams of at most `size`.
    #[inline]
    fn add_datagrams(&mut self, from: SocketAddrV4, length: usize, size: usize) {
        let start = self.places_used * PAYLOAD_BYTES_MAX;
        self.places_used += 1;
        // An empty datagram counts too.
        for offset in (0..length.max(1)).step_by(size) {
            self.datagrams.push((from, start + offset..start + length.min(offset + size)));
        }
    }

    /// Appends up to [`BATCH_MAX`] datagrams that wait at `socket`, as far as there is room, and
    /// returns their number. Coalesced ones count as one. Never blocks.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if none waits, or another error of the operating system.
    pub fn receive(&mut self, socket: &UdpSocket) -> io::Result<usize> {
        let mut senders = [NO_ADDRESS; BATCH_MAX];
        let mut buffers = [NO_BYTES; BATCH_MAX];
        let free =
            self.places.as_chunks_mut::<PAYLOAD_BYTES_MAX>().0.iter_mut().skip(self.places_used);
        let mut count = 0;
        for (buffer, place) in buffers.iter_mut().zip(free) {
            *buffer = libc::iovec { iov_base: place.as_mut_ptr().cast(), iov_len: place.len() };
            count += 1;
        }
        let mut headers = headers(&mut senders, &mut buffers);
        let mut sizes = [SegmentSize::NONE; BATCH_MAX];
        for (header, size) in headers.iter_mut().zip(&mut sizes) {
            header.msg_hdr.msg_control = ptr::from_mut(size).cast();
            header.msg_hdr.msg_controllen = size_of::<SegmentSize>();
        }
        let descriptor = socket.as_raw_fd();
        let first = headers.as_mut_ptr();
        // SAFETY: the descriptor is open, since it is borrowed. Each of the first `count` headers
        // points to an address and a control message of the lengths that it states, for which all
        // bits are valid, and to one buffer, which is a place of its own in `self.places`. Nothing
        // else uses or moves any of these during the call.
        let result = unsafe {
            libc::recvmmsg(descriptor, first, count, libc::MSG_DONTWAIT, ptr::null_mut())
        };
        let count = usize::try_from(result).map_err(|_| io::Error::last_os_error())?;
        for ((header, sender), size) in headers.iter().zip(senders).zip(sizes).take(count) {
            let size = size.get().unwrap_or(PAYLOAD_BYTES_MAX);
            self.add_datagrams(sender_of(sender), header.msg_len as usize, size);
        }
        Ok(count)
    }
}

impl Default for Received {
    fn default() -> Self {
        Self::new()
    }
}

/// Sends the first [`BATCH_MAX`] of `datagrams`, each a receiver and a payload. Stops at the first
/// one that the kernel refuses, and returns how many were sent. Never blocks.
///
/// # Errors
/// The error of the first datagram, if the kernel refuses that one.
pub fn send<'a>(
    socket: &UdpSocket,
    datagrams: impl Iterator<Item = (SocketAddrV4, &'a [u8])>,
) -> io::Result<usize> {
    let mut receivers = [NO_ADDRESS; BATCH_MAX];
    let mut buffers = [NO_BYTES; BATCH_MAX];
    let mut count = 0;
    for ((receiver, buffer), (to, bytes)) in receivers.iter_mut().zip(&mut buffers).zip(datagrams) {
        *receiver = address(to);
        *buffer = libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
        count += 1;
    }
    let mut headers = headers(&mut receivers, &mut buffers);
    // SAFETY: the descriptor is open, since it is borrowed. Each of the first `count` headers
    // points to an address of the length that it states, and to one buffer that is borrowed for
    // `'a`. The kernel only reads these, and writes only to the headers.
    let result = unsafe {
        libc::sendmmsg(socket.as_raw_fd(), headers.as_mut_ptr(), count, libc::MSG_DONTWAIT)
    };
    usize::try_from(result).map_err(|_| io::Error::last_os_error())
}

/// Makes the kernel or the network card split each longer payload of `socket` into datagrams of
/// `bytes` (UDP segmentation offload, GSO), at most 64 of them. 0 turns that off.
///
/// # Errors
/// An error of the operating system.
pub fn set_segmentation(socket: &UdpSocket, bytes: u16) -> io::Result<()> {
    set_option(socket, (libc::SOL_UDP, libc::UDP_SEGMENT), bytes.into())
}

/// Lets consecutive datagrams of one sender pass through the kernel together (generic receive
/// offload, GRO). Only [`Received`] separates them again, so nothing else may read `socket`.
pub fn coalesce(socket: &impl AsRawFd) {
    let _single_before_linux_5 = set_option(socket, (libc::SOL_UDP, libc::UDP_GRO), 1);
}

/// Sets the size of the send buffer. Without `CAP_NET_ADMIN` it is at most `net.core.wmem_max`.
///
/// # Errors
/// An error of the operating system.
pub fn force_send_buffer(socket: &impl AsRawFd, bytes: i32) -> io::Result<()> {
    let set = |name| set_option(socket, (libc::SOL_SOCKET, name), bytes);
    set(libc::SO_SNDBUFFORCE).or_else(|_| set(libc::SO_SNDBUF))
}

/// For options whose value is an `int`.
pub(super) fn set_option(
    socket: &impl AsRawFd,
    (level, name): (i32, i32),
    value: libc::c_int,
) -> io::Result<()> {
    let pointer = (&raw const value).cast();
    let size = c_size_of::<libc::c_int>();
    // SAFETY: the descriptor is open, since it is borrowed. `value` has the type that this option
    // requires, with size `size`, and is valid during the call, which copies it.
    let result = unsafe { libc::setsockopt(socket.as_raw_fd(), level, name, pointer, size) };
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// How many datagrams the kernel has dropped for `socket`, mostly for lack of room. It wraps.
///
/// # Errors
/// An error of the operating system.
pub fn dropped(socket: &UdpSocket) -> io::Result<u32> {
    const DROPS: usize = libc::SK_MEMINFO_DROPS as usize;
    let mut values = [0_u32; DROPS + 1];
    let mut size = c_size_of::<[u32; DROPS + 1]>();
    let socket = socket.as_raw_fd();
    let pointer = values.as_mut_ptr().cast();
    // SAFETY: the descriptor is open, since it is borrowed. The kernel writes at most `size` bytes
    // to `values`, which has that size. Both are valid during the call.
    let result = unsafe {
        libc::getsockopt(socket, libc::SOL_SOCKET, libc::SO_MEMINFO, pointer, &raw mut size)
    };
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(values[DROPS]) }
}

/// The two ends of a received datagram. A socket that listens at all addresses must answer from the
/// one that was asked, or the requester's socket and firewall drop the answer.
#[derive(Clone, Copy, Debug)]
pub struct Asked {
    pub from: SocketAddrV4,
    at: libc::in_addr,
}

/// A control message of the type `IP_PKTINFO`.
#[repr(C)]
struct PacketInfo(libc::cmsghdr, libc::in_pktinfo);

impl Asked {
    /// Makes a socket tell the address at which each datagram has arrived.
    pub fn enable(socket: &UdpSocket) -> io::Result<()> {
        set_option(socket, (libc::IPPROTO_IP, libc::IP_PKTINFO), 1)
    }

    /// Receives a datagram, and returns its length. Never blocks.
    pub fn receive(socket: &UdpSocket, bytes: &mut [u8]) -> io::Result<(usize, Self)> {
        let mut buffer = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
        let mut sender = NO_ADDRESS;
        let mut info = PacketInfo::new(NO_ADDRESS.sin_addr);
        let mut header = info.header(&mut sender, &mut buffer);
        // SAFETY: the descriptor is open, since it is borrowed. The header points to three local
        // values and to `bytes`, each of the stated length, and all bits are valid for them.
        let size =
            unsafe { libc::recvmsg(socket.as_raw_fd(), &raw mut header, libc::MSG_DONTWAIT) };
        let size = usize::try_from(size).map_err(|_| io::Error::last_os_error())?;
        Ok((size, Self { from: sender_of(sender), at: info.1.ipi_spec_dst }))
    }

    /// Sends the answer. Never blocks.
    pub fn answer(self, socket: &UdpSocket, bytes: &[u8]) -> io::Result<()> {
        let mut buffer =
            libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
        let mut receiver = address(self.from);
        let mut info = PacketInfo::new(self.at);
        let header = info.header(&mut receiver, &mut buffer);
        // SAFETY: as in `receive`; the kernel only reads.
        let sent =
            unsafe { libc::sendmsg(socket.as_raw_fd(), &raw const header, libc::MSG_DONTWAIT) };
        if sent < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }
}

impl PacketInfo {
    const fn new(own: libc::in_addr) -> Self {
        let cmsg_len = size_of::<libc::cmsghdr>() + size_of::<libc::in_pktinfo>();
        Self(
            libc::cmsghdr { cmsg_len, cmsg_level: libc::IPPROTO_IP, cmsg_type: libc::IP_PKTINFO },
            libc::in_pktinfo { ipi_ifindex: 0, ipi_spec_dst: own, ipi_addr: NO_ADDRESS.sin_addr },
        )
    }

    /// The header holds pointers to all three.
    fn header(&mut self, peer: &mut libc::sockaddr_in, buffer: &mut libc::iovec) -> libc::msghdr {
        libc::msghdr {
            msg_name: ptr::from_mut(peer).cast(),
            msg_namelen: c_size_of::<libc::sockaddr_in>(),
            msg_iov: buffer,
            msg_iovlen: 1,
            msg_control: ptr::from_mut(self).cast(),
            msg_controllen: size_of::<Self>(),
            msg_flags: 0,
        }
    }
}

pub(super) const fn sender_of(sender: libc::sockaddr_in) -> SocketAddrV4 {
    let ip = Ipv4Addr::from_bits(u32::from_be(sender.sin_addr.s_addr));
    SocketAddrV4::new(ip, u16::from_be(sender.sin_port))
}

/// One header for each address and buffer. The headers hold pointers to both.
fn headers(
    addresses: &mut [libc::sockaddr_in; BATCH_MAX],
    buffers: &mut [libc::iovec; BATCH_MAX],
) -> [libc::mmsghdr; BATCH_MAX] {
    // SAFETY: a header consists of integers and raw pointers, for which zero is a valid value.
    let mut headers: [libc::mmsghdr; BATCH_MAX] = unsafe { std::mem::zeroed() };
    for ((header, address), buffer) in headers.iter_mut().zip(addresses).zip(buffers) {
        header.msg_hdr.msg_name = ptr::from_mut(address).cast();
        header.msg_hdr.msg_namelen = c_size_of::<libc::sockaddr_in>();
        header.msg_hdr.msg_iov = buffer;
        header.msg_hdr.msg_iovlen = 1;
    }
    headers
}

#[expect(clippy::cast_possible_truncation, reason = "the number of the family is 2")]
const fn address(address: SocketAddrV4) -> libc::sockaddr_in {
    libc::sockaddr_in {
        sin_family: libc::AF_INET as libc::sa_family_t,
        sin_port: address.port().to_be(),
        sin_addr: libc::in_addr { s_addr: address.ip().to_bits().to_be() },
        sin_zero: [0; 8],
    }
}

pub(super) fn c_size_of<T>() -> libc::socklen_t {
    libc::socklen_t::try_from(size_of::<T>()).expect("a few bytes")
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::time::{Duration, Instant};

    use super::*;

    fn socket() -> (UdpSocket, SocketAddrV4) {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let SocketAddr::V4(address) = socket.local_addr().unwrap() else { unreachable!() };
        (socket, address)
    }

    fn take(socket: &UdpSocket, count: usize) -> Vec<(SocketAddrV4, Vec<u8>)> {
        let (mut received, start) = (Received::new(), Instant::now());
        while received.get(count - 1).is_none() {
            assert!(received.receive(socket).unwrap_or(0) <= BATCH_MAX);
            assert!(start.elapsed() < Duration::from_mins(1));
        }
        (0..).map_while(|at| received.get(at)).map(|(from, bytes)| (from, bytes.to_vec())).collect()
    }

    #[test]
    fn an_answer_comes_from_the_address_that_was_asked() {
        let (server, (client, _)) = (UdpSocket::bind("0.0.0.0:0").unwrap(), socket());
        Asked::enable(&server).unwrap();
        let at = SocketAddr::from(([127, 0, 0, 9], server.local_addr().unwrap().port()));
        client.send_to(b"?", at).unwrap();
        crate::sys::network::wait::readable(&server, Duration::from_mins(1)).unwrap();
        Asked::receive(&server, &mut [0; 8]).unwrap().1.answer(&server, b"yes").unwrap();
        crate::sys::network::wait::readable(&client, Duration::from_mins(1)).unwrap();
        assert_eq!(client.recv_from(&mut [0; 8]).unwrap(), (3, at));
    }

    #[test]
    fn batches_arrive_in_order_with_their_sender() {
        let ((near, from), (far, to)) = (socket(), socket());
        assert_eq!(Received::new().receive(&far).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        let mut payloads: Vec<_> = (0..40).map(|fill| vec![fill; fill.into()]).collect();
        payloads.push(vec![7; PAYLOAD_BYTES_MAX]);
        let datagrams = payloads.iter().map(|payload| (to, &payload[..]));
        assert_eq!(send(&near, datagrams.clone()).unwrap(), BATCH_MAX);
        assert_eq!(send(&near, datagrams.skip(BATCH_MAX)).unwrap(), 9);
        assert!(take(&far, 41).into_iter().eq(payloads.into_iter().map(|payload| (from, payload))));
    }

    #[test]
    fn a_batch_ends_before_a_refused_datagram() {
        let ((near, _), (_far, to)) = (socket(), socket());
        let (fits, too_long) = ((to, &[0][..]), (to, &vec![0; PAYLOAD_BYTES_MAX + 1][..]));
        assert_eq!(send(&near, [fits, too_long, fits].into_iter()).unwrap(), 1);
        let refused = send(&near, [too_long, fits].into_iter()).unwrap_err();
        assert_eq!(refused.raw_os_error(), Some(libc::EMSGSIZE));
    }

    #[test]
    fn a_segmented_payload_arrives_as_separate_datagrams() {
        let ((near, from), (far, to)) = (socket(), socket());
        set_segmentation(&near, 4).unwrap();
        assert_eq!(send(&near, [(to, &b"0123456789"[..])].into_iter()).unwrap(), 1);
        let parts = ["0123", "4567", "89"].map(|part| (from, part.as_bytes().to_vec()));
        assert_eq!(take(&far, 3), parts);
    }

    #[test]
    fn coalesced_datagrams_are_separated_again() {
        let ((near, from), (far, to)) = (socket(), socket());
        set_segmentation(&near, 4).unwrap();
        coalesce(&far);
        let sends = ["0123456789", "", "abcdefgh", "z"].map(|text| (to, text.as_bytes()));
        assert_eq!(send(&near, sends.into_iter()).unwrap(), 4);
        assert_eq!(far.peek(&mut [0; 16]).unwrap(), 10);
        let parts = ["0123", "4567", "89", "", "abcd", "efgh", "z"];
        assert_eq!(take(&far, 7), parts.map(|part| (from, part.as_bytes().to_vec())));
    }
}

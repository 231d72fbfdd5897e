//! Kernel sockets as the transport's wire. A batch takes one system call, and the fragments of a
//! message pass through the kernel together (UDP segmentation and receive offload).

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, SocketAddrV4, UdpSocket};

use rialto_runtime::agent::wake;
use rialto_runtime::sys::network::datagrams::{self, BATCH_MAX, PAYLOAD_BYTES_MAX, Received};
use socket2::{Domain, SockFilter, SockRef, Socket, Type};
use tracing::warn;

use super::{Batch, Loss, UdpConfig, UdpError, Wire};

/// Socket buffer to request from the kernel for each direction: room for a burst of 16 of the
/// largest messages, with the kernel's own overhead. The kernel limits it: see `net.core.rmem_max`
/// and `net.core.wmem_max`.
const SOCKET_BUFFER_BYTES: usize = 4 << 20;

/// The socket at the host's address, which also sends, and one that receives the multicast group.
#[derive(Debug)]
pub struct Sockets {
    own: UdpSocket,
    address: SocketAddrV4,
    group: Option<UdpSocket>,
    /// Whether the kernel splits a parcel into its datagrams.
    segments: bool,
    /// The size at which it was last asked to.
    datagram_bytes: usize,
}

impl Sockets {
    /// Binds the socket at the host's address.
    ///
    /// # Errors
    /// [`UdpError`].
    pub fn bind(config: &UdpConfig) -> Result<Self, UdpError> {
        config.check()?;
        let failed = |source| UdpError::Socket { address: config.bind, source };
        let own = UdpSocket::bind(config.bind).map_err(failed)?;
        let options = SockRef::from(&own);
        options.set_recv_buffer_size(SOCKET_BUFFER_BYTES).map_err(failed)?;
        options.set_send_buffer_size(SOCKET_BUFFER_BYTES).map_err(failed)?;
        datagrams::coalesce(&own);
        let SocketAddr::V4(address) = own.local_addr().map_err(failed)? else {
            unreachable!("the socket is of IPv4")
        };
        let datagram_bytes = config.datagram_bytes();
        let segments = set_segmentation(&own, datagram_bytes);
        Ok(Self { own, address, group: None, segments, datagram_bytes })
    }

    /// Sends to and receives `group` at the interface of the host's address. A failure is logged:
    /// the transport then notices that the group is not heard, and uses unicast.
    pub fn join(&mut self, group: SocketAddrV4, ttl: u8) {
        match self.open_group(group, ttl) {
            Ok(socket) => self.group = Some(socket),
            Err(error) => warn!(
                %error,
                "cannot join the multicast group {group} at {}, so this host gets commands by \
                 unicast: check that no other program has the port of cluster.group",
                self.address.ip()
            ),
        }
    }

    fn open_group(&self, group: SocketAddrV4, ttl: u8) -> io::Result<UdpSocket> {
        let sender = SockRef::from(&self.own);
        sender.set_multicast_if_v4(self.address.ip())?;
        sender.set_multicast_ttl_v4(ttl.into())?;
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
        // Several nodes can run on one machine. For them, multicast loopback also stays on.
        socket.set_reuse_address(true)?;
        socket.attach_filter(&all_but_from(self.address))?;
        socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
        datagrams::coalesce(&socket);
        socket.bind(&group.into())?;
        socket.join_multicast_v4(group.ip(), self.address.ip())?;
        Ok(socket.into())
    }

    pub(super) fn address(&self) -> io::Result<SocketAddr> {
        self.own.local_addr()
    }
}

fn set_segmentation(socket: &UdpSocket, bytes: usize) -> bool {
    u16::try_from(bytes).is_ok_and(|bytes| datagrams::set_segmentation(socket, bytes).is_ok())
}

/// A socket filter (classic BPF) that drops the datagrams of `sender`.
fn all_but_from(sender: SocketAddrV4) -> [SockFilter; 6] {
    const LOAD_WORD: u16 = 0x20;
    const LOAD_HALF_WORD: u16 = 0x28;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const KEEP_BYTES: u16 = 0x06;
    /// Offsets count from the UDP header, or from `SKF_NET_OFF` for the IPv4 header.
    const SOURCE_PORT: u32 = 0;
    const SOURCE_ADDRESS: u32 = (-0x10_0000_i32).cast_unsigned() + 12;
    [
        SockFilter::new(LOAD_WORD, 0, 0, SOURCE_ADDRESS),
        SockFilter::new(JUMP_IF_EQUAL, 0, 3, sender.ip().to_bits()),
        SockFilter::new(LOAD_HALF_WORD, 0, 0, SOURCE_PORT),
        SockFilter::new(JUMP_IF_EQUAL, 0, 1, sender.port().into()),
        SockFilter::new(KEEP_BYTES, 0, 0, 0),
        SockFilter::new(KEEP_BYTES, 0, 0, u32::MAX),
    ]
}

/// A place in a batch.
#[derive(Clone, Copy, Debug)]
struct Cursor {
    parcel: usize,
    /// Offset in the bytes of that parcel.
    offset: usize,
}

/// The bytes of one send: a datagram, or several that the kernel splits.
#[derive(Clone, Copy, Debug)]
struct Piece<'a> {
    start: Cursor,
    to: SocketAddrV4,
    bytes: &'a [u8],
}

/// Splits the parcels of `batch` from `first` on into pieces of at most `piece_bytes`.
fn pieces(
    batch: &Batch,
    first: Cursor,
    piece_bytes: usize,
) -> impl Iterator<Item = Piece<'_>> + Clone {
    let parcels = batch.parcels().enumerate().skip(first.parcel);
    parcels.flat_map(move |(parcel, (to, bytes))| {
        let skipped = if parcel == first.parcel { first.offset } else { 0 };
        bytes[skipped..].chunks(piece_bytes).enumerate().map(move |(number, bytes)| {
            let start = Cursor { parcel, offset: skipped + number * piece_bytes };
            Piece { start, to, bytes }
        })
    })
}

impl Wire for Sockets {
    fn send(&mut self, batch: &Batch, mut lost: impl FnMut(usize, Loss)) {
        let datagram_bytes = batch.datagram_bytes();
        if self.datagram_bytes != datagram_bytes {
            self.datagram_bytes = datagram_bytes;
            self.segments = set_segmentation(&self.own, datagram_bytes);
        }
        let mut next = Cursor { parcel: 0, offset: 0 };
        while next.parcel < batch.parcels().len() {
            let datagrams = if self.segments { PAYLOAD_BYTES_MAX / datagram_bytes } else { 1 };
            let mut unsent = pieces(batch, next, datagrams * datagram_bytes);
            match datagrams::send(&self.own, unsent.clone().map(|piece| (piece.to, piece.bytes))) {
                Ok(sent) => {
                    let Some(piece) = unsent.nth(sent) else { return };
                    next = piece.start;
                }
                Err(error) if self.segments && may_concern_segments(&error) => {
                    self.segments = false;
                    // This cannot fail for a socket that has accepted the option before.
                    let _ = datagrams::set_segmentation(&self.own, 0);
                }
                Err(error) => {
                    let is_full = error.kind() == ErrorKind::WouldBlock;
                    lost(next.parcel, if is_full { Loss::Full } else { Loss::Refused });
                    next = Cursor { parcel: next.parcel + 1, offset: 0 };
                }
            }
        }
    }

    fn receive(&mut self, inbox: &mut Received) -> bool {
        let mut is_more = false;
        // The group comes first, because a payload is sent before the append that needs it.
        for socket in self.group.iter().chain([&self.own]) {
            wake::on(socket);
            // An error means that nothing waits, or concerns a datagram that was sent earlier.
            is_more |= inbox.receive(socket).is_ok_and(|count| count == BATCH_MAX);
        }
        is_more
    }
}

/// Whether the kernel may take the same bytes as single datagrams. It refuses to segment for a
/// device without checksum offload, and for a path whose MTU makes it fragment.
fn may_concern_segments(error: &io::Error) -> bool {
    use ErrorKind::{
        HostUnreachable, NetworkDown, NetworkUnreachable, PermissionDenied, WouldBlock,
    };
    ![WouldBlock, HostUnreachable, NetworkDown, NetworkUnreachable, PermissionDenied]
        .contains(&error.kind())
}

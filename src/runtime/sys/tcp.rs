//! The state of a TCP connection, as `ss -ti` shows it.

use std::net::TcpStream;
use std::os::fd::AsRawFd as _;

use super::datagrams::c_size_of;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TcpInfo {
    pub round_trip_us: u32,
    /// Segments that this end has sent again, and those that arrived behind a gap, which the peer
    /// must fill.
    pub retransmissions: u32,
    pub unread_bytes: usize,
    /// Also those that are sent and not acknowledged.
    pub unsent_bytes: usize,
}

impl TcpInfo {
    /// Asks the kernel, with three system calls.
    #[must_use]
    pub fn of(stream: &TcpStream) -> Option<Self> {
        let socket = stream.as_raw_fd();
        let mut size = c_size_of::<libc::tcp_info>();
        // SAFETY: it consists of integers.
        let mut info: libc::tcp_info = unsafe { std::mem::zeroed() };
        let to = (&raw mut info).cast();
        // SAFETY: the descriptor is open, since it is borrowed, and `info` has `size` bytes.
        if unsafe { libc::getsockopt(socket, libc::SOL_TCP, libc::TCP_INFO, to, &raw mut size) } < 0
        {
            return None;
        }
        let [unread_bytes, unsent_bytes] = [libc::FIONREAD, libc::TIOCOUTQ].map(|queue| {
            let mut bytes: libc::c_int = 0;
            // SAFETY: both requests store one `int`, or nothing.
            unsafe { libc::ioctl(socket, queue, &raw mut bytes) };
            usize::try_from(bytes).unwrap_or(0)
        });
        let retransmissions = info.tcpi_total_retrans.saturating_add(info.tcpi_rcv_ooopack);
        Some(Self { round_trip_us: info.tcpi_rtt, retransmissions, unread_bytes, unsent_bytes })
    }

    /// Adds the bytes in the buffers of a layer above.
    #[must_use]
    pub const fn below(mut self, unread: &[u8], unsent: &[u8]) -> Self {
        self.unread_bytes += unread.len();
        self.unsent_bytes += unsent.len();
        self
    }
}

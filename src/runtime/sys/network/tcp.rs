//! The state of a TCP connection, as `ss -tie` shows it.

use std::io;
use std::net::{SocketAddrV4, TcpStream};
use std::os::fd::AsRawFd as _;

use rustix::process::geteuid;

use super::datagrams::c_size_of;
use super::netlink::{FAMILY, Netlink, Request};

/// The type of a request for sockets; see `sock_diag(7)`.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const IPPROTO_TCP: u8 = 6;
const TCP_ESTABLISHED: u8 = 1;
/// The offsets of two fields of `struct inet_diag_msg`.
const STATE_OFFSET: usize = 1;
const USER_OFFSET: usize = 64;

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

/// Whether this process's user owns a socket of this host that is connected `from` one address `to`
/// another. It takes four system calls, which do not wait.
///
/// # Errors
/// An error of the operating system. A kernel without `CONFIG_INET_DIAG` finds no socket.
pub fn is_of_own_user(from: SocketAddrV4, to: SocketAddrV4) -> io::Result<bool> {
    let mut request = Request::new(SOCK_DIAG_BY_FAMILY, 0);
    request.put(&[FAMILY, IPPROTO_TCP, 0, 0]);
    let all_states = u32::MAX;
    request.put(&all_states.to_ne_bytes());
    request.put(&from.port().to_be_bytes());
    request.put(&to.port().to_be_bytes());
    for end in [from, to] {
        request.put(&end.ip().octets());
        // The field has room for an IPv6 address.
        request.put(&[0; 12]);
    }
    let any_interface = [0; 4];
    request.put(&any_interface);
    let any_cookie = [0xFF; 8];
    request.put(&any_cookie);

    let socket = match Netlink::open(libc::NETLINK_SOCK_DIAG)?.ask(request) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        answer => answer?,
    };
    // Without such a connection, the kernel answers with a listener at `from`.
    let is_connected = socket.get(STATE_OFFSET) == Some(&TCP_ESTABLISHED);
    let user = socket.get(USER_OFFSET..).and_then(<[u8]>::first_chunk);
    Ok(is_connected && user == Some(&geteuid().as_raw().to_ne_bytes()))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};
    use std::os::unix::fs::fchown;

    use super::*;

    #[test]
    fn only_a_connected_socket_of_this_user_is_its_own() {
        let at = |port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        let listener = TcpListener::bind(at(0)).unwrap();
        let server = at(listener.local_addr().unwrap().port());
        let stream = TcpStream::connect(server).unwrap();
        let client = at(stream.local_addr().unwrap().port());
        assert!(is_of_own_user(client, server).unwrap());
        assert!(!is_of_own_user(client, at(1)).unwrap());
        assert!(!is_of_own_user(server, at(1)).unwrap());

        // Only root can give a socket away.
        let is_given_away = fchown(&stream, Some(4711), None).is_ok();
        assert_eq!(is_of_own_user(client, server).unwrap(), !is_given_away);
    }
}

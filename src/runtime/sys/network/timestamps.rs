//! The kernel's receive timestamps (`SO_TIMESTAMPNS`), for sockets of IPv4.

use std::io;
use std::net::SocketAddrV4;
use std::os::fd::AsRawFd;

use rialto_protocol::types::Nanos;

use super::datagrams::{NO_ADDRESS, c_size_of, sender_of, set_option};

/// The result of a read.
#[derive(Clone, Copy, Debug)]
pub struct Stamped {
    pub length: usize,
    /// The sender of a datagram.
    pub from: SocketAddrV4,
    /// The wall clock at the arrival of the last packet. The kernel starts to stamp a moment after
    /// the first socket has asked for it.
    pub stamp: Option<Nanos>,
}

/// A control message of the type `SCM_TIMESTAMPNS`.
#[repr(C)]
struct Control(libc::cmsghdr, libc::timespec);

/// Asks for timestamps. Connections inherit that from their listener.
pub fn enable(socket: &impl AsRawFd) -> io::Result<()> {
    set_option(socket, (libc::SOL_SOCKET, libc::SO_TIMESTAMPNS), 1)
}

/// Reads from a socket. Never blocks.
#[inline]
pub fn receive(socket: &impl AsRawFd, bytes: &mut [u8]) -> io::Result<Stamped> {
    let mut buffer = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    let mut sender = NO_ADDRESS;
    let mut control = Control(
        libc::cmsghdr { cmsg_len: 0, cmsg_level: 0, cmsg_type: 0 },
        libc::timespec { tv_sec: 0, tv_nsec: 0 },
    );
    let mut header = libc::msghdr {
        msg_name: (&raw mut sender).cast(),
        msg_namelen: c_size_of::<libc::sockaddr_in>(),
        msg_iov: &raw mut buffer,
        msg_iovlen: 1,
        msg_control: (&raw mut control).cast(),
        msg_controllen: size_of::<Control>(),
        msg_flags: 0,
    };
    // SAFETY: the descriptor is open, since it is borrowed. The header points to three local values
    // and to `bytes`, each of the stated length, and all bits are valid for them.
    let length = unsafe { libc::recvmsg(socket.as_raw_fd(), &raw mut header, libc::MSG_DONTWAIT) };
    let length = usize::try_from(length).map_err(|_| io::Error::last_os_error())?;
    let Control(libc::cmsghdr { cmsg_type, .. }, libc::timespec { tv_sec, tv_nsec }) = control;
    let stamp = (cmsg_type == libc::SCM_TIMESTAMPNS)
        .then(|| Nanos::from_secs(tv_sec.cast_unsigned()).after(Nanos(tv_nsec.cast_unsigned())));
    Ok(Stamped { length, from: sender_of(sender), stamp })
}

//! epoll: tells which of many sockets are ready.
//!
//! Edge-triggered: each change of a socket is reported once.

use std::io;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};

/// An epoll instance. A socket is removed from it by closing the socket.
#[derive(Debug)]
pub struct Epoll(OwnedFd);

/// The changes of a socket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    /// The socket can be read: there are bytes, the end of the stream, or an error.
    pub readable: bool,
    /// The socket can be written, or has an error.
    pub writable: bool,
    /// Which ends of the connection are closed.
    pub hangup: Hangup,
}

/// Which ends of a connection have stopped sending.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hangup {
    /// Neither end.
    #[default]
    No,
    /// The peer.
    Peer,
    /// Both ends, or the connection is broken.
    Both,
}

const EVENTS: libc::c_int = 64;

impl Epoll {
    /// The maximum number of changes that one [`Epoll::poll`] reports.
    pub const EVENTS_MAX: usize = EVENTS as usize;

    /// Creates an instance without sockets.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn new() -> io::Result<Self> {
        // SAFETY: takes a flag and returns a new descriptor or -1.
        let fd = unsafe { libc::epoll_create1(libc::EPOLL_CLOEXEC) };
        if fd < 0 {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: the descriptor is new, so it has no other owner.
        Ok(Self(unsafe { OwnedFd::from_raw_fd(fd) }))
    }

    /// A file that can be read while there are changes.
    #[must_use]
    pub const fn file(&self) -> &OwnedFd {
        &self.0
    }

    /// Watches `socket` until it is closed. `token` identifies it in [`Epoll::poll`].
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn add(&self, socket: impl AsFd, token: u64) -> io::Result<()> {
        let events = libc::EPOLLIN | libc::EPOLLOUT | libc::EPOLLRDHUP | libc::EPOLLET;
        let mut event = libc::epoll_event { events: events.cast_unsigned(), u64: token };
        let fd = socket.as_fd().as_raw_fd();
        // SAFETY: both descriptors are open, since they are borrowed; the event is valid during the
        // call, which copies it.
        let result =
            unsafe { libc::epoll_ctl(self.0.as_raw_fd(), libc::EPOLL_CTL_ADD, fd, &raw mut event) };
        if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Passes the changes since the last call to `tell`, with the tokens that [`Epoll::add`] was
    /// given; at most [`Epoll::EVENTS_MAX`] changes. Does not wait.
    pub fn poll(&self, mut tell: impl FnMut(u64, Readiness)) {
        let mut events = [libc::epoll_event { events: 0, u64: 0 }; Self::EVENTS_MAX];
        // SAFETY: `events` has room for `EVENTS` events.
        let count = unsafe { libc::epoll_wait(self.0.as_raw_fd(), events.as_mut_ptr(), EVENTS, 0) };
        // A negative count means that a signal interrupted the call. No change is lost: the next
        // call reports it.
        for event in &events[..usize::try_from(count).unwrap_or(0)] {
            let bits = event.events.cast_signed();
            let failed = bits & (libc::EPOLLERR | libc::EPOLLHUP) != 0;
            let hangup = match bits & libc::EPOLLRDHUP {
                _ if failed => Hangup::Both,
                0 => Hangup::No,
                _ => Hangup::Peer,
            };
            let readiness = Readiness {
                readable: failed || bits & (libc::EPOLLIN | libc::EPOLLRDHUP) != 0,
                writable: failed || bits & libc::EPOLLOUT != 0,
                hangup,
            };
            tell(event.u64, readiness);
        }
    }
}

//! epoll: tells which of many sockets are ready.
//!
//! Edge-triggered: each change of a socket is reported once.

use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};

use rustix::event::Timespec;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};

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

impl Epoll {
    /// The maximum number of changes that one [`Epoll::poll`] reports.
    pub const EVENTS_MAX: usize = 64;

    /// Creates an instance without sockets.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn new() -> io::Result<Self> {
        Ok(Self(epoll::create(CreateFlags::CLOEXEC)?))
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
        let events = EventFlags::IN | EventFlags::OUT | EventFlags::RDHUP | EventFlags::ET;
        Ok(epoll::add(&self.0, socket, EventData::new_u64(token), events)?)
    }

    /// Passes the changes since the last call to `tell`, with the tokens that [`Epoll::add`] was
    /// given; at most [`Epoll::EVENTS_MAX`] changes. Does not wait.
    pub fn poll(&self, mut tell: impl FnMut(u64, Readiness)) {
        const NO_WAIT: Timespec = Timespec { tv_sec: 0, tv_nsec: 0 };
        let mut room = [MaybeUninit::uninit(); Self::EVENTS_MAX];
        // It fails if a signal interrupts it. No change is lost: the next call reports it.
        let Ok((events, _)) = epoll::wait(&self.0, &mut room, Some(&NO_WAIT)) else { return };
        for event in events {
            let flags = event.flags;
            let failed = flags.intersects(EventFlags::ERR | EventFlags::HUP);
            let hangup = if failed {
                Hangup::Both
            } else if flags.contains(EventFlags::RDHUP) {
                Hangup::Peer
            } else {
                Hangup::No
            };
            let readiness = Readiness {
                readable: failed || flags.intersects(EventFlags::IN | EventFlags::RDHUP),
                writable: failed || flags.contains(EventFlags::OUT),
                hangup,
            };
            tell({ event.data }.u64(), readiness);
        }
    }
}

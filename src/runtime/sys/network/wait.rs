//! Waits for a socket with a precise timeout. A socket's own timeout is rounded to the kernel's
//! clock ticks.

use std::fs::File;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::time::Duration;
use std::{io, ptr};

use rustix::event::{EventfdFlags, eventfd};

/// Waits until `socket` can be read, at most `timeout`.
///
/// # Errors
/// An error of the operating system. An interruption by a signal is not an error, but ends the wait
/// early.
pub fn readable(socket: impl AsFd, timeout: Duration) -> io::Result<()> {
    any_readable([socket.as_fd()], timeout)
}

/// As [`readable`], for the first of several sockets.
///
/// # Errors
/// As [`readable`].
pub fn any_readable<const N: usize>(
    sockets: [BorrowedFd<'_>; N],
    timeout: Duration,
) -> io::Result<()> {
    ready(sockets, libc::POLLIN, timeout)
}

/// Waits until `socket` can be written, at most `timeout`.
///
/// # Errors
/// As [`readable`].
pub fn writable(socket: impl AsFd, timeout: Duration) -> io::Result<()> {
    ready([socket.as_fd()], libc::POLLOUT, timeout)
}

fn ready<const N: usize>(
    sockets: [BorrowedFd<'_>; N],
    events: libc::c_short,
    timeout: Duration,
) -> io::Result<()> {
    poll(&mut sockets.map(|it| libc::pollfd { fd: it.as_raw_fd(), events, revents: 0 }), timeout)
}

/// Files to wait for. One that is closed meanwhile only ends the wait.
#[derive(Debug, Default)]
pub(crate) struct Files {
    numbers: [RawFd; 16],
    count: usize,
}

impl Files {
    /// `false` if there is no room.
    pub(crate) fn add(&mut self, number: RawFd) -> bool {
        if !self.numbers[..self.count].contains(&number) {
            let Some(place) = self.numbers.get_mut(self.count) else { return false };
            *place = number;
            self.count += 1;
        }
        true
    }

    /// Waits until any file can be read, at most `timeout`. Returns whether the first one can.
    pub(crate) fn wait(&self, timeout: Duration) -> bool {
        let mut polled =
            self.numbers.map(|fd| libc::pollfd { fd, events: libc::POLLIN, revents: 0 });
        poll(&mut polled[..self.count], timeout).is_ok() && polled[0].revents != 0
    }
}

/// An eventfd that does not block.
pub(crate) fn event_file() -> io::Result<File> {
    Ok(eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?.into())
}

fn poll(polled: &mut [libc::pollfd], timeout: Duration) -> io::Result<()> {
    let seconds = libc::time_t::try_from(timeout.as_secs()).unwrap_or(libc::time_t::MAX);
    let limit = libc::timespec { tv_sec: seconds, tv_nsec: timeout.subsec_nanos().into() };
    // SAFETY: the slice and the time limit are valid during the call, which changes no file.
    // There is no signal mask.
    let count = unsafe {
        libc::ppoll(polled.as_mut_ptr(), polled.len() as _, &raw const limit, ptr::null())
    };
    if count < 0 {
        let error = io::Error::last_os_error();
        if error.kind() != io::ErrorKind::Interrupted {
            return Err(error);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::net::UnixStream;
    use std::time::Instant;

    use super::*;

    #[test]
    fn bytes_end_the_wait_and_so_does_the_deadline() {
        let (here, mut there) = UnixStream::pair().unwrap();
        let start = Instant::now();
        readable(&here, Duration::from_micros(300)).unwrap();
        assert!(start.elapsed() >= Duration::from_micros(300));
        there.write_all(b"x").unwrap();
        let start = Instant::now();
        readable(&here, Duration::from_mins(1)).unwrap();
        writable(&there, Duration::from_mins(1)).unwrap();
        assert!(start.elapsed() < Duration::from_secs(30));
    }
}

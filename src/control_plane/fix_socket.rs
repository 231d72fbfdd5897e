//! The Unix socket in the state directory of a FIX gateway. Operators send their commands to it,
//! and the node probes it, because the gateway of a follower listens nowhere else.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::Path;

/// The name of the socket's file.
pub const SOCKET: &str = "control.sock";

/// Calls `action` with a short path of the socket: that of a socket may have only 107 bytes.
///
/// # Errors
/// The directory `state` cannot be opened, or `action` fails.
pub fn at_socket<T>(state: &Path, action: impl FnOnce(&str) -> io::Result<T>) -> io::Result<T> {
    let directory = File::open(state)?;
    action(&format!("/proc/self/fd/{}/{SOCKET}", directory.as_raw_fd()))
}

//! Turns access times off for the files that monitors read.
//!
//! Reading or mapping a file that has changed updates its access time, and that waits for the file
//! system's journal. So a monitor would hang exactly when the disk does. Unlike `O_NOATIME`, the
//! attribute also covers directories, and readers that do not own the file.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::Path;

/// `FS_NOATIME_FL`, the attribute `A` of `chattr`. New files inherit it from their directory.
const NO_ACCESS_TIME: libc::c_int = 0x80;

/// Turns access times off for `directory`, for its entries, and for those that it gets later. A
/// file system without the attribute keeps its access times, and so does a file of another owner.
pub(crate) fn turn_off(directory: &Path) {
    if turn_off_for(directory).is_err() {
        return;
    }
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        // Opening a pipe would wait, and a link may lead anywhere.
        if entry.file_type().is_ok_and(|kind| kind.is_file() || kind.is_dir()) {
            let _keeps_access_times = turn_off_for(&entry.path());
        }
    }
}

fn turn_off_for(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    let attributes = exchange_attributes(&file, libc::FS_IOC_GETFLAGS, 0)?;
    if attributes & NO_ACCESS_TIME == 0 {
        exchange_attributes(&file, libc::FS_IOC_SETFLAGS, attributes | NO_ACCESS_TIME)?;
    }
    Ok(())
}

fn exchange_attributes(
    file: &File,
    request: libc::Ioctl,
    attributes: libc::c_int,
) -> io::Result<libc::c_int> {
    // The requests are declared for a `long`, although Linux uses only an `int`.
    let mut buffer = [attributes, 0];
    // SAFETY: both requests take a pointer to at most 64 bits, which are valid during the call and
    // not used after it; the descriptor is open while `file` is borrowed.
    let status = unsafe { libc::ioctl(file.as_raw_fd(), request, buffer.as_mut_ptr()) };
    if status == 0 { Ok(buffer[0]) } else { Err(io::Error::last_os_error()) }
}

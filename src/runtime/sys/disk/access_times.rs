//! Turns access times off for the files that monitors read.
//!
//! Reading or mapping a file that has changed updates its access time, and that waits for the file
//! system's journal. So a monitor would hang exactly when the disk does. Unlike `O_NOATIME`, the
//! attribute also covers directories, and readers that do not own the file.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};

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

/// Sets the attribute `A` of `chattr`. New files inherit it from their directory.
fn turn_off_for(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    let attributes = ioctl_getflags(&file)?;
    if !attributes.contains(IFlags::NOATIME) {
        ioctl_setflags(&file, attributes | IFlags::NOATIME)?;
    }
    Ok(())
}

//! Detects whether the page cache of an earlier process still exists, by a mark on a file that the
//! kernel keeps only in memory.
//!
//! The boot id detects a reboot. It does not detect that a file system was unmounted and mounted
//! again, which silently loses pages whose write-back failed. The contents of the file do not
//! matter.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;

use rustix::fs::{AtFlags, statx};

use super::file::UNIQUE_MOUNT_ID;

/// `F_GET_RW_HINT` and `F_SET_RW_HINT` of `fcntl`: the expected lifetime of data written to a file.
/// The kernel keeps this hint until the file system is unmounted, and never on the disk.
const GET_HINT: libc::c_int = 1024 + 11;
const SET_HINT: libc::c_int = 1024 + 12;
/// `RWH_WRITE_LIFE_NONE`, no expectation. It differs from the value of a file without a hint, and
/// has no effect.
const MARK: u64 = 1;

/// Marks `file` until its file system is unmounted. Returns whether this worked: it needs Linux
/// 4.13, and the process must own the file.
pub(in crate::sys) fn mark(file: &File) -> bool {
    hint(file, SET_HINT, MARK).is_ok()
}

/// Whether `file` was marked since its file system was mounted. The mark may disappear earlier: a
/// kernel that is short of memory drops files that no process has open, once they are on the disk.
pub(in crate::sys) fn is_marked(file: &File) -> bool {
    hint(file, GET_HINT, 0).is_ok_and(|hint| hint == MARK)
}

fn hint(file: &File, command: libc::c_int, mut hint: u64) -> io::Result<u64> {
    // SAFETY: both commands take a pointer to 64 bits, which are valid during the call and not used
    // after it; the descriptor is open while `file` is borrowed.
    let status = unsafe { libc::fcntl(file.as_raw_fd(), command, &raw mut hint) };
    if status == 0 { Ok(hint) } else { Err(io::Error::last_os_error()) }
}

/// The id of the mount through which `file` was opened, unique since the machine's boot. `None`
/// before Linux 6.8. Each mount namespace has its own mounts, so a different id proves nothing.
pub(in crate::sys) fn mount_id(file: &File) -> Option<u64> {
    let found = statx(file, "", AtFlags::EMPTY_PATH, UNIQUE_MOUNT_ID).ok()?;
    (found.stx_mask & UNIQUE_MOUNT_ID.bits() != 0).then_some(found.stx_mnt_id)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_mark_stays_with_its_file_and_is_not_copied() {
        let scratch = tempfile::tempdir_in("/var/tmp").unwrap();
        let [path, copy] = ["marked", "copy"].map(|name| scratch.path().join(name));
        fs::write(&path, b"marked").unwrap();
        assert!(!is_marked(&File::open(&path).unwrap()));
        assert!(mark(&File::options().write(true).open(&path).unwrap()));
        fs::copy(&path, &copy).unwrap();
        let [marked, copied] = [&path, &copy].map(|path| File::open(path).unwrap());
        assert!(is_marked(&marked) && !is_marked(&copied));
        assert_eq!(mount_id(&marked), mount_id(&copied));
    }

    #[test]
    fn another_mount_has_another_number() {
        let [proc, here] =
            ["/proc/self/stat", "/proc/self/exe"].map(|path| File::open(path).unwrap());
        assert!(mount_id(&proc).is_none() || mount_id(&proc) != mount_id(&here));
    }
}

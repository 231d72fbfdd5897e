//! File operations that `std` lacks: preallocation, free space, kinds of file systems, the boot id,
//! and locks.
//!
//! Mapped memory is in [`crate::sys::log_memory`].

use std::fs::{DirBuilder, File, TryLockError};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{
    Advice, AtFlags, FallocateFlags, SeekFrom, StatxFlags, fadvise, fallocate, seek, statfs,
    statvfs, statx,
};
use rustix::io::Errno;
use tracing::warn;

/// A lock on a directory: exclusive for the only writer, or shared while there is no writer.
///
/// It is an `flock` on the directory itself, so it leaves no file behind and ends with the process
/// in any case.
#[derive(Debug)]
pub struct DirectoryLock {
    file: File,
    path: PathBuf,
    exclusive: bool,
}

impl DirectoryLock {
    /// Locks `path` exclusively; returns `None` if there is any other lock.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn exclusive(path: &Path) -> io::Result<Option<Self>> {
        let file = File::open(path)?;
        let locked = file.try_lock();
        Self::from_attempt(file, path, true, locked)
    }

    /// Locks `path` against exclusive locks; returns `None` if there is one.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn shared(path: &Path) -> io::Result<Option<Self>> {
        let file = File::open(path)?;
        let locked = file.try_lock_shared();
        Self::from_attempt(file, path, false, locked)
    }

    /// The locked directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the lock is exclusive.
    #[must_use]
    pub const fn is_exclusive(&self) -> bool {
        self.exclusive
    }

    fn from_attempt(
        file: File,
        path: &Path,
        exclusive: bool,
        locked: Result<(), TryLockError>,
    ) -> io::Result<Option<Self>> {
        match locked {
            Ok(()) => Ok(Some(Self { file, path: path.to_owned(), exclusive })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

impl Drop for DirectoryLock {
    /// Unlocks explicitly. Closing the file would not unlock it while a child process that another
    /// thread is starting has inherited it.
    fn drop(&mut self) {
        if let Err(error) = self.file.unlock() {
            warn!(%error, path = %self.path.display(), "cannot unlock");
        }
    }
}

/// Shows that a process is using a file, until it is dropped or the process ends. Others can check
/// this without taking a lock, so that checks never interfere, which `flock` does not support.
///
/// It is an exclusive `fcntl` lock of the open file description on the whole file.
#[derive(Debug)]
pub struct Presence(File);

impl Presence {
    /// Shows presence on a file that is open for writing; `None` if another process does already.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn show(file: File) -> io::Result<Option<Self>> {
        match lock_whole(&file, libc::F_OFD_SETLK, libc::F_WRLCK) {
            Ok(_) => Ok(Some(Self(file))),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Whether another handle shows presence on this file, which must have been opened separately.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn is_shown(file: &File) -> io::Result<bool> {
        let in_the_way = lock_whole(file, libc::F_OFD_GETLK, libc::F_RDLCK)?;
        Ok(in_the_way != libc::F_UNLCK)
    }
}

impl Drop for Presence {
    /// Unlocks explicitly, for the same reason as [`DirectoryLock`].
    fn drop(&mut self) {
        if let Err(error) = lock_whole(&self.0, libc::F_OFD_SETLK, libc::F_UNLCK) {
            warn!(%error, "cannot unlock");
        }
    }
}

/// Performs the lock command `what` on the whole file, and returns the kind of lock that the kernel
/// answers.
fn lock_whole(file: &File, what: libc::c_int, kind: libc::c_int) -> io::Result<libc::c_int> {
    let kind = libc::c_short::try_from(kind).expect("one of three");
    let whence = libc::c_short::try_from(libc::SEEK_SET).expect("zero");
    let mut lock = libc::flock { l_type: kind, l_whence: whence, l_start: 0, l_len: 0, l_pid: 0 };
    // SAFETY: `what` is one of the two commands that take a `flock`, which is valid during the call
    // and not used after it; the descriptor is open while `file` is borrowed.
    let status = unsafe { libc::fcntl(file.as_raw_fd(), what, &raw mut lock) };
    if status == 0 { Ok(lock.l_type.into()) } else { Err(io::Error::last_os_error()) }
}

/// Whether the error means that the disk or the user's quota is full.
#[must_use]
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Allocates at least `bytes` bytes of storage for `file`, so that later writes to them cannot run
/// out of space.
///
/// # Errors
/// An error of the operating system; [`io::ErrorKind::StorageFull`] if there is not enough space.
pub fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    let length = libc::off_t::try_from(bytes).map_err(io::Error::other)?;
    loop {
        // Unlike the system call, this function also works on file systems that cannot preallocate.
        // SAFETY: `posix_fallocate` takes no pointer; the descriptor is open while `file` is
        // borrowed.
        let status = unsafe { libc::posix_fallocate(file.as_raw_fd(), 0, length) };
        match status {
            0 => return Ok(()),
            libc::EINTR => {}
            status => return Err(io::Error::from_raw_os_error(status)),
        }
    }
}

/// Sets a range of `file` to zero without writing it, and keeps its storage allocated. Returns
/// whether the file system supports this.
///
/// # Errors
/// An error of the operating system.
pub(in crate::sys) fn zero(file: &File, range: Range<u64>) -> io::Result<bool> {
    let length = range.end.saturating_sub(range.start);
    if length == 0 {
        return Ok(true);
    }
    match fallocate(file, FallocateFlags::ZERO_RANGE, range.start, length) {
        Ok(()) => Ok(true),
        Err(Errno::OPNOTSUPP) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The offset after the last byte of `file` that is not in a hole. Allocated storage counts as a
/// hole until it is written or read. Moves the file's offset.
///
/// # Errors
/// An error of the operating system.
pub(in crate::sys) fn data_end(file: &File) -> io::Result<u64> {
    let mut end = 0;
    loop {
        match seek(file, SeekFrom::Data(end)) {
            Ok(data) => end = seek(file, SeekFrom::Hole(data))?.max(data + 1),
            Err(Errno::NXIO) => return Ok(end),
            Err(error) => return Err(error.into()),
        }
    }
}

/// Allocates `bytes` bytes of storage for `file` from offset `end` on, without changing its length.
///
/// # Errors
/// An error of the operating system; `EOPNOTSUPP` if the file system does not support this.
pub(super) fn allocate_after(file: &File, end: u64, bytes: u64) -> io::Result<()> {
    Ok(fallocate(file, FallocateFlags::KEEP_SIZE, end, bytes)?)
}

/// The number of bytes that this process can still allocate on the file system of `path`.
///
/// # Errors
/// An error of the operating system.
pub fn free_bytes(path: &Path) -> io::Result<u64> {
    let answer = statvfs(path)?;
    Ok(answer.f_bavail.saturating_mul(answer.f_frsize))
}

/// The used share of the file system of `path`, in percent of the space available to processes,
/// rounded down.
///
/// # Errors
/// An error of the operating system.
pub fn used_percent(path: &Path) -> io::Result<u64> {
    let answer = statvfs(path)?;
    let used = answer.f_blocks.saturating_sub(answer.f_bfree);
    let all = used.saturating_add(answer.f_bavail);
    Ok(used.saturating_mul(100).checked_div(all).unwrap_or(100))
}

/// Whether a power cut loses the files in the directory `path`, even those that were synced: on
/// tmpfs and ramfs, on an overlay over these, and on a `volatile` overlay. On an overlay this
/// writes and syncs a temporary file.
///
/// # Errors
/// An error of the operating system.
pub fn is_volatile(path: &Path) -> io::Result<bool> {
    if file_system(path)? == libc::OVERLAYFS_SUPER_MAGIC {
        return super::overlay::ignores_syncs(path);
    }
    is_in_memory(path)
}

/// Whether the file system of `path` is itself tmpfs or ramfs.
///
/// # Errors
/// An error of the operating system.
pub fn is_in_memory(path: &Path) -> io::Result<bool> {
    const RAMFS_MAGIC: i64 = 0x8584_58F6;

    Ok([libc::TMPFS_MAGIC, RAMFS_MAGIC].contains(&file_system(path)?))
}

/// The kinds of file systems that have drawbacks for mapped logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    /// ext4, or one of its predecessors.
    Ext4,
    /// btrfs, which copies on write.
    Btrfs,
    /// ZFS, which copies on write.
    Zfs,
    /// The network file system.
    Nfs,
}

impl FileSystem {
    /// That of `path`, which need not exist yet; `None` if it is of another kind.
    #[must_use]
    pub fn of(path: &Path) -> Option<Self> {
        const ZFS_SUPER_MAGIC: i64 = 0x2FC1_2FC1;

        let mut paths = path.ancestors().chain([Path::new(".")]);
        match paths.find_map(|path| file_system(path).ok())? {
            libc::EXT4_SUPER_MAGIC => Some(Self::Ext4),
            libc::BTRFS_SUPER_MAGIC => Some(Self::Btrfs),
            ZFS_SUPER_MAGIC => Some(Self::Zfs),
            libc::NFS_SUPER_MAGIC => Some(Self::Nfs),
            _ => None,
        }
    }
}

/// The magic number of the file system of `path`.
fn file_system(path: &Path) -> io::Result<i64> {
    Ok(statfs(path)?.f_type)
}

/// Removes the pages of `file` that are on the disk from the page cache, so that the next read
/// comes from the disk. Has no effect on file systems in memory.
///
/// # Errors
/// An error of the operating system.
pub fn drop_cached(file: &File) -> io::Result<()> {
    Ok(fadvise(file, 0, None, Advice::DontNeed)?)
}

/// Makes the names in a directory durable, as [`File::sync_all`] does for the contents of a file.
///
/// # Errors
/// An error of the operating system.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Makes all files durable that are on the file system of `path`, with one flush of its disk.
///
/// # Errors
/// An error of the operating system. It may concern any of these files, and an earlier write.
pub fn sync_file_system(path: &Path) -> io::Result<()> {
    Ok(rustix::fs::syncfs(File::open(path)?)?)
}

/// Durably creates a directory with its parents. Without their names, the files in them would be
/// lost, too.
///
/// # Errors
/// An error of the operating system.
pub fn create_directory(path: &Path) -> io::Result<()> {
    create_directory_with(path, 0o777)
}

/// As [`create_directory`], with a mode.
///
/// # Errors
/// An error of the operating system.
pub fn create_directory_with(path: &Path, mode: u32) -> io::Result<()> {
    if path.as_os_str().is_empty() || path.is_dir() {
        return Ok(());
    }
    create_directory_with(path.parent().unwrap_or(Path::new("/")), mode)?;
    match DirBuilder::new().mode(mode).create(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => sync_name(path),
    }
}

/// Makes the creation, renaming or removal of `path` durable.
///
/// # Errors
/// An error of the operating system.
pub fn sync_name(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    sync_directory(parent.unwrap_or(Path::new(".")))
}

/// Makes a file that was written in place durable, with its name. The user chose `path`, so it may
/// also be a pipe or a device, which needs nothing.
///
/// # Errors
/// An error of the operating system.
pub fn sync_output(path: &Path) -> io::Result<()> {
    if !path.metadata()?.is_file() {
        return Ok(());
    }
    let path = path.canonicalize()?;
    File::open(&path)?.sync_all()?;
    sync_name(&path)
}

/// Asks `statx` for the id of a mount that no other has had since the boot.
pub(super) const UNIQUE_MOUNT_ID: StatxFlags =
    StatxFlags::from_bits_retain(libc::STATX_MNT_ID_UNIQUE);

/// The id of the mount with this file. Before Linux 6.8 a later mount may get the same one.
///
/// # Errors
/// An error of the operating system.
pub fn mount_id(file: &File) -> io::Result<u64> {
    let wanted = StatxFlags::MNT_ID | UNIQUE_MOUNT_ID;
    Ok(statx(file, "", AtFlags::EMPTY_PATH, wanted)?.stx_mnt_id)
}

/// A random number that the kernel chooses at each boot. If it is unchanged, the page cache was not
/// lost by a reboot.
pub type BootId = [u8; 16];

/// The id of the machine's current boot.
///
/// # Errors
/// An error of the operating system, for example if `/proc` is not mounted.
pub fn boot_id() -> io::Result<BootId> {
    let text = std::fs::read_to_string("/proc/sys/kernel/random/boot_id")?;
    let digits: String = text.trim().chars().filter(|&c| c != '-').collect();
    let number = u128::from_str_radix(&digits, 16).map_err(io::Error::other)?;
    Ok(number.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_allocated_file_has_storage_behind_every_byte() {
        use std::os::unix::fs::MetadataExt;

        let file = tempfile::tempfile().unwrap();
        allocate(&file, 1 << 20).unwrap();
        let metadata = file.metadata().unwrap();
        assert_eq!(metadata.len(), 1 << 20);
        assert!(metadata.blocks() * 512 >= 1 << 20);
    }

    #[test]
    fn the_data_of_a_file_ends_after_a_byte_that_only_a_mapping_has_written() {
        let file = tempfile::tempfile().unwrap();
        allocate(&file, 64 << 20).unwrap();
        assert_eq!(data_end(&file).unwrap(), 0);
        let words = crate::sys::words::SharedWords::write(&file, 1 << 20).unwrap();
        words.store((1 << 20) - 1, 7);
        assert!(data_end(&file).unwrap() >= 8 << 20);
    }

    #[test]
    fn proc_has_no_free_space() {
        assert_eq!(free_bytes(Path::new("/proc")).unwrap(), 0);
        assert!(free_bytes(Path::new("/no/such/place")).is_err());
    }

    #[test]
    fn shared_memory_is_volatile_and_a_disk_is_not() {
        assert!(is_volatile(Path::new("/dev/shm")).unwrap());
        assert!(!is_volatile(Path::new("/var/tmp")).unwrap());
    }

    #[test]
    fn the_boot_id_does_not_change() {
        assert_eq!(boot_id().unwrap(), boot_id().unwrap());
        assert_ne!(boot_id().unwrap(), [0; 16]);
    }

    #[test]
    fn an_exclusive_lock_excludes_all_others_until_it_is_dropped() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path();
        let lock = DirectoryLock::exclusive(path).unwrap().unwrap();
        assert!(DirectoryLock::exclusive(path).unwrap().is_none());
        assert!(DirectoryLock::shared(path).unwrap().is_none());
        drop(lock);
        let first = DirectoryLock::shared(path).unwrap();
        assert!(first.is_some() && DirectoryLock::shared(path).unwrap().is_some());
        assert!(DirectoryLock::exclusive(path).unwrap().is_none());
    }
}

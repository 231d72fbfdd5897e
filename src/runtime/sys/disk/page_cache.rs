//! Names the lifetime of a directory's page cache, for programs that trust files which they have
//! not synced. A reboot ends that lifetime, and so does a new mount of the file system.
//!
//! The id is the boot id until a new mount is noticed. So files that earlier releases have stamped
//! with the boot id stay valid across an upgrade, and the other way round.

use std::fs::File;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::cache_mark;
use super::file::{BootId, boot_id};

/// The name of the file that has the id.
pub const PAGE_CACHE_FILE: &str = "cache-id";

/// The contents of the file.
#[derive(Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct Stored {
    /// The id of the mount through which the file was written; 0 if the kernel does not tell.
    mount: u64,
    /// 1 if the file was marked: see [`cache_mark`].
    is_marked: u64,
    boot: BootId,
    id: [u8; 16],
}

/// The present page cache of a directory's files.
#[derive(Debug)]
pub struct PageCache {
    id: [u8; 16],
    /// The kernel keeps the mark of an open file also when it is short of memory.
    _file: File,
}

impl PageCache {
    /// Finds the id in `directory`, or gives the cache a new one. Only that waits for the disk.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn of(directory: &Path) -> io::Result<Self> {
        let path = directory.join(PAGE_CACHE_FILE);
        let mut file =
            File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        file.lock()?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let boot = boot_id()?;
        let mount = cache_mark::mount_id(&file);
        let stored = Stored::read_from_prefix(&bytes).ok().map(|(stored, _)| stored);
        let of_this_boot = stored.filter(|stored| stored.boot == boot);
        // One of two signs is enough: the mark may disappear, and other mount namespaces have
        // other mount ids.
        let is_cached = |stored: &&Stored| {
            stored.is_marked == 0 || cache_mark::is_marked(&file) || mount == Some(stored.mount)
        };
        let id = if let Some(stored) = of_this_boot.as_ref().filter(is_cached) {
            cache_mark::mark(&file);
            stored.id
        } else {
            let id = if of_this_boot.is_some() { random_id() } else { boot };
            let mut stored = Stored { mount: mount.unwrap_or(0), is_marked: 1, boot, id };
            // The mark comes after the new id, or a failure in between would revive the old one.
            file.write_all_at(stored.as_bytes(), 0)?;
            if !cache_mark::mark(&file) {
                stored.is_marked = 0;
                file.write_all_at(stored.as_bytes(), 0)?;
            }
            // If a new mount lost this file, the boot id would count again.
            file.sync_data()?;
            File::open(directory)?.sync_all()?;
            id
        };
        file.unlock()?;
        Ok(Self { id, _file: file })
    }

    /// While this is unchanged, the files have all that was written to them.
    #[must_use]
    pub const fn id(&self) -> [u8; 16] {
        self.id
    }
}

/// Each `RandomState` has other keys, which come from the operating system.
fn random_id() -> [u8; 16] {
    let halves = [(); 2].map(|()| RandomState::new().hash_one(()));
    zerocopy::transmute!(halves)
}

/// For tests: changes `directory` as a new mount does. The contents stay, but its file has neither
/// the mark nor the id of the present mount.
///
/// # Errors
/// An error of the operating system.
pub fn simulate_new_mount(directory: &Path) -> io::Result<()> {
    let path = directory.join(PAGE_CACHE_FILE);
    let mut bytes = std::fs::read(&path)?;
    bytes[..size_of::<u64>()].fill(0);
    std::fs::remove_file(&path)?;
    std::fs::write(path, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_is_the_boot_id_and_changes_with_each_new_mount() {
        let scratch = tempfile::tempdir_in("/var/tmp").unwrap();
        let id = || PageCache::of(scratch.path()).unwrap().id();
        let mut earlier = vec![boot_id().unwrap()];
        assert_eq!([id(), id()], [earlier[0]; 2]);
        for _ in 0..2 {
            simulate_new_mount(scratch.path()).unwrap();
            let new = id();
            assert!(!earlier.contains(&new));
            assert_eq!(id(), new);
            earlier.push(new);
        }
    }
}

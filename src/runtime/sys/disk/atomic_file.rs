//! Replaces a file atomically and durably: after a crash it has its old contents or its new ones.
//!
//! The new contents go to an unfinished file, which is synced and then renamed. Its name is never
//! random: the next attempt reuses what a crash has left, and recovery finds leftovers by name.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::process;

use super::file::sync_name;

/// The mode of a file that only its owner can read and write.
pub const OWNER_ONLY: u32 = 0o600;
/// The mode of a file with orders or accounts: its group can read it, and other users cannot.
pub const PRIVATE: u32 = 0o640;
/// The mode of a file that only the umask restricts, as with [`File::create`].
pub const UNRESTRICTED: u32 = 0o666;

/// Replaces or creates `path` by way of `path.new`. Only one process at a time may do so.
///
/// # Errors
/// Those of [`replace_with`].
pub fn replace(path: &Path, mode: u32, bytes: &[u8]) -> io::Result<()> {
    let unfinished = path.with_added_extension("new");
    replace_with(path, &unfinished, mode, |file| file.write_all(bytes))
}

/// Replaces an existing file, or the target of a link. It keeps its owner and its mode.
///
/// # Errors
/// Those of [`replace_with`].
pub fn rewrite(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let path = fs::canonicalize(path)?;
    let old = fs::metadata(&path)?;
    replace_with(&path, &unfinished_of_process(&path), OWNER_ONLY, |file| {
        fchown(&*file, Some(old.uid()), Some(old.gid()))?;
        file.set_permissions(old.permissions())?;
        file.write_all(bytes)
    })
}

/// Replaces or creates `path` as a copy of `original`, with that file's mode.
///
/// # Errors
/// Those of [`replace_with`].
pub fn replace_by_copy(path: &Path, unfinished: &Path, original: &Path) -> io::Result<()> {
    let mut original = File::open(original)?;
    replace_with(path, unfinished, OWNER_ONLY, |file| {
        file.set_permissions(original.metadata()?.permissions())?;
        io::copy(&mut original, file).map(drop)
    })
}

/// The name of the unfinished file for a `path` that several processes may replace at once.
#[must_use]
pub fn unfinished_of_process(path: &Path) -> PathBuf {
    path.with_added_extension(format!("{}.new", process::id()))
}

/// Creates `unfinished` with `mode`, less the umask, lets `fill` write it, and renames it to
/// `path`. Both must be on one file system. The file has its mode before it has contents.
///
/// # Errors
/// An error of `fill` or of the operating system. The unfinished file is removed, because it may be
/// what fills the disk. If `path` did not exist before, it does not exist afterwards.
pub fn replace_with(
    path: &Path,
    unfinished: &Path,
    mode: u32,
    fill: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    let mut replacement = Replacement::begin(path, unfinished, mode)?;
    fill(&mut replacement.file)?;
    replacement.finish()
}

/// The steps of [`replace_with`], for a program that writes several files at once. If it is dropped
/// before [`Replacement::finish`], the unfinished file is removed.
#[derive(Debug)]
pub struct Replacement {
    /// The unfinished file.
    pub file: File,
    path: PathBuf,
    unfinished: PathBuf,
    is_renamed: bool,
}

impl Replacement {
    /// Creates `unfinished` with `mode`, less the umask.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn begin(path: &Path, unfinished: &Path, mode: u32) -> io::Result<Self> {
        Ok(Self {
            file: create(unfinished, mode)?,
            path: path.to_owned(),
            unfinished: unfinished.to_owned(),
            is_renamed: false,
        })
    }

    /// The name that the file gets.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Syncs the file, and gives it its name.
    ///
    /// # Errors
    /// Those of [`replace_with`].
    pub fn finish(mut self) -> io::Result<()> {
        let is_new = self.path.try_exists().is_ok_and(|exists| !exists);
        self.file.sync_all()?;
        fs::rename(&self.unfinished, &self.path)?;
        self.is_renamed = true;
        let synced = sync_name(&self.path);
        if synced.is_err() && is_new {
            // The name may not survive a crash, so nothing may rely on it.
            let _best_effort = fs::remove_file(&self.path);
        }
        synced
    }
}

impl Drop for Replacement {
    fn drop(&mut self) {
        if !self.is_renamed {
            let _best_effort = fs::remove_file(&self.unfinished);
        }
    }
}

fn create(unfinished: &Path, mode: u32) -> io::Result<File> {
    if mode == UNRESTRICTED {
        return File::create(unfinished);
    }
    // A mode applies only to a new file. A leftover may be readable by others, or be a link.
    let _usually_absent = fs::remove_file(unfinished);
    File::options().write(true).create_new(true).mode(mode).open(unfinished)
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    fn mode_of(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    #[test]
    fn a_private_file_is_never_written_into_a_leftover() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("secrets");
        let other = directory.path().join("other");
        fs::write(&other, "other").unwrap();
        symlink(&other, directory.path().join("secrets.new")).unwrap();
        replace(&path, OWNER_ONLY, b"secret").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"secret");
        assert_eq!(mode_of(&path), OWNER_ONLY);
        assert_eq!(fs::read(&other).unwrap(), b"other");
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 2);
    }

    #[test]
    fn a_failed_write_keeps_the_old_file_and_leaves_no_other() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        replace(&path, UNRESTRICTED, b"old").unwrap();
        let failed = replace_with(&path, &unfinished_of_process(&path), UNRESTRICTED, |file| {
            file.write_all(b"half")?;
            Err(io::ErrorKind::StorageFull.into())
        });
        assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
    }

    #[test]
    fn a_rewritten_file_and_a_copy_keep_the_mode_and_a_link_stays_a_link() {
        let directory = tempfile::tempdir().unwrap();
        let [path, link, copy] = ["file", "link", "copy"].map(|name| directory.path().join(name));
        fs::write(&path, "old").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o664)).unwrap();
        symlink(&path, &link).unwrap();
        rewrite(&link, b"new").unwrap();
        replace_by_copy(&copy, &copy.with_extension("new"), &path).unwrap();
        assert!(link.is_symlink());
        for file in [path, copy] {
            assert_eq!(fs::read(&file).unwrap(), b"new");
            assert_eq!(mode_of(&file), 0o664);
        }
    }
}

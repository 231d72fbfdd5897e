//! Temporary directories.

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use rialto_runtime::sys::log_memory::remove_hot_segments;
use tempfile::TempDir;

/// A new directory, which is removed with its contents when this is dropped.
#[derive(Debug)]
pub struct Scratch(TempDir);

impl Scratch {
    /// In Cargo's `target/tmp`: on a disk, as control files must be, and on the file system of the
    /// programs, so that they can be hard-linked into it.
    pub fn on_disk() -> Self {
        Self::within(&profile_directory().with_file_name("tmp")).unwrap()
    }

    /// In `/dev/shm`.
    pub fn in_memory() -> Self {
        Self::within(Path::new("/dev/shm")).unwrap()
    }

    /// In `folder`, which is created if it is missing.
    pub fn within(folder: &Path) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        TempDir::with_prefix_in("rialto-", folder).map(Self)
    }

    /// The directory for the logs of an exchange.
    pub fn logs(&self) -> PathBuf {
        self.join("logs")
    }

    /// The directory for its archived days.
    pub fn archives(&self) -> PathBuf {
        self.join("archives")
    }

    /// The path of a file in the directory, as a command's argument.
    pub fn file(&self, name: &str) -> String {
        self.join(name).display().to_string()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        remove_hot_segments(self);
    }
}

impl Deref for Scratch {
    type Target = Path;

    fn deref(&self) -> &Path {
        self.0.path()
    }
}

impl AsRef<Path> for Scratch {
    fn as_ref(&self) -> &Path {
        self
    }
}

/// Whether this program is a test.
pub(crate) fn is_test() -> bool {
    profile_of_test(&env::current_exe().unwrap()).is_some()
}

/// Where Cargo puts the programs of this build, such as `target/debug`.
pub(crate) fn profile_directory() -> PathBuf {
    let program = env::current_exe().unwrap();
    profile_of_test(&program).or(program.parent()).unwrap().to_owned()
}

/// Cargo keeps a test's program in `PROFILE/build/PACKAGE/HASH/out`.
fn profile_of_test(program: &Path) -> Option<&Path> {
    let build = program.ancestors().nth(4).filter(|build| build.ends_with("build"))?;
    build.parent().filter(|_| program.parent().is_some_and(|out| out.ends_with("out")))
}

//! A file with state that a program has derived, so that its restart need not derive it again.
//!
//! A checkpoint is a cache. It is valid only for the same executable and the same page cache, so it
//! needs neither a stable format nor a sync, and neither do the files that it names.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::SystemTime;

use rialto_runtime::sys::disk::page_cache::PageCache;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use twox_hash::XxHash3_64;
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// The path of a checkpoint, and the settings for which it is valid.
#[derive(Clone, Debug)]
pub struct Checkpoint {
    path: PathBuf,
    settings: String,
}

impl Checkpoint {
    /// `settings` describes what the state depends on. A file with other settings is ignored.
    #[must_use]
    pub const fn new(path: PathBuf, settings: String) -> Self {
        Self { path, settings }
    }

    /// The file's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The state, if the file is valid. Otherwise the reason is logged.
    #[must_use]
    pub fn read<T: DeserializeOwned>(&self) -> Option<T> {
        let read = |bytes: Vec<u8>| match bytes.split_last_chunk() {
            Some((state, seal)) if *seal == self.seal(state)? => postcard::from_bytes(state)
                .map_err(|_| io::Error::other("a file that it needs is missing or damaged")),
            _ => Err(io::Error::other(
                "it is damaged, or of another boot, mount, build or configuration",
            )),
        };
        match fs::read(&self.path).and_then(read) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            state => state.inspect_err(|error| self.discard(&error.to_string())).ok(),
        }
    }

    /// Replaces the file, and returns its size. A failure is logged, and leaves no file.
    pub fn write(&self, state: &impl Serialize) -> usize {
        self.store(encode(state))
    }

    /// As [`Checkpoint::write`], but only copies the state: another thread waits for the disk.
    /// Dropping the result waits for that thread, and must precede any other use of the file.
    pub fn write_behind(&self, state: &impl Serialize) -> Writing {
        let file = self.clone();
        let copy = encode(state);
        let bytes = copy.as_ref().map_or(0, Vec::len);
        let thread = thread::Builder::new().name("checkpoint".to_owned());
        let thread = thread.spawn(move || file.store(copy));
        Writing { bytes, thread: thread.map_err(|error| self.discard(&error.to_string())).ok() }
    }

    fn store(&self, state: io::Result<Vec<u8>>) -> usize {
        let new = self.path.with_added_extension("new");
        let written = state.and_then(|bytes| {
            let mut file =
                File::options().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
            file.write_all(&bytes)?;
            file.write_all(&self.seal(&bytes)?)?;
            Ok(bytes.len())
        });
        // A rename over a file would make ext4 write the new one to the disk at once.
        let _absent = fs::remove_file(&self.path);
        let renamed = written.and_then(|bytes| fs::rename(&new, &self.path).map(|()| bytes));
        renamed.unwrap_or_else(|error| {
            warn!("cannot write {}: {error}; a restart reads the whole day", self.path.display());
            let _absent = fs::remove_file(new);
            0
        })
    }

    /// Removes the file, if there is one.
    pub fn discard(&self, why: &str) {
        if fs::remove_file(&self.path).is_ok() {
            info!("{} is not used: {why}", self.path.display());
        }
    }

    fn seal(&self, state: &[u8]) -> io::Result<[u8; 8]> {
        let program = fs::metadata("/proc/self/exe")?;
        let build = (program.len(), program.mtime(), program.mtime_nsec());
        let directory = self.path.parent().filter(|it| !it.as_os_str().is_empty());
        let cache = PageCache::of(directory.unwrap_or(Path::new(".")))?;
        let terms = format!("{:?}", (cache.id(), build, &self.path, &self.settings));
        let seed = XxHash3_64::oneshot(terms.as_bytes());
        Ok(XxHash3_64::oneshot_with_seed(seed, state).to_le_bytes())
    }
}

/// A checkpoint that another thread is writing.
#[derive(Debug)]
pub struct Writing {
    /// The checkpoint's size.
    pub bytes: usize,
    thread: Option<JoinHandle<usize>>,
}

impl Drop for Writing {
    fn drop(&mut self) {
        let _logged = self.thread.take().map(JoinHandle::join);
    }
}

/// Identifies a file that a checkpoint refers to, so that a later file of that name is detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileId(Option<(u64, Option<SystemTime>)>);

impl FileId {
    /// The file's inode and creation time.
    #[must_use]
    pub fn of(file: &File) -> Self {
        Self(file.metadata().ok().map(|metadata| (metadata.ino(), metadata.created().ok())))
    }
}

/// A record that is serialized as its bytes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(bound = "T: FromBytes + IntoBytes + Immutable")]
pub struct Raw<T>(#[serde(with = "raw")] pub T);

/// As [`Raw`], for `#[serde(with = "raw")]`.
pub mod raw {
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serializer};
    use zerocopy::{FromBytes, Immutable, IntoBytes};

    pub fn serialize<S: Serializer>(
        value: &(impl IntoBytes + Immutable),
        output: S,
    ) -> Result<S::Ok, S::Error> {
        output.serialize_bytes(value.as_bytes())
    }

    pub fn deserialize<'de, T: FromBytes, D: Deserializer<'de>>(input: D) -> Result<T, D::Error> {
        let bytes = Deserialize::deserialize(input)?;
        T::read_from_bytes(bytes).map_err(|_| D::Error::custom("a record of the wrong size"))
    }
}

fn encode(state: &impl Serialize) -> io::Result<Vec<u8>> {
    postcard::to_vec(state).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_file_with_the_same_settings_is_read() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("checkpoint");
        let with = |settings: &str| Checkpoint::new(path.clone(), settings.to_owned());
        assert_eq!(with("a").read::<u64>(), None);
        assert_eq!(with("a").write(&300_u64), 2);
        assert_eq!(with("a").read(), Some(300_u64));
        let whole = fs::read(&path).unwrap();
        assert_eq!((with("b").read::<u64>(), path.exists()), (None, false));
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            for damaged in [&flipped[..], &whole[..at]] {
                fs::write(&path, damaged).unwrap();
                assert_eq!(with("a").read::<u64>(), None);
            }
        }
    }

    #[test]
    fn a_file_from_before_a_new_mount_is_not_read() {
        let scratch = tempfile::tempdir_in("/var/tmp").unwrap();
        let checkpoint = Checkpoint::new(scratch.path().join("checkpoint"), String::new());
        checkpoint.write(&1_u8);
        assert_eq!(checkpoint.read(), Some(1_u8));
        rialto_runtime::sys::disk::page_cache::simulate_new_mount(scratch.path()).unwrap();
        assert_eq!(checkpoint.read::<u8>(), None);
    }

    #[test]
    fn a_failed_write_leaves_no_older_file() {
        let scratch = tempfile::tempdir().unwrap();
        let checkpoint = Checkpoint::new(scratch.path().join("checkpoint"), String::new());
        checkpoint.write(&1_u8);
        fs::create_dir(scratch.path().join("checkpoint.new")).unwrap();
        assert_eq!((checkpoint.write(&2_u8), checkpoint.read::<u8>()), (0, None));
    }
}

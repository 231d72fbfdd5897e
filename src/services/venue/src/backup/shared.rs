//! The parts of the logs and the candle files that the last backup with `--days` has copied, so
//! that the next one can link them.
//!
//! Each has a hard link in a folder of that directory, named `KEY.BYTES.SHA256`. The key identifies
//! the contents. A missing link only costs a copy.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rialto_console::eprintln;
use rialto_runtime::sys::disk::file::create_directory;

use super::manifest::{Sum, summed};

const FOLDER: &str = ".shared";

#[derive(Default)]
pub(super) struct Shared {
    /// `None` without `--days`.
    folder: Option<PathBuf>,
    /// The files that this backup has not linked, by their keys.
    unused: BTreeMap<String, (PathBuf, Sum)>,
}

impl Shared {
    pub(super) fn open(days: &Path) -> Self {
        let folder = days.join(FOLDER);
        let mut unused = BTreeMap::new();
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            if let [sha256, bytes, key] = name.rsplitn(3, '.').collect::<Vec<_>>()[..]
                && let Ok(bytes) = bytes.parse()
                && entry.metadata().is_ok_and(|it| it.is_file() && it.len() == bytes)
                && !unused.contains_key(key)
            {
                let sum = Sum { bytes, sha256: sha256.to_owned() };
                unused.insert(key.to_owned(), (entry.path(), sum));
            } else {
                drop(fs::remove_file(entry.path()));
            }
        }
        Self { folder: Some(folder), unused }
    }

    /// The keys, in order, each with the size of its file.
    pub(super) fn keys(&self) -> Vec<(String, u64)> {
        self.unused.iter().map(|(key, (_, sum))| (key.clone(), sum.bytes)).collect()
    }

    /// Links the file with this key, unless it fails its checksum or `check`.
    pub(super) fn link(
        &mut self,
        key: &str,
        to: &Path,
        check: impl FnOnce(&mut dyn io::Read) -> io::Result<()>,
    ) -> Option<Sum> {
        let (from, sum) = self.unused.get(key)?;
        let found = summed(fs::File::open(from).ok()?, |bytes| check(bytes));
        if !found.is_ok_and(|found| found == *sum) {
            eprintln!(
                "warning: {} is damaged, and so are the earlier backups that share it; this one \
                 gets a new copy",
                from.display()
            );
            // The new copy may need its name.
            drop(fs::remove_file(self.unused.remove(key)?.0));
            return None;
        }
        create_directory(to.parent()?).and_then(|()| fs::hard_link(from, to)).ok()?;
        self.unused.remove(key).map(|(_, sum)| sum)
    }

    /// Keeps a durable file for the next backup.
    pub(super) fn offer(&self, key: &str, file: &Path, Sum { bytes, sha256 }: &Sum) {
        let Some(folder) = &self.folder else { return };
        let link = folder.join(format!("{key}.{bytes}.{sha256}"));
        drop(fs::create_dir_all(folder).and_then(|()| fs::hard_link(file, link)));
    }

    /// Earlier backups keep their own links.
    pub(super) fn remove_unused(self) {
        self.unused.into_values().for_each(|(path, _)| drop(fs::remove_file(path)));
    }
}

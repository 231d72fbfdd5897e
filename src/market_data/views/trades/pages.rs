//! Pages store the candles that do not fit into an instrument's memory. They are numbered from 1;
//! page 0 is the header. Each page begins with a checksum of its other bytes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rialto_runtime::sys::disk::file::is_full;
use serde::{Deserialize, Serialize, Serializer, ser};
use tracing::warn;
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// Size of a page.
pub(super) const PAGE_BYTES: usize = 4_096;

/// The pages of a trading day.
#[derive(Debug, Deserialize)]
#[serde(try_from = "(PathBuf, u32)")]
pub(super) enum Pages {
    /// In memory.
    Memory(Vec<Box<[u8; PAGE_BYTES]>>),
    /// In a file.
    File {
        file: File,
        path: PathBuf,
        count: u32,
        /// Pages for which the disk had no room, by number. They stay in memory until there is
        /// room.
        waiting: BTreeMap<u32, Box<[u8; PAGE_BYTES]>>,
    },
}

/// Why candles cannot be stored or read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CandleError {
    /// The operating system refused.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The refused action.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// A page of a candle file fails its check.
    #[error(
        "{}: page {page} is damaged; restart the program to rebuild the file from the event log",
        path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Number of the page.
        page: u32,
    },
    /// Another process uses the directory.
    #[error(
        "{}: another process keeps its candles here; give this one a directory of its own",
        path.display()
    )]
    InUse {
        /// The directory.
        path: PathBuf,
    },
}

impl CandleError {
    pub(super) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { action, path, source }
    }
}

/// A checkpoint names the file.
impl Serialize for Pages {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::File { path, count, waiting, .. } if waiting.is_empty() => {
                (path, count).serialize(output)
            }
            _ => Err(ser::Error::custom("candles wait in memory")),
        }
    }
}

/// Checks the first pages of a file, and cuts the rest.
impl TryFrom<(PathBuf, u32)> for Pages {
    type Error = io::Error;

    fn try_from((path, count): (PathBuf, u32)) -> io::Result<Self> {
        let file = File::options().read(true).write(true).open(&path)?;
        if file.metadata()?.len() > offset(count) {
            file.set_len(offset(count))?;
        }
        let pages = Self::of(file, &path, count);
        for page in 1..count {
            pages.read::<[u8; PAGE_BYTES]>(page).map_err(io::Error::other)?;
        }
        Ok(pages)
    }
}

impl Pages {
    /// Creates pages in memory, with an empty header.
    pub(super) fn in_memory() -> Self {
        Self::Memory(vec![Box::new([0; PAGE_BYTES])])
    }

    /// Creates pages in a new file, with an empty header.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub(super) fn in_file(path: &Path) -> Result<Self, CandleError> {
        let mut options = File::options();
        let file = options.read(true).write(true).create(true).truncate(true).open(path);
        let file = file.map_err(CandleError::io("create", path))?;
        Ok(Self::of(file, path, 1))
    }

    /// Opens the `count` pages in `file`.
    pub(super) fn of(file: File, path: &Path, count: u32) -> Self {
        Self::File { file, path: path.to_owned(), count, waiting: BTreeMap::new() }
    }

    /// Number of pages, including the header.
    pub(super) fn count(&self) -> u32 {
        match self {
            Self::Memory(pages) => u32::try_from(pages.len()).expect("fewer than 2^32"),
            &Self::File { count, .. } => count,
        }
    }

    /// Appends a page, and returns its number.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub(super) fn push<P: IntoBytes + FromBytes>(
        &mut self,
        page: &mut P,
    ) -> Result<u32, CandleError> {
        let number = self.count();
        match self {
            Self::Memory(pages) => pages.push(Box::new([0; PAGE_BYTES])),
            Self::File { count, .. } => *count += 1,
        }
        self.write(number, page)?;
        Ok(number)
    }

    /// Replaces a page.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub(super) fn write<P: IntoBytes + FromBytes>(
        &mut self,
        number: u32,
        page: &mut P,
    ) -> Result<(), CandleError> {
        let bytes = page.as_mut_bytes();
        assert_eq!(bytes.len(), PAGE_BYTES, "a page is whole");
        let crc = checksum(bytes);
        bytes[..size_of::<u32>()].copy_from_slice(&crc.to_le_bytes());
        match self {
            Self::Memory(pages) => pages[number as usize].copy_from_slice(bytes),
            Self::File { file, path, waiting, .. } => {
                match file.write_all_at(bytes, offset(number)) {
                    Ok(()) => drop(waiting.remove(&number)),
                    Err(error) if is_full(&error) => {
                        if waiting.is_empty() {
                            warn!("{}: {error}; candles wait in memory", path.display());
                        }
                        let page = <[u8; PAGE_BYTES]>::try_from(&*bytes).expect("a page is whole");
                        waiting.insert(number, Box::new(page));
                    }
                    Err(error) => return Err(CandleError::io("write", path)(error)),
                }
            }
        }
        Ok(())
    }

    /// Writes the pages that wait for room on the disk. Returns false if there is still no room.
    ///
    /// # Errors
    /// If the operating system refuses for another reason.
    pub(super) fn settle(&mut self) -> Result<bool, CandleError> {
        let Self::File { file, path, waiting, .. } = self else { return Ok(true) };
        while let Some((&number, page)) = waiting.first_key_value() {
            match file.write_all_at(&page[..], offset(number)) {
                Ok(()) => drop(waiting.remove(&number)),
                Err(error) if is_full(&error) => return Ok(false),
                Err(error) => return Err(CandleError::io("write", path)(error)),
            }
        }
        Ok(true)
    }

    /// Reads a page.
    ///
    /// # Errors
    /// [`CandleError::Damaged`], or if the operating system refuses.
    pub(super) fn read<P: IntoBytes + FromBytes + Immutable>(
        &self,
        number: u32,
    ) -> Result<P, CandleError> {
        if number >= self.count() {
            return Err(self.damaged(number));
        }
        let mut page = P::new_zeroed();
        let bytes = page.as_mut_bytes();
        match self {
            Self::Memory(pages) => bytes.copy_from_slice(&pages[number as usize][..]),
            Self::File { waiting, .. } if waiting.contains_key(&number) => {
                bytes.copy_from_slice(&waiting[&number][..]);
            }
            Self::File { file, path, .. } => {
                file.read_exact_at(bytes, offset(number)).map_err(CandleError::io("read", path))?;
                if bytes[..size_of::<u32>()] != checksum(bytes).to_le_bytes() {
                    return Err(CandleError::Damaged { path: path.clone(), page: number });
                }
            }
        }
        Ok(page)
    }

    /// The error for a page whose contents are invalid.
    pub(super) fn damaged(&self, page: u32) -> CandleError {
        let path = match self {
            Self::Memory(_) => PathBuf::from("candles in memory"),
            Self::File { path, .. } => path.clone(),
        };
        CandleError::Damaged { path, page }
    }
}

fn checksum(page: &[u8]) -> u32 {
    crc32c::crc32c(&page[size_of::<u32>()..])
}

fn offset(page: u32) -> u64 {
    u64::from(page) * PAGE_BYTES as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_without_room_on_the_disk_are_read_from_memory() {
        let mut pages = Pages::in_file(Path::new("/dev/full")).unwrap();
        let mut page = [7_u8; PAGE_BYTES];
        let number = pages.push(&mut page).unwrap();
        assert_eq!(pages.read::<[u8; PAGE_BYTES]>(number).unwrap(), page);
        assert!(!pages.settle().unwrap(), "there is no room yet");
    }
}

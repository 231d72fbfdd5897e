//! 64-bit words in a mapped file, which any number of processes read and write atomically.
//!
//! The words have no meaning here. Ordering between them is only that of Acquire loads and Release
//! stores.

use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering, fence};

use memmap2::{MmapOptions, MmapRaw};

/// The words at the beginning of a file. The file must not be truncated while this exists, because
/// an access would then end the process with SIGBUS.
#[derive(Debug)]
pub struct SharedWords {
    map: MmapRaw,
    writable: bool,
}

impl SharedWords {
    /// Maps the first `words` words of a file for reading.
    ///
    /// # Errors
    /// An error of the operating system; [`io::ErrorKind::UnexpectedEof`] if the file is shorter.
    pub fn read(file: &File, words: usize) -> io::Result<Self> {
        let length = length_in(file, words)?;
        let map = MmapOptions::new().len(length).map_raw_read_only(file)?;
        Ok(Self { map, writable: false })
    }

    /// Maps the first `words` words of a file for writing. The file must be open for reading and
    /// writing.
    ///
    /// # Errors
    /// As [`SharedWords::read`].
    pub fn write(file: &File, words: usize) -> io::Result<Self> {
        let length = length_in(file, words)?;
        let map = MmapOptions::new().len(length).map_raw(file)?;
        Ok(Self { map, writable: true })
    }

    /// The number of words.
    #[must_use]
    pub fn len(&self) -> usize {
        self.map.len() / size_of::<u64>()
    }

    /// Whether there are no words.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Loads a word with Acquire ordering. Uses a fence, because only Relaxed loads are guaranteed
    /// to work on memory that is mapped for reading.
    ///
    /// # Panics
    /// If there is no such word.
    #[must_use]
    #[inline]
    pub fn load(&self, word: usize) -> u64 {
        let value = self.word(word).load(Ordering::Relaxed);
        fence(Ordering::Acquire);
        value
    }

    /// Stores a word with Release ordering.
    ///
    /// # Panics
    /// If there is no such word, or the file is mapped for reading.
    #[inline]
    pub fn store(&self, word: usize, value: u64) {
        assert!(self.writable, "words are mapped for reading");
        self.word(word).store(value, Ordering::Release);
    }

    #[inline]
    fn word(&self, word: usize) -> &AtomicU64 {
        assert!(word < self.len(), "word {word} of {}", self.len());
        #[expect(clippy::cast_ptr_alignment, reason = "a page, and a multiple of 8 into it")]
        let word = self.map.as_mut_ptr().wrapping_add(word * size_of::<u64>()).cast::<AtomicU64>();
        // Only `store` writes, and it asserts that the mapping is writable. A mapping for reading
        // gets only relaxed loads of eight bytes, which are allowed on read-only memory.
        // SAFETY: the word is aligned and in the mapping (asserted), which lives as long as `self`
        // and was not longer than the file. All processes access it only by atomic operations.
        unsafe { &*word.cast_const() }
    }
}

/// The length of `words` words in bytes, if the file is long enough.
fn length_in(file: &File, words: usize) -> io::Result<usize> {
    let length = words * size_of::<u64>();
    if file.metadata()?.len() < length as u64 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scratch(bytes: u64) -> File {
        let file = tempfile::tempfile().unwrap();
        file.set_len(bytes).unwrap();
        file
    }

    #[test]
    fn a_stored_word_is_visible_in_another_mapping() {
        let file = scratch(64);
        let (ours, theirs) =
            (SharedWords::write(&file, 8).unwrap(), SharedWords::read(&file, 8).unwrap());
        ours.store(7, u64::MAX);
        assert_eq!((theirs.load(7), theirs.load(6)), (u64::MAX, 0));
    }

    #[test]
    fn a_file_that_is_too_short_is_not_mapped() {
        let error = SharedWords::read(&scratch(63), 8).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }

    #[test]
    #[should_panic(expected = "mapped for reading")]
    fn a_store_to_a_read_only_mapping_panics() {
        SharedWords::read(&scratch(64), 8).unwrap().store(0, 1);
    }
}

//! A drive with a volatile write cache. Its image file has only what would survive a power cut.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use rialto_runtime::rng::Rng;

/// The unit that a drive writes whole or not at all.
const SECTOR_BYTES: usize = 512;
/// A fuller cache stores its oldest writes without a flush.
const CACHE_BYTES_MAX: usize = 32 << 20;

#[derive(Debug)]
struct Write {
    offset: u64,
    bytes: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct Drive {
    image: File,
    /// The writes that the image lacks, the oldest first.
    cache: VecDeque<Write>,
    cache_bytes: usize,
}

impl Drive {
    pub(super) const fn new(image: File) -> Self {
        Self { image, cache: VecDeque::new(), cache_bytes: 0 }
    }

    pub(super) fn read(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.image.read_exact_at(&mut bytes, offset)?;
        let index = |distance| usize::try_from(distance).expect("within a buffer");
        for write in &self.cache {
            let start = offset.max(write.offset);
            let end = (offset + length as u64).min(write.offset + write.bytes.len() as u64);
            if start < end {
                let cached = &write.bytes[index(start - write.offset)..index(end - write.offset)];
                bytes[index(start - offset)..index(end - offset)].copy_from_slice(cached);
            }
        }
        Ok(bytes)
    }

    pub(super) fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.cache.push_back(Write { offset, bytes: bytes.to_vec() });
        self.cache_bytes += bytes.len();
        self.store_down_to(CACHE_BYTES_MAX)
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.store_down_to(0)
    }

    fn store_down_to(&mut self, cache_bytes: usize) -> io::Result<()> {
        while self.cache_bytes > cache_bytes {
            let oldest = self.cache.front().expect("the cache has the bytes that it counts");
            self.image.write_all_at(&oldest.bytes, oldest.offset)?;
            self.cache_bytes -= oldest.bytes.len();
            self.cache.pop_front();
        }
        Ok(())
    }

    /// Writes each cached sector to a copy of the image with a probability of `percent`, as a drive
    /// may have done before its power failed. Returns the number of cached sectors.
    pub(super) fn spill(&self, copy: &File, percent: usize, random: &mut Rng) -> io::Result<usize> {
        let mut sectors = 0;
        for write in &self.cache {
            let offsets = (write.offset..).step_by(SECTOR_BYTES);
            for (offset, sector) in offsets.zip(write.bytes.chunks(SECTOR_BYTES)) {
                sectors += 1;
                if random.index(100) < percent {
                    copy.write_all_at(sector, offset)?;
                }
            }
        }
        Ok(sectors)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::random_for;

    const SECTORS: usize = 64;
    const BYTES: usize = SECTORS * SECTOR_BYTES;

    fn drive() -> Drive {
        let image = tempfile::tempfile().unwrap();
        image.set_len(BYTES as u64).unwrap();
        Drive::new(image)
    }

    /// The first byte of each sector after a power cut.
    fn after_cut(before: &Drive, percent: usize) -> Vec<u8> {
        let (after, mut bytes) = (drive(), vec![0; BYTES]);
        before.image.read_exact_at(&mut bytes, 0).unwrap();
        after.image.write_all_at(&bytes, 0).unwrap();
        before.spill(&after.image, percent, &mut random_for(1, "test")).unwrap();
        let bytes = after.read(0, BYTES).unwrap();
        assert!(bytes.chunks(SECTOR_BYTES).all(|sector| sector == [sector[0]; SECTOR_BYTES]));
        bytes.into_iter().step_by(SECTOR_BYTES).collect()
    }

    #[test]
    fn a_read_sees_the_newest_write_of_each_byte() {
        let mut drive = drive();
        drive.write(512, &[1; 1_024]).unwrap();
        drive.write(1_024, &[2; 1_024]).unwrap();
        for _before_and_after_a_flush in 0..2 {
            assert_eq!(drive.read(510, 4).unwrap(), [0, 0, 1, 1]);
            assert_eq!(drive.read(1_022, 4).unwrap(), [1, 1, 2, 2]);
            assert_eq!(drive.read(2_046, 4).unwrap(), [2, 2, 0, 0]);
            drive.flush().unwrap();
        }
    }

    #[test]
    fn a_cut_keeps_what_was_flushed_and_any_sectors_of_the_rest() {
        let mut drive = drive();
        drive.write(0, &vec![1; BYTES]).unwrap();
        drive.flush().unwrap();
        drive.write(0, &vec![2; BYTES]).unwrap();
        assert_eq!(after_cut(&drive, 0), [1; SECTORS]);
        assert_eq!(after_cut(&drive, 100), [2; SECTORS]);
        let mixed = after_cut(&drive, 50);
        assert!(mixed.contains(&1) && mixed.contains(&2) && !mixed.contains(&0), "{mixed:?}");
    }
}

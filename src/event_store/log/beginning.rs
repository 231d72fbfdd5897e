//! The beginning of a log: its first record, or the end of its retired segments.
//!
//! Before a segment is retired, the new beginning is durably recorded in a file. If a log lacks its
//! first segments without such a record, they were lost.

use std::fs;
use std::io;
use std::path::Path;

use rialto_protocol::types::{FrameChain, Nanos, Position};
use rialto_runtime::sys::disk::atomic_file::{UNRESTRICTED, replace};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

use crate::StoreError;

/// The name of the file in a log's directory.
const BEGINNING_FILE: &str = "beginning";

/// The contents of the file, as described in `docs/reference/formats/log.md`.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct Beginning {
    magic: [u8; 8],
    segment_bytes: u64,
    position: Position,
    sequence: u64,
    hash: u64,
    index: u64,
    time: Nanos,
    term: u32,
    /// CRC-32C of all bytes before this field.
    crc: u32,
}

const _: () = assert!(size_of::<Beginning>() == 64);

const MAGIC: [u8; 8] = *b"RLBEGIN1";

impl Beginning {
    fn crc(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..size_of::<Self>() - size_of::<u32>()])
    }
}

/// Whether segments of the log in `directory` were retired.
pub(crate) fn was_retired(directory: &Path) -> Result<bool, StoreError> {
    super::exists(&directory.join(BEGINNING_FILE))
}

/// The chain after the retired segments of the log in `directory`; empty if none were retired.
///
/// # Errors
/// [`StoreError::Beginning`], or an error of the operating system.
pub(crate) fn load(directory: &Path, segment_bytes: u64) -> Result<FrameChain, StoreError> {
    let path = directory.join(BEGINNING_FILE);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Ok(FrameChain::empty(segment_bytes));
        }
        Err(error) => return Err(StoreError::io("read", &path)(error)),
    };
    let Ok(found) = Beginning::read_from_bytes(&bytes) else {
        return Err(StoreError::Beginning { path });
    };
    let chain = FrameChain {
        segment_bytes,
        end: found.position,
        next_sequence: found.sequence,
        hash: found.hash,
        index: found.index,
        term: found.term,
        time: found.time,
    };
    let is_sound = found.magic == MAGIC
        && found.crc == found.crc()
        && found.segment_bytes == segment_bytes
        && found.position > Position::FIRST
        && found.position.0.is_multiple_of(segment_bytes)
        && chain.is_possible();
    if is_sound { Ok(chain) } else { Err(StoreError::Beginning { path }) }
}

/// The chain after the retired segments of the log in `directory`, whose frames may be damaged.
///
/// # Errors
/// There is no log, or its file `beginning` is damaged.
pub fn beginning_of(directory: &Path) -> Result<FrameChain, StoreError> {
    load(directory, crate::log::format_of(directory)?.0)
}

/// Durably records that the log in `directory` begins after the frames of `chain`. If this fails,
/// the file has either the old or the new contents.
///
/// # Errors
/// An error of the operating system.
pub(crate) fn store(directory: &Path, chain: &FrameChain) -> Result<(), StoreError> {
    let mut beginning = Beginning {
        magic: MAGIC,
        segment_bytes: chain.segment_bytes,
        position: chain.end,
        sequence: chain.next_sequence,
        hash: chain.hash,
        index: chain.index,
        time: chain.time,
        term: chain.term,
        crc: 0,
    };
    beginning.crc = beginning.crc();
    let path = directory.join(BEGINNING_FILE);
    replace(&path, UNRESTRICTED, beginning.as_bytes()).map_err(StoreError::io("write", &path))
}

//! Stores the frames of a copy in columns, which a compressor shrinks far better than rows.
//!
//! Lines of one class, such as the second lines of all `Accepted` events, are stored word by word,
//! and each word byte by byte. The reader knows no record, so new kinds need no new format.
//! `docs/reference/formats/parquet.md` has the layout.

use std::io::{self, Read, Write};

use rialto_protocol::types::{FRAME_BYTES_MAX, LINE_BYTES, split_record};
use zerocopy::IntoBytes as _;

use crate::Frame;

/// Begins a block of columns, where a frame's header would otherwise be.
pub(crate) const MARK: &[u8; LINE_BYTES] =
    b"Rialto frames in columns, format 2.                            \n";
/// A block ends with the frame that brings it to this many lines: 8 MiB.
const BLOCK_LINES: usize = 1 << 17;
const CLASSES: usize = 256;
/// A plane of this many bytes is worth an entropy table of its own.
const LONG_PLANE: usize = 512;

/// The words of the lines of a class.
type Columns = [Vec<u64>; LINE_BYTES / 8];

/// Collects frames, and writes them as blocks that a [`FrameStream`](crate::FrameStream) reads.
#[derive(Debug, Default)]
pub struct ColumnWriter {
    /// By class: the kind of record and the line in it; `None` for a frame's header.
    keys: Vec<Option<(u8, usize)>>,
    columns: Vec<Columns>,
    /// The class of each line.
    classes: Vec<u8>,
}

impl ColumnWriter {
    /// Adds a frame.
    ///
    /// # Errors
    /// If writing to `out` fails.
    pub fn put(&mut self, frame: &Frame<'_>, out: &mut impl Write) -> io::Result<()> {
        self.push(None, frame.header.as_bytes());
        let mut rest = frame.payload;
        while !rest.is_empty() {
            let record;
            // Frames of consensus have no records.
            (record, rest) = split_record(rest).unwrap_or_else(|_| rest.split_at(1));
            for (number, line) in record.iter().enumerate() {
                self.push(Some((record[0].0[0], number)), &line.0);
            }
        }
        if self.classes.len() >= BLOCK_LINES { self.end_block(out) } else { Ok(()) }
    }

    fn push(&mut self, key: Option<(u8, usize)>, line: &[u8]) {
        let class = self.keys.iter().position(|it| *it == key).unwrap_or_else(|| {
            if self.keys.len() < CLASSES {
                self.keys.push(key);
                self.columns.resize_with(self.columns.len().max(self.keys.len()), Columns::default);
            }
            self.keys.len() - 1
        });
        self.classes.push(class.to_le_bytes()[0]);
        for (column, word) in self.columns[class].iter_mut().zip(line.as_chunks().0) {
            column.push(u64::from_le_bytes(*word));
        }
    }

    /// Writes the frames that were added. `out` is flushed after each long byte plane, so that a
    /// compressor starts a new entropy table there.
    ///
    /// # Errors
    /// If writing to `out` fails.
    pub fn end_block(&mut self, out: &mut impl Write) -> io::Result<()> {
        if self.classes.is_empty() {
            return Ok(());
        }
        out.write_all(MARK)?;
        out.write_all(&(self.classes.len() as u64).to_le_bytes())?;
        out.write_all(&self.classes)?;
        let mut plane = Vec::new();
        for words in self.columns.iter_mut().flatten().filter(|words| !words.is_empty()) {
            let is_delta = compresses_better_as_deltas(words);
            if is_delta {
                let mut last = 0;
                for word in &mut *words {
                    (*word, last) = (word.wrapping_sub(last), *word);
                }
            }
            let first = words[0];
            let rest = &words[1..];
            let used = rest.iter().fold(0, |all, word| all | word).to_le_bytes();
            let planes = (0..8).filter(|byte| used[*byte] != 0);
            out.write_all(&[is_delta.into(), planes.clone().map(|byte| 1_u8 << byte).sum()])?;
            out.write_all(&first.to_le_bytes())?;
            for byte in planes {
                plane.clear();
                plane.extend(rest.iter().map(|word| (word >> (8 * byte)).to_le_bytes()[0]));
                out.write_all(&plane)?;
                if plane.len() >= LONG_PLANE {
                    out.flush()?;
                }
            }
            words.clear();
        }
        self.keys.clear();
        self.classes.clear();
        Ok(())
    }
}

/// Whether the bytes of the differences between words take no more distinct values than those of
/// the words themselves, as with sequences and times. Only the first words are sampled.
fn compresses_better_as_deltas(words: &[u64]) -> bool {
    let variety = |value: fn(&[u64]) -> u64| {
        let mut seen = [[0_u64; 4]; 8];
        for pair in words.windows(2).take(512) {
            for (seen, byte) in seen.iter_mut().zip(value(pair).to_le_bytes()) {
                seen[usize::from(byte / 64)] |= 1 << (byte % 64);
            }
        }
        let count =
            |seen: &[u64; 4]| seen.iter().map(|it| u128::from(it.count_ones())).sum::<u128>();
        seen.iter().map(count).product::<u128>()
    };
    variety(|pair| pair[1].wrapping_sub(pair[0])) <= variety(|pair| pair[1])
}

/// Reads the block after a [`MARK`], and appends its frames to `frames`.
pub(crate) fn read_block(input: &mut impl Read, frames: &mut Vec<u8>) -> io::Result<()> {
    let lines = u64::from_le_bytes(array(input)?);
    if !(1..=BLOCK_LINES as u64 + FRAME_BYTES_MAX / LINE_BYTES as u64).contains(&lines) {
        return Err(io::Error::other(format!("a block of {lines} lines")));
    }
    let mut classes = vec![0; usize::try_from(lines).map_err(io::Error::other)?];
    input.read_exact(&mut classes)?;
    let mut counts = [0; CLASSES];
    for class in &classes {
        counts[usize::from(*class)] += 1;
    }
    let mut columns = vec![Columns::default(); CLASSES];
    for (columns, count) in columns.iter_mut().zip(counts).filter(|(_, count)| *count > 0) {
        let mut plane = vec![0; count - 1];
        for words in columns {
            let [is_delta, planes] = array(input)?;
            words.resize(count, 0);
            words[0] = u64::from_le_bytes(array(input)?);
            for byte in (0..8).filter(|byte| planes >> byte & 1 == 1) {
                input.read_exact(&mut plane)?;
                for (word, value) in words[1..].iter_mut().zip(&plane) {
                    *word |= u64::from(*value) << (8 * byte);
                }
            }
            if is_delta != 0 {
                let mut sum = 0;
                for word in words {
                    sum = word.wrapping_add(sum);
                    *word = sum;
                }
            }
        }
    }
    let mut taken = [0; CLASSES];
    for class in classes.into_iter().map(usize::from) {
        let line = columns[class].each_ref().map(|words| words[taken[class]].to_le_bytes());
        frames.extend_from_slice(line.as_flattened());
        taken[class] += 1;
    }
    Ok(())
}

fn array<const N: usize>(input: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    input.read_exact(&mut bytes).map(|()| bytes)
}

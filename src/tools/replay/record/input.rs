//! Opens a file, decompresses it, and recognises its format by its first bytes.

use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use flate2::read::MultiGzDecoder;
use rialto_protocol::wire::itch::message_length;

use super::capture::Capture;
use super::databento::Databento;
use super::dbn::DbnAsCsv;
use super::itch::{BinaryFile, Itch};
use super::lobster::Lobster;
use super::table::Table;
use super::{DepthFile, Format, Parser};
use crate::error::{Error, Result};

pub(super) type Bytes = Box<dyn BufRead>;

const GZIP: &[u8] = b"\x1F\x8B";
const ZSTD: &[u8] = b"\x28\xB5\x2F\xFD";
/// Files that people have in place of ours, by their first bytes, with the remedy.
const FOREIGN: [(&[u8], &str); 5] = [
    (b"PK\x03\x04", "is a zip archive or a workbook; unpack it, or save it as CSV"),
    (b"7z\xBC\xAF", "is a 7z archive; unpack it"),
    (b"\xFD7zXZ", "is compressed with xz; unpack it with xz -d"),
    (b"BZh", "is compressed with bzip2; unpack it with bzip2 -d"),
    (b"\x0A\x0D\x0D\x0A", "is pcapng; convert it with editcap -F pcap"),
];
const UNKNOWN: &str = "is not LOBSTER (6 columns of numbers), Databento MBO (DBN or CSV), \
    or ITCH 5.0 (binary file or pcap)";
/// Rows before the header or the first message, such as a title.
const PREAMBLE_MAX: usize = 10;
/// A row with this many numbers is neither.
const NUMBERS_MIN: usize = 3;
/// Six, and in newer files the firm.
const LOBSTER_COLUMNS_MAX: usize = 7;

/// A file that is being read.
#[derive(Debug)]
pub(crate) struct Input {
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
    /// Bytes so far, before decompression.
    pub(super) read: Rc<Cell<u64>>,
}

pub(crate) enum Content {
    Messages(Format, Box<dyn Parser>),
    Depth(Box<DepthFile>),
}

impl Input {
    pub(super) fn open(path: &Path) -> Result<(Self, Content)> {
        let failed = |error| Error::in_file(path, error);
        let metadata = fs::metadata(path).map_err(failed)?;
        if !metadata.is_file() {
            return Err(Error::in_file(path, "is no regular file, which a replay reads twice"));
        }
        Self::of(path, metadata.len(), File::open(path).map_err(failed)?)
    }

    /// Reads `stream`, which has this many bytes, as the file at `path`.
    pub(crate) fn of(
        path: &Path,
        bytes: u64,
        stream: impl Read + 'static,
    ) -> Result<(Self, Content)> {
        let input = Self { path: path.to_owned(), bytes, read: Rc::default() };
        let counted = Counted { stream, read: Rc::clone(&input.read) };
        let content = recognise(path, counted).map_err(|why| Error::in_file(path, why))?;
        Ok((input, content))
    }
}

/// Fails if the file is compressed and damaged. Only its last checksum shows a changed byte, so no
/// part of such a file can be trusted. A file that is cut off passes: what it has is sound.
pub(crate) fn check_compressed(path: &Path) -> Result<()> {
    let failed = |why| Error::in_file(path, why);
    let file = File::open(path).map_err(|error| failed(error.to_string()))?;
    let (true, mut bytes) = unpack(file).map_err(failed)? else { return Ok(()) };
    match io::copy(&mut bytes, &mut io::sink()) {
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(failed(format!(
            "{}; the damage can be in any part, so get the file again",
            cause(&error)
        ))),
        _ => Ok(()),
    }
}

/// Whether a stream is compressed, and its content.
fn unpack(stream: impl Read + 'static) -> Result<(bool, Box<dyn Read>), String> {
    let (head, bytes) = peek(stream)?;
    Ok(if head.starts_with(GZIP) {
        (true, Box::new(MultiGzDecoder::new(bytes)))
    } else if head.starts_with(ZSTD) || matches!(head[..], [0x50..=0x5F, 0x2A, 0x4D, 0x18, ..]) {
        // The second is a skippable frame, with which pzstd begins.
        (true, Box::new(zstd::Decoder::with_buffer(bytes).map_err(|error| cause(&error))?))
    } else {
        (false, Box::new(bytes))
    })
}

fn recognise(path: &Path, stream: impl Read + 'static) -> Result<Content, String> {
    let (head, bytes) = peek(unpack(stream)?.1)?;
    if let Some((_, why)) = FOREIGN.iter().find(|(magic, _)| head.starts_with(magic)) {
        return Err((*why).to_owned());
    }
    match head[..] {
        [] => Err("is empty".to_owned()),
        [b'D', b'B', b'N', ..=9, a, b, c, d] => {
            let text = DbnAsCsv::new(bytes, u32::from_le_bytes([a, b, c, d]))?;
            recognise_text(path, Table::new(Box::new(BufReader::new(text))))
        }
        _ if Capture::is_magic(&head) => {
            Ok(Content::Messages(Format::Itch, Box::new(Itch::new(Capture::open(bytes)?))))
        }
        [0, length, kind, ..]
            if message_length(kind).is_some_and(|known| [0, known].contains(&length.into())) =>
        {
            Ok(Content::Messages(Format::Itch, Box::new(Itch::new(BinaryFile::new(bytes)))))
        }
        _ => recognise_text(path, Table::new(bytes)),
    }
}

fn recognise_text(path: &Path, mut table: Table) -> Result<Content, String> {
    for _ in 0..PREAMBLE_MAX {
        let read = table.next_guessing_delimiter();
        if !read.map_err(|why| format!("{UNKNOWN}: line {}: {why}", table.number))? {
            break;
        }
        if table.column("bid_px_00").is_some() {
            return Ok(Content::Depth(DepthFile::of_databento(path, table)?.into()));
        }
        if table.column("action").is_some() && table.column("order_id").is_some() {
            return Ok(Content::Messages(Format::Databento, Box::new(Databento::new(table)?)));
        }
        // A first message with a damaged cell must not pass for a title.
        let is_number = |column: &usize| table.cell(*column).parse::<f64>().is_ok();
        let numbers = (0..table.width()).filter(is_number).count();
        if numbers >= NUMBERS_MIN {
            table.read_again();
            if table.width().is_multiple_of(4) && numbers == table.width() {
                return Ok(Content::Depth(DepthFile::of_lobster(path, table).into()));
            }
            if table.width() > LOBSTER_COLUMNS_MAX {
                break;
            }
            return Ok(Content::Messages(Format::Lobster, Box::new(Lobster::new(path, table))));
        }
    }
    Err(UNKNOWN.to_owned())
}

/// The first bytes of a stream, and the whole stream.
fn peek(mut stream: impl Read + 'static) -> Result<(Vec<u8>, Bytes), String> {
    let mut head = Vec::new();
    stream.by_ref().take(8).read_to_end(&mut head).map_err(|error| cause(&error))?;
    let whole = Cursor::new(head.clone()).chain(stream);
    Ok((head, Box::new(BufReader::with_capacity(1 << 16, whole))))
}

/// Why reading failed.
pub(super) fn cause(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::UnexpectedEof => "the file is cut off".to_owned(),
        ErrorKind::InvalidInput => format!("the file is damaged: {error}"),
        _ => error.to_string(),
    }
}

/// Whether a stream has no more bytes.
pub(super) fn has_ended(bytes: &mut Bytes) -> Result<bool, String> {
    bytes.fill_buf().map(<[u8]>::is_empty).map_err(|error| cause(&error))
}

pub(super) fn read_exact(bytes: &mut Bytes, buffer: &mut [u8]) -> Result<(), String> {
    bytes.read_exact(buffer).map_err(|error| cause(&error))
}

struct Counted<R> {
    stream: R,
    read: Rc<Cell<u64>>,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.stream.read(buffer)?;
        self.read.set(self.read.get() + count as u64);
        Ok(count)
    }
}

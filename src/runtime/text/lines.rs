//! Reads a stream line by line, in the encodings of [`file`](crate::file). Each line is returned as
//! soon as it is complete, so the stream may be a terminal or a pipe.

use std::io::{self, BufRead, Bytes};
use std::mem;

use crate::file::{UTF16_BIG_MARK, UTF16_LITTLE_MARK, from_utf8, from_utf16, invalid};

/// The longest line, with its line end.
const LINE_BYTES_MAX: usize = 64 * 1024;
const CR: u16 = 0x0D;
const LF: u16 = 0x0A;

/// The lines of a stream, without their line ends: LF, CRLF or a bare CR.
///
/// A line that is not text is an error that names it, and the next line can still be read. An error
/// of the stream or a line above 64 KiB is the last item.
#[derive(Debug)]
pub struct Lines<R> {
    bytes: Bytes<R>,
    /// Makes a code unit of UTF-16; `None` in UTF-8.
    unit: Option<fn([u8; 2]) -> u16>,
    /// The number of the last line, from 1.
    number: usize,
    /// Whether the last code unit was a CR.
    follows_cr: bool,
    has_ended: bool,
}

impl<R: BufRead> Lines<R> {
    /// The lines of `stream`.
    pub fn new(stream: R) -> Self {
        Self { bytes: stream.bytes(), unit: None, number: 0, follows_cr: false, has_ended: false }
    }

    /// The bytes up to the next line end, or to the end of the stream.
    fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        while let Some(byte) = self.bytes.next().transpose()? {
            if line.len() == LINE_BYTES_MAX {
                let number = self.number;
                return Err(invalid(format!("line {number} has more than {LINE_BYTES_MAX} bytes")));
            }
            line.push(byte);
            let code_unit = match (self.unit, line.as_slice()) {
                (None, UTF16_LITTLE_MARK) if self.number == 1 => {
                    self.unit = Some(u16::from_le_bytes);
                    continue;
                }
                (None, UTF16_BIG_MARK) if self.number == 1 => {
                    self.unit = Some(u16::from_be_bytes);
                    continue;
                }
                (None, _) => byte.into(),
                (Some(unit), line) => match line.as_chunks() {
                    ([.., last], []) => unit(*last),
                    _ => continue,
                },
            };
            // A CR ends its line at once, because a look at the next byte could block. The LF of a
            // CRLF is therefore dropped at the start of the next line.
            let follows_cr = mem::replace(&mut self.follows_cr, code_unit == CR);
            match code_unit {
                LF if follows_cr => line.clear(),
                CR | LF => return Ok(line),
                _ => {}
            }
        }
        self.has_ended = true;
        Ok(line)
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = io::Result<String>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_ended {
            return None;
        }
        self.number += 1;
        let bytes = match self.read() {
            Ok(bytes) if bytes.is_empty() => return None,
            Ok(bytes) => bytes,
            Err(error) => {
                self.has_ended = true;
                return Some(Err(error));
            }
        };
        let number = self.number;
        let text = match self.unit {
            Some(unit) => from_utf16(&bytes, unit).map_err(|why| format!("line {number} {why}")),
            None => from_utf8(bytes, number),
        };
        // Files that were concatenated have a byte-order mark in later lines, too.
        let bare = |text: String| {
            text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned()
        };
        Some(text.map(bare).map_err(invalid))
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufReader, Read as _};

    use proptest::prelude::*;

    use super::*;

    fn lines(stream: impl BufRead) -> Vec<Result<String, String>> {
        Lines::new(stream).map(|line| line.map_err(|error| error.to_string())).collect()
    }

    #[test]
    fn a_line_that_is_not_text_is_named_and_the_next_is_read() {
        let error = "line 2 holds the byte 0xA0, which is not UTF-8: save the file as UTF-8";
        let expected = [Ok("a".to_owned()), Err(error.to_owned()), Ok("c".to_owned())];
        assert_eq!(lines(&b"a\r\nb\xA0\r\nc"[..]), expected);
        let error = "line 2 is damaged UTF-16: save the file as UTF-8";
        assert_eq!(lines(&b"\xFF\xFEa\0\n\0b"[..]), [Ok("a".to_owned()), Err(error.to_owned())]);
        assert!(lines(&b"a\0\n\0"[..])[0].as_ref().unwrap_err().contains("zero byte"));
    }

    #[test]
    fn an_endless_line_ends_the_reading() {
        let read = lines(BufReader::new(b"a\n".chain(io::repeat(b'b'))));
        assert_eq!(read, [Ok("a".to_owned()), Err("line 2 has more than 65536 bytes".to_owned())]);
    }

    #[test]
    fn line_ends_may_be_mixed_and_a_cr_ends_its_line_without_a_further_read() {
        let expected = ["a", "b", "", "c", "", "d"].map(|line| Ok(line.to_owned()));
        assert_eq!(lines(&b"a\rb\r\n\rc\n\nd\r\n"[..]), expected);
        let mut stream = &b"a\rb"[..];
        assert_eq!(Lines::new(&mut stream).next().unwrap().unwrap(), "a");
        assert_eq!(stream, b"b");
    }

    proptest! {
        /// U+0A00 and U+010A have the byte of a line feed in UTF-16.
        #[test]
        fn lines_are_equal_in_every_encoding(
            written in prop::collection::vec("[a \u{e9}\u{a00}\u{10a}\u{1f4c8}]{0,5}", 1..5),
            end in "\r\n|\n|\r",
        ) {
            let text = written.join(&end) + &end;
            let marked = format!("\u{feff}{text}");
            let little: Vec<_> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<_> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
            let expected: Vec<_> = written.into_iter().map(Ok).collect();
            for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
                prop_assert_eq!(&lines(bytes), &expected);
            }
        }

        #[test]
        fn every_line_of_any_bytes_is_text_or_an_error(rest in any::<Vec<u8>>()) {
            let bytes = [b"a", &rest[..], b"\n"].concat();
            let text = crate::file::without_bare_cr(&String::from_utf8_lossy(&bytes));
            let count = text.matches('\n').count();
            prop_assert_eq!(lines(&bytes[..]).len(), count);
        }
    }
}

//! Reads a stream line by line, in the encodings of [`file`](crate::file). Each line is returned as
//! soon as it is complete, so the stream may be a pipe. Only the first waits for three bytes, the
//! length of a byte-order mark.

use std::io::{self, BufRead as _, BufReader, ErrorKind, Read};
use std::mem;

use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

use crate::file::{invalid, malformed, zero_byte};

/// The longest line in UTF-8, without its line end.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// The lines of a stream, without their line ends: LF, CRLF or a bare CR.
///
/// A line that is not text is an error that names it, and the next line can still be read. An error
/// of the stream or a line above 64 KiB is the last item.
#[derive(Debug)]
pub struct Lines<R> {
    /// The stream as UTF-8, which is not validated yet.
    stream: BufReader<DecodeReaderBytes<R, Vec<u8>>>,
    /// The number of the last line, from 1.
    number: usize,
    /// Whether the last line ended with a CR.
    follows_cr: bool,
    has_ended: bool,
}

impl<R: Read> Lines<R> {
    /// The lines of `stream`.
    pub fn new(stream: R) -> Self {
        let decoded = DecodeReaderBytesBuilder::new().utf8_passthru(true).build(stream);
        Self { stream: BufReader::new(decoded), number: 0, follows_cr: false, has_ended: false }
    }

    /// The bytes of the next line, or `None` at the end of the stream.
    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        loop {
            let buffered = match self.stream.fill_buf() {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                buffered => buffered?,
            };
            if buffered.is_empty() {
                self.has_ended = true;
                return Ok((!line.is_empty()).then_some(line));
            }
            // A CR ends its line at once, because waiting for the next byte could block. The LF of
            // a CRLF is therefore dropped at the start of the next line.
            if mem::take(&mut self.follows_cr) && buffered[0] == b'\n' {
                self.stream.consume(1);
                continue;
            }
            let end = buffered.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
            let length = end.unwrap_or(buffered.len());
            line.extend_from_slice(&buffered[..length]);
            if line.len() > LINE_BYTES_MAX {
                let number = self.number;
                return Err(invalid(format!("line {number} has more than {LINE_BYTES_MAX} bytes")));
            }
            if end.is_some() {
                self.follows_cr = buffered[length] == b'\r';
                self.stream.consume(length + 1);
                return Ok(Some(line));
            }
            self.stream.consume(length);
        }
    }
}

impl<R: Read> Iterator for Lines<R> {
    type Item = io::Result<String>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_ended {
            return None;
        }
        self.number += 1;
        match self.read() {
            Ok(line) => Some(text_of(line?, self.number).map_err(invalid)),
            Err(error) => {
                self.has_ended = true;
                Some(Err(error))
            }
        }
    }
}

/// Validates the line with this number.
fn text_of(line: Vec<u8>, number: usize) -> Result<String, String> {
    if line.contains(&0) {
        return Err(zero_byte(number));
    }
    let text = String::from_utf8(line).map_err(|_| malformed(number, "UTF-8"))?;
    if text.is_ascii() {
        return Ok(text);
    }
    // The decoder reports malformed UTF-16 only by this character.
    if text.contains(char::REPLACEMENT_CHARACTER) {
        return Err(format!("line {number} holds a damaged character: correct or remove it"));
    }
    // Files that were concatenated have a byte-order mark in later lines, too.
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn lines(stream: impl Read) -> Vec<Result<String, String>> {
        Lines::new(stream).map(|line| line.map_err(|error| error.to_string())).collect()
    }

    #[test]
    fn a_line_that_is_not_text_is_named_and_the_next_is_read() {
        let error = "line 2 is not valid UTF-8: save the file as UTF-8";
        let expected = [Ok("a".to_owned()), Err(error.to_owned()), Ok("c".to_owned())];
        assert_eq!(lines(&b"a\r\nb\xA0\r\nc"[..]), expected);
        let error = "line 2 holds a damaged character: correct or remove it";
        assert_eq!(lines(&b"\xFF\xFEa\0\n\0b"[..]), [Ok("a".to_owned()), Err(error.to_owned())]);
        assert!(lines(&b"a\0\n\0"[..])[0].as_ref().unwrap_err().contains("zero byte"));
    }

    #[test]
    fn an_endless_line_ends_the_reading() {
        let read = lines(b"a\n".chain(io::repeat(b'b')));
        assert_eq!(read, [Ok("a".to_owned()), Err("line 2 has more than 65536 bytes".to_owned())]);
    }

    #[test]
    fn line_ends_may_be_mixed_and_a_cr_ends_its_line_without_a_further_read() {
        let expected = ["a", "b", "", "c", "", "d"].map(|line| Ok(line.to_owned()));
        assert_eq!(lines(&b"a\rb\r\n\rc\n\nd\r\n"[..]), expected);
        // A read of a chain takes bytes of only one part.
        let mut unread = &b"\nb"[..];
        let first = Lines::new(b"abc\r".chain(&mut unread)).next();
        assert_eq!(first.unwrap().unwrap(), "abc");
        assert_eq!(unread, b"\nb");
        assert_eq!(lines(b"abc\r".chain(unread)), [Ok("abc".to_owned()), Ok("b".to_owned())]);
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
            let text = String::from_utf8_lossy(&bytes).replace("\r\n", "\n");
            let count = text.matches(['\r', '\n']).count();
            prop_assert_eq!(lines(&bytes[..]).len(), count);
        }
    }
}

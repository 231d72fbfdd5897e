//! Reads text files as editors and shells save them: UTF-8 with or without a byte-order mark, or
//! UTF-16 with one. Any other encoding is an error that names the line. Lines may end with LF, CRLF
//! or a bare CR.

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

const UTF8_MARK: &[u8] = b"\xEF\xBB\xBF";
pub(crate) const UTF16_LITTLE_MARK: &[u8] = b"\xFF\xFE";
pub(crate) const UTF16_BIG_MARK: &[u8] = b"\xFE\xFF";

/// Reads and decodes the file. A bare CR becomes LF. CRLF stays: `str::lines` and TOML take it.
///
/// # Errors
/// Those of the system, or `InvalidData` for bytes that are not text.
pub fn read(path: &Path) -> io::Result<String> {
    decode(fs::read(path)?).map_err(invalid)
}

/// Appends `lines` in the file's own encoding, starting on a new line. The file must have just been
/// opened for reading and appending.
///
/// # Errors
/// Those of [`read`], and if the file cannot be written.
pub fn append(mut file: &File, lines: &str) -> io::Result<()> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    let old = decode(bytes.clone()).map_err(invalid)?;
    let text = [if old.is_empty() || old.ends_with('\n') { "" } else { "\n" }, lines].concat();
    file.write_all(&match bytes.get(..2) {
        Some(UTF16_LITTLE_MARK) => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        Some(UTF16_BIG_MARK) => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        _ => text.into_bytes(),
    })
}

pub(crate) fn invalid(cause: impl Into<Box<dyn Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, cause)
}

/// Decodes the bytes of a file, with line ends as in [`read`].
///
/// # Errors
/// The line and the cause, for bytes that are not text.
pub fn decode(bytes: Vec<u8>) -> Result<String, String> {
    let text = if let Some(text) = bytes.strip_prefix(UTF16_LITTLE_MARK) {
        from_utf16(text, u16::from_le_bytes)?
    } else if let Some(text) = bytes.strip_prefix(UTF16_BIG_MARK) {
        from_utf16(text, u16::from_be_bytes)?
    } else {
        from_utf8(bytes, 1)?
    };
    Ok(without_bare_cr(&text))
}

/// Replaces each CR that no LF follows by an LF. Spreadsheets on the Mac end their lines this way.
#[must_use]
pub fn without_bare_cr(text: &str) -> String {
    let parts: Vec<_> = text.split("\r\n").map(|part| part.replace('\r', "\n")).collect();
    parts.join("\r\n")
}

/// Decodes bytes that begin in the line with the number `first`.
pub(crate) fn from_utf8(bytes: Vec<u8>, first: usize) -> Result<String, String> {
    let line_of = |before: &[u8]| {
        first + without_bare_cr(&String::from_utf8_lossy(before)).matches('\n').count()
    };
    if let Some(at) = bytes.iter().position(|&byte| byte == 0) {
        let line = line_of(&bytes[..at]);
        return Err(format!(
            "line {line} holds a zero byte, as UTF-16 without a byte-order mark does: save the \
             file as UTF-8"
        ));
    }
    let text = match bytes.strip_prefix(UTF8_MARK) {
        Some(text) => text.to_vec(),
        None => bytes,
    };
    String::from_utf8(text).map_err(|error| {
        let at = error.utf8_error().valid_up_to();
        let bytes = error.as_bytes();
        let line = line_of(&bytes[..at]);
        format!(
            "line {line} holds the byte 0x{:02X}, which is not UTF-8: save the file as UTF-8",
            bytes[at]
        )
    })
}

pub(crate) fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, String> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let units: Vec<_> = pairs.iter().map(|&pair| unit(pair)).collect();
    let text = String::from_utf16(&units).ok().filter(|_| rest.is_empty());
    text.ok_or_else(|| "is damaged UTF-16: save the file as UTF-8".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, mark: &[u8], bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        mark.iter().copied().chain(text.encode_utf16().flat_map(bytes)).collect()
    }

    #[test]
    fn text_is_read_and_appended_in_each_encoding_that_its_first_bytes_name() {
        let text = "a = \"b\"\r\n# \u{e9} \u{1f4c8}\n";
        let marked = [UTF8_MARK, text.as_bytes()].concat();
        let little = utf16(text, UTF16_LITTLE_MARK, u16::to_le_bytes);
        let big = utf16(text, UTF16_BIG_MARK, u16::to_be_bytes);
        for bytes in [text.as_bytes().to_vec(), marked, little, big] {
            let file = tempfile::NamedTempFile::new().unwrap();
            fs::write(&file, bytes).unwrap();
            assert_eq!(read(file.path()).unwrap(), text);
            for lines in ["c = 1", "d = 2\n"] {
                append(&file.reopen().unwrap(), lines).unwrap();
            }
            assert_eq!(read(file.path()).unwrap(), format!("{text}c = 1\nd = 2\n"));
        }
    }

    #[test]
    fn a_bare_cr_ends_a_line_in_each_encoding() {
        let text = "a\rb\r\n\rc\r";
        for bytes in [text.into(), utf16(text, UTF16_BIG_MARK, u16::to_be_bytes)] {
            assert_eq!(decode(bytes).unwrap(), "a\nb\r\n\nc\n");
        }
    }

    #[test]
    fn other_bytes_are_named_with_their_line() {
        let unmarked = utf16("ab\n", b"", u16::to_le_bytes);
        for (bytes, expected) in [
            (b"a\nb\n# caf\xE9\n".to_vec(), "line 3 holds the byte 0xE9, which is not UTF-8"),
            (b"a\rb\r\n# caf\xE9\r".to_vec(), "line 3 holds the byte 0xE9"),
            (unmarked, "line 1 holds a zero byte, as UTF-16 without a byte-order mark"),
            (b"\xFF\xFEa\0b".to_vec(), "is damaged UTF-16"),
        ] {
            let error = decode(bytes).unwrap_err();
            assert!(error.starts_with(expected) && error.ends_with("as UTF-8"), "{error}");
        }
    }
}

//! Reads a text file. It is UTF-8, unless a byte-order mark or the user names another encoding.
//! Lines may end with LF, CRLF or a bare CR.

use std::error::Error;
use std::path::Path;
use std::{fs, io};

use encoding_rs::{Encoding, UTF_8};

/// Reads the file and [decodes](decode) it.
///
/// # Errors
/// Those of the system, or `InvalidData` for bytes that are not text.
pub fn read(path: &Path) -> io::Result<String> {
    decode(&fs::read(path)?).map_err(invalid)
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. A bare CR becomes LF. CRLF stays, because
/// `str::lines` and TOML accept it.
///
/// # Errors
/// The line and the cause, for bytes that are not text.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    decode_as(bytes, UTF_8)
}

/// As [`decode`], for a file whose encoding the user has named. A byte-order mark overrides it.
///
/// # Errors
/// Those of [`decode`].
pub fn decode_as(bytes: &[u8], encoding: &'static Encoding) -> Result<String, String> {
    let (text, encoding, is_malformed) = encoding.decode(bytes);
    let text = without_bare_cr(&text);
    let line_of = |offset: usize| text[..offset].matches('\n').count() + 1;
    if let Some(offset) = text.find('\0') {
        return Err(zero_byte(line_of(offset)));
    }
    if is_malformed && str::from_utf8(bytes).is_ok() {
        let name = encoding.name();
        return Err(format!("the file is UTF-8, not {name}: name no encoding"));
    }
    if is_malformed {
        let offset = text.find(char::REPLACEMENT_CHARACTER).unwrap_or_default();
        return Err(malformed(line_of(offset), encoding.name()));
    }
    Ok(text)
}

/// Replaces each CR that no LF follows by an LF. Spreadsheets on the Mac end their lines this way.
fn without_bare_cr(text: &str) -> String {
    let parts: Vec<_> = text.split("\r\n").map(|part| part.replace('\r', "\n")).collect();
    parts.join("\r\n")
}

/// The error for a zero byte. It is valid UTF-8, so the decoder does not report it.
pub(crate) fn zero_byte(line: usize) -> String {
    format!(
        "line {line} holds a zero byte, as UTF-16 without a byte-order mark does: save the file as \
         UTF-8"
    )
}

pub(crate) fn malformed(line: usize, encoding: &str) -> String {
    format!("line {line} is not valid {encoding}: save the file as UTF-8")
}

pub(crate) fn invalid(cause: impl Into<Box<dyn Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn text_is_read_in_the_encoding_that_its_byte_order_mark_names() {
        let text = "a = \"b\"\r\n# \u{e9} \u{1f4c8} \u{fffd}\n";
        let marked = format!("\u{feff}{text}");
        let little = utf16(&marked, u16::to_le_bytes);
        let big = utf16(&marked, u16::to_be_bytes);
        for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
            let file = tempfile::NamedTempFile::new().unwrap();
            fs::write(&file, bytes).unwrap();
            assert_eq!(read(file.path()).unwrap(), text);
        }
        assert_eq!(decode_as(&little, encoding_rs::EUC_KR).unwrap(), text);
    }

    #[test]
    fn a_file_in_utf_8_is_not_told_to_become_that() {
        let error = decode_as("\u{c0bc}\u{c131}\u{c804}\n".as_bytes(), encoding_rs::EUC_KR);
        assert_eq!(error.unwrap_err(), "the file is UTF-8, not EUC-KR: name no encoding");
    }

    #[test]
    fn a_bare_cr_ends_a_line_in_each_encoding() {
        let text = "\u{feff}a\rb\r\n\rc\r";
        for bytes in [text.into(), utf16(text, u16::to_be_bytes)] {
            assert_eq!(decode(&bytes).unwrap(), "a\nb\r\n\nc\n");
        }
    }

    #[test]
    fn other_bytes_are_named_with_their_line() {
        let unmarked = utf16("ab\n", u16::to_le_bytes);
        for (bytes, expected) in [
            (&b"a\nb\n# caf\xE9\n"[..], "line 3 is not valid UTF-8"),
            (b"a\rb\r\n# caf\xE9\r", "line 3 is not valid UTF-8"),
            (&unmarked, "line 1 holds a zero byte, as UTF-16 without a byte-order mark"),
            (b"\xFF\xFEa\0b", "line 1 is not valid UTF-16LE"),
        ] {
            let error = decode(bytes).unwrap_err();
            assert!(error.starts_with(expected) && error.ends_with("as UTF-8"), "{error}");
        }
    }
}

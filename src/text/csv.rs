//! CSV as spreadsheets save and open it.

use std::io::Read;

/// The delimiters that people's tables have.
pub const DELIMITERS: [u8; 4] = *b",;\t|";

/// A reader of rows of any width, of which the header is one.
pub fn reader<R: Read>(text: R, delimiter: u8) -> csv::Reader<R> {
    let mut builder = csv::ReaderBuilder::new();
    builder.has_headers(false).flexible(true).delimiter(delimiter).from_reader(text)
}

/// A cell without the spaces and quotes that the reader leaves. Spreadsheets keep leading zeroes as
/// `="005930"`, and a space after the delimiter hides quotes from the reader.
#[must_use]
pub fn bare(cell: &str) -> &str {
    let cell = cell.trim();
    let quoted = cell.strip_prefix("=\"").or_else(|| cell.strip_prefix('"'));
    let inner = quoted.and_then(|rest| rest.strip_suffix('"'));
    inner.filter(|inner| !inner.contains('"')).unwrap_or(cell)
}

/// Whether a spreadsheet would take a cell with this text for a formula, quoted or not.
#[must_use]
pub fn is_formula(text: &str) -> bool {
    text.starts_with(['=', '+', '-', '@', '\t', '\r'])
}

/// Puts an apostrophe before a text that a spreadsheet would take for a formula.
#[must_use]
pub fn as_text(text: String) -> String {
    if is_formula(&text) { format!("'{text}") } else { text }
}

#[cfg(test)]
mod tests {
    use super::as_text;

    #[test]
    fn no_text_is_a_formula() {
        for (text, written) in [("=1+1", "'=1+1"), ("-2", "'-2"), ("@a", "'@a"), ("a=1", "a=1")] {
            assert_eq!(as_text(text.to_owned()), written);
        }
    }
}

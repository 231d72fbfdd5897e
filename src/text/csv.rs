//! Text in CSV, which spreadsheets open.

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

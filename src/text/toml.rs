//! Parses TOML with errors that print no secret. The parser's own errors quote the offending line
//! and value.

use serde::de::DeserializeOwned;
use toml::de::Error;

/// A line with one of these can hold a secret, such as the password in a database URL.
const SENSITIVE: [&str; 4] = ["secret", "password", "database", "://"];
/// The longest unknown key that an error names. A longer one can be a misplaced secret.
const KEY_BYTES_MAX: usize = 24;

/// Parses a file of settings. An error quotes the offending line, unless that can hold a secret.
///
/// # Errors
/// Line, column and cause of the first error.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    toml::from_str(text).map_err(|error: Error| {
        let start = error.span().map_or(0, |span| span.start);
        // The parser reports an error at the end of the file in its last line.
        let (number, _) = position(text, start.min(text.len().saturating_sub(1)));
        let line = text.lines().nth(number - 1).unwrap_or_default().to_lowercase();
        // A bare word is no setting: the user may have named a file of keys by mistake.
        if line.contains(['=', '[', '"', '#']) && !SENSITIVE.iter().any(|s| line.contains(s)) {
            error.to_string().trim_end().to_owned()
        } else {
            redacted(text, &error)
        }
    })
}

/// Parses a file with secrets. An error quotes no line and no value.
///
/// # Errors
/// Line, column and cause of the first error.
pub fn parse_secret<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    toml::from_str(text).map_err(|error| redacted(text, &error))
}

fn redacted(text: &str, error: &Error) -> String {
    let message = error.message();
    // The part from "expected" on comes from the grammar or the schema; the cause before it quotes
    // the input.
    let (cause, expected) = message.split_at(message.rfind(", expected ").unwrap_or(message.len()));
    let is_key = |name: &str| {
        name.len() <= KEY_BYTES_MAX && name.bytes().all(|b| matches!(b, b'a'..=b'z' | b'_' | b'`'))
    };
    let cause = match cause.split_once(" field `") {
        Some(("missing", _)) => cause,
        Some(("unknown", name)) if is_key(name) => cause,
        _ => cause.split(['`', '"']).next().unwrap_or_default().trim_end(),
    };
    let place = error.span().map_or_else(String::new, |span| {
        let (line, column) = position(text, span.start);
        format!(" at line {line}, column {column}")
    });
    format!("TOML parse error{place}: {cause}{expected}")
}

/// Line and column of a byte offset, both from 1.
fn position(text: &str, offset: usize) -> (usize, usize) {
    let mut lines = text[..text.floor_char_boundary(offset)].split('\n');
    (lines.clone().count(), lines.next_back().map_or(0, |line| line.chars().count()) + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    #[expect(dead_code, reason = "only the errors matter")]
    struct Key {
        id: u8,
        scope: Option<Scope>,
    }

    #[derive(Debug, serde::Deserialize)]
    enum Scope {
        Read,
    }

    #[test]
    fn an_error_in_a_file_with_secrets_has_place_and_cause_but_no_value() {
        for (line, expected) in [
            ("id = \"x777\"", "line 2, column 6: invalid type: string, expected u8"),
            ("id = 777", "line 2, column 6: invalid value: integer, expected u8"),
            ("id = \"a, expected 777\"", "column 6: invalid type: string, expected u8"),
            ("scope = \"x777\"", "line 2, column 9: unknown variant, expected `Read`"),
            ("x777 = 1", "line 2, column 1: unknown field, expected `id` or `scope`"),
            ("scoep = \"x777\"", "unknown field `scoep`, expected"),
            ("scope = \"Read\" # x777", "missing field `id`"),
            ("id = \"x777", "line 2, column 11: "),
            ("id = x777", "line 2, column 6: "),
            ("x777", "line 2, column 5: "),
        ] {
            let error = parse_secret::<Key>(&format!("# \u{e9}\r\n{line}")).unwrap_err();
            assert!(error.contains(expected) && !error.contains("777"), "{error}");
        }
    }

    #[test]
    fn a_line_of_settings_is_quoted_unless_it_can_hold_a_secret() {
        assert!(parse::<Key>("id = 777\n").unwrap_err().contains("1 | id = 777"));
        for text in ["url = \"postgres://a:777@b\n", "Secret = \"\"\"777\n", "ALFA01 777\n"] {
            let error = parse::<Key>(text).unwrap_err();
            assert!(error.contains("at line ") && !error.contains("777"), "{error}");
        }
    }
}

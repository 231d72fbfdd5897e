//! The terminal's size and capabilities, and the web page's colours on it.

use std::env;
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd;

/// The page's blue, as the nearest of a terminal's 256 colours.
pub const BLUE: u8 = 74;
/// The page's gold.
pub const GOLD: u8 = 179;
/// The page's green.
pub const GREEN: u8 = 71;
/// The page's colour of alarms.
pub const ORANGE: u8 = 209;

/// A piece of a horizontal line.
pub const LINE: &str = "\u{2500}";
/// The prefix of microseconds.
pub const MICRO: &str = "\u{b5}";

/// Columns and rows; 80 by 24 for a terminal that does not tell, such as a serial line.
pub fn size(terminal: impl AsFd) -> (usize, usize) {
    let size = terminal_size::terminal_size_of(terminal);
    size.map_or((80, 24), |(width, height)| (width.0.into(), height.0.into()))
}

/// Whether standard output is a terminal that can move its cursor.
#[must_use]
pub fn is_screen() -> bool {
    io::stdout().is_terminal() && variable("TERM").is_none_or(|name| name != "dumb")
}

/// Whether `NO_COLOR` allows colours.
#[must_use]
pub fn has_colours() -> bool {
    variable("NO_COLOR").is_none()
}

/// Whether the locale is UTF-8.
#[must_use]
pub fn is_unicode() -> bool {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(variable);
    locale.is_some_and(|name| name.to_lowercase().replace('-', "").contains("utf8"))
}

/// The columns that a text takes. Escape sequences take none.
#[must_use]
pub fn width(text: &str) -> usize {
    textwrap::core::display_width(text)
}

/// The beginning of a text that fits into this many columns.
#[must_use]
pub fn cut(text: &str, columns: usize) -> &str {
    let ends: Vec<_> = text.char_indices().map(|(at, letter)| at + letter.len_utf8()).collect();
    let fitting = &ends[..ends.partition_point(|&end| width(&text[..end]) <= columns)];
    &text[..fitting.last().copied().unwrap_or(0)]
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn styles_take_no_columns_and_wide_characters_take_two() {
        let text = "\x1b[1mab\x1b[0m\u{d55c}\u{2500}";
        assert_eq!(width(text), 5);
        assert_eq!(cut(text, 0), "\x1b[1m");
        assert_eq!(cut(text, 3), "\x1b[1mab\x1b[0m");
        assert_eq!(cut(text, 5), text);
    }
}

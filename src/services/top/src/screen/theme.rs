//! Colours and lines. Everything that a colour says is also in the text.

use std::env;

use ratatui::style::{Color, Modifier, Style};
use ratatui::symbols::border;

/// How the screen looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Theme {
    has_colours: bool,
    /// Whether lines are drawn with ASCII, for terminals without Unicode.
    is_ascii: bool,
}

/// Lines of ASCII.
const PLAIN: border::Set<'static> = border::Set {
    top_left: "-",
    top_right: "-",
    bottom_left: "-",
    bottom_right: "-",
    vertical_left: "|",
    vertical_right: "|",
    horizontal_top: "-",
    horizontal_bottom: "-",
};

impl Theme {
    /// Text that any terminal and any file can have.
    pub const TEXT: Self = Self { has_colours: false, is_ascii: true };

    /// What the terminal can show, as far as the environment says so.
    #[must_use]
    pub fn of_environment() -> Self {
        let is_set = |name: &str| env::var_os(name).is_some_and(|value| !value.is_empty());
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find(|name| is_set(name));
        let locale = locale.and_then(|name| env::var(name).ok()).unwrap_or_default();
        let is_unicode = locale.to_lowercase().replace('-', "").contains("utf8");
        Self { has_colours: !is_set("NO_COLOR"), is_ascii: !is_unicode }
    }

    pub(super) const fn lines(self) -> border::Set<'static> {
        if self.is_ascii { PLAIN } else { border::PLAIN }
    }

    pub(super) const fn title(self) -> Style {
        self.coloured(Color::Cyan).add_modifier(Modifier::BOLD)
    }

    /// For what the reader only needs to find his way.
    pub(super) const fn faint() -> Style {
        Style::new().add_modifier(Modifier::DIM)
    }

    /// For what needs attention.
    pub(super) const fn alarm(self) -> Style {
        self.coloured(Color::Red).add_modifier(Modifier::BOLD)
    }

    /// For the chosen one of several.
    pub(super) const fn chosen() -> Style {
        Style::new().add_modifier(Modifier::REVERSED)
    }

    const fn coloured(self, colour: Color) -> Style {
        if self.has_colours { Style::new().fg(colour) } else { Style::new() }
    }
}

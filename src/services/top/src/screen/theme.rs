//! Colours and borders. No information is conveyed by colour alone.

use std::env;

use ratatui::style::{Color, Modifier, Style};
use ratatui::symbols::border;

/// How the screen looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Theme {
    has_colours: bool,
    /// Whether borders are drawn with ASCII, for terminals without Unicode.
    is_ascii: bool,
}

/// ASCII borders.
const ASCII: border::Set<'static> = border::Set {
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
    /// ASCII without colours, for any terminal or file.
    pub const TEXT: Self = Self { has_colours: false, is_ascii: true };

    /// The theme that `NO_COLOR` and the locale select.
    #[must_use]
    pub fn from_environment() -> Self {
        let is_set = |name: &str| env::var_os(name).is_some_and(|value| !value.is_empty());
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find(|name| is_set(name));
        let locale = locale.and_then(|name| env::var(name).ok()).unwrap_or_default();
        let is_unicode = locale.to_lowercase().replace('-', "").contains("utf8");
        Self { has_colours: !is_set("NO_COLOR"), is_ascii: !is_unicode }
    }

    pub(super) const fn borders(self) -> border::Set<'static> {
        if self.is_ascii { ASCII } else { border::PLAIN }
    }

    pub(super) const fn title(self) -> Style {
        self.coloured(Color::Cyan).add_modifier(Modifier::BOLD)
    }

    /// For borders, headers and key hints.
    pub(super) const fn dim() -> Style {
        Style::new().add_modifier(Modifier::DIM)
    }

    /// For alarms.
    pub(super) const fn alarm(self) -> Style {
        self.coloured(Color::Red).add_modifier(Modifier::BOLD)
    }

    /// For the selected tab.
    pub(super) const fn selected() -> Style {
        Style::new().add_modifier(Modifier::REVERSED)
    }

    const fn coloured(self, colour: Color) -> Style {
        if self.has_colours { Style::new().fg(colour) } else { Style::new() }
    }
}

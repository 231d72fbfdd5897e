//! The web page's colours, and lines. No information is conveyed by colour alone.

use ratatui::style::{Color, Modifier, Style};
use ratatui::text::Span;
use rialto_console::terminal::{self, GOLD, LINE, MICRO, ORANGE};

/// How the screen looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Theme {
    has_colours: bool,
    /// Whether borders are drawn with ASCII, for terminals without Unicode.
    is_ascii: bool,
}

impl Theme {
    /// ASCII without colours, for any terminal or file.
    pub const TEXT: Self = Self { has_colours: false, is_ascii: true };

    /// The theme that `NO_COLOR` and the locale select.
    #[must_use]
    pub fn from_environment() -> Self {
        Self { has_colours: terminal::has_colours(), is_ascii: !terminal::is_unicode() }
    }

    pub(super) const fn is_unicode(self) -> bool {
        !self.is_ascii
    }

    /// A text with microseconds as the web page writes them.
    pub(super) fn unit(self, text: &str) -> String {
        let number = text.strip_suffix(" us").filter(|_| !self.is_ascii);
        number.map_or_else(|| text.to_owned(), |number| format!("{number} {MICRO}s"))
    }

    /// A horizontal line.
    pub(super) fn rule(self, columns: usize) -> Span<'static> {
        Span::styled(if self.is_ascii { "-" } else { LINE }.repeat(columns), Self::dim())
    }

    pub(super) const fn title() -> Style {
        Style::new().add_modifier(Modifier::BOLD)
    }

    /// For borders, headers and key hints.
    pub(super) const fn dim() -> Style {
        Style::new().add_modifier(Modifier::DIM)
    }

    /// For alarms.
    pub(super) const fn alarm(self) -> Style {
        self.coloured(ORANGE).add_modifier(Modifier::BOLD)
    }

    /// For the selected tab.
    pub(super) const fn selected(self) -> Style {
        self.coloured(GOLD).add_modifier(Modifier::BOLD).add_modifier(Modifier::UNDERLINED)
    }

    pub(super) const fn coloured(self, colour: u8) -> Style {
        if self.has_colours { Style::new().fg(Color::Indexed(colour)) } else { Style::new() }
    }
}

//! The screen of `rialto top`: one view at a time on a small terminal, all together on a large one.

mod layout;
mod panels;
mod table;
mod theme;

use std::path::PathBuf;

pub use layout::{as_text, draw};
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use rialto_runtime::counters::{LoggedError, logged_errors};
pub use theme::Theme;

use crate::health::{Findings, Watcher};
use crate::market::Market;
use crate::reading::Span;

/// All that is known of a node at a moment.
#[derive(Debug)]
pub struct Picture {
    logs: PathBuf,
    watcher: Watcher,
    market: Market,
    /// The last readings; those of a node that is gone stay.
    span: Option<Span>,
    findings: Findings,
    errors: Vec<LoggedError>,
}

impl Picture {
    /// The node with this logs directory, which `watcher` and `market` watch.
    #[must_use]
    pub fn new(logs: PathBuf, watcher: Watcher, market: Market) -> Self {
        let (findings, errors) = (Findings::default(), Vec::new());
        let mut picture = Self { logs, watcher, market, span: None, findings, errors };
        picture.take_over();
        picture
    }

    /// Reads the counters and the errors again.
    pub fn renew(&mut self) {
        self.watcher.look();
        self.take_over();
    }

    /// Whether the events of the day are still being read.
    #[must_use]
    pub fn is_reading(&self) -> bool {
        self.market.now().is_reading
    }

    fn take_over(&mut self) {
        if let Ok(span) = self.watcher.seen() {
            self.span = Some(span.clone());
        }
        self.findings = self.watcher.findings();
        self.errors = logged_errors(&self.logs);
    }
}

/// A part of the node that has a view of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum View {
    All,
    Latency,
    Queues,
    Books,
    Sessions,
    Cluster,
    Network,
    Errors,
}

impl View {
    const ALL: [Self; 8] = [
        Self::All,
        Self::Latency,
        Self::Queues,
        Self::Books,
        Self::Sessions,
        Self::Cluster,
        Self::Network,
        Self::Errors,
    ];

    const fn name(self) -> &'static str {
        match self {
            Self::All => "All",
            Self::Latency => "Latency",
            Self::Queues => "Queues",
            Self::Books => "Books",
            Self::Sessions => "Sessions",
            Self::Cluster => "Cluster",
            Self::Network => "Network",
            Self::Errors => "Errors",
        }
    }
}

/// What the user looks at.
#[derive(Debug)]
pub struct Look {
    view: View,
    /// The first row that is shown of a long table.
    first: usize,
    /// Whether busy rows come first.
    by_traffic: bool,
    is_paused: bool,
    theme: Theme,
}

impl Look {
    /// Begins with everything.
    #[must_use]
    pub const fn new(theme: Theme) -> Self {
        Self { view: View::All, first: 0, by_traffic: true, is_paused: false, theme }
    }

    /// Whether the picture stays as it is.
    #[must_use]
    pub const fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Does what the key says. Returns whether the user wants to leave.
    pub fn press(&mut self, key: KeyEvent) -> bool {
        let place = View::ALL.iter().position(|view| *view == self.view).unwrap_or(0);
        let count = View::ALL.len();
        let page = 10;
        match key.code {
            KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => return true,
            KeyCode::Char('q') | KeyCode::Esc => return true,
            KeyCode::Char(digit @ '1'..='8') => {
                self.turn_to(usize::from(digit as u8 - b'1'));
            }
            KeyCode::Tab | KeyCode::Right => self.turn_to((place + 1) % count),
            KeyCode::BackTab | KeyCode::Left => self.turn_to((place + count - 1) % count),
            KeyCode::Down => self.first += 1,
            KeyCode::Up => self.first = self.first.saturating_sub(1),
            KeyCode::PageDown => self.first += page,
            KeyCode::PageUp => self.first = self.first.saturating_sub(page),
            KeyCode::Home => self.first = 0,
            KeyCode::Char('s') => self.by_traffic = !self.by_traffic,
            KeyCode::Char('p' | ' ') => self.is_paused = !self.is_paused,
            _ => {}
        }
        false
    }

    fn turn_to(&mut self, view: usize) {
        (self.view, self.first) = (View::ALL[view], 0);
    }
}

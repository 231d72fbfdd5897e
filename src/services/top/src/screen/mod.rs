//! The screen of `rialto top`: one view at a time on a small terminal, all panels on a large one.

mod graphs;
mod layout;
mod panels;
mod table;
mod theme;

use std::path::PathBuf;

pub use layout::{as_text, draw};
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use rialto_runtime::counters::connections::ConnectionRow;
use rialto_runtime::counters::{LoggedError, logged_errors};
pub use theme::Theme;

use crate::health::{Findings, Watcher};
use crate::market::Market;
use crate::reading::Span;

/// The data that the screen shows: a node's counters, health, errors and market.
#[derive(Debug)]
pub struct Model {
    logs: PathBuf,
    watcher: Watcher,
    market: Market,
    /// The last readings, which are kept after the node has stopped.
    span: Option<Span>,
    findings: Findings,
    errors: Vec<LoggedError>,
    connections: Vec<ConnectionRow>,
    history: graphs::History,
}

impl Model {
    /// The node with this logs directory, which `watcher` and `market` watch.
    #[must_use]
    pub fn new(logs: PathBuf, watcher: Watcher, market: Market) -> Self {
        let (findings, errors, connections) = Default::default();
        let history = graphs::History::default();
        let mut model =
            Self { logs, watcher, market, span: None, findings, errors, connections, history };
        model.update();
        model
    }

    /// Reads the counters and the errors again.
    pub fn refresh(&mut self) {
        self.watcher.poll();
        self.update();
    }

    /// Whether the market is still catching up with the event log.
    #[must_use]
    pub fn is_reading(&self) -> bool {
        self.market.now().is_reading
    }

    fn update(&mut self) {
        if let Ok(span) = self.watcher.readings() {
            self.span = Some(span.clone());
        }
        self.history.sample(self.watcher.readings().ok(), &self.market.now());
        self.findings = self.watcher.findings();
        self.errors = logged_errors(&self.logs);
        let is_running = self.span.as_ref().is_some_and(|span| span.now.is_running);
        self.connections =
            ConnectionRow::read_all(&self.logs).ok().filter(|_| is_running).unwrap_or_default();
    }
}

/// A tab of the screen.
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

/// The state of the user interface: tab, scroll position, sort order.
#[derive(Debug)]
pub struct ViewState {
    view: View,
    /// The scroll offset of a long table, in rows.
    offset: usize,
    /// Whether rows are sorted by activity rather than by name.
    by_traffic: bool,
    is_paused: bool,
    theme: Theme,
}

impl ViewState {
    /// Starts on the overview tab.
    #[must_use]
    pub const fn new(theme: Theme) -> Self {
        Self { view: View::All, offset: 0, by_traffic: true, is_paused: false, theme }
    }

    /// Whether refreshing is paused.
    #[must_use]
    pub const fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Handles a key press. Returns whether to quit.
    pub fn press(&mut self, key: KeyEvent) -> bool {
        let index = View::ALL.iter().position(|view| *view == self.view).unwrap_or(0);
        let count = View::ALL.len();
        let page = 10;
        match key.code {
            KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => return true,
            KeyCode::Char('q') | KeyCode::Esc => return true,
            KeyCode::Char(digit @ '1'..='8') => {
                self.select(usize::from(digit as u8 - b'1'));
            }
            KeyCode::Tab | KeyCode::Right => self.select((index + 1) % count),
            KeyCode::BackTab | KeyCode::Left => self.select((index + count - 1) % count),
            KeyCode::Down => self.offset += 1,
            KeyCode::Up => self.offset = self.offset.saturating_sub(1),
            KeyCode::PageDown => self.offset += page,
            KeyCode::PageUp => self.offset = self.offset.saturating_sub(page),
            KeyCode::Home => self.offset = 0,
            KeyCode::Char('s') => self.by_traffic = !self.by_traffic,
            KeyCode::Char('p' | ' ') => self.is_paused = !self.is_paused,
            _ => {}
        }
        false
    }

    fn select(&mut self, view: usize) {
        (self.view, self.offset) = (View::ALL[view], 0);
    }
}

//! A table with a title, as a part of the screen and as text.

use std::fmt::Write as _;

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::Line;
use ratatui::widgets::{Block, Borders, Paragraph};

use super::Theme;

/// On which side the text of a column begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    /// For words.
    Left,
    /// For a text that is cut if it is too long.
    Text,
    /// For numbers.
    Right,
}

/// A table. Columns that do not fit are left out, the last ones first.
#[derive(Clone, Debug)]
pub(super) struct Grid {
    title: String,
    columns: Vec<(&'static str, Side)>,
    rows: Vec<Row>,
    /// Stands in place of the names of the columns if there are no rows.
    empty: String,
}

#[derive(Clone, Debug)]
struct Row {
    cells: Vec<String>,
    is_alarm: bool,
}

/// Columns between two cells.
const GAP: usize = 2;
/// A text is cut rather than left out, if this much of it is left.
const CUT_MIN: usize = 12;

impl Grid {
    pub(super) fn new(title: impl Into<String>, columns: &[(&'static str, Side)]) -> Self {
        let (columns, rows) = (columns.to_vec(), Vec::new());
        Self { title: title.into(), columns, rows, empty: String::new() }
    }

    /// Says why there are no rows.
    pub(super) fn or(mut self, empty: impl Into<String>) -> Self {
        self.empty = empty.into();
        self
    }

    pub(super) fn row<const N: usize>(&mut self, cells: [String; N]) {
        self.rows.push(Row { cells: cells.into(), is_alarm: false });
    }

    /// A row that needs attention. Its first cell also gets an exclamation mark.
    pub(super) fn alarm<const N: usize>(&mut self, mut cells: [String; N]) {
        cells[0].push_str(" !");
        self.rows.push(Row { cells: cells.into(), is_alarm: true });
    }

    /// A row that needs attention if `is_alarm`.
    pub(super) fn row_or_alarm<const N: usize>(&mut self, is_alarm: bool, cells: [String; N]) {
        if is_alarm { self.alarm(cells) } else { self.row(cells) }
    }

    /// Lines with the title and the names of the columns.
    pub(super) fn height(&self) -> u16 {
        u16::try_from(2 + self.rows.len().max(1)).unwrap_or(u16::MAX)
    }

    /// Draws the table from row `first` on, which is lowered if the last rows would not fill the
    /// area.
    pub(super) fn draw(&self, frame: &mut Frame<'_>, area: Rect, theme: Theme, first: &mut usize) {
        let room = usize::from(area.height).saturating_sub(2);
        *first = (*first).min(self.rows.len().saturating_sub(room));
        let shown = &self.rows[*first..self.rows.len().min(*first + room)];
        let mut title = self.title.clone();
        if shown.len() < self.rows.len() {
            let last = *first + shown.len();
            let _ = write!(title, ", {} to {last} of {}", *first + 1, self.rows.len());
        }
        let lines = theme.lines();
        let block = Block::new().borders(Borders::TOP).border_set(lines);
        let block = block.border_style(Theme::faint());
        let block = block.title(Line::styled(format!(" {title} "), theme.title()));
        let widths = self.widths(area.width.into());
        let mut text = vec![if self.rows.is_empty() {
            Line::raw(self.empty.clone())
        } else {
            Line::styled(self.names(&widths), Theme::faint())
        }];
        text.extend(shown.iter().map(|row| {
            let line = self.line(&row.cells, &widths);
            if row.is_alarm { Line::styled(line, theme.alarm()) } else { Line::raw(line) }
        }));
        frame.render_widget(Paragraph::new(text).block(block), area);
    }

    /// The whole table as text.
    pub(super) fn text(&self) -> String {
        let widths = self.widths(usize::MAX);
        let names = if self.rows.is_empty() { self.empty.clone() } else { self.names(&widths) };
        let mut text = format!("{}\n{names}\n", self.title);
        for row in &self.rows {
            text.push_str(&self.line(&row.cells, &widths));
            text.push('\n');
        }
        text
    }

    fn names(&self, widths: &[usize]) -> String {
        let names: Vec<_> = self.columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        self.line(&names, widths)
    }

    /// The widths of the columns that fit into `room`.
    fn widths(&self, room: usize) -> Vec<usize> {
        let mut widths: Vec<usize> = Vec::new();
        let mut used = 0;
        for (place, (name, side)) in self.columns.iter().enumerate() {
            let cells = self.rows.iter().filter_map(|row| row.cells.get(place));
            let widest = cells.map(|cell| cell.chars().count()).max().unwrap_or(0);
            let wanted = widest.max(name.len());
            let left = room.saturating_sub(used + if place == 0 { 0 } else { GAP });
            let may_be_cut = *side == Side::Text && left >= CUT_MIN;
            if wanted > left && !may_be_cut {
                break;
            }
            widths.push(wanted.min(left));
            used = room - left + wanted.min(left);
        }
        widths
    }

    fn line(&self, cells: &[String], widths: &[usize]) -> String {
        let mut line = String::new();
        for ((cell, width), (_, side)) in cells.iter().zip(widths).zip(&self.columns) {
            if !line.is_empty() {
                line.push_str(&" ".repeat(GAP));
            }
            let cell: String = cell.chars().take(*width).collect();
            let _ = match side {
                Side::Left | Side::Text => write!(line, "{cell:<width$}"),
                Side::Right => write!(line, "{cell:>width$}"),
            };
        }
        line.trim_end().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_that_do_not_fit_are_left_out_and_words_are_cut() {
        let mut grid = Grid::new(
            "Rings",
            &[("name", Side::Left), ("lines", Side::Right), ("what it is for", Side::Text)],
        );
        grid.row(["orders".to_owned(), "7".to_owned(), "commands of brokers".to_owned()]);
        let line = |room| grid.line(&grid.rows[0].cells, &grid.widths(room));
        assert_eq!(line(80), "orders      7  commands of brokers");
        assert_eq!(line(28), "orders      7  commands of b");
        assert_eq!(line(20), "orders      7");
        assert!(grid.text().starts_with("Rings\nname    lines  what it is for\n"));
    }
}

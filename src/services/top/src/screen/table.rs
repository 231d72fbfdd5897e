//! A table with a title, rendered as a panel or as plain text.

use std::fmt::Write as _;

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;

use super::Theme;

/// The alignment of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Align {
    /// For names.
    Left,
    /// Left-aligned, and truncated if too long.
    Text,
    /// For numbers.
    Right,
}

/// A table. Columns that do not fit are dropped from the right.
#[derive(Clone, Debug)]
pub(super) struct Table {
    title: String,
    columns: Vec<(&'static str, Align)>,
    rows: Vec<Row>,
    /// Replaces the header if there are no rows.
    empty: String,
}

#[derive(Clone, Debug)]
struct Row {
    cells: Vec<String>,
    is_alarm: bool,
}

/// Spaces between two cells.
const GAP: usize = 2;
/// A text column is truncated rather than dropped if this many characters fit.
const TRUNCATED_MIN: usize = 12;

impl Table {
    pub(super) fn new(title: impl Into<String>, columns: &[(&'static str, Align)]) -> Self {
        let columns = columns.to_vec();
        let rows = Vec::new();
        Self { title: title.into(), columns, rows, empty: String::new() }
    }

    /// Sets the placeholder for an empty table.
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

    /// Whether a row needs attention.
    pub(super) fn has_alarm(&self) -> bool {
        self.rows.iter().any(|row| row.is_alarm)
    }

    /// The height in lines, including the title and the header.
    pub(super) fn height(&self) -> u16 {
        u16::try_from(self.head_height() + self.rows.len().max(1)).unwrap_or(u16::MAX)
    }

    /// If the first column has no name, the title takes its place in the header.
    fn head_height(&self) -> usize {
        if self.columns[0].0.is_empty() || self.rows.is_empty() { 1 } else { 2 }
    }

    /// Draws the table from row `offset` on, which is lowered if the last rows would not fill the
    /// area.
    pub(super) fn draw(&self, frame: &mut Frame<'_>, area: Rect, theme: Theme, offset: &mut usize) {
        let space = usize::from(area.height).saturating_sub(self.head_height());
        *offset = (*offset).min(self.rows.len().saturating_sub(space));
        let shown = &self.rows[*offset..self.rows.len().min(*offset + space)];
        let mut title = self.title.clone();
        if shown.len() < self.rows.len() && !shown.is_empty() {
            let last = *offset + shown.len();
            let _ = write!(title, ", {} to {last} of {}", *offset + 1, self.rows.len());
        }
        let columns = usize::from(area.width);
        let taken = title.chars().count();
        let is_merged = self.head_height() == 1 && !self.rows.is_empty();
        let widths = self.stretched(columns, if is_merged { taken } else { 0 });
        let header = self.header(&widths);
        let mut head = Line::from(Span::styled(title + " ", Theme::title()));
        let mut text = Vec::new();
        if is_merged {
            let names = header.trim_start();
            let gap = (header.len() - names.len()).saturating_sub(taken + 2);
            head.extend([theme.rule(gap), Span::styled(format!(" {names}"), Theme::dim())]);
            text.push(head);
        } else {
            head.push_span(theme.rule(columns));
            let second = if self.rows.is_empty() { self.empty.clone() } else { header };
            text.extend([head, Line::styled(second, Theme::dim())]);
        }
        text.extend(shown.iter().map(|row| {
            let cells: Vec<_> = row.cells.iter().map(|cell| theme.unit(cell)).collect();
            let line = self.line(&cells, &widths);
            if row.is_alarm { Line::styled(line, theme.alarm()) } else { Line::raw(line) }
        }));
        frame.render_widget(Paragraph::new(text), area);
    }

    /// Draws the first two columns as a strip: a line of names above a line of values.
    pub(super) fn draw_across(&self, frame: &mut Frame<'_>, area: Rect, theme: Theme) {
        let width = |row: &Row| 1 + row.cells[0].len().max(row.cells[1].len());
        let wanted = self.title.len() + self.rows.iter().map(width).sum::<usize>();
        let spare = usize::from(area.width).saturating_sub(wanted) / self.rows.len().max(1);
        let mut names = Line::from(Span::styled(&self.title, Theme::title()));
        let mut values = Line::raw(format!("{:1$}", self.columns[1].0, self.title.len()));
        for row in &self.rows {
            let width = width(row) + spare.min(3 * GAP);
            let name = &row.cells[0];
            let value = &row.cells[1];
            let value = Span::raw(format!("{value:>width$}"));
            names.push_span(Span::styled(format!("{name:>width$}"), Theme::dim()));
            values.push_span(if row.is_alarm { value.style(theme.alarm()) } else { value });
        }
        frame.render_widget(Paragraph::new(vec![names, values]), area);
    }

    /// The widths of columns that fill `space`, of which the first is at least `first` wide.
    fn stretched(&self, space: usize, first: usize) -> Vec<usize> {
        let more = first.saturating_sub(self.widths(usize::MAX)[0]);
        let mut widths = self.widths(space.saturating_sub(more));
        let Some(last) = widths.len().checked_sub(1) else { return vec![space] };
        widths[0] += more;
        if self.columns[last].1 != Align::Text {
            let unused = space.saturating_sub(widths.iter().sum::<usize>() + GAP * last);
            for width in &mut widths {
                *width += unused / (last + 1);
            }
            widths[0] += unused % (last + 1);
        }
        widths
    }

    /// The whole table as text.
    pub(super) fn text(&self) -> String {
        let widths = self.widths(usize::MAX);
        let header = if self.rows.is_empty() { self.empty.clone() } else { self.header(&widths) };
        let mut text = format!("{}\n{header}\n", self.title);
        for row in &self.rows {
            text.push_str(&self.line(&row.cells, &widths));
            text.push('\n');
        }
        text
    }

    fn header(&self, widths: &[usize]) -> String {
        let header: Vec<_> = self.columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        self.line(&header, widths)
    }

    /// The widths of the columns that fit into `space`.
    fn widths(&self, space: usize) -> Vec<usize> {
        let mut widths: Vec<usize> = Vec::new();
        let mut used = 0;
        for (index, (name, align)) in self.columns.iter().enumerate() {
            let cells = self.rows.iter().filter_map(|row| row.cells.get(index));
            let widest = cells.map(|cell| cell.chars().count()).max().unwrap_or(0);
            let wanted = widest.max(name.len());
            let left = space.saturating_sub(used + if index == 0 { 0 } else { GAP });
            let may_truncate = *align == Align::Text && left >= TRUNCATED_MIN;
            if wanted > left && !may_truncate {
                break;
            }
            widths.push(wanted.min(left));
            used = space - left + wanted.min(left);
        }
        widths
    }

    fn line(&self, cells: &[String], widths: &[usize]) -> String {
        let mut line = String::new();
        for ((cell, width), (_, align)) in cells.iter().zip(widths).zip(&self.columns) {
            if !line.is_empty() {
                line.push_str(&" ".repeat(GAP));
            }
            let cell: String = cell.chars().take(*width).collect();
            let _ = match align {
                Align::Left | Align::Text => write!(line, "{cell:<width$}"),
                Align::Right => write!(line, "{cell:>width$}"),
            };
        }
        line.trim_end().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_that_do_not_fit_are_dropped_and_text_is_truncated() {
        let mut table = Table::new(
            "Rings",
            &[("name", Align::Left), ("lines", Align::Right), ("what it is for", Align::Text)],
        );
        table.row(["orders".to_owned(), "7".to_owned(), "commands of brokers".to_owned()]);
        let line = |space| table.line(&table.rows[0].cells, &table.widths(space));
        assert_eq!(line(80), "orders      7  commands of brokers");
        assert_eq!(line(28), "orders      7  commands of b");
        assert_eq!(line(20), "orders      7");
        assert!(table.text().starts_with("Rings\nname    lines  what it is for\n"));
    }
}

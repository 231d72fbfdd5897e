//! Rows of market data as text, as vendors write them and spreadsheets save them again: with
//! commas, semicolons or tabs, quoted or not. No cell of these formats contains its delimiter.

use std::ops::Range;

use rialto_text::lines::Lines;

use super::input::{Bytes, cause};
use crate::units::fixed;

/// Characters of a cell that an error quotes.
const QUOTED_MAX: usize = 40;

pub(super) struct Table {
    lines: Lines<Bytes>,
    delimiter: char,
    line: String,
    cells: Vec<Range<usize>>,
    is_read_again: bool,
    /// The number of the current line, from 1.
    pub(super) number: u64,
}

impl Table {
    pub(super) fn new(bytes: Bytes) -> Self {
        let (lines, line, cells) = (Lines::new(bytes), String::new(), Vec::new());
        Self { lines, delimiter: ',', line, cells, is_read_again: false, number: 0 }
    }

    /// Moves to the next row that is not empty. Returns false at the end.
    pub(super) fn next(&mut self) -> Result<bool, String> {
        if std::mem::take(&mut self.is_read_again) {
            return Ok(true);
        }
        loop {
            let Some(line) = self.lines.next() else { return Ok(false) };
            self.number += 1;
            self.line = line.map_err(|error| cause(&error))?;
            if self.line.contains('\r') {
                return Err("lines end with CR alone; save the file with LF or CRLF".to_owned());
            }
            self.split();
            if self.width() > 0 {
                return Ok(true);
            }
        }
    }

    /// As [`Table::next`], and takes the delimiter from that row.
    pub(super) fn next_guessing_delimiter(&mut self) -> Result<bool, String> {
        let has_row = self.next()?;
        let found = [';', '\t', '|'].into_iter().find(|delimiter| self.line.contains(*delimiter));
        self.delimiter = found.unwrap_or(',');
        self.split();
        Ok(has_row)
    }

    /// Makes the current row the next one, too.
    pub(super) const fn read_again(&mut self) {
        self.is_read_again = true;
    }

    fn split(&mut self) {
        self.cells.clear();
        let mut start = 0;
        for cell in self.line.split(self.delimiter) {
            self.cells.push(start..start + cell.len());
            start += cell.len() + 1;
        }
        while self.width() > 0 && self.cell(self.width() - 1).is_empty() {
            self.cells.pop();
        }
    }

    /// The number of cells, without empty ones at the end.
    pub(super) const fn width(&self) -> usize {
        self.cells.len()
    }

    /// The text of a cell; empty beyond the row's end.
    pub(super) fn cell(&self, column: usize) -> &str {
        let cell = self.cells.get(column).map_or("", |cell| &self.line[cell.clone()]);
        cell.trim_matches(|c: char| c == '"' || c.is_whitespace())
    }

    /// In a header: the column with this name.
    pub(super) fn column(&self, name: &str) -> Option<usize> {
        (0..self.width()).find(|&column| self.cell(column).eq_ignore_ascii_case(name))
    }

    /// A cell with a whole number, which may be written as `100.0`.
    pub(super) fn whole(&self, column: usize, name: &str) -> Result<u64, String> {
        let cell = self.cell(column);
        // "1.000" is a thousand in some spreadsheets.
        let is_ambiguous = cell.split_once(['.', ',']).is_some_and(|(_, rest)| rest.len() == 3);
        match fixed(cell, 0) {
            Some((number, true)) if !is_ambiguous => Ok(number),
            _ => Err(self.wrong(column, name, "a whole number of 0 or more")),
        }
    }

    /// As [`Table::whole`]. A larger number than 32 bits hold is out of range for OUCH anyway.
    pub(super) fn small(&self, column: usize, name: &str) -> Result<u32, String> {
        Ok(u32::try_from(self.whole(column, name)?).unwrap_or(u32::MAX))
    }

    /// The error for a cell that is not what it must be.
    pub(super) fn wrong(&self, column: usize, name: &str, expected: &str) -> String {
        if column >= self.width() {
            return format!("the row ends before its {name}, in column {}", column + 1);
        }
        let cell: String = self.cell(column).chars().take(QUOTED_MAX).collect();
        format!("the {name} in column {} is {cell:?}, not {expected}", column + 1)
    }
}

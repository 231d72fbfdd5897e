//! Rows of market data as text, as vendors write them and spreadsheets save them again: with
//! commas, semicolons or tabs, quoted or not. A row is one line.

use std::borrow::Cow;
use std::io::{Cursor, SeekFrom};

use rialto_text::csv::{DELIMITERS, bare, reader};
use rialto_text::lines::Lines;

use super::input::{Bytes, cause};
use crate::units::{FLOAT_DIGITS, fixed, without_exponent};

/// Characters of a cell that an error quotes.
const QUOTED_MAX: usize = 40;

pub(super) struct Table {
    lines: Lines<Bytes>,
    /// Holds the current line.
    reader: csv::Reader<Cursor<String>>,
    cells: csv::StringRecord,
    is_read_again: bool,
    /// The number of the current line, from 1.
    pub(super) number: u64,
}

impl Table {
    pub(super) fn new(bytes: Bytes) -> Self {
        let lines = Lines::new(bytes);
        let reader = reader(Cursor::default(), b',');
        Self { lines, reader, cells: csv::StringRecord::new(), is_read_again: false, number: 0 }
    }

    /// Moves to the next row that is not empty. Returns false at the end.
    pub(super) fn next(&mut self) -> Result<bool, String> {
        if std::mem::take(&mut self.is_read_again) {
            return Ok(true);
        }
        loop {
            let Some(line) = self.lines.next() else { return Ok(false) };
            self.number += 1;
            let line = line.map_err(|error| cause(&error))?;
            self.split(line)?;
            if self.width() > 0 {
                return Ok(true);
            }
        }
    }

    /// As [`Table::next`], and takes the delimiter from that row.
    pub(super) fn next_guessing_delimiter(&mut self) -> Result<bool, String> {
        let has_row = self.next()?;
        let line = self.reader.get_ref().get_ref().clone();
        let width = |delimiter: &u8| {
            let row = reader(line.as_bytes(), *delimiter).into_records().next();
            row.and_then(Result::ok).map(|row| row.len())
        };
        self.reader =
            reader(Cursor::default(), DELIMITERS.into_iter().max_by_key(width).unwrap_or(b','));
        self.split(line)?;
        Ok(has_row)
    }

    /// Makes the current row the next one, too.
    pub(super) const fn read_again(&mut self) {
        self.is_read_again = true;
    }

    fn split(&mut self, line: String) -> Result<(), String> {
        *self.reader.get_mut() = Cursor::new(line);
        let rewound = self.reader.seek_raw(SeekFrom::Start(0), csv::Position::new());
        rewound
            .and_then(|()| self.reader.read_record(&mut self.cells))
            .map_err(|why| why.to_string())?;
        let last = (0..self.width()).rfind(|column| !self.cell(*column).is_empty());
        self.cells.truncate(last.map_or(0, |last| last + 1));
        Ok(())
    }

    /// The number of cells, without empty ones at the end.
    pub(super) fn width(&self) -> usize {
        self.cells.len()
    }

    /// The text of a cell; empty beyond the row's end.
    pub(super) fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", bare)
    }

    /// In a header: the column with this name.
    pub(super) fn column(&self, name: &str) -> Option<usize> {
        (0..self.width()).find(|&column| self.cell(column).eq_ignore_ascii_case(name))
    }

    /// The text of a cell with a number. If that has an exponent, it is written out.
    pub(super) fn decimal(&self, column: usize) -> Cow<'_, str> {
        let cell = self.cell(column);
        without_exponent(cell).map_or(Cow::Borrowed(cell), Cow::Owned)
    }

    /// A cell with a whole number, which may be written as `100.0` or `1e+02`.
    pub(super) fn whole(&self, column: usize, name: &str) -> Result<u64, String> {
        let cell = self.decimal(column);
        // "1.000" is a thousand in some spreadsheets.
        let is_ambiguous = cell.split_once(['.', ',']).is_some_and(|(_, rest)| rest.len() == 3);
        match fixed(&cell, 0) {
            Some((number, true)) if !is_ambiguous => Ok(number),
            _ => Err(self.wrong(column, name, "a whole number of 0 or more")),
        }
    }

    /// As [`Table::whole`], for the number of an order. A spreadsheet saves a long one as
    /// `1.23457E+11`, which would merge different orders, so an exponent must hide no digit.
    pub(super) fn identifier(&self, column: usize, name: &str) -> Result<u64, String> {
        let number = self.whole(column, name)?;
        if let Some((mantissa, _)) = self.cell(column).split_once(['e', 'E']) {
            let written = mantissa.bytes().filter(u8::is_ascii_digit).count();
            let needed = number.checked_ilog10().map_or(1, |log| log + 1);
            if written < needed as usize || needed > FLOAT_DIGITS {
                let expected = "a number with all its digits; save the column as text";
                return Err(self.wrong(column, name, expected));
            }
        }
        Ok(number)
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

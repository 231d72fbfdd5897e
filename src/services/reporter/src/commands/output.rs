//! Writes answers to standard output as a table, CSV or JSON.

use std::fmt::Display;
use std::io::{self, BufWriter, Stdout, Write};

use clap::ValueEnum;
use rialto_reports::{Columns, Record, ReportError};
use rialto_text::csv::as_text;

/// The format of an answer.
#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum Format {
    /// For people.
    #[default]
    Table,
    /// For spreadsheets. A text that a spreadsheet would take for a formula gets an apostrophe.
    Csv,
    /// For programs: one object per line. Amounts with decimals are text.
    Json,
}

/// Writes the rows of an answer.
pub(crate) enum Output {
    Table(Table),
    Csv { out: Box<csv::Writer<Stdout>>, has_header: bool },
    Json(BufWriter<Stdout>),
}

impl Output {
    pub(crate) fn new(format: Format) -> Self {
        let out = io::stdout();
        match format {
            Format::Table => Self::Table(Table::new(BufWriter::new(out))),
            Format::Csv => {
                Self::Csv { out: Box::new(csv::Writer::from_writer(out)), has_header: false }
            }
            Format::Json => Self::Json(BufWriter::new(out)),
        }
    }

    pub(crate) fn row(&mut self, row: &Record<'_>) -> Result<(), ReportError> {
        let done = match self {
            Self::Table(table) => table.row(row),
            Self::Csv { out, has_header } => {
                let header = if *has_header { Ok(()) } else { csv_header(out, row.columns()) };
                *has_header = true;
                let cells =
                    row.shown().map(|(text, is_text)| if is_text { as_text(text) } else { text });
                header.and_then(|()| out.write_record(cells).map_err(io::Error::from))
            }
            Self::Json(out) => writeln!(out, "{}", row.json()),
        };
        done.map_err(ReportError::Output)
    }

    /// Writes the remaining rows. An answer without rows still has the names of its columns.
    pub(crate) fn finish(self, columns: &Columns) -> Result<(), ReportError> {
        let done = match self {
            Self::Table(table) => table.finish(columns),
            Self::Csv { mut out, has_header } => {
                let header = if has_header { Ok(()) } else { csv_header(&mut out, columns) };
                header.and_then(|()| out.flush())
            }
            Self::Json(mut out) => out.flush(),
        };
        done.map_err(ReportError::Output)
    }
}

/// Writes a single value, JSON on several lines if `is_pretty`.
pub(crate) fn write_value(value: &impl Display, is_pretty: bool) -> Result<(), ReportError> {
    let mut out = io::stdout();
    let done = if is_pretty { writeln!(out, "{value:#}") } else { writeln!(out, "{value}") };
    done.map_err(ReportError::Output)
}

fn csv_header(out: &mut csv::Writer<Stdout>, columns: &Columns) -> io::Result<()> {
    out.write_record(columns.names()).map_err(io::Error::from)
}

/// A table whose columns are as wide as its first rows need.
pub(crate) struct Table {
    out: BufWriter<Stdout>,
    /// The first rows, until the widths are known.
    held: Vec<Vec<String>>,
    widths: Vec<usize>,
}

/// The number of rows that determine the widths.
const HELD_MAX: usize = 1_000;

impl Table {
    const fn new(out: BufWriter<Stdout>) -> Self {
        Self { out, held: Vec::new(), widths: Vec::new() }
    }

    fn row(&mut self, row: &Record<'_>) -> io::Result<()> {
        let cells: Vec<_> = row.shown().map(|(text, _)| text).collect();
        if !self.widths.is_empty() {
            return write_line(&mut self.out, &self.widths, &cells);
        }
        self.held.push(cells);
        if self.held.len() == HELD_MAX { self.begin(row.columns()) } else { Ok(()) }
    }

    fn begin(&mut self, columns: &Columns) -> io::Result<()> {
        let names: Vec<_> = columns.names().map(str::to_owned).collect();
        let width = |column: usize| {
            let cells = self.held.iter().map(|cells| cells[column].len());
            cells.chain([names[column].len()]).max().unwrap_or_default()
        };
        self.widths = (0..names.len()).map(width).collect();
        write_line(&mut self.out, &self.widths, &names)?;
        let held = std::mem::take(&mut self.held);
        held.iter().try_for_each(|cells| write_line(&mut self.out, &self.widths, cells))
    }

    fn finish(mut self, columns: &Columns) -> io::Result<()> {
        if self.widths.is_empty() {
            self.begin(columns)?;
        }
        self.out.flush()
    }
}

fn write_line(out: &mut impl Write, widths: &[usize], cells: &[String]) -> io::Result<()> {
    let cells = widths.iter().zip(cells).map(|(width, cell)| format!("{cell:<width$}"));
    writeln!(out, "{}", cells.collect::<Vec<_>>().join("  ").trim_end())
}

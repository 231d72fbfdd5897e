//! Writes records as CSV: one table for each kind of record, with its fields as columns.

use std::fmt::Write as _;
use std::fs;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use rialto_event_store::LogRecord;
use rialto_event_store::fields::{Content, Field, Value};
use rialto_runtime::sys::disk::atomic_file::{PRIVATE, Replacement};
use rialto_runtime::sys::disk::file::sync_name;
use rialto_text::csv::{as_text, is_formula};

use super::super::LogError;
use crate::CliError;

const BUFFER_BYTES: usize = 1 << 16;

/// The tables that are being written.
pub(super) struct Tables {
    /// Directory of the tables' files; none for standard output.
    directory: Option<PathBuf>,
    /// In the order of their first records. A log has a few dozen kinds.
    open: Vec<Table>,
    line: String,
}

struct Table {
    name: &'static str,
    path: PathBuf,
    out: Box<dyn Write>,
    /// The file that `out` writes. It gets its name only if the export succeeds.
    replacement: Option<Replacement>,
}

impl Tables {
    /// A single table on standard output. All records must be of one kind.
    pub(super) const fn stdout() -> Self {
        Self { directory: None, open: Vec::new(), line: String::new() }
    }

    /// Tables as files in `directory`, which must not exist yet.
    pub(super) fn files(directory: &Path) -> Result<Self, CliError> {
        fs::create_dir(directory).map_err(table_error(directory))?;
        sync_name(directory).map_err(table_error(directory))?;
        Ok(Self { directory: Some(directory.to_owned()), open: Vec::new(), line: String::new() })
    }

    /// Adds a record to the table of its kind.
    pub(super) fn write(
        &mut self,
        record: &LogRecord<'_>,
        content: &Content<'_>,
    ) -> Result<(), CliError> {
        let name = content.name();
        let known = self.open.iter().position(|table| table.name == name);
        let at = known.map_or_else(|| self.begin(name, content), Ok)?;
        self.line.clear();
        write_row(record, content, &mut self.line);
        self.open[at].write(&self.line)
    }

    /// Writes what is still buffered, and makes the files durable.
    pub(super) fn finish(mut self) -> Result<(), CliError> {
        for table in &mut self.open {
            table.out.flush().map_err(|error| table.error(error))?;
        }
        for Table { path, replacement, .. } in self.open {
            replacement.map_or(Ok(()), Replacement::finish).map_err(table_error(&path))?;
        }
        Ok(())
    }

    fn begin(&mut self, name: &'static str, content: &Content<'_>) -> Result<usize, CliError> {
        let table = if let Some(directory) = &self.directory {
            let path = directory.join(name).with_extension("csv");
            Table::in_file(name, &path).map_err(table_error(&path))?
        } else {
            let out = Box::new(BufWriter::with_capacity(BUFFER_BYTES, io::stdout()));
            Table { name, path: PathBuf::new(), out, replacement: None }
        };
        self.open.push(table);
        self.line.clear();
        write_columns(content, &mut self.line);
        let at = self.open.len() - 1;
        self.open[at].write(&self.line)?;
        Ok(at)
    }
}

impl Table {
    fn in_file(name: &'static str, path: &Path) -> io::Result<Self> {
        let replacement = Replacement::begin(path, &path.with_added_extension("new"), PRIVATE)?;
        let out = Box::new(BufWriter::with_capacity(BUFFER_BYTES, replacement.file.try_clone()?));
        Ok(Self { name, path: path.to_owned(), out, replacement: Some(replacement) })
    }

    fn write(&mut self, line: &str) -> Result<(), CliError> {
        self.out.write_all(line.as_bytes()).map_err(|error| self.error(error))
    }

    /// Errors of a file name the file. Errors of standard output do not, because a closed pipe is
    /// not an error.
    fn error(&self, error: io::Error) -> CliError {
        if self.path.as_os_str().is_empty() { error.into() } else { table_error(&self.path)(error) }
    }
}

fn table_error(path: &Path) -> impl FnOnce(io::Error) -> CliError {
    move |source| LogError::Table { path: path.to_owned(), source }.into()
}

/// Writes the names of the columns for records of this kind.
pub(super) fn write_columns(content: &Content<'_>, line: &mut String) {
    line.push_str("sequence,time,position,index,term,record");
    let mut add = |field: Field<'_>| {
        if field.has_column() {
            line.push(',');
            line.push_str(&field.path());
        }
    };
    content.fields(&mut add);
    content.subfields().for_each(add);
    line.push('\n');
}

/// Writes the row of a record.
pub(super) fn write_row(record: &LogRecord<'_>, content: &Content<'_>, line: &mut String) {
    let LogRecord { header, sequence, position, .. } = record;
    let time = header.time.0;
    let index = header.index;
    let term = header.term;
    let name = content.name();
    let _infallible = write!(line, "{sequence},{time},{position},{index},{term},{name}");
    let mut add = |field: Field<'_>| {
        if field.has_column() {
            line.push(',');
            write_value(field.value(), line);
        }
    };
    content.fields(&mut add);
    content.subfields().for_each(add);
    line.push('\n');
}

fn write_value(value: Value, line: &mut String) {
    let _infallible = match value {
        Value::Unsigned(number) => write!(line, "{number}"),
        Value::Signed(number) => write!(line, "{number}"),
        Value::Bytes(digits) => write!(line, "{digits}"),
        // Text is always quoted and nothing else is, which no style of the `csv` crate does.
        Value::Text(text) => write!(line, "\"{}\"", cell(text).replace('"', "\"\"")),
        Value::None | Value::Silent => Ok(()),
    };
}

/// Keeps a text from being a formula. An apostrophe of the text's own that could be taken for this
/// mark is escaped as other bytes are, so different texts give different cells.
pub(super) fn cell(text: String) -> String {
    match text.strip_prefix('\'') {
        Some(rest) if is_formula(rest) => format!("\\x27{rest}"),
        _ => as_text(text),
    }
}

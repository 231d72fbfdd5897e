//! The named fields of every record, for tools that print, export, filter and compare records.
//!
//! The lists of fields are generated from the definitions of the records, where their meaning is
//! documented.

mod json;

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::sync::LazyLock;

pub use json::{event_details, write_value};
use rialto_protocol::types::command::{Command, CommandKind};
use rialto_protocol::types::event::{Event, EventKind};
pub use rialto_protocol::types::layout::Form;
use rialto_protocol::types::layout::{Member, Subfield, subfields};
use rialto_protocol::types::{ClientOrderId, Line};
use rialto_text::hex;

use crate::LogKind;

/// The name and the fields of one kind of record.
#[derive(Debug)]
struct Table {
    name: String,
    lines: u8,
    columns: Vec<Column>,
    /// The subfields, with offsets from the start of the record.
    subfields: Vec<Subfield>,
}

/// A field that has no fields of its own.
#[derive(Debug)]
struct Column {
    in_header: bool,
    name: String,
    form: Form,
    size: usize,
}

impl Table {
    fn new(kind: impl fmt::Debug, lines: u8, fields: &[Member]) -> Self {
        let mut table =
            Self { name: format!("{kind:?}"), lines, columns: Vec::new(), subfields: Vec::new() };
        table.add("", fields);
        let within = |name: &str, start: usize| {
            subfields(name).into_iter().map(move |it| Subfield { at: start + it.at, ..it })
        };
        let start = fields.iter().take_while(|it| it.name != "reserved").map(|it| it.size).sum();
        table.subfields.extend(within(&table.name, start));
        if matches!(&*table.name, "NewOrder" | "Replace") {
            let start = usize::from(lines) * size_of::<Line>() + ClientOrderId::SIZE;
            table.subfields.extend(within("Identity", start));
        }
        table
    }

    /// Adds the fields of the struct in the field `parent`. Those of a trade's terms get names that
    /// differ between the sides, and from the record's own `price`.
    fn add(&mut self, parent: &str, fields: &[Member]) {
        for &Member { name, size, form, fields } in fields {
            if !fields.is_empty() {
                self.add(name, fields);
                continue;
            }
            let name = match (parent, name) {
                ("terms", "price") => "trade_price".to_owned(),
                ("buyer" | "seller", _) => format!("{parent}_{name}"),
                _ => name.to_owned(),
            };
            self.columns.push(Column { in_header: parent == "header", name, form, size });
        }
    }
}

/// The tables of a log, by the number of the kind.
fn tables(kind: LogKind) -> &'static BTreeMap<u8, Table> {
    static COMMANDS: LazyLock<BTreeMap<u8, Table>> = LazyLock::new(|| {
        let kinds = CommandKind::ALL.iter();
        kinds.map(|&k| (k as u8, Table::new(k, k.lines(), k.fields()))).collect()
    });
    static EVENTS: LazyLock<BTreeMap<u8, Table>> = LazyLock::new(|| {
        let kinds = EventKind::ALL.iter();
        kinds.map(|&k| (k as u8, Table::new(k, k.lines(), k.fields()))).collect()
    });
    match kind {
        LogKind::Commands => &COMMANDS,
        LogKind::Events => &EVENTS,
    }
}

/// A record, with the bytes after the fields that this version knows.
#[derive(Clone, Copy, Debug)]
pub struct Content<'a> {
    pub view: View<'a>,
    table: Option<&'static Table>,
    bytes: &'a [u8],
}

/// A record of the command log or of the event log.
#[derive(Clone, Copy, Debug)]
pub enum View<'a> {
    Command(Command<'a>),
    Event(Event<'a>),
    /// A record of a kind that this version does not know, or one that is shorter than its kind.
    Unknown,
}

/// A field of a record.
#[derive(Clone, Copy, Debug)]
pub struct Field<'a> {
    /// Whether the field belongs to the header that all records of the log have.
    pub in_header: bool,
    /// The field's name in the record's definition.
    pub name: &'static str,
    pub form: Form,
    /// The field's part of the record. The fields in their order cover all bytes of the record.
    pub bytes: &'a [u8],
}

/// A field's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Unsigned(u64),
    Signed(i64),
    Text(String),
    /// Bytes as hexadecimal digits.
    Bytes(String),
    /// An absent text.
    None,
    /// A value that is not printed.
    Silent,
}

impl<'a> Content<'a> {
    /// Reads the record whose lines are exactly `lines`.
    #[must_use]
    pub fn new(kind: LogKind, lines: &'a [Line]) -> Self {
        let view = match kind {
            LogKind::Commands => Command::parse(lines).ok().map(View::Command),
            LogKind::Events => Event::parse(lines).ok().map(View::Event),
        };
        let table = view.map(|_| &tables(kind)[&lines[0].0[0]]);
        Self { view: view.unwrap_or(View::Unknown), table, bytes: Line::bytes(lines) }
    }

    /// The name of the record's kind.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.table.map_or(UNKNOWN, |table| &table.name)
    }

    /// Passes every field to `see`, in the order of the bytes.
    pub fn fields(&self, see: &mut dyn FnMut(Field<'a>)) {
        let mut rest = self.bytes;
        let mut take = |in_header, name, form, size: usize| {
            let bytes;
            (bytes, rest) = rest.split_at(size.min(rest.len()));
            see(Field { in_header, name, form, bytes });
        };
        let Some(table) = self.table else { return take(false, "bytes", Form::Bytes, usize::MAX) };
        for column in &table.columns {
            take(column.in_header, &column.name, column.form, column.size);
        }
        // Most orders and rejections have no line with an id, but all have the column, because a
        // table has one set of columns.
        if let View::Command(Command::NewOrder(_) | Command::Replace(_))
        | View::Event(Event::Rejected(_)) = self.view
        {
            take(false, "client_order_id", Form::Text, ClientOrderId::SIZE);
        }
        take(false, "surplus", Form::Reserved, usize::MAX);
    }

    /// The fields that later versions have put into `reserved` and `surplus`.
    pub fn subfields(&self) -> impl Iterator<Item = Field<'a>> {
        let all = self.table.into_iter().flat_map(|table| &table.subfields);
        all.map(|&Subfield { name, at, size, form }| {
            let bytes = self.bytes.get(at..at + size).unwrap_or_default();
            Field { in_header: false, name, form, bytes }
        })
    }

    /// Whether `field` is reserved, and each of its non-zero bytes belongs to a subfield.
    #[must_use]
    pub fn explains(&self, field: &Field<'_>) -> bool {
        let is_named =
            |byte: *const u8| self.subfields().any(|it| it.bytes.as_ptr_range().contains(&byte));
        field.form == Form::Reserved && field.bytes.iter().all(|byte| *byte == 0 || is_named(byte))
    }
}

/// The name of a record of unknown kind.
pub const UNKNOWN: &str = "Unknown";

/// The names of all kinds of record in a log.
#[must_use]
pub fn kind_names(kind: LogKind) -> Vec<String> {
    tables(kind).values().map(|table| table.name.clone()).chain([UNKNOWN.to_owned()]).collect()
}

impl Field<'_> {
    /// Reads the field's value.
    #[must_use]
    pub fn value(&self) -> Value {
        match self.form {
            Form::Unsigned => Value::Unsigned(self.number()),
            Form::Signed => {
                let unused = u64::BITS - 8 * u32::try_from(self.bytes.len()).expect("8 at most");
                Value::Signed((self.number() << unused).cast_signed() >> unused)
            }
            Form::Text if is_zero(self.bytes) => Value::None,
            Form::Text => Value::Text(text(self.bytes)),
            Form::Bytes => Value::Bytes(hex::encode(self.bytes)),
            Form::Reserved if !is_zero(self.bytes) => Value::Bytes(hex::encode(self.bytes)),
            Form::Reserved | Form::Known => Value::Silent,
        }
    }

    /// Whether a CSV table has a column for the field.
    #[must_use]
    pub fn has_column(&self) -> bool {
        self.form != Form::Known
    }

    /// Reads the field's bytes as an unsigned number.
    #[must_use]
    pub fn number(&self) -> u64 {
        number(self.bytes)
    }

    /// The field's name with its group, as in the columns of CSV tables.
    #[must_use]
    pub fn path(&self) -> String {
        format!("{}.{}", if self.in_header { "header" } else { "fields" }, self.name)
    }
}

/// Reads at most eight little-endian bytes as a number.
#[must_use]
pub fn number(bytes: &[u8]) -> u64 {
    let mut number = [0; 8];
    number[..bytes.len()].copy_from_slice(bytes);
    u64::from_le_bytes(number)
}

/// The human-readable form.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsigned(number) => number.fmt(f),
            Self::Signed(number) => number.fmt(f),
            Self::Text(text) => write!(f, "\"{}\"", text.replace('"', "\\\"")),
            Self::Bytes(digits) => f.write_str(digits),
            Self::None => f.write_str("none"),
            Self::Silent => Ok(()),
        }
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|&byte| byte == 0)
}

/// Text without its trailing spaces. A byte that is not printable ASCII becomes `\x` and two
/// digits, and a backslash becomes two. So different values give different texts, and no text
/// breaks a line or a quotation.
fn text(bytes: &[u8]) -> String {
    let end = bytes.iter().rposition(|&byte| byte != b' ').map_or(0, |last| last + 1);
    let mut text = String::with_capacity(end);
    for &byte in &bytes[..end] {
        match byte {
            b'\\' => text.push_str("\\\\"),
            b' '..=b'~' => text.push(char::from(byte)),
            _ => {
                let _infallible = write!(text, "\\x{byte:02x}");
            }
        }
    }
    text
}

/// One record of every kind in a log, with zeroes after kind and size.
#[must_use]
pub fn one_of_each(kind: LogKind) -> Vec<Vec<Line>> {
    let record = |(&number, table): (&u8, &Table)| {
        let mut record = vec![Line::ZERO; usize::from(table.lines)];
        record[0].0[..2].copy_from_slice(&[number, table.lines]);
        record
    };
    tables(kind).iter().map(record).collect()
}

#[cfg(test)]
mod tests;

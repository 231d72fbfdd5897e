//! The named fields of every record, for tools that print, export, filter and compare records.
//!
//! The tables name every field of every kind: a missing field is a compile error. The meaning of a
//! field is documented where its record is defined.

mod commands;
mod events;
mod json;
mod terms;

use std::fmt::{self, Write as _};

pub use json::{event_details, write_value};
use rialto_protocol::types::command::{Command, CommandKind};
use rialto_protocol::types::event::{Event, EventKind};
use rialto_protocol::types::{
    AccountId, ClOrdId, ClientOrderId, Connection, CurrencyCode, CurrencyId, Epoch, FirmCode,
    FirmId, InstrumentId, LINE_BYTES, Line, MatchNumber, Nanos, OrderRef, PortId, PortName, Price,
    Quantity, SessionId, Symbol, UserRefNum,
};
use rialto_text::hex;

use crate::LogKind;

/// A record, with the bytes after the fields that this version knows.
#[derive(Clone, Copy, Debug)]
pub struct Content<'a> {
    pub view: View<'a>,
    surplus: &'a [u8],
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

/// How the bytes of a field are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// An unsigned little-endian number.
    Unsigned,
    /// A signed little-endian number.
    Signed,
    /// Characters, padded with spaces; only zeroes if the text is absent.
    Text,
    /// Bytes that are neither a number nor text.
    Bytes,
    /// Reserved bytes, which are zero in records of this version.
    Reserved,
    /// The kind and the size, which follow from the record's name.
    Known,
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
        let (view, known) = match kind {
            LogKind::Commands => Command::parse(lines).map_or((View::Unknown, 0), |command| {
                (
                    View::Command(command),
                    CommandKind::from_number(lines[0].0[0]).map_or(0, CommandKind::lines),
                )
            }),
            LogKind::Events => Event::parse(lines).map_or((View::Unknown, 0), |event| {
                (
                    View::Event(event),
                    EventKind::from_number(lines[0].0[0]).map_or(0, EventKind::lines),
                )
            }),
        };
        Self { view, surplus: &Line::bytes(lines)[usize::from(known) * LINE_BYTES..] }
    }

    /// The name of the record's kind.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match &self.view {
            View::Command(command) => commands::name(command),
            View::Event(event) => events::name(event),
            View::Unknown => UNKNOWN,
        }
    }

    /// Passes every field to `see`, in the order of the bytes.
    pub fn fields(&self, see: &mut dyn FnMut(Field<'a>)) {
        let field = |name, form, bytes| Field { in_header: false, name, form, bytes };
        let mut surplus = self.surplus;
        match self.view {
            View::Command(command) => {
                commands::fields(command, see);
                // Most orders have no third line, but all have the column, because a table has one
                // set of columns.
                if let Command::NewOrder(_) | Command::Replace(_) = command {
                    let id = surplus.split_at(surplus.len().min(ClientOrderId::SIZE));
                    see(field("client_order_id", Form::Text, id.0));
                    surplus = id.1;
                }
            }
            View::Event(event) => events::fields(event, see),
            View::Unknown => return see(field("bytes", Form::Bytes, surplus)),
        }
        see(field("surplus", Form::Reserved, surplus));
    }
}

/// The name of a record of unknown kind.
pub const UNKNOWN: &str = "Unknown";

/// The names of all kinds of record in a log.
#[must_use]
pub fn kind_names(kind: LogKind) -> Vec<String> {
    let mut names: Vec<_> = match kind {
        LogKind::Commands => CommandKind::ALL.iter().map(|kind| format!("{kind:?}")).collect(),
        LogKind::Events => EventKind::ALL.iter().map(|kind| format!("{kind:?}")).collect(),
    };
    names.push(UNKNOWN.to_owned());
    names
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

/// The form for people.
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

/// A type that has the same form in every field.
trait OneForm {
    const FORM: Form;
}

const fn form_of<T: OneForm>(_field: &T) -> Form {
    T::FORM
}

macro_rules! one_form {
    ($form:ident: $($name:ty),*) => {
        $( impl OneForm for $name { const FORM: Form = Form::$form; } )*
    };
}
one_form!(Unsigned: u8, u16, u32, u64, Nanos, Price, Quantity);
one_form!(Unsigned: FirmId, PortId, AccountId, InstrumentId, CurrencyId, Epoch, Connection);
one_form!(Unsigned: UserRefNum, OrderRef, MatchNumber);
one_form!(Signed: i32, i64);
one_form!(Text: Symbol, FirmCode, PortName, CurrencyCode, ClOrdId, ClientOrderId, SessionId);

/// The form of a field; given after the field's name if its type does not determine it.
macro_rules! form {
    (reserved) => {
        Form::Reserved
    };
    (reserved2) => {
        Form::Reserved
    };
    ($field:ident) => {
        super::form_of($field)
    };
    ($field:ident letter) => {
        Form::Text
    };
    ($field:ident text) => {
        Form::Text
    };
    ($field:ident bytes) => {
        Form::Bytes
    };
    ($field:ident known) => {
        Form::Known
    };
}

/// Passes a field to `see`, or the fields that it consists of.
macro_rules! show {
    ($see:ident, $field:ident terms) => {
        super::terms::fields($field, $see)
    };
    ($see:ident, $field:ident $( $form:ident )?) => {
        $see(Field {
            in_header: false,
            name: stringify!($field),
            form: form!($field $( $form )?),
            bytes: $field.as_bytes(),
        })
    };
}

/// Defines the fields of a log's records. Omitting a kind or a field is a compile error.
macro_rules! tables {
    (
        $view:ident
        $header:ident { $( $common:ident $(: $common_form:ident)? ),* $(,)? }
        $( $name:ident { $( $field:ident $(: $form:ident)? ),* $(,)? } )*
    ) => {
        /// The name of the record's kind.
        pub(super) const fn name(record: &$view<'_>) -> &'static str {
            match record {
                $( $view::$name(_) => stringify!($name), )*
            }
        }

        /// Passes every field to `see`, in the order of the bytes.
        pub(super) fn fields<'a>(record: $view<'a>, see: &mut dyn FnMut(Field<'a>)) {
            match record {
                $( $view::$name($name { header, $( $field ),* }) => {
                    common(header, see);
                    $( show!(see, $field $( $form )?); )*
                } )*
            }
        }

        fn common<'a>(header: &'a $header, see: &mut dyn FnMut(Field<'a>)) {
            let $header { $( $common ),* } = header;
            $( see(Field {
                in_header: true,
                name: stringify!($common),
                form: form!($common $( $common_form )?),
                bytes: $common.as_bytes(),
            }); )*
        }
    };
}
use form;
use show;
use tables;

/// One record of every kind in a log, with zeroes after kind and size.
#[must_use]
pub fn one_of_each(kind: LogKind) -> Vec<Vec<Line>> {
    let kinds: Vec<(u8, u8)> = match kind {
        LogKind::Commands => CommandKind::ALL.iter().map(|&k| (k as u8, k.lines())).collect(),
        LogKind::Events => EventKind::ALL.iter().map(|&k| (k as u8, k.lines())).collect(),
    };
    let record = |(number, lines): (u8, u8)| {
        let mut record = vec![Line::ZERO; usize::from(lines)];
        record[0].0[..2].copy_from_slice(&[number, lines]);
        record
    };
    kinds.into_iter().map(record).collect()
}

#[cfg(test)]
mod tests;

//! The general form of tables: a row is a struct, its fields are the columns, and the type of a
//! field decides the Parquet type.

use std::sync::LazyLock;

use bytes::Bytes;
use parquet::basic::{ConvertedType, LogicalType, Repetition, TimeUnit, Type as PhysicalType};
use parquet::data_type::ByteArray;
use parquet::schema::types::{Type, TypePtr};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::format::ValueHash;

/// A row of a table.
pub trait Row: Default + Sized {
    /// Name of the table, and prefix of its files.
    const TABLE: &'static str;
    /// The columns, in order.
    const COLUMNS: &'static [Column];

    /// Appends each field to the values of its column.
    fn spread(self, columns: &mut [Values]);

    /// Builds the row from the values at `index` of all columns.
    fn gather(columns: &[Values], index: usize) -> Self;
}

/// A column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Column {
    /// Name of the column.
    pub name: &'static str,
    /// Type in the Parquet file.
    pub kind: ColumnKind,
    /// Unit of the values; empty if there is none.
    pub unit: &'static str,
}

/// Types of columns. No value is null: absent values are 0 or empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnKind {
    /// `INT64`.
    Integer,
    /// `INT64`, `TIMESTAMP(NANOS, UTC)`.
    Time,
    /// `BYTE_ARRAY`, `STRING`, in a dictionary while that is small.
    Text,
}

/// Nanoseconds since 1970, UTC.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub i64);

/// A short text, cheap to clone.
#[derive(Clone, PartialEq)]
pub struct Text(ByteArray);

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        self.as_str().serialize(output)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        Ok(String::deserialize(input)?.as_str().into())
    }
}

impl Eq for Text {}

static ASCII: LazyLock<Vec<u8>> = LazyLock::new(|| (0..=127).collect());

impl Text {
    /// A static text, whose clones need no reference count. Most values of a row are empty or one
    /// character.
    fn constant(bytes: &'static [u8]) -> Self {
        Self(Bytes::from_static(bytes).into())
    }

    /// Converts the bytes of a record to text. Padding by spaces and zeroes is removed. Printable
    /// ASCII stays as it is; other bytes become `\xNN` and a backslash `\\`, so that no information
    /// is lost.
    #[must_use]
    pub fn of_record(bytes: &[u8]) -> Self {
        let kept = bytes.iter().rposition(|byte| !matches!(byte, 0 | b' ')).map_or(0, |at| at + 1);
        match bytes[..kept] {
            [] => return Self::default(),
            [byte] if byte != b'\\' && byte.is_ascii_graphic() => {
                return Self::constant(&ASCII[usize::from(byte)..][..1]);
            }
            _ => {}
        }
        let mut text = Vec::with_capacity(kept);
        for &byte in &bytes[..kept] {
            match byte {
                b'\\' => text.extend(br"\\"),
                b' '..=b'~' => text.push(byte),
                _ => text.extend(format!("\\x{byte:02x}").bytes()),
            }
        }
        Self(text.into())
    }

    /// The text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_utf8().unwrap_or_default()
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        if text.is_empty() { Self::default() } else { Self(text.into()) }
    }
}

impl Default for Text {
    fn default() -> Self {
        // Not `&[]`: with AVX-512, `memcmp` of no bytes at an unmapped address is very slow.
        Self::constant(&ASCII[..0])
    }
}

impl std::fmt::Debug for Text {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

/// Consecutive values of one column.
#[derive(Clone, Debug)]
pub enum Values {
    /// Values of an integer or time column.
    Integers(Vec<i64>),
    /// Values of a text column.
    Texts(Vec<ByteArray>),
}

impl Values {
    /// Creates an empty list for columns of this kind.
    #[must_use]
    pub const fn new(kind: ColumnKind) -> Self {
        match kind {
            ColumnKind::Integer | ColumnKind::Time => Self::Integers(Vec::new()),
            ColumnKind::Text => Self::Texts(Vec::new()),
        }
    }

    /// Number of values.
    #[must_use]
    pub const fn len(&self) -> usize {
        match self {
            Self::Integers(values) => values.len(),
            Self::Texts(values) => values.len(),
        }
    }

    /// Whether there are no values.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Removes all values.
    pub fn clear(&mut self) {
        match self {
            Self::Integers(values) => values.clear(),
            Self::Texts(values) => values.clear(),
        }
    }

    /// Adds the values to a hash. Lengths are included, so that different values never give the
    /// same input.
    pub(crate) fn hash_into(&self, hash: &mut ValueHash) {
        hash.update(&(self.len() as u64).to_le_bytes());
        // In pieces, because an update for each value costs more than the hash.
        let mut bytes = Vec::new();
        match self {
            Self::Integers(values) => {
                for piece in values.chunks(1_024) {
                    bytes.clear();
                    bytes.extend(piece.iter().flat_map(|value| value.to_le_bytes()));
                    hash.update(&bytes);
                }
            }
            Self::Texts(values) => {
                for piece in values.chunks(1_024) {
                    bytes.clear();
                    for value in piece {
                        bytes.extend_from_slice(&(value.len() as u64).to_le_bytes());
                        bytes.extend_from_slice(value.data());
                    }
                    hash.update(&bytes);
                }
            }
        }
    }
}

/// A type of field, with conversions to and from the values of a column.
pub trait Field: Sized {
    /// Type in the Parquet file.
    const KIND: ColumnKind;

    /// Appends the field to the values of its column.
    fn push(self, values: &mut Values);

    /// Reads the field from the value at `index`.
    fn at(values: &Values, index: usize) -> Self;
}

impl Field for i64 {
    const KIND: ColumnKind = ColumnKind::Integer;

    fn push(self, values: &mut Values) {
        match values {
            Values::Integers(values) => values.push(self),
            Values::Texts(_) => unreachable!("a column is made for its field"),
        }
    }

    fn at(values: &Values, index: usize) -> Self {
        match values {
            Values::Integers(values) => values[index],
            Values::Texts(_) => unreachable!("a column is made for its field"),
        }
    }
}

impl Field for Time {
    const KIND: ColumnKind = ColumnKind::Time;

    fn push(self, values: &mut Values) {
        self.0.push(values);
    }

    fn at(values: &Values, index: usize) -> Self {
        Self(i64::at(values, index))
    }
}

impl Field for Text {
    const KIND: ColumnKind = ColumnKind::Text;

    fn push(self, values: &mut Values) {
        match values {
            Values::Texts(values) => values.push(self.0),
            Values::Integers(_) => unreachable!("a column is made for its field"),
        }
    }

    fn at(values: &Values, index: usize) -> Self {
        match values {
            Values::Texts(values) => Self(values[index].clone()),
            Values::Integers(_) => unreachable!("a column is made for its field"),
        }
    }
}

/// The Parquet schema of a table.
///
/// # Panics
/// Never, because required primitive columns with names always form a valid schema.
#[must_use]
pub fn schema(table: &str, columns: &[Column]) -> TypePtr {
    let fields = columns.iter().map(|column| {
        let (physical, logical, converted) = match column.kind {
            ColumnKind::Integer => (PhysicalType::INT64, None, ConvertedType::NONE),
            ColumnKind::Time => {
                let time = LogicalType::timestamp(true, TimeUnit::NANOS);
                (PhysicalType::INT64, Some(time), ConvertedType::NONE)
            }
            ColumnKind::Text => {
                (PhysicalType::BYTE_ARRAY, Some(LogicalType::String), ConvertedType::UTF8)
            }
        };
        let field = Type::primitive_type_builder(column.name, physical)
            .with_repetition(Repetition::REQUIRED)
            .with_converted_type(converted)
            .with_logical_type(logical);
        field.build().expect("a primitive column").into()
    });
    let group = Type::group_type_builder(table).with_fields(fields.collect());
    group.build().expect("a group of columns").into()
}

/// Defines a table by its row: each field becomes a column.
macro_rules! table {
    (
        $(#[$doc:meta])* $row:ident in $table:literal
        { $( $(#[$field_doc:meta])* $field:ident: $kind:ty $(= $unit:literal)?, )* }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct $row {
            $( $(#[$field_doc])* pub $field: $kind, )*
        }

        impl $crate::table::Row for $row {
            const TABLE: &'static str = $table;
            const COLUMNS: &'static [$crate::table::Column] = &[
                $( $crate::table::Column {
                    name: stringify!($field),
                    kind: <$kind as $crate::table::Field>::KIND,
                    unit: concat!($( $unit )?),
                }, )*
            ];

            fn spread(self, columns: &mut [$crate::table::Values]) {
                let mut columns = columns.iter_mut();
                $( $crate::table::Field::push(self.$field, columns.next().expect("one a field")); )*
            }

            fn gather(columns: &[$crate::table::Values], index: usize) -> Self {
                let mut columns = columns.iter();
                $( let $field =
                    $crate::table::Field::at(columns.next().expect("one a field"), index); )*
                Self { $( $field, )* }
            }
        }
    };
}
pub(crate) use table;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_a_record_loses_only_its_padding() {
        for (bytes, text) in [
            (&b"ACME    "[..], "ACME"),
            (b"BRK A\0\0\0", "BRK A"),
            (b"        ", ""),
            (b"a\\b\x07\xff ", r"a\\b\x07\xff"),
            (b" x", " x"),
        ] {
            assert_eq!(Text::of_record(bytes).as_str(), text);
        }
    }
}

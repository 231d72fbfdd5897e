//! Converts the fields of a row to the values of a database, which are integers and texts.

use rialto_protocol::types::{
    AccountId, CurrencyId, FirmId, InstrumentId, MatchNumber, Nanos, OrderRef, PortId, Price,
    Quantity, UserRefNum,
};

use crate::answer::Value;

/// Receives the cells of a row, in the order of its columns.
pub(crate) trait Cells {
    fn integer(&mut self, value: i64);
    fn text(&mut self, value: &str);
}

/// A field of a row.
pub(crate) trait Cell: Sized {
    /// `None` if no field of this type gives the value.
    fn get(value: &Value) -> Option<Self>;
    fn put(&self, cells: &mut impl Cells);
}

/// A row of a table.
pub(crate) trait Row: Sized {
    const TABLE: &'static str;
    const COLUMNS: &'static [&'static str];
    /// The end of the `INSERT` statement, which merges a row with the one that has its key. If
    /// empty, such a row is an error.
    const MERGE: &'static str;

    /// `None` if no row gives these values.
    fn get(values: &[Value]) -> Option<Self>;

    /// Passes each field to `cells`.
    fn put(&self, cells: &mut impl Cells);
}

/// A single character of a record; zero is empty text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Letter(pub(crate) u8);

/// A short text of a record, without the spaces and zeroes that pad it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Word([u8; Self::SIZE]);

impl Word {
    /// The longest such text, a client's own order id, has 14 bytes.
    const SIZE: usize = 16;

    pub(crate) fn new(bytes: &[u8]) -> Self {
        let mut word = [0; Self::SIZE];
        word[..bytes.len()].copy_from_slice(bytes);
        for byte in word.iter_mut().rev() {
            match byte {
                0 => {}
                b' ' => *byte = 0,
                _ => break,
            }
        }
        Self(word)
    }

    /// The text of its cell.
    pub(crate) fn text(self) -> String {
        let mut text = String::new();
        escaped(self.used(), |escaped| text.push_str(escaped));
        text
    }

    fn used(&self) -> &[u8] {
        &self.0[..self.0.iter().rposition(|&byte| byte != 0).map_or(0, |last| last + 1)]
    }
}

/// Passes `bytes` to `see` as a text that has all their information: printable ASCII as it is, a
/// backslash as two, and any other byte as `\xNN`.
fn escaped(bytes: &[u8], see: impl FnOnce(&str)) {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = [0; 4 * Word::SIZE];
    let mut length = 0;
    for &byte in bytes {
        let high = DIGITS[usize::from(byte >> 4)];
        let low = DIGITS[usize::from(byte & 15)];
        let shown: &[u8] = match byte {
            b'\\' => br"\\",
            b' '..=b'~' => &[byte],
            _ => &[b'\\', b'x', high, low],
        };
        text[length..length + shown.len()].copy_from_slice(shown);
        length += shown.len();
    }
    see(str::from_utf8(&text[..length]).expect("ASCII"));
}

impl Cell for Letter {
    fn get(value: &Value) -> Option<Self> {
        Word::get(value).map(|word| Self(word.0[0]))
    }

    fn put(&self, cells: &mut impl Cells) {
        let bytes = [self.0];
        escaped(if self.0 == 0 { &[] } else { &bytes }, |text| cells.text(text));
    }
}

impl Cell for Word {
    fn get(value: &Value) -> Option<Self> {
        let Value::Text(text) = value else { return None };
        let mut word = Self::default();
        let mut rest = text.as_bytes();
        for byte in &mut word.0 {
            (*byte, rest) = match rest {
                [] => break,
                [b'\\', b'x', _, _, after @ ..] => {
                    (u8::from_str_radix(str::from_utf8(&rest[2..4]).ok()?, 16).ok()?, after)
                }
                [b'\\', byte, after @ ..] | [byte, after @ ..] => (*byte, after),
            };
        }
        rest.is_empty().then_some(word)
    }

    fn put(&self, cells: &mut impl Cells) {
        escaped(self.used(), |text| cells.text(text));
    }
}

impl Cell for &'static str {
    /// Knows the actions that the export reads. Others become empty.
    fn get(value: &Value) -> Option<Self> {
        let Value::Text(text) = value else { return None };
        let known = ["canceled", "self_match_canceled", "modified", "restated", "busted"];
        Some(known.into_iter().find(|action| action == text).unwrap_or_default())
    }

    fn put(&self, cells: &mut impl Cells) {
        cells.text(self);
    }
}

impl Cell for String {
    fn get(value: &Value) -> Option<Self> {
        if let Value::Text(text) = value { Some(text.clone()) } else { None }
    }

    fn put(&self, cells: &mut impl Cells) {
        cells.text(self);
    }
}

macro_rules! integers {
    ($( $( $type:ty ),*: $put:expr, $get:expr; )*) => { $( $(
        impl Cell for $type {
            fn get(value: &Value) -> Option<Self> {
                let get: fn(i64) -> Option<Self> = $get;
                if let Value::Integer(number) = value { get(*number) } else { None }
            }

            fn put(&self, cells: &mut impl Cells) {
                let put: fn(Self) -> i64 = $put;
                cells.integer(put(*self));
            }
        }
    )* )* };
}

// Databases have signed integers. Numbers that do not fit keep their bits; only terms of refused
// orders and external references can be so large.
integers! {
    i64: |value| value, Some;
    u64: u64::cast_signed, |number| Some(number.cast_unsigned());
    i32, u32, u16, u8: i64::from, |number| number.try_into().ok();
    bool: i64::from, |number| Some(number != 0);
    Nanos, Price, OrderRef, MatchNumber:
        |value| value.0.cast_signed(), |number| Some(Self(number.cast_unsigned()));
    Quantity, UserRefNum, AccountId, PortId, FirmId, InstrumentId, CurrencyId:
        |value| value.0.into(), |number| number.try_into().ok().map(Self);
}

/// Defines rows: the names of the fields are those of the columns, in the same order.
macro_rules! rows {
    ($(
        $(#[$doc:meta])*
        $name:ident in $table:literal $( merge $merge:literal )? {
            $( $field:ident: $type:ty ),* $(,)?
        }
    )*) => { $(
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq)]
        pub(crate) struct $name {
            $( pub(crate) $field: $type, )*
        }

        impl Row for $name {
            const TABLE: &'static str = $table;
            const COLUMNS: &'static [&'static str] = &[$( stringify!($field) ),*];
            const MERGE: &'static str = concat!($( $merge )?);

            fn get(values: &[$crate::answer::Value]) -> Option<Self> {
                let [$( $field ),*] = values else { return None };
                Some(Self { $( $field: Cell::get($field)? ),* })
            }

            fn put(&self, cells: &mut impl Cells) {
                $( self.$field.put(cells); )*
            }
        }
    )* };
}
pub(crate) use rows;

#[cfg(test)]
mod tests {
    use super::*;

    struct Texts(Vec<String>);

    impl Cells for Texts {
        fn integer(&mut self, value: i64) {
            self.0.push(value.to_string());
        }

        fn text(&mut self, value: &str) {
            self.0.push(value.to_owned());
        }
    }

    #[test]
    fn texts_of_records_lose_their_padding_and_nothing_else() {
        let mut texts = Texts(Vec::new());
        for word in [&b"ACME    "[..], b"a b\0\0", b"\xffodd\\ \0 ", b"    ", b""] {
            Word::new(word).put(&mut texts);
            assert_eq!(Word::get(&Value::Text(Word::new(word).text())), Some(Word::new(word)));
        }
        for letter in [b'B', 0, b'\\', 200] {
            Letter(letter).put(&mut texts);
        }
        let expected = ["ACME", "a b", r"\xffodd\\", "", "", "B", "", r"\\", r"\xc8"];
        assert_eq!(texts.0, expected);
    }
}

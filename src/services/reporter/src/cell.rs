//! Converts the fields of a row to the values of a database, which are integers and texts.

use rialto_protocol::types::{
    AccountId, CurrencyId, FirmId, InstrumentId, MatchNumber, Nanos, OrderRef, PortId, Price,
    Quantity, UserRefNum,
};

/// Receives the cells of a row, in the order of its columns.
pub(crate) trait Cells {
    fn integer(&mut self, value: i64);
    fn text(&mut self, value: &str);
}

/// A field of a row.
pub(crate) trait Cell {
    fn put(&self, cells: &mut impl Cells);
}

/// A row of a table.
pub(crate) trait Row {
    const TABLE: &'static str;
    const COLUMNS: &'static [&'static str];
    /// The end of the `INSERT` statement, which merges a row with the one that has its key. If
    /// empty, such a row is an error.
    const MERGE: &'static str;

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
        let (high, low) = (DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]);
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
    fn put(&self, cells: &mut impl Cells) {
        let bytes = [self.0];
        escaped(if self.0 == 0 { &[] } else { &bytes }, |text| cells.text(text));
    }
}

impl Cell for Word {
    fn put(&self, cells: &mut impl Cells) {
        escaped(self.used(), |text| cells.text(text));
    }
}

impl Cell for &'static str {
    fn put(&self, cells: &mut impl Cells) {
        cells.text(self);
    }
}

impl Cell for String {
    fn put(&self, cells: &mut impl Cells) {
        cells.text(self);
    }
}

macro_rules! integers {
    ($( $type:ty: $value:expr ),* $(,)?) => { $(
        impl Cell for $type {
            fn put(&self, cells: &mut impl Cells) {
                let value: fn(&Self) -> i64 = $value;
                cells.integer(value(self));
            }
        }
    )* };
}

// Databases have signed integers. Numbers that do not fit keep their bits; only terms of refused
// orders and external references can be so large.
integers! {
    i64: |value| *value,
    u64: |value| value.cast_signed(),
    i32: |value| (*value).into(),
    u32: |value| (*value).into(),
    u16: |value| (*value).into(),
    u8: |value| (*value).into(),
    bool: |value| (*value).into(),
    Nanos: |value| value.0.cast_signed(),
    Price: |value| value.0.cast_signed(),
    OrderRef: |value| value.0.cast_signed(),
    MatchNumber: |value| value.0.cast_signed(),
    Quantity: |value| value.0.into(),
    UserRefNum: |value| value.0.into(),
    AccountId: |value| value.0.into(),
    PortId: |value| value.0.into(),
    FirmId: |value| value.0.into(),
    InstrumentId: |value| value.0.into(),
    CurrencyId: |value| value.0.into(),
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
        }
        for letter in [b'B', 0, b'\\', 200] {
            Letter(letter).put(&mut texts);
        }
        let expected = ["ACME", "a b", r"\xffodd\\", "", "", "B", "", r"\\", r"\xc8"];
        assert_eq!(texts.0, expected);
    }
}

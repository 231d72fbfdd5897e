//! Defines the structs of records, each with a list of its fields for tools that print, export,
//! filter and compare records.

pub use super::reserved::{Subfield, subfields};
use super::{
    AccountId, ClOrdId, ClientOrderId, Connection, CurrencyCode, CurrencyId, Epoch, FirmCode,
    FirmId, InstrumentId, Isin, MatchNumber, Nanos, OrderRef, PortId, PortName, Price, Quantity,
    SessionId, Symbol, UserRefNum,
};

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

/// A field in the definition of a struct.
#[derive(Clone, Copy, Debug)]
pub struct Member {
    /// The field's name.
    pub name: &'static str,
    /// Size in bytes. Records have no padding, so a field begins where the previous one ends.
    pub size: usize,
    /// How its bytes are read.
    pub form: Form,
    /// Its own fields, if it is a struct.
    pub fields: &'static [Self],
}

impl Member {
    /// A field of type `T`. The form follows from the name or the type, unless one is `given`.
    pub(super) const fn new<T: Layout>(name: &'static str, given: &[Form]) -> Self {
        let form = match (name.as_bytes(), given) {
            (b"reserved" | b"reserved2", _) => Form::Reserved,
            (_, [form, ..]) => *form,
            (_, []) => T::FORM,
        };
        Self { name, size: size_of::<T>(), form, fields: T::FIELDS }
    }
}

/// A record, or a type that records contain.
pub trait Layout {
    /// How the bytes of a field of this type are read.
    const FORM: Form = Form::Bytes;
    /// The fields of a struct, in the order of the bytes.
    const FIELDS: &'static [Member] = &[];
}

impl<T, const N: usize> Layout for [T; N] {}

macro_rules! form {
    ($form:ident: $($name:ty),*) => {
        $( impl Layout for $name { const FORM: Form = Form::$form; } )*
    };
}
form!(Unsigned: u8, u16, u32, u64, Nanos, Price, Quantity);
form!(Unsigned: FirmId, PortId, AccountId, InstrumentId, CurrencyId, Epoch, Connection);
form!(Unsigned: UserRefNum, OrderRef, MatchNumber);
form!(Signed: i32, i64);
form!(Text: Symbol, FirmCode, PortName, CurrencyCode, ClOrdId, ClientOrderId, SessionId, Isin);

/// Defines `repr(C)` structs that are `Copy`, convert from and to bytes, and have a [`Layout`].
/// `as Text` after a type gives the field that [`Form`]: a `u8` may be a number or a letter.
macro_rules! layout {
    ($(
        $(#[$attribute:meta])*
        $public:vis struct $name:ident {
            $( $(#[$doc:meta])* $visible:vis $field:ident: $type:ty $(as $form:ident)?, )*
        }
    )*) => { $(
        #[derive(Clone, Copy, Debug)]
        #[derive(zerocopy::FromBytes, zerocopy::IntoBytes)]
        #[derive(zerocopy::KnownLayout, zerocopy::Immutable)]
        #[repr(C)]
        $(#[$attribute])*
        $public struct $name {
            $( $(#[$doc])* $visible $field: $type, )*
        }

        impl $crate::types::layout::Layout for $name {
            const FIELDS: &'static [$crate::types::layout::Member] = &[$(
                $crate::types::layout::Member::new::<$type>(
                    stringify!($field),
                    &[$( $crate::types::layout::Form::$form )?],
                ),
            )*];
        }
    )* };
}
pub(super) use layout;

/// Like `layout!`, for whole records: they are aligned to a line.
macro_rules! record {
    ($( $(#[$attribute:meta])* $public:vis struct $name:ident $fields:tt )*) => {
        $crate::types::layout::layout! {
            $( $(#[$attribute])* #[repr(align(64))] $public struct $name $fields )*
        }
    };
}
pub(super) use record;

/// A pattern for the events of these kinds. It takes the place of `_` in a `match` that must be
/// revisited for every new kind of event.
#[doc(hidden)]
#[macro_export]
macro_rules! events {
    ($( $kind:ident )+) => { $( $crate::types::event::Event::$kind(_) )|+ };
}

/// Like [`events!`], for commands.
#[doc(hidden)]
#[macro_export]
macro_rules! commands {
    ($( $kind:ident )+) => { $( $crate::types::command::Command::$kind(_) )|+ };
}

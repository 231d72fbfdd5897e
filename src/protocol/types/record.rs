//! Records: the units that rings, logs and the administrative protocol carry.
//!
//! A record is a whole number of 64-byte lines. The first byte is the record's kind, the second its
//! number of lines, so a reader can skip a kind it does not know.

use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A 64-byte unit of a record, aligned to a cache line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(64))]
pub struct Line(pub [u8; 64]);

/// Bytes in a line.
pub const LINE_BYTES: usize = 64;
/// The longest record, in lines: a 128-byte order followed by a 36-character client id.
pub const RECORD_LINES_MAX: usize = 3;

impl Line {
    /// A line of zeroes.
    pub const ZERO: Self = Self([0; LINE_BYTES]);

    /// The bytes of consecutive lines.
    #[must_use]
    pub fn bytes(lines: &[Self]) -> &[u8] {
        lines.as_bytes()
    }

    /// The bytes of consecutive lines, writable.
    #[must_use]
    pub fn bytes_mut(lines: &mut [Self]) -> &mut [u8] {
        lines.as_mut_bytes()
    }
}

impl Default for Line {
    fn default() -> Self {
        Self::ZERO
    }
}

/// A record type of fixed layout: a whole number of lines that begins with kind and size.
pub trait Record: FromBytes + IntoBytes + KnownLayout + Immutable + Sized {
    /// The kind: the first byte of every record of this type.
    const KIND: u8;
    /// The size in lines.
    const LINES: u8;

    /// The record as lines, to copy into a ring or a log.
    #[must_use]
    fn lines(&self) -> &[Line] {
        <[Line]>::ref_from_bytes(self.as_bytes()).expect("a record is whole, aligned lines")
    }

    /// The record that begins at `lines[0]`, `None` if there are too few lines. The kind is not
    /// checked.
    #[must_use]
    fn view(lines: &[Line]) -> Option<&Self> {
        let whole = lines.get(..usize::from(Self::LINES))?;
        Self::ref_from_bytes(whole.as_bytes()).ok()
    }
}

/// Why lines cannot be read as a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// There are no lines, or fewer than the record's size byte says.
    #[error("record is cut short")]
    Short,
    /// The size byte is zero, above [`RECORD_LINES_MAX`], or too small for the kind.
    #[error("record of kind {kind} has an invalid size of {lines} lines")]
    Lines {
        /// The kind byte.
        kind: u8,
        /// The size byte.
        lines: u8,
    },
    /// This log has no record of this kind.
    #[error("unknown record kind {0}")]
    Kind(u8),
}

/// Splits `lines` into the first record and the rest.
///
/// # Errors
/// [`RecordError`] when the size byte is out of range or larger than the number of lines.
#[inline]
pub fn split_record(lines: &[Line]) -> Result<(&[Line], &[Line]), RecordError> {
    let first = lines.first().ok_or(RecordError::Short)?;
    let kind = first.0[0];
    let count = first.0[1];
    if count == 0 || usize::from(count) > RECORD_LINES_MAX {
        return Err(RecordError::Lines { kind, lines: count });
    }
    lines.split_at_checked(usize::from(count)).ok_or(RecordError::Short)
}

/// Both enums are exhaustive, so that the compiler names each reader that must know a new kind.
/// of the table has a kind's number, its type, and its size in lines.
///
/// Both enums are exhaustive, so that a new kind breaks the build of each reader that matches.
macro_rules! records {
    (
        $(#[$kind_doc:meta])* $kind:ident
        $(#[$view_doc:meta])* $view:ident
        $( $number:literal $name:ident [$lines:literal] )*
    ) => {
        $(#[$kind_doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum $kind {
            $( #[doc = concat!("See [`", stringify!($name), "`].")] $name = $number, )*
        }

        impl $kind {
            /// Every kind, in the order of its number.
            pub const ALL: &[Self] = &[$( Self::$name, )*];

            /// The kind with this number.
            #[must_use]
            pub const fn from_number(number: u8) -> Option<Self> {
                match number {
                    $( $number => Some(Self::$name), )*
                    _ => None,
                }
            }

            /// Lines of a record of this kind.
            #[must_use]
            pub const fn lines(self) -> u8 {
                match self {
                    $( Self::$name => $name::LINES, )*
                }
            }

            /// The fields of a record of this kind.
            #[doc(hidden)]
            #[must_use]
            pub const fn fields(self) -> &'static [$crate::types::layout::Member] {
                match self {
                    $( Self::$name => <$name as $crate::types::layout::Layout>::FIELDS, )*
                }
            }
        }

        $(#[$view_doc])*
        #[derive(Clone, Copy, Debug)]
        pub enum $view<'a> {
            $( #[doc = concat!("See [`", stringify!($name), "`].")] $name(&'a $name), )*
        }

        impl<'a> $view<'a> {
            /// The record that begins at `lines[0]`.
            ///
            /// # Errors
            /// [`RecordError`] for an unknown kind or too few lines.
            #[inline]
            pub fn parse(lines: &'a [Line]) -> Result<Self, RecordError> {
                let (record, _) = split_record(lines)?;
                let kind = record[0].0[0];
                let count = record[0].0[1];
                let short = RecordError::Lines { kind, lines: count };
                match kind {
                    $( $number => Ok(Self::$name($name::view(record).ok_or(short)?)), )*
                    _ => Err(RecordError::Kind(kind)),
                }
            }
        }

        $(
            impl Record for $name {
                const KIND: u8 = $number;
                const LINES: u8 = $lines;
            }
            const _: () = assert!(size_of::<$name>() == $lines * LINE_BYTES);
            const _: () = assert!(align_of::<$name>() == LINE_BYTES);
        )*
    };
}
pub(super) use records;

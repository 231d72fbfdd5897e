//! The event that reports a write to the registry.

use std::mem::offset_of;

use super::{EventHeader, TimePassed};
use crate::types::layout::record;
use crate::types::{Line, PutAction, Record, Table};

record! {
    /// A row of the registry was stored or deleted, or a note was made. All rows are repeated at
    /// the start of each day.
    ///
    /// The data is the key, followed by the value. If it is too long for one event, it continues in
    /// the events that follow directly. Only the last is in the stream of the port that asked.
    pub struct RowPut {
        /// Common fields.
        pub header: EventHeader,
        /// The current second of log time, as in [`TimePassed`].
        pub second: u64,
        /// The request that caused the event, 0 = none.
        pub request: u64,
        /// The sequence of the command that wrote the row.
        pub version: u64,
        /// Bytes of data in the events before this one.
        pub offset: u16,
        /// Bytes of key and value together.
        pub length: u16,
        /// A [`Table`].
        pub table: u8,
        /// A [`PutAction`].
        pub action: u8 as Text,
        /// Length of the key.
        pub key_bytes: u8,
        /// Zero.
        pub reserved: u8,
        /// This event's part of key and value, padded with zeroes.
        pub data: [u8; Self::DATA_BYTES],
    }
}

const _: () = assert!(offset_of!(RowPut, second) == offset_of!(TimePassed, second));

impl RowPut {
    /// Bytes of data in one event.
    pub const DATA_BYTES: usize = 120;

    /// The event that begins at `lines[0]`, if it is of this kind.
    #[must_use]
    #[inline]
    pub fn of(lines: &[Line]) -> Option<&Self> {
        if lines.first()?.0[0] == Self::KIND { Self::view(lines) } else { None }
    }

    /// The row's table.
    #[must_use]
    pub const fn table(&self) -> Table {
        Table(self.table)
    }

    /// The action that was carried out.
    #[must_use]
    pub fn action(&self) -> Option<PutAction> {
        PutAction::from_byte(self.action)
    }

    /// The used bytes of `data`.
    #[must_use]
    pub fn part(&self) -> &[u8] {
        let left = usize::from(self.length.saturating_sub(self.offset));
        &self.data[..left.min(Self::DATA_BYTES)]
    }

    /// Whether the data ends in this event.
    #[must_use]
    pub fn is_last(&self) -> bool {
        usize::from(self.offset) + Self::DATA_BYTES >= usize::from(self.length)
    }

    /// Key and value, if this one event has both.
    #[must_use]
    pub fn whole(&self) -> Option<(&[u8], &[u8])> {
        let parts = self.part().split_at_checked(self.key_bytes.into());
        parts.filter(|_| self.offset == 0 && self.is_last())
    }
}

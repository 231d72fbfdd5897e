//! The command that writes to the registry.

use super::CommandHeader;
use crate::types::layout::record;
use crate::types::{Nanos, PutAction, Table};

record! {
    /// Stores or deletes a row of the registry, if the row has the expected version; or emits a
    /// note. The row's new version is the sequence of this command.
    ///
    /// The data is the key, followed by the value. If it is too long for one command, commands with
    /// the action [`PutAction::Part`] come first. They have no effect and get no answer.
    pub struct Put {
        /// Common fields.
        pub header: CommandHeader,
        /// A random number that the answer repeats, 0 = none. A repetition of one of the latest
        /// requests is answered again and not carried out.
        pub request: u64,
        /// The row's version, [`Put::ABSENT`] or [`Put::ANY`].
        pub expected: u64,
        /// Bytes of data in the parts before this command.
        pub offset: u16,
        /// A [`Table`].
        pub table: u8,
        /// A [`PutAction`].
        pub action: u8 as Text,
        /// Length of the key.
        pub key_bytes: u8,
        /// Bytes of `data` that are used; the others are zero.
        pub data_bytes: u8,
        /// Zero.
        pub reserved: [u8; 2],
        /// This command's part of key and value.
        pub data: [u8; Self::DATA_BYTES],
    }
}

impl Put {
    /// Bytes of data in one command.
    pub const DATA_BYTES: usize = 144;
    /// The most bytes of a key and its value together.
    pub const BYTES_MAX: usize = u16::MAX as usize;
    /// Expects that there is no such row.
    pub const ABSENT: u64 = 0;
    /// Expects nothing.
    pub const ANY: u64 = u64::MAX;

    /// The commands of one write, as the node itself sends them.
    ///
    /// # Panics
    /// If the key has more than 255 bytes, or key and value more than [`Put::BYTES_MAX`].
    #[must_use]
    pub fn parts(
        table: Table,
        key: &[u8],
        action: PutAction,
        expected: u64,
        value: &[u8],
    ) -> Vec<Self> {
        let all = [key, value].concat();
        assert!(all.len() <= Self::BYTES_MAX, "the value is too long");
        let count = all.len().div_ceil(Self::DATA_BYTES).max(1);
        let part = |index: usize| {
            let offset = index * Self::DATA_BYTES;
            let used = &all[offset..all.len().min(offset + Self::DATA_BYTES)];
            let mut data = [0; Self::DATA_BYTES];
            data[..used.len()].copy_from_slice(used);
            Self {
                header: CommandHeader::internal::<Self>(Nanos::ZERO),
                request: 0,
                expected,
                offset: u16::try_from(offset).expect("at most BYTES_MAX"),
                table: table.0,
                action: if index + 1 == count { action } else { PutAction::Part }.byte(),
                key_bytes: u8::try_from(key.len()).expect("a key has at most 255 bytes"),
                data_bytes: u8::try_from(used.len()).expect("at most DATA_BYTES"),
                reserved: [0; 2],
                data,
            }
        };
        (0..count).map(part).collect()
    }

    /// Whether the length of the data is in range, and all unused bytes are zero.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        let unused = self.data.get(self.data_bytes.into()..);
        self.reserved == [0; 2] && unused.is_some_and(|unused| unused.iter().all(|&byte| byte == 0))
    }
}

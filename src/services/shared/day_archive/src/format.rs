//! The formats of an archive. They have the same tables and names of files.

use std::hash::Hasher as _;

use rialto_text::hex;
use ring::digest::{Context, SHA256};
use twox_hash::XxHash3_64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// The logs as they are, and SHA-256 for values.
    Rows = 1,
    /// The logs in columns, and XXH3 for values.
    Columns = 2,
}

impl Format {
    /// The format of a day that starts under this version of the rules. Until version 5 is active,
    /// a host may run a release that reads only the first.
    pub(crate) const fn under(version: u32) -> Self {
        if version < 5 { Self::Rows } else { Self::Columns }
    }

    pub(crate) fn of_number(number: u32) -> Option<Self> {
        [Self::Rows, Self::Columns].into_iter().find(|it| *it as u32 == number)
    }
}

/// The hash of a file's values. It finds faults of an encoder; the file's SHA-256 finds forgery.
pub(crate) enum ValueHash {
    Sha256(Box<Context>),
    Xxh3(Box<XxHash3_64>),
}

impl std::fmt::Debug for ValueHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text())
    }
}

impl ValueHash {
    pub(crate) fn new(format: Format) -> Self {
        match format {
            Format::Rows => Self::Sha256(Box::new(Context::new(&SHA256))),
            Format::Columns => Self::Xxh3(Box::default()),
        }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Sha256(hash) => hash.update(bytes),
            Self::Xxh3(hash) => hash.write(bytes),
        }
    }

    pub(crate) fn text(&self) -> String {
        match self {
            Self::Sha256(hash) => hex::encode(hash.clone().finish().as_ref()),
            Self::Xxh3(hash) => format!("{:016x}", hash.finish()),
        }
    }
}

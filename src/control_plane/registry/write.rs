//! One write to the registry, and the commands that carry it.

use std::fmt;

use rialto_protocol::types::command::Put;
use rialto_protocol::types::{Line, PutAction, Record, Table};
use serde::Serialize;

use super::limits::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
use super::seal::seal;
use super::{Grant, RegistryError};

/// The condition of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expect {
    /// There is no such row.
    Absent,
    /// The row has this version.
    Version(u64),
    /// None.
    Any,
}

impl From<Option<u64>> for Expect {
    fn from(version: Option<u64>) -> Self {
        version.map_or(Self::Absent, Self::Version)
    }
}

/// A write. The engine carries it out completely or not at all.
#[derive(Clone)]
pub struct Write {
    pub(crate) table: Table,
    pub(crate) key: String,
    action: PutAction,
    expect: Expect,
    /// `None` if the value has no form in JSON.
    value: Option<Vec<u8>>,
}

impl Write {
    /// Stores a row.
    #[must_use]
    pub fn store<T: Serialize>(table: Table, key: &str, expect: Expect, value: &T) -> Self {
        Self { value: serde_json::to_vec(value).ok(), ..Self::store_bytes(table, key, expect, &[]) }
    }

    /// Stores a row whose value is these bytes.
    #[must_use]
    pub fn store_bytes(table: Table, key: &str, expect: Expect, value: &[u8]) -> Self {
        let key = key.to_owned();
        let value = Some(value.to_vec());
        Self { table, key, action: PutAction::Store, expect, value }
    }

    /// Deletes a row.
    #[must_use]
    pub fn delete(table: Table, key: &str, expect: Expect) -> Self {
        Self { action: PutAction::Delete, ..Self::store_bytes(table, key, expect, &[]) }
    }

    /// Puts a value into the event log, and stores no row. A full table does not refuse it.
    #[must_use]
    pub fn note<T: Serialize>(table: Table, key: &str, value: &T) -> Self {
        Self { action: PutAction::Note, ..Self::store(table, key, Expect::Any, value) }
    }

    /// The records with which the node itself makes this write.
    ///
    /// # Errors
    /// [`RegistryError::TooLong`] or [`RegistryError::NoKey`].
    pub fn commands(&self, grant: &Grant) -> Result<Vec<Line>, RegistryError> {
        Ok(self.parts(grant)?.iter().flat_map(Record::lines).copied().collect())
    }

    pub(crate) fn parts(&self, grant: &Grant) -> Result<Vec<Put>, RegistryError> {
        let &Self { table, ref key, action, expect, ref value } = self;
        let why = "its value has no form in JSON";
        let invalid = || RegistryError::Unreadable { table, key: key.clone(), why };
        let value = value.as_ref().ok_or_else(invalid)?;
        if key.len() > KEY_BYTES_MAX || value.len() > VALUE_BYTES_MAX {
            return Err(RegistryError::TooLong { table });
        }
        let stored = match action {
            PutAction::Delete => Vec::new(),
            _ => seal(grant, (table, key), value)?,
        };
        let expected = match expect {
            Expect::Absent => Put::ABSENT,
            Expect::Version(version) => version,
            Expect::Any => Put::ANY,
        };
        Ok(Put::parts(table, key.as_bytes(), action, expected, &stored))
    }
}

/// Without the value, which may be a secret.
impl fmt::Debug for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {:?} of {}, {:?}", self.action, self.key, self.table, self.expect)
    }
}

//! The rows of the registry in memory, as the event log reports them.

use std::collections::BTreeMap;

use rialto_engine::Engine;
use rialto_protocol::types::event::{RowPut, VersionActivated};
use rialto_protocol::types::{KeyId, Line, PutAction, Record as _, Rules, Table};
use serde::de::DeserializeOwned;

use super::seal::{key_of, open};
use super::{Grant, RegistryError};

/// A value, and the sequence of the command that wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row<T> {
    /// Rises with each write; never 0.
    pub version: u64,
    /// The value.
    pub value: T,
}

/// A write that the log reports. [`Registry::value`] gives its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The row's table.
    pub table: Table,
    /// The row's key.
    pub key: String,
    /// The sequence of the command.
    pub version: u64,
    /// The kind of the change.
    pub kind: ChangeKind,
    stored: Vec<u8>,
}

/// The kinds of write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// The row was stored.
    Stored,
    /// The row was deleted.
    Deleted,
    /// A note was made, which is no row.
    Noted,
}

/// The rows. Sealed values stay encrypted until they are asked for, so a value under a retired key
/// does no harm once a later write has replaced it.
#[derive(Clone, Debug)]
pub struct Registry {
    grant: Grant,
    tables: BTreeMap<Table, BTreeMap<String, Row<Vec<u8>>>>,
    /// The data of the events so far of a long value.
    parts: Vec<u8>,
    rules: Rules,
    /// The highest version in any table.
    pub(crate) newest: u64,
}

impl Registry {
    /// An empty registry that keeps all tables.
    #[must_use]
    pub fn new(grant: Grant) -> Self {
        Self::of_tables(grant, &all_tables())
    }

    /// An empty registry that ignores the other tables.
    #[must_use]
    pub fn of_tables(grant: Grant, tables: &[Table]) -> Self {
        let tables = tables.iter().map(|&table| (table, BTreeMap::new())).collect();
        Self { grant, tables, parts: Vec::new(), rules: Rules::FIRST, newest: 0 }
    }

    /// The rows of an engine.
    #[must_use]
    pub fn of_engine(engine: &Engine, grant: Grant) -> Self {
        Self::new(grant).with_rows_of(engine)
    }

    /// This registry, with the rows that an engine has in its tables.
    #[must_use]
    pub fn with_rows_of(mut self, engine: &Engine) -> Self {
        self.rules = Rules::of(engine.version());
        engine.show_rows(&mut |event| drop(self.learn(event)));
        self
    }

    /// Forgets all rows.
    pub(crate) fn clear(&mut self) {
        *self =
            Self::of_tables(self.grant.clone(), &self.tables.keys().copied().collect::<Vec<_>>());
    }

    /// Takes the next record of the event log. All records from the beginning of the log or the
    /// start of a day on give all rows. Returns the write that the record completes; the repetition
    /// of a known row at the start of a day is none.
    pub fn learn(&mut self, event: &[Line]) -> Option<Change> {
        if event.first()?.0[0] == VersionActivated::KIND {
            self.rules = Rules::of(VersionActivated::view(event)?.version);
        }
        self.learn_row(RowPut::of(event)?)
    }

    fn learn_row(&mut self, event: &RowPut) -> Option<Change> {
        let table = event.table();
        let version = event.version;
        if event.is_last() {
            self.newest = self.newest.max(version);
        }
        let rows = self.tables.get_mut(&table)?;
        if event.offset == 0 {
            self.parts.clear();
        }
        // A reader that began inside a value skips the rest of it.
        if self.parts.len() != usize::from(event.offset) {
            return None;
        }
        self.parts.extend_from_slice(event.part());
        let data = event.is_last().then(|| std::mem::take(&mut self.parts))?;
        let (key, stored) = data.split_at_checked(event.key_bytes.into())?;
        let key = String::from_utf8_lossy(key).into_owned();
        let stored = stored.to_vec();
        let kind = match event.action()? {
            PutAction::Store => {
                let before = rows.insert(key.clone(), Row { version, value: stored.clone() });
                before.is_none_or(|row| row.version != version).then_some(ChangeKind::Stored)?
            }
            PutAction::Delete => rows.remove(&key).map(|_| ChangeKind::Deleted)?,
            PutAction::Note => ChangeKind::Noted,
            _ => return None,
        };
        Some(Change { table, key, version, kind, stored })
    }

    /// Whether the log has a registry: version 3 of the rules is active.
    #[must_use]
    pub const fn is_active(&self) -> bool {
        self.rules.has_registry()
    }

    /// The version of a row.
    #[must_use]
    pub fn version(&self, table: Table, key: &str) -> Option<u64> {
        self.stored(table, key).map(|row| row.version)
    }

    /// The keys of a table's rows, in order.
    pub fn keys(&self, table: Table) -> impl Iterator<Item = &str> {
        self.tables.get(&table).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// A row.
    ///
    /// # Errors
    /// [`RegistryError::NoKey`] or [`RegistryError::Unreadable`].
    pub fn get<T: DeserializeOwned>(
        &self,
        table: Table,
        key: &str,
    ) -> Result<Option<Row<T>>, RegistryError> {
        let Some(Row { version, value }) = self.bytes(table, key)? else { return Ok(None) };
        Ok(Some(Row { version, value: decode((table, key), &value)? }))
    }

    /// A row whose value is decrypted but not parsed.
    ///
    /// # Errors
    /// As [`Registry::get`].
    pub fn bytes(&self, table: Table, key: &str) -> Result<Option<Row<Vec<u8>>>, RegistryError> {
        let Some(row) = self.stored(table, key) else { return Ok(None) };
        Ok(Some(Row { version: row.version, value: open(&self.grant, (table, key), &row.value)? }))
    }

    /// All rows of a table, in the order of their keys.
    ///
    /// # Errors
    /// As [`Registry::get`].
    pub fn rows<T: DeserializeOwned>(
        &self,
        table: Table,
    ) -> Result<Vec<(String, Row<T>)>, RegistryError> {
        let row = |key: &str| Some(self.get(table, key).transpose()?.map(|row| (key.into(), row)));
        self.keys(table).filter_map(row).collect()
    }

    /// The value that a change stored or noted; `None` if it deleted the row.
    ///
    /// # Errors
    /// As [`Registry::get`].
    pub fn value<T: DeserializeOwned>(&self, change: &Change) -> Result<Option<T>, RegistryError> {
        if change.kind == ChangeKind::Deleted {
            return Ok(None);
        }
        let place = (change.table, change.key.as_str());
        decode(place, &open(&self.grant, place, &change.stored)?).map(Some)
    }

    /// Table and key of each sealed row, with the cluster key that it needs.
    pub fn sealed(&self) -> impl Iterator<Item = (Table, &str, KeyId)> {
        self.tables.iter().filter(|(table, _)| table.is_sealed()).flat_map(|(&table, rows)| {
            rows.iter().filter_map(move |(key, row)| Some((table, &**key, key_of(&row.value)?)))
        })
    }

    fn stored(&self, table: Table, key: &str) -> Option<&Row<Vec<u8>>> {
        self.tables.get(&table)?.get(key)
    }
}

/// Every table.
#[must_use]
pub fn all_tables() -> Vec<Table> {
    (0..).map(Table).take(Table::COUNT).collect()
}

fn decode<T: DeserializeOwned>(
    (table, key): (Table, &str),
    json: &[u8],
) -> Result<T, RegistryError> {
    // The parser's message may quote the value.
    let why = "this program does not know the form of its value";
    serde_json::from_slice(json).map_err(|_| RegistryError::Unreadable {
        table,
        key: key.to_owned(),
        why,
    })
}

//! API keys of accounts, in the file that `rialto api serve --keys` reads.

use std::path::Path;

use toml_edit::{Array, ArrayOfTables, DocumentMut, Item, Table, value};

use crate::error::DeskError;
use crate::files::{DENY_ALL_BUT_GROUP_READ, read_private, replace};
use crate::staff::random_hex;

/// A new API key with its secret.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) id: String,
    pub(crate) secret: String,
}

/// Creates a key for an account, and revokes the account's other keys.
pub(crate) fn rotate(path: &Path, account: u32, may_trade: bool) -> Result<Key, DeskError> {
    let mut file = read_private(path, DENY_ALL_BUT_GROUP_READ)?;
    let key = Key { id: random_hex::<8>()?, secret: random_hex::<32>()? };
    let keys = keys(&mut file, path)?;
    keys.retain(|key| !belongs_to(key, account));
    let mut entry = Table::new();
    entry["id"] = value(&key.id);
    entry["secret"] = value(&key.secret);
    entry["account"] = value(i64::from(account));
    let scopes: &[&str] = if may_trade { &["read", "trade"] } else { &["read"] };
    entry["scopes"] = value(scopes.iter().copied().collect::<Array>());
    keys.push(entry);
    replace(path, &file.to_string(), |_| Ok(()))?;
    Ok(key)
}

/// Suspends or reinstates the keys of an account.
pub(crate) fn suspend(path: &Path, account: u32, is_suspended: bool) -> Result<(), DeskError> {
    let mut file = read_private(path, DENY_ALL_BUT_GROUP_READ)?;
    let mut count = 0;
    for key in keys(&mut file, path)?.iter_mut().filter(|key| belongs_to(key, account)) {
        count += 1;
        if is_suspended {
            key["suspended"] = value(true);
        } else {
            key.remove("suspended");
        }
    }
    if count == 0 { Ok(()) } else { replace(path, &file.to_string(), |_| Ok(())) }
}

fn keys<'a>(file: &'a mut DocumentMut, path: &Path) -> Result<&'a mut ArrayOfTables, DeskError> {
    let keys = file.entry("key").or_insert(Item::ArrayOfTables(ArrayOfTables::new()));
    keys.as_array_of_tables_mut().ok_or_else(|| DeskError::Content {
        path: path.to_owned(),
        why: "write each key as a table [[key]], as `rialto api key` does".to_owned(),
    })
}

fn belongs_to(key: &Table, account: u32) -> bool {
    key.get("account").and_then(Item::as_integer) == Some(i64::from(account))
}

//! API keys of accounts: rows of a venue's registry, or else the file that
//! `rialto api serve --keys` reads.

use std::collections::BTreeSet;
use std::path::Path;

use rialto_control_plane::registry::api_keys::{self as rows, ApiKey};
use toml_edit::{Array, ArrayOfTables, DocumentMut, Item, Table, value};

use crate::desk::{Credential, Desk};
use crate::error::DeskError;
use crate::files::{
    DENY_ALL_BUT_GROUP_READ, mode_for_group, read_private, refuse_marker, replace,
    replace_or_create,
};
use crate::staff::random_hex;

impl Desk {
    /// Whether this desk keeps API keys.
    pub(crate) const fn has_keys(&self) -> bool {
        self.args.api_keys.is_some() || self.grant.is_some()
    }

    fn keys_file(&self) -> Result<&Path, DeskError> {
        self.args.api_keys.as_deref().ok_or(DeskError::Without("--api-keys"))
    }

    /// Creates a key for an account, and revokes the account's other keys.
    pub(crate) fn rotate_key(
        &self,
        account: u32,
        may_trade: bool,
    ) -> Result<Credential, DeskError> {
        let mut audit_log = self.audit_log();
        audit_log.follow()?;
        let Some(ledger) = audit_log.ledger() else {
            return rotate(self.keys_file()?, account, may_trade);
        };
        let mut key = ApiKey::generate(account, may_trade)?;
        ledger.change(|registry, writer| rows::rotate(registry, writer, &mut key))?;
        Ok(Credential {
            id: key.id,
            secret: key.secret.unwrap_or_default(),
            networks: key.networks,
        })
    }

    /// Suspends or reinstates the keys of an account.
    pub(crate) fn suspend_keys(&self, account: u32, is_on: bool) -> Result<(), DeskError> {
        let mut audit_log = self.audit_log();
        audit_log.follow()?;
        let Some(ledger) = audit_log.ledger() else {
            return suspend(self.keys_file()?, account, is_on);
        };
        ledger.change(|registry, writer| rows::suspend(registry, writer, account, is_on))
    }

    /// The effect that [`Desk::rotate_key`] would have now, in words.
    pub(crate) fn describe_key(&self, account: u32, may_trade: bool) -> Result<String, DeskError> {
        let (networks, ids) = match self.audit_log().ledger() {
            Some(ledger) => {
                let old = rows::of_account(ledger.registry(), account)?;
                let networks = rows::inherited_networks(&old, may_trade);
                (networks, old.into_iter().map(|row| row.value.id).collect())
            }
            None => networks_and_ids(self.keys_file()?, account, may_trade)?,
        };
        let list = |items: Vec<String>, none: &str| {
            if items.is_empty() { none.to_owned() } else { items.join(", ") }
        };
        let (networks, ids) = (list(networks, "any address"), list(ids, "none"));
        let kind = if may_trade { "trading" } else { "read-only" };
        Ok(format!(
            "create a {kind} key for account {account}, usable from {networks}\n\
             revoke all other keys of the account; at the proposal: {ids}"
        ))
    }
}

/// Creates a key for an account, and revokes the account's other keys. The new key keeps their
/// networks and their suspension.
fn rotate(path: &Path, account: u32, may_trade: bool) -> Result<Credential, DeskError> {
    let mut file = read_private(path, DENY_ALL_BUT_GROUP_READ)?;
    let keys = keys(&mut file, path)?;
    let old: Vec<_> = keys.iter().filter(|key| belongs_to(key, account)).collect();
    let is_suspended =
        old.iter().any(|key| key.get("suspended").and_then(Item::as_bool) == Some(true));
    let networks =
        inherited_networks(&old, may_trade).ok_or_else(|| bad_networks(path, account))?;
    let key = Credential { id: random_hex::<8>()?, secret: random_hex::<32>()?, networks };
    keys.retain(|key| !belongs_to(key, account));
    let mut entry = Table::new();
    entry["id"] = value(&key.id);
    entry["secret"] = value(&key.secret);
    entry["account"] = value(i64::from(account));
    let scopes: &[&str] = if may_trade { &["read", "trade"] } else { &["read"] };
    entry["scopes"] = value(scopes.iter().copied().collect::<Array>());
    if !key.networks.is_empty() {
        entry["networks"] = value(key.networks.iter().collect::<Array>());
    }
    if is_suspended {
        entry["suspended"] = value(true);
    }
    keys.push(entry);
    replace_or_create(path, &file.to_string(), mode_for_group(path), |_| Ok(()))?;
    Ok(key)
}

/// The networks that [`rotate`] would give a key now, and the ids of the keys that it would revoke.
fn networks_and_ids(
    path: &Path,
    account: u32,
    may_trade: bool,
) -> Result<(Vec<String>, Vec<String>), DeskError> {
    let mut file = read_private(path, DENY_ALL_BUT_GROUP_READ)?;
    let old: Vec<_> =
        keys(&mut file, path)?.iter().filter(|key| belongs_to(key, account)).collect();
    let networks =
        inherited_networks(&old, may_trade).ok_or_else(|| bad_networks(path, account))?;
    let ids = old.iter().filter_map(|key| key.get("id")?.as_str());
    Ok((networks, ids.map(str::to_owned).collect()))
}

fn bad_networks(path: &Path, account: u32) -> DeskError {
    let why =
        format!("the networks of account {account} must be a list such as [\"192.0.2.0/24\"]");
    DeskError::Content { path: path.to_owned(), why }
}

/// The networks of a key that replaces the keys `old`. It trades only from where they could trade,
/// and is limited if any of them was. `None` if a list of networks is malformed.
fn inherited_networks(old: &[&Table], may_trade: bool) -> Option<Vec<String>> {
    let (mut all, mut trading) = (BTreeSet::new(), BTreeSet::new());
    for key in old {
        let networks = strings(key, "networks")?;
        if may_trade && strings(key, "scopes").is_some_and(|scopes| scopes.contains(&"trade")) {
            trading.extend(networks.clone());
        }
        all.extend(networks);
    }
    Some(if trading.is_empty() { all } else { trading }.into_iter().map(str::to_owned).collect())
}

/// A list of strings in a key's table; `None` if `name` is something else.
fn strings<'a>(key: &'a Table, name: &str) -> Option<Vec<&'a str>> {
    let Some(list) = key.get(name) else { return Some(Vec::new()) };
    list.as_array()?.iter().map(toml_edit::Value::as_str).collect()
}

/// Suspends or reinstates the keys of an account.
fn suspend(path: &Path, account: u32, is_suspended: bool) -> Result<(), DeskError> {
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
    refuse_marker(file, path)?;
    let keys = file.entry("key").or_insert(Item::ArrayOfTables(ArrayOfTables::new()));
    let invalid = |why: String| DeskError::Content { path: path.to_owned(), why };
    let keys = keys.as_array_of_tables_mut().ok_or_else(|| {
        invalid("write each key as a table [[key]], as `rialto api key` does".to_owned())
    })?;
    // A key without an account may be the one that is to be revoked.
    let ownerless = keys.iter().position(|key| !key.get("account").is_some_and(Item::is_integer));
    if let Some(index) = ownerless {
        let number = index + 1;
        return Err(invalid(format!("[[key]] number {number}: account must be a number")));
    }
    Ok(keys)
}

fn belongs_to(key: &Table, account: u32) -> bool {
    key.get("account").and_then(Item::as_integer) == Some(i64::from(account))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_key_trades_only_from_where_the_old_ones_could() {
        let key = |scope, networks| format!("[[key]]\nscopes = [\"{scope}\"]\n{networks}\n");
        let office = key("trade", "networks = [\"192.0.2.0/24\"]");
        let auditor = key("read", "networks = [\"198.51.100.0/24\"]");
        let inherited = |old: &[&str], may_trade| {
            let file: DocumentMut = old.concat().parse().unwrap();
            let old: Vec<_> = file["key"].as_array_of_tables().unwrap().iter().collect();
            inherited_networks(&old, may_trade).map(|networks| networks.join(" "))
        };
        assert_eq!(inherited(&[&key("trade", "")], true).unwrap(), "");
        assert_eq!(inherited(&[&office, &auditor], true).unwrap(), "192.0.2.0/24");
        assert_eq!(inherited(&[&office, &auditor], false).unwrap(), "192.0.2.0/24 198.51.100.0/24");
        assert_eq!(inherited(&[&key("read", ""), &office], false).unwrap(), "192.0.2.0/24");
        assert_eq!(inherited(&[&auditor], true).unwrap(), "198.51.100.0/24");
        assert_eq!(inherited(&[&key("trade", "networks = \"192.0.2.0/24\"")], true), None);
    }
}

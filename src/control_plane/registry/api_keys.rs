//! The API keys of a venue: one sealed row for each, under the key's id.
//!
//! A revoked key keeps its row, without the secret, and is never changed again. So its id is never
//! used twice, and a stale copy of a keys file cannot bring it back.

use std::collections::BTreeSet;
use std::{fmt, io};

use rialto_config::secrets::random;
use rialto_text::hex;
use serde::{Deserialize, Serialize};

use super::{Expect, Registry, RegistryError, Row, Table, Write, Writer};

/// An API key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ApiKey {
    /// The value of the header `X-API-KEY`.
    pub id: String,
    /// The account that the key belongs to.
    pub account: u32,
    /// Whether the key may trade, and not only read.
    pub may_trade: bool,
    /// The networks from which it may be used, in CIDR notation; empty means any address.
    pub networks: Vec<String>,
    /// Disables the key while its account is suspended.
    pub suspended: bool,
    /// The HMAC key of signatures; `None` once the key is revoked.
    pub secret: Option<String>,
}

impl fmt::Debug for ApiKey {
    /// Omits the secret, which must not reach the logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiKey").field("account", &self.account).finish_non_exhaustive()
    }
}

impl ApiKey {
    /// A key that is usable from any address.
    #[must_use]
    pub const fn new(id: String, secret: String, account: u32, may_trade: bool) -> Self {
        let secret = Some(secret);
        Self { id, account, may_trade, networks: Vec::new(), suspended: false, secret }
    }

    /// A key with a random id and secret.
    ///
    /// # Errors
    /// If the system gives no random bytes.
    pub fn generate(account: u32, may_trade: bool) -> io::Result<Self> {
        let mut bytes = [0; 40];
        random(&mut bytes).map_err(io::Error::other)?;
        Ok(Self::new(hex::encode(&bytes[..8]), hex::encode(&bytes[8..]), account, may_trade))
    }

    /// The write that adds this key. It is a conflict if the id has a row.
    #[must_use]
    pub fn add(&self) -> Write {
        Write::store(Table::API_KEYS, &self.id, Expect::Absent, self)
    }

    /// The write that revokes this key, whatever else has changed it meanwhile.
    #[must_use]
    pub fn revoke(&self) -> Write {
        let revoked = Self { secret: None, ..self.clone() };
        Write::store(Table::API_KEYS, &self.id, Expect::Any, &revoked)
    }
}

/// The keys of an account that are not revoked.
///
/// # Errors
/// If a row cannot be read.
pub fn of_account(registry: &Registry, account: u32) -> Result<Vec<Row<ApiKey>>, RegistryError> {
    let rows = registry.rows::<ApiKey>(Table::API_KEYS)?.into_iter().map(|(_, row)| row);
    Ok(rows.filter(|row| row.value.account == account && row.value.secret.is_some()).collect())
}

/// Suspends or reinstates the keys of an account. Returns the version of the last write, or 0.
///
/// # Errors
/// If a row cannot be read or written. The call can be repeated; after a conflict, once `registry`
/// is current.
pub fn suspend(
    registry: &Registry,
    writer: &mut Writer,
    account: u32,
    suspended: bool,
) -> Result<u64, RegistryError> {
    let mut last = 0;
    for Row { version, value } in of_account(registry, account)? {
        if value.suspended != suspended {
            // Expecting the version keeps this from undoing a revocation.
            let key = ApiKey { suspended, ..value };
            let expect = Expect::Version(version);
            last = writer.write(&Write::store(Table::API_KEYS, &key.id, expect, &key))?;
        }
    }
    Ok(last)
}

/// Adds `key`, which gets the networks and the suspension of its account's other keys, and revokes
/// those. Returns the version of the last write.
///
/// # Errors
/// If a row cannot be read or written. The call can be repeated with another key.
pub fn rotate(
    registry: &Registry,
    writer: &mut Writer,
    key: &mut ApiKey,
) -> Result<u64, RegistryError> {
    let old = of_account(registry, key.account)?;
    key.networks = inherited_networks(&old, key.may_trade);
    key.suspended = old.iter().any(|row| row.value.suspended);
    // Added first, so that a repetition still finds the networks to inherit.
    let mut last = writer.write(&key.add())?;
    for row in old {
        last = writer.write(&row.value.revoke())?;
    }
    Ok(last)
}

/// The networks of a key that replaces the keys `old`. It trades only from where they could trade,
/// and is limited if any of them was.
#[must_use]
pub fn inherited_networks(old: &[Row<ApiKey>], may_trade: bool) -> Vec<String> {
    let networks = |only_trading: bool| -> BTreeSet<&String> {
        let keys = old.iter().map(|row| &row.value).filter(|key| key.may_trade || !only_trading);
        keys.flat_map(|key| &key.networks).collect()
    };
    let alike = networks(may_trade);
    if alike.is_empty() { networks(false) } else { alike }.into_iter().cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_key_trades_only_from_where_the_old_ones_could() {
        let key = |may_trade, networks: &[&str]| ApiKey {
            networks: networks.iter().map(|&network| network.to_owned()).collect(),
            ..ApiKey::generate(1001, may_trade).unwrap()
        };
        let office = key(true, &["192.0.2.0/24"]);
        let auditor = key(false, &["198.51.100.0/24"]);
        let inherited = |old: &[&ApiKey], may_trade| {
            let rows = old.iter().map(|&key| Row { version: 1, value: key.clone() });
            inherited_networks(&rows.collect::<Vec<_>>(), may_trade).join(" ")
        };
        assert_eq!(inherited(&[&key(true, &[])], true), "");
        assert_eq!(inherited(&[&office, &auditor], true), "192.0.2.0/24");
        assert_eq!(inherited(&[&office, &auditor], false), "192.0.2.0/24 198.51.100.0/24");
        assert_eq!(inherited(&[&key(false, &[]), &office], false), "192.0.2.0/24");
        assert_eq!(inherited(&[&auditor], true), "198.51.100.0/24");
    }
}

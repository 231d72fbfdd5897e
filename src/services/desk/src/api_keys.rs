//! API keys of accounts, which are rows of the venue's registry.

use rialto_control_plane::registry::api_keys::{self as rows, ApiKey};

use crate::desk::{Credential, Desk};
use crate::error::DeskError;

impl Desk {
    /// Creates a key for an account, and revokes the account's other keys.
    pub(crate) fn rotate_key(
        &self,
        account: u32,
        may_trade: bool,
    ) -> Result<Credential, DeskError> {
        let mut audit_log = self.audit_log();
        audit_log.follow()?;
        let ledger = audit_log.ledger();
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
        let ledger = audit_log.ledger();
        ledger.change(|registry, writer| rows::suspend(registry, writer, account, is_on))
    }

    /// The effect that [`Desk::rotate_key`] would have now, in words.
    pub(crate) fn describe_key(&self, account: u32, may_trade: bool) -> Result<String, DeskError> {
        let old = rows::of_account(self.audit_log().ledger().registry(), account)?;
        let list = |items: Vec<String>, none: &str| {
            if items.is_empty() { none.to_owned() } else { items.join(", ") }
        };
        let networks = list(rows::inherited_networks(&old, may_trade), "any address");
        let ids = list(old.into_iter().map(|row| row.value.id).collect(), "none");
        let kind = if may_trade { "trading" } else { "read-only" };
        Ok(format!(
            "create a {kind} key for account {account}, usable from {networks}\n\
             revoke all other keys of the account; at the proposal: {ids}"
        ))
    }
}

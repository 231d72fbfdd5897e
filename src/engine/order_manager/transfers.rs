//! Deposits and withdrawals.

use rialto_protocol::types::command::Transfer;
use rialto_protocol::types::{AssetKind, CurrencyCode, Refusal, SuspensionCauses};

use super::changes::require;
use super::{Asset, BalanceId, OrderManager};

impl OrderManager {
    /// Carries out a transfer and returns the changed balance. Each reference is carried out once;
    /// a refused transfer does not use up its reference.
    ///
    /// # Errors
    /// The reason why the command is refused.
    pub(crate) fn transfer(&mut self, transfer: &Transfer) -> Result<BalanceId, Refusal> {
        let &Transfer { reference, amount, .. } = transfer;
        require(reference != 0 && amount != 0)?;
        self.references.check(reference)?;
        let kind = AssetKind::from_byte(transfer.asset_kind).ok_or(Refusal::Invalid)?;
        let account = self.account(transfer.account).ok_or(Refusal::Unknown)?;
        let asset = match kind {
            AssetKind::Cash => {
                let (code, rest) = transfer.asset.0.split_first_chunk().expect("4 of 8 bytes");
                require(rest.iter().all(|&byte| byte == b' '))?;
                Asset::Cash(self.currency(CurrencyCode(*code)).ok_or(Refusal::Unknown)?)
            }
            AssetKind::Shares => {
                Asset::Shares(self.instrument(transfer.asset).ok_or(Refusal::Unknown)?)
            }
        };
        if !self.references.has_room(self.rules) {
            return Err(Refusal::Capacity);
        }
        let causes = self.accounts.get(account).expect("found above").causes;
        if amount < 0 && causes.contains(SuspensionCauses::COMPLIANCE) {
            return Err(Refusal::Balance);
        }
        match asset {
            Asset::Cash(currency) if amount < 0 => {
                let left = self.wallet.copy(account, asset).available().saturating_add(amount);
                if (0..self.short_value(account, currency)).contains(&left.into()) {
                    return Err(Refusal::Balance);
                }
            }
            Asset::Shares(id) if amount > 0 => {
                let issue = self.instruments.get(id.0.into()).expect("found above").controls.issue;
                if !issue.covers(self.wallet.supply(asset).saturating_add(amount)) {
                    return Err(Refusal::Capacity);
                }
            }
            // The proceeds of a short sale may have bought them.
            Asset::Shares(id) if self.rules.short_sales_keep_shares() => {
                let currency = self.instruments.get(id.0.into()).expect("found above").currency;
                let cash = self.wallet.copy(account, Asset::Cash(currency)).total.max(0);
                if i128::from(cash) < self.short_value(account, currency) {
                    return Err(Refusal::Balance);
                }
            }
            _ => {}
        }
        let balance = self.wallet.transfer(account, asset, amount)?;
        self.references.insert(reference);
        Ok(balance)
    }

    /// Uses up a reference without a payment, as a migration does with those that version 2 has
    /// forgotten. Returns the refusal that a transfer with it gets from now on.
    pub(crate) fn remember_reference(&mut self, reference: u64) -> Refusal {
        if reference == 0 {
            return Refusal::Invalid;
        }
        if self.references.check(reference).is_ok() {
            self.references.insert(reference);
        }
        Refusal::RepeatedReference
    }
}

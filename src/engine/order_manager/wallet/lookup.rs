//! The index of balances: finds the balance of an account in an asset.

use super::super::KeyHash;
use super::super::table::index;
use super::{Asset, Balance, BalanceId, Wallet};

impl Wallet {
    /// The balance of `account` in `asset`, if it has one.
    #[must_use]
    pub fn find(&self, account: u32, asset: Asset) -> Option<BalanceId> {
        let is_it = |id| self.is(BalanceId(id), account, asset);
        self.by_key.get(key(account, asset), is_it).map(BalanceId)
    }

    /// Whether the balance is that of `account` in `asset`. Any number is allowed.
    pub(in crate::order_manager) fn is(&self, id: BalanceId, account: u32, asset: Asset) -> bool {
        let balance = self.balances.get(id.index());
        balance.is_some_and(|balance| (balance.account, balance.asset) == (account, asset))
    }

    /// The probable balance with the key of this hash, not verified; the number 0 if there is none.
    pub(crate) fn likely(&self, key: KeyHash) -> BalanceId {
        BalanceId(self.by_key.likely(key))
    }

    /// Prefetches the index entry of the balance of `account` in `asset`.
    pub(crate) fn prefetch(&self, account: u32, asset: Asset) -> KeyHash {
        self.by_key.prefetch(key(account, asset))
    }

    /// Adds all balances to the index, which is empty. Returns whether their keys are distinct.
    pub(super) fn index_balances(&mut self) -> bool {
        /// The index entry of the balance that is this many places ahead is prefetched.
        const SOON: usize = 16;
        let Self { balances, by_key, .. } = self;
        (1..).zip(balances.iter()).all(|(id, balance)| {
            if let Some(soon) = balances.get(index(id) + SOON) {
                by_key.prefetch(key(soon.account, soon.asset));
            }
            let &Balance { account, asset, .. } = balance;
            let is_it = |id| {
                let other: &Balance = &balances[index(id)];
                (other.account, other.asset) == (account, asset)
            };
            let is_new = by_key.get(key(account, asset), is_it).is_none();
            if is_new {
                by_key.insert(key(account, asset), id, |_| false);
            }
            is_new
        })
    }
}

/// The index key of the balance of `account` in `asset`.
pub(super) const fn key(account: u32, asset: Asset) -> u64 {
    let asset = match asset {
        Asset::Cash(currency) => currency.0 as u64,
        Asset::Shares(instrument) => 1 << 16 | instrument.0 as u64,
    };
    (account as u64) << 32 | asset
}

//! The audit of the wallet: adds up all balances, some at a time, and compares the sums with those
//! that were updated with each change.
//!
//! It changes no balance. It stops the node if cash or shares appeared or disappeared.

use rialto_protocol::types::{CurrencyId, InstrumentId};

use super::{Asset, Balance, Wallet, weighed};

/// The progress of an audit, which adds up the balances in their order. If a balance changes after
/// it was added, the sums are updated too.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Audit {
    /// The number of balances that are added up.
    pub(super) done: usize,
    /// The number of balances to add up next.
    due: usize,
    pub(super) sums: Sums,
}

/// Balances that are added up together, because beginning takes as long as adding up one.
const TOGETHER: usize = 16;

/// The sums of all balances: `by_asset` multiplies each amount by an odd number of its asset, so
/// that errors in two assets cannot cancel out; `hash` is [`Wallet::hash`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sums {
    pub(super) by_asset: u64,
    pub(super) hash: u64,
}

/// The net change of all balances in one asset during a move. A move (a fill, a bust or a transfer)
/// concerns one currency and one instrument, so this check costs almost nothing.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Flow {
    /// `None` before the move's first change.
    pub(super) asset: Option<Asset>,
    pub(super) sum: i64,
}

impl Flow {
    pub(super) fn add(&mut self, asset: Asset, amount: i64) {
        let first = *self.asset.get_or_insert(asset);
        assert_eq!(first, asset, "a move is of one currency and one instrument");
        self.sum += amount;
    }
}

impl Sums {
    /// Adds an amount of a balance to both sums.
    pub(super) const fn add(&mut self, account: u32, asset: Asset, amount: i64) {
        self.by_asset = self.by_asset.wrapping_add(weighed(0, asset, amount));
        self.hash = self.hash.wrapping_add(weighed(account, asset, amount));
    }
}

impl Wallet {
    /// Whether the balances have the sums that were updated with each change, and equal the supply
    /// of each asset. It reads every balance and allocates no memory.
    #[must_use]
    pub(crate) fn is_conserved(&self) -> bool {
        let mut sums = Sums::default();
        for &Balance { account, asset, total, .. } in &self.balances {
            sums.add(account, asset, total);
        }
        sums == self.kept && sums.by_asset == self.supplied()
    }

    /// Notes that `count` commands were applied. Once there are [`TOGETHER`], adds up as many
    /// balances.
    ///
    /// # Panics
    /// As [`Wallet::audit`].
    pub(crate) fn audit_after(&mut self, count: usize) {
        self.audit.due += count;
        if self.audit.due >= TOGETHER {
            self.audit(self.audit.due);
        }
    }

    /// Adds up the next `count` balances. After the last one, compares the sums with those that
    /// were updated with each change, and starts the next audit.
    ///
    /// # Panics
    /// If the sums differ.
    fn audit(&mut self, count: usize) {
        let Audit { done, mut sums, .. } = self.audit;
        let next = self.balances.len().min(done.saturating_add(count));
        for &Balance { account, asset, total, .. } in &self.balances[done..next] {
            sums.add(account, asset, total);
        }
        self.audit = Audit { done: next, sums, due: 0 };
        if next == self.balances.len() {
            assert_eq!(sums, self.kept, "balances are not conserved");
            self.audit = Audit::default();
        }
    }

    /// The value of [`Sums::by_asset`] that the supplies give.
    pub(super) fn supplied(&self) -> u64 {
        let cash = (0..).map(|id| Asset::Cash(CurrencyId(id))).zip(&self.cash_supply);
        let shares = (0..).map(|id| Asset::Shares(InstrumentId(id))).zip(&self.share_supply);
        let supplies = cash.chain(shares).map(|(asset, &supply)| weighed(0, asset, supply));
        supplies.fold(0, u64::wrapping_add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::order_manager::{BalanceId, Capacity, IndexSeed};

    const CASH: Asset = Asset::Cash(CurrencyId(1));
    const SHARES: Asset = Asset::Shares(InstrumentId(1));

    fn wallet() -> Wallet {
        Wallet::new(&Capacity { balances: 8, ..Capacity::SMALL }, IndexSeed::new([7; 16]))
    }

    fn funded(wallet: &mut Wallet, account: u32, asset: Asset, amount: i64) -> BalanceId {
        wallet.transfer(account, asset, amount).unwrap()
    }

    #[test]
    fn a_balance_or_supply_changed_outside_a_move_is_detected() {
        let mut wallet = wallet();
        let cash = funded(&mut wallet, 1, CASH, 500);
        funded(&mut wallet, 2, SHARES, 500);
        wallet.get_mut(cash).total += 1;
        assert!(!wallet.is_conserved());
        wallet.get_mut(cash).total -= 1;
        *wallet.supply_mut(SHARES) -= 1;
        assert!(!wallet.is_conserved());
    }

    #[test]
    fn an_audit_in_parts_includes_changes_of_balances_already_added() {
        let mut wallet = wallet();
        for account in 1..=4 {
            funded(&mut wallet, account, CASH, 500);
        }
        wallet.audit(3);
        wallet.transfer(1, CASH, -70).unwrap();
        wallet.transfer(4, CASH, 9).unwrap();
        funded(&mut wallet, 5, SHARES, 7);
        wallet.audit(1);
        assert_eq!(wallet.audit.done, 4);
        wallet.audit(9);
        assert_eq!(wallet.audit.done, 0, "the next audit has started");
        wallet.audit(2);
        wallet.transfer(2, CASH, 70).unwrap();
        wallet.audit(9);
        wallet.audit(2);
        wallet.start_day();
        wallet.audit(9);
    }

    #[test]
    #[should_panic(expected = "not conserved")]
    fn an_audit_in_parts_detects_a_balance_changed_outside_a_move() {
        let mut wallet = wallet();
        let cash = funded(&mut wallet, 1, CASH, 500);
        funded(&mut wallet, 2, CASH, 500);
        wallet.audit(1);
        wallet.get_mut(cash).total += 1;
        wallet.audit(9);
        wallet.audit(9);
    }
}

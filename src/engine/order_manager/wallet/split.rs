//! Splits of shares: changes all balances of an instrument, and its supply, in one step.

use super::{Asset, BalanceId, Refusal, SUPPLY_MAX, Wallet, weighed};

impl Wallet {
    /// Changes every balance in `asset` to the result of `after`, and returns the changed balances
    /// with their differences. No order is open, so nothing is held.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] if a balance or the supply would be out of range. Then nothing has
    /// changed.
    pub(crate) fn split(
        &mut self,
        asset: Asset,
        after: impl Fn(i64) -> i64,
    ) -> Result<Vec<(BalanceId, i64)>, Refusal> {
        let owned = self.balances.iter().zip(1..).filter(|(balance, _)| balance.asset == asset);
        let mut changes = Vec::new();
        let (mut supply, mut most) = (0_i128, 0_i128);
        for (balance, id) in owned {
            assert_eq!(balance.held, 0, "a split with open orders: {balance:?}");
            let total = after(balance.total);
            supply += i128::from(total);
            most = most.max(i128::from(total).abs());
            if total != balance.total {
                changes.push((BalanceId(id), i128::from(total) - i128::from(balance.total)));
            }
        }
        if supply.abs().max(most) > SUPPLY_MAX.into() {
            return Err(Refusal::Invalid);
        }
        let change = |(id, change)| (id, i64::try_from(change).expect("both ends are countable"));
        let changes: Vec<_> = changes.into_iter().map(change).collect();
        for &(id, change) in &changes {
            self.change(id, change);
            *self.supply_mut(asset) += change;
            self.kept.by_asset = self.kept.by_asset.wrapping_add(weighed(0, asset, change));
            self.flow_mut(asset).add(asset, -change);
        }
        self.end_move();
        Ok(changes)
    }
}

//! Splits and the payments of corporate actions, which change many balances in one step.

use super::{Asset, BalanceId, Refusal, SUPPLY_MAX, Wallet, weighed};

impl Wallet {
    /// The changes of accounts if `payer` pays these amounts. It must have their sum; an account
    /// that owes an amount may go into debt, as after a bust.
    pub(crate) fn check_payments(
        &self,
        cash: Asset,
        payer: u32,
        dues: impl Iterator<Item = (u32, i128)>,
    ) -> Result<Vec<(u32, i64)>, Refusal> {
        let total = |account| i128::from(self.copy(account, cash).total);
        let mut dues: Vec<_> =
            dues.filter(|&(account, due)| account != payer && due != 0).collect();
        let sum = dues.iter().fold(0_i128, |sum, (_, due)| sum.saturating_add(*due));
        if sum > total(payer).max(0) {
            return Err(Refusal::Balance);
        }
        dues.extend((sum != 0).then_some((payer, sum.saturating_neg())));
        let missing = dues.iter().filter(|(account, _)| self.find(*account, cash).is_none());
        if self.balances.len() + missing.count() > self.max {
            return Err(Refusal::Capacity);
        }
        // Bounds every partial sum of the move, too.
        let mut room = i128::from(SUPPLY_MAX);
        let in_range = |(account, due): (u32, i128)| {
            let short = i64::try_from(due).ok()?;
            room -= due.abs();
            (room >= 0 && (total(account) + due).abs() <= SUPPLY_MAX.into())
                .then_some((account, short))
        };
        dues.into_iter().map(in_range).collect::<Option<_>>().ok_or(Refusal::Invalid)
    }

    /// Makes checked payments, and returns the changed balances with their differences.
    pub(crate) fn pay(&mut self, cash: Asset, payments: &[(u32, i64)]) -> Vec<(BalanceId, i64)> {
        let pay = |&(account, amount): &(u32, i64)| {
            let id = self.open(account, cash).expect("checked");
            self.change(id, amount);
            (id, amount)
        };
        let changes = payments.iter().map(pay).collect();
        self.end_move();
        changes
    }

    /// Changes every balance in `asset` to the result of `after`, and returns the changed balances
    /// with their differences. Parked orders keep their holds until they are canceled.
    /// `remainder` gets what rounding has taken from the others.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] if a balance or the supply would be out of range. Then nothing has
    /// changed.
    pub(crate) fn split(
        &mut self,
        asset: Asset,
        after: impl Fn(i64) -> i64,
        remainder: Option<BalanceId>,
    ) -> Result<Vec<(BalanceId, i64)>, Refusal> {
        let owned = self.balances.iter().zip(1..).filter(|(balance, _)| balance.asset == asset);
        let rounded: i128 = owned.clone().map(|(it, _)| i128::from(after(it.total))).sum();
        let lost = i128::from(after(self.supply(asset))) - rounded;
        let mut changes = Vec::new();
        let mut supply = 0_i128;
        let mut most = 0_i128;
        for (balance, id) in owned {
            let total = i128::from(after(balance.total))
                + if remainder == Some(BalanceId(id)) { lost } else { 0 };
            (supply, most) = (supply + total, most.max(total.abs()));
            if total != balance.total.into() {
                changes.push((BalanceId(id), total - i128::from(balance.total)));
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

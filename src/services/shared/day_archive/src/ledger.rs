//! The ledger: opening balance, movements and balance of each account, computed from the events
//! alone.
//!
//! Where the log states a balance, the computed one must be equal. The engine keeps its own
//! balances, so this compares two independent computations.

use std::collections::BTreeMap;

use rialto_engine::order_manager::Asset;
use rialto_event_store::trades::Flow;
use rialto_protocol::types::AccountId;
use serde::{Deserialize, Serialize};

/// Movements and balance of one asset of an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Line {
    pub(crate) opening: i64,
    pub(crate) transferred: i64,
    pub(crate) traded: i64,
    pub(crate) fees: i64,
    pub(crate) balance: i64,
}

/// The ledger of all accounts.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Ledger {
    lines: BTreeMap<(AccountId, Asset), Line>,
    /// Whether the day has begun. From then on a balance that was not stated is zero.
    day_began: bool,
}

impl Ledger {
    /// Begins the day. Its start states every balance that is not zero.
    pub(crate) const fn begin_day(&mut self) {
        self.day_began = true;
    }

    /// Records a stated balance, after a transfer of `change`.
    ///
    /// # Errors
    /// If the movements so far add up to another balance.
    pub(crate) fn state(
        &mut self,
        account: AccountId,
        asset: Asset,
        change: i64,
        balance: i64,
    ) -> Result<(), String> {
        let before = balance.checked_sub(change).ok_or("a balance is out of range")?;
        let is_transfer = change != 0;
        let opening = if self.day_began && is_transfer { 0 } else { before };
        let new = Line { opening, balance: opening, ..Line::default() };
        let line = self.lines.entry((account, asset)).or_insert(new);
        if line.balance != before {
            let sum = line.balance;
            return Err(format!(
                "account {account} had {before} of {asset:?}, but the events before add up to {sum}"
            ));
        }
        // This cannot overflow beyond the stated balances: both the first and the last one fit.
        line.transferred = line.transferred.wrapping_add(change);
        line.balance = balance;
        Ok(())
    }

    /// Records a movement by a fill, bust or correction. Returns the new balance.
    ///
    /// # Errors
    /// If the sum is out of range.
    pub(crate) fn flow(
        &mut self,
        account: AccountId,
        asset: Asset,
        flow: Flow,
        amount: i64,
    ) -> Result<i64, String> {
        let line = self.lines.entry((account, asset)).or_default();
        let part = match flow {
            Flow::Trade => &mut line.traded,
            Flow::Fee => &mut line.fees,
        };
        let sums = part.checked_add(amount).zip(line.balance.checked_add(amount));
        (*part, line.balance) =
            sums.ok_or_else(|| format!("a balance of account {account} is out of range"))?;
        Ok(line.balance)
    }

    /// All lines, sorted by account and asset.
    pub(crate) fn lines(&self) -> impl Iterator<Item = (AccountId, Asset, &Line)> {
        self.lines.iter().map(|((account, asset), line)| (*account, *asset, line))
    }

    /// Checks for every asset that all fills and fees add up to zero.
    ///
    /// # Errors
    /// The first asset for which they do not.
    pub(crate) fn check_conserved(&self) -> Result<(), String> {
        let mut sums: BTreeMap<Asset, i128> = BTreeMap::new();
        for (_, asset, line) in self.lines() {
            *sums.entry(asset).or_default() += i128::from(line.traded) + i128::from(line.fees);
        }
        match sums.into_iter().find(|(_, sum)| *sum != 0) {
            Some((asset, sum)) => Err(format!("fills of {asset:?} add up to {sum}, not zero")),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::CurrencyId;

    use super::*;

    const USD: Asset = Asset::Cash(CurrencyId(1));
    const ONE: AccountId = AccountId(1);

    #[test]
    fn the_opening_balance_follows_from_the_first_stated_balance() {
        let mut ledger = Ledger::default();
        ledger.state(ONE, USD, 30, 130).unwrap();
        ledger.begin_day();
        ledger.state(ONE, USD, 0, 130).unwrap();
        assert_eq!(ledger.flow(ONE, USD, Flow::Trade, -50), Ok(80));
        assert_eq!(ledger.flow(ONE, USD, Flow::Fee, -1), Ok(79));
        ledger.state(ONE, USD, -9, 70).unwrap();
        let (_, _, line) = ledger.lines().next().unwrap();
        let expected = Line { opening: 100, transferred: 21, traded: -50, fees: -1, balance: 70 };
        assert_eq!(*line, expected);
        assert!(ledger.check_conserved().unwrap_err().contains("-51"));
    }

    #[test]
    fn a_balance_that_differs_from_the_events_is_an_error() {
        let mut ledger = Ledger::default();
        ledger.begin_day();
        ledger.state(ONE, USD, 0, 130).unwrap();
        ledger.flow(ONE, USD, Flow::Trade, -50).unwrap();
        let error = ledger.state(ONE, USD, 5, 86).unwrap_err();
        assert!(error.contains("had 81") && error.contains("add up to 80"), "{error}");
        // A balance that was not stated when the day began is an error, too.
        assert!(ledger.state(AccountId(2), USD, 5, 6).is_err());
    }
}

//! Lots of shares, for realised gains. Shares bought first are sold first (FIFO). Fees add to the
//! cost of a purchase and reduce the proceeds of a sale.

use std::collections::VecDeque;

/// The open lots of one account and instrument.
#[derive(Debug, Default)]
pub(crate) struct Lots {
    open: VecDeque<Lot>,
}

/// Shares that were bought, or sold short, in one trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Lot {
    time: i64,
    /// The remaining shares; negative if they were sold short.
    shares: i64,
    /// The cost or the proceeds of the remaining shares.
    cash: i64,
}

/// Shares that were bought and sold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gain {
    /// The time of the purchase or deposit.
    pub(crate) bought: i64,
    pub(crate) sold: i64,
    pub(crate) shares: i64,
    pub(crate) cost: i64,
    pub(crate) proceeds: i64,
}

impl Lots {
    /// Records a trade of `shares`, negative if they were sold. `cash` is the value with the fee.
    /// Passes each gain to `see`.
    pub(crate) fn trade(&mut self, time: i64, shares: i64, cash: i64, mut see: impl FnMut(Gain)) {
        let mut rest = Lot { time, shares, cash };
        while rest.shares != 0 {
            let opposite =
                self.open.front().is_some_and(|lot| (lot.shares < 0) != (rest.shares < 0));
            if !opposite {
                self.open.push_back(rest);
                return;
            }
            let Some(lot) = self.open.front_mut() else { return };
            let count = lot.shares.abs().min(rest.shares.abs());
            let (there, here) = (lot.take(count), rest.take(count));
            let (buy, sale) = if shares < 0 { (there, here) } else { (here, there) };
            see(Gain {
                bought: buy.time,
                sold: sale.time,
                shares: count,
                cost: buy.cash,
                proceeds: sale.cash,
            });
            if lot.shares == 0 {
                self.open.pop_front();
            }
        }
    }

    /// Records a deposit, whose shares have the cost 0, or a withdrawal, which takes the oldest
    /// shares.
    pub(crate) fn transfer(&mut self, time: i64, shares: i64) {
        self.trade(time, shares, 0, |_| ());
    }

    /// Records a split after which the position is `balance`. Each lot changes in proportion.
    pub(crate) fn split(&mut self, balance: i64) {
        let before: i64 = self.open.iter().map(|lot| lot.shares).sum();
        if before == 0 {
            return;
        }
        let (mut passed, mut given) = (0, 0);
        for lot in &mut self.open {
            // The next lot gets the fraction, so that the lots add up to `balance`.
            passed += lot.shares;
            let upto = i128::from(passed) * i128::from(balance) / i128::from(before);
            let upto = i64::try_from(upto).unwrap_or(balance);
            lot.shares = upto - given;
            given = upto;
        }
        self.open.retain(|lot| lot.shares != 0);
    }
}

impl Lot {
    /// Takes `count` shares out of the lot, with their part of the cash.
    fn take(&mut self, count: i64) -> Self {
        let whole = self.shares.abs();
        let part = i128::from(self.cash) * i128::from(count) / i128::from(whole);
        let cash = i64::try_from(part).expect("a part of a number that fits");
        let shares = count * self.shares.signum();
        self.shares -= shares;
        self.cash -= cash;
        Self { time: self.time, shares, cash }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trade(lots: &mut Lots, time: i64, shares: i64, cash: i64) -> Vec<(i64, i64, i64, i64, i64)> {
        let mut gains = Vec::new();
        lots.trade(time, shares, cash, |gain| {
            gains.push((gain.bought, gain.sold, gain.shares, gain.cost, gain.proceeds));
        });
        gains
    }

    #[test]
    fn what_was_bought_first_is_sold_first() {
        let mut lots = Lots::default();
        assert_eq!(trade(&mut lots, 1, 100, 1_000), []);
        assert_eq!(trade(&mut lots, 2, 50, 600), []);
        let gains = trade(&mut lots, 3, -120, 1_440);
        assert_eq!(gains, [(1, 3, 100, 1_000, 1_200), (2, 3, 20, 240, 240)]);
        // The last part of a lot has the remainder of its cost.
        assert_eq!(trade(&mut lots, 4, -30, 301), [(2, 4, 30, 360, 301)]);
    }

    #[test]
    fn a_short_sale_is_bought_back() {
        let mut lots = Lots::default();
        assert_eq!(trade(&mut lots, 1, -10, 100), []);
        assert_eq!(trade(&mut lots, 2, 15, 120), [(2, 1, 10, 80, 100)]);
        assert_eq!(trade(&mut lots, 3, -5, 50), [(2, 3, 5, 40, 50)]);
    }

    #[test]
    fn a_split_changes_the_shares_of_each_lot_and_not_what_they_cost() {
        let mut lots = Lots::default();
        trade(&mut lots, 1, 10, 100);
        trade(&mut lots, 2, 5, 60);
        lots.split(30);
        assert_eq!(trade(&mut lots, 3, -30, 300), [(1, 3, 20, 100, 200), (2, 3, 10, 60, 100)]);
        lots.transfer(4, 7);
        assert_eq!(trade(&mut lots, 5, -7, 70), [(4, 5, 7, 0, 70)]);
    }
}

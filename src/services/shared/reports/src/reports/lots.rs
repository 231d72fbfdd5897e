//! Lots of shares, for realised gains. Shares bought first are sold first (FIFO). Fees add to the
//! cost of a purchase and reduce the proceeds of a sale.

use std::collections::VecDeque;
use std::mem;

use rialto_protocol::types::STORED_NUMBER_LIMIT;

/// The open lots of one account and instrument.
#[derive(Debug, Default)]
pub(crate) struct Lots {
    open: VecDeque<Lot>,
}

/// Shares that were bought, sold short or transferred together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Lot {
    time: i64,
    /// The remaining shares; negative if they were sold short.
    shares: i64,
    /// The cost or the proceeds of the remaining shares; `None` if they were transferred.
    cash: Option<i64>,
}

/// Shares that were bought and sold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gain {
    /// The time of the purchase or deposit.
    pub(crate) bought: i64,
    pub(crate) sold: i64,
    pub(crate) shares: i64,
    /// `None` if the shares were deposited.
    pub(crate) cost: Option<i64>,
    pub(crate) proceeds: i64,
}

impl Lots {
    /// A JSON array with the time, the shares and the cash of each lot.
    pub(crate) fn text(&self) -> String {
        let lots: Vec<_> = self.open.iter().map(|lot| (lot.time, lot.shares, lot.cash)).collect();
        serde_json::to_string(&lots).expect("numbers")
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let lots: Vec<(i64, i64, Option<i64>)> = serde_json::from_str(text).ok()?;
        let lot = |(time, shares, cash)| (shares != 0).then_some(Lot { time, shares, cash });
        let lots = Self { open: lots.into_iter().map(lot).collect::<Option<_>>()? };
        let is_possible = lots.open.iter().all(|lot| lot.shares.signum() == lots.side())
            && can_add(lots.open.iter().map(|lot| lot.shares))
            && can_add(lots.open.iter().filter_map(|lot| lot.cash));
        is_possible.then_some(lots)
    }

    /// 1 for a long position, -1 for a short one, 0 for none.
    pub(crate) fn side(&self) -> i64 {
        self.open.front().map_or(0, |lot| lot.shares.signum())
    }

    /// Whether the lots have at least this many shares.
    pub(crate) fn cover(&self, mut shares: i64) -> bool {
        self.open.iter().any(|lot| {
            shares -= lot.shares.abs();
            shares <= 0
        })
    }

    pub(crate) fn append(&mut self, newer: &mut Self) {
        self.open.append(&mut newer.open);
    }

    /// All shares, those with a known cost, and that cost.
    pub(crate) fn totals(&self) -> [i64; 3] {
        self.open.iter().fold([0; 3], |[all, priced, cost], &Lot { shares, cash, .. }| match cash {
            Some(cash) => [all + shares, priced + shares, cost + cash * shares.signum()],
            None => [all + shares, priced, cost],
        })
    }

    /// Changes the position by `shares`, and passes each gain to `see`. `cash` is the value of a
    /// trade with its fee, and `None` for a deposit or a withdrawal. A withdrawal takes the oldest
    /// shares, and realises no gain.
    pub(crate) fn change(
        &mut self,
        time: i64,
        shares: i64,
        cash: Option<i64>,
        mut see: impl FnMut(Gain),
    ) {
        let mut rest = Lot { time, shares, cash };
        while rest.shares != 0 {
            let Some(lot) = self.open.front_mut().filter(|lot| (lot.shares < 0) != (shares < 0))
            else {
                self.open.push_back(rest);
                return;
            };
            let count = lot.shares.abs().min(rest.shares.abs());
            let there = lot.take(count);
            let here = rest.take(count);
            let (buy, sale) = if shares < 0 { (there, here) } else { (here, there) };
            if let Some(proceeds) = sale.cash {
                let bought = buy.time;
                let sold = sale.time;
                let cost = buy.cash;
                see(Gain { bought, sold, shares: count, cost, proceeds });
            }
            if lot.shares == 0 {
                self.open.pop_front();
            }
        }
    }

    /// Sells the fraction that a split of `new` for `old` is about to drop, for `cash`. Each lot
    /// gives its part of the cost. `None` if the cash is for no fraction of these lots.
    pub(crate) fn sell_fraction(
        &mut self,
        time: i64,
        [new, old]: [i64; 2],
        cash: i64,
    ) -> Option<Gain> {
        let all = i128::from(self.totals()[0]) * i128::from(new);
        let fraction =
            all.checked_rem(old.into()).filter(|it| it.signum() == cash.signum().into())?;
        let mut taken = Some(0);
        for lot in &mut self.open {
            let own = lot.cash.map(|cash| part(cash, fraction, all));
            lot.cash = lot.cash.zip(own).map(|(cash, own)| cash - own);
            taken = taken.zip(own).map(|(taken, own)| taken + own);
        }
        self.open.retain(|_| fraction != all);
        let (cost, proceeds) = if cash > 0 { (taken, cash) } else { (Some(-cash), taken?) };
        Some(Gain { bought: time, sold: time, shares: 0, cost, proceeds })
    }

    /// Records a split after which the position is `balance`. Each lot changes in proportion, and
    /// the sum of their costs stays. Fractions of neighbouring lots make up a share together, which
    /// has the time of the newest of them. If no share remains, the lots are closed for nothing.
    pub(crate) fn split(&mut self, time: i64, balance: i64, see: impl FnMut(Gain)) {
        let before: i64 = self.open.iter().map(|lot| lot.shares).sum();
        if before.signum() != balance.signum() || balance == 0 {
            // Only the issuer, who takes the fractions, can gain a position.
            return self.change(time, balance - before, (balance == 0).then_some(0), see);
        }
        // An old share has `old` units, and a new share `new` units.
        let old = i128::from(balance.abs());
        let new = i128::from(before.abs());
        let sign = balance.signum();
        // The share that is being made of fractions: its units so far, and their cash.
        let mut begun = 0;
        let mut begun_cash = Some(0);
        for Lot { time, shares, cash } in mem::take(&mut self.open) {
            let units = i128::from(shares.abs()) * old;
            let head = if begun == 0 { 0 } else { units.min(new - begun) };
            let whole = (units - head) / new;
            let tail = (units - head) % new;
            let head_cash = cash.map(|cash| part(cash, head, units));
            let mut rest = cash.zip(head_cash).map(|(cash, head)| cash - head);
            if head > 0 {
                begun += head;
                begun_cash = begun_cash.zip(head_cash).map(|(begun, head)| begun + head);
            }
            if begun == new {
                self.open.push_back(Lot { time, shares: sign, cash: begun_cash });
                begun = 0;
            }
            if tail > 0 {
                (begun, begun_cash) = (tail, rest.map(|rest| part(rest, tail, units - head)));
                rest = rest.zip(begun_cash).map(|(rest, tail)| rest - tail);
            }
            if whole > 0 {
                let shares = sign * i64::try_from(whole).expect("at most the balance");
                self.open.push_back(Lot { time, shares, cash: rest });
            }
        }
    }
}

impl Lot {
    /// Takes `count` shares out of the lot, with their part of the cash.
    fn take(&mut self, count: i64) -> Self {
        let cash = self.cash.map(|cash| part(cash, count.into(), self.shares.abs().into()));
        let shares = count * self.shares.signum();
        self.shares -= shares;
        self.cash = self.cash.zip(cash).map(|(all, taken)| all - taken);
        Self { time: self.time, shares, cash }
    }
}

/// Whether stored amounts are so small that their sum leaves room for later trades.
pub(crate) fn can_add(amounts: impl IntoIterator<Item = i64>) -> bool {
    let sizes = amounts.into_iter().map(i64::unsigned_abs);
    sizes.fold(0, u64::saturating_add) < STORED_NUMBER_LIMIT
}

/// The part of `cash` that belongs to `some` of `all` shares. `some` has at most 63 bits.
fn part(cash: i64, some: i128, all: i128) -> i64 {
    i64::try_from(i128::from(cash) * some / all).expect("a part of a number that fits")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Times of purchase and sale, shares, cost and proceeds.
    type Row = (i64, i64, i64, Option<i64>, i64);

    fn rows(act: impl FnOnce(&mut dyn FnMut(Gain))) -> Vec<Row> {
        let mut rows = Vec::new();
        act(&mut |gain| rows.push((gain.bought, gain.sold, gain.shares, gain.cost, gain.proceeds)));
        rows
    }

    fn trade(lots: &mut Lots, time: i64, shares: i64, cash: i64) -> Vec<Row> {
        rows(|see| lots.change(time, shares, Some(cash), see))
    }

    fn transfer(lots: &mut Lots, time: i64, shares: i64) -> Vec<Row> {
        rows(|see| lots.change(time, shares, None, see))
    }

    fn split(lots: &mut Lots, time: i64, balance: i64) -> Vec<Row> {
        rows(|see| lots.split(time, balance, see))
    }

    #[test]
    fn what_was_bought_first_is_sold_first() {
        let mut lots = Lots::default();
        assert_eq!(trade(&mut lots, 1, 100, 1_000), []);
        assert_eq!(trade(&mut lots, 2, 50, 600), []);
        let gains = trade(&mut lots, 3, -120, 1_440);
        assert_eq!(gains, [(1, 3, 100, Some(1_000), 1_200), (2, 3, 20, Some(240), 240)]);
        // The last part of a lot has the remainder of its cost.
        assert_eq!(trade(&mut lots, 4, -30, 301), [(2, 4, 30, Some(360), 301)]);
    }

    #[test]
    fn stored_lots_with_impossible_amounts_are_refused() {
        assert!(Lots::parse("[[1,-5,50],[2,-7,null]]").is_some());
        assert!(Lots::parse("[[1,5,50],[2,-7,70]]").is_none());
        for amount in [i64::MIN, i64::MAX] {
            assert!(Lots::parse(&format!("[[1,{amount},50]]")).is_none());
            assert!(Lots::parse(&format!("[[1,5,{amount}]]")).is_none());
        }
    }

    #[test]
    fn a_short_sale_is_bought_back() {
        let mut lots = Lots::default();
        assert_eq!(trade(&mut lots, 1, -10, 100), []);
        assert_eq!(trade(&mut lots, 2, 15, 120), [(2, 1, 10, Some(80), 100)]);
        assert_eq!(trade(&mut lots, 3, -5, 50), [(2, 3, 5, Some(40), 50)]);
    }

    #[test]
    fn deposited_shares_have_no_known_cost_and_withdrawn_ones_no_gain() {
        let mut lots = Lots::default();
        trade(&mut lots, 1, -3, 30);
        assert_eq!(transfer(&mut lots, 2, 10), [(2, 1, 3, None, 30)]);
        assert_eq!(transfer(&mut lots, 3, -2), []);
        assert_eq!(trade(&mut lots, 4, -5, 70), [(2, 4, 5, None, 70)]);
    }

    #[test]
    fn a_split_changes_the_shares_of_each_lot_and_not_what_they_cost() {
        let mut lots = Lots::default();
        trade(&mut lots, 1, 10, 100);
        trade(&mut lots, 2, 5, 60);
        assert_eq!(split(&mut lots, 3, 30), []);
        let gains = trade(&mut lots, 4, -30, 300);
        assert_eq!(gains, [(1, 4, 20, Some(100), 200), (2, 4, 10, Some(60), 100)]);
    }

    #[test]
    fn fractions_of_a_reverse_split_take_their_cost_along() {
        let mut lots = Lots::default();
        trade(&mut lots, 1, 15, 150);
        trade(&mut lots, 2, 2, 40);
        trade(&mut lots, 3, 8, 240);
        transfer(&mut lots, 4, 10);
        trade(&mut lots, 5, 15, 600);
        split(&mut lots, 6, 5);
        let costs: Vec<_> = trade(&mut lots, 7, -5, 0).iter().map(|row| (row.0, row.3)).collect();
        assert_eq!(costs, [(1, Some(100)), (3, Some(180)), (4, None), (5, None), (5, Some(400))]);
    }

    #[test]
    fn the_cost_of_a_position_that_a_split_rounds_away_is_a_loss() {
        let mut lots = Lots::default();
        trade(&mut lots, 1, 7, 70);
        assert_eq!(split(&mut lots, 2, 0), [(1, 2, 7, Some(70), 0)]);
    }

    #[test]
    fn cash_for_a_fraction_is_a_sale_with_its_part_of_the_cost() {
        for (sign, sold) in [(1, (Some(900), 450)), (-1, (Some(450), 900))] {
            let mut lots = Lots::default();
            trade(&mut lots, 1, sign * 190, 1_900);
            let gain = lots.sell_fraction(2, [1, 100], sign * 450).unwrap();
            assert_eq!((gain.cost, gain.proceeds), sold);
            assert_eq!(split(&mut lots, 2, sign), []);
            assert_eq!(lots.totals(), [sign, sign, sign * 1_000]);
        }
    }

    #[test]
    fn no_ratio_loses_a_share_or_a_unit_of_cash() {
        for (sign, balance) in (1..120).flat_map(|balance| [(1, balance), (-1, balance)]) {
            let mut lots = Lots::default();
            for shares in [1, 17, 2, 2, 30, 5] {
                trade(&mut lots, 1, sign * shares, 1_001);
            }
            split(&mut lots, 2, sign * balance);
            let shares: i64 = lots.open.iter().map(|lot| lot.shares).sum();
            let cash: Option<i64> = lots.open.iter().map(|lot| lot.cash).sum();
            assert_eq!((shares, cash), (sign * balance, Some(6_006)));
        }
    }
}

//! The sums of one instrument's trades on one date.

use std::collections::BTreeMap;

use super::closes::Close;
use super::moves::Moves;
use crate::answer::Value;
use crate::rows::{is_price, is_quantity};

pub(super) const MINUTE_NS: i64 = 60_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Party {
    pub(super) account: i64,
    pub(super) firm: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Buy,
    Sell,
}

impl Side {
    /// How far a change of price goes in the direction in which this side pushes.
    pub(super) const fn along(self, change: i64) -> i64 {
        if matches!(self, Self::Buy) { change } else { -change }
    }
}

/// A trade that was not busted, at its corrected price.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trade {
    pub(super) number: i64,
    pub(super) day: i64,
    pub(super) time: i64,
    pub(super) instrument: i64,
    pub(super) price: i64,
    pub(super) quantity: i64,
    /// `None` in an auction.
    pub(super) aggressor: Option<Side>,
    pub(super) is_of_closing_auction: bool,
    /// By [`Side`].
    pub(super) parties: [Party; 2],
}

impl Trade {
    /// Whether the engine can have made it, so that sums over a date cannot overflow.
    pub(super) fn is_possible(&self) -> bool {
        is_price(self.price) && is_quantity(self.quantity) && self.quantity > 0 && self.time >= 0
    }
}

/// A row of a report.
pub(super) struct Finding {
    pub(super) party: Party,
    /// The day whose symbol is shown.
    pub(super) day: i64,
    /// Sorts the rows of one account.
    pub(super) time: i64,
    /// The report's own columns.
    pub(super) values: Vec<Value>,
    pub(super) is_alert: bool,
}

/// A change of price, and an account's share of the volume on one side.
#[derive(Clone, Copy, Debug)]
pub(super) struct Move {
    pub(super) day: i64,
    pub(super) time: i64,
    pub(super) old_price: i64,
    pub(super) price: i64,
    pub(super) quantity: i64,
    pub(super) volume: i64,
}

impl Move {
    pub(super) fn bps(&self) -> i64 {
        share(self.price - self.old_price, self.old_price, 10_000)
    }

    pub(super) fn finding(&self, (party, side): (Party, Side), is_alert: bool) -> Finding {
        let Self { day, time, old_price, price, quantity, volume } = *self;
        let numbers = [time, old_price, price, self.bps(), quantity, share(quantity, volume, 100)];
        let mut values = numbers.map(Value::from).to_vec();
        values.insert(1, ["B", "S"][side as usize].into());
        Finding { party, day, time, values, is_alert }
    }
}

/// `part / whole` of `amount`, rounded toward zero.
fn share(part: i64, whole: i64, amount: i64) -> i64 {
    let share = i128::from(part) * i128::from(amount) / i128::from(whole.max(1));
    share.try_into().unwrap_or(i64::MAX)
}

/// A sum, and the last day that has added to it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    sum: i64,
    day: i64,
}

impl Count {
    pub(super) fn add(&mut self, amount: i64, day: i64) {
        *self = Self { sum: self.sum + amount, day: self.day.max(day) };
    }
}

#[derive(Debug, Default)]
pub(super) struct Tape {
    /// The last price.
    price: i64,
    volume: i64,
    executions: BTreeMap<Party, Count>,
    /// Trades and shares. Those between two accounts of one firm are under account 0.
    self_trades: BTreeMap<Party, (Count, i64)>,
    pub(super) moves: Moves,
    pub(super) close: Close,
}

impl Tape {
    /// `price` is the one before the date's first trade.
    pub(super) fn new(price: i64, round_lot: i64) -> Self {
        Self { price, close: Close::new(round_lot), ..Self::default() }
    }

    pub(super) fn take(&mut self, trade: &Trade) {
        let prior = std::mem::replace(&mut self.price, trade.price);
        self.volume += trade.quantity;
        for party in trade.parties {
            self.executions.entry(party).or_default().add(1, trade.day);
        }
        let [buyer, seller] = trade.parties;
        if buyer.firm == seller.firm {
            let party = if buyer == seller { buyer } else { Party { account: 0, ..buyer } };
            let (trades, quantity) = self.self_trades.entry(party).or_default();
            trades.add(1, trade.day);
            *quantity += trade.quantity;
        }
        self.moves.take(trade, prior);
        self.close.take(trade, prior);
    }

    pub(super) fn self_trades(&self, threshold: i64) -> Vec<Finding> {
        let finding = |(&party, &(Count { sum: trades, day }, quantity)): (&Party, &_)| {
            let percent = share(quantity, self.volume, 100);
            let is_alert = party.account != 0 || trades >= 10 && percent >= threshold;
            let values = [trades, quantity, percent].map(Value::from).to_vec();
            Finding { party, day, time: 0, values, is_alert }
        };
        self.self_trades.iter().map(finding).collect()
    }

    /// Without an execution, the ratio is the number of orders.
    pub(super) fn order_ratios(
        &self,
        mut orders: BTreeMap<Party, Count>,
        threshold: i64,
    ) -> Vec<Finding> {
        for (party, executions) in &self.executions {
            orders.entry(*party).or_default().add(0, executions.day);
        }
        let finding = |(party, Count { sum: orders, day })| {
            let executions = self.executions.get(&party).map_or(0, |count| count.sum);
            let ratio = orders / executions.max(1);
            let values = [orders, executions, ratio].map(Value::from).to_vec();
            Finding { party, day, time: 0, values, is_alert: ratio >= threshold }
        };
        orders.into_iter().map(finding).collect()
    }
}

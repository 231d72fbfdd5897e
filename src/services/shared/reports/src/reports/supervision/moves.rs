//! An account's largest move of a date and side: ten minutes in which it was the aggressor of most
//! shares of that side, and its own trades made most of the way from the price before them. The
//! window slides by the minute.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::tape::{Finding, MINUTE_NS, Move, Party, Side, Trade};

const WINDOW_MINUTES: i64 = 10;

#[derive(Debug, Default)]
pub(super) struct Moves {
    /// The minutes with trades in the window that ends with the last of them.
    window: Vec<Minute>,
    largest: BTreeMap<(Party, Side), Move>,
}

#[derive(Debug, Default)]
struct Minute {
    number: i64,
    /// The price before its first trade.
    prior: i64,
    /// By the aggressor's side.
    volumes: [i64; 2],
    aggressors: BTreeMap<(Party, Side), Push>,
}

/// An aggressor's trades of one minute.
#[derive(Debug, Default)]
struct Push {
    day: i64,
    /// The time of the first trade.
    time: i64,
    /// The highest that it paid, or the lowest that it accepted.
    price: i64,
    quantity: i64,
    /// The sum of their changes of price, in its direction.
    change: i128,
}

impl Moves {
    pub(super) fn take(&mut self, trade: &Trade, prior: i64) {
        let Trade { day, time, price, quantity, .. } = *trade;
        let number = time / MINUTE_NS;
        if self.window.last().is_none_or(|minute| minute.number < number) {
            self.end_minute();
            self.window.retain(|minute| minute.number > number - WINDOW_MINUTES);
            self.window.push(Minute { number, prior, ..Minute::default() });
        }
        let Some((side, minute)) = trade.aggressor.zip(self.window.last_mut()) else { return };
        minute.volumes[side as usize] += quantity;
        let push = minute.aggressors.entry((trade.parties[side as usize], side));
        let push = push.or_insert(Push { time, price, ..Push::default() });
        push.day = day;
        push.quantity += quantity;
        push.change += i128::from(side.along(price - prior));
        if side.along(price - push.price) > 0 {
            push.price = price;
        }
    }

    fn end_minute(&mut self) {
        let Some((first, last)) = self.window.first().zip(self.window.last()) else { return };
        for (&(party, side), &Push { day, time, price, .. }) in &last.aggressors {
            let mut it = Move { day, time, old_price: first.prior, price, quantity: 0, volume: 0 };
            let mut own = 0;
            for minute in &self.window {
                it.volume += minute.volumes[side as usize];
                if let Some(push) = minute.aggressors.get(&(party, side)) {
                    it.time = it.time.min(push.time);
                    it.quantity += push.quantity;
                    own += push.change;
                }
            }
            let way = i128::from(side.along(price - first.prior));
            if it.quantity * 2 > it.volume && (1..=own * 2).contains(&way) {
                let rank = |it: &Move| (Reverse(it.bps().abs()), it.time, it.quantity);
                let largest = self.largest.entry((party, side)).or_insert(it);
                *largest = std::cmp::min_by_key(*largest, it, rank);
            }
        }
    }

    /// No trade may follow.
    pub(super) fn findings(&mut self, threshold: i64) -> Vec<Finding> {
        self.end_minute();
        self.largest.iter().map(|(who, it)| it.finding(*who, it.bps().abs() >= threshold)).collect()
    }
}

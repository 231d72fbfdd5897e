//! The accounts of the trades that set a date's close (its closing auction, or else its last round
//! lot), and those that drove the price there in the twenty minutes before.
//!
//! Only the date's end tells which minutes these are, so their trades are read a second time.

use std::collections::BTreeMap;

use super::tape::{Finding, MINUTE_NS, Move, Party, Side, Trade};

const RUN_UP_NS: i64 = 20 * MINUTE_NS;
/// The orders of an auction share its change of price, in this many parts of the price's unit.
const PARTS: i128 = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct Close {
    round_lot: i64,
    /// The last trade that could set the close.
    last: Option<Trade>,
    /// Where a run-up can be read from, a minute or more apart.
    marks: Vec<Mark>,
}

#[derive(Debug)]
struct Mark {
    time: i64,
    trade: i64,
    prior: i64,
}

impl Close {
    pub(super) fn new(round_lot: i64) -> Self {
        Self { round_lot, ..Self::default() }
    }

    pub(super) fn take(&mut self, trade: &Trade, prior: i64) {
        if self.marks.last().is_none_or(|mark| mark.time <= trade.time - MINUTE_NS) {
            self.marks.push(Mark { time: trade.time, trade: trade.number, prior });
        }
        if trade.is_of_closing_auction || trade.quantity >= self.round_lot {
            self.last = Some(*trade);
        }
    }

    /// An empty run-up, and the first and the last trade that it must take.
    pub(super) fn run_up(&self) -> Option<(RunUp, (i64, i64))> {
        let last = self.last?;
        let before = self.marks.partition_point(|mark| mark.time <= last.time - RUN_UP_NS);
        let Mark { trade, prior, .. } = self.marks[before.saturating_sub(1)];
        let (volume, auction, accounts) = Default::default();
        let run_up =
            RunUp { last, old_price: prior, extremes: [prior; 2], volume, auction, accounts };
        Some((run_up, (trade, last.number)))
    }
}

pub(super) struct RunUp {
    last: Trade,
    old_price: i64,
    /// The high and the low. Only a new one drives the price, not the bounce between bid and offer.
    extremes: [i64; 2],
    /// The shares that set the close.
    volume: i64,
    auction: Auction,
    accounts: BTreeMap<(Party, Side), Account>,
}

/// The last auction so far.
#[derive(Default)]
struct Auction {
    time: i64,
    volume: i64,
    /// How far it has driven the price, by side.
    steps: [i64; 2],
    quantities: BTreeMap<(Party, Side), i64>,
}

#[derive(Default)]
struct Account {
    /// Its shares among those that set the close.
    quantity: i64,
    /// In [`PARTS`].
    driven: i128,
}

impl RunUp {
    pub(super) fn take(&mut self, trade: &Trade) {
        let Trade { number, time, price, quantity, aggressor, .. } = *trade;
        if time <= self.last.time - RUN_UP_NS {
            (self.old_price, self.extremes) = (price, [price; 2]);
            return;
        }
        if aggressor.is_none() {
            if time != self.auction.time {
                self.end_auction();
            }
            self.auction.time = time;
            self.auction.volume += quantity;
        }
        let sets_close =
            number == self.last.number || time == self.last.time && trade.is_of_closing_auction;
        self.volume += if sets_close { quantity } else { 0 };
        for (party, side) in trade.parties.into_iter().zip([Side::Buy, Side::Sell]) {
            let step = side.along(price - self.extremes[side as usize]).max(0);
            self.extremes[side as usize] += side.along(step);
            if sets_close {
                self.accounts.entry((party, side)).or_default().quantity += quantity;
            }
            if aggressor.is_none() {
                self.auction.steps[side as usize] += step;
                *self.auction.quantities.entry((party, side)).or_default() += quantity;
            } else if aggressor == Some(side) && step > 0 {
                self.accounts.entry((party, side)).or_default().driven += i128::from(step) * PARTS;
            }
        }
    }

    fn end_auction(&mut self) {
        let Auction { volume, steps, quantities, .. } = std::mem::take(&mut self.auction);
        for ((party, side), quantity) in quantities {
            self.accounts.entry((party, side)).or_default().driven +=
                i128::from(steps[side as usize]) * i128::from(quantity) * PARTS
                    / i128::from(volume);
        }
    }

    pub(super) fn findings(mut self, threshold: i64) -> Vec<Finding> {
        self.end_auction();
        let Self { last: Trade { day, time, price, .. }, old_price, volume, .. } = self;
        let finding = |((party, side), Account { quantity, driven }): ((_, Side), _)| {
            let it = Move { day, time, old_price, price, quantity, volume };
            let is_alert = side.along(it.bps()) >= threshold
                && driven * 2 > i128::from(price.abs_diff(old_price)) * PARTS;
            (quantity > 0 || is_alert).then(|| it.finding((party, side), is_alert))
        };
        self.accounts.into_iter().filter_map(finding).collect()
    }
}

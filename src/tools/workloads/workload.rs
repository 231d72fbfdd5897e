//! Makes the operations that every engine executes.
//!
//! Prices, sizes and steps are calculated with integers only, so that a seed gives the same list on
//! every machine. The generator also executes the operations in the baseline's books, to know the
//! best prices and the resting orders.

use rialto_engine::matching::BookSide;
use rialto_runtime::rng::Rng;

use super::slab::SlabBooks;
use super::{Kind, Matcher, Operation, TradeHash};

/// A list of operations. The first `prefilled` of them fill the books and are not timed.
#[derive(Clone, Debug)]
pub struct Workload {
    /// All operations.
    pub operations: Vec<Operation>,
    /// Number of operations before the timed ones.
    pub prefilled: usize,
    /// Instruments, numbered from 1.
    pub instruments: u16,
    /// The maximum number of orders that rest at a time.
    pub resting_max: u32,
    /// The highest order number.
    pub numbers: u32,
}

/// Price units per tick.
pub const TICK: u64 = 100;

/// The first mid price of every book: 100.00, so that 600 ticks are 6 %.
pub(super) const MID_TICKS: u64 = 10_000;
/// The relative step of a mid is a random number with standard deviation 37,800, times 3 / 2^33.
/// For the first mid price, this is an eighth of a tick.
const STEP_SCALE: i128 = 3;
const STEP_SHIFT: u32 = 33;
/// Fraction bits of a mid.
const MID_SHIFT: u32 = 32;
/// Passive orders at this distance in ticks or more come only from the power law.
const NEAR_MAX: usize = 120;
const FAR_MAX: u64 = 600;
/// Shares in a lot, the maximum number of lots of a passive order, and of an aggressive one. On
/// average, an aggressive order trades with two passive ones.
pub(super) const LOT: u64 = 100;
const PASSIVE_LOTS: u64 = 10;
const AGGRESSIVE_LOTS: u64 = 20;
/// The limit of an aggressive order lies this many ticks beyond the best price.
const THROUGH_TICKS: u64 = 2;

/// The number of prices from which the orders of the sparse book get theirs.
const SPARSE_PRICES: u32 = 1 << 24;

impl Workload {
    /// (a): `count` operations on 100 instruments with Zipf-distributed activity, after 3,000
    /// orders in each book.
    #[must_use]
    pub fn many_books(count: usize) -> Self {
        Self::mixed(0xA, 100, 3_000, count)
    }

    /// (b): `count` operations on one instrument, after 5,000 orders.
    #[must_use]
    pub fn one_book(count: usize) -> Self {
        Self::mixed(0xB, 1, 5_000, count)
    }

    /// `count` operations on this many instruments, after `per_book` orders in each book.
    #[must_use]
    pub fn mixed(seed: u64, instruments: u16, per_book: usize, count: usize) -> Self {
        let prefilled = per_book * usize::from(instruments);
        let mut generator = Generator::new(seed, instruments, prefilled + count);
        for at in 0..prefilled {
            generator.passive(at % usize::from(instruments));
        }
        for _ in 0..count {
            generator.one();
        }
        generator.finish(prefilled)
    }

    /// (c), in three phases: `orders` sell orders, each at a different price out of 2^24; cancels
    /// of half of them, at random; and 20 buy orders that each sweep `orders / 100` levels. Also
    /// returns where each phase ends.
    ///
    /// # Panics
    /// If the machine cannot hold this many orders.
    #[must_use]
    pub fn sparse_book(orders: u32) -> (Self, [usize; 3]) {
        let mut random = Rng::new(0xC);
        let mut operations = Vec::with_capacity(orders as usize * 3 / 2 + 20);
        let mut order = Operation {
            kind: Kind::Enter,
            side: BookSide::Asks,
            instrument: 1,
            number: 0,
            target: 0,
            price: 0,
            quantity: 100,
            executed: 0,
        };
        for number in 1..=orders {
            let price = u64::from(scatter(number % SPARSE_PRICES) + 1) * TICK;
            operations.push(Operation { number, price, ..order });
        }
        let mut live: Vec<u32> = (1..=orders).collect();
        for _ in 0..orders / 2 {
            let at = random.scaled_below(live.len() as u64);
            let target = live.swap_remove(usize::try_from(at).expect("a place in memory"));
            operations.push(Operation { kind: Kind::Cancel, target, ..order });
        }
        let levels = orders / 100;
        order = Operation { side: BookSide::Bids, quantity: levels * order.quantity, ..order };
        let price = u64::from(SPARSE_PRICES) * TICK;
        for sweep in 1..=20 {
            operations.push(Operation { number: orders + sweep, price, ..order });
        }
        let ends = [orders as usize, orders as usize * 3 / 2, operations.len()];
        let numbers = orders + 20;
        (Self { operations, prefilled: 0, instruments: 1, resting_max: orders, numbers }, ends)
    }

    /// The timed operations.
    #[must_use]
    pub fn timed(&self) -> &[Operation] {
        &self.operations[self.prefilled..]
    }
}

/// A permutation of the 24-bit numbers that moves neighbours far apart.
const fn scatter(number: u32) -> u32 {
    let mixed = number.wrapping_mul(0x9E_3779) & (SPARSE_PRICES - 1);
    let mixed = (mixed ^ (mixed >> 13)).wrapping_mul(0x5B_D1E5) & (SPARSE_PRICES - 1);
    mixed ^ (mixed >> 12)
}

/// The sum of four uniform numbers: nearly normal, with mean 0 and standard deviation 37,800.
fn bell(bits: u64) -> i64 {
    let lanes = (0..4).map(|lane| (bits >> (16 * lane)) & 0xFFFF).sum::<u64>();
    lanes.cast_signed() - 2 * 0xFFFF
}

/// The generator's data of an order.
#[derive(Clone, Copy, Debug)]
struct Row {
    side: BookSide,
    instrument: u16,
    open: u32,
    /// Shares executed of this order and of those that it replaced.
    executed: u32,
    /// Its index among the resting orders of its instrument.
    place: u32,
}

pub(super) struct Generator {
    pub(super) random: Rng,
    /// The fills so far.
    pub(super) trades: TradeHash,
    follower: SlabBooks,
    /// By order number; number 0 is not used.
    rows: Vec<Row>,
    /// By instrument: numbers of the resting orders.
    living: Vec<Vec<u32>>,
    /// By instrument: the mid price in ticks, with [`MID_SHIFT`] fraction bits.
    mids: Vec<u64>,
    /// By instrument: the share of operations on it and on all instruments before it, out of 2^32.
    activity: Vec<u64>,
    /// By distance in ticks: the share of orders that lie at least this far from the best price,
    /// out of 2^32.
    near: [u64; NEAR_MAX],
    operations: Vec<Operation>,
    resting: u32,
    resting_max: u32,
}

impl Generator {
    pub(super) fn new(seed: u64, instruments: u16, operations: usize) -> Self {
        let count = usize::from(instruments);
        let shares: Vec<u64> = (1..=u64::from(instruments)).map(|rank| (1 << 32) / rank).collect();
        let all: u64 = shares.iter().sum();
        let mut sum = 0;
        let activity = shares.iter().map(|share| {
            sum += share;
            (sum << 32) / all
        });
        let mut beyond = 1 << 32;
        let nobody =
            Row { side: BookSide::Bids, instrument: 0, open: 0, executed: 0, place: u32::MAX };
        let numbers = u32::try_from(operations).expect("fewer than 2^32 operations");
        Self {
            random: Rng::new(seed),
            trades: TradeHash::default(),
            follower: SlabBooks::new(instruments, numbers),
            rows: vec![nobody],
            living: vec![Vec::new(); count],
            mids: vec![MID_TICKS << MID_SHIFT; count],
            activity: activity.collect(),
            near: std::array::from_fn(|_| {
                let here = beyond;
                beyond = beyond * 7 / 8;
                here
            }),
            operations: Vec::with_capacity(operations),
            resting: 0,
            resting_max: 0,
        }
    }

    /// Draws the book of the next operation, and moves its mid.
    pub(super) fn next_book(&mut self) -> usize {
        let draw = self.random.next() >> 32;
        let book = self.activity.partition_point(|&end| end <= draw).min(self.mids.len() - 1);
        let mid = i128::from(self.mids[book]);
        let step = (mid * i128::from(bell(self.random.next())) * STEP_SCALE) >> STEP_SHIFT;
        self.mids[book] = u64::try_from(mid + step).expect("a mid is far from zero");
        book
    }

    fn one(&mut self) {
        let book = self.next_book();
        match self.random.scaled_below(100) {
            0..50 => self.passive(book),
            50..90 => self.cancel(book),
            90..95 => self.replace(book),
            _ => self.aggressive(book),
        }
    }

    pub(super) fn passive(&mut self, book: usize) {
        let side = if self.random.next() >> 63 == 0 { BookSide::Bids } else { BookSide::Asks };
        let (price, quantity) = self.passive_terms(book, side);
        self.push(Operation { price, quantity, ..operation(Kind::Enter, book, side) });
    }

    pub(super) fn cancel(&mut self, book: usize) {
        let Some(target) = self.victim(book) else { return self.passive(book) };
        let side = self.rows[target as usize].side;
        self.push(Operation { target, ..operation(Kind::Cancel, book, side) });
    }

    pub(super) fn replace(&mut self, book: usize) {
        let Some(target) = self.victim(book) else { return self.passive(book) };
        let Row { side, executed, .. } = self.rows[target as usize];
        let (price, quantity) = self.passive_terms(book, side);
        let replace = operation(Kind::Replace, book, side);
        self.push(Operation { target, price, quantity, executed, ..replace });
    }

    /// A replace whose successor trades at once.
    pub(super) fn replace_aggressively(&mut self, book: usize) {
        let Some(target) = self.victim(book) else { return self.passive(book) };
        let Row { side, executed, .. } = self.rows[target as usize];
        let (price, quantity) = self.aggressive_terms(book, side);
        let replace = operation(Kind::Replace, book, side);
        self.push(Operation { target, price, quantity, executed, ..replace });
    }

    /// An aggressive order whose remaining shares do not rest.
    pub(super) fn immediate(&mut self, book: usize) {
        self.aggressive(book);
        let order = *self.operations.last().expect("just added");
        if self.rows[order.number as usize].open > 0 {
            self.bury(order.number);
            let cancel = Operation { kind: Kind::Cancel, target: order.number, ..order };
            self.follower.apply(&cancel, &mut |_| {});
        }
    }

    /// An order that trades at once. It buys if the mid is above the best ask, and sells if the mid
    /// is below the best bid. Otherwise, its side is random.
    fn aggressive(&mut self, book: usize) {
        let mid = self.mid(book);
        let [bid, ask] = [BookSide::Bids, BookSide::Asks].map(|side| self.best(book, side));
        let side = if ask.is_some_and(|ask| ask < mid) {
            BookSide::Bids
        } else if bid.is_some_and(|bid| bid > mid) || self.random.next() >> 63 == 0 {
            BookSide::Asks
        } else {
            BookSide::Bids
        };
        let (price, quantity) = self.aggressive_terms(book, side);
        self.push(Operation { price, quantity, ..operation(Kind::Enter, book, side) });
    }

    fn aggressive_terms(&mut self, book: usize, side: BookSide) -> (u64, u32) {
        let best = self.best(book, side.opposite()).unwrap_or(self.mid(book));
        let tick = match side {
            BookSide::Bids => best + THROUGH_TICKS,
            BookSide::Asks => best - THROUGH_TICKS,
        };
        (tick * TICK, self.quantity(AGGRESSIVE_LOTS))
    }

    fn passive_terms(&mut self, book: usize, side: BookSide) -> (u64, u32) {
        let mid = self.mid(book);
        let away = self.distance();
        let other = self.best(book, side.opposite());
        let tick = match side {
            BookSide::Bids => other.map_or(mid, |ask| ask.min(mid)) - 1 - away,
            BookSide::Asks => other.map_or(mid, |bid| bid.max(mid)) + 1 + away,
        };
        (tick * TICK, self.quantity(PASSIVE_LOTS))
    }

    fn distance(&mut self) -> u64 {
        let draw = self.random.next() >> 32;
        if self.random.scaled_below(10) == 0 {
            // Of these orders, 1 in `n` lies at least `n` ticks away.
            return ((1 << 32) / (draw + 1)).min(FAR_MAX);
        }
        self.near.partition_point(|&beyond| beyond > draw) as u64 - 1
    }

    fn quantity(&mut self, lots: u64) -> u32 {
        let quantity = LOT * (1 + self.random.scaled_below(lots));
        u32::try_from(quantity).expect("some thousands")
    }

    fn victim(&mut self, book: usize) -> Option<u32> {
        let living = &self.living[book];
        let at = self.random.scaled_below(living.len() as u64);
        living.get(usize::try_from(at).expect("a place in memory")).copied()
    }

    fn mid(&self, book: usize) -> u64 {
        self.mids[book] >> MID_SHIFT
    }

    fn best(&self, book: usize, side: BookSide) -> Option<u64> {
        self.follower.best(book, side).map(|price| price / TICK)
    }

    /// Numbers the operation, executes it in the follower, and updates the lists of resting orders.
    fn push(&mut self, mut operation: Operation) {
        if operation.kind != Kind::Cancel {
            operation.number = u32::try_from(self.rows.len()).expect("fewer than 2^32 orders");
            let Operation { side, instrument, quantity, executed, .. } = operation;
            self.rows.push(Row { side, instrument, open: quantity, executed, place: u32::MAX });
        }
        if operation.kind != Kind::Enter {
            self.bury(operation.target);
        }
        let Self { follower, rows, trades, .. } = self;
        let mut dead = Vec::new();
        follower.apply(&operation, &mut |trade| {
            trades.add(&trade);
            for number in [trade.resting, trade.incoming] {
                let row = &mut rows[number as usize];
                row.open -= trade.quantity;
                row.executed += trade.quantity;
            }
            if rows[trade.resting as usize].open == 0 {
                dead.push(trade.resting);
            }
        });
        for number in dead {
            self.bury(number);
        }
        let row = &mut self.rows[operation.number as usize];
        if row.open > 0 && operation.kind != Kind::Cancel {
            let living = &mut self.living[usize::from(row.instrument) - 1];
            row.place = u32::try_from(living.len()).expect("fewer than 2^32 orders");
            living.push(operation.number);
            self.resting += 1;
            self.resting_max = self.resting_max.max(self.resting);
        }
        self.operations.push(operation);
    }

    /// Removes an order from the list of resting orders.
    fn bury(&mut self, number: u32) {
        let Row { instrument, place, .. } = self.rows[number as usize];
        let living = &mut self.living[usize::from(instrument) - 1];
        living.swap_remove(place as usize);
        if let Some(&moved) = living.get(place as usize) {
            self.rows[moved as usize].place = place;
        }
        self.resting -= 1;
    }

    pub(super) fn finish(self, prefilled: usize) -> Workload {
        Workload {
            prefilled,
            instruments: u16::try_from(self.mids.len()).expect("made from one"),
            resting_max: self.resting_max,
            numbers: u32::try_from(self.rows.len() - 1).expect("fewer than 2^32 orders"),
            operations: self.operations,
        }
    }
}

fn operation(kind: Kind, book: usize, side: BookSide) -> Operation {
    let instrument = u16::try_from(book + 1).expect("made from one");
    Operation { kind, side, instrument, number: 0, target: 0, price: 0, quantity: 0, executed: 0 }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn splitmix_gives_the_published_numbers() {
        let mut random = Rng::new(1_234_567);
        let first = [random.next(), random.next(), random.next()];
        assert_eq!(
            first,
            [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423]
        );
    }

    #[test]
    fn of_100_operations_55_enter_40_cancel_and_5_replace() {
        let workload = Workload::one_book(20_000);
        assert_eq!(workload.timed().len(), 20_000);
        let percent = |kind| {
            let of_kind = workload.timed().iter().filter(|operation| operation.kind == kind);
            of_kind.count() / 200
        };
        assert!(percent(Kind::Enter).abs_diff(55) <= 1, "{}", percent(Kind::Enter));
        assert!(percent(Kind::Cancel).abs_diff(40) <= 1, "{}", percent(Kind::Cancel));
        assert!(percent(Kind::Replace).abs_diff(5) <= 1, "{}", percent(Kind::Replace));
        let again = Workload::one_book(20_000);
        assert_eq!(workload.operations, again.operations, "a seed gives the same list");
    }

    #[test]
    fn a_sparse_book_has_each_order_at_a_different_price() {
        let (workload, ends) = Workload::sparse_book(10_000);
        let prices: BTreeSet<_> = workload.operations[..ends[0]].iter().map(|o| o.price).collect();
        assert_eq!((prices.len(), ends), (10_000, [10_000, 15_000, 15_020]));
    }
}

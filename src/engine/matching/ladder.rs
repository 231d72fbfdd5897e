//! The price levels of one side of a book.
//!
//! Levels near the best price are in a window of consecutive ticks, in which a level is found,
//! added and removed in constant time, and a set of bits gives the next one. All others are in a
//! tree, so whatever prices participants choose, finding a level is never slower than that. An
//! order that trades with levels in the tree, one after another, takes them from its first leaf
//! without a search. When the market has moved, the window follows, but only after as many searches
//! in the tree as it has places: no price can make it move often. Memory is bounded by the number
//! of orders; nothing allocates after creation.

use rialto_protocol::types::Price;
use rialto_runtime::sys::memory::prefetch_in;

use super::places::{PLACES, Places};
use super::slab::Slab;
use super::tree::{Nodes, Tree, UNUSED, nodes_max};

/// The order of the price levels of one side. All ladders share the slabs of levels and nodes.
#[derive(Debug)]
pub(super) struct Ladder {
    /// Its index in [`Books::ladders`](super::Books), which its levels store.
    index: u32,
    /// Turns a price into its rank, see [`flip_of`], and a tick's number into its step.
    flip: u32,
    /// The level at the best price, 0 = none.
    best: u32,
    /// The rank of the best level, [`UNUSED`] if there is none.
    best_rank: u32,
    /// The step of the window's first place.
    start: u32,
    /// The levels in the window, by place; 0 = none.
    near: Box<[u32; PLACES]>,
    /// The places of the window that have a level.
    used: Places,
    /// All other levels, and the lowest of their ranks.
    far: Tree,
    far_rank: u32,
    /// Searches in the tree since the window moved.
    missed: usize,
    ticks: Ticks,
}

/// The orders at one price.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Level {
    /// Total shares of the level's orders.
    pub(super) quantity: u64,
    /// The price, encoded so that the best price of a side has the lowest rank.
    rank: u32,
    /// Number of orders.
    pub(super) orders: u32,
    /// The order that trades first.
    pub(super) oldest: u32,
    /// The order that trades last.
    pub(super) youngest: u32,
    /// The last shown order in the queue; hidden orders come after it. 0 = all are hidden.
    pub(super) youngest_shown: u32,
    /// Index of the level's ladder, which determines instrument, section and side.
    pub(super) ladder: u32,
}

const _: () = assert!(size_of::<Level>() == 32);

/// The slabs that all ladders share.
#[derive(Debug)]
pub(super) struct Rungs {
    pub(super) levels: Slab<Level>,
    nodes: Nodes,
}

/// Divides prices by the tick.
#[derive(Clone, Copy, Debug)]
struct Ticks {
    /// The tick is an odd number, shifted left by this many bits.
    shift: u32,
    /// The inverse of the odd number modulo 2^32: multiplying by it divides by the odd number.
    inverse: u32,
    /// The number of the last tick.
    last: u32,
}

/// The usual number of levels is the capacity for orders divided by this.
const ORDERS_PER_LEVEL: u32 = 32;

/// Places in the window before the best price when the window moves.
const PLACES_BEFORE: u32 = 256;

/// How many levels after the best one is prefetched when the best level is removed.
const LEVELS_AHEAD: usize = 4;
/// How many levels after the best one has its first order prefetched then.
const ORDERS_AHEAD: usize = 2;

impl Rungs {
    /// Creates room for `ladders` ladders with `levels` levels in total.
    pub(super) fn new(ladders: u32, levels: u32) -> Self {
        let usual = levels / ORDERS_PER_LEVEL;
        let nodes = [levels, usual].map(|levels| nodes_max(ladders, levels));
        Self { levels: Slab::new(levels, usual), nodes: Slab::new(nodes[0], nodes[1]) }
    }
}

impl Ladder {
    /// Creates a ladder without levels: for bids if its index is even, for asks if it is odd.
    /// Prices are expected to be multiples of `tick`; others are found more slowly, through the
    /// tree.
    pub(super) fn new(index: u32, tick: u64) -> Self {
        Self {
            index,
            flip: flip_of(index),
            best: 0,
            best_rank: UNUSED,
            start: 0,
            near: Box::new([0; PLACES]),
            used: Places::default(),
            far: Tree::default(),
            far_rank: UNUSED,
            missed: 0,
            ticks: Ticks::new(tick),
        }
    }

    /// Changes the tick of which prices are expected to be multiples.
    ///
    /// # Panics
    /// If the ladder has a level, because the window has levels by the old tick.
    pub(super) fn set_tick(&mut self, tick: u64) {
        assert_eq!(self.best, 0, "the tick cannot change while there are orders");
        self.ticks = Ticks::new(tick);
    }

    /// The level at the best price, 0 if there is none.
    pub(super) const fn best(&self) -> u32 {
        self.best
    }

    /// The best price, if an order of the other side with this limit would trade at it.
    #[inline(always)]
    pub(super) fn crossed_by(&self, limit: Price) -> Option<Price> {
        let limit = u32::try_from(limit.0).unwrap_or(u32::MAX);
        let crossed = self.best_rank != UNUSED && self.best_rank <= limit ^ self.flip;
        crossed.then(|| self.price(self.best_rank))
    }

    /// Every level, best price first.
    pub(super) fn iter(&self, rungs: &Rungs) -> impl Iterator<Item = (Price, u32)> {
        let ranked = |level| (rungs.levels.get(level).rank, level);
        let mut near = self.used.iter().map(move |place| ranked(self.near[place])).peekable();
        let mut far = self.far.iter(&rungs.nodes).map(ranked).peekable();
        std::iter::from_fn(move || {
            let next = match (near.peek(), far.peek()) {
                (Some(one), Some(other)) if other < one => far.next(),
                (None, _) => far.next(),
                _ => near.next(),
            };
            next.map(|(rank, level)| (self.price(rank), level))
        })
    }

    /// The level at `price`. It is created without orders if it does not exist.
    ///
    /// # Panics
    /// If no order may have this price.
    #[inline(always)]
    pub(super) fn level_at(&mut self, rungs: &mut Rungs, price: Price) -> u32 {
        let number = u32::try_from(price.0).expect("a price below 2^32");
        let rank = number ^ self.flip;
        assert_ne!(rank, UNUSED, "no order may bid 0 or ask 2^32 - 1");
        if self.best == 0 {
            // The ladder is empty, so its window can move to this price at no cost.
            self.start = self.start_for(rank).unwrap_or(self.start);
        }
        let Some(place) = self.place(rank) else { return self.far_level(rungs, rank) };
        if self.near[place] == 0 {
            self.near[place] = self.add(&mut rungs.levels, rank);
            self.used.insert(place);
            self.compare_with_best(self.near[place], rank);
        }
        self.near[place]
    }

    /// Prefetches the window's entry for a price.
    pub(super) fn prefetch(&self, price: Price) {
        if let Some(place) = self.place_of(price) {
            prefetch_in(self.near.as_slice(), place);
        }
    }

    /// The level at a price, 0 if it does not exist or is not in the window.
    pub(super) fn near_level(&self, price: Price) -> u32 {
        self.place_of(price).map_or(0, |place| self.near[place])
    }

    /// Removes a level and frees its slot. Returns an order that may trade soon, 0 = none: after
    /// the best level, an incoming order may continue with the next ones.
    pub(super) fn remove(&mut self, rungs: &mut Rungs, level: u32) -> u32 {
        let rank = rungs.levels.get(level).rank;
        rungs.levels.remove(level);
        if let Some(place) = self.place(rank) {
            self.near[place] = 0;
            self.used.remove(place);
        } else {
            self.far.remove(&mut rungs.nodes, rank);
            self.far_rank = self.far.first_rank(&rungs.nodes);
            if level != self.best {
                self.miss(rungs);
            }
        }
        if level == self.best { self.find_best(rungs) } else { 0 }
    }

    /// Finds the best level after the previous one was removed, and returns an order that may trade
    /// soon, 0 = none.
    fn find_best(&mut self, rungs: &Rungs) -> u32 {
        let levels = &rungs.levels;
        let near = self.used.first().map_or(0, |place| self.near[place]);
        let near_rank = if near == 0 { UNUSED } else { levels.get(near).rank };
        if near_rank < self.far_rank {
            self.best = near;
            self.best_rank = near_rank;
            let next = self.used.iter().skip(1).map(|place| self.near[place]);
            prefetch_next(levels, next)
        } else {
            let first = self.far.first(&rungs.nodes);
            self.best = first.first().copied().unwrap_or(0);
            self.best_rank = self.far_rank;
            prefetch_next(levels, first.iter().copied().skip(1))
        }
    }

    /// Makes a new level the best one if its price is better.
    fn compare_with_best(&mut self, level: u32, rank: u32) {
        if rank < self.best_rank {
            self.best = level;
            self.best_rank = rank;
        }
    }

    /// The level with this rank, which has no place in the window.
    fn far_level(&mut self, rungs: &mut Rungs, rank: u32) -> u32 {
        let level = match self.far.find(&rungs.nodes, rank) {
            Ok(level) => level,
            Err(way) => {
                let level = self.add(&mut rungs.levels, rank);
                self.far.insert(&mut rungs.nodes, &way, rank, level);
                self.far_rank = self.far_rank.min(rank);
                self.compare_with_best(level, rank);
                level
            }
        };
        self.miss(rungs);
        level
    }

    /// Counts a search in the tree, and moves the window to the best price after many.
    fn miss(&mut self, rungs: &mut Rungs) {
        self.missed += 1;
        if self.missed >= PLACES && self.best != 0 {
            self.missed = 0;
            self.move_window(rungs);
        }
    }

    /// Moves the window to the best price, and exchanges levels between it and the tree.
    #[cold]
    fn move_window(&mut self, rungs: &mut Rungs) {
        let Some(start) = self.start_for(self.best_rank).filter(|&start| start != self.start)
        else {
            return;
        };
        let Rungs { levels, nodes } = rungs;
        let mut leaving = [0; PLACES];
        let mut entering = [0; PLACES];
        for (level, place) in leaving.iter_mut().zip(std::mem::take(&mut self.used).iter()) {
            *level = std::mem::take(&mut self.near[place]);
        }
        self.start = start;
        // No level is better than the best, so the first ticks in the tree are those of the window.
        let rank = |level| levels.get(level).rank;
        let is_in = |&level: &u32| self.place(rank(level)).is_some();
        let is_tick = |level| self.ticks.number(rank(level) ^ self.flip).is_some();
        let first = self.far.iter(nodes).take_while(|level| is_in(level) || !is_tick(*level));
        for (to, level) in entering.iter_mut().zip(first.filter(is_in)) {
            *to = level;
        }
        for level in entering.into_iter().take_while(|&level| level != 0) {
            self.far.remove(nodes, levels.get(level).rank);
            self.put(levels, nodes, level);
        }
        for level in leaving.into_iter().take_while(|&level| level != 0) {
            self.put(levels, nodes, level);
        }
        self.far_rank = self.far.first_rank(nodes);
    }

    /// Puts a level into the window or the tree, where it belongs.
    fn put(&mut self, levels: &Slab<Level>, nodes: &mut Nodes, level: u32) {
        let rank = levels.get(level).rank;
        if let Some(place) = self.place(rank) {
            self.near[place] = level;
            self.used.insert(place);
        } else if let Err(way) = self.far.find(nodes, rank) {
            self.far.insert(nodes, &way, rank, level);
        }
    }

    /// The start of a window with this rank near its start, `None` if the rank is not on a tick.
    fn start_for(&self, rank: u32) -> Option<u32> {
        let step = self.ticks.number(rank ^ self.flip)? ^ self.flip;
        Some(step.saturating_sub(PLACES_BEFORE))
    }

    /// The place of a rank in the window, if it has one.
    fn place(&self, rank: u32) -> Option<usize> {
        let step = self.ticks.number(rank ^ self.flip)? ^ self.flip;
        let place = step.wrapping_sub(self.start) as usize;
        (place < PLACES).then_some(place)
    }

    fn place_of(&self, price: Price) -> Option<usize> {
        self.place(u32::try_from(price.0).ok()? ^ self.flip)
    }

    fn add(&self, levels: &mut Slab<Level>, rank: u32) -> u32 {
        let level = Level { rank, ladder: self.index, ..Level::default() };
        levels.insert(level).expect("no more levels than orders")
    }

    fn price(&self, rank: u32) -> Price {
        Price(u64::from(rank ^ self.flip))
    }
}

/// Prefetches a level that follows the best one, and returns an order of an earlier one, 0 = none.
/// `next` are the levels after the best.
fn prefetch_next(levels: &Slab<Level>, mut next: impl Iterator<Item = u32>) -> u32 {
    let soon = next.nth(ORDERS_AHEAD - 1).map_or(0, |level| levels.get(level).oldest);
    if let Some(level) = next.nth(LEVELS_AHEAD - ORDERS_AHEAD - 1) {
        levels.prefetch(level);
    }
    soon
}

/// The bits in which a price and its rank differ: all for bids, none for asks, so that the best
/// price has the lowest rank. This avoids a branch on the side, which would often be mispredicted.
const fn flip_of(ladder: u32) -> u32 {
    if ladder.is_multiple_of(2) { u32::MAX } else { 0 }
}

impl Level {
    pub(super) fn price(&self) -> Price {
        Price(u64::from(self.rank ^ flip_of(self.ladder)))
    }
}

impl Ticks {
    const fn new(tick: u64) -> Self {
        let tick = if tick == 0 { 1 } else { tick };
        let shift = tick.trailing_zeros();
        #[expect(clippy::cast_possible_truncation, reason = "modulo 2^32")]
        let odd = (tick >> shift) as u32;
        // Newton's method: each step doubles the number of correct bits. An odd number is its own
        // inverse in the lowest three bits.
        let mut inverse = odd;
        let mut step = 0;
        while step < 4 {
            inverse = inverse.wrapping_mul(2_u32.wrapping_sub(odd.wrapping_mul(inverse)));
            step += 1;
        }
        #[expect(clippy::cast_possible_truncation, reason = "at most 2^32 - 1")]
        let last = (u32::MAX as u64 / tick) as u32;
        Self { shift: if shift < 32 { shift } else { 31 }, inverse, last }
    }

    /// The number of the tick at a price, `None` if the price is between two ticks.
    fn number(self, price: u32) -> Option<u32> {
        // The product of any other price is beyond the last tick.
        let number = price.wrapping_mul(self.inverse).rotate_right(self.shift);
        (number <= self.last).then_some(number)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::super::BookSide;
    use super::*;

    /// A ladder with its own slabs.
    struct Alone {
        ladder: Ladder,
        rungs: Rungs,
    }

    impl Alone {
        fn new(side: BookSide, tick: u64) -> Self {
            Self { ladder: Ladder::new(side as u32, tick), rungs: Rungs::new(1, 20_000) }
        }

        fn add(&mut self, price: u64) -> u32 {
            self.ladder.level_at(&mut self.rungs, Price(price))
        }

        fn remove(&mut self, price: u64) {
            let level = self.add(price);
            self.ladder.remove(&mut self.rungs, level);
        }

        fn prices(&self) -> Vec<u64> {
            self.ladder.iter(&self.rungs).map(|(price, _)| price.0).collect()
        }

        fn best(&self) -> Option<u64> {
            let Self { ladder, rungs } = self;
            let limit = Price(if ladder.flip == 0 { u64::MAX } else { 0 });
            let best = ladder.crossed_by(limit).map(|price| price.0);
            assert_eq!(best, ladder.iter(rungs).next().map(|(price, _)| price.0));
            best
        }
    }

    #[test]
    fn the_best_bid_is_the_highest_and_the_best_ask_the_lowest() {
        for (side, best_first) in [(BookSide::Bids, [30, 20, 10]), (BookSide::Asks, [10, 20, 30])] {
            let mut alone = Alone::new(side, 10);
            for price in [20, 10, 30] {
                alone.add(price);
            }
            assert_eq!(alone.prices(), best_first);
            assert_eq!(alone.best(), Some(best_first[0]));
            alone.remove(20);
            assert_eq!(alone.prices(), [best_first[0], best_first[2]]);
        }
    }

    #[test]
    fn a_price_that_a_limit_does_not_reach_is_not_crossed() {
        let mut bids = Alone::new(BookSide::Bids, 1);
        bids.add(100);
        assert_eq!(bids.ladder.crossed_by(Price(101)), None);
        assert_eq!(bids.ladder.crossed_by(Price(100)), Some(Price(100)));
        let mut asks = Alone::new(BookSide::Asks, 1);
        assert_eq!(asks.ladder.crossed_by(Price(u64::MAX)), None);
        asks.add(100);
        assert_eq!(asks.ladder.crossed_by(Price(99)), None);
        assert_eq!(asks.ladder.crossed_by(Price(100)), Some(Price(100)));
    }

    #[test]
    fn ticks_are_numbered_and_other_prices_have_no_number() {
        for tick in [1, 3, 5, 100, 2_500, 1 << 20, u64::from(u32::MAX)] {
            let ticks = Ticks::new(tick);
            let last = u64::from(u32::MAX) / tick;
            for number in (0..=last.min(5_000)).chain(last.saturating_sub(100)..=last) {
                let price = u32::try_from(number * tick).unwrap();
                assert_eq!(ticks.number(price).map(u64::from), Some(number), "ticks of {tick}");
                for other in [price.wrapping_add(1), price.wrapping_sub(1)] {
                    let is_tick = u64::from(other).is_multiple_of(tick);
                    assert_eq!(ticks.number(other).is_some(), is_tick, "{other} of {tick}");
                }
            }
        }
    }

    #[test]
    fn the_window_follows_the_market() {
        let mut alone = Alone::new(BookSide::Asks, 1);
        let mut prices = Vec::new();
        for price in (1..=20_000).rev() {
            alone.add(price);
            prices.push(price);
            if prices.len() > 500 {
                alone.remove(prices.remove(0));
            }
        }
        for _ in 0..PLACES {
            alone.add(1);
        }
        prices.reverse();
        assert_eq!((alone.prices(), alone.best()), (prices, Some(1)));
        assert!(alone.ladder.near_level(Price(1)) != 0, "the window is at the best price");
    }

    #[test]
    fn no_choice_of_prices_loses_a_level() {
        const LEVELS: u64 = 10_000;
        let rising: Vec<_> = (1..=LEVELS).collect();
        let falling: Vec<_> = (1..=LEVELS).rev().collect();
        let inward: Vec<_> = (1..=LEVELS / 2).flat_map(|n| [n, LEVELS + 1 - n]).collect();
        // All these prices share one entry of the table.
        let far: Vec<_> = (1..=LEVELS).map(|n| n * 1_024 * 7).collect();
        for prices in [rising, falling, inward, far] {
            let mut alone = Alone::new(BookSide::Asks, 7);
            for &price in &prices {
                alone.add(price);
            }
            let mut left = prices.clone();
            left.sort_unstable();
            assert_eq!(alone.prices(), left);
            for &price in prices.iter().take(9_900) {
                alone.remove(price);
            }
            left.retain(|price| prices[9_900..].contains(price));
            assert_eq!((alone.prices(), alone.best()), (left.clone(), left.first().copied()));
            for price in left {
                alone.remove(price);
            }
            assert_eq!(alone.best(), None);
            assert_eq!((alone.rungs.levels.len(), alone.rungs.nodes.len()), (0, 0));
        }
    }

    proptest! {
        #[test]
        fn a_ladder_agrees_with_an_ordered_map(
            bids: bool,
            tick in 1_u64..4,
            spread in 1_u64..600,
            changes in prop::collection::vec((1_u64..400, 0..60), 1..1_500),
        ) {
            let side = if bids { BookSide::Bids } else { BookSide::Asks };
            let mut alone = Alone::new(side, tick);
            let mut model = BTreeMap::new();
            for (price, change) in changes {
                let sweep = if change == 0 { price / 2 } else { 0 };
                for _ in 0..sweep {
                    let best = if bids { model.pop_last() } else { model.pop_first() };
                    let Some((price, level)) = best else { break };
                    prop_assert_eq!((alone.best(), alone.ladder.best()), (Some(price), level));
                    alone.ladder.remove(&mut alone.rungs, level);
                }
                let price = price * spread;
                if change > 20 {
                    let level = alone.add(price);
                    prop_assert_eq!(*model.entry(price).or_insert(level), level);
                } else if model.remove(&price).is_some() {
                    alone.remove(price);
                }
                let best = if bids { model.last_key_value() } else { model.first_key_value() };
                prop_assert_eq!(alone.best(), best.map(|(&price, _)| price));
                let near = alone.ladder.used.iter().count();
                alone.ladder.far.check(&alone.rungs.nodes, model.len() - near);
            }
            let mut best_first: Vec<_> = model.into_keys().collect();
            if bids {
                best_first.reverse();
            }
            prop_assert_eq!(alone.prices(), best_first);
        }
    }
}

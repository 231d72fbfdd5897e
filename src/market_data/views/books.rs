//! The visible orders of the feed, by reference, and by instrument, side, price and time.
//!
//! The best price of each side is stored; a tree holds all prices in order. Memory grows with the
//! content: an order takes 24 bytes and 30 to 59 bytes of the index, a price level 24 bytes and
//! about 15 bytes of the tree, an instrument without orders 48 bytes.
//!
//! Orders are not linked to the others of their level: a change to an order touches no other order,
//! whose memory the CPU would wait for. Time priority is a number, by which orders are sorted when
//! somebody asks for them.

use rialto_engine::matching::{BookSide, LevelView, Nodes, Slab, Tree, UNUSED};
use rialto_protocol::types::{FirmId, InstrumentId, OrderRef, Price, Quantity};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::change::{Added, Change};
use super::references::References;

/// The visible orders of all instruments.
#[derive(Debug)]
pub struct Books {
    orders: Slab<Resting>,
    by_reference: References,
    levels: Slab<Level>,
    nodes: Nodes,
    /// Bids and asks of instrument 1, then those of 2.
    sides: Vec<Ladder>,
    /// Number of orders ever added: the time priority of the last one.
    added: u64,
}

/// An order as published on the feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VisibleOrder {
    /// The order's reference on the feed. A reserve order gets a new one each time it shows another
    /// part.
    pub order: OrderRef,
    /// The instrument.
    pub instrument: InstrumentId,
    /// The side.
    pub side: BookSide,
    /// Its price, with the decimals of the instrument.
    pub price: Price,
    /// Number of visible shares.
    pub shares: Quantity,
    /// The firm published with the order; none for an anonymous order.
    pub firm: FirmId,
}

#[derive(Clone, Copy, Debug, Default)]
struct Resting {
    order: OrderRef,
    shares: Quantity,
    level: u32,
    /// Its time priority, lower numbers trade first, and in the last 16 bits the firm.
    priority_and_firm: u64,
}

const _: () = assert!(size_of::<Resting>() == 24);

/// The orders at one price.
#[derive(Clone, Copy, Debug, Default)]
struct Level {
    /// Total shares of the level's orders.
    shares: u64,
    /// The price, encoded so that the best price of a side has the lowest rank.
    rank: u32,
    /// Number of orders.
    orders: u32,
    /// Index of the level's ladder in [`Books::sides`].
    ladder: u32,
}

const _: () = assert!(size_of::<Level>() == 24);

/// The price levels of one side of an instrument.
#[derive(Debug, Default)]
struct Ladder {
    tree: Tree,
    /// The level at the best price, 0 = the side is empty.
    best: u32,
    /// The rank of that price.
    best_rank: u32,
}

const _: () = assert!(size_of::<Ladder>() <= 24);

impl Serialize for Books {
    fn serialize<S: Serializer>(&self, output: S) -> Result<S::Ok, S::Error> {
        (u16::try_from(self.sides.len() / 2).unwrap_or(u16::MAX), self.orders()).serialize(output)
    }
}

impl<'de> Deserialize<'de> for Books {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let (instruments, orders) = <(_, Vec<_>)>::deserialize(input)?;
        let mut books = Self::new();
        books.open(InstrumentId(instruments));
        for VisibleOrder { order, instrument, side, price, shares, firm } in orders {
            let added = books.add(instrument, &Added { order, side, price, shares, firm });
            added.ok_or_else(|| de::Error::custom("an order contradicts the books"))?;
        }
        Ok(books)
    }
}

impl Books {
    /// Creates books without instruments.
    pub(super) fn new() -> Self {
        Self {
            orders: Slab::growing(),
            by_reference: References::new(),
            levels: Slab::growing(),
            nodes: Nodes::growing(),
            sides: Vec::new(),
            added: 0,
        }
    }

    /// Adds an instrument.
    pub(super) fn open(&mut self, instrument: InstrumentId) {
        let sides = 2 * usize::from(instrument.0);
        if self.sides.len() < sides {
            self.sides.resize_with(sides, Ladder::default);
        }
    }

    /// Removes all orders and instruments.
    pub(super) fn clear(&mut self) {
        self.orders = Slab::growing();
        self.levels = Slab::growing();
        self.nodes = Nodes::growing();
        self.by_reference.clear();
        self.sides.clear();
    }

    /// Applies a change to the orders of `instrument`. Returns `None`, and changes nothing, if it
    /// contradicts the books.
    pub(super) fn apply(&mut self, instrument: InstrumentId, change: Change) -> Option<()> {
        match change {
            Change::Add(added) => self.add(instrument, &added),
            Change::Reduce { order, shares } => {
                let slot = self.find(instrument, order)?;
                let left = self.orders.get(slot).shares.0.checked_sub(shares.0)?;
                if left == 0 {
                    self.remove(slot);
                } else {
                    let order = self.orders.get_mut(slot);
                    order.shares = Quantity(left);
                    self.levels.get_mut(order.level).shares -= u64::from(shares.0);
                }
                Some(())
            }
            Change::Remove { order } => {
                let slot = self.find(instrument, order)?;
                self.remove(slot);
                Some(())
            }
            Change::Replace { original, by } => {
                let slot = self.find(instrument, original)?;
                self.rank(instrument, &by)?;
                self.remove(slot);
                self.add(instrument, &by)
            }
        }
    }

    /// The visible order with this reference.
    #[must_use]
    pub fn order(&self, order: OrderRef) -> Option<VisibleOrder> {
        self.slot(order).map(|slot| self.view(slot))
    }

    /// Number of visible orders.
    #[must_use]
    pub fn order_count(&self) -> usize {
        self.orders.len()
    }

    /// Prefetches the index entry of an order that an event will need soon.
    pub(super) fn prefetch_entry(&self, order: OrderRef) {
        self.by_reference.prefetch(order);
    }

    /// Prefetches an order whose index entry was prefetched.
    pub(super) fn prefetch_order(&self, order: OrderRef) {
        self.orders.prefetch(self.by_reference.likely(order));
    }

    /// Prefetches the price level of an order that was prefetched.
    pub(super) fn prefetch_level(&self, order: OrderRef) {
        self.levels.prefetch(self.orders.get(self.by_reference.likely(order)).level);
    }

    /// The best level of a side. Takes constant time.
    #[must_use]
    pub fn best(&self, instrument: InstrumentId, side: BookSide) -> Option<LevelView> {
        let best = self.sides.get(place_of(instrument, side))?.best;
        (best != 0).then(|| self.level(best))
    }

    /// The levels of a side, best price first. Allocates nothing; empty for an unknown instrument.
    pub fn levels(
        &self,
        instrument: InstrumentId,
        side: BookSide,
    ) -> impl Iterator<Item = LevelView> {
        self.level_slots(instrument, side).map(|level| self.level(level))
    }

    /// All visible orders: by instrument, bids before asks, and within a side in the order in which
    /// they would trade, best price first, then oldest first. Sorts them, which takes about 0.1 us
    /// an order.
    #[must_use]
    pub fn orders(&self) -> Vec<VisibleOrder> {
        let mut sorted = Vec::with_capacity(self.orders.len());
        sorted.extend(self.orders.iter().filter(|(_, order)| order.level != 0).map(
            |(slot, order)| {
                let &Level { ladder, rank, .. } = self.levels.get(order.level);
                (ladder, rank, order.priority_and_firm, slot)
            },
        ));
        sorted.sort_unstable();
        sorted.into_iter().map(|(.., slot)| self.view(slot)).collect()
    }

    fn level_slots(&self, instrument: InstrumentId, side: BookSide) -> impl Iterator<Item = u32> {
        let ladder = self.sides.get(place_of(instrument, side));
        ladder.into_iter().flat_map(|ladder| ladder.tree.iter(&self.nodes))
    }

    fn level(&self, level: u32) -> LevelView {
        let &Level { shares, orders, .. } = self.levels.get(level);
        LevelView { price: self.price_and_side(level).0, quantity: shares, orders }
    }

    fn view(&self, slot: u32) -> VisibleOrder {
        let &Resting { order, shares, level, priority_and_firm } = self.orders.get(slot);
        #[expect(clippy::cast_possible_truncation, reason = "the last 16 bits")]
        let firm = FirmId(priority_and_firm as u16);
        let (price, side) = self.price_and_side(level);
        let instrument = self.levels.get(level).ladder / 2 + 1;
        let instrument =
            InstrumentId(u16::try_from(instrument).expect("the number comes from a u16"));
        VisibleOrder { order, instrument, side, price, shares, firm }
    }

    fn price_and_side(&self, level: u32) -> (Price, BookSide) {
        let &Level { rank, ladder, .. } = self.levels.get(level);
        let side = if ladder % 2 == 0 { BookSide::Bids } else { BookSide::Asks };
        (Price((rank ^ flip(side)).into()), side)
    }

    fn slot(&self, order: OrderRef) -> Option<u32> {
        self.by_reference.get(order, |slot| self.orders.get(slot).order)
    }

    /// The slot of an order, if the order belongs to this instrument.
    fn find(&self, instrument: InstrumentId, order: OrderRef) -> Option<u32> {
        let slot = self.slot(order)?;
        let ladder = self.levels.get(self.orders.get(slot).level).ladder;
        let bids = place_of(instrument, BookSide::Bids);
        (ladder as usize / 2 == bids / 2).then_some(slot)
    }

    /// The rank of a new order's price; `None` if the order cannot be added.
    fn rank(&self, instrument: InstrumentId, added: &Added) -> Option<u32> {
        let price = u32::try_from(added.price.0).ok()?;
        let rank = price ^ flip(added.side);
        let fits = rank != UNUSED
            && !added.shares.is_zero()
            && place_of(instrument, added.side) < self.sides.len()
            && self.slot(added.order).is_none();
        fits.then_some(rank)
    }

    fn add(&mut self, instrument: InstrumentId, added: &Added) -> Option<()> {
        let rank = self.rank(instrument, added)?;
        let &Added { order, shares, side, firm, .. } = added;
        let level = self.level_at(place_of(instrument, side), rank);
        let row = self.levels.get_mut(level);
        row.orders += 1;
        row.shares += u64::from(shares.0);
        self.added += 1;
        let priority_and_firm = self.added << u16::BITS | u64::from(firm.0);
        let resting = Resting { order, shares, level, priority_and_firm };
        let slot = self.orders.insert(resting).expect("fewer than 2^32 orders");
        let orders = &self.orders;
        self.by_reference.insert(order, slot, orders.len(), |slot| orders.get(slot).order);
        Some(())
    }

    /// The level with this rank, which is created if it does not exist.
    fn level_at(&mut self, place: usize, rank: u32) -> u32 {
        let ladder = &mut self.sides[place];
        if ladder.best != 0 && ladder.best_rank == rank {
            return ladder.best;
        }
        let way = match ladder.tree.find(&self.nodes, rank) {
            Ok(level) => return level,
            Err(way) => way,
        };
        let number = u32::try_from(place).expect("two for each of 65,535 instruments");
        let level = Level { rank, ladder: number, ..Level::default() };
        let level = self.levels.insert(level).expect("fewer than 2^32 levels");
        ladder.tree.insert(&mut self.nodes, &way, rank, level);
        if ladder.best == 0 || rank < ladder.best_rank {
            ladder.best = level;
            ladder.best_rank = rank;
        }
        level
    }

    fn remove(&mut self, slot: u32) {
        let Resting { order, shares, level, .. } = *self.orders.get(slot);
        self.by_reference.remove(order, slot);
        self.orders.remove(slot);
        let row = self.levels.get_mut(level);
        row.orders -= 1;
        row.shares -= u64::from(shares.0);
        if row.orders > 0 {
            return;
        }
        let &mut Level { rank, ladder, .. } = row;
        self.levels.remove(level);
        let ladder = &mut self.sides[ladder as usize];
        ladder.tree.remove(&mut self.nodes, rank);
        if ladder.best == level {
            ladder.best = ladder.tree.first(&self.nodes).first().copied().unwrap_or(0);
            ladder.best_rank = self.levels.get(ladder.best).rank;
        }
    }
}

/// The bits in which a price and its rank differ.
const fn flip(side: BookSide) -> u32 {
    match side {
        BookSide::Bids => u32::MAX,
        BookSide::Asks => 0,
    }
}

/// Index of a side's ladder; out of range for [`InstrumentId::NONE`].
const fn place_of(instrument: InstrumentId, side: BookSide) -> usize {
    (instrument.0 as usize).wrapping_sub(1).wrapping_mul(2).wrapping_add(side as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACME: InstrumentId = InstrumentId(1);
    const BOLT: InstrumentId = InstrumentId(2);

    fn books() -> Books {
        let mut books = Books::new();
        books.open(BOLT);
        books
    }

    fn added(order: u64, side: BookSide, price: u64, shares: u32) -> Added {
        let (order, price, shares) = (OrderRef(order), Price(price), Quantity(shares));
        Added { order, side, price, shares, firm: FirmId::NONE }
    }

    /// Reference, price and shares of each order of a side.
    fn orders(books: &Books, side: BookSide) -> Vec<(u64, u64, u32)> {
        let orders = books.orders().into_iter().filter(|o| (o.instrument, o.side) == (ACME, side));
        orders.map(|o| (o.order.0, o.price.0, o.shares.0)).collect()
    }

    #[test]
    fn orders_are_iterated_in_the_order_in_which_they_would_trade() {
        let mut books = books();
        let sides = [(BookSide::Bids, [99, 98]), (BookSide::Asks, [101, 102])];
        for (number, (side, [best, next])) in [10, 20].into_iter().zip(sides) {
            for (at, price) in [(1, next), (2, best), (3, best)] {
                books.apply(ACME, Change::Add(added(number + at, side, price, 100))).unwrap();
            }
            let (first, second, last) =
                ((number + 2, best, 100), (number + 3, best, 100), (number + 1, next, 100));
            assert_eq!(orders(&books, side), [first, second, last]);
            let level = LevelView { price: Price(best), quantity: 200, orders: 2 };
            assert_eq!(books.best(ACME, side), Some(level));
            assert_eq!(books.levels(ACME, side).count(), 2);
        }
        assert_eq!((books.order_count(), books.best(BOLT, BookSide::Bids)), (6, None));
    }

    #[test]
    fn a_reduced_order_keeps_its_place_and_a_replaced_one_goes_to_the_end() {
        let mut books = books();
        for order in 1..=3 {
            books.apply(ACME, Change::Add(added(order, BookSide::Asks, 100, 50))).unwrap();
        }
        let (order, original) = (OrderRef(1), OrderRef(2));
        books.apply(ACME, Change::Reduce { order, shares: Quantity(20) }).unwrap();
        let by = added(4, BookSide::Asks, 100, 10);
        books.apply(ACME, Change::Replace { original, by }).unwrap();
        assert_eq!(orders(&books, BookSide::Asks), [(1, 100, 30), (3, 100, 50), (4, 100, 10)]);
        books.apply(ACME, Change::Reduce { order, shares: Quantity(30) }).unwrap();
        books.apply(ACME, Change::Remove { order: OrderRef(3) }).unwrap();
        assert_eq!(orders(&books, BookSide::Asks), [(4, 100, 10)]);
        assert_eq!(books.order(OrderRef(4)).unwrap().instrument, ACME);
        books.apply(ACME, Change::Remove { order: OrderRef(4) }).unwrap();
        assert_eq!((books.order_count(), books.best(ACME, BookSide::Asks)), (0, None));
    }

    #[test]
    fn changes_that_contradict_the_books_are_refused() {
        let mut books = books();
        books.apply(ACME, Change::Add(added(1, BookSide::Bids, 100, 50))).unwrap();
        let (order, unknown) = (OrderRef(1), OrderRef(9));
        for (instrument, change) in [
            (ACME, Change::Add(added(1, BookSide::Bids, 100, 50))),
            (ACME, Change::Add(added(2, BookSide::Bids, 0, 50))),
            (ACME, Change::Add(added(2, BookSide::Asks, 1 << 32, 50))),
            (ACME, Change::Add(added(2, BookSide::Asks, 100, 0))),
            (InstrumentId(3), Change::Add(added(2, BookSide::Asks, 100, 50))),
            (InstrumentId::NONE, Change::Add(added(2, BookSide::Asks, 100, 50))),
            (ACME, Change::Reduce { order, shares: Quantity(51) }),
            (BOLT, Change::Reduce { order, shares: Quantity(1) }),
            (BOLT, Change::Remove { order }),
            (ACME, Change::Remove { order: unknown }),
            (ACME, Change::Replace { original: unknown, by: added(2, BookSide::Bids, 100, 1) }),
            (ACME, Change::Replace { original: order, by: added(2, BookSide::Bids, 100, 0) }),
        ] {
            assert_eq!(books.apply(instrument, change), None, "{change:?}");
            assert_eq!(orders(&books, BookSide::Bids), [(1, 100, 50)], "{change:?}");
            assert_eq!(books.order_count(), 1);
        }
    }
}

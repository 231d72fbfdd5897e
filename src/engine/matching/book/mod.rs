//! The order books: resting orders by instrument, side, price, visibility and time.
//!
//! At one price, shown orders trade before hidden ones. A reserve (iceberg) order shows a part at a
//! time. When that part has traded, the next part is shown, with a new place after all shown
//! orders.
//!
//! Finding an order by its handle, the best price, or the first order at that price takes constant
//! time. Adding a price takes time logarithmic in the number of prices. Nothing allocates after
//! [`Books::new`] and [`Books::open`]. The books do not know who owns an order.

use rialto_protocol::types::{InstrumentId, OrderHandle, OrderRef, Price, Quantity, Side};
use rialto_runtime::sys::prefault::zeroes;
use serde::{Deserialize, Serialize};

use super::ladder::{Ladder, Level, Rungs};
use super::slab::Slab;

/// The side of a book on which an order rests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BookSide {
    /// Buy orders.
    Bids,
    /// Sell orders.
    Asks,
}

impl BookSide {
    /// The side against which this side's orders trade.
    #[must_use]
    pub const fn opposite(self) -> Self {
        match self {
            Self::Bids => Self::Asks,
            Self::Asks => Self::Bids,
        }
    }

    /// Whether an order on this side with the limit `limit` can trade at `price`.
    pub(super) const fn reaches(self, limit: Price, price: Price) -> bool {
        match self {
            Self::Bids => price.0 <= limit.0,
            Self::Asks => price.0 >= limit.0,
        }
    }

    /// The price that stands for "no limit" in auctions. It ranks before all other prices.
    #[must_use]
    pub const fn no_limit(self) -> Price {
        match self {
            Self::Bids => Price::MARKET,
            Self::Asks => Price(0),
        }
    }
}

impl From<Side> for BookSide {
    fn from(side: Side) -> Self {
        if side.is_buy() { Self::Bids } else { Self::Asks }
    }
}

/// The part of an instrument's book in which an order rests. Incoming orders trade only against
/// [`Section::Continuous`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Section {
    /// Orders that trade whenever possible, and take part in every auction.
    #[default]
    Continuous,
    /// Orders that wait for the auction that begins or resumes trading.
    Opening,
    /// Orders that wait for the auction that ends trading.
    Closing,
}

impl Section {
    /// By pair of ladders. The last pair has the orders that are set aside.
    const ALL: [Self; 4] = [Self::Continuous, Self::Opening, Self::Closing, Self::Continuous];
}

/// The sections and sides of a book; without a section, the orders that are set aside.
pub(crate) fn ladders() -> impl Iterator<Item = (Option<Section>, BookSide)> {
    let sections =
        [Some(Section::Continuous), Some(Section::Opening), Some(Section::Closing), None];
    sections.into_iter().flat_map(|section| [(section, BookSide::Bids), (section, BookSide::Asks)])
}

/// Ladders per instrument: two sides of each section, and of the orders that are set aside.
const LADDERS: u32 = 8;

/// The display of an order that shows all its shares, as the one part of a reserve order.
pub(crate) const ALL_SHOWN_AS_OTHER: Quantity = Quantity(Quantity::MAX.0 - 1);

/// The books of all instruments, which share one slab of orders and one of levels.
#[derive(Debug)]
pub struct Books {
    pub(super) orders: Slab<RestingOrder>,
    pub(super) rungs: Rungs,
    /// Indexed by [`place_of`]: the sections of instrument 1 in their order, each with bids and
    /// asks, then those of instrument 2.
    pub(super) ladders: Vec<Ladder>,
    /// By slot: the references under which reserve orders are visible, and by which hidden orders
    /// rank. Other orders are visible under their own.
    reserves: Vec<OrderRef>,
}

/// An incoming order.
#[derive(Clone, Copy, Debug)]
pub struct Incoming {
    /// The order's reference.
    pub order: OrderRef,
    /// The side on which the order would rest.
    pub side: BookSide,
    /// The limit.
    pub price: Price,
    /// Number of shares not traded yet.
    pub open: Quantity,
    /// Maximum number of shares that are visible at a time when the order rests; zero hides it.
    pub display: Quantity,
}

/// A trade of a resting order with an incoming one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fill {
    /// The resting order. Its handle is free already if no shares are left.
    pub handle: OrderHandle,
    /// The resting order's reference.
    pub order: OrderRef,
    /// The price of the resting order, at which both trade.
    pub price: Price,
    /// Number of shares traded, never zero.
    pub quantity: Quantity,
    /// Number of shares left in the resting order.
    pub leaves: Quantity,
    /// The reference under which the shares were visible; none if they were hidden.
    pub shown_as: OrderRef,
    /// Shares that the resting order has to show next: the caller must call [`Books::refresh`]
    /// before the next fill. Zero if there is nothing to refresh.
    pub refresh: Quantity,
}

/// A resting order, in half a cache line: with 300,000 orders, twice as many of them are in the
/// processor's caches. Price, side and section are those of its level.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C, align(32))]
pub(super) struct RestingOrder {
    pub(super) order: OrderRef,
    pub(super) open: Quantity,
    /// Shares of `open` that are visible.
    pub(super) shown: Quantity,
    /// Maximum number of shares that are visible at a time.
    pub(super) display: Quantity,
    pub(super) level: u32,
    /// The next older order of the level, 0 = this is the oldest.
    pub(super) older: u32,
    /// The next younger order of the level, 0 = this is the youngest.
    pub(super) younger: u32,
}

const _: () = assert!(size_of::<RestingOrder>() == 32);

impl Books {
    /// Creates books with room for `orders` resting orders in total, even if each has a different
    /// price.
    #[must_use]
    pub fn new(orders: u32, instruments: u16) -> Self {
        let ladders = LADDERS * u32::from(instruments);
        Self {
            orders: Slab::new(orders, orders),
            // A level has at least one order.
            rungs: Rungs::new(ladders, orders),
            ladders: Vec::with_capacity(ladders as usize),
            reserves: zeroes(orders as usize + 1),
        }
    }

    /// Opens the book of the next instrument. Its prices should be multiples of `tick`; others are
    /// found more slowly.
    ///
    /// # Panics
    /// If there are more instruments than an [`InstrumentId`] can number.
    pub fn open(&mut self, tick: u64) {
        for _ in 0..LADDERS {
            let index = u32::try_from(self.ladders.len()).expect("eight for each of 65,535");
            self.ladders.push(Ladder::new(index, tick));
        }
    }

    /// Changes the tick of an instrument's prices.
    ///
    /// # Panics
    /// If the instrument has orders.
    pub fn set_tick(&mut self, instrument: InstrumentId, tick: u64) {
        let first = (usize::from(instrument.0) - 1) * LADDERS as usize;
        for ladder in &mut self.ladders[first..first + LADDERS as usize] {
            ladder.set_tick(tick);
        }
    }

    /// Whether an order on `side` with the limit `price` would trade now.
    #[must_use]
    #[inline(always)]
    pub fn crosses(&self, instrument: InstrumentId, side: BookSide, price: Price) -> bool {
        self.ladder(instrument, Section::Continuous, side.opposite()).crossed_by(price).is_some()
    }

    /// Trades `incoming` once, against the first order at the best price of the other side. `None`
    /// if `incoming` is filled or its limit is not reached.
    ///
    /// Trades have the price of the resting order, so the incoming order gets any improvement.
    ///
    /// # Panics
    /// If the first order still has to be refreshed.
    pub fn next_fill(&mut self, instrument: InstrumentId, incoming: &mut Incoming) -> Option<Fill> {
        if incoming.open.is_zero() {
            return None;
        }
        let ladder = self.ladder(instrument, Section::Continuous, incoming.side.opposite());
        let price = ladder.crossed_by(incoming.price)?;
        let handle = OrderHandle(self.level(ladder.best()).oldest);
        let &RestingOrder { order, open, shown, display, .. } = self.orders.get(handle.0);
        let shown_as = self.shown_as(handle.0);
        // A hidden order trades with all its shares, any other only with its shown part.
        let available = if shown_as.is_none() { open } else { shown };
        let quantity = available.min(incoming.open);
        assert!(!quantity.is_zero(), "order {order} has not been refreshed");
        incoming.open.0 -= quantity.0;
        let shown = Quantity(shown.0.saturating_sub(quantity.0));
        let leaves = self.take_shares(handle, quantity, shown);
        let is_used_up = shown.is_zero() && !shown_as.is_none();
        let refresh = if is_used_up { display.min(leaves) } else { Quantity::ZERO };
        Some(Fill { handle, order, price, quantity, leaves, shown_as, refresh })
    }

    /// Shows the next part of a reserve order whose visible part has traded. It gets the reference
    /// `shown_as`, and a place after all shown orders at its price.
    pub fn refresh(&mut self, handle: OrderHandle, shown_as: OrderRef) {
        let resting = *self.orders.get(handle.0);
        let level = self.rungs.levels.get_mut(resting.level);
        unlink(&mut self.orders, level, handle.0, &resting);
        link(&mut self.orders, level, handle.0, false);
        self.show(handle, resting.display.min(resting.open), shown_as);
    }

    /// Adds the remainder of an order that no longer crosses the book.
    ///
    /// # Panics
    /// If the order has no shares or would trade, which callers must check first. If there is no
    /// room, which cannot happen because the firms' limits on open orders add up to no more than
    /// the capacity.
    pub fn rest(&mut self, instrument: InstrumentId, order: &Incoming) -> OrderHandle {
        assert!(
            !self.crosses(instrument, order.side, order.price),
            "order {} would cross the book",
            order.order
        );
        self.collect(instrument, Section::Continuous, order)
    }

    /// Adds an order without regard to the other side of the book, as for an auction. In the
    /// sections of auctions, the price [`BookSide::no_limit`] means an order without a limit.
    ///
    /// # Panics
    /// If the order has no shares, or there is no room.
    #[inline(always)]
    pub fn collect(
        &mut self,
        instrument: InstrumentId,
        section: Section,
        order: &Incoming,
    ) -> OrderHandle {
        self.collect_at(place_of(instrument, section, order.side), order)
    }

    /// Adds a hidden order that neither trades nor takes part in auctions: a waiting stop order.
    pub(crate) fn set_aside(&mut self, instrument: InstrumentId, order: &Incoming) -> OrderHandle {
        self.collect_at(place_aside(instrument, order.side), order)
    }

    /// The reference from which an order has its time priority.
    pub(crate) fn rank(&self, OrderHandle(slot): OrderHandle) -> OrderRef {
        let &RestingOrder { order, display, .. } = self.orders.get(slot);
        if display == Quantity::MAX { order } else { self.reserves[slot as usize] }
    }

    /// Gives an order another reference than its rank. It must have fewer than the most shares.
    pub(crate) fn rename(
        &mut self,
        OrderHandle(slot): OrderHandle,
        order: OrderRef,
        rank: OrderRef,
    ) {
        let resting = self.orders.get_mut(slot);
        resting.order = order;
        resting.display = resting.display.min(ALL_SHOWN_AS_OTHER);
        self.reserves[slot as usize] = rank;
    }

    /// Adds an order to the ladder at `place`, at the end of the queue of its price.
    #[inline(always)]
    fn collect_at(&mut self, place: usize, order: &Incoming) -> OrderHandle {
        assert!(!order.open.is_zero(), "order {} has no shares", order.order);
        let ladder = &mut self.ladders[place];
        let level = ladder.level_at(&mut self.rungs, order.price);
        let slot = self
            .orders
            .insert(RestingOrder {
                order: order.order,
                open: order.open,
                shown: order.display.min(order.open),
                display: order.display,
                level,
                older: 0,
                younger: 0,
            })
            .expect("the firms' limits on open orders fit the capacity");
        let row = self.rungs.levels.get_mut(level);
        row.quantity += u64::from(order.open.0);
        row.orders += 1;
        link(&mut self.orders, row, slot, order.display.is_zero());
        // Only hidden and reserve orders need a second reference.
        if order.display != Quantity::MAX {
            self.reserves[slot as usize] = order.order;
        }
        OrderHandle(slot)
    }

    /// Removes `quantity` shares from a resting order, hidden shares first, and returns the number
    /// of shares left. The order keeps its priority. Without any shares left, it leaves the book
    /// and its handle is free.
    ///
    /// # Panics
    /// If the order has fewer shares.
    pub fn reduce(&mut self, handle: OrderHandle, quantity: Quantity) -> Quantity {
        let &RestingOrder { open, shown, .. } = self.orders.get(handle.0);
        assert!(quantity <= open, "cannot remove {quantity} of {open} shares");
        self.take_shares(handle, quantity, shown.min(Quantity(open.0 - quantity.0)))
    }

    /// Removes `quantity` shares from an order. `shown` is the number of shares visible afterwards.
    fn take_shares(
        &mut self,
        handle: OrderHandle,
        quantity: Quantity,
        shown: Quantity,
    ) -> Quantity {
        let resting = self.orders.get_mut(handle.0);
        let leaves = Quantity(resting.open.0 - quantity.0);
        if leaves.is_zero() {
            self.remove(handle);
            return leaves;
        }
        resting.open = leaves;
        resting.shown = shown;
        self.rungs.levels.get_mut(resting.level).quantity -= u64::from(quantity.0);
        leaves
    }

    /// Removes an order with all its shares, and returns their number. Its handle is free.
    ///
    /// # Panics
    /// If no order has this handle.
    #[inline(always)]
    pub fn remove(&mut self, OrderHandle(slot): OrderHandle) -> Quantity {
        let resting = *self.orders.get(slot);
        let level = self.rungs.levels.get_mut(resting.level);
        unlink(&mut self.orders, level, slot, &resting);
        self.orders.remove(slot);
        level.quantity -= u64::from(resting.open.0);
        level.orders -= 1;
        if level.orders == 0 {
            assert_eq!(level.quantity, 0, "shares without orders");
            let ladder = &mut self.ladders[level.ladder as usize];
            let needed_soon = ladder.remove(&mut self.rungs, resting.level);
            self.orders.prefetch(needed_soon);
        }
        resting.open
    }

    /// The number of an order's shares, if all of them are visible under its own reference.
    #[must_use]
    #[inline(always)]
    pub(crate) fn all_shown(&self, handle: OrderHandle) -> Option<Quantity> {
        let &RestingOrder { open, display, .. } = self.orders.get(handle.0);
        (display == Quantity::MAX).then_some(open)
    }

    /// Prefetches a resting order that a command will need soon. Any handle is allowed.
    pub fn prefetch(&self, handle: OrderHandle) {
        self.orders.prefetch(handle.0);
    }

    /// Prefetches the place of a price among the levels near the best one.
    pub fn prefetch_level(&self, instrument: InstrumentId, side: BookSide, price: Price) {
        self.ladder(instrument, Section::Continuous, side).prefetch(price);
    }

    /// Prefetches the level at a price, if it is near the best one, and returns its slot, 0 = none.
    #[must_use]
    pub fn level_near(&self, instrument: InstrumentId, side: BookSide, price: Price) -> u32 {
        let level = self.ladder(instrument, Section::Continuous, side).near_level(price);
        self.rungs.levels.prefetch(level);
        level
    }

    /// Prefetches the last order of a level.
    pub fn prefetch_youngest(&self, level: u32) {
        if level != 0 {
            self.orders.prefetch(self.level(level).youngest);
        }
    }

    /// Prefetches what is needed to remove an order, which itself must have been prefetched.
    /// Changes nothing.
    pub fn prefetch_removal(&self, handle: OrderHandle) {
        let &RestingOrder { level, older, younger, .. } = self.orders.get(handle.0);
        self.rungs.levels.prefetch(level);
        self.orders.prefetch(older);
        self.orders.prefetch(younger);
    }

    /// The next order in the queue at the same price; none if this is the last one.
    #[must_use]
    pub fn behind(&self, handle: OrderHandle) -> OrderHandle {
        OrderHandle(self.orders.get(handle.0).younger)
    }

    /// The reference under which an order is visible; none if it is hidden.
    pub(super) fn shown_as(&self, slot: u32) -> OrderRef {
        let &RestingOrder { order, display, .. } = self.orders.get(slot);
        if is_reserve(display) {
            self.reserves[slot as usize]
        } else if display.is_zero() {
            OrderRef::NONE
        } else {
            order
        }
    }

    /// Sets the visible part of an order.
    pub(super) fn show(
        &mut self,
        OrderHandle(slot): OrderHandle,
        shown: Quantity,
        shown_as: OrderRef,
    ) {
        let resting = self.orders.get_mut(slot);
        resting.shown = shown;
        if is_reserve(resting.display) {
            self.reserves[slot as usize] = shown_as;
        }
    }

    pub(super) fn level(&self, level: u32) -> &Level {
        self.rungs.levels.get(level)
    }

    pub(super) fn ladder(
        &self,
        instrument: InstrumentId,
        section: Section,
        side: BookSide,
    ) -> &Ladder {
        &self.ladders[place_of(instrument, section, side)]
    }
}

/// Whether an order with this maximum of visible shares shows one part after another.
const fn is_reserve(display: Quantity) -> bool {
    display.0 != 0 && display.0 != Quantity::MAX.0
}

/// Adds an order to its level's queue, after the other shown or the other hidden orders.
fn link(orders: &mut Slab<RestingOrder>, level: &mut Level, slot: u32, is_hidden: bool) {
    // The queue has the shown orders first, then the hidden ones. Slot 0 means no order.
    let older =
        if is_hidden { level.youngest } else { std::mem::replace(&mut level.youngest_shown, slot) };
    let younger = match older {
        0 => std::mem::replace(&mut level.oldest, slot),
        older => std::mem::replace(&mut orders.get_mut(older).younger, slot),
    };
    match younger {
        0 => level.youngest = slot,
        younger => orders.get_mut(younger).older = slot,
    }
    let linked = orders.get_mut(slot);
    linked.older = older;
    linked.younger = younger;
}

/// Removes an order from its level's queue.
fn unlink(orders: &mut Slab<RestingOrder>, level: &mut Level, slot: u32, resting: &RestingOrder) {
    let &RestingOrder { older, younger, .. } = resting;
    if level.youngest_shown == slot {
        // All orders before a shown one are shown, too.
        level.youngest_shown = older;
    }
    match older {
        0 => level.oldest = younger,
        older => orders.get_mut(older).younger = younger,
    }
    match younger {
        0 => level.youngest = older,
        younger => orders.get_mut(younger).older = older,
    }
}

/// Index of a side's ladder; out of range for [`InstrumentId::NONE`].
pub(super) const fn place_of(instrument: InstrumentId, section: Section, side: BookSide) -> usize {
    let book = (instrument.0 as usize).wrapping_sub(1).wrapping_mul(LADDERS as usize);
    book.wrapping_add(2 * section as usize + side as usize)
}

/// Index of the ladder for a side's orders that are set aside.
pub(super) const fn place_aside(instrument: InstrumentId, side: BookSide) -> usize {
    place_of(instrument, Section::Closing, side).wrapping_add(2)
}

/// The instrument, section and side of a ladder.
pub(super) fn owner_of(ladder: u32) -> (InstrumentId, Section, BookSide) {
    let instrument = u16::try_from(ladder / LADDERS + 1).expect("the number comes from a u16");
    let section = Section::ALL[(ladder % LADDERS / 2) as usize];
    let side = if ladder.is_multiple_of(2) { BookSide::Bids } else { BookSide::Asks };
    (InstrumentId(instrument), section, side)
}

#[cfg(test)]
pub(super) mod tests;

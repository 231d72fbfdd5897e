//! Read-only views of the orders that rest in the books.

use rialto_protocol::types::{InstrumentId, OrderHandle, OrderRef, Price, Quantity};

use super::book::{BookSide, Books, RestingOrder, Section, owner_of, place_aside, place_of};
use super::ladder::Level;

/// A price level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LevelView {
    /// The price.
    pub price: Price,
    /// Total shares of the level's orders.
    pub quantity: u64,
    /// Number of orders.
    pub orders: u32,
}

/// A resting order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderView {
    /// The order's handle in the books.
    pub handle: OrderHandle,
    /// The order's reference.
    pub order: OrderRef,
    /// The instrument.
    pub instrument: InstrumentId,
    /// The side of the book.
    pub side: BookSide,
    /// The section of the book.
    pub section: Section,
    /// The limit.
    pub price: Price,
    /// Number of shares not traded yet.
    pub open: Quantity,
    /// Number of shares that are visible.
    pub shown: Quantity,
    /// The reference under which they are visible; none for a hidden order.
    pub shown_as: OrderRef,
    /// Maximum number of shares that are visible at a time.
    pub display: Quantity,
}

impl Books {
    /// The order that trades first on a side in continuous trading.
    #[must_use]
    pub fn first(&self, instrument: InstrumentId, side: BookSide) -> Option<OrderHandle> {
        self.first_in(instrument, Section::Continuous, side)
    }

    /// The highest limit of the buy orders in continuous trading.
    #[must_use]
    #[inline(always)]
    pub fn best_bid(&self, instrument: InstrumentId) -> Option<Price> {
        self.ladder(instrument, Section::Continuous, BookSide::Bids).crossed_by(Price(0))
    }

    /// The order that trades first on a side of a section.
    #[must_use]
    pub fn first_in(
        &self,
        instrument: InstrumentId,
        section: Section,
        side: BookSide,
    ) -> Option<OrderHandle> {
        let best = self.ladder(instrument, section, side).best();
        (best != 0).then(|| OrderHandle(self.level(best).oldest))
    }

    /// Whether an order is the one that trades first on its side of its section.
    #[inline(always)]
    pub(crate) fn is_first(&self, handle: OrderHandle) -> bool {
        let &RestingOrder { level, older, .. } = self.orders.get(handle.0);
        older == 0 && self.ladders[self.level(level).ladder as usize].best() == level
    }

    /// A resting order.
    #[must_use]
    #[inline]
    pub fn order(&self, handle: OrderHandle) -> OrderView {
        let &RestingOrder { order, open, shown, display, level, .. } = self.orders.get(handle.0);
        let level = self.level(level);
        let (instrument, section, side) = owner_of(level.ladder);
        OrderView {
            handle,
            order,
            instrument,
            side,
            section,
            price: level.price(),
            open,
            shown,
            shown_as: self.shown_as(handle.0),
            display,
        }
    }

    /// Number of resting orders in all books.
    #[must_use]
    pub fn order_count(&self) -> usize {
        self.orders.len()
    }

    /// The levels of a side, best price first. Empty for an instrument without a book.
    pub fn levels(
        &self,
        instrument: InstrumentId,
        side: BookSide,
    ) -> impl Iterator<Item = LevelView> {
        self.level_slots(instrument, Section::Continuous, side).map(|(price, level)| {
            let &Level { quantity, orders, .. } = self.level(level);
            LevelView { price, quantity, orders }
        })
    }

    /// The orders of a side in the order in which they would trade. Empty for an instrument without
    /// a book.
    pub fn orders(
        &self,
        instrument: InstrumentId,
        side: BookSide,
    ) -> impl Iterator<Item = OrderView> {
        self.orders_in(instrument, Section::Continuous, side)
    }

    /// The orders of a side of a section, in the order in which they would trade.
    pub fn orders_in(
        &self,
        instrument: InstrumentId,
        section: Section,
        side: BookSide,
    ) -> impl Iterator<Item = OrderView> {
        self.orders_of(instrument, Some(section), side)
    }

    /// As [`Books::orders_in`]; without a section, the orders that are set aside.
    pub(crate) fn orders_of(
        &self,
        instrument: InstrumentId,
        section: Option<Section>,
        side: BookSide,
    ) -> impl Iterator<Item = OrderView> {
        let place =
            section.map_or(place_aside(instrument, side), |it| place_of(instrument, it, side));
        let levels =
            self.ladders.get(place).into_iter().flat_map(|ladder| ladder.iter(&self.rungs));
        levels.flat_map(|(_, level)| self.queue(self.level(level))).map(|(it, _)| self.order(it))
    }

    /// The orders of a level, in the order in which they would trade.
    pub(super) fn queue(
        &self,
        level: &Level,
    ) -> impl Iterator<Item = (OrderHandle, &RestingOrder)> {
        let at = |slot| (slot != 0).then(|| (OrderHandle(slot), self.orders.get(slot)));
        std::iter::successors(at(level.oldest), move |(_, order)| at(order.younger))
    }

    pub(super) fn level_slots(
        &self,
        instrument: InstrumentId,
        section: Section,
        side: BookSide,
    ) -> impl Iterator<Item = (Price, u32)> {
        let ladder = self.ladders.get(place_of(instrument, section, side));
        ladder.into_iter().flat_map(|ladder| ladder.iter(&self.rungs))
    }
}

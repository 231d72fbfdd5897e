//! Priority and levels of one book.

use super::*;
use crate::matching::LevelView;

pub(in crate::matching) const ACME: InstrumentId = InstrumentId(1);

pub(in crate::matching) fn books() -> Books {
    let mut books = Books::new(8, 1);
    books.open(1);
    books
}

pub(in crate::matching) fn order(
    number: u64,
    side: BookSide,
    quantity: u32,
    price: u64,
) -> Incoming {
    Incoming {
        order: OrderRef(number),
        side,
        price: Price(price),
        open: Quantity(quantity),
        display: Quantity::MAX,
    }
}

/// Matches an order, adds what is left to the book, and returns (resting order, quantity,
/// price) of each fill.
pub(in crate::matching) fn enter(
    books: &mut Books,
    mut incoming: Incoming,
) -> Vec<(u64, u32, u64)> {
    let mut fills = Vec::new();
    while let Some(fill) = books.next_fill(ACME, &mut incoming) {
        fills.push((fill.order.0, fill.quantity.0, fill.price.0));
        if !fill.refresh.is_zero() {
            books.refresh(fill.handle, OrderRef(fill.order.0 + 100));
        }
    }
    if !incoming.open.is_zero() {
        books.rest(ACME, &incoming);
    }
    fills
}

#[test]
fn the_oldest_order_at_the_best_price_trades_first() {
    let mut books = books();
    enter(&mut books, order(1, BookSide::Asks, 10, 101));
    enter(&mut books, order(2, BookSide::Asks, 10, 100));
    enter(&mut books, order(3, BookSide::Asks, 10, 100));
    let fills = enter(&mut books, order(4, BookSide::Bids, 25, 101));
    assert_eq!(fills, [(2, 10, 100), (3, 10, 100), (1, 5, 101)]);
    let left: Vec<_> = books.orders(ACME, BookSide::Asks).map(|o| (o.order.0, o.open.0)).collect();
    assert_eq!(left, [(1, 5)]);
}

#[test]
fn a_reduced_order_keeps_its_priority_and_a_removed_one_frees_its_level() {
    let mut books = books();
    enter(&mut books, order(1, BookSide::Bids, 10, 100));
    enter(&mut books, order(2, BookSide::Bids, 10, 100));
    let first = books.first(ACME, BookSide::Bids).unwrap();
    assert_eq!(books.reduce(first, Quantity(4)), Quantity(6));
    assert_eq!(books.first(ACME, BookSide::Bids), Some(first));
    let level = LevelView { price: Price(100), quantity: 16, orders: 2 };
    assert_eq!(books.levels(ACME, BookSide::Bids).collect::<Vec<_>>(), [level]);
    books.reduce(first, Quantity(6));
    let second = books.first(ACME, BookSide::Bids).unwrap();
    assert_eq!(books.order(second).order, OrderRef(2));
    books.reduce(second, Quantity(10));
    assert_eq!((books.order_count(), books.levels(ACME, BookSide::Bids).count()), (0, 0));
}

#[test]
fn shown_orders_trade_first_and_refreshed_parts_go_after_all_shown_orders() {
    let mut books = books();
    let shows = |number, display| Incoming {
        display: Quantity(display),
        ..order(number, BookSide::Asks, 30, 100)
    };
    enter(&mut books, shows(1, 0));
    enter(&mut books, shows(2, 10));
    enter(&mut books, shows(3, 30));
    enter(&mut books, shows(4, 0));
    let fills = enter(&mut books, order(5, BookSide::Bids, 75, 100));
    assert_eq!(fills, [(2, 10, 100), (3, 30, 100), (2, 10, 100), (2, 10, 100), (1, 15, 100)]);
    let left: Vec<_> = books
        .orders(ACME, BookSide::Asks)
        .map(|o| (o.order.0, o.open.0, o.shown.0, o.shown_as.0))
        .collect();
    assert_eq!(left, [(1, 15, 0, 0), (4, 30, 0, 0)]);
    enter(&mut books, shows(6, 10));
    enter(&mut books, order(7, BookSide::Bids, 15, 100));
    let first = books.first(ACME, BookSide::Asks).map(|first| books.order(first)).unwrap();
    assert_eq!((first.open.0, first.shown.0, first.shown_as), (15, 5, OrderRef(106)));
    assert_eq!(books.reduce(first.handle, Quantity(12)), Quantity(3));
    assert_eq!(books.order(first.handle).shown, Quantity(3));
}

#[test]
fn every_order_may_have_its_own_price() {
    let mut books = books();
    for price in 1..=8 {
        enter(&mut books, order(price, BookSide::Bids, 1, price));
    }
    assert_eq!(books.levels(ACME, BookSide::Bids).count(), 8);
    let fills = enter(&mut books, order(9, BookSide::Asks, 2, 7));
    assert_eq!(fills, [(8, 1, 8), (7, 1, 7)]);
    enter(&mut books, order(10, BookSide::Bids, 1, 5));
    assert_eq!(books.order_count(), 7);
}

#[test]
fn an_instrument_without_a_book_has_no_orders() {
    assert_eq!(books().orders(InstrumentId(9), BookSide::Bids).count(), 0);
    assert_eq!(books().levels(InstrumentId::NONE, BookSide::Bids).count(), 0);
}

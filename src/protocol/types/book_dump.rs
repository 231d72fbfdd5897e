//! The text form of all books at one message of the feed. Two such texts are compared byte for
//! byte, for example the node's books with those that a subscriber built. This module only sorts
//! and writes.
//!
//! ```text
//! sequence 48213
//! gaps 0
//! complete true
//! ACME B 104900 2311 100
//! ACME B 104900 2314 50
//! ACME S 105100 2290 300
//! ```
//!
//! Three header lines, then one line per resting order, `SYMBOL side price ref quantity`. Lines are
//! sorted by symbol (in byte order), bids before asks, best price first, and within a price by time
//! priority. Prices are integers as in the feed. An instrument without orders has no line. A symbol
//! may contain a space, as `BRK A`; the four fields after it contain none.

use std::fmt;

use super::{OrderRef, Price, Quantity, Symbol};

/// The header lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BookDumpHeader {
    /// The sequence of the last feed message that the books include.
    pub sequence: u64,
    /// How many gaps the received feed had.
    pub gaps: u64,
    /// Whether the books hold every order: no message was missed since the day's first.
    pub complete: bool,
}

/// A resting order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BookDumpOrder {
    /// The instrument.
    pub symbol: Symbol,
    /// Whether it buys.
    pub buy: bool,
    /// Its price.
    pub price: Price,
    /// Its order reference, as in the feed.
    pub order: OrderRef,
    /// Its open shares.
    pub quantity: Quantity,
}

/// Writes the text. `orders` may be in any order, except that orders at one price must be in time
/// priority.
///
/// # Errors
/// Errors of `out`.
pub fn write_book_dump(
    out: &mut impl fmt::Write,
    header: BookDumpHeader,
    mut orders: Vec<BookDumpOrder>,
) -> fmt::Result {
    // A stable sort, which keeps time priority within a price.
    orders.sort_by_key(|order| (order.symbol, !order.buy, rank(order)));
    writeln!(out, "sequence {}", header.sequence)?;
    writeln!(out, "gaps {}", header.gaps)?;
    writeln!(out, "complete {}", header.complete)?;
    for BookDumpOrder { symbol, buy, price, order, quantity } in orders {
        let side = if buy { 'B' } else { 'S' };
        writeln!(out, "{symbol} {side} {price} {order} {quantity}")?;
    }
    Ok(())
}

/// Sort key of a price: the best price has the lowest key.
fn rank(order: &BookDumpOrder) -> u64 {
    if order.buy { u64::MAX - order.price.0 } else { order.price.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_are_listed_by_symbol_side_price_and_time() {
        let order = |symbol, buy, price, order, quantity| BookDumpOrder {
            symbol: Symbol::new(symbol).unwrap(),
            buy,
            price: Price(price),
            order: OrderRef(order),
            quantity: Quantity(quantity),
        };
        let orders = vec![
            order("ZETA", true, 10, 1, 5),
            order("ACME", false, 103, 2, 5),
            order("ACME", false, 101, 3, 5),
            order("ACME", true, 99, 9, 5),
            order("ACME", true, 100, 8, 5),
            order("ACME", true, 99, 4, 7),
        ];
        let header = BookDumpHeader { sequence: 17, gaps: 0, complete: true };
        let mut text = String::new();
        write_book_dump(&mut text, header, orders).unwrap();
        assert_eq!(
            text,
            "sequence 17\ngaps 0\ncomplete true\n\
             ACME B 100 8 5\nACME B 99 9 5\nACME B 99 4 7\nACME S 101 3 5\nACME S 103 2 5\n\
             ZETA B 10 1 5\n"
        );
    }
}

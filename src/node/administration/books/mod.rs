//! Writes the engine's books to a file, in the format that feed subscribers also write.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::{fmt, fs, io};

use rialto_engine::Engine;
use rialto_engine::matching::BookSide;
use rialto_engine::order_manager::Instrument;
use rialto_protocol::types::{BookDumpHeader, BookDumpOrder, Price, Rules, write_book_dump};
use rialto_protocol::wire::itch::Listing;
use rialto_runtime::sys::disk::file::sync_output;

/// Writes all books as of the feed's last message, as the feed shows them with prices of
/// `feed_decimals` decimals.
pub(crate) fn write(engine: &Engine, feed_decimals: u8, path: &Path) -> io::Result<()> {
    fs::write(path, text(engine, feed_decimals).map_err(io::Error::other)?)?;
    sync_output(path)
}

fn text(engine: &Engine, feed_decimals: u8) -> Result<String, fmt::Error> {
    let header = BookDumpHeader { sequence: engine.feed_sequence(), gaps: 0, complete: true };
    let mut orders = Vec::with_capacity(engine.books().order_count());
    let rules = Rules::of(engine.version());
    for instrument in engine.order_manager().instruments.rows() {
        let &Instrument { symbol, price_decimals, .. } = instrument;
        let listing = Listing::new(rules, symbol, price_decimals, feed_decimals);
        for side in [BookSide::Bids, BookSide::Asks] {
            let orders_of_side = engine.books().orders(instrument.id, side);
            let shown = orders_of_side.filter(|order| !order.shown.is_zero());
            orders.extend(shown.map(|order| BookDumpOrder {
                symbol,
                buy: side == BookSide::Bids,
                price: Price(listing.feed_price(order.price).into()),
                order: order.shown_as,
                quantity: order.shown,
            }));
        }
    }
    let mut text = String::new();
    write_book_dump(&mut text, header, orders)?;
    Ok(text)
}

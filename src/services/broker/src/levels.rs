//! The best price levels of an instrument, and what changed among them.

use rialto_engine::matching::BookSide;
use rialto_market_data::views::MarketView;
use rialto_protocol::types::{InstrumentId, Price};

/// One side of a book: price and shares, the best first.
pub type Levels = Vec<(Price, u64)>;

/// The best levels of a side.
#[must_use]
pub fn levels(view: &MarketView, instrument: InstrumentId, side: BookSide, depth: usize) -> Levels {
    let levels = view.books().levels(instrument, side);
    levels.take(depth).map(|level| (level.price, level.quantity)).collect()
}

/// What turns one side into the other: levels that are new or have another size, and with 0 shares
/// those that are gone.
#[must_use]
pub fn differences(before: &[(Price, u64)], now: &[(Price, u64)]) -> Levels {
    let gone = before.iter().filter(|(price, _)| !now.iter().any(|(other, _)| other == price));
    let changed = now.iter().filter(|level| !before.contains(level));
    gone.map(|&(price, _)| (price, 0)).chain(changed.copied()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_turn_what_was_into_what_is() {
        let side = |levels: &[(u64, u64)]| -> Levels {
            levels.iter().map(|&(price, shares)| (Price(price), shares)).collect()
        };
        let (before, now) = (side(&[(9, 1), (8, 2), (7, 3)]), side(&[(10, 5), (9, 1), (8, 4)]));
        assert_eq!(differences(&before, &now), side(&[(7, 0), (10, 5), (8, 4)]));
        assert_eq!(differences(&now, &now), side(&[]));
    }
}

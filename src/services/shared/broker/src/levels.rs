//! L2 market data: the top price levels of a book, and the deltas between two snapshots.

use rialto_engine::matching::BookSide;
use rialto_market_data::views::MarketView;
use rialto_protocol::types::{InstrumentId, Price};

/// One side of a book as price and quantity, best price first.
pub type Levels = Vec<(Price, u64)>;

/// The top `depth` levels of a side.
#[must_use]
pub fn levels(view: &MarketView, instrument: InstrumentId, side: BookSide, depth: usize) -> Levels {
    let levels = view.books().levels(instrument, side);
    levels.take(depth).map(|level| (level.price, level.quantity)).collect()
}

/// The deltas from `before` to `now`: removed levels with quantity 0, then new and changed levels.
#[must_use]
pub fn differences(before: &[(Price, u64)], now: &[(Price, u64)]) -> Levels {
    let removed = before.iter().filter(|(price, _)| !now.iter().any(|(other, _)| other == price));
    let changed = now.iter().filter(|level| !before.contains(level));
    removed.map(|&(price, _)| (price, 0)).chain(changed.copied()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deltas_list_removed_new_and_changed_levels() {
        let side = |levels: &[(u64, u64)]| -> Levels {
            levels.iter().map(|&(price, shares)| (Price(price), shares)).collect()
        };
        let (before, now) = (side(&[(9, 1), (8, 2), (7, 3)]), side(&[(10, 5), (9, 1), (8, 4)]));
        assert_eq!(differences(&before, &now), side(&[(7, 0), (10, 5), (8, 4)]));
        assert_eq!(differences(&now, &now), side(&[]));
    }
}

//! Checks, before an order trades, whether the book can fill its minimum quantity.
//!
//! The check only reads the book, and reads no more orders than the quantity requires.

use rialto_protocol::types::{InstrumentId, OrderHandle, Price, Quantity, SelfMatchStrategy};

use super::book::{BookSide, Books};
use super::views::OrderView;

/// An order that must trade a minimum quantity at once.
#[derive(Clone, Copy, Debug)]
pub struct Wanted {
    /// The order's side.
    pub side: BookSide,
    /// The worst price at which it may trade.
    pub limit: Price,
    /// Number of shares of the order.
    pub quantity: Quantity,
    /// Number of shares that must trade at once, at most `quantity`.
    pub least: Quantity,
    /// Maximum number of fills that this may take.
    pub fills_max: usize,
}

impl Books {
    /// Whether an order would trade its minimum quantity at once. For a resting order of the same
    /// owner, `prevented` returns how self-match prevention treats the two orders; `None` means
    /// that they trade.
    #[must_use]
    pub fn offers(
        &self,
        instrument: InstrumentId,
        wanted: &Wanted,
        prevented: impl Fn(OrderHandle) -> Option<SelfMatchStrategy>,
    ) -> bool {
        let &Wanted { side, limit, quantity, least, fills_max } = wanted;
        let (mut wanted, mut fills_left) = (u64::from(least.0), fills_max);
        // Shares that self-match prevention may take from the order without endangering the
        // minimum.
        let mut spare = quantity.0 - least.0;
        let orders = self.orders(instrument, side.opposite());
        let mut orders = orders.take_while(|order| side.reaches(limit, order.price)).peekable();
        while let Some(price) = orders.peek().map(|order| order.price) {
            let (mut looked_at, mut shown, mut open, mut fills) = (0, 0, 0, 0);
            while let Some(order) = orders.next_if(|order| order.price == price) {
                looked_at += 1;
                if let Some(strategy) = prevented(order.handle) {
                    // A hidden order comes after all shares of the shown orders, including their
                    // reserves.
                    if order.shown.is_zero() && open >= wanted {
                        return fills <= fills_left;
                    }
                    let lost = match strategy {
                        SelfMatchStrategy::CancelNewest => return false,
                        SelfMatchStrategy::CancelOldest => 0,
                        SelfMatchStrategy::DecrementBoth => order.open.0,
                    };
                    let Some(left) = spare.checked_sub(lost) else { return false };
                    spare = left;
                    fills += 1;
                } else {
                    shown += u64::from(order.shown.0);
                    open += u64::from(order.open.0);
                    fills += fills_of(&order);
                }
                if shown >= wanted {
                    return looked_at <= fills_left;
                }
                if looked_at > fills_left {
                    return false;
                }
            }
            // Hidden shares trade last. How many reserve orders are refreshed before that is not
            // computed; the worst case, all of them, is assumed.
            if open >= wanted || fills > fills_left {
                return fills <= fills_left;
            }
            wanted -= open;
            fills_left -= fills;
        }
        false
    }
}

/// Number of fills until a resting order has no shares left.
fn fills_of(order: &OrderView) -> usize {
    let not_shown = order.open.0 - order.shown.0;
    if order.shown.is_zero() || not_shown == 0 {
        return 1;
    }
    1 + not_shown.div_ceil(order.display.0) as usize
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::OrderRef;
    use rialto_protocol::types::SelfMatchStrategy::{CancelNewest, CancelOldest, DecrementBoth};

    use super::super::book::Incoming;
    use super::super::book::tests::{ACME, books, enter, order};
    use super::*;

    /// Whether `least` shares could be bought or sold, if no resting order has the same owner.
    fn offers(books: &Books, side: BookSide, limit: u64, least: u32, fills_max: usize) -> bool {
        let (limit, least) = (Price(limit), Quantity(least));
        let wanted = Wanted { side, limit, quantity: least, least, fills_max };
        books.offers(ACME, &wanted, |_| None)
    }

    #[test]
    fn the_check_counts_shares_within_the_limit_and_the_fills_they_take() {
        let mut books = books();
        for (number, price) in [(1, 103), (2, 102), (3, 102), (4, 100)] {
            enter(&mut books, order(number, BookSide::Bids, 10, price));
        }
        let offers = |limit, least, fills| offers(&books, BookSide::Asks, limit, least, fills);
        assert!(offers(102, 30, 3) && !offers(102, 31, 9));
        assert!(offers(100, 31, 4) && !offers(100, 31, 3));
        assert!(!offers(104, 1, 9));
    }

    #[test]
    fn the_check_counts_each_part_of_a_reserve_order_as_a_fill() {
        let mut books = books();
        let reserve = order(1, BookSide::Bids, 10, 100);
        enter(&mut books, Incoming { display: Quantity(3), ..reserve });
        enter(&mut books, order(2, BookSide::Bids, 10, 100));
        let offers = |least, fills| offers(&books, BookSide::Asks, 100, least, fills);
        assert!(offers(13, 2) && !offers(13, 1));
        assert!(offers(20, 5) && !offers(20, 4) && !offers(21, 99));
    }

    fn is_own(books: &Books, handle: OrderHandle, own: u64) -> bool {
        books.order(handle).order == OrderRef(own)
    }

    #[test]
    fn the_check_applies_self_match_prevention_to_orders_of_the_same_owner() {
        let mut books = books();
        let hidden = Incoming { display: Quantity(0), ..order(3, BookSide::Asks, 10, 100) };
        enter(&mut books, order(1, BookSide::Asks, 10, 100));
        enter(&mut books, hidden);
        enter(&mut books, order(2, BookSide::Asks, 10, 100));
        enter(&mut books, order(4, BookSide::Asks, 10, 101));
        let offers = |strategy, (least, quantity), fills_max| {
            let (least, quantity) = (Quantity(least), Quantity(quantity));
            let (side, limit) = (BookSide::Bids, Price(101));
            let wanted = Wanted { side, limit, quantity, least, fills_max };
            books.offers(ACME, &wanted, |handle| is_own(&books, handle, 2).then_some(strategy))
        };
        // The order is canceled at its owner's order, which is shown and so comes before the hidden
        // one.
        assert!(offers(CancelNewest, (10, 40), 1) && !offers(CancelNewest, (11, 40), 9));
        // The owner's order is canceled and counts as a fill; the incoming order goes on.
        assert!(offers(CancelOldest, (30, 30), 4) && !offers(CancelOldest, (30, 30), 3));
        assert!(!offers(CancelOldest, (31, 40), 9));
        // Both orders lose the same number of shares, so the order needs that many more than it
        // must trade.
        assert!(offers(DecrementBoth, (30, 40), 4) && !offers(DecrementBoth, (30, 39), 9));
        assert!(offers(DecrementBoth, (10, 10), 1));
    }

    #[test]
    fn the_check_counts_all_shown_orders_before_a_hidden_order_of_the_same_owner() {
        let mut books = books();
        let hidden =
            |number| Incoming { display: Quantity(0), ..order(number, BookSide::Asks, 10, 100) };
        enter(&mut books, hidden(1));
        enter(&mut books, hidden(2));
        let reserve = order(3, BookSide::Asks, 30, 100);
        enter(&mut books, Incoming { display: Quantity(10), ..reserve });
        let offers = |least| {
            let (least, quantity) = (Quantity(least), Quantity(90));
            let (side, limit) = (BookSide::Bids, Price(100));
            let wanted = Wanted { side, limit, quantity, least, fills_max: 9 };
            books.offers(ACME, &wanted, |handle| is_own(&books, handle, 1).then_some(CancelNewest))
        };
        assert!(offers(30) && !offers(31));
    }
}

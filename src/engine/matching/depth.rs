//! Checks, before an order trades, whether the book can fill its minimum quantity.
//!
//! The check only reads the book, and reads no more orders than the quantity requires.

use rialto_protocol::types::{InstrumentId, OrderHandle, Price, Quantity, SelfMatchStrategy};

use super::book::{BookSide, Books, RestingOrder, Section};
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
        let mut wanted = u64::from(least.0);
        let mut fills_left = fills_max;
        // Shares that self-match prevention may take from the order without endangering the
        // minimum.
        let mut spare = quantity.0 - least.0;
        let orders = self.orders(instrument, side.opposite());
        let mut orders = orders.take_while(|order| side.reaches(limit, order.price)).peekable();
        while let Some(price) = orders.peek().map(|order| order.price) {
            let mut looked_at = 0;
            let mut shown = 0;
            let mut open = 0;
            let mut fills = 0;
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

    /// As [`Books::offers`], but counts exactly the fills up to the minimum quantity.
    pub(crate) fn fills(
        &self,
        instrument: InstrumentId,
        &Wanted { side, limit, quantity, least, fills_max }: &Wanted,
        prevented: impl Fn(OrderHandle) -> Option<SelfMatchStrategy>,
    ) -> bool {
        let levels = || {
            let all = self.level_slots(instrument, Section::Continuous, side.opposite());
            all.take_while(|(price, _)| side.reaches(limit, *price)).map(|(_, it)| self.level(it))
        };
        let mut wanted = u64::from(least.0);
        let mut spare = quantity.0 - least.0;
        // The totals of the levels decide most kills, without a look at any order.
        let mut total = 0;
        if levels().take(fills_max).all(|level| {
            total += level.quantity;
            total < wanted
        }) {
            return false;
        }
        let mut fills = 0;
        for level in levels() {
            // The reserves at this price, and the fills that all of them take.
            let mut reserve = 0;
            let mut refills = 0;
            for (handle, &RestingOrder { open, shown, display, .. }) in self.queue(level) {
                if fills >= fills_max {
                    return false;
                }
                fills += 1;
                match prevented(handle) {
                    None if shown.is_zero() || shown == open => {
                        wanted = wanted.saturating_sub(open.0.into());
                    }
                    None => {
                        wanted = wanted.saturating_sub(shown.0.into());
                        reserve += u64::from(open.0 - shown.0);
                        refills += (open.0 - shown.0).div_ceil(display.0) as usize;
                    }
                    Some(SelfMatchStrategy::CancelOldest) => {}
                    Some(SelfMatchStrategy::DecrementBoth) if open.0 <= spare => spare -= open.0,
                    Some(_) => return false,
                }
                if wanted == 0 {
                    return true;
                }
                // Reserves trade after all that is shown at their price, and before hidden orders.
                if handle.0 != level.youngest_shown {
                    continue;
                }
                if reserve >= wanted {
                    let icebergs = || {
                        self.queue(level)
                            .take_while(|(_, it)| !it.shown.is_zero())
                            .filter(|(handle, it)| {
                                it.open > it.shown && prevented(*handle).is_none()
                            })
                            .map(|(_, it)| {
                                (u64::from(it.open.0 - it.shown.0), u64::from(it.display.0))
                            })
                    };
                    return fills + refills <= fills_max
                        || reserves_give(icebergs, wanted, (fills_max - fills) as u64);
                }
                wanted -= reserve;
                fills += refills;
            }
        }
        false
    }
}

/// Whether icebergs, each a reserve and a display, give `wanted` shares in `fills_max` fills. They
/// take turns, so a binary search finds the number of whole rounds.
fn reserves_give<I: Iterator<Item = (u64, u64)>>(
    icebergs: impl Fn() -> I,
    wanted: u64,
    fills_max: u64,
) -> bool {
    let fills = |rounds| {
        icebergs().map(|(reserve, display)| reserve.div_ceil(display).min(rounds)).sum::<u64>()
    };
    let mut rounds = 0;
    let mut too_many = fills_max + 1;
    while rounds + 1 < too_many {
        let middle = u64::midpoint(rounds, too_many);
        *(if fills(middle) <= fills_max { &mut rounds } else { &mut too_many }) = middle;
    }
    let mut left = fills_max - fills(rounds);
    let shares = icebergs().map(|(reserve, display)| {
        let more = u64::from(left > 0 && reserve > rounds * display);
        left -= more;
        reserve.min((rounds + more) * display)
    });
    shares.sum::<u64>() >= wanted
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

    proptest::proptest! {
        #[test]
        fn the_exact_check_foretells_what_matching_does(
            resting in proptest::collection::vec((1..30_u32, 0..8_u32, 100..103_u64), 1..8),
            (least, fills_max) in (1..90_u32, 1..30_usize),
        ) {
            let mut books = books();
            for (number, (open, display, price)) in (1..).zip(resting) {
                let order = order(number, BookSide::Asks, open, price);
                enter(&mut books, Incoming { display: Quantity(display), ..order });
            }
            let mut buy = order(99, BookSide::Bids, least, 101);
            let (side, limit, least) = (buy.side, buy.price, buy.open);
            let wanted = Wanted { side, limit, quantity: least, least, fills_max };
            let is_foretold = books.fills(ACME, &wanted, |_| None);
            for shown_as in (100..).take(fills_max) {
                let fill = books.next_fill(ACME, &mut buy);
                if let Some(fill) = fill.filter(|it| !it.refresh.is_zero()) {
                    books.refresh(fill.handle, OrderRef(shown_as));
                }
            }
            assert_eq!(is_foretold, buy.open.is_zero());
        }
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

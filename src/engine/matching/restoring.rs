//! Restores resting orders from a snapshot.
//!
//! Orders must be given in the order in which they would trade, because each one is added to the
//! end of its queue.

use rialto_protocol::types::{InstrumentId, OrderHandle, OrderRef, Quantity};

use super::book::{Books, Incoming, Section};

impl Books {
    /// Adds a resting order, last among the shown or the hidden orders at its price. `shown` is the
    /// number of its visible shares, `shown_as` the reference under which they are visible.
    ///
    /// # Panics
    /// As [`Books::collect`], and if the visible shares contradict the order.
    pub fn restore(
        &mut self,
        instrument: InstrumentId,
        section: Section,
        order: &Incoming,
        (shown, shown_as): (Quantity, OrderRef),
    ) -> OrderHandle {
        assert_eq!(
            shown.is_zero(),
            shown_as.is_none(),
            "only orders with visible shares have a public reference"
        );
        assert_eq!(
            shown.is_zero(),
            order.display.is_zero(),
            "orders have visible shares unless they are hidden"
        );
        assert!(shown <= order.display.min(order.open), "{shown} shown of {}", order.open);
        let handle = self.collect(instrument, section, order);
        self.show(handle, shown, shown_as);
        handle
    }
}

#[cfg(test)]
mod tests {
    use super::super::BookSide;
    use super::super::book::tests::{ACME, books, enter, order};
    use super::*;

    #[test]
    fn restored_orders_trade_in_the_original_order() {
        let mut books = books();
        let shows = |number, display| Incoming {
            display: Quantity(display),
            ..order(number, BookSide::Asks, 30, 100)
        };
        for (number, display) in [(1, 0), (2, 10), (3, 30), (4, 0)] {
            enter(&mut books, shows(number, display));
        }
        enter(&mut books, order(5, BookSide::Bids, 15, 100));
        let mut restored = super::super::book::tests::books();
        for view in books.orders(ACME, BookSide::Asks) {
            let order = Incoming {
                order: view.order,
                side: view.side,
                price: view.price,
                open: view.open,
                display: view.display,
            };
            restored.restore(ACME, view.section, &order, (view.shown, view.shown_as));
        }
        let fills = |books: &mut Books| enter(books, order(6, BookSide::Bids, 104, 100));
        let expected = fills(&mut books);
        assert_eq!(expected.len(), 5);
        assert_eq!(fills(&mut restored), expected);
    }
}

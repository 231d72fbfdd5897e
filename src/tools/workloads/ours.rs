//! The exchange's order books in the bench: matching only, without accounts or events.

use rialto_engine::matching::{Books, Incoming};
use rialto_protocol::types::{InstrumentId, OrderHandle, OrderRef, Price, Quantity};

use super::{Kind, Matcher, Operation, TICK, Trade};

/// The books, with a table from order numbers to handles, which the order manager has in the real
/// engine.
#[derive(Debug)]
pub struct OurBooks {
    books: Books,
    /// Handles by order number; none if the order does not rest.
    handles: Vec<OrderHandle>,
}

/// How many operations ahead an order is prefetched, and how many ahead its neighbours are.
const AHEAD: [usize; 2] = [10, 4];

impl OurBooks {
    /// Empty books for orders with numbers up to `numbers`, of which at most `resting` rest at a
    /// time.
    #[must_use]
    pub fn new(instruments: u16, resting: u32, numbers: u32) -> Self {
        let mut books = Books::new(resting, instruments);
        for _ in 0..instruments {
            books.open(TICK);
        }
        Self { books, handles: vec![OrderHandle::NONE; numbers as usize + 1] }
    }

    fn cancel(&mut self, number: u32) {
        let handle = std::mem::take(&mut self.handles[number as usize]);
        if !handle.is_none() {
            self.books.remove(handle);
        }
    }

    fn enter(&mut self, operation: &Operation, tell: &mut impl FnMut(Trade)) {
        let &Operation { side, number, .. } = operation;
        let instrument = InstrumentId(operation.instrument);
        let mut order = Incoming {
            order: OrderRef(u64::from(number)),
            side,
            price: Price(operation.price),
            open: Quantity(operation.quantity),
            display: Quantity::MAX,
        };
        while let Some(fill) = self.books.next_fill(instrument, &mut order) {
            let resting = u32::try_from(fill.order.0).expect("our number");
            if fill.leaves.is_zero() {
                self.handles[resting as usize] = OrderHandle::NONE;
            }
            let price = fill.price.0;
            let quantity = fill.quantity.0;
            tell(Trade { resting, incoming: number, price, quantity });
        }
        if !order.open.is_zero() {
            self.handles[number as usize] = self.books.rest(instrument, &order);
        }
    }
}

impl Matcher for OurBooks {
    fn apply(&mut self, operation: &Operation, tell: &mut impl FnMut(Trade)) {
        if operation.kind != Kind::Enter {
            self.cancel(operation.target);
        }
        if operation.kind != Kind::Cancel {
            self.enter(operation, tell);
        }
    }

    fn look_ahead(&mut self, coming: &[Operation]) {
        // Prefetches for each operation as if it were a cancel, because a wrong guess of its kind
        // would cost more.
        let [Some(far), Some(close)] = AHEAD.map(|away| coming.get(away - 1)) else { return };
        self.books.prefetch(self.handles[far.target as usize]);
        self.books.prefetch_removal(self.handles[close.target as usize]);
    }
}

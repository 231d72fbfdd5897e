//! The recent orders of each account, for rejecting duplicates.
//!
//! The account's row stores a 16-bit hash of each recent order, called its mark. A new order is
//! compared with all marks, in a cache line that the checks need anyway. Only if a mark is equal
//! are the orders themselves compared.

use rialto_protocol::types::command::NewOrder;
use rialto_protocol::types::{
    InstrumentId, Nanos, Price, Quantity, SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};
use rialto_runtime::sys::memory::{prefer_huge_pages, prefetch};
use serde::{Deserialize, Serialize};

use super::{Account, OrderManager};

/// The number of recent orders that an account's next order is compared with.
pub(crate) const RECENT_MAX: usize = 16;

/// The recent orders of every account, indexed by its dense number.
#[derive(Debug)]
pub(super) struct RecentOrders {
    rings: Vec<[RecentOrder; RECENT_MAX]>,
}

/// The marks of an account's recent orders, stored in its row.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RecentMarks {
    marks: [u16; RECENT_MAX],
    /// The place of the next mark. If all places are used, it is that of the oldest order.
    next: u8,
}

/// The fields that make two orders identical, and the log time of the order. Zero shares means that
/// the place is unused.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct RecentOrder {
    time: Nanos,
    price: Price,
    quantity: Quantity,
    instrument: InstrumentId,
    side: u8,
}

/// An order with its mark.
#[derive(Clone, Copy)]
pub(super) struct Marked {
    order: RecentOrder,
    mark: u16,
}

impl RecentOrders {
    /// With room for the orders of this number of accounts.
    pub(super) fn new(accounts: u32) -> Self {
        let rings = Vec::with_capacity(accounts as usize);
        prefer_huge_pages(&rings);
        Self { rings }
    }

    /// Adds room for the orders of the next account.
    pub(super) fn add_account(&mut self) {
        self.rings.push([RecentOrder::default(); RECENT_MAX]);
    }

    /// Whether the account entered an identical order within the window before this one.
    #[inline(always)]
    pub(super) fn has(
        &self,
        account: u32,
        marks: &RecentMarks,
        &Marked { order: ref new, mark }: &Marked,
        window_ms: u32,
    ) -> bool {
        // Compares all marks without a branch for each, which is faster than stopping at the first
        // match.
        let alike = marks.marks.iter().fold(0, |alike, &other| alike | u16::from(other == mark));
        let window = Nanos::from_millis(window_ms.into());
        alike != 0
            && self.rings[account as usize - 1].iter().any(|recent| {
                recent.price == new.price
                    && (recent.quantity, recent.side) == (new.quantity, new.side)
                    && recent.instrument == new.instrument
                    && new.time.since(recent.time) < window
            })
    }

    /// Stores an order in place of the oldest.
    #[inline(always)]
    pub(super) fn add(&mut self, account: u32, marks: &mut RecentMarks, new: Marked) {
        let at = usize::from(marks.next) % RECENT_MAX;
        marks.marks[at] = new.mark;
        self.rings[account as usize - 1][at] = new.order;
        marks.next = u8::try_from((at + 1) % RECENT_MAX).expect("below RECENT_MAX");
    }

    /// Writes the recent orders of each account, oldest first.
    pub(super) fn write(&self, accounts: &[Account], out: &mut SnapshotWriter) {
        for (row, ring) in accounts.iter().zip(&self.rings) {
            let (younger, older) = ring.split_at(row.recent.next.into());
            let in_turn = older.iter().chain(younger).filter(|order| !order.quantity.is_zero());
            out.put(&in_turn.copied().collect::<Vec<_>>());
        }
    }

    /// Reads what [`RecentOrders::write`] wrote.
    pub(super) fn read(
        &mut self,
        accounts: &mut [Account],
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        for (account, row) in (1..).zip(accounts) {
            let orders: Vec<RecentOrder> = input.take()?;
            let sound =
                orders.len() <= RECENT_MAX && orders.iter().all(|order| !order.quantity.is_zero());
            consistent(sound, "invalid recent orders of an account")?;
            for order in orders {
                self.add(account, &mut row.recent, order.marked());
            }
        }
        Ok(())
    }
}

impl OrderManager {
    /// Prefetches the place where an account's next order will be stored. Any number is allowed.
    pub(crate) fn prefetch_recent(&self, account: u32) {
        if let Some(row) = self.accounts.get(account) {
            prefetch(&self.recent.rings[account as usize - 1][usize::from(row.recent.next)]);
        }
    }
}

impl RecentOrder {
    pub(super) const fn new(order: &NewOrder, instrument: InstrumentId, time: Nanos) -> Self {
        let &NewOrder { price, quantity, side, .. } = order;
        Self { time, price, quantity, instrument, side }
    }

    pub(super) const fn marked(self) -> Marked {
        Marked { order: self, mark: self.mark() }
    }

    /// A hash that is equal for identical orders and rarely equal for others.
    const fn mark(&self) -> u16 {
        let &Self { price, quantity, instrument, side, .. } = self;
        let which = (quantity.0 as u64) << 32 | (instrument.0 as u64) << 8 | side as u64;
        let mixed = (price.0 ^ which.rotate_left(21)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        ((mixed ^ mixed >> 32).wrapping_mul(0xD6E8_FEB8_6659_FD93) >> 48) as u16
    }
}

#[cfg(test)]
mod tests {
    use zerocopy::FromZeros;

    use super::*;

    const NOW: Nanos = Nanos::from_secs(1);
    const WINDOW_MS: u32 = 10;

    fn order(price: u64) -> NewOrder {
        NewOrder {
            price: Price(price),
            quantity: Quantity(5),
            side: b'B',
            ..NewOrder::new_zeroed()
        }
    }

    #[test]
    fn an_order_is_a_duplicate_until_the_window_ends_or_sixteen_others_came() {
        let (mut recent, mut marks) = (RecentOrders::new(2), RecentMarks::default());
        recent.add_account();
        let instrument = InstrumentId(1);
        let has = |recent: &RecentOrders, marks: &RecentMarks, order: &NewOrder, millis| {
            let now = NOW.after(Nanos::from_millis(millis));
            recent.has(1, marks, &RecentOrder::new(order, instrument, now).marked(), WINDOW_MS)
        };
        recent.add(1, &mut marks, RecentOrder::new(&order(7), instrument, NOW).marked());
        assert!(has(&recent, &marks, &order(7), 9));
        assert!(!has(&recent, &marks, &order(7), 10));
        assert!(!has(&recent, &marks, &order(8), 0));
        assert!(!has(&recent, &marks, &NewOrder { quantity: Quantity(6), ..order(7) }, 0));
        assert!(!has(&recent, &marks, &NewOrder { side: b'S', ..order(7) }, 0));
        assert!(!recent.has(
            1,
            &marks,
            &RecentOrder::new(&order(7), InstrumentId(2), NOW).marked(),
            WINDOW_MS
        ));
        for price in 100..115 {
            recent.add(1, &mut marks, RecentOrder::new(&order(price), instrument, NOW).marked());
        }
        assert!(has(&recent, &marks, &order(7), 0));
        recent.add(1, &mut marks, RecentOrder::new(&order(200), instrument, NOW).marked());
        assert!(!has(&recent, &marks, &order(7), 0), "sixteen others came");
        assert!(has(&recent, &marks, &order(100), 0));
    }

    #[test]
    fn different_orders_with_equal_marks_are_no_duplicates() {
        let one = RecentOrder::new(&order(1), InstrumentId(1), NOW);
        let other = (2..1 << 24)
            .map(order)
            .find(|order| RecentOrder::new(order, InstrumentId(1), NOW).mark() == one.mark());
        let other = other.expect("one of 2^24 orders has an equal 16-bit mark");
        let (mut recent, mut marks) = (RecentOrders::new(1), RecentMarks::default());
        recent.add_account();
        recent.add(1, &mut marks, RecentOrder::new(&order(1), InstrumentId(1), NOW).marked());
        assert!(!recent.has(
            1,
            &marks,
            &RecentOrder::new(&other, InstrumentId(1), NOW).marked(),
            WINDOW_MS
        ));
        assert!(recent.has(
            1,
            &marks,
            &RecentOrder::new(&order(1), InstrumentId(1), NOW).marked(),
            WINDOW_MS
        ));
    }
}

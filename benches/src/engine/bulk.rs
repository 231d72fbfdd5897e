//! The longest stall: how long a single command can delay all others. A firm with the default
//! maximum of open orders cancels them all, cancels none of them, is disabled, or has them all
//! expire at one time; or one order trades with the maximum number of other orders.

use std::convert::Infallible;

use rialto::engine::{Capacity, CommandFrames, Engine, IndexSeed, MEMORY_SEGMENT_BYTES};
use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::command::{
    CommandHeader, DisableEntry, FirmDefine, MassCancel, NewOrder, PortUp, Tick, VenueLimits,
};
use rialto::types::{
    Date, Epoch, FirmCode, FrameHeader, FrameSink, Line, Nanos, PortId, Price, Quantity, Record,
    Side, Symbol, TimeInForce, UserRefNum,
};
use rialto_harness::commands::At;
use zerocopy::FromZeros;

/// Open orders of the firm.
pub(super) const ORDERS: u32 = 100_000;

/// The most orders that one order can trade with. With a higher number, orders would be left.
const FILLS: u32 = 10_000;
const PORT: PortId = PortId(1);
const OPENING: Nanos = Nanos::from_secs(1_772_461_800);
const LIFE_S: u32 = 60;

/// The longest time of each command for a firm with `orders` open orders.
#[derive(Debug, Default)]
pub(super) struct Bulk {
    pub(super) orders: u32,
    pub(super) worst: Vec<(&'static str, Nanos)>,
}

/// The name of a command, and a function that measures its time in a book with this many orders.
type Case = (&'static str, fn(u32) -> Nanos);

/// Measures each command in new engines, and keeps the longest time.
pub(super) fn bulk(orders: u32, rounds: u32) -> Bulk {
    let mut worst = Vec::new();
    let cases: [Case; 5] = [
        ("mass_cancel", |orders| {
            let mut book = Book::of(orders, false);
            let command = book.mass_cancel("ACME");
            book.time(&command, OPENING, 0)
        }),
        ("mass_cancel_of_none", |orders| {
            let mut book = Book::of(orders, false);
            let command = book.mass_cancel("BOLT");
            book.time(&command, OPENING, orders)
        }),
        ("disable_entry", |orders| {
            let mut book = Book::of(orders, false);
            let header = CommandHeader::new::<DisableEntry>(PORT, book.epoch, OPENING);
            let user_ref_num = book.next;
            let firm = FirmCode::BLANK;
            let command = DisableEntry { header, user_ref_num, firm, ..DisableEntry::new_zeroed() };
            book.time(&command, OPENING, orders)
        }),
        ("expiry", |orders| {
            let header = CommandHeader::internal::<Tick>(Nanos::ZERO);
            let tick = Tick { header, reserved: [0; 40] };
            let then = OPENING.after(Nanos::from_secs(LIFE_S.into()));
            Book::of(orders, true).time(&tick, then, 0)
        }),
        ("sweep", |orders| {
            let mut book = Book::of(orders, false);
            let fills = FILLS.min(orders);
            // The firm may have no more open orders, but an immediate order is never open.
            let sale = NewOrder {
                quantity: Quantity(fills),
                side: Side::Sell.byte(),
                time_in_force: TimeInForce::ImmediateOrCancel.byte(),
                ..book.order()
            };
            book.time(&sale, OPENING, orders - fills)
        }),
    ];
    for (name, run) in cases {
        let times = (0..rounds).map(|_| run(orders));
        worst.push((name, times.max().unwrap_or_default()));
    }
    Bulk { orders, worst }
}

/// An engine with one firm that has many buy orders of one share each, at a hundred prices.
struct Book {
    engine: Engine,
    commands: CommandFrames,
    epoch: Epoch,
    next: UserRefNum,
}

/// Discards the events: the cost of a log is measured elsewhere.
pub(super) struct Nowhere;

impl FrameSink for Nowhere {
    type Error = Infallible;

    fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), Infallible> {
        Ok(())
    }
}

impl Book {
    /// Fills the book with `orders` orders, which all expire at one time or not at all.
    fn of(orders: u32, expires: bool) -> Self {
        let capacity = Capacity { orders: 2 * orders, ..Capacity::SMALL };
        let limits = capacity.limits(MEMORY_SEGMENT_BYTES);
        let engine = Engine::new(&limits, IndexSeed::new([7; IndexSeed::BYTES]));
        let mut commands = CommandFrames::new();
        define(&mut commands, &limits, orders);
        let header = CommandHeader::new::<PortUp>(PORT, Epoch::NONE, OPENING);
        let epoch = Epoch(commands.push(&PortUp { header, ..FromZeros::new_zeroed() }));
        let mut book = Self { engine, commands, epoch, next: UserRefNum(1) };
        book.apply(OPENING);
        let life = if expires { TimeInForce::GoodTillTime } else { TimeInForce::Day };
        for number in 1..=orders {
            let order = NewOrder {
                price: Price(100_000 + u64::from(number % 100) * 100),
                expire_time_s: if expires { LIFE_S } else { 0 },
                time_in_force: life.byte(),
                ..book.order()
            };
            book.commands.push(&order);
            book.apply(OPENING);
            book.next.0 += 1;
        }
        book
    }

    fn order(&self) -> NewOrder {
        At(OPENING).order((PORT, self.epoch), self.next.0, Side::Buy, (1, "ACME", 100_000))
    }

    fn mass_cancel(&self, of: &str) -> MassCancel {
        MassCancel {
            header: CommandHeader::new::<MassCancel>(PORT, self.epoch, OPENING),
            user_ref_num: self.next,
            firm: FirmCode::BLANK,
            symbol: symbol(of),
            ..FromZeros::new_zeroed()
        }
    }

    /// The time that the engine takes for this command, after which `leaves` orders must be left.
    ///
    /// # Panics
    /// If another number of orders is left: then the command did not do what should be measured.
    fn time<C: Record>(&mut self, command: &C, now: Nanos, leaves: u32) -> Nanos {
        self.commands.push(command);
        let start = thread_cpu_time();
        self.apply(now);
        let time = thread_cpu_time().since(start);
        assert_eq!(self.engine.books().order_count(), leaves as usize);
        time
    }

    fn apply(&mut self, now: Nanos) {
        let (header, payload) = self.commands.seal(now);
        self.engine.apply(&header, &payload, &mut Nowhere).expect("the next frame of its log");
    }
}

fn symbol(name: &str) -> Symbol {
    Symbol::new(name).expect("a name")
}

fn define(commands: &mut CommandFrames, limits: &VenueLimits, orders: u32) {
    let at = At(OPENING);
    commands.push(limits);
    commands.push(&at.currency("USD", 4));
    commands.push(&FirmDefine { open_orders_max: orders, ..at.firm("ALFA") });
    commands.push(&at.port("ALFA01", "ALFA", 1));
    commands.push(&at.account(1, "ALFA"));
    for name in ["ACME", "BOLT"] {
        commands.push(&at.instrument(name, "USD", 100));
    }
    for (reference, asset) in [(1, "USD"), (2, "ACME")] {
        commands.push(&at.transfer(reference, 1, asset, 1 << 50));
    }
    commands.push(&at.day(Date::of(OPENING)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bulk_command_leaves_the_expected_orders() {
        let bulk = bulk(300, 1);
        assert_eq!((bulk.orders, bulk.worst.len()), (300, 5));
    }
}

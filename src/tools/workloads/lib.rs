//! A workload of orders, and the engines that execute it: the exchange's books, the whole engine, a
//! simple baseline and an oracle. All must make the same trades.
//!
//! `rialto bench engine` measures them; tests use them for correctness and for memory.

mod flow;
mod naive;
mod orders;
mod ours;
mod rules;
mod run;
mod slab;
mod whole;
mod workload;

use flow::Terms;
pub use flow::{Flow, Listing, Style};
pub use naive::NaiveBooks;
pub use ours::OurBooks;
pub use rialto_engine::matching::BookSide;
pub use rules::Rules;
pub use run::{Run, execute, run_once};
pub use slab::SlabBooks;
pub use whole::{Appender, Crowd, Frames, Log, MarketWriter, OPENING, apply, symbol};
pub use workload::{TICK, Workload};

/// An operation on a book.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The kind of operation.
    pub kind: Kind,
    /// The side of the order, also if it is canceled.
    pub side: BookSide,
    /// The instrument, from 1.
    pub instrument: u16,
    /// The new order's number: counted up from 1 and never reused.
    pub number: u32,
    /// The number of the order to cancel or to replace.
    pub target: u32,
    /// The new order's limit.
    pub price: u64,
    /// The new order's shares.
    pub quantity: u32,
    /// Shares already executed of the order that it replaces, and of earlier ones.
    pub executed: u32,
}

/// The kinds of operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Enter an order: trade what crosses, and rest the remainder.
    Enter,
    /// Cancel an order. Does nothing if it does not rest.
    Cancel,
    /// Cancel an order and enter another one, which gets a new time priority.
    Replace,
}

/// A fill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trade {
    /// The number of the resting order.
    pub resting: u32,
    /// The number of the incoming order.
    pub incoming: u32,
    /// The resting order's price.
    pub price: u64,
    /// Number of shares.
    pub quantity: u32,
}

/// An implementation of order books.
pub trait Matcher {
    /// Executes an operation, and reports its fills in order.
    fn apply(&mut self, operation: &Operation, tell: &mut impl FnMut(Trade));

    /// Gets the operations after the next one, so that it can prefetch data. This must not
    /// influence the results.
    fn look_ahead(&mut self, _coming: &[Operation]) {}
}

/// A hash of all fills, which depends on their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TradeHash(pub u64);

impl TradeHash {
    /// Adds a fill.
    pub const fn add(&mut self, trade: &Trade) {
        let &Trade { resting, incoming, price, quantity } = trade;
        let who = (resting as u64) << 32 | incoming as u64;
        let what = price << 24 ^ quantity as u64;
        let mixed = (self.0.rotate_left(7) ^ who).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        self.0 = (mixed.rotate_left(31) ^ what).wrapping_mul(0xD6E8_FEB8_6659_FD93);
    }
}

#[cfg(test)]
mod tests {
    use rialto_engine::FrameList;
    use rialto_protocol::types::Line;
    use rialto_protocol::types::event::EventHeader;

    use super::*;

    fn hash(matcher: &mut impl Matcher, workload: &Workload) -> (TradeHash, u64) {
        let Run { hash, trades, .. } = run_once(matcher, workload);
        (hash, trades)
    }

    #[test]
    fn all_books_make_the_same_trades() {
        let (sparse, _) = Workload::sparse_book(5_000);
        for workload in [Workload::mixed(1, 20, 500, 30_000), Workload::one_book(30_000), sparse] {
            let &Workload { instruments, numbers, resting_max, .. } = &workload;
            let ours = hash(&mut OurBooks::new(instruments, resting_max, numbers), &workload);
            let slab = hash(&mut SlabBooks::new(instruments, numbers), &workload);
            let naive = hash(&mut NaiveBooks::default(), &workload);
            assert!(ours.1 > 500, "{} trades", ours.1);
            assert_eq!((ours, slab), (naive, naive));
        }
    }

    #[test]
    fn the_whole_engine_makes_the_trades_of_the_oracle() {
        let crowd = Crowd { firms: 5, ports: 10, accounts: 50 };
        for workload in [Workload::mixed(1, 4, 100, 5_000), Workload::one_book(5_000)] {
            let (expected, trades) = hash(&mut NaiveBooks::default(), &workload);
            assert!(trades > 100, "{trades} trades");
            for batch in [64, 1] {
                assert_eq!(Log::new(&workload, crowd, batch).trade_hash(), expected);
            }
        }
    }

    /// All events of a log, without the fields that depend on the division into frames.
    fn events(log: &Log, guesses_wildly: bool) -> Vec<Vec<Line>> {
        let mut events = FrameList::default();
        let mut engine = log.engine(&mut events);
        engine.guesses_wildly = guesses_wildly;
        apply(&mut engine, &log.timed, &mut events);
        let uncut = |record: &[Line]| {
            let mut record = record.to_vec();
            let header = EventHeader::view_mut(&mut record).unwrap();
            (header.cause, header.port_distance, header.firm_distance) = (0, 0, 0);
            record
        };
        events.records().map(|(_, record)| uncut(record)).collect()
    }

    #[test]
    fn looking_ahead_and_wrong_guesses_do_not_change_events() {
        let crowd = Crowd { firms: 5, ports: 10, accounts: 50 };
        let workload = Workload::mixed(1, 4, 100, 5_000);
        let in_frames = Log::new(&workload, crowd, 64);
        let expected = events(&in_frames, false);
        assert!(expected.len() > 5_000, "{} events", expected.len());
        assert!(events(&in_frames, true) == expected, "wrong guesses changed an event");
        let alone = Log::new(&workload, crowd, 1);
        assert!(
            events(&alone, false) == expected,
            "an engine that does not look ahead made other events"
        );
    }

    #[test]
    fn the_hash_depends_on_the_order_of_trades() {
        let first = Trade { resting: 1, incoming: 3, price: 100, quantity: 5 };
        let second = Trade { resting: 2, ..first };
        let hash = |trades: [Trade; 2]| {
            let mut hash = TradeHash::default();
            for trade in &trades {
                hash.add(trade);
            }
            hash
        };
        assert_ne!(hash([first, second]), hash([second, first]));
    }
}

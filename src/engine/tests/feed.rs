//! Checks the feed against the books: its messages alone must give the same orders in the same
//! order, and no message may leave a crossed book.

use std::collections::BTreeSet;

use proptest::prelude::*;
use rialto_protocol::types::InstrumentId;
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::wire::itch;
use rialto_protocol::wire::itch::{Listing, Message};

use super::notation::script;
use super::oracle::{line, steps};
use super::world::World;
use crate::FrameList;
use crate::matching::BookSide;

/// An order according to the feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Shown {
    order: u64,
    locate: u16,
    buys: bool,
    price: u32,
    shares: u32,
}

/// A subscriber's orders, in the order in which they arrived.
#[derive(Debug, Default)]
struct Subscriber {
    orders: Vec<Shown>,
    /// Instruments that collect orders, from the first indication of an auction until its print.
    collected: BTreeSet<u16>,
    /// Instruments whose closing auction left a crossed book, as it may at its collar's edge.
    left_crossed: BTreeSet<u16>,
}

/// A case that the random test once found.
#[test]
fn feed_gives_the_same_books_when_auctions_interrupt_each_other() {
    let mut world = World::ruled(1);
    for line in [
        "phase * closing for=3s",
        "A1 buy 2 10 ACME @market ioc",
        "A1 cancel 2 to 40",
        "A1 short 4 20 CHIP @10000.00 account=5",
        "wait 1s",
        "phase * continuous for=3s",
        "wait 3s",
        "up B1",
        "phase * reopening for=2s",
        "B1 buy 10 10 CHIP @10000.00 floor=30",
        "phase * closing for=2s",
        "A1 cancel 10 to 10",
        "A2 buy 13 20 ACME @10000.05 cross=C",
        "A1 short 14 0 CHIP @10000.017 cross=C account=5",
        "A1 cancel 11 to 20",
        "A1 sell 16 200 BOLT @100.05 min=126 cross=C",
        "wait 2s",
        "phase * continuous for=2s",
        "wait 3s",
    ] {
        script::run(&mut world, line);
    }
    leads_to_the_same_books(&world);
}

proptest! {
    #![proptest_config(super::cases(150))]

    #[test]
    fn feed_alone_gives_the_same_books(
        steps in steps(150),
        rule in 0_u8..4,
    ) {
        let mut world = World::ruled(rule);
        for (number, step) in (1..).zip(steps) {
            script::run(&mut world, &line(&step, number));
        }
        leads_to_the_same_books(&world);
    }
}

/// # Panics
/// If the feed gives other books, or crossed ones in continuous trading.
pub(super) fn leads_to_the_same_books(world: &World) {
    let mut subscriber = Subscriber::default();
    subscriber.listen(&world.events);
    for instrument in world.engine.order_manager().instruments.rows() {
        for side in [BookSide::Bids, BookSide::Asks] {
            let books = world.engine.books().orders(instrument.id, side);
            let orders: Vec<_> = books
                .filter(|order| order.shown.0 > 0)
                .map(|order| Shown {
                    order: order.shown_as.0,
                    locate: instrument.id.0,
                    buys: side == BookSide::Bids,
                    price: order.price.0.try_into().unwrap(),
                    shares: order.shown.0,
                })
                .collect();
            assert_eq!(subscriber.side(instrument.id, side), orders);
        }
    }
}

impl Subscriber {
    /// Handles every message of the feed, as the publisher encodes it.
    fn listen(&mut self, events: &FrameList) {
        let mut next = 1;
        // Prices as the books have them.
        let listing = Listing { feed_decimals: 0, price_decimals: 0, ..Listing::NONE };
        for (sequence, record) in events.records() {
            let feed_sequence = EventHeader::view(record).unwrap().feed_sequence;
            let mut message = [0; itch::OUT_MAX];
            let event = Event::parse(record).unwrap();
            let size = itch::emit(&event, sequence, 0, &listing, &mut message);
            assert_eq!(size.is_some(), feed_sequence > 0, "{event:?}");
            if let Some(size) = size {
                assert_eq!(feed_sequence, next);
                next += 1;
                self.hear(&Message::parse(&message[..size]).unwrap());
            }
        }
    }

    fn hear(&mut self, message: &Message<'_>) {
        match message {
            Message::AttributedOrder(m) => self.hear(&Message::AddOrder(&m.order)),
            Message::AddOrder(m) => self.orders.push(Shown {
                order: m.order_ref.get(),
                locate: m.header.locate.get(),
                buys: m.side == b'B',
                price: m.price.get(),
                shares: m.shares.get(),
            }),
            Message::Imbalance(m) => {
                self.collected.insert(m.header.locate.get());
            }
            Message::CrossTrade(m) => {
                let locate = m.header.locate.get();
                self.collected.remove(&locate);
                if m.cross == b'C' {
                    self.left_crossed.insert(locate);
                } else {
                    self.left_crossed.remove(&locate);
                }
            }
            Message::OrderExecutedWithPrice(m) => self.reduce(m.order_ref.get(), m.shares.get()),
            Message::OrderExecuted(m) => self.reduce(m.order_ref.get(), m.shares.get()),
            Message::OrderCancel(m) => self.reduce(m.order_ref.get(), m.shares.get()),
            Message::OrderDelete(m) => {
                self.remove(m.order_ref.get());
            }
            Message::OrderReplace(m) => {
                let original = self.remove(m.original.get());
                let (order, price, shares) = (m.order_ref.get(), m.price.get(), m.shares.get());
                self.orders.push(Shown { order, price, shares, ..original });
            }
            _ => {}
        }
        let meets_an_ask = |bid: &&Shown| {
            let is_met =
                |ask: &Shown| !ask.buys && ask.locate == bid.locate && ask.price <= bid.price;
            bid.buys && !self.collected.contains(&bid.locate) && self.orders.iter().any(is_met)
        };
        let crossed: BTreeSet<_> =
            self.orders.iter().filter(meets_an_ask).map(|bid| bid.locate).collect();
        assert!(crossed.is_subset(&self.left_crossed), "{crossed:?} crossed at {message:?}");
        self.left_crossed = crossed;
    }

    fn place(&self, order: u64) -> usize {
        let mut shown = self.orders.iter();
        shown.position(|shown| shown.order == order).expect("the feed showed it")
    }

    fn remove(&mut self, order: u64) -> Shown {
        self.orders.remove(self.place(order))
    }

    fn reduce(&mut self, order: u64, shares: u32) {
        let place = self.place(order);
        self.orders[place].shares -= shares;
        if self.orders[place].shares == 0 {
            self.orders.remove(place);
        }
    }

    /// The orders of a side in the order in which they would trade: by price, then by arrival.
    fn side(&self, instrument: InstrumentId, side: BookSide) -> Vec<Shown> {
        let buys = side == BookSide::Bids;
        let of_side = |order: &&Shown| order.locate == instrument.0 && order.buys == buys;
        let mut orders: Vec<_> = self.orders.iter().filter(of_side).copied().collect();
        orders.sort_by_key(|order| if buys { u32::MAX - order.price } else { order.price });
        orders
    }
}

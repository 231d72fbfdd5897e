//! Compares the engine's books with those that views and feed subscribers build from its events.

use proptest::prelude::*;
use rialto_client::BookBuilder;
use rialto_engine::matching::BookSide;
use rialto_engine::tests::days::{Exchange, day};
use rialto_market_data::views::{MarketView, VisibleOrder};
use rialto_protocol::types::event::{Event, EventHeader};
use rialto_protocol::types::{BookDumpHeader, BookDumpOrder, Price, Symbol, write_book_dump};
use rialto_protocol::wire::itch;
use rialto_protocol::wire::itch::{Listing, PRICE_DECIMALS};

use super::text;

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn views_and_subscribers_have_the_engines_books_after_every_command(
        days in prop::collection::vec(day(80), 1..3),
        rule in 0_u8..4,
    ) {
        let mut exchange = Exchange::open(rule);
        let mut others = Others::default();
        for (date, day) in ["20260303", "20260304"].into_iter().zip(days) {
            for line in &day {
                exchange.run(line);
                others.learn(&exchange);
                let expected = text(exchange.engine(), PRICE_DECIMALS).unwrap();
                prop_assert_eq!(others.view(), &expected[..], "view after {}", line);
                prop_assert_eq!(others.subscriber(), &expected[..], "subscriber after {}", line);
            }
            exchange.roll(date);
        }
    }
}

/// A view that sees only the events, and a subscriber that sees only the feed.
#[derive(Default)]
struct Others {
    frames: usize,
    view: MarketView,
    subscriber: BookBuilder,
}

impl Others {
    /// Applies the events that are new since the last call.
    fn learn(&mut self, exchange: &Exchange) {
        for (frame, payload) in &exchange.events().0[self.frames..] {
            let frames = rialto_engine::FrameList(vec![(*frame, payload.clone())]);
            for (sequence, record) in frames.records() {
                let event = Event::parse(record).unwrap();
                let header = EventHeader::view(record).unwrap();
                self.view.apply(&event, header, sequence, frame.time).unwrap();
                let instrument = self.view.instrument(header.instrument);
                let listing =
                    instrument.map_or(Listing::NONE, |row| self.view.listing(row, PRICE_DECIMALS));
                let mut message = [0; itch::OUT_MAX];
                let size = itch::emit(&event, sequence, 0, &listing, &mut message);
                if let Some(size) = size {
                    self.subscriber.apply(&message[..size]);
                }
            }
        }
        self.frames = exchange.events().0.len();
    }

    fn header(&self) -> BookDumpHeader {
        let sequence = self.view.day().unwrap().feed_sequence;
        BookDumpHeader { sequence, gaps: 0, complete: true }
    }

    fn subscriber(&self) -> String {
        let mut text = String::new();
        self.subscriber.write(self.header(), &mut text).unwrap();
        text
    }

    fn view(&self) -> String {
        let visible = self.view.books().orders();
        let mut orders = Vec::new();
        for instrument in self.view.instruments() {
            let listing = self.view.listing(instrument, PRICE_DECIMALS);
            for side in [BookSide::Bids, BookSide::Asks] {
                let is_of_side = |order: &&VisibleOrder| {
                    (order.instrument, order.side) == (instrument.id(), side)
                };
                let of_side: Vec<_> = visible.iter().filter(is_of_side).copied().collect();
                self.levels_are_those_of(&of_side, side);
                orders.extend(of_side.iter().map(|order| dumped(order, &listing)));
            }
        }
        let mut text = String::new();
        write_book_dump(&mut text, self.header(), orders).unwrap();
        text
    }

    /// # Panics
    /// If the levels of a side are not the sums of its orders.
    fn levels_are_those_of(&self, orders: &[VisibleOrder], side: BookSide) {
        let Some(first) = orders.first() else { return };
        let books = self.view.books();
        let levels: Vec<_> = books.levels(first.instrument, side).collect();
        assert_eq!(books.best(first.instrument, side), levels.first().copied());
        let mut at_price = orders.chunk_by(|one, next| one.price == next.price);
        for level in levels {
            let orders = at_price.next().unwrap();
            let shares = orders.iter().map(|order| u64::from(order.shares.0)).sum::<u64>();
            assert_eq!((level.price, level.quantity), (orders[0].price, shares));
            assert_eq!(level.orders as usize, orders.len());
        }
        assert!(at_price.next().is_none());
    }
}

/// The order as a new subscriber would receive it.
fn dumped(order: &VisibleOrder, listing: &Listing) -> BookDumpOrder {
    let event = order.as_event();
    let mut message = [0; itch::OUT_MAX];
    let size = itch::emit(&Event::Rested(&event), 0, 0, listing, &mut message).unwrap();
    let Ok(itch::Message::AddOrder(add)) = itch::Message::parse(&message[..size]) else {
        panic!("{message:?}");
    };
    assert_eq!((add.header.locate.get(), add.order_ref.get()), (order.instrument.0, order.order.0));
    BookDumpOrder {
        symbol: Symbol(add.symbol.0),
        buy: add.side == b'B',
        price: Price(add.price.get().into()),
        order: order.order,
        quantity: order.shares,
    }
}

//! Once it is warm, the Rust client allocates nothing for an order or a feed message.

use rialto::client::{Event, NewOrder, Replacement, Venue};
use rialto::sys::alloc_count::{CountingAllocator, counted};
use rialto::types::{Price, Quantity, Side, Symbol};
use rialto::wire::itch::Message;

use crate::replay::Place;
use crate::strategies::sandbox;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// Enters bids at different prices, replaces and cancels them, and follows them through the feed.
fn quote(venue: &mut Venue, orders: u64) {
    for index in 0..orders {
        let price = Price(800_000 + 100 * index);
        let order = NewOrder::new(Side::Buy, Quantity(10), Symbol(*b"GLAS    "), price);
        let number = venue.place(order.post_only()).unwrap();
        venue.replace(number, Replacement::new(Quantity(20), price)).unwrap();
    }
    let mut deleted = 0;
    while deleted < orders || venue.orders().next().is_some() {
        match venue.next_event().unwrap().unwrap() {
            Event::Replaced { order, .. } => venue.cancel_order(order.number).unwrap(),
            Event::Feed(it) if matches!(it.parse(), Message::OrderDelete(_)) => deleted += 1,
            _ => {}
        }
    }
}

#[test]
fn a_warm_rust_client_allocates_nothing_for_an_order_or_a_feed_message() {
    let place = Place::new();
    let _venue = sandbox(&place, "--no-page --rate 0");
    let mut venue = Venue::open(&place.directory.join("venue.json")).unwrap();
    // The buffers grow with the largest burst, which depends on the timing. So this one is larger
    // than any that follows.
    quote(&mut venue, 200);
    let ((), allocations) = counted(|| {
        for _ in 0..200 {
            quote(&mut venue, 2);
        }
    });
    assert_eq!(allocations, 0);
}

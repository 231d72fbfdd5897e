//! Tests that recovered messages equal those of the feed byte for byte.

use std::sync::Arc;

use rialto_net::Datagram;
use rialto_protocol::types::{Nanos, SessionId};
use rialto_protocol::wire::itch::PRICE_DECIMALS;
use rialto_protocol::wire::mold::{Body, Packet, Request};
use rialto_protocol::wire::soup;
use rialto_runtime::agent::Agent as _;
use rialto_runtime::ring::Consumer;

use super::image::Image;
use super::lookup::{Lookup, Unanswered};
use crate::tests::World;
use crate::views::Follower;

/// All messages of the feed, from the first.
fn multicast(ring: &mut Consumer) -> Vec<Vec<u8>> {
    let mut messages = Vec::new();
    while let Some(datagram) = ring.peek() {
        let (_, payload) = Datagram::read(datagram).unwrap();
        let packet = Packet::parse(payload).unwrap();
        if let Body::Messages(found) = packet.body {
            assert_eq!(packet.sequence, messages.len() as u64 + 1);
            messages.extend(found.map(<[u8]>::to_vec));
        }
        ring.pop();
    }
    messages
}

fn session() -> SessionId {
    SessionId::new("2611220001").unwrap()
}

fn answer(lookup: &mut Lookup, sequence: u64, count: u16) -> Result<Vec<Vec<u8>>, Unanswered> {
    let mut packet = lookup.answer(&Request { session: session(), sequence, count }).unwrap()?;
    let packet = Packet::parse(packet.packet()).unwrap();
    assert_eq!((packet.session, packet.sequence), (session(), sequence));
    let Body::Messages(messages) = packet.body else { panic!("no messages") };
    Ok(messages.map(<[u8]>::to_vec).collect())
}

#[test]
fn answers_to_requests_equal_the_feeds_messages() {
    let mut world = World::new();
    world.term(1);
    world.day();
    for count in [1, 40, 3, 300, 1, 200, 500] {
        world.orders(count);
        world.term(1);
    }
    let (mut feed, mut datagrams) = world.feed(1);
    while feed.do_work(Nanos::SECOND).unwrap() > 0 {}
    let said = multicast(&mut datagrams);
    assert_eq!(said.len(), 2 + 1_045);

    let mut lookup = Lookup::new(world.events.reader(), PRICE_DECIMALS).unwrap();
    while lookup.follow(2).unwrap() > 0 {}
    for first in 0..said.len() {
        let sequence = first as u64 + 1;
        assert_eq!(answer(&mut lookup, sequence, 1).unwrap(), said[first..=first]);
        // As many as fit into a datagram, and no more than exist.
        let many = answer(&mut lookup, sequence, u16::MAX).unwrap();
        assert_eq!(many, said[first..first + many.len()]);
        assert!(many.len() > 30 || first + many.len() == said.len());
    }
    let next = said.len() as u64 + 1;
    assert_eq!(answer(&mut lookup, next, 1), Err(Unanswered::Ahead));
    assert_eq!(answer(&mut lookup, u64::MAX, u16::MAX), Err(Unanswered::Ahead));
    assert_eq!(answer(&mut lookup, 1, 0), Err(Unanswered::Nothing));
    assert_eq!(answer(&mut lookup, 0, 1), Err(Unanswered::Nothing));
    let other = Request { session: SessionId::new("2611210001").unwrap(), sequence: 1, count: 1 };
    assert_eq!(lookup.answer(&other).unwrap().unwrap_err(), Unanswered::Session);

    // The messages of a day that has ended are available until the next day begins.
    world.day_end();
    world.define("ACMX");
    lookup.follow(8).unwrap();
    assert_eq!(answer(&mut lookup, 1, 3).unwrap(), said[..3]);
}

#[test]
fn answers_leave_out_the_day_that_ended_in_the_same_frame() {
    let mut world = World::new();
    world.day();
    let early = Lookup::new(world.events.reader(), PRICE_DECIMALS).unwrap();
    world.next_day_at_once();
    world.orders(2);
    for mut lookup in [early, Lookup::new(world.events.reader(), PRICE_DECIMALS).unwrap()] {
        lookup.follow(usize::MAX).unwrap();
        for (first, right) in [(1, "SRAA"), (3, "AA")] {
            let messages = answer(&mut lookup, first, 10).unwrap();
            let kinds = messages.iter().map(|it| it.first().map_or('-', |&kind| kind.into()));
            assert_eq!(kinds.collect::<String>(), right);
        }
    }
}

#[test]
fn a_server_that_starts_late_reads_only_the_end_and_answers_for_the_whole_day() {
    let mut world = World::new();
    for frames in [3, 600] {
        world.day_end();
        world.day();
        (0..frames).for_each(|_| world.orders(500));
    }
    let mut late = Lookup::new(world.events.reader(), PRICE_DECIMALS).unwrap();
    assert!(late.follow(usize::MAX).unwrap() < 300);
    assert_eq!(late.session(), Some((session(), 300_003)));
    for sequence in (3..300_000).step_by(1_999).chain(70_000..70_600) {
        let added = &answer(&mut late, sequence, 1).unwrap()[0];
        assert_eq!((&added[11..19], &added[24..28]), (&sequence.to_be_bytes()[..], &b"ACME"[..]));
    }
}

#[test]
fn a_server_that_skips_the_order_flow_answers_for_all_of_it() {
    let mut world = World::new();
    world.day();
    let mut lookup = Lookup::new(world.events.reader(), PRICE_DECIMALS).unwrap();
    world.day_end();
    world.day();
    for _ in 0..5 {
        (0..40).for_each(|_| world.orders(500));
        lookup.skip().unwrap();
        assert!(lookup.follow(usize::MAX).unwrap() < 4);
    }
    assert_eq!(lookup.session(), Some((session(), 100_003)));
    for sequence in (3..100_003).step_by(499).chain(19_000..20_100) {
        assert_eq!(answer(&mut lookup, sequence, 1).unwrap()[0][11..19], sequence.to_be_bytes());
    }
}

#[test]
fn a_snapshot_ends_with_the_number_of_the_feeds_next_message() {
    let mut world = World::new();
    world.term(1);
    let mut follower = Follower::new(world.events.reader()).unwrap();
    follower.follow(8).unwrap();
    assert!(Image::of(follower.view(), PRICE_DECIMALS).is_none(), "there was no day yet");
    world.day();
    world.orders(3);
    // A change during the day, which the feed does not publish.
    world.define("ACME");
    while follower.follow(8).unwrap() > 0 {}
    let image = Arc::new(Image::of(follower.view(), PRICE_DECIMALS).unwrap());
    assert_eq!(image.session, session());
    let (mut rest, mut kinds) = (image.packets.as_slice(), String::new());
    let mut last = Vec::new();
    while let Some((packet, size)) = soup::parse(rest, 100).unwrap() {
        let soup::Packet::SequencedData(message) = packet else { panic!("{packet:?}") };
        kinds.push(char::from(message[0]));
        last = message.to_vec();
        rest = &rest[size..];
    }
    assert_eq!(kinds, "SRAAAG");
    assert_eq!(last, b"G                   6");
}

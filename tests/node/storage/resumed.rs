//! A node that starts from a snapshot reads no older segments of its event log. Still every session
//! can read its whole day, the feed continues without a gap, and damage in the old segments affects
//! only sessions that request them.

use rialto::event_store::Snapshots;
use rialto::types::Side;
use rialto_harness::{
    Broker, Node, Outcome as _, Setup, Site, eventually, immediate, order, rialto, run,
};

use crate::feed::multicast::Subscriber;
use crate::replay::{damage_at, last_feed_sequence, port_stream, read_log, stop_and_replay};
use crate::sessions::raw::{Raw, enter_packet};
use crate::storage::snapshots::{snapshots_of, take_snapshot};

/// Number of messages of the busy port before the snapshot: many times the interval between the
/// positions that a gateway keeps, and more bytes of events than are checked again.
const ORDERS: u32 = 60_000;
const SEGMENT_BYTES: u64 = 1 << 20;

/// A killed node with a snapshot that was taken after a busy morning.
fn killed_at_noon(site: Site) -> Node {
    let mut node = Node::start_at(site);
    let mut busy = Raw::login(&node, "ALFA02", 0);
    let mut rests = Broker::greeted(&node, "ALFA01");
    rests.offers(100, "ACME", "25.00");
    for number in 1..=ORDERS {
        busy.sends(&enter_packet(number, immediate(order(Side::Buy, 1, "GLOBX", "0.01"))));
        if number % 1_000 == 0 {
            for _ in 0..1_000 {
                assert!(busy.hears().unwrap().starts_with("accepted"));
            }
        }
    }
    let last_taken = || {
        let newest = snapshots_of(&node.site);
        newest.first().map_or(0, |path| Snapshots::mark(path).unwrap().commands.next_sequence)
    };
    eventually("a snapshot after the orders", || last_taken() > u64::from(ORDERS));
    busy.sends(&enter_packet(ORDERS + 1, order(Side::Buy, 1, "GLOBX", "0.02")));
    assert!(busy.hears().unwrap().starts_with("accepted"));
    node.kill9();
    node
}

fn setup() -> Setup {
    Setup { segment_mib: 1, snapshot_every: 20_000, older_ports: false, ..Setup::default() }
}

/// Number of frames of the event log that the second start checked.
fn events_checked(site: &Site) -> usize {
    site.await_log_times("opened log=events", 2);
    let text = site.log_text();
    let (_, behind) = text.rsplit_once("opened log=events frames=").unwrap();
    behind.split(' ').next().unwrap().parse().unwrap()
}

#[test]
fn a_node_started_from_a_snapshot_reads_no_older_segment_and_serves_the_whole_day() {
    let site = Site::new(&setup());
    let mut subscriber = Subscriber::join(&site);
    let mut node = killed_at_noon(site);
    let frames = read_log(&node.site.events()).0;
    node.start_again();
    node.site.await_log("begins with a snapshot");
    let checked = events_checked(&node.site);
    // In bytes, because the size of the frames depends on how the orders were batched.
    let [first_checked, last] = [checked, 1].map(|back| frames[frames.len() - back].0.start.0);
    assert!(first_checked > last / 10, "checked from {first_checked} to {last}");

    let mut resting = Broker::login_at(&node, "ALFA01", 0).unwrap();
    assert_eq!(resting.client.next_sequence(), 3);
    // The buyer stays connected: closing the connection at once could discard the order before the
    // exchange reads it.
    let mut buyer = Broker::login(&node, "BETA01");
    buyer.buys(40, "ACME", "25.00");
    resting.must_hear(&["executed #1 40 25.00 A"]);
    let expected = port_stream(&read_log(&node.site.events()), "ALFA02");
    assert!(expected.len() > ORDERS as usize);
    // Right after the start: from the beginning, from later messages, and again when the positions
    // are known.
    let mut other = Broker::login_at(&node, "ALFADC", 2).unwrap();
    for first in [1, 4_097, 40_000, expected.len()] {
        let mut reader = Broker::login_at(&node, "ALFA02", first as u64).unwrap();
        for message in &expected[first - 1..] {
            assert!(reader.hears_bytes() == *message);
        }
    }
    for _ in 2..ORDERS {
        other.hears_bytes();
    }
    let books = stop_and_replay(&mut node).books();
    subscriber.listen_until(last_feed_sequence(&read_log(&node.site.events())));
    let dump = |books: &str| books.lines().skip(1).map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(dump(&subscriber.books()), dump(&books));
}

#[test]
fn a_start_between_two_days_or_in_the_next_does_not_read_the_day_before() {
    let mut node = killed_at_noon(Site::new(&setup()));
    node.start_again();
    node.market(&["day-end"]).must_succeed();
    node.kill9();
    take_snapshot(&node.site, 0);
    let log = node.site.events();
    let frames = read_log(&log).0;
    let early = frames.iter().find(|(header, _)| header.start.0 > SEGMENT_BYTES / 2).unwrap();
    damage_at(&log, early.0.start, |bytes| bytes[..64].fill(0));

    node.start_again();
    assert!(Broker::login_at(&node, "ALFA01", 0).is_err());
    node.market(&["day-start"]).must_succeed();
    Broker::greeted(&node, "ALFA01").offers(100, "ACME", "25.00");
    node.crash_and_restart();
    assert!(Broker::login_at(&node, "ALFA01", 2).unwrap().hears().starts_with("accepted"));
    node.market(&["day-end"]).must_succeed();
}

#[test]
fn a_damaged_frame_before_the_snapshot_affects_only_sessions_that_request_it() {
    let mut node = killed_at_noon(Site::new(&setup()));
    let log = node.site.events();
    let events = read_log(&log).0;
    let (first_segment, _) = events
        .split_at(events.iter().position(|(header, _)| header.start.0 > SEGMENT_BYTES).unwrap());
    let start = first_segment[first_segment.len() / 2].0.start;
    damage_at(&log, start, |bytes| bytes[..64].fill(0));

    node.start_again();
    let mut asks = Raw::login(&node, "ALFA02", 1);
    while asks.hears().is_some() {}
    node.site.await_log("cannot read the port's events");
    let mut resting = Broker::login_at(&node, "ALFA01", 0).unwrap();
    let mut buyer = Broker::login(&node, "BETA01");
    buyer.buys(40, "ACME", "25.00");
    resting.must_hear(&["executed #1 40 25.00 A"]);
    let late = u64::from(ORDERS) + 1;
    assert!(Broker::login_at(&node, "ALFA02", late).unwrap().hears().starts_with("accepted"));
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "unreadable"), 1);

    run(rialto().args(["log", "verify"]).arg(&log)).must_fail_with(&start.to_string());
}

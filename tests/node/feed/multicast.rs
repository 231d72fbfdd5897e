//! The feed as a subscriber on the loopback interface receives it: complete, in order, and
//! sufficient to rebuild every book.

use std::assert_matches;
use std::net::Ipv4Addr;
use std::sync::mpsc::{TryRecvError, channel};
use std::time::Duration;

use rialto::client::{BookBuilder, FeedItem, FeedOrder, FeedSocket};
use rialto::types::{BookDumpHeader, SessionId};
use rialto::wire::mold::{Body, Packet};
use rialto_harness::{
    Broker, Node, PLACEMENTS, SOON, Setup, Site, eventually, fails, must_say, rialto, succeeds,
};

use crate::replay::{Replay, last_feed_sequence, read_log};
use crate::trading::operator::{Operator, today};
use crate::traffic::Traffic;

/// A subscriber that builds the books of the day.
pub(crate) struct Subscriber {
    socket: FeedSocket,
    order: FeedOrder,
    books: BookBuilder,
    ended: bool,
}

impl Subscriber {
    /// Joins the feed before the node starts, so that no message is missed.
    pub(crate) fn join(site: &Site) -> Self {
        let socket = FeedSocket::join(site.feed, Ipv4Addr::LOCALHOST).unwrap();
        let (order, books) = (FeedOrder::new(true), BookBuilder::new());
        Self { socket, order, books, ended: false }
    }

    /// Joins the feed of a new node, and then starts the node.
    pub(crate) fn with_node(setup: &Setup) -> (Self, Node) {
        let site = Site::new(setup);
        (Self::join(&site), Node::start_at(site))
    }

    /// Receives a datagram. Returns false if none arrives in time.
    fn listen(&mut self, timeout: Duration) -> bool {
        let Some(datagram) = self.socket.receive(timeout).unwrap() else { return false };
        let (books, ended) = (&mut self.books, &mut self.ended);
        self.order.take(datagram, |item| match item {
            FeedItem::SessionBegan(_) => (*books, *ended) = (BookBuilder::new(), false),
            FeedItem::Message { message, .. } => books.apply(message),
            FeedItem::Gap { .. } => {}
            FeedItem::EndOfSession => *ended = true,
        });
        true
    }

    /// Receives on another thread during `work`, whose traffic could overflow the socket's buffer.
    fn listen_during<T>(&mut self, work: impl FnOnce() -> T) -> T {
        std::thread::scope(|scope| {
            // Dropped when `work` returns or panics.
            let (_working, done) = channel::<()>();
            scope.spawn(move || {
                while done.try_recv() == Err(TryRecvError::Empty) {
                    self.listen(Duration::from_millis(50));
                }
            });
            work()
        })
    }

    /// Receives until the feed has reached message `sequence`.
    pub(crate) fn listen_until(&mut self, sequence: u64) {
        eventually(&format!("message {sequence}"), || {
            while self.order.next_sequence() <= sequence && self.listen(Duration::from_millis(1)) {}
            self.order.next_sequence() > sequence
        });
    }

    /// The books in the format of `--books-out`.
    pub(crate) fn books(&self) -> String {
        let gaps = self.order.counters().gaps;
        let sequence = self.order.next_sequence() - 1;
        let header = BookDumpHeader { sequence, gaps, complete: self.order.is_complete() };
        let mut text = String::new();
        self.books.write(header, &mut text).unwrap();
        text
    }
}

#[test]
fn a_subscriber_rebuilds_every_book_without_a_gap_although_the_node_is_killed() {
    for placement in PLACEMENTS {
        rebuild_every_book(&Setup { placement, ..Setup::default() });
    }
}

fn rebuild_every_book(setup: &Setup) {
    let (mut subscriber, mut node) = Subscriber::with_node(setup);
    subscriber.listen_during(|| {
        let traffic = Traffic::start(&node, 11);
        for _ in 0..3 {
            traffic.wait(3_000);
            node.crash_and_restart();
        }
        traffic.wait(1_000);
        traffic.finish();
    });
    subscriber.listen_until(last_feed_sequence(&read_log(&node.site.events())));
    let books = node.stop_in_order();
    assert_eq!(subscriber.books(), books);
    assert!(books.lines().count() > 3, "the books are not empty");
    let counters = subscriber.order.counters();
    assert_eq!((counters.gaps, counters.strangers), (0, 0));
    // Messages that may have been lost with the killed node were repeated.
    assert!(counters.duplicates > 0);
    assert_eq!(subscriber.books.instruments(), 3);
}

#[test]
fn stopping_a_node_under_load_leaves_logs_books_and_feed_consistent() {
    for placement in PLACEMENTS {
        let (mut subscriber, mut node) =
            Subscriber::with_node(&Setup { placement, ..Setup::default() });
        let (traffic, books) = subscriber.listen_during(|| {
            let traffic = Traffic::start(&node, 12);
            traffic.wait(2_000);
            (traffic, node.stop_in_order())
        });
        // Every sequenced command was applied, and every event was published.
        assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);
        subscriber.listen_until(last_feed_sequence(&read_log(&node.site.events())));
        assert_eq!(subscriber.books(), books);
        node.start_again();
        traffic.finish();
    }
}

#[test]
fn a_restarted_node_announces_no_messages_before_it_has_repeated_them() {
    // The publisher reads up to eight frames at a time, and each start adds one. Nine starts cover
    // every position of the last old frame among the eight.
    const STARTS: usize = 9;
    let mut node = Node::start();
    let _alfa = Broker::with_a_bid(&node);
    for _ in 0..STARTS {
        let subscriber = hears_all_of_a_restart(&mut node, 10);
        assert_eq!((subscriber.books.orders(), subscriber.ended), (1, false));
    }
}

/// Kills the node, and joins the feed before it restarts. All repeated messages are new to this
/// subscriber, so a message or heartbeat sent too early would show as a gap.
fn hears_all_of_a_restart(node: &mut Node, messages: u64) -> Subscriber {
    node.kill9();
    let mut subscriber = Subscriber::join(&node.site);
    node.start_again();
    while subscriber.order.next_sequence() <= messages {
        assert!(!subscriber.ended && subscriber.listen(SOON), "the feed stops early");
    }
    assert!(subscriber.order.is_complete(), "{:?}", subscriber.order.counters());
    subscriber
}

#[test]
fn a_subscriber_detects_a_lost_datagram() {
    let (mut subscriber, mut node) = Subscriber::with_node(&Setup::default());
    let mut alfa = Broker::login(&node, "ALFA01");
    // The messages of the day's beginning have arrived; the next one is lost.
    subscriber.listen_until(12);
    alfa.buys(100, "ACME", "24.00");
    eventually("the order's datagram", || {
        let datagram = subscriber.socket.receive(SOON).unwrap().unwrap();
        !matches!(Packet::parse(datagram).unwrap().body, Body::Heartbeat)
    });
    alfa.buys(100, "ACME", "24.01");
    subscriber.listen_until(14);
    let books = node.stop_in_order();
    assert_eq!(subscriber.order.counters().gaps, 1);
    assert_ne!(subscriber.books(), books);
    assert!(subscriber.books().contains("complete false"));
}

#[test]
fn a_silent_feed_sends_heartbeats_and_an_ended_day_its_end_of_session() {
    let (mut subscriber, node) = Subscriber::with_node(&Setup::default());
    subscriber.listen_until(12);
    let next = subscriber.order.next_sequence();
    // The interval is tested in `rialto-market-data`, with an injected clock.
    for _ in 0..2 {
        let datagram = subscriber.socket.receive(SOON).unwrap().unwrap();
        let packet = Packet::parse(datagram).unwrap();
        assert_matches!(packet.body, Body::Heartbeat, "{packet:?}");
        assert_eq!((packet.session, packet.sequence), (today().session(1), next));
    }

    let _alfa = Broker::with_a_bid(&node);
    let mut operator = Operator::login(&node);
    operator.ends_the_day();
    eventually("end of session", || {
        subscriber.listen(Duration::from_millis(100));
        subscriber.ended
    });
    assert_eq!(subscriber.books.orders(), 0);
    assert!(subscriber.order.is_complete());

    let last: SessionId = today().session(2);
    operator.starts_the_day(2);
    eventually("new session", || {
        subscriber.listen(Duration::from_millis(100));
        subscriber.order.session() == Some(last)
    });
    subscriber.listen_until(9);
    assert!(subscriber.order.is_complete() && !subscriber.ended);
    assert_eq!(subscriber.books.instruments(), 3);
}

#[test]
fn a_price_that_is_too_high_for_the_feed_is_rejected() {
    let site = Site::new(&Setup::default());
    let high = "price_decimals = 2\nreference_price = \"420000.00\"";
    site.change_market("reference_price = \"7.15\"", high);
    let mut check = rialto();
    check.args(["config", "check"]).arg(site.config()).arg("--market").arg(site.market());
    must_say(&fails(&mut check), &["INITECH: reference_price", "set feed.price_decimals = 3"]);

    let node = Node::start_at(site);
    let bids = ["buy 1 INITECH 429496.72", "buy 1 INITECH 429496.73"];
    let answers =
        crate::commands::client::command(&node, "ALFA01").args(bids).output().unwrap().stdout;
    let answers = String::from_utf8(answers).unwrap();
    assert_eq!(answers.matches("accepted").count(), 1, "{answers}");
    must_say(&answers, &["429496.72", "0x1d InvalidPrice"]);
    assert_eq!(node.stat("market_data.prices_capped"), 0);
}

#[test]
fn a_price_from_before_the_decimals_were_raised_is_counted_as_capped_and_not_exported() {
    let site = Site::new(&Setup::default());
    let high = "price_decimals = 2\nreference_price = \"420000.00\"";
    site.change_market("reference_price = \"7.15\"", high);
    site.configure("feed.price_decimals = 3");
    let mut node = Node::start_at(site);
    succeeds(crate::commands::client::command(&node, "ALFA01").arg("sell 1 INITECH 450000.00 gtc"));
    assert_eq!(node.stat("market_data.prices_capped"), 0);
    node.stop_in_order();

    // A restart repeats the last messages of the feed.
    node.site.configure("feed.price_decimals = 4");
    node.start_again();
    eventually("the price is counted", || node.stat("market_data.prices_capped") == 1);

    let file = node.site.books().with_file_name("day.itch");
    let export = || {
        let mut command = rialto();
        command.args(["log", "feed"]).arg(node.site.events()).arg(&file);
        command
    };
    must_say(&fails(&mut export()), &["too high", "--decimals"]);
    assert!(!file.exists());
    succeeds(export().args(["--decimals", "3"]));
}

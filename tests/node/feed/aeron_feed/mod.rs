//! The feed over Aeron: aeron-rs and Aeron's C client rebuild the books whatever happens to them or
//! to a publisher, and delay nobody.

mod clients;
#[expect(dead_code, reason = "its `main` reads the command line")]
#[path = "../../../../examples/aeron_feed.rs"]
mod example;
mod venue;

use std::net::UdpSocket;
use std::time::Instant;

use rialto::client::BookBuilder;
use rialto::types::BookDumpHeader;
use rialto_harness::{
    Broker, Node, Port, Running, SOON, Scratch, Setup, Site, Small, eventually, fails, must_say,
    rialto,
};

use self::clients::Subscriber;
use crate::replay::{last_feed_sequence, read_log};
use crate::traffic::Traffic;

/// A line's address, and the shared memory of all its drivers.
struct Line {
    port: Port,
    is_multicast: bool,
    memory: Scratch,
}

impl Line {
    fn new(is_multicast: bool) -> Self {
        Self { port: Port::claim(), is_multicast, memory: Scratch::in_memory() }
    }

    /// The value of `--aeron`.
    fn address(&self) -> String {
        let ip = if self.is_multicast { "239.255.74.1" } else { "127.0.0.1" };
        format!("{ip}:{}", self.port.address.port())
    }

    fn uri(&self) -> String {
        let address = self.address();
        if self.is_multicast {
            format!("aeron:udp?endpoint={address}|interface=127.0.0.1")
        } else {
            format!("aeron:udp?endpoint=127.0.0.1:0|control={address}|control-mode=dynamic")
        }
    }

    fn table(&self) -> String {
        let place = if self.is_multicast {
            format!("group = '{}'", self.address())
        } else {
            format!("control_port = {}", self.port.address.port())
        };
        format!("[recovery.aeron]\n{place}\nshared_memory = '{}'", self.memory.display())
    }

    /// A node with all recovery services that publishes this line.
    fn site(&self) -> Site {
        let site = Site::new(&Setup { recovery: true, ..Setup::default() });
        site.configure(&self.table());
        site
    }
}

fn last_message(node: &Node) -> u64 {
    last_feed_sequence(&read_log(&node.site.events()))
}

/// Lets the traders continue until a counter of the line has risen by `more`, and pauses them.
fn trade_until(traffic: &Traffic, node: &Node, counter: &str, more: u64) {
    let value = || node.stat(&format!("recovery.aeron.{counter}"));
    let end = value() + more;
    traffic.pause(false);
    eventually(counter, || value() >= end);
    traffic.pause(true);
}

#[test]
fn a_late_subscriber_that_loses_packets_gets_every_book() {
    let line = Line::new(true);
    let mut node = Node::start_at(line.site());
    let traffic = Traffic::start(&node, 31);
    traffic.wait(1_000);
    let snapshot = ["--snapshot", &node.site.snapshots.to_string()];
    let mut subscriber = Subscriber::aeron_rs(&line, &node.site, &snapshot).joined();
    trade_until(&traffic, &node, "retransmits", 3);
    traffic.finish();
    let books = subscriber.finish(last_message(&node));
    assert!(subscriber.naks > 0 && node.stat("recovery.aeron.naks") > 0);
    assert_eq!(books, node.stop_in_order());
    assert!(books.lines().count() > 3, "the books are not empty");
    assert_eq!(line.memory.read_dir().unwrap().count(), 0, "both drivers have deleted their files");
}

#[test]
fn without_multicast_the_example_gets_every_book_from_a_control_port() {
    let line = Line::new(false);
    let mut node = Node::start_at(line.site());
    let mut alfa = Broker::with_a_bid(&node);
    let (mut last, started) = (None, Instant::now());
    let show = |sequence, books: &BookBuilder| {
        assert!(started.elapsed() < SOON, "the example stays at message {sequence}");
        if last.is_none() && books.orders() == 1 {
            alfa.offers(200, "ACME", "26.00");
            last = Some(last_message(&node));
        }
        last != Some(sequence)
    };
    let books = example::follow(&line.uri(), &node.site.requests.to_string(), show).unwrap();
    let (mut text, sequence) = (String::new(), last.unwrap());
    books.write(BookDumpHeader { sequence, gaps: 0, complete: true }, &mut text).unwrap();
    assert_eq!(text, node.stop_in_order());
}

#[test]
fn a_stopped_subscriber_delays_no_order_and_catches_up() {
    let line = Line::new(false);
    let mut node = Node::start_at(line.site());
    // The smallest window, which is soon full.
    let small = format!("{}|rcv-wnd=4096", line.uri());
    // The first re-request server does not answer.
    let dead = Port::claim();
    let server = ["--recover", &dead.address.to_string()];
    let mut subscriber = Subscriber::aeron_rs_at(&small, &line, &node.site, &server).joined();
    subscriber.process.suspend();
    let traffic = Traffic::start(&node, 32);
    let lost = || node.stat("recovery.aeron.dropped") + node.stat("recovery.aeron.unheard");
    let before = lost();
    eventually("the line drops packets", || {
        traffic.wait(100);
        lost() > before + 50
    });
    traffic.finish();
    subscriber.resume();
    assert_eq!(subscriber.finish(last_message(&node)), node.stop_in_order());
}

#[test]
fn a_subscriber_without_a_publisher_is_told_what_to_check() {
    let (line, disk) = (Line::new(true), Scratch::on_disk());
    let mut command = rialto();
    command.args(["feed", "--aeron", &line.address(), "--shared-memory"]).arg(&*line.memory);
    let mut feed = Running::spawn(&mut command, &disk.join("log")).unwrap();
    eventually("it warns", || feed.log_text().contains("NODE:PORT"));
    must_say(&feed.log_text(), &["no publisher of stream 1001", "Switches must pass a group"]);
    feed.stop();
}

#[test]
fn a_subscriber_refuses_a_channel_that_cannot_be_joined() {
    let line = Line::new(true);
    let refuses = |arguments: &[&str]| {
        fails(rialto().arg("feed").args(arguments).arg("--shared-memory").arg(&*line.memory))
    };
    must_say(&refuses(&["--aeron", "239.255.74.2:9100"]), &["239.255.74.2:9100", "must be odd"]);
    let said = refuses(&["--aeron", &line.address(), "--interface", "192.0.2.1"]);
    must_say(&said, &["interface=192.0.2.1", "does the address belong to this host"]);
}

#[test]
fn a_node_without_room_or_port_for_the_line_does_not_start() {
    let line = Line::new(false);
    let site =
        Site::new(&Setup { small: Some(Small::Snapshots { kib: 1_024 }), ..Setup::default() });
    site.configure(&line.table());
    let full = site.logs.join("snapshots");
    site.configure(&format!("recovery.aeron.shared_memory = '{}'", full.display()));
    must_say(&fails(&mut site.command()), &["recovery.aeron: ", "enlarge this file system"]);

    let _taken = UdpSocket::bind(line.port.address).unwrap();
    must_say(&fails(&mut line.site().command()), &["recovery.aeron: ", "is it free?"]);
}

mod long {
    use std::thread;
    use std::time::Duration;

    use rialto_harness::{FAILOVER_MS, STEADY_MS};

    use super::*;
    use crate::cluster::failover::Cluster;

    /// Longer than every timeout of Aeron's defaults.
    const STOP: Duration = Duration::from_secs(15);
    /// More ITCH messages than a publisher can retransmit.
    const MISSED: u64 = 130_000;

    fn both_clients_rebuild_the_books(line: &Line) {
        let mut node = Node::start_at(line.site());
        // It keeps the line going while the others are stopped.
        let steady = Subscriber::aeron_rs(line, &node.site, &[]).joined();
        let traffic = Traffic::start(&node, 33);
        traffic.wait(2_000);
        traffic.pause(true);
        let late = [Subscriber::aeron_rs(line, &node.site, &[]), Subscriber::c(line, &node.site)];
        let mut late = late.map(Subscriber::joined);
        for subscriber in &mut late {
            subscriber.await_progress(last_message(&node));
        }
        trade_until(&traffic, &node, "retransmits", 30);

        for subscriber in &late {
            subscriber.process.suspend();
        }
        let stopped = Instant::now();
        for _ in 0..10 {
            trade_until(&traffic, &node, "messages", MISSED / 10);
        }
        thread::sleep(STOP.saturating_sub(stopped.elapsed()));
        late.iter().for_each(Subscriber::resume);
        let resumed = last_message(&node);
        for subscriber in &mut late {
            subscriber.await_progress(resumed);
        }

        node.crash_and_restart();
        trade_until(&traffic, &node, "retransmits", 30);
        traffic.finish();
        let last = last_message(&node);
        let mut all: Vec<_> = late.into_iter().chain([steady]).collect();
        let books: Vec<_> = all.iter_mut().map(|subscriber| subscriber.finish(last)).collect();
        let of_node = node.stop_in_order();
        assert!(of_node.lines().count() > 3, "the books are not empty");
        for (subscriber, books) in all.iter().zip(books) {
            assert!(subscriber.naks > 0, "{} lost nothing", subscriber.name);
            assert!(books == of_node, "the books of {} differ", subscriber.name);
        }
    }

    #[test]
    fn by_multicast_both_clients_survive_loss_a_late_start_a_stop_and_a_dead_publisher() {
        both_clients_rebuild_the_books(&Line::new(true));
    }

    #[test]
    fn by_unicast_both_clients_survive_loss_a_late_start_a_stop_and_a_dead_publisher() {
        both_clients_rebuild_the_books(&Line::new(false));
    }

    #[test]
    fn an_observer_alone_continues_the_line_when_the_leader_is_killed() {
        let line = Line::new(true);
        let setup = Setup { recovery: true, observes: true, ..Setup::default() };
        let mut cluster = Cluster::new(&line.table(), [STEADY_MS, FAILOVER_MS], &setup);
        for follower in &mut cluster.nodes[1..] {
            follower.stop_in_order();
            follower.site.configure("recovery.aeron.stream = 7");
            follower.start_again();
        }
        let observer = cluster.start_learner();
        let site = &cluster.nodes[observer].site;
        let both = [Subscriber::aeron_rs(&line, site, &[]), Subscriber::c(&line, site)];
        let mut both = both.map(Subscriber::joined);
        let (leader, mut alfa) = cluster.traded();
        assert_eq!(leader, 0);
        (0..100).for_each(|_| alfa.bids(100, "ACME", "24.00"));

        cluster.nodes[leader].kill9();
        let (next_ref, session) = (alfa.next_ref, alfa.client.session());
        let (next, mut alfa) = cluster.login("ALFA01", session, 103);
        alfa.next_ref = next_ref;
        (0..100).for_each(|_| alfa.bids(100, "ACME", "23.00"));
        let last = last_message(&cluster.nodes[next]);
        let books = both.each_mut().map(|subscriber| subscriber.finish(last));
        let of_node = cluster.nodes[next].stop_in_order();
        assert_eq!(of_node.lines().count(), 3 + 201);
        assert_eq!(books, [of_node.clone(), of_node]);
    }
}

//! Subscribers that join late, lose datagrams or are killed: with a snapshot and the re-request
//! server they still get every book right.

use std::fs;
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream, UdpSocket};
use std::time::Duration;

use rialto::client::{FeedItem, FeedOrder, FeedSocket};
use rialto::types::SessionId;
use rialto::wire::mold::{Packet, Request};
use rialto_harness::{Broker, Node, Port, Running, SOON, Setup, Site, eventually, rialto};

use crate::cluster::failover::Cluster;
use crate::replay::{last_feed_sequence, read_log};
use crate::trading::operator::{Operator, today};
use crate::traffic::Traffic;

fn node() -> Node {
    Node::start_with(&Setup { recovery: true, ..Setup::default() })
}

/// Starts a `rialto feed` that drops every seventh datagram, and waits until it has its snapshot.
fn subscribe(site: &Site) -> Running {
    let mut command = rialto();
    command
        .args(["feed", "--quiet", "--json", "--drop-every", "7"])
        .args(["--group", &site.feed.to_string()])
        .args(["--recover", &site.requests.to_string()])
        .args(["--snapshot", &site.snapshots.to_string()])
        .args(["--books-out", &site.disk.file("feed.books")]);
    let feed = Running::spawn(&mut command, &site.disk.join("feed.log")).unwrap();
    feed.await_line("snapshot: ");
    feed
}

/// Waits until the process has received message `last`, stops it, and returns its books.
fn finish(mut feed: Running, site: &Site, last: u64) -> String {
    feed.await_line(&format!("sequence {last} "));
    feed.stop();
    let summary = feed.await_line("feed_recovered");
    assert!(!summary.contains("\"feed_recovered\":0,"), "nothing was lost: {summary}");
    fs::read_to_string(site.disk.join("feed.books")).unwrap()
}

#[test]
fn a_late_subscriber_that_loses_datagrams_and_is_killed_gets_every_book() {
    let mut node = node();
    let traffic = Traffic::start(&node, 21);
    traffic.wait(2_000);
    let first = subscribe(&node.site);
    traffic.wait(1_000);
    drop(first);
    let second = subscribe(&node.site);
    traffic.wait(3_000);
    traffic.finish();
    let last = last_feed_sequence(&read_log(&node.site.events()));
    let books = finish(second, &node.site, last);
    assert_eq!(books, node.stop_in_order());
    assert!(books.lines().count() > 3, "the books are not empty");
}

#[test]
fn a_late_subscriber_gets_every_book_after_the_leader_is_killed() {
    let port = Port::claim();
    let feed = Some(SocketAddrV4::new(Ipv4Addr::new(239, 255, 71, 2), port.address.port()));
    let setup = Setup { recovery: true, feed, ..Setup::default() };
    let mut cluster = Cluster::start_with(&setup);
    let (leader, mut alfa) = cluster.greeted();
    let session = alfa.client.session();
    let trade = |alfa: &mut Broker, count| {
        for _ in 0..count {
            alfa.bids(100, "ACME", "24.00");
        }
    };
    trade(&mut alfa, 50);
    // A follower serves the subscriber.
    let follower = (leader + 1) % 3;
    let subscriber = subscribe(&cluster.nodes[follower].site);
    trade(&mut alfa, 100);
    cluster.nodes[leader].kill9();
    let next_ref = alfa.next_ref;
    let (next, mut alfa) = cluster.login("ALFA01", session, 152);
    alfa.next_ref = next_ref;
    trade(&mut alfa, 100);
    cluster.comes_to_have(follower, next);
    let last = last_feed_sequence(&read_log(&cluster.nodes[next].site.events()));
    let books = finish(subscriber, &cluster.nodes[follower].site, last);
    assert_eq!(books, cluster.nodes[next].stop_in_order());
}

/// All messages of a line of the feed up to number `last`.
fn messages(socket: &mut FeedSocket, last: u64) -> Vec<Vec<u8>> {
    let (mut order, mut messages) = (FeedOrder::new(true), Vec::new());
    eventually("the line has all messages", || {
        while let Some(datagram) = socket.receive(Duration::from_millis(1)).unwrap() {
            order.take(datagram, |item| match item {
                FeedItem::Message { message, .. } => messages.push(message.to_vec()),
                FeedItem::Gap { .. } => panic!("a gap after message {}", messages.len()),
                _ => {}
            });
        }
        messages.len() as u64 >= last
    });
    messages
}

#[test]
fn the_second_line_has_the_messages_of_the_first() {
    let site = Site::new(&Setup { recovery: true, ..Setup::default() });
    let join = |group| FeedSocket::join(group, Ipv4Addr::LOCALHOST).unwrap();
    let [mut first, mut second] = [join(site.feed), join(site.second_line())];
    let node = Node::start_at(site);
    let mut alfa = Broker::greeted(&node, "ALFA01");
    for _ in 1..=50 {
        alfa.bids(100, "ACME", "24.00");
    }
    let last = last_feed_sequence(&read_log(&node.site.events()));
    assert_eq!(messages(&mut first, last), messages(&mut second, last));
}

/// The answer of the re-request server, if it arrives within `timeout`.
fn answer(socket: &UdpSocket, request: &[u8], timeout: Duration) -> Option<Vec<u8>> {
    socket.send(request).unwrap();
    socket.set_read_timeout(Some(timeout)).unwrap();
    let mut datagram = [0; 2_000];
    let size = socket.recv(&mut datagram).ok()?;
    Some(datagram[..size].to_vec())
}

#[test]
fn a_valid_request_gets_one_datagram_and_an_invalid_one_none() {
    let node = node();
    let _alfa = Broker::with_a_bid(&node);
    let last = last_feed_sequence(&read_log(&node.site.events()));
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(node.site.requests).unwrap();
    let session = rialto::client::read_snapshot(node.site.snapshots, |_| ()).unwrap().session;
    let request = |session, sequence, count| Request { session, sequence, count }.emit();

    let datagram = answer(&socket, &request(session, last, 1), SOON).expect("an answer");
    let packet = Packet::parse(&datagram).unwrap();
    assert_eq!((packet.session, packet.sequence), (session, last));
    // The answer has as many messages as fit, even if more are requested.
    let datagram = answer(&socket, &request(session, 1, u16::MAX), SOON).unwrap();
    assert_eq!(Packet::parse(&datagram).unwrap().sequence, 1);

    let wrong = [
        request(session, last + 1, 1).to_vec(),
        request(session, 1, 0).to_vec(),
        request(session, 0, 1).to_vec(),
        request(SessionId::new("0001010001").unwrap(), 1, 1).to_vec(),
        b"hello".to_vec(),
        vec![0; 21],
    ];
    for request in &wrong {
        socket.send(request).unwrap();
    }
    // Answers come in the order of the requests, so the next one belongs to the only valid request.
    let datagram = answer(&socket, &request(session, 2, 1), SOON).unwrap();
    assert_eq!(Packet::parse(&datagram).unwrap().sequence, 2);
    let counted = |name: &str| node.stat(&format!("recovery.requests.{name}"));
    eventually("the counters are published", || counted("answered") == 3);
    assert_eq!((counted("malformed"), counted("other_session"), counted("ahead")), (4, 1, 1));
}

#[test]
fn slow_and_silent_readers_of_snapshots_delay_nobody() {
    let node = node();
    let address: SocketAddr = node.site.snapshots;
    let silent = TcpStream::connect(address).unwrap();
    let mut garbage = TcpStream::connect(address).unwrap();
    garbage.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
    let mut messages = 0;
    let end = rialto::client::read_snapshot(address, |_| messages += 1).unwrap();
    let last = last_feed_sequence(&read_log(&node.site.events()));
    assert_eq!(end.next, last + 1);
    // Three system events, and for each of three instruments its directory entry, trading state and
    // short sale rule.
    assert_eq!(messages, 3 + 3 + 3 + 3);
    drop(silent);
}

#[test]
fn a_host_that_starts_sends_its_second_line_only_once_it_has_caught_up() {
    let mut cluster = Cluster::start_with(&Setup { recovery: true, ..Setup::default() });
    cluster.traded();
    cluster.nodes.iter_mut().for_each(Node::kill9);
    cluster.nodes[0].launch(&[]);
    let sent = |cluster: &Cluster| cluster.counter(0, "recovery.second_line.datagrams");
    eventually("it has waited for a leader", || {
        cluster.counter_if_any(0, "node.ready") == Some(0)
            && cluster.counter_if_any(0, "health.commit_age_ms") > Some(1_000)
    });
    assert_eq!(sent(&cluster), 0);
    cluster.nodes[1].launch(&[]);
    eventually("it sends", || sent(&cluster) > 0);
}

#[test]
fn subscribers_that_wait_through_a_restart_at_night_begin_with_the_next_day() {
    let mut node = node();
    let _alfa = Broker::with_a_bid(&node);
    let mut operator = Operator::login(&node);
    operator.ends_the_day();
    operator.must_hear(&["1: day ended"]);
    node.kill9();
    let wait = |site: &Site, name: &str, more: &[&str]| {
        let mut command = rialto();
        command.args(["feed", "--group", &site.feed.to_string()]);
        command.args(["--recover", &site.requests.to_string()]).args(more);
        let feed = Running::spawn(&mut command, &site.disk.join(name)).unwrap();
        feed.await_line("joined ");
        feed
    };
    let early = wait(&node.site, "early.log", &[]);
    node.start_again();
    let late = wait(&node.site, "late.log", &["--snapshot", &node.site.snapshots.to_string()]);
    eventually("it has read its snapshot", || node.stat("recovery.snapshots.served") == 1);

    let mut operator = Operator::login(&node);
    operator.next_request = 2;
    operator.starts_the_day(2);
    for feed in [early, late] {
        let first = feed.await_line("session ");
        assert_eq!(first.trim(), format!("session {}", today().session(2)));
    }
}

//! Sessions over TCP: login, takeover, silence, and replay from any message, however the bytes are
//! split.

use std::assert_matches;
use std::io::Write as _;
use std::net::Shutdown;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use rialto::client::{ClientError, Credentials};
use rialto::engine::FrameList;
use rialto::types::event::Event;
use rialto::types::{Nanos, PortId, PortName, SessionId, Side};
use rialto::wire::soup::{CLIENT_HEARTBEAT, LOGOUT_REQUEST, LoginReject, LoginRequest};
use rialto_harness::{Broker, Node, Rng, eventually, immediate, order};

use crate::replay::{port_stream, read_log};
use crate::sessions::raw::{Raw, enter_packet, login_bytes, login_packet};

#[test]
fn a_replay_from_any_message_gives_the_rest_of_the_stream() {
    let mut node = Node::start();
    let mut alfa = Broker::login(&node, "ALFA01");
    for cents in 0..20 {
        alfa.buys(100, "ACME", &format!("24.{cents:02}"));
    }
    alfa.cancels(3, 0);
    for _ in 0..22 {
        alfa.hears();
    }
    alfa.must_hear_nothing();
    let stream = port_stream(&read_log(&node.site.events()), "ALFA01");
    assert_eq!(stream.len(), 23);

    for restart in [false, true] {
        if restart {
            node.crash_and_restart();
        }
        for first in 1..=stream.len() + 1 {
            let mut again = Broker::login_at(&node, "ALFA01", first as u64).unwrap();
            assert_eq!(again.client.next_sequence(), first as u64);
            for expected in &stream[first - 1..] {
                assert_eq!(&again.hears_bytes(), expected, "from {first}");
            }
        }
        // Sequence 0 asks for new messages only.
        let again = Broker::login_at(&node, "ALFA01", 0).unwrap();
        assert_eq!(again.client.next_sequence(), stream.len() as u64 + 1);
    }
}

#[test]
fn a_half_closed_connection_is_closed_at_once_and_its_complete_packets_count() {
    let mut node = Node::start();
    let buy = |number| enter_packet(number, order(Side::Buy, 100, "ACME", "25.00"));
    let part = buy(2)[..10].to_vec();
    for part in [&login_packet(&node, "ALFA01", 0)[..20], b"\0", b""] {
        let mut raw = Raw::sending(&node, part);
        raw.stream.shutdown(Shutdown::Write).unwrap();
        raw.must_be_closed();
    }
    let mut raw = Raw::login(&node, "ALFA01", 0);
    raw.sends(&[buy(1), part].concat());
    raw.stream.shutdown(Shutdown::Write).unwrap();
    while raw.hears().is_some() {}
    let mut again = Broker::login(&node, "ALFA01");
    again.must_hear(&["system S", "accepted #1 B 100 ACME 25.00"]);
    again.next_ref = 2;
    again.must_hear_nothing();
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "silent"), 0, "no connection was closed for silence");
}

#[test]
fn a_login_with_impossible_values_is_refused_without_effect_on_others() {
    let mut node = Node::start();
    let alfa = node.site.credentials("ALFA01");
    let login = |credentials, session: &str, sequence| {
        let session = SessionId::new(session).unwrap();
        let result = Broker::login_to(node.site.order_entry, credentials, session, sequence);
        match result {
            Ok(_) => None,
            Err(ClientError::Refused(reason)) => Some(reason),
            Err(error) => panic!("{error}"),
        }
    };
    let mut bystander = Broker::greeted(&node, "BETA01");
    let day = Broker::login(&node, "ALFA01").client.session().to_string();
    assert_eq!(login(alfa, &day, 2), None, "the next message");
    assert_eq!(login(alfa, "", 3), Some(LoginReject::SessionNotAvailable));
    assert_eq!(login(alfa, &day, u64::MAX), Some(LoginReject::SessionNotAvailable));
    assert_eq!(login(alfa, "9912310001", 1), Some(LoginReject::SessionNotAvailable));
    let wrong = Credentials { secret: *b"WRONG     ", ..alfa };
    assert_eq!(login(wrong, "", 1), Some(LoginReject::NotAuthorized));
    let unknown = Credentials { name: PortName::BLANK, ..alfa };
    assert_eq!(login(unknown, "", 1), Some(LoginReject::NotAuthorized));
    // Operators' ports cannot log in to order entry, nor order entry ports to the administration.
    let operator = node.site.credentials("OPER01");
    assert_eq!(login(operator, "", 1), Some(LoginReject::NotAuthorized));
    let elsewhere = Broker::login_to(node.site.admin, alfa, SessionId::BLANK, 1);
    assert_matches!(elsewhere, Err(ClientError::Refused(LoginReject::NotAuthorized)));
    bystander.must_hear_nothing();
    node.stop_in_order();
    // The two logins that asked for messages after the end.
    assert_eq!(node.counter("order_entry", "sequence_alarms"), 2);
    assert_eq!(node.counter("order_entry", "logins_rejected"), 6);
}

#[test]
fn a_refused_login_is_answered_and_the_connection_is_closed() {
    let node = Node::start();
    let mut login = login_packet(&node, "ALFA01", 1);
    login[9..19].fill(b'X');
    let mut raw = Raw::sending(&node, &login);
    raw.must_hear(&["login rejected NotAuthorized"]);
    raw.must_be_closed();
}

#[test]
fn name_and_secret_ignore_case() {
    let node = Node::start();
    let mut raw = Raw::sending(&node, &login_packet(&node, "ALFA01", 1).to_ascii_lowercase());
    // The packet's type is a letter, too, and must be upper case.
    raw.must_be_closed();
    let mut login = login_packet(&node, "ALFA01", 1);
    login[3..19].make_ascii_lowercase();
    let mut raw = Raw::sending(&node, &login);
    assert!(raw.hears().unwrap().starts_with("login accepted"));
}

#[test]
fn a_heartbeat_before_the_login_and_padding_with_nul_bytes_are_accepted() {
    let mut node = Node::start();
    let mut login = login_packet(&node, "ALFA01", 1);
    for byte in login[3..].iter_mut().filter(|byte| **byte == b' ') {
        *byte = 0;
    }
    let mut raw = Raw::sending(&node, &[&CLIENT_HEARTBEAT[..], &login].concat());
    raw.must_be_greeted();
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "violations"), 0);
}

#[test]
fn a_newer_login_takes_over_the_session() {
    let node = Node::start();
    let mut first = Broker::with_a_bid(&node);
    let mut second = Broker::login(&node, "ALFA01");
    first.must_be_disconnected();
    second.must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    second.cancels(1, 0);
    second.must_hear(&["canceled #1 100 U"]);
}

#[test]
fn two_clients_that_compete_for_a_port_do_not_disturb_others() {
    const LOGINS: u32 = 6;
    /// Time for which a session keeps its port before a newer login can take it over.
    const INTERVAL: Nanos = Nanos::from_millis(250);
    let node = Node::start();
    let mut beta = Broker::greeted(&node, "BETA01");
    let logins = AtomicU32::new(0);
    let is_over = || logins.load(Ordering::Relaxed) >= LOGINS;
    let quarrel = || {
        while !is_over() {
            let mut alfa = Broker::login(&node, "ALFA01");
            logins.fetch_add(1, Ordering::Relaxed);
            while alfa.client.receive(Duration::from_millis(10)).is_ok() && !is_over() {}
        }
    };
    thread::scope(|scope| {
        scope.spawn(quarrel);
        // Of two logins at the same moment, neither takes over the session of the other.
        eventually("the first is logged in", || logins.load(Ordering::Relaxed) > 0);
        scope.spawn(quarrel);
        while !is_over() {
            beta.must_hear_nothing();
        }
    });
    // Measured in log time, so that a slow machine does not matter.
    let (mut port, mut begun) = (PortId::NONE, Vec::new());
    for (header, payload) in read_log(&node.site.events()).0 {
        let frame = FrameList(vec![(header, payload)]);
        for (_, record) in frame.records() {
            match Event::parse(record).unwrap() {
                Event::PortDefined(defined) if defined.name.text() == "ALFA01" => {
                    port = defined.port;
                }
                Event::PortWentUp(up) if up.header.port == port => begun.push(header.time),
                _ => {}
            }
        }
    }
    let mut took_over = begun[..LOGINS as usize].array_windows();
    assert!(took_over.all(|[last, next]| next.since(*last) >= INTERVAL), "{begun:?}");
    let mut alfa = Broker::greeted(&node, "ALFA01");
    alfa.must_hear_nothing();
}

#[test]
fn the_split_of_the_bytes_does_not_matter() {
    let mut node = Node::start();
    let seed = rialto_harness::seed();
    let mut random = Rng::new(seed);
    let pieces: [Box<dyn FnMut() -> usize>; 4] =
        [Box::new(|| 1), Box::new(|| 2), Box::new(|| 7), Box::new(|| 1 + random.index(60))];
    for ((port, mut piece), number) in crate::traffic::PORTS.into_iter().zip(pieces).zip(0..) {
        let mut stream = login_packet(&node, port, 1);
        for number in 1..=3 {
            stream.extend(CLIENT_HEARTBEAT);
            let at = format!("24.{:02}", 10 + number);
            stream.extend(enter_packet(number, order(Side::Buy, 100, "ACME", &at)));
            stream.extend(b"\0\x06+hello");
        }
        stream.extend(LOGOUT_REQUEST);
        let mut raw = Raw::connect(node.site.order_entry);
        let mut rest = stream.as_slice();
        while !rest.is_empty() {
            let (head, tail) = rest.split_at(piece().min(rest.len()));
            raw.stream.write_all(head).unwrap();
            rest = tail;
        }
        assert!(raw.hears().unwrap().starts_with("login accepted"), "port {number}");
        let mut heard = Vec::new();
        while let Some(words) = raw.hears() {
            heard.push(words);
        }
        // The logout may be processed before every answer is sent. The next login receives the
        // rest.
        let expected = [
            "system S",
            "accepted #1 B 100 ACME 24.11",
            "accepted #2 B 100 ACME 24.12",
            "accepted #3 B 100 ACME 24.13",
        ];
        assert!(expected.starts_with(&heard.iter().map(String::as_str).collect::<Vec<_>>()));
        Broker::login(&node, port).must_hear(&expected);
    }
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "violations"), 0);
}

/// Sends a login and 200 orders in one piece.
fn logs_in_with_200_orders(node: &Node) -> Raw {
    let orders =
        (1..=200).flat_map(|number| enter_packet(number, order(Side::Buy, 1, "ACME", "24.00")));
    Raw::sending(node, &[login_packet(node, "ALFA01", 1), orders.collect()].concat())
}

#[test]
fn orders_sent_directly_after_the_login_are_accepted() {
    let node = Node::start();
    let mut raw = logs_in_with_200_orders(&node);
    raw.must_be_greeted();
    for number in 1..=200 {
        raw.must_hear(&[&format!("accepted #{number} B 1 ACME 24.00")]);
    }
}

#[test]
fn orders_sent_before_the_connection_is_closed_are_accepted() {
    let node = Node::start();
    let mut raw = logs_in_with_200_orders(&node);
    raw.stream.shutdown(Shutdown::Write).unwrap();
    // Some answers may be missing, because the exchange does not wait for a client that closes.
    while raw.hears().is_some() {}
    let mut again = Broker::greeted(&node, "ALFA01");
    for number in 1..=200 {
        again.must_hear(&[&format!("accepted #{number} B 1 ACME 24.00")]);
    }
}

#[test]
fn a_logout_closes_the_connection_and_the_port_can_log_in_again() {
    let node = Node::start();
    let mut raw = Raw::login(&node, "ALFA01", 1);
    raw.must_hear(&["system S"]);
    raw.sends(&LOGOUT_REQUEST);
    raw.must_be_closed();
    let mut again = Broker::greeted(&node, "ALFA01");
    again.must_hear_nothing();
}

/// The intervals and timeouts of sessions are tested in `rialto-gateway`, with an injected clock.
#[test]
fn a_silent_session_gets_heartbeats() {
    let node = Node::start();
    let mut raw = Raw::login(&node, "ALFA01", 0);
    for _ in 0..3 {
        assert_eq!(raw.hears_all().unwrap(), "heartbeat");
        raw.sends(&CLIENT_HEARTBEAT);
    }
}

#[test]
fn a_client_that_is_silent_for_the_timeout_of_its_login_is_disconnected() {
    let mut node = Node::start();
    let mut other = Broker::login(&node, "ALFA01");
    let Credentials { name, secret } = node.site.credentials("BETA01");
    let (session, heartbeat_timeout_ms) = (SessionId::BLANK, Some(2_000));
    let request = LoginRequest { name, secret, session, sequence: 1, heartbeat_timeout_ms };
    let mut raw = Raw::sending(&node, &login_bytes(&request));
    raw.must_be_greeted();
    raw.must_be_closed();
    // The default timeout of the older session has not ended.
    other.must_hear(&["system S"]);
    other.must_hear_nothing();
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "silent"), 1);
}

#[test]
fn a_reader_that_stops_gets_everything_later_and_delays_nobody() {
    // More messages than the kernel buffers for a connection, which is 4 MiB here.
    const ORDERS: u32 = 100_000;
    let mut node = Node::start();
    let mut beta = Broker::greeted(&node, "BETA01");
    beta.offers(1, "ACME", "30.00");
    let mut slow = Raw::with_small_buffer(node.site.order_entry);
    slow.sends(&login_packet(&node, "ALFA01", 1));
    for number in 1..=ORDERS {
        slow.sends(&enter_packet(number, immediate(order(Side::Buy, 1, "ACME", "0.01"))));
        if number % 1_000 == 0 {
            // The other session reads nothing. An exchange that waited for it would hang here.
            beta.must_hear_nothing();
        }
    }
    // When this last order has traded, all earlier orders have been answered.
    slow.sends(&enter_packet(ORDERS + 1, order(Side::Buy, 1, "ACME", "30.00")));
    beta.must_hear(&["executed #1 1 30.00 A"]);

    slow.widens_its_buffer();
    slow.must_be_greeted();
    for number in 1..=ORDERS {
        let heard = slow.hears();
        let due = format!("accepted #{number} B 1 ACME 0.01 dead");
        assert_eq!(heard.as_ref(), Some(&due));
        if number % 1_000 == 0 {
            // On a busy machine this can take long, and silent clients are disconnected after 15 s.
            slow.sends(&CLIENT_HEARTBEAT);
        }
    }
    let last = ORDERS + 1;
    slow.must_hear(&[
        &format!("accepted #{last} B 1 ACME 30.00"),
        &format!("executed #{last} 1 30.00 R"),
    ]);
    node.stop_in_order();
    // The session really lagged: many messages came from the log.
    let replayed = node.counter("order_entry", "messages_replayed");
    assert!(replayed > 1_000, "{replayed}");
}

mod long {
    use super::*;

    #[test]
    fn the_default_timeouts_end_silent_connections_but_not_a_client_that_sends_heartbeats() {
        let node = Node::start();
        let mut alive = Broker::greeted(&node, "ALFA02").client.into_client();
        let mut idle = Broker::greeted(&node, "BETA01");
        let mut never_logs_in = Raw::connect(node.site.order_entry);
        let mut logs_in = Raw::login(&node, "ALFA01", 0);
        eventually("both connections time out", || {
            // The client sends heartbeats by itself while it receives.
            assert!(alive.receive(Duration::from_millis(100)).unwrap().is_none());
            node.stat("order_entry.silent") == 2
        });
        never_logs_in.must_be_closed();
        logs_in.must_be_closed();
        Broker { client: alive.into(), next_ref: 1 }.must_hear_nothing();
        // The harness has sent its heartbeats.
        idle.must_hear_nothing();
    }
}

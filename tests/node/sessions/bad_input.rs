//! Invalid input from participants: the sender is disconnected or ignored, the violation is
//! counted, and no other participant notices.

use rialto::types::{SessionId, Side};
use rialto::wire::soup::{LoginAccepted, LoginReject, Packet};
use rialto_harness::{Broker, CONNECTIONS_MAX, Node, Rng, Setup, Site, order};

use crate::replay::stop_and_replay;
use crate::sessions::raw::{Raw, enter_message, enter_packet, login_packet, unsequenced};

/// The bytes of a packet.
fn packet(packet: Packet<'_>) -> Vec<u8> {
    let mut bytes = [0; 256];
    let size = packet.emit(&mut bytes).unwrap();
    bytes[..size].to_vec()
}

#[test]
fn a_connection_that_does_not_begin_with_a_login_is_closed() {
    let mut node = Node::start();
    let mut beta = Broker::greeted(&node, "BETA01");
    let mut malformed_login = login_packet(&node, "ALFA01", 1);
    *malformed_login.last_mut().unwrap() = b'x';
    let cases: &[&[u8]] = &[
        b"GET / HTTP/1.1\r\nHost: exchange\r\n\r\n",
        b"\0\0",          // length 0
        b"\xFF\xFF",      // too long
        b"\x04\x01U",     // too long by one: 1,025
        b"\0\x01?",       // unknown packet type
        b"\0\x02LX",      // a login of an impossible length
        &malformed_login, // a login whose sequence is no number
        &enter_packet(1, order(Side::Buy, 100, "ACME", "25.00")),
        &packet(Packet::LogoutRequest),
        &packet(Packet::Debug(b"let me in")),
        // The exchange's own packets.
        &packet(Packet::ServerHeartbeat),
        &packet(Packet::EndOfSession),
        &packet(Packet::LoginRejected(LoginReject::NotAuthorized)),
        &packet(Packet::LoginAccepted(LoginAccepted { session: SessionId::BLANK, sequence: 1 })),
        &packet(Packet::SequencedData(b"A")),
    ];
    for case in cases {
        let mut raw = Raw::sending(&node, case);
        raw.must_be_closed();
        beta.must_hear_nothing();
    }
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "violations"), cases.len() as u64);
}

#[test]
fn a_protocol_violation_ends_the_session_and_the_port_can_log_in_again() {
    let mut node = Node::start();
    let mut beta = Broker::greeted(&node, "BETA01");
    let mut good = enter_message(1, order(Side::Buy, 100, "ACME", "25.00"));
    good[0] = b'O';
    let longer = [&good[..], b"\0"].concat();
    let cases: &[&[u8]] = &[
        b"\0\0",
        b"\xFF\xFF",
        b"\0\x01?",
        b"\0\x02R?", // a heartbeat with a body
        &login_packet(&node, "ALFA01", 1),
        &packet(Packet::SequencedData(b"A")),
        &packet(Packet::EndOfSession),
        &unsequenced(b""),
        &unsequenced(b"?"),                    // unknown type
        &unsequenced(&good[..good.len() - 1]), // Enter of a wrong length
        &unsequenced(&longer),
        &unsequenced(b"X\0\0\0\x01"), // Cancel of a wrong length
        &unsequenced(b"U123"),        // Replace of a wrong length
        &unsequenced(&[b'O'; 1_000]),
    ];
    for case in cases {
        let mut raw = Raw::login(&node, "ALFA01", 0);
        raw.sends(case);
        raw.must_be_closed();
        beta.must_hear_nothing();
    }
    // Orders before the violation are accepted, those after it are not.
    let mut raw = Raw::login(&node, "ALFA01", 0);
    let buy = |number| enter_packet(number, order(Side::Buy, 100, "ACME", "25.00"));
    raw.sends(&[buy(1), unsequenced(b"?"), buy(2)].concat());
    raw.must_be_closed();
    let mut again = Broker::login(&node, "ALFA01");
    again.must_hear(&["system S", "accepted #1 B 100 ACME 25.00"]);
    again.next_ref = 2;
    again.must_hear_nothing();
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "violations"), cases.len() as u64 + 1);
}

#[test]
fn a_request_that_asks_for_nothing_gets_no_answer() {
    let mut node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    for (kind, length) in [(b'M', 10), (b'C', 19), (b'D', 11), (b'E', 11)] {
        let mut message = vec![0; length];
        message[0] = kind;
        alfa.client.send(&message).unwrap();
        alfa.must_hear_nothing();
    }
    alfa.client.send(b"Q").unwrap();
    alfa.must_hear(&["next #5"]);
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "messages_in"), 9);
    assert_eq!(node.counter("order_entry", "violations"), 0);
}

#[test]
fn an_operator_who_sends_invalid_commands_is_disconnected() {
    let mut node = Node::start();
    let mut beta = Broker::greeted(&node, "BETA01");
    let mut tick = [0; 64];
    tick[..2].copy_from_slice(&[4, 1]);
    let mut order = [0; 128];
    order[..2].copy_from_slice(&[40, 2]);
    let mut longer = [0; 128];
    longer[..2].copy_from_slice(&[3, 1]);
    let cases: &[&[u8]] = &[b"", b"?", &[0; 64], &tick, &order, &longer, &[3, 1, 0], &[3; 256]];
    for case in cases {
        let mut raw = Raw::connect(node.site.admin).logged_in(&node, "OPER01", 0);
        raw.sends(&unsequenced(case));
        raw.must_be_closed();
        beta.must_hear_nothing();
    }
    node.stop_in_order();
    assert_eq!(node.counter("admin", "violations"), cases.len() as u64);
}

#[test]
fn connections_full_of_garbage_do_not_affect_others() {
    const CONNECTIONS: usize = 300;
    let seed = rialto_harness::seed();
    let mut random = Rng::new(seed);
    let mut node = Node::start();
    let mut beta = Broker::greeted(&node, "BETA01");
    let mut open = Vec::new();
    for number in 0..CONNECTIONS {
        let mut garbage = match random.index(3) {
            0 => Vec::new(),
            1 => login_packet(&node, "ALFA01", 0),
            _ => enter_packet(1, order(Side::Buy, 100, "ACME", "25.00")),
        };
        if random.index(2) == 0 && !garbage.is_empty() {
            let at = random.index(garbage.len());
            garbage[at] ^= 1 << random.index(8);
        }
        let count = random.index(2_000);
        garbage.extend(random.bytes(count));
        // From another address, because some of the garbage is a wrong secret, after which the
        // exchange refuses logins from its sender for a while.
        let mut raw = Raw::connect_from(66, node.site.order_entry);
        raw.sends(&garbage);
        // Some connections stay open, others are closed at once, whatever the exchange does.
        if random.index(2) == 0 && open.len() < 20 {
            open.push(raw);
        }
        if number % 30 == 0 {
            beta.must_hear_nothing();
        }
    }
    drop(open);
    beta.must_hear_nothing();
    // The owner of the abused port can still log in.
    let mut alfa = Broker::login_at(&node, "ALFA01", 0).unwrap();
    alfa.next_ref = u32::MAX - 1;
    alfa.must_hear_nothing();
    stop_and_replay(&mut node);
}

#[test]
fn orders_with_random_fields_are_answered() {
    const ORDERS: u32 = 2_000;
    let seed = rialto_harness::seed();
    let mut random = Rng::new(seed);
    let mut node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    for number in 1..=ORDERS {
        let mut message = enter_message(number, order(Side::Buy, 100, "ACME", "25.00"));
        // One to three bytes of an otherwise valid order are random, or all after its number.
        for _ in 0..=random.index(3) {
            let at = 5 + random.index(message.len() - 7);
            message[at] = random.bytes(1)[0];
        }
        if random.index(4) == 0 {
            let fields = 5..message.len() - 2;
            let garbage = random.bytes(fields.len());
            message[fields].copy_from_slice(&garbage);
        }
        alfa.client.send(&message).unwrap();
    }
    let mut answers = 0;
    alfa.next_ref = ORDERS + 1;
    alfa.buys(1, "NOSUCH", "1.00");
    loop {
        let heard = alfa.hears();
        if heard == format!("rejected #{} 0x17", ORDERS + 1) {
            break;
        }
        answers += u32::from(heard.starts_with("accepted") || heard.starts_with("rejected"));
    }
    assert_eq!(answers, ORDERS);
    stop_and_replay(&mut node);
}

#[test]
fn connections_beyond_the_limit_are_closed_and_existing_sessions_continue() {
    let mut node = Node::start();
    let mut beta = Broker::greeted(&node, "BETA01");
    let idle: Vec<_> = (1..CONNECTIONS_MAX).map(|_| Raw::connect(node.site.order_entry)).collect();
    Raw::connect(node.site.order_entry).must_be_closed();
    beta.must_hear_nothing();
    drop(idle);
    // A place becomes free when the exchange notices that one of the connections closed.
    beta.must_hear_nothing();
    Broker::greeted(&node, "ALFA01");
    node.stop_in_order();
}

#[test]
fn connections_from_networks_that_are_not_allowed_are_closed_at_once() {
    let site = Site::new(&Setup::default());
    site.configure("order_entry.allow = ['127.0.0.2/32']");
    let mut node = Node::start_at(site);
    let mut stranger = Raw::connect(node.site.order_entry);
    stranger.must_be_closed();

    // All addresses in 127.0.0.0/8 belong to this host.
    let mut broker = Raw::connect_from(2, node.site.order_entry).logged_in(&node, "ALFA01", 1);
    broker.must_hear(&["system S"]);
    node.stop_in_order();
    assert_eq!(
        node.counter("order_entry", "silent"),
        0,
        "the connection was closed for its address, not for silence"
    );
    assert_eq!(node.counter("order_entry", "connections"), 1);
}

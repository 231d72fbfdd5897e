//! Order entry over UDP: the same sessions as over TCP, even if datagrams are lost. Unknown senders
//! have no access.

use std::assert_matches;
use std::cell::Cell;
use std::net::{Ipv4Addr, UdpSocket};
use std::process::Command;
use std::time::{Duration, Instant};

use rialto::client::{ClientError, Incoming};
use rialto::types::{SessionId, Side};
use rialto::wire::ufo::{
    CLIENT_HEARTBEAT, Downstream, LOGOFF_REQUEST, LoginRequest, RetransmissionRequest, Upstream,
};
use rialto_harness::{
    Broker, Node, Outcome as _, SOON, Setup, Site, eventually, must_say, order, rialto, run, said,
    secret, wait_for,
};

use crate::replay::{port_stream, read_log};
use crate::sessions::raw::enter_message;
use crate::trading::operator::{Operator, today};

/// How long a test listens for an answer that must not come, or before it repeats a login.
pub(crate) const MOMENT: Duration = Duration::from_millis(300);

/// A UDP client that sends arbitrary datagrams, and receives every answer.
pub(crate) struct Peer {
    socket: UdpSocket,
    /// Whether further acceptances are those of repeated logins, and are skipped.
    is_accepted: Cell<bool>,
}

impl Peer {
    fn of(node: &Node) -> Self {
        Self::at(node, 1)
    }

    /// Uses the address 127.0.0.`last`, which belongs to this host like all of 127.0.0.0/8.
    pub(crate) fn at(node: &Node, last: u8) -> Self {
        let socket = UdpSocket::bind((Ipv4Addr::new(127, 0, 0, last), 0)).unwrap();
        socket.connect(node.site.ufo).unwrap();
        Self { socket, is_accepted: Cell::new(false) }
    }

    /// Creates a client and logs in.
    fn login(node: &Node, port: &str) -> Self {
        let peer = Self::of(node);
        peer.logs_in(node, port);
        peer
    }

    /// Logs in, which must succeed.
    #[track_caller]
    pub(crate) fn logs_in(&self, node: &Node, port: &str) {
        // After a recent takeover the exchange does not answer at once.
        let answer = wait_for("an answer to the login", || {
            self.sends(&[Upstream::Login(login(node, port))]);
            self.receives(MOMENT)
        });
        assert!(words(&answer).starts_with("login accepted"), "{}", words(&answer));
        self.is_accepted.set(true);
    }

    pub(crate) fn sends(&self, messages: &[Upstream<'_>]) {
        let (mut datagram, mut end) = ([0; 1_472], 0);
        for message in messages {
            end = message.emit(&mut datagram, end).unwrap();
            if matches!(message, Upstream::Login(_)) {
                self.is_accepted.set(false);
            }
        }
        self.sends_bytes(&datagram[..end]);
    }

    fn sends_bytes(&self, datagram: &[u8]) {
        self.socket.send(datagram).unwrap();
    }

    pub(crate) fn receives(&self, timeout: Duration) -> Option<Vec<u8>> {
        self.socket.set_read_timeout(Some(timeout)).unwrap();
        let mut datagram = [0; 2_000];
        let size = self.socket.recv(&mut datagram).ok()?;
        let is_repeated = self.is_accepted.get() && datagram[0] == b'A';
        if is_repeated { self.receives(timeout) } else { Some(datagram[..size].to_vec()) }
    }

    /// The next datagram as text, except heartbeats.
    fn hears(&self) -> Option<String> {
        let until = Instant::now() + SOON;
        while Instant::now() < until {
            let words = words(&self.receives(SOON)?);
            if !words.starts_with("heartbeat") {
                return Some(words);
            }
        }
        None
    }

    #[track_caller]
    pub(crate) fn must_hear(&self, expected: &[&str]) {
        for expected in expected {
            assert_eq!(self.hears().as_deref(), Some(*expected));
        }
    }
}

/// A datagram of the exchange as text.
fn words(datagram: &[u8]) -> String {
    match Downstream::parse(datagram).unwrap() {
        Downstream::LoginAccepted(a) => format!("login accepted {} {}", a.session, a.sequence),
        Downstream::LoginRejected(reason) => format!("login rejected {reason:?}"),
        Downstream::EndOfSession(total) => format!("end of {total}"),
        Downstream::Sequenced { sequence, messages } if messages.left() == 0 => {
            format!("heartbeat {sequence}")
        }
        Downstream::Sequenced { sequence, messages } => {
            let messages: Vec<_> = messages.map(said).collect();
            format!("{sequence}: {}", messages.join(", "))
        }
    }
}

pub(crate) fn login(node: &Node, port: &str) -> LoginRequest {
    let credentials = node.site.credentials(port);
    let (name, secret) = (credentials.name, credentials.secret);
    LoginRequest { name, secret, session: SessionId::BLANK }
}

pub(crate) fn again(sequence: u32, count: u16) -> Upstream<'static> {
    Upstream::Retransmission(RetransmissionRequest { sequence, count })
}

/// An order to buy ACME at a price that no seller accepts.
fn buy(number: u32) -> Vec<u8> {
    enter_message(number, order(Side::Buy, 1, "ACME", "20.00"))
}

#[test]
fn sessions_over_udp_and_tcp_get_the_same_messages() {
    let node = Node::start();
    let mut alfa = Broker::login_over_ufo(&node, "ALFA01", 1);
    let mut beta = Broker::greeted(&node, "BETA01");
    alfa.sells(100, "ACME", "25.00");
    alfa.must_hear(&["system S", "accepted #1 S 100 ACME 25.00"]);
    beta.buys(40, "ACME", "25.00");
    beta.must_hear(&["accepted #1 B 40 ACME 25.00", "executed #1 40 25.00 R"]);
    alfa.must_hear(&["executed #1 40 25.00 A"]);
    alfa.replaces(1, 100, "26.00");
    alfa.must_hear(&["replaced #1 by #2 S 60 ACME 26.00"]);
    alfa.cancels(2, 0);
    alfa.must_hear(&["canceled #2 60 U"]);
    alfa.must_hear_nothing();
}

#[test]
fn the_stream_is_the_same_over_udp_and_tcp_from_some_messages_and_after_a_restart() {
    read_stream_again(11);
}

/// Reads a stream from every `step`th message. Each login takes a second, since it takes over.
fn read_stream_again(step: usize) {
    let mut node = Node::start();
    let mut alfa = Broker::login(&node, "ALFA01");
    for cents in 0..20 {
        alfa.buys(100, "ACME", &format!("24.{cents:02}"));
    }
    let mut alfa = Broker::login_over_ufo(&node, "ALFA01", 1);
    alfa.next_ref = 21;
    for _ in 0..21 {
        alfa.hears();
    }
    alfa.must_hear_nothing();
    let stream = port_stream(&read_log(&node.site.events()), "ALFA01");
    assert_eq!(stream.len(), 22);
    for restart in [false, true] {
        if restart {
            node.crash_and_restart();
        }
        for first in (1..=stream.len() + 1).step_by(step) {
            let mut again = Broker::login_over_ufo(&node, "ALFA01", first as u64);
            assert_eq!(again.client.next_sequence(), first as u64);
            for expected in &stream[first - 1..] {
                assert_eq!(&again.hears_bytes(), expected, "from {first}");
            }
        }
    }
}

#[test]
fn a_drop_copy_is_read_over_udp_and_accepts_no_orders() {
    let mut node = Node::start();
    let mut alfa = Broker::login_over_ufo(&node, "ALFA01", 1);
    let peer = Peer::login(&node, "ALFADC");
    alfa.buys(1, "ACME", "20.00");
    alfa.must_hear(&["system S", "accepted #1 B 1 ACME 20.00"]);
    peer.must_hear(&["2: accepted #1 B 1 ACME 20.00"]);
    peer.sends(&[Upstream::Unsequenced(&buy(1))]);
    peer.sends(&[again(1, 2)]);
    peer.must_hear(&["1: system S, accepted #1 B 1 ACME 20.00"]);
    alfa.must_hear_nothing();
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "datagrams_refused"), 1);
}

#[test]
fn the_newest_login_has_the_port_over_udp_and_tcp() {
    let node = Node::start();
    let mut over_tcp = Broker::greeted(&node, "ALFA01");
    let peer = Peer::login(&node, "ALFA01");
    over_tcp.must_be_disconnected();
    let newer = Peer::login(&node, "ALFA01");
    peer.must_hear(&["login rejected SessionNotAvailable"]);
    // The older session no longer exists, so its messages are ignored. The notice may have been
    // lost, so its peer gets it again, and is not invited to take the port back.
    peer.sends(&[Upstream::Unsequenced(&buy(1)), Upstream::Logoff, again(1, 1)]);
    peer.must_hear(&["login rejected SessionNotAvailable"]);
    newer.sends(&[Upstream::Unsequenced(&buy(2))]);
    newer.must_hear(&["2: accepted #2 B 1 ACME 20.00"]);
    let mut over_tcp = Broker::login(&node, "ALFA01");
    newer.must_hear(&["login rejected SessionNotAvailable"]);
    over_tcp.must_hear(&["system S", "accepted #2 B 1 ACME 20.00"]);
}

#[test]
fn a_repeated_login_is_accepted_again_and_the_session_continues() {
    let mut node = Node::start();
    let peer = Peer::login(&node, "ALFA01");
    peer.sends(&[Upstream::Unsequenced(&buy(1))]);
    peer.must_hear(&["2: accepted #1 B 1 ACME 20.00"]);
    let session = today().session(1);
    for _ in 0..2 {
        peer.sends(&[Upstream::Login(login(&node, "ALFA01"))]);
        peer.must_hear(&[&format!("login accepted {session} 3")]);
    }
    // A login for another port from the same address ends the session of the first port.
    peer.sends(&[Upstream::Login(login(&node, "BETA01"))]);
    peer.must_hear(&[&format!("login accepted {session} 2")]);
    peer.sends(&[again(1, 9)]);
    peer.must_hear(&["1: system S"]);
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "logins"), 2);
}

#[test]
fn a_session_ends_by_logoff_and_its_orders_are_canceled() {
    let node = Node::start_with(&Setup { grace_ms: 100, ..Setup::default() });
    let peer = Peer::login(&node, "ALFA01");
    peer.sends(&[Upstream::Unsequenced(&buy(1)), Upstream::Unsequenced(&buy(2))]);
    let mut heard = String::new();
    while !heard.contains("#2") {
        heard = peer.hears().unwrap();
    }
    peer.sends_bytes(&LOGOFF_REQUEST);
    peer.must_hear(&["login rejected SessionNotAvailable"]);
    eventually("a session ends", || {
        port_stream(&read_log(&node.site.events()), "ALFA01").len() > 4
    });
    let peer = Peer::login(&node, "ALFA01");
    peer.sends(&[again(4, 9)]);
    peer.must_hear(&["4: canceled #1 1 S, canceled #2 1 S"]);
}

#[test]
fn a_heartbeat_has_the_next_sequence_number() {
    let node = Node::start();
    let peer = Peer::login(&node, "ALFA01");
    for _ in 0..2 {
        assert_eq!(words(&peer.receives(SOON).unwrap()), "heartbeat 2");
        peer.sends_bytes(&CLIENT_HEARTBEAT);
    }
}

#[test]
fn unknown_senders_get_two_bytes_for_a_message_of_a_session_and_nothing_for_other_bytes() {
    let mut node = Node::start();
    let mut alfa = Broker::login_over_ufo(&node, "ALFA01", 1);
    alfa.must_hear(&["system S"]);
    let stranger = Peer::of(&node);
    let order = buy(1);
    let order_and_login = [Upstream::Unsequenced(&order), Upstream::Login(login(&node, "ALFA02"))];
    stranger.sends(&order_and_login);
    stranger.sends(&[Upstream::Heartbeat]);
    stranger.sends(&[again(1, u16::MAX)]);
    for _ in 0..3 {
        assert_eq!(stranger.receives(SOON).as_deref(), Some(&b"JA"[..]));
    }
    stranger.sends(&[Upstream::Logoff]);
    // The answer of another exchange.
    stranger.sends_bytes(b"JA");
    for bytes in
        [&b""[..], b"\0", b"\0\0", b"GET / HTTP/1.1\r\n", &[0xFF; 1_472], b"S\0\0\0\x01\0\0"]
    {
        stranger.sends_bytes(bytes);
    }
    stranger.sends_bytes(b"\0\x1bLALFA01");
    assert_eq!(stranger.receives(MOMENT), None);
    let wrong = LoginRequest { secret: *b"WRONG     ", ..login(&node, "ALFA01") };
    stranger.sends(&[Upstream::Login(wrong)]);
    assert_eq!(stranger.receives(SOON).as_deref(), Some(&b"JA"[..]));
    let elsewhere = SessionId::new("9912310001").unwrap();
    let wrong = LoginRequest { session: elsewhere, ..login(&node, "ALFA02") };
    stranger.sends(&[Upstream::Login(wrong)]);
    assert_eq!(stranger.receives(SOON).as_deref(), Some(&b"JS"[..]));
    // An operator's port cannot log in to order entry.
    stranger.sends(&[Upstream::Login(login(&node, "OPER01"))]);
    assert_eq!(stranger.receives(SOON).as_deref(), Some(&b"JA"[..]));
    alfa.must_hear_nothing();
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "datagrams_of_strangers"), 12);
    assert_eq!(node.counter("order_entry", "strangers_answered"), 3);
    assert_eq!(node.counter("order_entry", "logins_rejected"), 3);
}

#[test]
fn a_session_cannot_be_read_or_ended_without_its_address_and_secret() {
    let mut node = Node::start();
    let peer = Peer::login(&node, "ALFA01");
    peer.sends(&[Upstream::Unsequenced(&buy(1))]);
    peer.must_hear(&["2: accepted #1 B 1 ACME 20.00"]);
    // The same host with another UDP port, which guesses numbers.
    let impostor = Peer::of(&node);
    for sequence in 0..50 {
        impostor.sends(&[again(sequence, 9)]);
        impostor.sends(&[Upstream::Unsequenced(&buy(sequence)), Upstream::Logoff]);
    }
    for _ in 0..100 {
        assert_eq!(impostor.receives(SOON).as_deref(), Some(&b"JA"[..]));
    }
    assert_eq!(impostor.receives(MOMENT), None);
    // Datagrams with the session's own address: without the secret a sender can only log it off.
    let wrong = LoginRequest { secret: *b"WRONG     ", ..login(&node, "ALFA01") };
    peer.sends(&[Upstream::Login(wrong)]);
    for nonsense in [&b""[..], b"\0\0", b"\0\x01?", b"\0\x02U?", b"\0\x03R!!", &[0xFF; 900]] {
        peer.sends_bytes(nonsense);
    }
    // Valid messages before an invalid one are processed.
    let order = buy(2);
    let mut datagram = [0; 200];
    let end = Upstream::Unsequenced(&order).emit(&mut datagram, 0).unwrap();
    datagram[end..][..3].copy_from_slice(b"\0\x01?");
    peer.sends_bytes(&datagram[..end + 3]);
    peer.must_hear(&["3: accepted #2 B 1 ACME 20.00"]);
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "datagrams_of_strangers"), 100);
    assert_eq!(node.counter("order_entry", "datagrams_refused"), 8);
    assert_eq!(node.counter("order_entry", "violations"), 0);
}

#[test]
fn a_retransmission_request_gets_existing_messages_up_to_a_limit() {
    const ORDERS: u32 = 1_200;
    let mut node = Node::start();
    let mut alfa = Broker::login(&node, "ALFA01");
    for number in 1..=ORDERS {
        alfa.enters_as(number, order(Side::Buy, 1, "ACME", "20.00"));
    }
    for _ in 0..=ORDERS {
        alfa.hears();
    }
    let peer = Peer::login(&node, "ALFA01");
    // Messages beyond the expected number would be in the next answer, and in the counter.
    let heard = |request: Upstream<'_>, expected: usize| {
        peer.sends(&[request]);
        let (mut sequences, mut datagrams) = (Vec::new(), 0);
        while sequences.len() < expected {
            let datagram = peer.receives(SOON).unwrap();
            let Downstream::Sequenced { sequence, messages } =
                Downstream::parse(&datagram).unwrap()
            else {
                panic!("{}", words(&datagram))
            };
            assert!(datagram.len() <= 1_400);
            let count = u32::from(messages.left());
            sequences.extend(sequence..sequence + count);
            datagrams += u32::from(count > 0);
        }
        (sequences, datagrams)
    };
    assert_eq!(heard(again(7, 1), 1), (vec![7], 1));
    // A datagram has room for seventeen of these messages.
    let (sequences, datagrams) = heard(again(1, u16::MAX), 512);
    assert_eq!(sequences, (1..=512).collect::<Vec<_>>());
    assert!((31..=40).contains(&datagrams), "{datagrams}");
    assert_eq!(heard(again(ORDERS, 50), 2).0, [ORDERS, ORDERS + 1]);
    for nothing in [again(ORDERS + 2, 5), again(0, 5), again(1, 0), again(u32::MAX, u16::MAX)] {
        peer.sends(&[nothing]);
        assert_eq!(heard(again(7, 1), 1).0, [7], "{nothing:?}");
    }
    node.stop_in_order();
    assert_eq!(node.counter("order_entry", "sequence_alarms"), 1);
    assert_eq!(node.counter("order_entry", "messages_retransmitted"), 1 + 512 + 2 + 4);
}

#[test]
fn a_repeated_datagram_enters_its_orders_once() {
    let node = Node::start();
    let peer = Peer::login(&node, "ALFA01");
    let [first, second] = [buy(1), buy(2)];
    for _ in 0..3 {
        peer.sends(&[Upstream::Unsequenced(&first), Upstream::Unsequenced(&second)]);
    }
    peer.must_hear(&["2: accepted #1 B 1 ACME 20.00, accepted #2 B 1 ACME 20.00"]);
    peer.sends(&[Upstream::Unsequenced(&buy(4)), Upstream::Unsequenced(&buy(3))]);
    // A lower number that arrives late is ignored.
    peer.must_hear(&["4: accepted #4 B 1 ACME 20.00"]);
    peer.sends(&[again(1, 9)]);
    let all = peer.hears().unwrap();
    assert_eq!(all.matches("accepted").count(), 3, "{all}");
}

#[test]
fn the_rest_of_the_day_can_be_requested_after_its_end() {
    let node = Node::start();
    let mut operator = Operator::login(&node);
    let peer = Peer::login(&node, "ALFA01");
    let mut beta = Broker::login_over_ufo(&node, "BETA01", 1);
    peer.sends(&[Upstream::Unsequenced(&buy(1))]);
    peer.must_hear(&["2: accepted #1 B 1 ACME 20.00"]);
    operator.ends_the_day();
    beta.must_hear(&["system S", "system E"]);
    assert_eq!(beta.client.receive(SOON).unwrap(), Some(Incoming::EndOfSession));
    // The end of the session is repeated each second, because the first datagram may be lost.
    peer.must_hear(&["3: canceled #1 1 E, system E", "end of 4", "end of 4"]);
    peer.sends(&[Upstream::Unsequenced(&buy(2))]);
    peer.sends(&[again(3, 9)]);
    peer.must_hear(&["3: canceled #1 1 E, system E"]);
    peer.sends_bytes(&LOGOFF_REQUEST);
    let mut last = peer.hears().unwrap();
    while last == "end of 4" {
        last = peer.hears().unwrap();
    }
    assert_eq!(last, "login rejected SessionNotAvailable");
    peer.sends(&[Upstream::Login(login(&node, "ALFA01"))]);
    peer.must_hear(&["login rejected SessionNotAvailable"]);
    // With its session id, the day can be read until the next one begins.
    let session = today().session(1);
    peer.sends(&[Upstream::Login(LoginRequest { session, ..login(&node, "ALFA01") })]);
    peer.must_hear(&[&format!("login accepted {session} 5"), "end of 4"]);
    peer.sends(&[again(4, 9)]);
    peer.must_hear(&["4: system E"]);
}

#[test]
fn the_client_comes_through_a_crash_and_an_orderly_restart_of_a_lone_node() {
    let mut node = Node::start();
    let mut alfa = Broker::login_over_ufo(&node, "ALFA01", 0);
    alfa.bids(100, "ACME", "24.00");
    node.crash_and_restart();
    eventually("the session is resumed", || {
        assert_eq!(alfa.client.receive(MOMENT).unwrap(), None);
        alfa.client.resumptions() > 0
    });
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 100 U"]);
    alfa.bids(100, "ACME", "23.00");
    node.stop_in_order();
    node.start_again();
    eventually("the session is resumed again", || {
        assert_eq!(alfa.client.receive(MOMENT).unwrap(), None);
        alfa.client.resumptions() > 1
    });
    alfa.cancels(2, 0);
    alfa.must_hear(&["canceled #2 100 U"]);
}

/// `rialto client` as ALFA01.
fn client(node: &Node) -> Command {
    let mut client = rialto();
    client.args(["client", "--protocol", "ufo", "--connect", &node.site.ufo.to_string()]);
    client.args(["--user", "ALFA01", "--secret", &secret(&node.site.secrets(), "ALFA01").unwrap()]);
    client
}

#[test]
fn the_client_command_trades_over_udp() {
    let node = Node::start();
    must_say(&run(client(&node).arg("buy 100 ACME 20.50")).must_succeed(), &["accepted", "20.50"]);
}

#[test]
fn over_udp_a_price_with_the_wrong_decimals_is_refused() {
    let site = Site::new(&Setup::default());
    site.change_market("symbol = \"INITECH\"", "symbol = \"INITECH\"\nprice_decimals = 2");
    let node = Node::start_at(site);
    let buys = |more: &[&str]| run(client(&node).arg("buy 1 INITECH 7.15").args(more));
    buys(&[]).must_fail_with("InvalidPrice");
    let (done, said) = buys(&["--decimals", "2"]);
    assert!(done && said.contains("INITECH at 7.15 as order"), "{said}");
}

#[test]
fn the_client_reports_a_login_for_messages_that_do_not_exist() {
    let node = Node::start();
    let (credentials, blank) = (node.site.credentials("ALFA01"), SessionId::BLANK);
    let result = rialto::client::UfoClient::login(node.site.ufo, credentials, blank, 3, SOON);
    assert_matches!(result, Err(ClientError::Refused(_)));
}

mod long {
    use super::*;

    /// `tests/pipeline/datagrams.rs` has the timeout with an injected clock.
    #[test]
    fn a_silent_session_ends_and_one_with_heartbeats_stays() {
        let node = Node::start_with(&Setup { grace_ms: 100, ..Setup::default() });
        let mut alive = Broker::login_over_ufo(&node, "BETA02", 1);
        alive.buys(1, "ACME", "20.00");
        alive.must_hear(&["system S", "accepted #1 B 1 ACME 20.00"]);
        let mut alive = alive.client.into_client();
        let mut idle = Broker::login_over_ufo(&node, "ALFA01", 1);
        idle.must_hear(&["system S"]);
        let silent = Peer::login(&node, "BETA01");
        silent.sends(&[Upstream::Unsequenced(&buy(1))]);
        silent.must_hear(&["2: accepted #1 B 1 ACME 20.00"]);
        eventually("the silent port's order is canceled", || {
            // The client sends heartbeats by itself while it receives.
            assert!(alive.receive(MOMENT).unwrap().is_none());
            port_stream(&read_log(&node.site.events()), "BETA01").len() > 2
        });
        silent.must_hear(&["login rejected SessionNotAvailable"]);
        let mut back = Broker::login_over_ufo(&node, "BETA01", 3);
        back.must_hear(&["canceled #1 1 S"]);
        Broker { client: alive.into(), next_ref: 2 }.must_hear_nothing();
        // The harness has sent its heartbeats.
        idle.must_hear_nothing();
    }

    #[test]
    fn the_stream_is_the_same_over_udp_and_tcp_from_any_message_and_after_a_restart() {
        read_stream_again(1);
    }
}

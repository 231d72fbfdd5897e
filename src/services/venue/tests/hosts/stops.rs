//! No order that reaches the exchange while its firm is stopped trades afterwards.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use rialto_client::{Credentials, Protocol, SessionClient};
use rialto_config::venue::{Endpoint, Program};
use rialto_harness::fix::{self, Message, Session};
use rialto_harness::{Broker, SOON, Venue, connect, credentials, eventually, order, wait_for};
use rialto_protocol::types::{SessionId, Side};
use rialto_protocol::wire::ouch::{ENTER_BYTES_MAX, Enter, Options};
use rialto_protocol::wire::soup::{self, LoginRequest, Packet};
use serde_json::json;

use crate::members::{desk, log_on, venue};

/// More than the burst of a stopped firm, also with all that a slow test adds to it.
const FLOOD: u32 = 3_000;

fn stopped_venue(programs: &[Program]) -> Venue {
    let venue = venue(&[&[Program::Desk], programs].concat());
    desk(&venue, &["stop-firm", "ALFA"]);
    venue
}

/// Starts the node again with these settings.
fn restart(venue: &mut Venue, settings: &str) {
    venue.stop(1);
    venue.configure(1, settings);
    venue.open(1, &[]).unwrap();
}

fn packet(packet: Packet<'_>) -> Vec<u8> {
    let mut bytes = [0; 256];
    let size = packet.emit(&mut bytes).unwrap();
    bytes[..size].to_vec()
}

/// Sends a login of ALFA01, and behind it orders with these numbers.
fn send_at_once(venue: &Venue, numbers: impl Iterator<Item = u32>) -> TcpStream {
    let Credentials { name, secret } = credentials(&venue.secrets(), "ALFA01").unwrap();
    let session = SessionId::BLANK;
    let login = LoginRequest { name, secret, session, sequence: 0, heartbeat_timeout_ms: None };
    let mut bytes = packet(Packet::LoginRequest(login));
    for number in numbers {
        let bid = Enter { user_ref_num: number.into(), ..order(Side::Buy, 1, "ACME", "24.00") };
        let mut message = [0; ENTER_BYTES_MAX];
        let size = bid.emit(&Options::default(), &mut message);
        bytes.extend(packet(Packet::UnsequencedData(&message[..size])));
    }
    let mut stream = connect(venue.public(Endpoint::OrderEntry)).unwrap();
    stream.write_all(&bytes).unwrap();
    stream
}

/// Sends this many orders over OUCH, and checks that the session is ended with its reason.
#[track_caller]
fn flood(venue: &Venue, orders: u32) {
    // The node is ready once it has taken a login.
    drop(venue.broker("BETA01"));
    let mut heard = Vec::new();
    send_at_once(venue, 1..=orders).read_to_end(&mut heard).unwrap();
    let (mut rest, mut last) = (&heard[..], None);
    while let Some((packet, size)) = soup::parse(rest, usize::MAX).unwrap() {
        last = Some(packet);
        rest = &rest[size..];
    }
    let is_told =
        matches!(last, Some(Packet::Debug(why)) if why.starts_with(b"the firm is stopped"));
    assert!(is_told, "the last packet is {last:?}");
}

/// Lifts the stop, and checks that the firm's next order is the only one in the book.
#[track_caller]
fn start_and_bid(venue: &Venue) {
    desk(venue, &["start-firm", "ALFA"]);
    let mut alfa = venue.broker("ALFA01");
    alfa.next_ref = 2 * FLOOD;
    alfa.bids(1, "ACME", "23.00");
    must_have_only_bid_at_23(venue);
}

#[track_caller]
fn must_have_only_bid_at_23(venue: &Venue) {
    let mut beta = venue.broker("BETA01");
    beta.offers(1, "ACME", "23.00");
    let fill = beta.hears();
    assert!(fill.starts_with("executed") && fill.contains("23.00"), "{fill}");
}

#[test]
fn a_flood_over_ouch_is_ended_also_after_a_restart_and_the_firm_can_still_query() {
    let mut venue = stopped_venue(&[]);
    restart(&mut venue, "");
    flood(&venue, FLOOD);
    let mut alfa = venue.broker("ALFA01");
    for _ in 0..100 {
        alfa.client.send(b"Q").unwrap();
        assert_eq!(alfa.hears_bytes()[0], b'Q');
    }
    start_and_bid(&venue);
}

#[test]
fn orders_do_not_outlast_a_stop_behind_the_nodes_rate_limit() {
    let mut venue = stopped_venue(&[]);
    restart(&mut venue, "order_entry.messages_per_second_max = 100");
    flood(&venue, 900);
    start_and_bid(&venue);
}

#[test]
fn orders_do_not_outlast_a_stop_behind_a_login_that_is_paced() {
    let venue = stopped_venue(&[]);
    flood(&venue, FLOOD);
    let mut waiting = send_at_once(&venue, FLOOD + 1..FLOOD + 100);
    desk(&venue, &["start-firm", "ALFA"]);
    // The login has its answer or its end.
    waiting.read_exact(&mut [0]).unwrap();
    start_and_bid(&venue);
}

#[test]
fn a_flood_over_ufo_ends_its_session() {
    let mut venue = stopped_venue(&[]);
    let address = venue.public(Endpoint::OrderEntry);
    restart(&mut venue, &format!("order_entry.ufo_port = {}", address.port()));
    let (login, blank) = (credentials(&venue.secrets(), "ALFA01").unwrap(), SessionId::BLANK);
    let client = wait_for("the broker logs in", || {
        SessionClient::login_by(Protocol::Ufo, address, login, blank, 0, SOON).ok()
    });
    let mut alfa = Broker { client: client.into(), next_ref: 1 };
    let is_rejected = |_: &u32| {
        alfa.buys(1, "ACME", "24.00");
        matches!(alfa.client.receive(SOON), Ok(Some(_)))
    };
    let rejected = (0..FLOOD).take_while(is_rejected).count();
    assert!((900..FLOOD as usize).contains(&rejected), "{rejected} rejects");
    eventually("it is counted", || venue.counter(1, "order_entry.floods") == Some(1));
    start_and_bid(&venue);
}

/// The next message that meets the condition. No order may be accepted before it.
fn await_message(broker: &mut Session, is_it: impl Fn(&Message) -> bool) -> Message {
    loop {
        let message = broker.receive();
        if is_it(&message) {
            return message;
        }
        assert_ne!(message.get(150), "0", "{message:?}");
    }
}

#[test]
fn a_flood_over_fix_is_logged_out_and_its_resends_are_never_entered() {
    let venue = stopped_venue(&[Program::Fix]);
    let mut broker = wait_for("FIX serves", || log_on(&venue, 1));
    let orders: Vec<_> = (0..FLOOD).map(|it| fix::buy(&format!("o{it}"), 1, "24.00")).collect();
    let (first, first_sent) = (broker.next, fix::now());
    broker.together(&orders);
    let logout = await_message(&mut broker, |message| message.get(35) == "5");
    assert!(logout.get(58).starts_with("the firm is stopped"), "{logout:?}");
    eventually("they are counted", || venue.counter(1, "rejects.fix.per_second") > Some(0));

    let mut broker = broker.come_back(venue.public(Endpoint::Fix), &venue.secret("ALFA01"));
    let missing: u64 = await_message(&mut broker, |it| it.get(35) == "2").get(7).parse().unwrap();
    for (number, order) in (first..).zip(&orders).filter(|(number, _)| *number >= missing) {
        broker.send_bytes(broker.encode(number, &format!("{order} 43=Y")).as_bytes());
    }
    broker.together(&["AF 584=all 585=7"]);
    assert_eq!(await_message(&mut broker, |it| it.get(584) == "all").get(911), "0");

    desk(&venue, &["start-firm", "ALFA"]);
    venue.restart(1, Program::Fix);
    let mut broker = wait_for("FIX serves again", || log_on(&venue, 1));
    let terms = [(55, "ACME"), (54, "1"), (38, "1"), (40, "2"), (44, "24.00")];
    let refusal = wait_for("the gateway has read the log", || {
        let id = format!("unseen{}", broker.next);
        broker.send("D", &[&[(97, "Y"), (11, &id), (60, &first_sent)], &terms[..]].concat());
        let answer = await_message(&mut broker, |it| it.get(11) == id);
        assert_eq!(answer.get(150), "8");
        Some(answer).filter(|answer| !answer.get(58).contains("only cancels"))
    });
    assert!(refusal.get(58).contains("before the firm's stop was lifted"), "{refusal:?}");
    assert_eq!(broker.ask(fix::buy("new", 1, "23.00")).get(150), "0");
    must_have_only_bid_at_23(&venue);
}

#[test]
fn invalid_heartbeats_of_a_stopped_firm_cannot_fill_the_journal_and_valid_ones_are_free() {
    let venue = stopped_venue(&[Program::Fix]);
    let mut broker = wait_for("FIX serves", || log_on(&venue, 1));
    broker.together(&vec!["0"; FLOOD as usize]);
    broker.is_alive();
    broker.together(&vec!["0 112="; FLOOD as usize]);
    let logout = await_message(&mut broker, |message| message.get(35) != "3");
    assert!(logout.get(58).starts_with("the firm is stopped"), "{logout:?}");
}

#[test]
fn a_fix_order_does_not_outlast_a_stop_above_a_gap() {
    let venue = stopped_venue(&[Program::Fix]);
    let mut broker = wait_for("FIX serves", || log_on(&venue, 1));
    let skipped = broker.next;
    broker.next += 1;
    assert_eq!(broker.ask(fix::buy("held", 1, "24.00")).get(35), "2");
    desk(&venue, &["start-firm", "ALFA"]);
    let gap_fill = format!("4 43=Y 123=Y 36={}", skipped + 1);
    broker.send_bytes(broker.encode(skipped, &gap_fill).as_bytes());
    assert_eq!(broker.receive().all([11, 150]), ["held", "8"]);
    assert_eq!(broker.ask(fix::buy("new", 1, "23.00")).all([11, 150]), ["new", "0"]);
}

#[test]
fn a_fix_order_does_not_outlast_a_stop_while_it_waits_for_an_ouch_session() {
    let venue = venue(&[Program::Desk, Program::Fix]);
    let mut broker = wait_for("FIX serves", || log_on(&venue, 2));
    assert_eq!(broker.ask(fix::buy("first", 1, "22.00")).get(150), "0");
    let file = venue.path("access/access.toml");
    fs::write(&file, "block = ['127.0.0.1']\n").unwrap();
    eventually("the gateway is cut off", || {
        venue.log_text(1).contains("ALFA01: OUCH session down")
    });
    broker.together(&[fix::buy("queued", 1, "24.00")]);
    broker.is_alive();
    desk(&venue, &["stop-firm", "ALFA"]);
    desk(&venue, &["start-firm", "ALFA"]);
    fs::write(&file, "block = []\n").unwrap();
    assert_eq!(await_message(&mut broker, |it| it.get(11) == "queued").get(150), "8");
}

#[test]
fn the_api_refuses_the_orders_of_its_stopped_firm_and_still_lists_them() {
    let venue = stopped_venue(&[Program::Api]);
    let caller = venue.caller(&["--account=1001", "--scope=trade"]).unwrap();
    caller.await_trading().unwrap();
    flood(&venue, FLOOD);
    let bid = |at| json!({ "symbol": "ACME", "side": "BUY", "quantity": "1", "price": at });
    for _ in 0..10 {
        let answer = caller.post("/v1/order", &bid("24.00"));
        assert_eq!(answer.problem(), (422, "ACCOUNT_MAY_NOT_TRADE"));
    }
    assert_eq!(caller.get("/v1/orders").json["orders"], json!([]));
    desk(&venue, &["start-firm", "ALFA"]);
    assert_eq!(caller.post("/v1/order", &bid("23.00")).status, 201);
    must_have_only_bid_at_23(&venue);
    assert_eq!(venue.log_text(1).matches("disconnected: the firm is stopped").count(), 1);
}

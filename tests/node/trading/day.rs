//! Trading days and the administration of the market, as operators and brokers see them.

use std::fs;

use rialto::client::ClientError;
use rialto::types::event::Event;
use rialto::types::{AccountStatus, AssetKind, SessionId, Side};
use rialto::wire::soup::LoginReject;
use rialto_harness::{Broker, Node, Outcome as _, immediate, order, rialto, run};

use crate::replay::{Replay, read_log};
use crate::sessions::raw::{Raw, enter_packet, login_packet};
use crate::trading::operator::{Operator, today};

/// Initial cash of each account, in 1/10,000 USD.
const CASH: i64 = 1_000_000_000_000;

/// Checks that a login is refused because the session is not available.
#[track_caller]
fn is_refused(node: &Node, port: &str, session: SessionId, sequence: u64) {
    let credentials = node.site.credentials(port);
    let result = Broker::login_to(node.site.order_entry, credentials, session, sequence);
    let refused = matches!(result, Err(ClientError::Refused(LoginReject::SessionNotAvailable)));
    assert!(refused, "{:?}", result.err());
}

/// Logs in to a session that has ended, and receives the missed messages. Orders entered there are
/// ignored.
#[track_caller]
fn reads_the_end_of_the_day(node: &Node, session: SessionId) {
    let credentials = node.site.credentials("ALFA01");
    let mut alfa = Broker::login_to(node.site.order_entry, credentials, session, 3).unwrap();
    assert_eq!((alfa.client.session(), alfa.client.next_sequence()), (session, 3));
    alfa.buys(1, "ACME", "25.00");
    alfa.must_hear(&["executed #1 40 25.00 A", "canceled #1 60 E", "system E"]);
    alfa.must_hear_the_end();
    is_refused(node, "ALFA01", session, 9);
}

#[test]
fn a_session_that_may_have_lost_messages_cannot_be_continued() {
    let mut node = Node::start();
    let lost = Broker::with_a_bid(&node).client.session();
    node.stop_in_order();
    node.start_again_with(&["--new-incarnation"]);
    is_refused(&node, "ALFA01", lost, 2);
    node.crash_and_restart();
    is_refused(&node, "ALFA01", lost, 2);
}

#[test]
fn a_day_ends_and_the_next_one_begins() {
    let mut node = Node::start();
    let mut operator = Operator::login(&node);
    let mut alfa = Broker::login(&node, "ALFA01");
    let mut beta = Broker::login(&node, "BETA01");
    let first_day = alfa.client.session();
    assert_eq!(first_day, today().session(1));
    alfa.sells(100, "ACME", "25.00");
    alfa.must_hear(&["system S", "accepted #1 S 100 ACME 25.00"]);
    beta.buys(40, "ACME", "25.00");
    beta.must_hear(&["system S", "accepted #1 B 40 ACME 25.00", "executed #1 40 25.00 R"]);

    // The end of the day cancels open orders, informs all participants, and ends their sessions.
    operator.ends_the_day();
    alfa.must_hear(&["executed #1 40 25.00 A", "canceled #1 60 E", "system E"]);
    alfa.must_hear_the_end();
    beta.must_hear(&["system E"]);
    beta.must_hear_the_end();
    operator.must_hear(&["1: day ended"]);
    for port in ["ALFA01", "ALFA02"] {
        is_refused(&node, port, SessionId::BLANK, 1);
    }
    reads_the_end_of_the_day(&node, first_day);
    operator.ends_the_day();
    operator.must_hear(&["2: refused Day"]);

    // A restart between two days does not open the market.
    node.crash_and_restart();
    is_refused(&node, "ALFA01", SessionId::BLANK, 1);
    reads_the_end_of_the_day(&node, first_day);
    let mut operator = Operator::login(&node);
    operator.next_request = 3;

    // The operator's own stream also begins again with the day.
    operator.starts_the_day(2);
    operator.must_hear(&["end of session", "closed"]);
    let mut operator = Operator::login_at(&node, 1);
    let second_day = today().session(2);
    operator.must_hear(&[&format!("3: day started {second_day}")]);
    operator.next_request = 4;
    operator.starts_the_day(3);
    operator.must_hear(&["4: refused Day"]);

    // The day before can be read by those who lack some of it, also after a restart.
    reads_the_end_of_the_day(&node, first_day);
    node.crash_and_restart();
    reads_the_end_of_the_day(&node, first_day);
    is_refused(&node, "ALFA01", first_day, 6);
    is_refused(&node, "ALFA01", SessionId::BLANK, 3);
    let mut alfa = Broker::login(&node, "ALFA01");
    assert_eq!(alfa.client.session(), second_day);
    // Sequences and order numbers begin again, and the orders of the first day are gone.
    alfa.buys(10, "ACME", "25.00");
    alfa.must_hear(&["system S", "accepted #1 B 10 ACME 25.00"]);
    let books = node.stop_in_order();
    assert_eq!(books.lines().count(), 4);
    let replay = Replay::equal_to_event_log(&node.site);
    assert_eq!(replay.books(), books);
    let traded = 40 * 250_000;
    assert_eq!(
        balances_of_the_day(&node),
        [
            (1001, "USD", CASH + traded),
            (1001, "ACME", 1_000_000 - 40),
            (2001, "USD", CASH - traded),
            (2001, "ACME", 1_000_000 + 40),
        ]
    );
}

#[test]
fn a_slow_reader_receives_the_whole_day_after_its_end() {
    // More messages than the kernel buffers for a connection.
    const ORDERS: u32 = 100_000;
    let node = Node::start();
    let mut operator = Operator::login(&node);
    let mut beta = Broker::greeted(&node, "BETA01");
    beta.offers(1, "ACME", "30.00");
    let mut slow = Raw::with_small_buffer(node.site.order_entry);
    slow.sends(&login_packet(&node, "ALFA01", 1));
    for number in 1..ORDERS {
        slow.sends(&enter_packet(number, immediate(order(Side::Buy, 1, "ACME", "0.01"))));
    }
    slow.sends(&enter_packet(ORDERS, order(Side::Buy, 1, "ACME", "30.00")));
    beta.must_hear(&["executed #1 1 30.00 A"]);
    operator.ends_the_day();
    operator.must_hear(&["1: day ended"]);
    beta.must_hear(&["system E"]);
    beta.must_hear_the_end();

    slow.must_be_greeted();
    for number in 1..ORDERS {
        assert_eq!(slow.hears().unwrap(), format!("accepted #{number} B 1 ACME 0.01 dead"));
    }
    slow.must_hear(&[
        &format!("accepted #{ORDERS} B 1 ACME 30.00"),
        &format!("executed #{ORDERS} 1 30.00 R"),
        "system E",
        "end of session",
    ]);
    slow.must_be_closed();
}

/// Cash and ACME shares of each account at the beginning of the latest day.
fn balances_of_the_day(node: &Node) -> Vec<(u32, &'static str, i64)> {
    let events = read_log(&node.site.events());
    let mut balances = Vec::new();
    for (_, record) in events.records() {
        match Event::parse(record).unwrap() {
            Event::DayStarted(_) => balances.clear(),
            Event::BalanceChanged(event) => {
                let is_cash = event.asset_kind == AssetKind::Cash.byte();
                if is_cash || event.header.instrument.0 == 1 {
                    assert_eq!(event.held, 0);
                    let asset = if is_cash { "USD" } else { "ACME" };
                    balances.push((event.account.0, asset, event.balance));
                }
            }
            _ => {}
        }
    }
    balances
}

#[test]
fn the_command_line_ends_and_starts_days() {
    let mut node = Node::start();
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let (first, second) = (today().session(1), today().session(2));
    assert_eq!(node.market(&["day-end"]), (true, format!("day of session {first} ended\n")));
    alfa.must_hear(&["system E"]);
    alfa.must_hear_the_end();
    node.market(&["day-end"]).must_fail_with("refused");
    let (done, said) = node.market(&["day-start"]);
    assert!(done && said.contains(&second.to_string()), "{said}");
    node.market(&["day-start"]).must_fail_with("refused");
    assert_eq!(Broker::login(&node, "ALFA01").client.session(), second);

    let mut wrong = rialto();
    let secrets = node.site.secrets().with_extension("wrong");
    fs::write(&secrets, "OPER01 WRONG\n").unwrap();
    wrong.args(["market", "day-end", "--port", "OPER01", "--secrets"]).arg(secrets).arg("--admin");
    run(wrong.arg(node.site.admin.to_string())).must_fail_with("login refused");
    node.stop_in_order();
}

#[test]
fn a_transfer_happens_once_for_each_reference_and_each_request() {
    let mut node = Node::start();
    let mut operator = Operator::login(&node);
    operator.transfers(1001, 500, 77);
    operator.transfers(1001, 500, 77); // another request with a known reference
    operator.must_hear(&[
        &format!("1: account 1001 +500 is {}", CASH + 500),
        "2: refused RepeatedReference",
    ]);
    operator.next_request = 2;
    operator.transfers(1001, 500, 78); // a known request with another reference
    operator.transfers(1001, -800, 79);
    operator.transfers(1001, -2 * CASH, 80); // more than the balance
    operator.transfers(9999, 1, 81); // an unknown account
    operator.must_hear(&[
        "2: refused RepeatedRequest",
        &format!("3: account 1001 -800 is {}", CASH - 300),
        "4: refused Balance",
        "5: refused Unknown",
    ]);

    // The node is killed before the operator reads the answer; repeating the request is safe.
    node.crash_and_restart();
    let mut operator = Operator::login(&node);
    operator.next_request = 3;
    operator.transfers(1001, -800, 79);
    operator.transfers(1001, 300, 82);
    operator.next_request = 6;
    operator.transfers(1001, -800, 79);
    operator.transfers(1001, 300, 82);
    operator.must_hear(&[
        "3: refused RepeatedRequest",
        "4: refused RepeatedRequest",
        "6: refused RepeatedReference",
        &format!("7: account 1001 +300 is {CASH}"),
    ]);
}

#[test]
fn held_cash_cannot_be_withdrawn_and_deposited_cash_can_be_traded() {
    let node = Node::start();
    let mut operator = Operator::login(&node);
    let mut alfa = Broker::login(&node, "ALFA01");
    // The order for 999,999 shares at 100 dollars holds all cash but 100 dollars.
    alfa.buys(999_999, "ACME", "100.00");
    alfa.buys(2, "ACME", "100.00");
    alfa.must_hear(&["system S", "accepted #1 B 999999 ACME 100.00", "rejected #2 0x20"]);
    operator.transfers(1001, -1_000_001, 101);
    operator.must_hear(&["1: refused Balance"]);
    operator.transfers(1001, 1_000_000, 102);
    operator.must_hear(&[&format!("2: account 1001 +1000000 is {}", CASH + 1_000_000)]);
    alfa.bids(2, "ACME", "100.00");
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 999999 U"]);
    operator.transfers(1001, -CASH + 1_000_000, 103);
    operator.must_hear(&["3: account 1001 -999999000000 is 2000000"]);
    alfa.buys(1, "ACME", "100.00");
    alfa.must_hear(&["rejected #4 0x20"]);
}

#[test]
fn a_suspended_account_loses_its_orders_and_cannot_enter_new_ones() {
    let node = Node::start();
    let mut operator = Operator::login(&node);
    let mut alfa = Broker::greeted(&node, "ALFA01");
    let mut beta = Broker::greeted(&node, "BETA01");
    alfa.bids(100, "ACME", "25.00");
    beta.sells(30, "ACME", "25.00");
    beta.must_hear(&["accepted #1 S 30 ACME 25.00", "executed #1 30 25.00 R"]);
    alfa.must_hear(&["executed #1 30 25.00 A"]);
    operator.updates(1001, AccountStatus::Suspended);
    operator.must_hear(&["1: account 1001 Suspended"]);
    alfa.must_hear(&["canceled #1 70 D"]);
    alfa.buys(100, "ACME", "25.00");
    alfa.must_hear(&["rejected #2 0x0C"]);
    // None of its orders is left to trade with or to cancel.
    beta.offers(30, "ACME", "25.00");
    alfa.cancels(1, 0);
    operator.updates(1001, AccountStatus::Approved);
    operator.must_hear(&["2: account 1001 Approved"]);
    alfa.buys(10, "ACME", "25.00");
    alfa.must_hear(&["accepted #3 B 10 ACME 25.00", "executed #3 10 25.00 R"]);
}

#[test]
fn the_secrets_of_a_market_are_shown_once_and_not_stored() {
    let mut node = Node::start();
    let secrets = fs::read_to_string(node.site.secrets()).unwrap();
    Broker::greeted(&node, "ALFA01");
    node.stop_in_order();
    let log = node.site.log_text();
    let segments = [node.site.commands(), node.site.events()].map(|log| log.join("00000000.seg"));
    // The log is shorter than this.
    let stored = segments.map(|segment| fs::read(segment).unwrap()[..1 << 16].to_vec());
    for line in secrets.lines() {
        let (name, secret) = line.split_once(' ').unwrap();
        assert!(!log.contains(secret), "{name}");
        for bytes in &stored {
            assert!(!bytes.windows(secret.len()).any(|window| window == secret.as_bytes()));
        }
    }
    assert_eq!(secrets.lines().count(), 8);
}

//! The session protocol over real connections and journals. `src/protocol/tests` has its cases.

use std::io::Write as _;
use std::{fs, thread};

use rialto_harness::fix::now;
use rialto_harness::{connect, eventually};

use crate::Broker;
use crate::site::FixVenue;

const BOOK: [(u32, &str); 7] =
    [(262, "m"), (263, "0"), (264, "0"), (267, "1"), (269, "0"), (146, "1"), (55, "ACME")];

#[test]
fn a_broker_recovers_by_next_expected_and_resets_inside_its_session() {
    let site = FixVenue::new();
    for (version, comp_id, port) in
        [("FIX.4.4", "ALFA", "ALFA01"), ("FIXT.1.1", "ALFA50", "ALFA02")]
    {
        let secret = site.secret(port);
        let mut broker = Broker::log_on(site.address, version, comp_id, &secret);
        broker.enter(comp_id, "1", "1", "24.00");
        let report = broker.receive();
        broker.send("V", &BOOK);
        assert_eq!(broker.receive().all([35, 34]), ["W", "3"]);
        drop(broker);

        // Both count as lost. The report comes again, and the market data does not.
        let mut broker = Broker::connect(site.address, version, comp_id);
        (broker.next, broker.expected) = (4, 4);
        broker.send_logon(&secret, &[(789, "2")]);
        assert_eq!(broker.receive().all([35, 789]), ["A", "5"]);
        assert_eq!(broker.receive().all([43, 17, 122]), ["Y", report.get(17), report.get(52)]);
        assert_eq!(broker.receive().all([35, 34, 123, 36]), ["4", "3", "Y", "5"]);

        (broker.next, broker.expected) = (1, 1);
        broker.send_logon(&secret, &[(141, "Y")]);
        assert_eq!(broker.receive().all([35, 141]), ["A", "Y"]);
        broker.enter(&format!("{comp_id}-2"), "1", "1", "24.00");
        assert_eq!(broker.receive().all([34, 150]), ["2", "0"]);
        drop(broker);

        let mut broker = Broker::connect(site.address, version, comp_id);
        (broker.next, broker.expected) = (3, 3);
        broker.send_logon(&secret, &[(925, "SESAME")]);
        broker.is_logged_out("NewPassword(925)");
    }
}

#[test]
fn a_message_that_is_too_long_is_rejected_once() {
    let site = FixVenue::new();
    let mut broker = site.alfa50();
    broker.order("long", &[(58, &"x".repeat(300_000))]);
    assert_eq!(broker.receive().all([35, 45, 371]), ["3", "2", "9"]);
    broker.send("5", &[]);
    assert_eq!(broker.receive().get(35), "5");
    // The next logon does not ask for it again.
    broker.come_back(site.address, &site.secret("ALFA02")).is_alive();
}

#[test]
fn a_basket_of_orders_does_not_end_the_session() {
    const ORDERS: u64 = 20_000;
    let site = FixVenue::new();
    let mut stream = connect(site.address).unwrap();
    let mut broker = Broker::over(Box::new(stream.try_clone().unwrap()), "FIX.4.4", "ALFA");
    broker.send_logon(&site.secret("ALFA01"), &[]);
    assert_eq!(broker.receive().get(35), "A");
    let now = now();
    let order = |number: u64| {
        let terms = [(55, "ACME"), (54, "1"), (38, "1"), (40, "2"), (44, "24.00"), (59, "3")];
        let id = number.to_string();
        broker.write("D", number + 2, &now, &[&[(11, &id[..]), (60, &now)], &terms[..]].concat())
    };
    let basket: String = (0..ORDERS).map(order).collect();
    broker.next += ORDERS;
    let writer = thread::spawn(move || stream.write_all(basket.as_bytes()));
    for number in 0..ORDERS {
        assert_eq!(broker.receive().all([35, 11]), ["8", &number.to_string()]);
    }
    writer.join().unwrap().unwrap();
    broker.is_alive();
}

#[test]
fn the_message_log_has_both_directions_and_no_password() {
    let site = FixVenue::with("fix.message_log_mib = 1");
    let mut broker = site.alfa();
    broker.enter("a", "1", "1", "24.00");
    broker.receive();
    let read = || fs::read_to_string(site.venue.path("fix/ALFA.messages")).unwrap_or_default();
    eventually("the log is written", || read().lines().count() == 4);
    let expected =
        [(" in  ", "|554=***|"), (" out ", "|35=A|"), (" in  ", "|11=a|"), (" out ", "|150=0|")];
    for (line, (direction, field)) in read().lines().zip(expected) {
        assert!(line.contains(direction) && line.contains(field), "{line}");
    }
    assert!(!read().contains(&site.secret("ALFA01")));
}

//! Every order is entered once and reported once, whatever breaks in between.

use std::collections::BTreeMap;

use rialto_harness::fix::{Message, now};

use crate::Broker;
use crate::log::facts;
use crate::site::FixVenue;

/// A broker who keeps his messages, and sends them again when he is asked.
struct Careful {
    broker: Broker,
    /// The ids of his orders by the numbers of their messages.
    orders: BTreeMap<u64, String>,
    /// How often each order was reported as new.
    accepted: BTreeMap<String, u32>,
}

impl Careful {
    fn enter(&mut self, id: &str) {
        self.orders.insert(self.broker.next, id.to_owned());
        self.broker.enter(id, "1", "1", "24.00");
    }

    /// Takes the next message, and answers if it asks for others. One behind a gap comes again.
    fn take(&mut self, message: &Message) {
        if message.get(35) == "2" {
            self.send_again(message.get(7).parse().unwrap());
        }
        let number: u64 = message.get(34).parse().unwrap();
        if number != self.broker.expected {
            return;
        }
        self.broker.expected = message.get(36).parse().unwrap_or(number + 1);
        match message.get(35) {
            "8" => {
                assert_eq!(message.get(150), "0", "{message:?}");
                *self.accepted.entry(message.get(11).to_owned()).or_default() += 1;
            }
            "0" | "1" | "2" | "4" | "A" => {}
            _ => panic!("{message:?}"),
        }
    }

    fn send_again(&mut self, first: u64) {
        let now = now();
        let end = self.broker.next;
        let mut number = first;
        while number < end {
            let message = if let Some(id) = self.orders.get(&number) {
                let fields = [
                    (43, "Y"),
                    (122, &now[..]),
                    (11, id),
                    (55, "ACME"),
                    (60, &now),
                    (54, "1"),
                    (38, "1"),
                    (40, "2"),
                    (44, "24.00"),
                ];
                self.broker.write("D", number, &now, &fields)
            } else {
                let next = (number + 1).to_string();
                let fields = [(43, "Y"), (122, &now[..]), (123, "Y"), (36, &next)];
                self.broker.write("4", number, &now, &fields)
            };
            self.broker.try_send(message.as_bytes());
            number += 1;
        }
    }

    /// Logs on again after a lost connection, and continues both numberings.
    fn come_back(&mut self, site: &FixVenue) {
        let (next, expected) = (self.broker.next, self.broker.expected);
        loop {
            let mut broker = Broker::connect(site.address, "FIX.4.4", "ALFA");
            (broker.next, broker.expected) = (next, expected);
            broker.send_logon(&site.secret("ALFA01"), &[]);
            // The gateway may still be busy with the end of the last connection.
            if let Some(logon) = broker.hear_any() {
                assert_eq!(logon.get(35), "A", "{logon:?}");
                self.broker = broker;
                if logon.get(34) == expected.to_string() {
                    self.broker.expected += 1;
                } else {
                    let first = expected.to_string();
                    self.broker.send("2", &[(7, &first), (16, "0")]);
                }
                return;
            }
        }
    }

    fn hear_until(&mut self, count: usize) {
        while self.accepted.len() < count {
            let Some(message) = self.broker.hear_any() else { return };
            self.take(&message);
        }
    }
}

#[test]
fn orders_outlive_a_gateway_that_is_killed() {
    let mut site = FixVenue::new();
    let (orders, accepted) = (BTreeMap::new(), BTreeMap::new());
    let mut careful = Careful { broker: site.alfa(), orders, accepted };
    let mut count = 0;
    for round in 0..4 {
        for _ in 0..50 {
            count += 1;
            careful.enter(&format!("order-{count}"));
        }
        // The gateway dies with some of them answered, some sent and some not even read.
        careful.hear_until(count - 40 + round * 10);
        site.restart_gateway();
        careful.come_back(&site);
    }
    careful.hear_until(count);
    assert_eq!(careful.accepted.len(), count);
    assert!(careful.accepted.values().all(|times| *times == 1), "{:?}", careful.accepted);
    let facts = facts(&site.events(), 1);
    assert_eq!(facts.len(), count, "{facts:?}");

    // An order of whose fate its sender is not sure is not entered again.
    let now = now();
    careful.broker.order(
        "order-1",
        &[(97, "Y"), (122, &now), (54, "1"), (38, "1"), (40, "2"), (44, "24.00")],
    );
    let known = loop {
        let message = careful.broker.hear_any().unwrap();
        if message.get(35) == "8" {
            break message;
        }
    };
    assert_eq!(known.all([35, 150, 39, 11]), ["8", "I", "0", "order-1"]);
}

#[test]
fn orders_outlive_a_leader_that_is_killed() {
    let mut site = FixVenue::beside_cluster(2);
    let (orders, accepted) = (BTreeMap::new(), BTreeMap::new());
    let mut careful = Careful { broker: site.alfa(), orders, accepted };
    for number in 0..100 {
        careful.enter(&format!("before-{number}"));
    }
    careful.hear_until(50);
    site.venue.kill(1);
    // The gateway holds them until it has a session with the new leader.
    for number in 0..100 {
        careful.enter(&format!("after-{number}"));
    }
    careful.hear_until(200);
    assert!(careful.accepted.values().all(|times| *times == 1), "{:?}", careful.accepted);
    assert_eq!(facts(&site.events(), 1).len(), 200);
}

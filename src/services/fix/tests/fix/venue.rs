//! A venue whose nodes run the gateway, and a broker who does what a failover asks of it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use rialto_config::venue::{Endpoint, Program};
use rialto_control_plane::registry::{Grant, Registry, Table};
use rialto_harness::fix::{Message, now};
use rialto_harness::{SMALL_MARKET, Venue, VenuePlan, connect, eventually, wait_for};
use serde_json::Value;

use crate::Broker;

const COPIES: &str = "\n[[port]]\nname = 'ALFACC'\nfirm = 'ALFA'\nkind = 'drop_copy'\n";

/// `init` gives each port a session with the port's name.
pub(crate) fn plan(hosts: u32) -> VenuePlan {
    VenuePlan::new(hosts).only(&[Program::Fix]).market(format!("{SMALL_MARKET}{COPIES}"))
}

/// A market in which ALFA01's orders stay however long its broker is away.
pub(crate) fn keeping_market() -> String {
    SMALL_MARKET.replace("disconnect = \"cancel\"", "disconnect = \"keep\"")
}

/// Waits until ALFA01's mark covers the event of this report.
pub(crate) fn await_mark(venue: &Venue, report: &Message) {
    let event: u64 = report.get(17).parse().unwrap();
    eventually("the mark covers the report", || {
        let registry = Registry::read(&venue.directory(venue.leader()).join("logs"), Grant::none());
        let mark = registry.unwrap().get::<Value>(Table::FIX_MARKS, "ALFA01").unwrap();
        mark.is_some_and(|mark| mark.value["points"][2][1].as_u64() >= Some(event))
    });
}

/// The session ALFA01. It logs on whenever it has no connection.
pub(crate) struct Dealer {
    pub(crate) address: SocketAddr,
    password: String,
    broker: Option<Broker>,
    /// The next numbers to send and to receive.
    numbers: (u64, u64),
    /// The requests by their numbers, in their short form.
    sent: BTreeMap<u64, String>,
    pub(crate) has_next_expected: bool,
    pub(crate) is_reset_due: bool,
    /// The numbers that the last Logon has skipped.
    pub(crate) gap: u64,
    /// The text of the last Logout.
    pub(crate) logout: String,
    /// The application messages, without those whose `ExecID` was known.
    pub(crate) reports: Vec<Message>,
    exec_ids: BTreeSet<String>,
    pub(crate) repeats: usize,
}

impl Dealer {
    pub(crate) fn new(venue: &Venue) -> Self {
        Self {
            address: venue.public(Endpoint::Fix),
            password: venue.secret("ALFA01"),
            broker: None,
            numbers: (1, 1),
            sent: BTreeMap::new(),
            has_next_expected: false,
            is_reset_due: false,
            gap: 0,
            logout: String::new(),
            reports: Vec::new(),
            exec_ids: BTreeSet::new(),
            repeats: 0,
        }
    }

    pub(crate) fn disconnect(&mut self) {
        self.broker = None;
    }

    /// Tries to log on until a gateway answers, and returns that answer.
    pub(crate) fn log_on(&mut self) -> Message {
        if self.is_reset_due {
            (self.numbers, self.sent) = ((1, 1), BTreeMap::new());
        }
        let (number, expected) = (self.numbers.0, self.numbers.1.to_string());
        let password = self.password.clone();
        let mut fields = vec![(98, "0"), (108, "300"), (554, &password)];
        fields.extend(self.is_reset_due.then_some((141, "Y")));
        fields.extend(self.has_next_expected.then_some((789, &expected[..])));
        let (broker, answer) = wait_for("a gateway answers the Logon", || {
            let stream = connect(self.address).ok()?;
            let mut broker = Broker::over(Box::new(stream), "FIX.4.4", "ALFA01");
            broker.try_send(broker.write("A", number, &now(), &fields).as_bytes());
            broker.hear_any().map(|answer| (broker, answer))
        });
        (self.numbers.0, self.is_reset_due) = (number + 1, false);
        if answer.get(35) == "A" {
            self.broker = Some(broker);
            self.gap = answer.get(34).parse::<u64>().unwrap().checked_sub(self.numbers.1).unwrap();
            if self.gap > 0 && !self.has_next_expected {
                self.transmit(&format!("2 7={expected} 16=0"));
            }
            self.take(&answer);
        }
        answer
    }

    /// Without a connection the request is only kept, as an engine does.
    pub(crate) fn send(&mut self, request: &str) {
        self.sent.insert(self.numbers.0, request.to_owned());
        self.transmit(request);
    }

    fn transmit(&mut self, request: &str) {
        self.numbers.0 += 1;
        self.write(self.numbers.0 - 1, request);
    }

    fn write(&mut self, number: u64, request: &str) {
        if let Some(broker) = &mut self.broker {
            broker.try_send(broker.encode(number, request).as_bytes());
        }
    }

    /// Handles a message. Returns whether it is a new report.
    fn take(&mut self, message: &Message) -> bool {
        let number = |tag| message.get(tag).parse::<u64>().ok();
        for number in number(7).or(number(789)).unwrap_or(u64::MAX)..self.numbers.0 {
            let fill = || format!("4 123=Y 36={}", number + 1);
            self.write(number, &(self.sent.get(&number).cloned().unwrap_or_else(fill) + " 43=Y"));
        }
        if number(34) != Some(self.numbers.1) {
            return false;
        }
        self.numbers.1 = number(36).unwrap_or(self.numbers.1 + 1);
        let id = message.get(17);
        match message.get(35) {
            "0" | "2" | "4" | "A" => {}
            "1" => self.transmit(&format!("0 112={}", message.get(112))),
            "5" => (self.logout, self.broker) = (message.get(58).to_owned(), None),
            "8" if !self.exec_ids.insert(id.to_owned()) => {
                assert_eq!(message.get(97), "Y", "{message:?}");
                self.repeats += 1;
            }
            _ => {
                self.reports.push(message.clone());
                return true;
            }
        }
        false
    }

    /// The next new report; `None` if the connection ends first.
    pub(crate) fn hear(&mut self) -> Option<Message> {
        while let Some(message) = self.broker.as_mut()?.hear_any() {
            if self.take(&message) {
                return Some(message);
            }
        }
        self.broker = None;
        None
    }

    pub(crate) fn receive(&mut self) -> Message {
        loop {
            if let Some(report) = self.hear() {
                return report;
            }
            assert_eq!(self.log_on().get(35), "A");
        }
    }

    /// Sends an order until it is accepted: an election or a slow host may reject it.
    pub(crate) fn enter(&mut self, order: &str) -> Message {
        wait_for("the order is accepted", || {
            if self.broker.is_none() {
                assert_eq!(self.log_on().get(35), "A");
            }
            self.send(order);
            Some(self.receive()).filter(|report| report.get(150) == "0")
        })
    }
}

#[test]
fn the_answer_to_a_tiny_iceberg_names_its_raised_display() {
    let venue = Venue::start(&plan(1));
    let answer =
        Dealer::new(&venue).enter(&(rialto_harness::fix::buy("a", 5_000, "24.00") + " 111=1"));
    assert_eq!(answer.get(58), "MaxFloor(111) is raised to 50");
}

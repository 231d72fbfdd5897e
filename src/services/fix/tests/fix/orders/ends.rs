//! Over seeded days, no order ends without a message to its owner, and every cancel is answered:
//! three customers trade with each other over OUCH, FIX and REST, and know only what they are told.

use std::collections::{BTreeMap, BTreeSet};

use rialto::client::Incoming;
use rialto::types::{Conditions, Price, SessionId, Side};
use rialto::wire::ouch::{Options, Outbound, first_reference};
use rialto_config::venue::{Endpoint, Program};
use rialto_event_store::Reader;
use rialto_harness::oracle::Facts;
use rialto_harness::websocket::{Socket, hear, subscribed};
use rialto_harness::{
    Broker as Ouch, Caller, Rng, SMALL_MARKET, SOON, Venue, VenuePlan, credentials, eventually,
    order, price, wait_for,
};
use serde_json::json;

use crate::Broker;

const PRICES: [&str; 5] = ["24.90", "24.99", "25.00", "25.01", "25.10"];
const CALLERS_ACCOUNT: &str = "\n[[account]]\nnumber = 1002\nfirm = 'ALFA'\nstatus = 'approved'\n\
    cash = { USD = '1000000.00' }\nshares = { ACME = 10000 }\n";

enum Door {
    /// With the first reference and the open shares of each of the session's numbers.
    Ouch(Box<Ouch>, BTreeMap<u32, (u64, u32)>),
    Fix(Broker),
    Rest(Caller, Box<Socket>),
}

struct Customer {
    door: Door,
    account: u32,
    /// The first references of the orders that the customer takes for open.
    open: BTreeSet<u64>,
    requests: u32,
}

fn log_in(venue: &Venue, session: SessionId, sequence: u64) -> Box<Ouch> {
    let (to, login) = (venue.public(Endpoint::OrderEntry), credentials(&venue.secrets(), "BETA01"));
    let login = login.unwrap();
    Box::new(wait_for("it logs in", || Ouch::login_to(to, login, session, sequence).ok()))
}

impl Customer {
    /// Reads a message. Returns the request that it names, 0 = none; `None` at a session's end.
    fn hear(&mut self) -> Option<u32> {
        let mut learn = |order, is_open| {
            if is_open { self.open.insert(order) } else { self.open.remove(&order) }
        };
        match &mut self.door {
            Door::Ouch(ouch, orders) => {
                let heard = ouch.client.receive(SOON).unwrap().expect("a message is owed");
                let Incoming::Message { message, .. } = heard else { return None };
                let less =
                    |number: u32, by: u32| (number, orders[&number].0, orders[&number].1 - by);
                let (number, order, shares) = match Outbound::parse(message).unwrap() {
                    Outbound::Accepted(m, _) => {
                        let shares = m.quantity.get() * u32::from(m.order_state == b'L');
                        (m.user_ref_num.get(), m.order_ref.get(), shares)
                    }
                    Outbound::Replaced(m, more) => {
                        let shares = m.quantity.get() * u32::from(m.order_state == b'L');
                        (m.user_ref_num.get(), first_reference(more).unwrap().0, shares)
                    }
                    Outbound::Executed(m, _) => less(m.user_ref_num.get(), m.quantity.get()),
                    Outbound::Canceled(m, _) => less(m.user_ref_num.get(), m.quantity.get()),
                    Outbound::Rejected(m, _) => return Some(m.user_ref_num.get()),
                    _ => return Some(0),
                };
                orders.insert(number, (order, shares));
                learn(order, shares > 0);
                Some(number)
            }
            Door::Fix(broker) => {
                let report = broker.receive();
                if let ("8", Ok(order)) = (report.get(35), report.get(37).parse()) {
                    learn(order, !matches!(report.get(39), "2" | "4" | "8" | "C"));
                }
                Some(report.get(11).parse().unwrap_or(0))
            }
            Door::Rest(caller, socket) => {
                let message = hear(socket);
                let mut rows = message["orders"].as_array().unwrap().clone();
                if !message["lost"].is_null() {
                    rows.extend(
                        self.open.iter().map(|it| caller.get(&format!("/v1/order/{it}")).json),
                    );
                }
                for row in rows {
                    let order = row["orderId"].as_str().unwrap().parse().unwrap();
                    self.open.remove(&order);
                    self.open.extend((row["remainingQuantity"] != "0").then_some(order));
                }
                Some(0)
            }
        }
    }

    /// Enters a random order, and waits for its answer, which may be a refusal.
    fn enter(&mut self, random: &mut Rng) {
        self.requests += 1;
        let (id, buys) = (self.requests, random.index(2) == 0);
        let (shares, at) = ([1, 7, 20][random.index(3)], PRICES[random.index(5)]);
        let stop = (random.index(4) == 0).then(|| PRICES[random.index(5)]);
        let (code, life) = [(0, "DAY"), (1, "GTC"), (1, "GTC"), (3, "IOC")][random.index(4)];
        match &mut self.door {
            Door::Ouch(ouch, _) => {
                let mut enter =
                    order(if buys { Side::Buy } else { Side::Sell }, shares, "ACME", at);
                (enter.user_ref_num, enter.time_in_force) = (id.into(), b'0' + code);
                let conditions =
                    Conditions { stop: stop.map_or(Price(0), price), ..Conditions::NONE };
                ouch.client.enter_with(&enter, &Options::default(), conditions).unwrap();
            }
            Door::Fix(broker) => {
                let kind = stop.map_or("2".to_owned(), |stop| format!("4 99={stop}"));
                let side = 2 - u8::from(buys);
                broker.together(&[format!(
                    "D 11={id} 54={side} 38={shares} 44={at} 59={code} 40={kind}"
                )]);
            }
            Door::Rest(caller, _) => {
                let mut body = json!({
                    "symbol": "ACME", "side": if buys { "BUY" } else { "SELL" },
                    "quantity": shares.to_string(), "price": at, "timeInForce": life,
                });
                if let Some(stop) = stop {
                    (body["type"], body["stopPrice"]) = (json!("STOP_LIMIT"), json!(stop));
                }
                return drop(caller.post("/v1/order", &body));
            }
        }
        while self.hear().unwrap() != id {}
    }

    /// Cancels a random order, and again if a gateway refuses at the moment of the close.
    fn cancel(&mut self, random: &mut Rng, facts: &Facts) {
        let Some(&order) = self.open.iter().nth(random.index(self.open.len().max(1))) else {
            return;
        };
        eventually("the cancel is taken", || {
            self.requests += 1;
            match &mut self.door {
                Door::Ouch(ouch, orders) => {
                    let number = orders.iter().find(|(_, it)| it.0 == order).map(|it| *it.0);
                    number.map(|it| ouch.cancels(it, 0)).is_some() || self.hear().is_none()
                }
                Door::Fix(broker) => {
                    let side = 2 - u8::from(facts.orders[&order].side == 'B');
                    broker.together(&[format!("F 11={} 37={order} 54={side}", self.requests)]);
                    while self.hear().unwrap() != self.requests {}
                    !self.open.contains(&order)
                }
                Door::Rest(caller, _) => {
                    let path = format!("/v1/order/{order}");
                    caller.send("DELETE", &path, "");
                    caller.get(&path).json["remainingQuantity"] == "0"
                }
            }
        });
        while self.open.contains(&order) {
            self.hear().unwrap();
        }
    }

    /// Reads until the open orders are known. A message that is owed and never comes ends the test.
    fn catch_up(&mut self, facts: &mut Facts, log: &mut Reader) {
        loop {
            facts.follow(log);
            let open = facts.client_orders(self.account).filter(|[_, last]| last.leaves > 0);
            if open.map(|[it, _]| it.number).eq(self.open.iter().copied()) {
                return;
            }
            self.hear().unwrap();
        }
    }
}

fn live(sessions: usize) {
    let plan = VenuePlan::new(1).only(&[Program::Fix, Program::Api, Program::Reporter]);
    let market = format!("{SMALL_MARKET}{CALLERS_ACCOUNT}");
    let venue = Venue::start(&plan.market(market).settings("api.rate = 0"));
    let caller = venue.caller(&["--account=1002", "--scope=trade"]).unwrap();
    caller.await_trading().unwrap();
    let (socket, secret) = (Box::new(subscribed(&caller, "orders")), venue.secret("ALFA01"));
    let fix = Broker::log_on_soon(venue.public(Endpoint::Fix), "FIX.4.4", "ALFA01", &secret);
    let ouch = || Door::Ouch(log_in(&venue, SessionId::BLANK, 1), BTreeMap::new());
    let mut all = [(ouch(), 2001), (Door::Fix(fix), 1001), (Door::Rest(caller, socket), 1002)]
        .map(|(door, account)| Customer { door, account, open: BTreeSet::new(), requests: 0 });
    let (facts, random) = (&mut Facts::default(), &mut Rng::new(rialto_harness::seed()));
    let log = &mut Reader::open(&venue.logs(1).join("events")).unwrap();
    for session in 0..sessions + 30 {
        // With some seeds a customer has no open order at any of the first splits.
        let met_a_split =
            |it: &Customer| facts.client_orders(it.account).any(|[_, last]| last.reason == b'A');
        if session >= sessions && all.iter().all(met_a_split) {
            break;
        }
        for step in 0..120 {
            let customer = &mut all[random.index(3)];
            customer.catch_up(facts, log);
            match (step, session % 3, random.index(6)) {
                (60, 1, _) => venue.operate(&["halt"]),
                (70, 1, _) => venue.operate(&["resume", "--auction-ms", "1"]),
                (.., 0) => customer.cancel(random, facts),
                _ => customer.enter(random),
            }
        }
        if session % 3 == 2 {
            let ratio = ["1001:1000", "1000:1001"][session % 2];
            let date = format!("2020-{:02}-{:02}", 1 + session / 28, 1 + session % 28);
            venue.operate(&["split", "ACME", ratio, "--date", &date, "--late"]);
        }
        venue.operate(&["day-end"]);
        while all[0].hear().is_some() {}
        if let Door::Ouch(ouch, _) = &mut all[0].door {
            *ouch = log_in(&venue, SessionId::PARKED, 0);
        }
        for customer in &mut all {
            customer.catch_up(facts, log);
            customer.cancel(random, facts);
        }
        venue.operate(&["day-start"]);
        all[0].door = ouch();
        if let Door::Rest(caller, _) = &all[2].door {
            caller.await_trading().unwrap();
        }
    }
    for customer in &mut all {
        customer.catch_up(facts, log);
        let ends: BTreeSet<_> =
            facts.client_orders(customer.account).map(|[_, it]| it.reason).collect();
        assert!(b"UEA".iter().all(|it| ends.contains(it)), "{}: {ends:?}", customer.account);
    }
}

#[test]
fn each_door_tells_the_end_of_every_order_and_answers_every_cancel() {
    live(9);
}

mod long {
    #[test]
    fn each_door_does_so_for_the_sessions_of_a_year() {
        super::live(250);
    }
}

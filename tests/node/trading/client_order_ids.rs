//! Client order ids: an order that is sent again, because the client does not know whether it
//! arrived, is accepted once.

use std::collections::BTreeMap;

use rialto::engine::FrameList;
use rialto::types::event::Event;
use rialto::types::{AccountId, ClientOrderId, OrderRef, SessionId, Side};
use rialto::wire::ouch::{Enter, Options};
use rialto_harness::{Broker, Logs, Node, Setup, order, rialto, succeeds};

use crate::cluster::failover::Cluster;
use crate::replay::{read_log, stop_and_replay};
use crate::storage::released::site_of;

const ORDERS: u32 = 8;

/// Enters an order with this number and this client order id.
fn enters_with(broker: &mut Broker, number: u32, order: Enter, id: ClientOrderId) {
    let order = Enter { user_ref_num: number.into(), ..order };
    let options = Options { client_order_id: id, ..Options::default() };
    broker.client.enter(&order, &options).unwrap();
    broker.client.flush().unwrap();
}

fn id(number: u32) -> ClientOrderId {
    ClientOrderId::new(&format!("3f0c2f1e-8d43-4a7e-9d57-{number:012x}")).unwrap()
}

/// The order is sent through one port and, after the node was killed and restarted, through
/// another.
#[test]
fn order_sent_again_after_a_restart_is_accepted_once() {
    // With OUCH 4.2 ports the gateway reads the events of the day at the start; without them it
    // continues from a snapshot.
    for older_ports in [true, false] {
        let setup = Setup { older_ports, snapshot_every: 20, ..Setup::default() };
        let mut node = Node::start_with(&setup);
        for number in 1..=ORDERS {
            let one = order(Side::Buy, 100, "ACME", "20.00");
            let mut first = Broker::login_at(&node, "ALFA01", 0).unwrap();
            enters_with(&mut first, number, one, id(number));
            // Every second order is known to be accepted; the others may have arrived or not.
            let is_known = number.is_multiple_of(2);
            if is_known {
                first.must_hear(&[&format!("accepted #{number} B 100 ACME 20.00")]);
            }
            node.crash_and_restart();
            let mut second = Broker::login_at(&node, "ALFA02", 0).unwrap();
            enters_with(&mut second, 2 * number, one, id(number));
            let refused = format!("rejected #{} 0x80", 2 * number);
            let answer = second.hears();
            let accepted = format!("accepted #{} B 100 ACME 20.00", 2 * number);
            assert!(answer == refused || (answer == accepted && !is_known), "{answer}");
            enters_with(&mut second, 2 * number + 1, one, id(number));
            second.must_hear(&[&format!("rejected #{} 0x80", 2 * number + 1)]);
        }
        let replay = stop_and_replay(&mut node);
        assert_eq!(replay.engine.books().order_count(), ORDERS as usize);
        each_happened_once(&replay.events, ORDERS);
    }
}

/// Checks that each id up to `last` belongs to exactly one order, and that there are no other ids.
#[track_caller]
fn each_happened_once(events: &FrameList, last: u32) {
    let mut orders: BTreeMap<_, Vec<OrderRef>> = BTreeMap::new();
    for (_, record) in events.records() {
        if let Ok(Event::OrderIdentified(event)) = Event::parse(record) {
            let used = (event.account, event.client_order_id);
            orders.entry(used).or_default().push(event.order);
        }
    }
    let used: Vec<_> = (1..=last).map(|number| (AccountId(1001), id(number))).collect();
    assert!(orders.keys().eq(&used) && orders.values().all(|of| of.len() == 1), "{orders:?}");
}

#[test]
fn order_sent_again_after_a_failover_is_accepted_once() {
    let mut cluster = Cluster::start(Logs::InMemory);
    let (leader, mut first) = cluster.login("ALFA01", SessionId::BLANK, 1);
    let one = order(Side::Buy, 100, "ACME", "20.00");
    enters_with(&mut first, 1, one, id(1));
    first.must_hear(&["system S", "accepted #1 B 100 ACME 20.00"]);
    // The leader is killed before it answers.
    enters_with(&mut first, 2, one, id(2));
    cluster.nodes[leader].kill9();
    let (next, mut second) = cluster.login("ALFA02", SessionId::BLANK, 0);
    assert_ne!(next, leader);
    enters_with(&mut second, 1, one, id(1));
    second.must_hear(&["rejected #1 0x80"]);
    enters_with(&mut second, 2, one, id(2));
    let answer = second.hears();
    assert!(["accepted #2 B 100 ACME 20.00", "rejected #2 0x80"].contains(&&*answer), "{answer}");
    enters_with(&mut second, 3, one, id(2));
    second.must_hear(&["rejected #3 0x80"]);
    cluster.restart_behind(leader, next);
    each_happened_once(&read_log(&cluster.nodes[next].site.events()), 2);
    cluster.stop();
}

/// Programs that know only version 1 cannot read such an order.
#[test]
fn client_order_ids_are_rejected_until_version_2_is_active() {
    let mut node = Node::start_at(site_of("format-1"));
    let mut alfa = Broker::login_at(&node, "ALFA01", 0).unwrap();
    let one = order(Side::Buy, 10, "ACME", "20.00");
    enters_with(&mut alfa, 1_000, one, id(1));
    alfa.must_hear(&["rejected #1000 0x0F"]);
    succeeds(rialto().args(["cluster", "activate", "2", "--config"]).arg(node.site.config()));
    // The gateway learns the version from the event log shortly after. Rejected orders use no id.
    let mut number = 1_000;
    loop {
        number += 1;
        enters_with(&mut alfa, number, one, id(1));
        let answer = alfa.hears();
        if answer != format!("rejected #{number} 0x0F") {
            assert_eq!(answer, format!("accepted #{number} B 10 ACME 20.00"));
            break;
        }
    }
    enters_with(&mut alfa, number + 1, one, id(1));
    alfa.must_hear(&[&format!("rejected #{} 0x80", number + 1)]);
    stop_and_replay(&mut node);
}

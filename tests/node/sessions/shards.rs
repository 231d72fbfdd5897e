//! Several gateways (shards) for order entry, each with its own share of the hosts. Participants
//! notice no difference, and limits apply to all shards together.

use rialto::types::{Quantity, Side, Symbol};
use rialto::wire::ouch42;
use rialto_harness::{
    Broker, Node, Setup, Site, eventually, fails, must_say, order, price, prints, rialto,
};
use zerocopy::IntoBytes as _;

use crate::replay::{port_stream, read_log, stop_and_replay};
use crate::sessions::raw::{Raw, enter_packet, login_packet, unsequenced};

const SHARDS: usize = 3;
/// Each shard on its own thread, or all agents on one thread.
const PLACEMENTS: [&str; 2] = [
    r#"{ agents = ["order_entry"] }, { agents = ["order_entry"] }, { agents = ["order_entry"] },
       { agents = ["sequencer", "engine", "market_data", "admin"] }"#,
    r#"{ agents = ["order_entry", "order_entry", "order_entry",
                   "sequencer", "engine", "market_data", "admin"] }"#,
];

fn setup() -> Setup {
    Setup { shards: 3, placement: PLACEMENTS[0], ..Setup::default() }
}

/// The values of a counter of each shard.
fn by_shard(node: &Node, name: &str) -> [u64; SHARDS] {
    std::array::from_fn(|shard| node.stat(&format!("order_entry.{shard}.{name}")))
}

fn sum(node: &Node, name: &str) -> u64 {
    by_shard(node, name).iter().sum()
}

fn login_from(node: &Node, host: u8, port: &str, sequence: u64) -> Raw {
    Raw::connect_from(host, node.site.order_entry).logged_in(node, port, sequence)
}

/// Finds a host for each shard by trying.
fn hosts(node: &Node) -> [u8; SHARDS] {
    let mut found = [None; SHARDS];
    for host in 2..=60 {
        let before = by_shard(node, "connections");
        let _connection = Raw::connect_from(host, node.site.order_entry);
        let total: u64 = before.iter().sum();
        eventually("a connection is counted", || sum(node, "connections") > total);
        let after = by_shard(node, "connections");
        let shard = (0..SHARDS).find(|&shard| after[shard] > before[shard]).unwrap();
        found[shard].get_or_insert(host);
        if let [Some(one), Some(two), Some(three)] = found {
            return [one, two, three];
        }
    }
    panic!("hosts are not spread: {found:?}");
}

fn buy(number: u32, at: &str) -> Vec<u8> {
    enter_packet(number, order(Side::Buy, 100, "ACME", at))
}

fn sell(number: u32, at: &str) -> Vec<u8> {
    enter_packet(number, order(Side::Sell, 100, "ACME", at))
}

#[test]
fn sessions_on_different_shards_trade_and_a_drop_copy_on_a_third_one_follows() {
    for placement in PLACEMENTS {
        let mut node = Node::start_with(&Setup { placement, ..setup() });
        let [one, two, three] = hosts(&node);
        let mut alfa = login_from(&node, one, "ALFA01", 1);
        let mut beta = login_from(&node, two, "BETA01", 1);
        let mut copy = login_from(&node, three, "ALFADC", 1);
        for raw in [&mut alfa, &mut beta, &mut copy] {
            raw.must_hear(&["system S"]);
        }
        alfa.sends(&sell(1, "25.00"));
        let accepted = "accepted #1 S 100 ACME 25.00";
        alfa.must_hear(&[accepted]);
        beta.sends(&buy(1, "25.00"));
        beta.must_hear(&["accepted #1 B 100 ACME 25.00", "executed #1 100 25.00 R"]);
        let executed = "executed #1 100 25.00 A";
        alfa.must_hear(&[executed]);
        copy.must_hear(&[accepted, executed]);

        eventually("logins are counted", || sum(&node, "logins") == 3);
        assert_eq!(by_shard(&node, "logins"), [1; SHARDS]);
        eventually("orders are counted", || by_shard(&node, "messages_in") == [1, 1, 0]);
        assert_eq!(by_shard(&node, "kernel.refused"), [0; SHARDS]);
        let said = prints(rialto().arg("stat").arg(&node.site.logs));
        let shown = |name: &str, value: &str| {
            said.lines().any(|line| line.split_whitespace().eq([name, value]))
        };
        assert!(shown("order_entry.logins", "3") && shown("order_entry.1.logins", "1"), "{said}");

        stop_and_replay(&mut node);
    }
}

#[test]
fn a_newer_login_on_any_shard_takes_over_and_can_read_from_any_message() {
    let mut node = Node::start_with(&setup());
    let hosts = hosts(&node);
    let mut session = login_from(&node, hosts[0], "ALFA01", 1);
    session.must_hear(&["system S"]);
    let mut told = vec!["system S".to_owned()];
    for number in 1..=9_u32 {
        let host = hosts[number as usize % SHARDS];
        let mut newer = login_from(&node, host, "ALFA01", 1);
        newer.must_hear(&told.iter().map(String::as_str).collect::<Vec<_>>());
        // Orders of the older session are ignored.
        session.sends(&buy(1_000, "24.00"));
        session.must_be_replaced();
        newer.sends(&buy(number, "24.00"));
        told.push(format!("accepted #{number} B 100 ACME 24.00"));
        newer.must_hear(&[told.last().unwrap()]);
        session = newer;
    }
    // Logins can also continue from a later message, and after a restart.
    node.crash_and_restart();
    for host in hosts {
        let mut again = login_from(&node, host, "ALFA01", 5);
        again.must_hear(&told[4..].iter().map(String::as_str).collect::<Vec<_>>());
    }
}

#[test]
fn a_port_that_returns_in_time_on_another_shard_keeps_its_orders() {
    // The first port, ALFA01, cannot be late.
    let site = Site::new(&Setup { grace_ms: 200, ..setup() });
    site.change_market("grace_ms = 200", "grace_ms = 600000");
    let node = Node::start_at(site);
    let [one, two, three] = hosts(&node);
    let accepted = "accepted #1 B 100 ACME 24.00";
    let mut alfa = login_from(&node, one, "ALFA01", 1);
    alfa.sends(&buy(1, "24.00"));
    alfa.must_hear(&["system S", accepted]);
    let mut beta = login_from(&node, three, "BETA01", 1);
    beta.sends(&buy(1, "24.00"));
    beta.must_hear(&["system S", accepted]);
    drop((alfa, beta));

    let mut back = login_from(&node, two, "ALFA01", 1);
    back.must_hear(&["system S", accepted]);
    // The other port stays away too long. Its canceled order is reported on any shard.
    eventually("the order is canceled", || {
        port_stream(&read_log(&node.site.events()), "BETA01").len() == 3
    });
    let mut late = login_from(&node, one, "BETA01", 1);
    late.must_hear(&["system S", accepted, "canceled #1 100 S"]);
    back.sends(&buy(2, "23.00"));
    back.must_hear(&["accepted #2 B 100 ACME 23.00"]);
}

#[test]
fn ouch_4_2_tokens_are_valid_on_every_shard() {
    let node = Node::start_with(&setup());
    let [one, two, three] = hosts(&node);
    let token = |name| ouch42::Token::new(name).unwrap();
    let enter = |name| {
        let acme = Symbol::new("ACME").unwrap();
        let cents = u32::try_from(price("24.00").0).unwrap();
        let enter = ouch42::Enter::new(token(name), Side::Buy, Quantity(100), acme, cents);
        unsequenced(enter.as_bytes())
    };
    let cancel = |name| unsequenced(ouch42::Cancel::new(token(name), Quantity(0)).as_bytes());
    let mut session = login_from(&node, one, "ALFA42", 0);
    session.sends(&[enter("A"), enter("B")].concat());
    eventually("two orders are accepted", || sum(&node, "messages_out") >= 2);
    let mut session = login_from(&node, two, "ALFA42", 0);
    // A repeated order gets no answer, and a cancel finds the order that was entered on another
    // shard.
    session.sends(&[enter("A"), cancel("B"), enter("C")].concat());
    eventually("a cancel and an order are answered", || sum(&node, "messages_out") >= 4);
    let mut session = login_from(&node, three, "ALFA42", 0);
    session.sends(&[enter("C"), cancel("A"), cancel("C")].concat());
    eventually("two cancels are answered", || sum(&node, "messages_out") >= 6);
    assert_eq!(by_shard(&node, "messages_in"), [2, 2, 2]);
    assert_eq!(sum(&node, "messages_out"), 6);
}

#[test]
fn limits_by_source_apply_to_all_shards_together() {
    const GUESSES: usize = 40;
    let site = Site::new(&setup());
    site.configure("order_entry.connections_per_source_max = 4");
    let node = Node::start_at(site);
    let [one, two, three] = hosts(&node);
    // Guessed secrets: only a few are checked, whichever connection they arrive on.
    let right = login_packet(&node, "ALFA01", 1);
    let mut wrong = right.clone();
    wrong[9..19].fill(b'X');
    for _ in 0..GUESSES {
        let mut raw = Raw::connect_from(one, node.site.order_entry);
        raw.sends(&wrong);
        assert_ne!(raw.hears(), Some("login accepted".to_owned()));
    }
    eventually("guesses are refused without a check", || sum(&node, "logins_backed_off") > 30);
    assert_eq!(by_shard(&node, "logins_backed_off")[1..], [0, 0]);
    login_from(&node, two, "ALFA01", 1).must_hear(&["system S"]);

    // Connections: four in total, not four per shard.
    eventually("earlier connections are closed", || sum(&node, "kernel.connections") <= 1);
    let mut open: Vec<_> =
        (0..4).map(|_| Raw::connect_from(three, node.site.order_entry)).collect();
    Raw::connect_from(three, node.site.order_entry).must_be_closed();
    assert_eq!(by_shard(&node, "kernel.source_full")[..2], [0, 0]);
    open[0].sends(&login_packet(&node, "BETA01", 1));
    assert!(open[0].hears().unwrap().starts_with("login accepted"));
}

#[test]
fn blocked_hosts_are_blocked_on_every_shard() {
    let site = Site::new(&setup());
    let file = site.access_file("");
    let node = Node::start_at(site);
    let hosts = hosts(&node);
    let ports = ["ALFA01", "ALFA02", "BETA01"];
    let mut sessions: Vec<_> =
        hosts.iter().zip(ports).map(|(&host, port)| login_from(&node, host, port, 1)).collect();
    for session in &mut sessions {
        session.must_hear(&["system S"]);
    }
    let networks = hosts.map(|host| format!("\"127.0.0.{host}\"")).join(", ");
    std::fs::write(&file, format!("block = [{networks}]")).unwrap();
    sessions.iter_mut().for_each(Raw::must_be_closed);
    eventually("the sessions are counted", || by_shard(&node, "kernel.expelled") == [1; SHARDS]);
    for host in hosts {
        Raw::connect_from(host, node.site.order_entry).must_be_closed();
    }
    Broker::greeted(&node, "BETA02");
}

#[test]
fn a_node_does_not_share_the_address_of_another_node() {
    let node = Node::start_with(&setup());
    let other = Site::new(&setup());
    let theirs = node.site.order_entry;
    other.configure(&format!("order_entry.listen = '{theirs}'"));
    must_say(&fails(&mut other.command()), &[&format!("cannot listen on {theirs}")]);
}

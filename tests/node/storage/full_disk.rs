//! The disk of the logs fills up: new orders are refused, the leader hands over, and trading
//! resumes when there is room.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Command;

use rialto::sys::disk::file::used_percent;
use rialto::types::SessionId;
use rialto_harness::{
    Broker, Caller, FAILOVER_MS, Logs, Node, Running, Setup, Small, eventually, rialto,
};

use crate::cluster::failover::Cluster;
use crate::storage::retention::{self, Flood};

const MIB: u32 = 128;

fn setup() -> Setup {
    Setup { small: Some(Small::Logs { mib: MIB }), logs: Logs::InMemory, ..Setup::default() }
}

/// Fills the disk of a node's logs to `percent`. Returns the file to remove afterwards.
fn fill(node: &Node, percent: u64) -> PathBuf {
    let directory = node.sees(&node.site.logs);
    let filler = directory.join("filler");
    let mut file = File::create(&filler).unwrap();
    while used_percent(&directory).unwrap() < percent {
        file.write_all(&[0; 8 << 10]).unwrap();
    }
    filler
}

/// Enters orders until one gets this answer.
fn enters_until(alfa: &mut Broker, answer: &str) -> u32 {
    let mut number = 0;
    eventually(answer, || {
        number = alfa.buys(100, "ACME", "24.00");
        let heard = alfa.hears();
        assert!(!heard.starts_with("rejected") || heard.ends_with(" 0x84"), "{heard}");
        heard.starts_with(answer)
    });
    number
}

#[test]
fn a_node_with_a_nearly_full_disk_rejects_orders_but_not_cancels() {
    let mut node = Node::start_with(&setup());
    let mut alfa = Broker::with_a_bid(&node);
    let filler = fill(&node, 90);
    enters_until(&mut alfa, "rejected");
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 100 U"]);
    // A node without a cluster continues, because there is no other to hand over to.
    alfa.must_hear_nothing();
    fs::remove_file(filler).unwrap();
    let number = enters_until(&mut alfa, "accepted");
    alfa.cancels(number, 0);
    alfa.must_hear(&[&format!("canceled #{number} 100 U")]);
    node.stop_in_order();
}

#[test]
fn the_status_of_the_api_says_when_the_disk_is_full() {
    let node = Node::start_with(&setup());
    // The small disk exists only in the node's mount namespace.
    let mut command = Command::new("nsenter");
    command.args(["--user", "--mount", "--preserve-credentials", "--target"]);
    command.arg(node.process_id().to_string()).arg(rialto().get_program());
    command.args(["api", "serve", "--listen=127.0.0.1:0", "--config"]).arg(node.site.config());
    let server =
        Running::start(&mut command, &node.site.config().with_file_name("api.log")).unwrap();
    let anybody = Caller::new(server.address().unwrap(), None);
    let is_full = || anybody.get("/v1/status").json["diskFull"].as_bool().unwrap();
    assert!(!is_full());
    let filler = fill(&node, 90);
    eventually("the disk is full", is_full);
    fs::remove_file(filler).unwrap();
    eventually("the disk has room", || !is_full());
}

#[test]
fn a_filling_disk_warns_of_the_reporter_only_when_unread_segments_are_released() {
    let retention = "keep = \"needed\"\nreporter = true";
    let node = Node::start_with(&Setup { retention, small: setup().small, ..retention::setup() });
    fill(&node, 81);
    let behind = || rialto_harness::counter(&node.sees(&node.site.logs), "reporter.behind_bytes");
    let mut alfa = Broker::greeted(&node, "ALFA01");
    for _ in 0..3 {
        let before = behind();
        enters_until(&mut alfa, "accepted");
        eventually("a look at the logs", || behind() != before);
    }
    let warning = "too full to keep segments";
    assert!(!node.site.log_text().contains(warning), "{}", node.site.log_text());

    let mut flood = Flood::login(&node, 0);
    for _ in 0..12 {
        flood.burst();
    }
    node.site.await_log(warning);
    node.site.await_log("released the segments");
}

#[test]
fn a_leader_with_a_full_disk_hands_over_and_the_next_leader_accepts_orders() {
    let cluster = Cluster::new("", [FAILOVER_MS; 2], &setup());
    let (full, _alfa) = cluster.greeted();
    fill(&cluster.nodes[full], 95);
    eventually("another node leads", || {
        let (leader, _) = cluster.login("ALFA01", SessionId::BLANK, 0);
        leader != full
    });
    let (leader, mut alfa) = cluster.login("ALFA01", SessionId::BLANK, 0);
    assert_ne!(leader, full);
    enters_until(&mut alfa, "accepted");
}

#[test]
fn when_all_disks_are_full_the_leader_stays_and_takes_cancels_until_another_has_room() {
    let cluster = Cluster::new("", [FAILOVER_MS; 2], &setup());
    let (leader, mut alfa) = cluster.traded();
    let counter = |at: usize, name: &str| {
        let node = &cluster.nodes[at];
        rialto_harness::counter(&node.sees(&node.site.logs), name).unwrap()
    };
    let [one, other] = [(leader + 1) % 3, (leader + 2) % 3];
    let fillers = [one, other, leader].map(|at| fill(&cluster.nodes[at], 96));
    eventually("the leader is unfit", || counter(leader, "health.disk_percent") >= 96);
    // Twice as long as a leader bears a full disk if a voter is better off.
    let since = counter(leader, "health.checked_s");
    eventually("time passes", || counter(leader, "health.checked_s") > since + 4);
    assert_eq!(counter(leader, "replica.hand_overs"), 0);
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 100 U"]);
    fs::remove_file(&fillers[1]).unwrap();
    eventually("the node with room leads", || counter(other, "replica.leads") > 0);
}

//! Power cuts of nodes whose commits wait for the disk. The last orders are then only in the
//! journal, which may be damaged too.

use std::fs;
use std::path::PathBuf;

use rialto::event_store::{Control, ControlFile, Durability};
use rialto::types::FrameHeader;
use rialto_harness::{
    Broker, Logs, Node, Outcome as _, Setup, eventually, must_say, rialto, run, succeeds,
};

use crate::cluster::failover::Cluster;
use crate::replay::{Replay, damage_at, read_log};
use crate::storage::one_bad_file::await_checkpoint;
use crate::storage::recovery::{control_of, holds_order, lose_from, lose_power};

/// The price of the last order, as the log has it.
const LAST_PRICE: [u8; 8] = 231_100_u64.to_le_bytes();

fn journal_of(node: &Node) -> PathBuf {
    node.site.commands().join("journal")
}

/// Cuts the power of a killed node whose last checkpoint came just before its first order. The
/// disk has nothing of the segments after that, and no events.
fn lose_unsynced_pages(node: &Node) {
    let commands = read_log(&node.site.commands()).0;
    lose_pages_from(node, &commands.iter().find(|frame| holds_order(frame)).unwrap().0);
}

/// As [`lose_unsynced_pages`], with the checkpoint just before the last order.
pub(crate) fn lose_pages_from_the_last_order(node: &Node) {
    let commands = read_log(&node.site.commands()).0;
    lose_pages_from(node, &commands.iter().rfind(|frame| holds_order(frame)).unwrap().0);
}

fn lose_pages_from(node: &Node, order: &FrameHeader) {
    lose_from(order.start, &node.site.commands());
    fs::write(node.site.commands().join("positions"), b"").unwrap();
    lose_power(node);
    fs::remove_dir_all(node.site.events()).unwrap();
    let mut control = ControlFile::open(&node.site.disk.join("control/control")).unwrap();
    let mut state = *control.state().unwrap();
    if state.durable > order.start {
        state.durable = order.start;
        state.durable_sequence = order.first_sequence;
    }
    control.store(state).unwrap();
}

/// A lone node that has confirmed two orders, and has lost power.
fn after_a_power_cut() -> Node {
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    let mut alfa = Broker::with_a_bid(&node);
    alfa.bids(100, "ACME", "23.11");
    node.kill9();
    lose_unsynced_pages(&node);
    node
}

fn flip_a_bit_of_the_last_order(node: &Node) {
    let mut journal = fs::read(journal_of(node)).unwrap();
    let at = journal.windows(8).position(|bytes| bytes == LAST_PRICE).unwrap();
    journal[at] ^= 1;
    fs::write(journal_of(node), journal).unwrap();
}

pub(crate) fn must_hear_both_orders(alfa: &mut Broker) {
    alfa.must_hear(&["system S", "accepted #1 B 100 ACME 24.00", "accepted #2 B 100 ACME 23.11"]);
}

#[test]
fn confirmed_orders_return_from_the_journal_and_the_session_goes_on() {
    let mut node = after_a_power_cut();
    let session = control_of(&node).session;
    node.start_again();
    let mut alfa = Broker::login(&node, "ALFA01");
    assert_eq!(alfa.client.session(), session);
    must_hear_both_orders(&mut alfa);
    let books = node.stop_in_order();
    assert_eq!(Replay::equal_to_event_log(&node.site).books(), books);
}

#[test]
fn tools_do_not_take_the_segments_for_the_whole_log() {
    let node = after_a_power_cut();
    let log = node.site.commands();
    let said = succeeds(rialto().args(["log", "verify"]).arg(&log));
    must_say(&said, &["the log continues in its journal up to position"]);
    run(rialto().args(["log", "replay"]).arg(&log)).must_fail_with("is only in this journal");

    flip_a_bit_of_the_last_order(&node);
    run(rialto().args(["log", "verify"]).arg(&log)).must_fail_with("the journal is damaged");
    fs::remove_file(journal_of(&node)).unwrap();
    let control = node.site.disk.join("control/control");
    run(rialto().args(["log", "verify"]).arg(&log).arg("--control").arg(control))
        .must_fail_with("the journal is missing");
}

#[test]
fn a_lone_node_names_a_bad_journal_changes_nothing_and_starts_once_the_file_is_back() {
    let mut node = after_a_power_cut();
    let before = control_of(&node);
    let journal = fs::read(journal_of(&node)).unwrap();
    let segment = fs::read(node.site.commands().join("00000000.seg")).unwrap();
    let must_refuse = |why: &str| {
        let found = fs::read(journal_of(&node)).ok();
        let path = journal_of(&node).display().to_string();
        must_say(&node.fails_to_start(), &[&path, why, "--new-incarnation"]);
        assert!(control_of(&node) == before && fs::read(journal_of(&node)).ok() == found);
        assert!(fs::read(node.site.commands().join("00000000.seg")).unwrap() == segment);
    };

    flip_a_bit_of_the_last_order(&node);
    must_refuse("is damaged after position");
    fs::write(journal_of(&node), &journal[..journal.len() / 2]).unwrap();
    must_refuse("is cut short");
    let other = after_a_power_cut();
    fs::copy(journal_of(&other), journal_of(&node)).unwrap();
    must_refuse("an earlier copy, or of another node");
    fs::remove_file(journal_of(&node)).unwrap();
    must_refuse("is missing");

    fs::write(journal_of(&node), journal).unwrap();
    node.start_again();
    must_hear_both_orders(&mut Broker::login(&node, "ALFA01"));
}

#[test]
fn an_accepted_loss_ends_the_session_and_keeps_the_damaged_journal() {
    let mut node = after_a_power_cut();
    let session = control_of(&node).session;
    flip_a_bit_of_the_last_order(&node);
    let damaged = fs::read(journal_of(&node)).unwrap();
    node.start_again_with(&["--new-incarnation"]);
    assert!(Broker::greeted(&node, "ALFA01").client.session() > session);
    node.stop_in_order();
    Replay::equal_to_event_log(&node.site);
    let mut files = fs::read_dir(node.site.commands()).unwrap().map(|file| file.unwrap().path());
    let kept = files.find(|path| path.to_string_lossy().contains("journal.aside-")).unwrap();
    assert!(fs::read(kept).unwrap() == damaged);
}

#[test]
fn a_journal_is_not_needed_after_a_kill_or_an_orderly_stop() {
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    Broker::with_a_bid(&node).bids(100, "ACME", "23.11");
    node.kill9();
    fs::remove_file(journal_of(&node)).unwrap();
    node.start_again();
    node.site.await_log("the journal is missing; nothing is lost");
    node.stop_in_order();
    fs::remove_file(journal_of(&node)).unwrap();
    lose_power(&node);
    node.start_again();
    must_hear_both_orders(&mut Broker::login(&node, "ALFA01"));
}

#[test]
fn a_journal_that_the_control_file_does_not_count_saves_orders_but_not_the_session() {
    let mut node = after_a_power_cut();
    let before = control_of(&node);
    // A release without journals has stored the state, and so has taken the power cut for a loss.
    let durability = Durability::Memory;
    let earlier = Control { durability, journal: None, ..before };
    ControlFile::open(&node.site.disk.join("control/control")).unwrap().store(earlier).unwrap();
    node.start_again();
    assert!(Broker::greeted(&node, "ALFA01").client.session() > before.session);
    node.stop_in_order();
    let frames = read_log(&node.site.commands()).0;
    assert_eq!(frames.iter().filter(|frame| holds_order(frame)).count(), 2);
}

#[test]
fn a_plain_power_cut_logs_no_error_and_leaves_no_file() {
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    let mut alfa = Broker::with_a_bid(&node);
    alfa.bids(100, "ACME", "23.11");
    node.suspend();
    let [journal, control] = [journal_of(&node), node.site.disk.join("control/control")]
        .map(|path| (fs::read(&path).unwrap(), path));
    let [commands, events] = [node.site.commands(), node.site.events()];
    let confirmed = read_log(&commands).0.len();
    node.signal("CONT");
    for _ in 0..5 {
        alfa.bids(100, "ACME", "23.00");
    }
    node.kill9();
    // The later frames were only appended, and writeback has left holes in both logs.
    let hole = read_log(&commands).0[confirmed + 2].0;
    let event_frames = read_log(&events).0;
    let applied = event_frames.partition_point(|frame| frame.0.index <= confirmed as u64);
    lose_from(event_frames[applied].0.start, &events);
    fs::write(events.join("positions"), b"").unwrap();
    damage_at(&events, event_frames[applied - 2].0.start, |bytes| bytes[..64].fill(0));
    damage_at(&commands, hole.start, |bytes| bytes[..64].fill(0));
    for (bytes, path) in [journal, control] {
        fs::write(path, bytes).unwrap();
    }
    lose_power(&node);

    node.start_again();
    must_hear_both_orders(&mut Broker::login(&node, "ALFA01"));
    node.stop_in_order();
    let said = node.site.log_text();
    assert!(said.contains("removed the last events") && !said.contains("ERROR"), "{said}");
    for entry in [commands, events].iter().flat_map(|log| fs::read_dir(log).unwrap()) {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(!name.contains("cut-at") && !name.contains("aside"), "{name}");
    }
}

#[test]
fn the_journal_repairs_segments_also_before_the_checkpoint() {
    let flip_a_bit = |node: &Node| {
        let frames = read_log(&node.site.commands()).0;
        let (first_order, _) = frames.iter().find(|frame| holds_order(frame)).unwrap();
        damage_at(&node.site.commands(), first_order.start, |bytes| bytes[70] ^= 4);
    };
    let remove = |node: &Node| fs::remove_file(node.site.commands().join("00000000.seg")).unwrap();
    let cases = [(flip_a_bit as fn(&Node), true), (flip_a_bit, false), (remove, true)];
    for (harm, is_power_cut) in cases {
        let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
        node.site.founds = false;
        let mut alfa = Broker::with_a_bid(&node);
        alfa.bids(100, "ACME", "23.11");
        await_checkpoint(&node);
        node.kill9();
        harm(&node);
        if is_power_cut {
            lose_power(&node);
        }
        node.start_again();
        let mut again = Broker::login(&node, "ALFA01");
        assert_eq!(again.client.session(), alfa.client.session());
        must_hear_both_orders(&mut again);
    }
}

#[test]
fn a_node_whose_journal_is_removed_stops_and_loses_nothing_at_a_power_cut() {
    let mut node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    let mut alfa = Broker::with_a_bid(&node);
    alfa.bids(100, "ACME", "23.11");
    fs::remove_file(journal_of(&node)).unwrap();
    node.must_fail();
    must_say(&node.site.log_text(), &["the journal was removed or replaced", "start it again"]);
    lose_power(&node);
    node.start_again();
    let mut again = Broker::login(&node, "ALFA01");
    assert_eq!(again.client.session(), alfa.client.session());
    must_hear_both_orders(&mut again);
}

#[test]
fn a_cluster_survives_a_power_cut_of_all_hosts_with_a_bad_bit_on_one() {
    let mut cluster = Cluster::start(Logs::OnDisk);
    let (leader, mut alfa) = cluster.traded();
    alfa.bids(100, "ACME", "23.11");
    let session = alfa.client.session();
    let last = cluster.counter(leader, "replica.last_index");
    for host in 0..3 {
        cluster.comes_to_have(host, leader);
        let has_it = || cluster.counter(host, "replica.durable_index") > last;
        eventually("each disk has the orders", has_it);
    }
    for node in &mut cluster.nodes {
        node.kill9();
    }
    for node in &cluster.nodes {
        lose_unsynced_pages(node);
    }
    let damaged = (leader + 1) % 3;
    flip_a_bit_of_the_last_order(&cluster.nodes[damaged]);
    let before: Vec<_> = cluster.nodes.iter().map(|node| control_of(node).incarnation).collect();

    for node in &mut cluster.nodes {
        node.launch(&[]);
    }
    let (leader, mut alfa) = cluster.login("ALFA01", session, 1);
    must_hear_both_orders(&mut alfa);
    cluster.nodes[damaged].awaits_ready();
    cluster.comes_to_have(damaged, leader);
    for (host, incarnation) in before.into_iter().enumerate() {
        let expected = incarnation + u32::from(host == damaged);
        assert_eq!(cluster.counter(host, "replica.incarnation"), u64::from(expected));
    }
}

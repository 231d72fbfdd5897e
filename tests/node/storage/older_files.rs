//! An operator puts an earlier copy of the journal, the control file or a segment back. A lone node
//! refuses and changes nothing; a host of a cluster gives up its vote until it has caught up.

use std::fs;

use rialto::event_store::Control;
use rialto_harness::{Broker, Logs, Node, Outcome as _, Setup, eventually, must_say, rialto, run};

use crate::cluster::failover::Cluster;
use crate::replay::read_log;
use crate::storage::journal::{lose_pages_from_the_last_order, must_hear_both_orders};
use crate::storage::one_bad_file::{Files, await_checkpoint, copy_while_running};
use crate::storage::recovery::{control_of, holds_order, lose_power};

const JOURNAL: &str = "logs/commands/journal";
const CONTROL: &str = "control/control";
const SEGMENT: &str = "logs/commands/00000000.seg";

fn start(logs: Logs) -> Node {
    let mut node = Node::start_with(&Setup { logs, ..Setup::default() });
    node.site.founds = false;
    node
}

/// Puts an earlier file back, which the start and `log verify` must refuse, and then the right one.
#[track_caller]
fn must_refuse(node: &Node, earlier: &Files, path: &str, why: &str) {
    let right = Files::of(&node.site);
    earlier.put_back(&node.site, path);
    let found = Files::of(&node.site);
    let remedy =
        ["an earlier copy will not do", "--new-incarnation", "may lose its last confirmed"];
    let said = node.fails_to_start();
    must_say(&said, &[why]);
    must_say(&said, &remedy);
    let mut verify = rialto();
    verify.args(["log", "verify"]).arg(node.site.commands());
    run(verify.arg("--control").arg(node.site.disk.join(CONTROL))).must_fail_with(why);
    assert!(Files::of(&node.site).differences(&found).is_empty());
    right.put_back(&node.site, path);
}

#[test]
fn a_journal_from_before_the_last_checkpoint_is_refused() {
    let mut node = start(Logs::OnDisk);
    let earlier = copy_while_running(&node);
    let mut alfa = Broker::with_a_bid(&node);
    await_checkpoint(&node);
    alfa.bids(100, "ACME", "23.11");
    node.kill9();
    lose_pages_from_the_last_order(&node);

    must_refuse(&node, &earlier, JOURNAL, "the journal is an earlier copy");
    node.start_again();
    must_hear_both_orders(&mut Broker::login(&node, "ALFA01"));
}

#[test]
fn a_journal_of_the_last_second_is_refused_if_the_disk_has_later_events() {
    let mut node = start(Logs::OnDisk);
    let mut alfa = Broker::with_a_bid(&node);
    let earlier = copy_while_running(&node);
    alfa.bids(100, "ACME", "23.11");
    node.kill9();
    earlier.put_back(&node.site, CONTROL);
    earlier.put_back(&node.site, SEGMENT);
    lose_power(&node);

    let commands = node.site.commands().display().to_string();
    earlier.put_back(&node.site, JOURNAL);
    let found = Files::of(&node.site);
    must_say(&node.fails_to_start(), &["has events of commands", &commands, "--new-incarnation"]);
    assert!(Files::of(&node.site).differences(&found).is_empty());
}

/// A node that has lost power in its second run, and its files at the orderly stop of the first.
fn power_cut_in_the_second_run() -> (Node, Files) {
    let mut node = start(Logs::OnDisk);
    drop(Broker::with_a_bid(&node));
    node.stop_in_order();
    let stopped = Files::of(&node.site);
    node.start_again();
    let mut alfa = Broker::login_at(&node, "ALFA01", 0).unwrap();
    alfa.next_ref = 2;
    alfa.bids(100, "ACME", "23.11");
    node.kill9();
    lose_pages_from_the_last_order(&node);
    (node, stopped)
}

#[test]
fn a_control_file_of_the_last_orderly_stop_is_refused() {
    let (mut node, stopped) = power_cut_in_the_second_run();
    must_refuse(&node, &stopped, CONTROL, "the control file is older than the log");
    must_refuse(&node, &stopped, JOURNAL, "do not belong together");
    // Also if only the journal has frames of the second run.
    stopped.put_back(&node.site, SEGMENT);
    must_refuse(&node, &stopped, CONTROL, "do not belong together");
    node.start_again();
    must_hear_both_orders(&mut Broker::login(&node, "ALFA01"));
}

#[test]
fn an_accepted_older_control_file_costs_the_session_but_no_order_of_the_journal() {
    let (mut node, stopped) = power_cut_in_the_second_run();
    let before = control_of(&node);
    let journal = fs::read(node.site.disk.join(JOURNAL)).unwrap();
    stopped.put_back(&node.site, CONTROL);
    node.start_again_with(&["--new-incarnation"]);
    node.stop_in_order();

    let Control { session, term, .. } = control_of(&node);
    assert!(session > before.session && term > before.term);
    let frames = read_log(&node.site.commands()).0;
    assert_eq!(frames.iter().filter(|frame| holds_order(frame)).count(), 2);
    let mut files = fs::read_dir(node.site.commands()).unwrap().map(|file| file.unwrap().path());
    let kept = files.find(|path| path.to_string_lossy().contains("journal.aside-")).unwrap();
    assert!(fs::read(kept).unwrap() == journal);
}

#[test]
fn with_memory_a_control_file_of_the_last_night_is_refused() {
    let mut node = start(Logs::BehindOnDisk);
    let recorded = |node: &Node| Control::read(&node.site.disk.join(CONTROL)).unwrap();
    node.market(&["day-end"]).must_succeed();
    eventually("commits wait for the disk", || recorded(&node).counting_journal().is_some());
    let at_night = copy_while_running(&node);
    node.market(&["day-start"]).must_succeed();
    eventually("commits count in memory", || {
        !rialto::event_store::JournaledEnd::is_left_open(&node.site.commands())
    });
    drop(Broker::with_a_bid(&node));
    node.kill9();
    lose_power(&node);
    must_refuse(&node, &at_night, CONTROL, "do not belong together");
}

#[test]
fn a_control_file_with_two_damaged_slots_is_kept_when_its_loss_is_accepted() {
    let mut node = start(Logs::OnDisk);
    let session = Broker::with_a_bid(&node).client.session();
    node.stop_in_order();
    fs::write(node.site.disk.join(CONTROL), [1; 8_192]).unwrap();
    must_say(&node.fails_to_start(), &["both slots", "--new-incarnation"]);
    node.start_again_with(&["--new-incarnation"]);
    assert!(Broker::greeted(&node, "ALFA01").client.session() > session);
    let mut files = fs::read_dir(node.site.disk.join("control")).unwrap();
    assert!(files.any(|file| file.unwrap().file_name().to_string_lossy().contains(".aside-")));
}

/// A follower loses power in its second run, which has no election. It gets `path` back from the
/// orderly stop of its first run, or from early in the second. Returns whether it keeps its
/// incarnation. In either case it catches up and votes.
fn follower_keeps_incarnation(path: &str, is_of_first_run: bool) -> bool {
    let mut cluster = Cluster::steady(Logs::OnDisk);
    let (leader, mut alfa) = cluster.traded();
    let follower = (leader + 1) % 3;
    cluster.comes_to_have(follower, leader);
    cluster.nodes[follower].stop_in_order();
    let mut earlier = Files::of(&cluster.nodes[follower].site);
    cluster.restart_behind(follower, leader);
    if !is_of_first_run {
        earlier = copy_while_running(&cluster.nodes[follower]);
    }
    alfa.bids(100, "ACME", "23.11");
    cluster.comes_to_have(follower, leader);
    let node = &mut cluster.nodes[follower];
    await_checkpoint(node);
    node.kill9();
    let incarnation = control_of(node).incarnation;
    earlier.put_back(&node.site, path);
    lose_power(node);
    let logged = node.site.log_text().len();

    cluster.rejoin(follower, &[]);
    cluster.comes_to_have(follower, leader);
    let log = cluster.nodes[follower].site.log_text().split_off(logged);
    let start = log.lines().find(|line| line.contains("starting as a node of the cluster"));
    start.unwrap().contains(&format!(".{incarnation} incarnation=continues"))
}

#[test]
fn a_follower_with_an_earlier_journal_gives_up_its_vote() {
    assert!(!follower_keeps_incarnation(JOURNAL, false));
}

#[test]
fn a_follower_with_an_earlier_control_file_gives_up_its_vote() {
    assert!(!follower_keeps_incarnation(CONTROL, true));
}

#[test]
fn a_follower_with_an_earlier_segment_keeps_its_vote_if_its_journal_has_the_rest() {
    assert!(follower_keeps_incarnation(SEGMENT, true));
}

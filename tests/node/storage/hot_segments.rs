//! The newest segments of both logs are in memory, and the disk has them a little later.

use std::path::PathBuf;
use std::{fs, thread};

use rialto::sys::log_memory::remove_hot_segments;
use rialto_harness::{
    Broker, Logs, Node, Setup, Site, Small, eventually, fails, must_say, rialto, run,
};

use crate::cluster::health::doctor_command;
use crate::replay::{Replay, read_log};
use crate::storage::failed_sync::give_bad_disk_for;
use crate::storage::recovery::control_of;
use crate::storage::retention::Flood;
use crate::storage::snapshots::snapshots_of;

const MIB: u64 = 1 << 20;
const FIRST_BID: [&str; 2] = ["system S", "accepted #1 B 100 ACME 24.00"];

fn site(logs: Logs) -> Site {
    Site::new(&Setup { logs, segment_mib: 1, ..Setup::default() })
}

/// A node that has confirmed the order of [`FIRST_BID`].
fn with_a_bid(site: Site) -> Node {
    let node = Node::start_at(site);
    Broker::greeted(&node, "ALFA01").bids(100, "ACME", "24.00");
    node
}

fn hot_directories(site: &Site) -> [PathBuf; 2] {
    [site.commands(), site.events()].map(|log| log.join("hot").read_link().unwrap())
}

#[test]
fn hot_segments_outlive_a_kill_and_leave_with_an_orderly_stop() {
    for logs in [Logs::BehindOnDisk, Logs::OnDisk] {
        let mut node = with_a_bid(site(logs));
        let directories = hot_directories(&node.site);
        node.kill9();
        let session = control_of(&node).session;
        assert!(directories.iter().all(|it| it.starts_with("/dev/shm") && it.exists()));

        node.start_again();
        Broker::login(&node, "ALFA01").must_hear(&FIRST_BID);
        node.stop_in_order();
        assert_eq!(control_of(&node).session, session);
        assert!(directories.iter().all(|directory| !directory.exists()));
        Replay::equal_to_event_log(&node.site);
    }
}

#[test]
fn losing_the_hot_segments_of_a_killed_node_counts_as_a_power_cut() {
    for logs in [Logs::BehindOnDisk, Logs::OnDisk] {
        let mut node = with_a_bid(site(logs));
        eventually("the market is durable", || node.stat("durable.position") > 64);
        node.kill9();
        let session = control_of(&node).session;
        remove_hot_segments(&node.site.disk);
        for question in [["book", "ACME"], ["market", "export"], ["market", "show"]] {
            let mut command = rialto();
            command.args(question).arg("--config").arg(node.site.config());
            let said = fails(&mut command);
            // The journal names the loss first if the kill has come before the segment's write.
            let is_journaled = logs == Logs::OnDisk && said.contains("is only in this journal");
            assert!(is_journaled || said.contains("may lack its last frames"), "{said}");
            must_say(&said, &["start the node"]);
        }
        let (_, dump) = run(rialto().args(["log", "dump"]).arg(node.site.logs.join("commands")));
        must_say(&dump, &["warning: the log in", "may lack its last frames"]);

        node.start_again();
        if logs == Logs::OnDisk {
            Broker::login(&node, "ALFA01").must_hear(&FIRST_BID);
        }
        node.stop_in_order();
        assert_eq!(control_of(&node).session == session, logs == Logs::OnDisk);
        Replay::equal_to_event_log(&node.site);
    }
}

#[test]
fn an_earlier_copy_of_the_positions_file_loses_no_order_of_a_killed_node() {
    for logs in [Logs::BehindOnDisk, Logs::OnDisk] {
        let mut node = with_a_bid(site(logs));
        let commands = node.site.commands();
        let earlier = fs::read(commands.join("positions")).unwrap();
        Flood::login(&node, 0).burst();
        node.kill9();
        let session = control_of(&node).session;
        let confirmed = read_log(&commands).0;
        fs::write(commands.join("positions"), earlier).unwrap();
        // The event log would tell of the orders, too.
        fs::remove_dir_all(&hot_directories(&node.site)[1]).unwrap();

        node.start_again();
        node.stop_in_order();
        let is_whole = read_log(&commands).0.starts_with(&confirmed);
        // If a checkpoint has passed the copy, the start takes it for a power cut.
        assert!(is_whole || control_of(&node).session > session && logs == Logs::BehindOnDisk);
        Replay::equal_to_event_log(&node.site);
    }
}

#[test]
fn a_node_whose_hot_segments_are_removed_stops_in_order_and_loses_nothing() {
    let mut node = with_a_bid(site(Logs::BehindOnDisk));
    remove_hot_segments(&node.site.disk);
    node.must_fail();
    must_say(&node.site.log_text(), &["were removed while the node ran", "RemoveIPC"]);
    assert!(control_of(&node).clean);
    node.start_again();
    Broker::login(&node, "ALFA01").must_hear(&FIRST_BID);
}

#[test]
fn without_room_in_memory_the_node_trades_and_the_doctor_warns() {
    let small = Some(Small::Snapshots { kib: 65_536 });
    let site = Site::new(&Setup { logs: Logs::OnDisk, small, ..Setup::default() });
    let tmpfs = site.logs.join("snapshots");
    site.configure(&format!("logs.hot_directory = '{}'", tmpfs.display()));
    let mut node = with_a_bid(site);
    eventually("the doctor warns", || {
        run(&mut doctor_command(&node)).1.contains("hot segments beside the logs: 4")
    });
    node.crash_and_restart();
    Broker::login(&node, "ALFA01").must_hear(&FIRST_BID);
}

#[test]
fn a_directory_for_hot_segments_that_is_not_in_memory_is_refused() {
    let site = site(Logs::OnDisk);
    for wrong in [site.disk.to_path_buf(), site.disk.join("missing"), "/dev/null".into()] {
        site.configure(&format!("logs.hot_directory = '{}'", wrong.display()));
        must_say(
            &fails(&mut site.command()),
            &["logs.hot_directory", "not a directory on a tmpfs"],
        );
    }
}

#[test]
fn a_node_starts_after_a_reboot_has_removed_its_directory_for_hot_segments() {
    let site = site(Logs::OnDisk);
    site.configure("logs.hot_directory = '/dev/shm/removed/by/a/reboot'");
    let node = with_a_bid(site);
    node.site.await_log("the hot segments lie beside the log instead");
}

#[test]
fn while_the_disk_stands_orders_wait_at_the_limit_and_then_all_are_answered() {
    for log in ["commands", "events"] {
        let mut site = site(Logs::BehindOnDisk);
        site.configure("logs.hot_limit_mib = 8");
        let [_, stalls] = give_bad_disk_for(&mut site, log);
        let mut node = Node::start_at(site);
        let mut flood = Flood::login(&node, 0);
        let behind = format!("hot.{log}_behind_bytes");
        fs::write(&stalls, "").unwrap();
        thread::scope(|scope| {
            let broker = scope.spawn(|| {
                while stalls.exists() {
                    flood.burst();
                }
            });
            eventually("the log is at its limit", || node.stat(&behind) > 3 * MIB + MIB / 2);
            let cycles = node.stat("thread.order_entry.cycles");
            eventually("the order thread goes on", || {
                node.stat("thread.order_entry.cycles") > cycles + 500
            });
            assert!(node.stat(&behind) <= 4 * MIB && node.stat("hot.bytes") <= 8 * MIB);
            fs::remove_file(&stalls).unwrap();
            broker.join().unwrap();
        });
        node.stop_in_order();
        Replay::equal_to_event_log(&node.site);
    }
}

#[test]
fn a_failed_sync_of_the_events_stops_the_node_and_loses_nothing() {
    let mut site = site(Logs::BehindOnDisk);
    let [failing, _] = give_bad_disk_for(&mut site, "events");
    let mut node = with_a_bid(site);
    fs::write(&failing, "").unwrap();
    node.must_fail();
    must_say(&node.site.log_text(), &["events/00000000.seg: the disk did not take"]);
    let session = control_of(&node).session;

    fs::remove_file(failing).unwrap();
    node.start_again();
    Broker::login(&node, "ALFA01").must_hear(&FIRST_BID);
    node.stop_in_order();
    assert_eq!(control_of(&node).session, session);
    Replay::equal_to_event_log(&node.site);
}

#[test]
fn a_snapshot_waits_until_the_disk_has_its_events() {
    let setup = Setup { logs: Logs::OnDisk, snapshot_every: 2_000, ..Setup::default() };
    let mut site = Site::new(&setup);
    let [_, stalls] = give_bad_disk_for(&mut site, "events");
    let node = Node::start_at(site);
    fs::write(&stalls, "").unwrap();
    let mut flood = Flood::login(&node, 0);
    while flood.number < 4_000 {
        flood.burst();
    }
    // Two checkpoints pass, so the commands are durable, and the shadow engine has had its time.
    for _ in 0..2 {
        let durable = node.stat("durable.position");
        eventually("there is a checkpoint", || node.stat("durable.position") > durable);
    }
    assert_eq!(snapshots_of(&node.site), [] as [PathBuf; 0]);
    fs::remove_file(stalls).unwrap();
    eventually("there is a snapshot", || !snapshots_of(&node.site).is_empty());
}

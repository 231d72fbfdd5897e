//! Sectors of a log that the disk refuses to read.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto::event_store::{Reader, write_out};
use rialto_harness::process::mappings;
use rialto_harness::{
    Broker, Logs, Node, STEADY_MS, Setup, eventually, fails, must_say, rialto, succeeds,
};

use crate::cluster::failover::Cluster;
use crate::cluster::images;
use crate::replay::{first_hot_segment, read_log};
use crate::storage::bad_disk::{BadSector, in_mount_namespace};
use crate::storage::recovery::{control_of, durable_now};
use crate::storage::retention::{self, Flood};

const SEGMENT_BYTES: u64 = 1 << 20;
/// An offset among the frames of a full segment.
const MIDDLE: u64 = 500_000;

fn setup() -> Setup {
    Setup { logs: Logs::BehindOnDisk, segment_mib: 1, ..Setup::default() }
}

fn first_segment(log: &Path) -> PathBuf {
    log.join("00000000.seg")
}

/// The end of the last frame.
fn end_of(log: &Path) -> u64 {
    let last = read_log(log).0.last().unwrap().0;
    last.start.0 + last.frame_bytes()
}

/// Enters orders until both logs have left their first `count` segments.
fn fill(node: &Node, count: u64) {
    let mut flood = Flood::login(node, 0);
    while end_of(&node.site.commands()).min(end_of(&node.site.events())) < count * SEGMENT_BYTES {
        flood.burst();
    }
}

/// A cluster in which all hosts have the same `count` full segments, and its leader.
fn filled_cluster(count: u64) -> (Cluster, usize) {
    let cluster = Cluster::new("", [STEADY_MS; 2], &setup());
    let leader = cluster.traded().0;
    fill(&cluster.nodes[leader], count);
    (0..3).for_each(|at| cluster.comes_to_have(at, leader));
    (cluster, leader)
}

/// Kills a node, and leaves its frames only in the files of the segments.
fn kill_without_hot_segments(node: &mut Node) {
    node.kill9();
    for log in [node.site.commands(), node.site.events()] {
        write_out(&log, 0).unwrap();
    }
}

/// Copies the command log of a stopped node.
fn copy_commands(node: &Node) -> PathBuf {
    let copy = node.site.disk.join("copy");
    succeeds(Command::new("cp").arg("-r").args([&node.site.commands(), &copy]));
    fs::remove_file(copy.join("positions")).unwrap();
    copy
}

fn log_command(words: &[&str], log: &Path) -> Command {
    let mut command = rialto();
    command.arg("log").args(words).arg(log);
    command
}

#[test]
fn a_lone_host_removes_nothing_and_is_repaired_from_a_copy() {
    in_mount_namespace(|| {
        let mut node = Node::start_with(&setup());
        drop(Broker::with_a_bid(&node));
        kill_without_hot_segments(&mut node);
        let (commands, copy) = (node.site.commands(), copy_commands(&node));
        let sound = fs::read(first_segment(&commands)).unwrap();
        // The block with the log's end, and the one with the segment's header.
        for offset in [end_of(&commands) - 1, 0] {
            let sector = BadSector::at(&first_segment(&commands), offset);
            let file = sector.file();
            must_say(&node.fails_to_start(), &[&file, "unreadable sector", "rialto log repair"]);
            must_say(&fails(&mut log_command(&["verify"], &commands)), &[&file]);
            must_say(&fails(&mut log_command(&["dump"], &commands)), &[&file]);
            let mut from_damaged = log_command(&["repair"], &copy);
            must_say(&fails(from_damaged.arg("--from").arg(&commands)), &[&file]);
            assert!(!sector.is_replaced());
            drop(sector);
            assert!(fs::read(first_segment(&commands)).unwrap() == sound);
        }
        let sector = BadSector::at(&first_segment(&commands), end_of(&commands) - 1);
        let repaired = succeeds(log_command(&["repair"], &commands).arg("--from").arg(&copy));
        must_say(&repaired, &[&sector.file()]);
        assert!(sector.is_replaced() && fs::read(first_segment(&commands)).unwrap() == sound);
        node.start_again();
        Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    });
}

#[test]
fn a_start_after_a_kill_repairs_a_sector_from_the_hot_segment() {
    in_mount_namespace(|| {
        let mut node = Node::start_with(&setup());
        drop(Broker::with_a_bid(&node));
        let commands = node.site.commands();
        let mut flood = Flood::login(&node, 0);
        while end_of(&commands) < SEGMENT_BYTES + 1_000 {
            flood.burst();
        }
        eventually("it is durable", || durable_now(&node).0 > SEGMENT_BYTES);
        node.kill9();
        let sector = BadSector::at(&first_segment(&commands), MIDDLE);
        node.start_again();
        assert!(sector.is_replaced());
        Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    });
}

#[test]
fn a_start_overwrites_sectors_that_hold_no_frame() {
    in_mount_namespace(|| {
        let mut node = Node::start_with(&setup());
        drop(Broker::with_a_bid(&node));
        node.stop_in_order();
        let commands = node.site.commands();
        let blank = BadSector::at(&first_segment(&commands), end_of(&commands) + 8_192);
        let positions = BadSector::at(&commands.join("positions"), 0);
        must_say(&succeeds(&mut log_command(&["verify"], &commands)), &[&blank.file()]);
        node.start_again();
        assert!(blank.is_replaced() && positions.is_replaced());
        Broker::login(&node, "ALFA01").must_hear(&["system S", "accepted #1 B 100 ACME 24.00"]);
    });
}

#[test]
fn a_start_repairs_either_log_and_keeps_its_incarnation() {
    in_mount_namespace(|| {
        let (mut cluster, leader) = filled_cluster(1);
        let at = (leader + 1) % 3;
        let node = &mut cluster.nodes[at];
        kill_without_hot_segments(node);
        let incarnation = control_of(node).incarnation;
        let sectors = [node.site.commands(), node.site.events()]
            .map(|log| BadSector::at(&first_segment(&log), MIDDLE));
        node.start_again();
        for sector in &sectors {
            node.site.await_log(&sector.file());
        }
        assert!(sectors[0].is_replaced());
        drop(sectors);
        cluster.comes_to_have(at, leader);
        assert_eq!(cluster.counter(at, "replica.incarnation"), u64::from(incarnation));
    });
}

#[test]
fn a_leader_repairs_a_sector_that_a_joining_host_needs() {
    in_mount_namespace(|| {
        let (mut cluster, leader) = filled_cluster(3);
        let node = &cluster.nodes[leader];
        let segment = first_segment(&node.site.commands());
        eventually("the leader has unmapped the segment", || {
            mappings(node.process_id()).all(|mapping| mapping.file.as_ref() != Some(&segment))
        });
        let sector = BadSector::at(&segment, MIDDLE);
        let learner = cluster.start_learner();
        eventually("the sector is written", || sector.is_replaced());
        cluster.nodes[leader].site.await_log(&sector.file());
        drop(sector);
        cluster.comes_to_have(learner, leader);
    });
}

#[test]
fn a_host_repairs_a_sector_of_the_events_that_it_sends_in_an_image() {
    in_mount_namespace(|| {
        let mut cluster = images::cluster(&Setup { logs: setup().logs, ..retention::setup() });
        let mut flood = Flood::login(&cluster.nodes[0], images::flood(&cluster, 0));
        let is_hot = |node: &Node| Reader::open(&node.site.events()).unwrap().hot_start().0 == 0;
        while cluster.nodes.iter().any(is_hot) {
            flood.burst();
        }
        // Any host may be the sender. Each has its sector in another place.
        let spoil = |(node, offset): (&Node, u64)| {
            BadSector::at(&first_segment(&node.site.events()), offset)
        };
        let offsets = [100_000, 400_000, 700_000];
        let sectors: Vec<_> = cluster.nodes.iter().zip(offsets).map(spoil).collect();
        let learner = cluster.start_learner();
        cluster.nodes[learner].site.await_log("begins with an image");
        assert!(sectors.iter().any(BadSector::is_replaced));
    });
}

#[test]
fn a_process_that_cannot_read_a_recent_page_names_the_file() {
    let mut node = Node::start_with(&setup());
    let segment = first_hot_segment(&node.site.commands());
    File::options().write(true).open(&segment).unwrap().set_len(0).unwrap();
    node.site.await_log(&format!("{}: cannot read a mapped page", segment.display()));
    eventually("the node ends", || !node.is_running());
}

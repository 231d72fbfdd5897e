//! Hosts of a cluster whose logs are damaged.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use rialto::event_store::{Control, ControlFile, Reader, Snapshots};
use rialto::types::Position;
use rialto_harness::{Logs, Node, Outcome as _, QUICK_MS, Setup, eventually, must_say, wait_for};

use crate::cluster::failover::Cluster;
use crate::replay::{damage_at, first_hot_segment, read_log};
use crate::storage::recovery::{control_of, lose_power};
use crate::storage::retention::{self, Flood, first_is_gone};
use crate::storage::snapshots::snapshots_of;

#[test]
fn a_running_leader_repairs_what_another_program_cannot_read() {
    let cluster = Cluster::steady(Logs::BehindOnDisk);
    let (leader, mut alfa) = cluster.traded();
    (0..3).for_each(|at| cluster.comes_to_have(at, leader));
    let events = cluster.nodes[leader].site.events();
    let (segment, bytes) = (first_hot_segment(&events), 64..512);
    let sound = fs::read(&segment).unwrap()[bytes.clone()].to_vec();
    File::options().write(true).open(&segment).unwrap().write_all_at(&[0; 448], 64).unwrap();
    let mut reader = Reader::open(&events).unwrap();
    eventually("the frame can be read", || reader.next_frame().is_ok());
    eventually("the repair is counted", || cluster.counter(leader, "health.log_repairs") == 1);
    assert_eq!(fs::read(&segment).unwrap()[bytes], sound);
    alfa.bids(100, "ACME", "24.01");
    cluster.stop();
}

#[test]
fn hosts_that_cannot_start_repair_each_other() {
    let mut cluster = Cluster::start(Logs::BehindOnDisk);
    let (leader, _alfa) = cluster.traded();
    (0..3).for_each(|at| cluster.comes_to_have(at, leader));
    cluster.nodes.iter_mut().for_each(Node::kill9);
    for (at, node) in cluster.nodes.iter().enumerate() {
        let commands = node.site.commands();
        damage_at(&commands, read_log(&commands).0[at + 1].0.start, |bytes| bytes[8] ^= 4);
    }
    cluster.nodes.iter_mut().for_each(|node| node.launch(&[]));
    eventually("all have started", || {
        // As systemd does.
        for node in &mut cluster.nodes {
            if !node.is_running() {
                node.must_fail();
                node.launch(&[]);
            }
        }
        (0..3).all(|at| cluster.counter_if_any(at, "health.log_repairs") == Some(1))
    });
    let leader = cluster.greeted().0;
    (0..3).for_each(|at| cluster.comes_to_have(at, leader));
    cluster.stop();
}

#[test]
fn without_the_others_a_damaged_log_is_refused_and_a_new_incarnation_copies_it_later() {
    let mut cluster = Cluster::steady(Logs::BehindOnDisk);
    let (leader, _alfa) = cluster.traded();
    let (damaged, others) = ((leader + 1) % 3, [leader, (leader + 2) % 3]);
    cluster.comes_to_have(damaged, leader);
    cluster.nodes[damaged].kill9();
    let at = cluster.flip_a_bit(damaged).to_string();
    for other in others {
        cluster.nodes[other].suspend();
    }
    must_say(&cluster.nodes[damaged].fails_to_start(), &[&at, "no other host has sent its copy"]);
    for other in others {
        cluster.nodes[other].signal("CONT");
    }
    cluster.rejoin(damaged, &["--new-incarnation"]);
    cluster.comes_to_have(damaged, leader);
    cluster.stop();
}

/// A cluster with a follower that has lost its power, when its control file was five frames behind
/// its log.
struct PowerCut {
    cluster: Cluster,
    follower: usize,
    incarnation: u32,
    /// The starts of the follower's last ten frames, and the end of its log.
    starts: Vec<Position>,
}

impl PowerCut {
    /// The place in `starts` of the durable position.
    const DURABLE: usize = 5;

    /// Only the segments have the follower's frames, as under a release without journals.
    fn new() -> Self {
        let cut = Self::with_journal();
        let node = &cut.cluster.nodes[cut.follower];
        let state = Control { journal: None, ..control_of(node) };
        ControlFile::open(&node.site.disk.join("control/control")).unwrap().store(state).unwrap();
        cut
    }

    fn with_journal() -> Self {
        let mut cluster = Cluster::steady(Logs::OnDisk);
        let (leader, mut alfa) = cluster.traded();
        for _ in 0..10 {
            alfa.bids(100, "ACME", "24.00");
        }
        let follower = (leader + 1) % 3;
        cluster.comes_to_have(follower, leader);
        let node = &mut cluster.nodes[follower];
        node.kill9();
        lose_power(node);
        node.site.configure(&format!("cluster.election_ms = {QUICK_MS}"));
        let frames = read_log(&node.site.commands()).0;
        let headers: Vec<_> = frames[frames.len() - 10..].iter().map(|frame| frame.0).collect();
        let end = headers[9].start.plus(headers[9].frame_bytes());
        let starts = headers.iter().map(|header| header.start).chain([end]).collect();
        let (was, next) = (control_of(node), headers[Self::DURABLE]);
        let state = Control { durable: next.start, durable_sequence: next.first_sequence, ..was };
        ControlFile::open(&node.site.disk.join("control/control")).unwrap().store(state).unwrap();
        // The leader serves only committed frames for a repair.
        let committed = || cluster.counter(leader, "replica.committed_index");
        eventually("the leader has committed them", || committed() >= headers[9].index);
        Self { cluster, follower, incarnation: was.incarnation, starts }
    }

    /// Blanks these of the last ten frames.
    fn blank(&self, frames: Range<usize>) {
        let Range { start, end } = self.starts[frames.start]..self.starts[frames.end];
        let bytes = usize::try_from(end.0 - start.0).unwrap();
        let commands = self.cluster.nodes[self.follower].site.commands();
        damage_at(&commands, start, |rest| rest[..bytes].fill(0));
    }

    /// Starts the follower, and waits until it votes. Returns whether it has started in its old
    /// incarnation: later the leader, which still runs, may tell it of the frames that it lacks.
    fn keeps_incarnation(mut self) -> bool {
        const START: &str = "starting as a node of the cluster";
        let earlier = self.cluster.nodes[self.follower].site.log_text().matches(START).count();
        self.cluster.rejoin(self.follower, &[]);
        let site = &self.cluster.nodes[self.follower].site;
        let start = wait_for("the start is logged", || {
            let log = site.log_text();
            log.lines().filter(|line| line.contains(START)).nth(earlier).map(str::to_owned)
        });
        start.contains(&format!(".{} incarnation=continues", self.incarnation))
    }
}

#[test]
fn damage_from_before_the_durable_position_to_the_end_costs_the_incarnation() {
    let cut = PowerCut::new();
    cut.blank(PowerCut::DURABLE - 1..10);
    assert!(!cut.keeps_incarnation());
}

#[test]
fn damage_up_to_the_end_keeps_the_incarnation_if_the_journal_has_that_end() {
    let cut = PowerCut::with_journal();
    cut.blank(PowerCut::DURABLE - 1..10);
    assert!(cut.keeps_incarnation());
}

#[test]
fn a_torn_write_keeps_the_incarnation_also_beside_earlier_damage() {
    let cut = PowerCut::new();
    cut.blank(1..3);
    cut.blank(PowerCut::DURABLE..10);
    assert!(cut.keeps_incarnation());
}

#[test]
fn damage_across_the_durable_position_keeps_the_incarnation_if_it_is_repaired_whole() {
    let cut = PowerCut::new();
    cut.blank(PowerCut::DURABLE - 2..8);
    assert!(cut.keeps_incarnation());
}

#[test]
fn damage_across_the_durable_position_costs_the_incarnation_if_a_gap_stays() {
    let cut = PowerCut::new();
    cut.blank(PowerCut::DURABLE - 2..8);
    // The other hosts serve no frames after the durable position, as if they lacked them.
    let others = (0..3).filter(|at| *at != cut.follower).map(|at| &cut.cluster.nodes[at]);
    for node in others {
        let segment = first_hot_segment(&node.site.commands());
        let mut bytes = fs::read(&segment).unwrap();
        bytes[usize::try_from(cut.starts[PowerCut::DURABLE].0).unwrap()] ^= 1;
        // A new file, so that the node keeps its mapping of the sound one.
        fs::remove_file(&segment).and_then(|()| fs::write(&segment, bytes)).unwrap();
    }
    assert!(!cut.keeps_incarnation());
}

#[test]
fn a_log_whose_end_is_repaired_by_hand_does_not_vote_either() {
    let cut = PowerCut::new();
    let node = &cut.cluster.nodes[cut.follower];
    let segment = node.site.commands().join("00000000.seg");
    cut.blank(PowerCut::DURABLE..10);
    let durable_part = fs::read(&segment).unwrap();
    cut.blank(PowerCut::DURABLE - 1..10);
    let others = || (0..3).filter(|at| *at != cut.follower).map(|at| &cut.cluster.nodes[at]);
    others().for_each(Node::suspend);
    must_say(&node.fails_to_start(), &["hides what this host has acknowledged"]);
    others().for_each(|node| node.signal("CONT"));
    fs::write(&segment, durable_part).unwrap();
    assert!(!cut.keeps_incarnation());
}

#[test]
fn a_host_joins_by_an_image_that_leaves_out_damage_which_nobody_can_repair() {
    let mut cluster = Cluster::unstarted("");
    let setup = Setup { logs: Logs::BehindOnDisk, ..retention::setup() };
    let [founder, joining] = [1, 2].map(|host| {
        let site = cluster.site(&Setup { host, ..setup }, QUICK_MS, [&[1], &[2]]);
        // No day is archived, so nothing is retired, and an image would have both whole logs.
        site.configure(&format!("retention.archive = '{}'", site.disk.join("archive").display()));
        site
    });
    cluster.nodes.push(Node::start_at(founder));
    let only = &cluster.nodes[0];
    let logs = [only.site.commands(), only.site.events()];
    let fill_to = |segment: u64| {
        let mut flood = Flood::login(only, 0);
        let is_filled = |log: &PathBuf| Reader::open(log).unwrap().committed().0 > segment << 20;
        while !logs.iter().all(is_filled) {
            flood.burst();
        }
    };
    fill_to(1);
    for command in ["day-end", "day-start"] {
        only.market(&[command]).must_succeed();
    }
    fill_to(5);
    eventually("a snapshot is far after the damage", || {
        let mut marks = snapshots_of(&only.site).into_iter().flat_map(|it| Snapshots::mark(&it));
        marks.any(|mark| mark.commands.end.0 > 4 << 20)
    });
    for log in &logs {
        let segment = File::options().write(true).open(log.join("00000000.seg")).unwrap();
        segment.write_all_at(&[0; 4_096], 300_000).unwrap();
    }
    let committed = cluster.counter(0, "replica.committed_index");
    cluster.nodes.push(Node::launch_at(joining));
    let joined = &cluster.nodes[1].site;
    joined.await_log("begins with an image");
    eventually("the host catches up", || {
        cluster.counter_if_any(1, "replica.committed_index") >= Some(committed)
    });
    assert!(first_is_gone(&joined.commands()) && first_is_gone(&joined.events()));
    assert!(!logs.iter().any(|log| first_is_gone(log)));
}

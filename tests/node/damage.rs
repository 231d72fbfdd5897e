//! Hosts of a cluster whose logs are damaged.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;

use rialto_site::{Logs, Node, eventually, must_say};

use crate::cluster::Cluster;
use crate::replay::{damage_at, read_log};

#[test]
fn a_running_leader_repairs_what_another_program_cannot_read() {
    let cluster = Cluster::steady(Logs::BehindOnDisk);
    let (leader, mut alfa) = cluster.traded();
    (0..3).for_each(|at| cluster.comes_to_have(at, leader));
    let events = cluster.nodes[leader].site.events();
    let (segment, bytes) = (events.join("00000000.seg"), 64..512);
    let sound = fs::read(&segment).unwrap()[bytes.clone()].to_vec();
    File::options().write(true).open(&segment).unwrap().write_all_at(&[0; 448], 64).unwrap();
    let mut reader = rialto::event_store::Reader::open(&events).unwrap();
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

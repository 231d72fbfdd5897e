//! A disk that stands still delays answers, and does nothing worse.

use std::fs::{self, File, FileTimes};
use std::path::PathBuf;
use std::process::Command;
use std::time::SystemTime;

use rialto_harness::{Broker, Logs, Node, Setup, Site, eventually, run, succeeds};

use crate::cluster::failover::Cluster;
use crate::cluster::health::{doctor_command, in_lab_with, is_in_lab};
use crate::storage::failed_sync::give_bad_disk;

/// A lone node whose commits wait for its disk, which stands still while the returned file exists.
fn lone_node(grace_ms: u32) -> (Node, PathBuf) {
    rialto_harness::keep_users_deadlines();
    let mut site = Site::new(&Setup { logs: Logs::OnDisk, grace_ms, ..Setup::default() });
    let [_, stalls] = give_bad_disk(&mut site);
    (Node::start_at(site), stalls)
}

#[test]
fn a_leader_keeps_the_service_address_while_no_disk_of_its_cluster_answers() {
    /// Longer than the lease of the address.
    const STALL_MS: u64 = 5_000;
    if !is_in_lab() {
        return;
    }
    let mut cluster = Cluster::unstarted("");
    let setup = |host| Setup { host, logs: Logs::OnDisk, ..Setup::default() };
    let mut sites = [1, 2, 3].map(|host| in_lab_with(&cluster, &setup(host)));
    let stalls = sites.each_mut().map(|site| give_bad_disk(site)[1].clone());
    cluster.nodes = Node::start_cluster(sites.into());
    let has_address = || {
        let addresses = succeeds(Command::new("ip").args(["-netns", "node1", "-brief", "address"]));
        addresses.contains("10.9.0.1/")
    };
    eventually("the leader has the address", has_address);

    for file in &stalls {
        fs::write(file, "").unwrap();
    }
    eventually("nothing is committed for long", || {
        assert!(has_address());
        cluster.counter(0, "health.commit_age_ms") > STALL_MS
    });
}

#[test]
fn a_stall_does_not_count_against_the_grace_period() {
    const GRACE_MS: u32 = 4_000;
    let (node, stalls) = lone_node(GRACE_MS);
    let mut beta = Broker::greeted(&node, "BETA01");
    let mut alfa = Broker::greeted(&node, "ALFA01");
    alfa.bids(100, "ACME", "24.00");
    drop(alfa);
    node.site.await_log("session ended");
    // Its answer shows that the end of the other session is committed too.
    beta.bids(100, "ACME", "23.00");

    fs::write(&stalls, "").unwrap();
    eventually("the grace period would be over", || {
        node.stat("health.commit_age_ms") > (GRACE_MS + 500).into()
    });
    fs::remove_file(stalls).unwrap();
    let mut alfa = Broker::login_at(&node, "ALFA01", 3).unwrap();
    alfa.cancels(1, 0);
    alfa.must_hear(&["canceled #1 100 U"]);
}

#[test]
fn the_watchdog_of_a_lone_node_names_the_disk_that_its_commits_wait_for() {
    let (node, stalls) = lone_node(60_000);
    fs::write(&stalls, "").unwrap();
    node.site.await_log("hanging=\"disk");
    fs::remove_file(stalls).unwrap();
    node.site.await_log("fit again");
}

/// An access time is written through the journal of ext4, which waits for the disk.
#[test]
fn the_doctor_changes_no_access_time_beside_the_logs() {
    let node = Node::start_with(&Setup { logs: Logs::OnDisk, ..Setup::default() });
    let site = &node.site;
    let segments = fs::read_dir(site.events()).unwrap().map(|entry| entry.unwrap().path());
    let mut paths: Vec<_> = segments.collect();
    paths.extend([site.events(), site.logs.join("counters")]);
    // The node renames the segments that it prepares.
    let files: Vec<_> = paths.iter().flat_map(File::open).collect();
    for file in &files {
        file.set_times(FileTimes::new().set_accessed(SystemTime::UNIX_EPOCH)).unwrap();
    }
    run(&mut doctor_command(&node));
    for file in &files {
        assert_eq!(
            file.metadata().unwrap().accessed().unwrap(),
            SystemTime::UNIX_EPOCH,
            "{file:?}"
        );
    }
}

//! A follower that is stopped, or runs only now and then, while brokers trade. It delays nobody,
//! and the other nodes do not buffer more and more data for it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rialto::consensus::{STAGING_BYTES_MAX, UNCOMMITTED_FRAMES_MAX};
use rialto::types::SessionId;
use rialto_harness::{Logs, eventually};

use crate::cluster::failover::Cluster;
use crate::storage::retention::Flood;

/// Number of bursts of 2,000 orders.
const BURSTS: usize = 5;
/// Maximum number of pauses of the slow follower. They end even if the test fails.
const PULSES_MAX: usize = 1_000;

/// Trades in bursts, waits until each burst is acknowledged, and then until the counters show it as
/// committed.
fn trades(cluster: &Cluster, leader: usize, flood: &mut Flood) {
    let before = cluster.counter(leader, "replica.committed_index");
    for _ in 0..BURSTS {
        flood.burst();
        let [last, committed] = ["last_index", "committed_index"]
            .map(|name| cluster.counter(leader, &format!("replica.{name}")));
        assert!(last <= committed + UNCOMMITTED_FRAMES_MAX, "{committed} of {last} are committed");
    }
    let committed = || cluster.counter(leader, "replica.committed_index");
    eventually("acknowledged orders are committed", || committed() > before);
}

fn a_lagging_follower_slows_nobody(mut cluster: Cluster) {
    let (leader, alfa) = cluster.login("ALFA01", SessionId::BLANK, 1);
    let term = cluster.counter(leader, "replica.term");
    let follower = (leader + 1) % 3;
    // Only this node has a short election timeout, so only it could cause an election.
    cluster.nodes[follower].stop_in_order();
    cluster.rejoin(follower, &[]);
    let mut flood = Flood::login(&cluster.nodes[leader], 0);
    trades(&cluster, leader, &mut flood);

    cluster.nodes[follower].suspend();
    let stood = cluster.counter(follower, "replica.committed_index");
    trades(&cluster, leader, &mut flood);
    assert_eq!(cluster.counter(follower, "replica.committed_index"), stood);
    cluster.nodes[follower].signal("CONT");
    cluster.comes_to_have(follower, leader);

    // The follower runs for a tenth of the time.
    let over = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            for _ in 0..PULSES_MAX {
                if over.load(Ordering::Relaxed) {
                    break;
                }
                cluster.nodes[follower].signal("STOP");
                thread::sleep(Duration::from_millis(45));
                cluster.nodes[follower].signal("CONT");
                thread::sleep(Duration::from_millis(5));
            }
        });
        for _ in 0..2 {
            trades(&cluster, leader, &mut flood);
            let staged = cluster.counter(follower, "replica.staged_bytes");
            assert!(staged <= STAGING_BYTES_MAX as u64, "{staged} bytes are staged");
        }
        over.store(true, Ordering::Relaxed);
    });
    cluster.comes_to_have(follower, leader);
    // The lagging follower caused no election.
    assert_eq!(cluster.counter(leader, "replica.leads"), term);
    drop(alfa);
    cluster.stop();
}

#[test]
fn a_stopped_or_slow_follower_delays_no_order_and_catches_up() {
    a_lagging_follower_slows_nobody(Cluster::steady(Logs::InMemory));
}

#[cfg(feature = "aeron")]
#[test]
fn over_aeron_a_stopped_or_slow_follower_delays_no_order_and_catches_up() {
    let (_drivers, cluster) =
        crate::cluster::failover::over_aeron(false, &rialto_harness::Setup::default());
    a_lagging_follower_slows_nobody(cluster);
}

//! Replays of a log that has left the page cache.

use std::fs::{self, File};

use rialto::sys::disk::file::drop_cached;
use rialto_harness::process::threads;
use rialto_harness::{Broker, Logs, Node, Setup, wait_for};

/// How often the node's threads with this name have waited for the disk.
fn major_faults(node: &Node, name: &str) -> u64 {
    let named = threads(node.process_id()).filter(|thread| thread.name == name);
    named.map(|thread| thread.major_faults).sum()
}

#[test]
fn the_history_thread_waits_for_the_disk_for_replays_retransmissions_and_drop_copies() {
    let mut node =
        Node::start_with(&Setup { segment_mib: 1, logs: Logs::OnDisk, ..Setup::default() });
    let [mut quiet, mut busy] = ["ALFA01", "BETA01"].map(|port| Broker::greeted(&node, port));
    for _ in 0..300 {
        quiet.bids(1, "ACME", "24.00");
        (0..80).for_each(|_| _ = busy.buys(1, "NOSUCH", "24.00"));
        (0..80).for_each(|_| drop(busy.hears()));
    }
    node.stop_in_order();
    let logins: [fn(&Node) -> Broker; 3] = [
        |node| Broker::login_at(node, "ALFA01", 1).unwrap(),
        |node| Broker::login_over_ufo(node, "ALFA01", 1),
        |node| Broker::login_at(node, "ALFADC", 1).unwrap(),
    ];
    for login in logins {
        node.start_again();
        // The feed maps the old segment to repeat its messages, and mapped pages stay cached.
        wait_for("the repeated bids", || (node.stat("market_data.messages") >= 300).then_some(()));
        for file in fs::read_dir(node.site.events()).unwrap() {
            let file = File::open(file.unwrap().path()).unwrap();
            file.sync_data().and_then(|()| drop_cached(&file)).unwrap();
        }
        let mut broker = login(&node);
        broker.must_hear(&["system S"]);
        for number in 1..=300 {
            assert!(broker.hears().contains(&format!("accepted #{number} ")));
        }
        assert!(major_faults(&node, "history") > 0);
        node.stop_in_order();
    }
}

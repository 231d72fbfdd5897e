//! `rialto hw nic selftest` sends and receives over the port of order entry, and names the step
//! that is missing. Runs in a private network, whose other end has the address 10.9.0.2.

use std::process::Command;

use rialto_harness::Scratch;

use crate::{LAB, with_node_files};

/// Tests the port of a node with these keys in `[order_entry]`. Returns whether it works, and what
/// is said.
fn test(order_entry: &str, peer: &str) -> (bool, String) {
    let changes = format!("feed.source = '10.9.1.1'\norder_entry = {{ {order_entry} }}");
    let directory = with_node_files(Scratch::on_disk(), &changes);
    let mut command = Command::new(LAB);
    command.arg(env!("CARGO_BIN_EXE_rialto")).args(["port-test", "--peer", peer, "--config"]);
    let output = command.arg("node.toml").current_dir(&directory).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8(said).unwrap())
}

#[test]
#[cfg(feature = "dpdk")]
fn a_host_answers_over_the_dpdk_port() {
    let (works, said) = test("backend = 'dpdk'", "10.9.0.2");
    assert!(works && said.contains("10.9.0.2 answered 10 of 10 requests"), "{said}");
    let (works, said) = test("backend = 'dpdk'", "10.9.0.77");
    assert!(!works && said.contains("10.9.0.77"), "{said}");
}

#[test]
#[cfg(feature = "dpdk")]
fn a_missing_driver_is_named() {
    let changes = "order_entry.backend = 'dpdk'\ndpdk.device = 'net_absent0'";
    let directory = with_node_files(Scratch::on_disk(), changes);
    let mut command = Command::new(LAB);
    command.arg(env!("CARGO_BIN_EXE_rialto")).args(["port-test", "--peer", "10.9.0.2", "--config"]);
    let said = rialto_harness::fails(command.arg("node.toml").current_dir(&directory));
    assert!(said.contains("has no driver net_absent") && !said.contains("hugepages"), "{said}");
}

#[test]
fn the_kernel_delivers_the_feed_to_this_host() {
    let port = "backend = 'kernel', listen = '10.9.1.1:9001'";
    let (works, said) = test(port, "10.9.1.2");
    assert!(works && said.contains("reached a subscriber on this host"), "{said}");
    let port = "backend = 'kernel', listen = '10.9.1.5:9001'";
    let (works, said) = test(port, "10.9.1.2");
    assert!(!works && said.contains("ip address add 10.9.1.5/24 dev INTERFACE"), "{said}");
}

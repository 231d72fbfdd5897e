//! `rialto hw nic selftest` sends and receives over the port of order entry, and names the step
//! that is missing. Runs in a private network, whose other end has the address 10.9.0.2.
#![expect(clippy::unwrap_used, reason = "this is a test, its helpers too")]

use std::fs;
use std::path::Path;
use std::process::Command;

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/lab.sh");

/// Tests the port of a node with this `[order_entry]`. Returns whether it works, and what is said.
fn test(name: &str, order_entry: &str, peer: &str) -> (bool, String) {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("selftest-{name}"));
    fs::create_dir_all(&directory).unwrap();
    let config = directory.join("node.toml");
    let node = format!(
        "node = {{ id = 1, name = \"node\" }}\nlogs = {{ directory = \"logs\" }}\n\
         control = {{ directory = \"control\" }}\n\
         feed = {{ group = \"239.9.9.9:9100\", source = \"10.9.1.1\" }}\n\
         order_entry = {{ {order_entry}, allow = [\"0.0.0.0/0\"] }}\n"
    );
    fs::write(&config, node).unwrap();
    let mut command = Command::new(LAB);
    command.arg(env!("CARGO_BIN_EXE_rialto")).args(["port-test", "--peer", peer, "--config"]);
    let output = command.arg(&config).current_dir(&directory).output().unwrap();
    fs::remove_dir_all(directory).unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8(said).unwrap())
}

#[test]
#[cfg(feature = "dpdk")]
fn a_host_answers_over_the_dpdk_port() {
    let port = "backend = \"dpdk\", listen = \"10.9.0.1:9001\"";
    let (works, said) = test("answers", port, "10.9.0.2");
    assert!(works && said.contains("10.9.0.2 answered 10 of 10 requests"), "{said}");
    let (works, said) = test("silent", port, "10.9.0.77");
    assert!(!works && said.contains("10.9.0.77"), "{said}");
}

#[test]
fn the_kernel_delivers_the_feed_to_this_host() {
    let port = "backend = \"kernel\", listen = \"10.9.1.1:9001\"";
    let (works, said) = test("kernel", port, "10.9.1.2");
    assert!(works && said.contains("reached a subscriber on this host"), "{said}");
    let port = "backend = \"kernel\", listen = \"10.9.1.5:9001\"";
    let (works, said) = test("elsewhere", port, "10.9.1.2");
    assert!(!works && said.contains("ip address add 10.9.1.5/24 dev INTERFACE"), "{said}");
}

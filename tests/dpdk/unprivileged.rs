//! A node runs without root: over kernel sockets without any capability, over DPDK with the two
//! that the systemd unit states.

use std::process::Command;

use rialto_harness::Scratch;

use crate::{LAB, with_node_files};

/// Arguments: the program, a directory for the node, capabilities such as `,+net_raw`. Runs the
/// node until it is ready or fails. As root on this machine it becomes another user; in the
/// namespace of an ordinary user there is no other one. The program can be in a directory that only
/// root reads.
const SCRIPT: &str = r#"
    exec 9<"$1"
    cd "$2"
    user=
    if [ "$(awk '{ print $3 }' /proc/self/uid_map)" -gt 65534 ]; then
        chown -R 65534:65534 .
        user="--reuid 65534 --regid 65534 --clear-groups"
    fi
    setpriv $user --no-new-privs --bounding-set "-all$3" --inh-caps "-all$3" --ambient-caps "-all$3" \
        /proc/self/fd/9 run --config node.toml --market market.toml --secrets secrets \
        >ready 2>log 9<&9 &
    node=$!
    while kill -0 $node 2>/dev/null && ! [ -s ready ]; do sleep 0.05; done
    grep CapEff "/proc/$node/status"
    cat ready log
    kill $node 2>/dev/null
    wait $node
"#;

/// The output of a node that has these capabilities.
fn run(order_entry: &str, capabilities: &str) -> String {
    // The other user may not reach `target`, and the control file is refused on a tmpfs like /tmp.
    let directory = Scratch::within("/var/tmp".as_ref()).unwrap();
    let directory = with_node_files(directory, &format!("order_entry = {{ {order_entry} }}"));
    let mut command = Command::new(LAB);
    command.args(["sh", "-c", SCRIPT, "sh", env!("CARGO_BIN_EXE_rialto")]);
    let output = command.arg(&*directory).arg(capabilities).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn a_node_over_kernel_sockets_needs_no_capability() {
    let said = run("backend = 'kernel', listen = '127.0.0.1:9001'", "");
    assert!(said.starts_with("CapEff:\t0000000000000000\nready\n"), "{said}");
}

#[test]
#[cfg(feature = "dpdk")]
fn a_node_over_dpdk_needs_two_capabilities() {
    let said = run("backend = 'dpdk'", ",+net_raw,+net_admin");
    assert!(said.starts_with("CapEff:\t0000000000003000\nready\n"), "{said}");
    let said = run("backend = 'dpdk'", "");
    assert!(said.contains("it needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW"), "{said}");
    let unit = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/systemd/rialto.service");
    let unit = std::fs::read_to_string(unit).unwrap();
    for capability in ["CAP_NET_ADMIN", "CAP_NET_RAW"] {
        let is_stated =
            |line: &str| line.contains("AmbientCapabilities=") && line.contains(capability);
        assert!(unit.lines().any(is_stated), "{capability}");
    }
}

//! A node runs without root: over kernel sockets without any capability, over DPDK with the two
//! that the systemd unit states.
#![expect(clippy::unwrap_used, reason = "this is a test, its helpers too")]

use std::fs;
use std::process::Command;

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/hwconfig/lab.sh");
const MARKET: &str = include_str!("../hwconfig/market-small.toml");
#[cfg(feature = "dpdk")]
const UNIT: &str = include_str!("../hwconfig/systemd/rialto.service");

/// Arguments: the program, a directory for the node, capabilities such as `,+net_raw`. Runs the
/// node until it is ready or fails. As root on this machine it becomes another user; in the
/// namespace of an ordinary user there is no other one. The program can be in a directory that only
/// root reads.
const STORY: &str = r#"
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

/// What a node with the capabilities says.
fn run(name: &str, order_entry: &str, capabilities: &str) -> String {
    let name = format!("rialto-unprivileged-{}-{name}", std::process::id());
    let directory = std::env::temp_dir().join(name);
    fs::create_dir(&directory).unwrap();
    let node = format!(
        "node = {{ id = 1, name = \"node\", host_checks = \"off\" }}\n\
         logs = {{ directory = \"logs\", command_segment_mib = 4, event_segment_mib = 4 }}\n\
         control = {{ directory = \"control\" }}\nfeed = {{ group = \"239.9.9.9:9100\" }}\n\
         order_entry = {{ {order_entry}, allow = [\"0.0.0.0/0\"] }}\n"
    );
    fs::write(directory.join("node.toml"), node).unwrap();
    fs::write(directory.join("market.toml"), MARKET).unwrap();
    let mut command = Command::new(LAB);
    command.args(["sh", "-c", STORY, "sh", env!("CARGO_BIN_EXE_rialto")]);
    let output = command.arg(&directory).arg(capabilities).output().unwrap();
    fs::remove_dir_all(directory).unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn a_node_over_kernel_sockets_needs_no_capability() {
    let said = run("kernel", "backend = \"kernel\", listen = \"127.0.0.1:9001\"", "");
    assert!(said.starts_with("CapEff:\t0000000000000000\nready\n"), "{said}");
}

#[test]
#[cfg(feature = "dpdk")]
fn a_node_over_dpdk_needs_two_capabilities() {
    let port = "backend = \"dpdk\", listen = \"10.9.0.1:9001\"";
    let said = run("with", port, ",+net_raw,+net_admin");
    assert!(said.starts_with("CapEff:\t0000000000003000\nready\n"), "{said}");
    let said = run("without", port, "");
    assert!(said.contains("it needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW"), "{said}");
    for capability in ["CAP_NET_ADMIN", "CAP_NET_RAW"] {
        let is_stated =
            |line: &str| line.contains("AmbientCapabilities=") && line.contains(capability);
        assert!(UNIT.lines().any(is_stated), "{capability}");
    }
}

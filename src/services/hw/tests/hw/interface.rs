//! `rialto hw apply` and `revert` on a real interface: one end of a veth pair in a private network.

use std::path::Path;
use std::process::Command;

/// Runs in the network namespace of `lab0`, with the /sys of the namespace. Prints the settings of
/// the interface before `apply`, after it, and after `revert`.
const STORY: &str = r#"
    set -eu
    say() {
        ethtool -k lab0
        echo "rp_filter: $(cat /proc/sys/net/ipv4/conf/lab0/rp_filter)"
        echo ===
    }
    ethtool -K lab0 gro on
    echo 1 > /proc/sys/net/ipv4/conf/lab0/rp_filter
    say
    "$1" apply --nic lab0 --only offloads,reverse-path --journal "$2" >&2
    say
    "$1" revert --journal "$2" >&2
    say
"#;

#[test]
fn offloads_and_reverse_path_filter_are_changed_and_restored() {
    let journal = Path::new(env!("CARGO_TARGET_TMPDIR")).join("interface");
    let mut command = Command::new(crate::repository("hwconfig/lab.sh"));
    command.args(["ip", "netns", "exec", "brokers", "sh", "-c", STORY, "sh"]);
    let output = command.arg(env!("CARGO_BIN_EXE_rialto-hw")).arg(journal).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let text = String::from_utf8(output.stdout).unwrap();
    let [before, changed, after, _] = text.split("===\n").collect::<Vec<_>>()[..] else {
        panic!("{text}")
    };
    for (line, to) in [
        ("generic-receive-offload: on\n", "generic-receive-offload: off\n"),
        ("rp_filter: 1\n", "rp_filter: 2\n"),
    ] {
        assert!(before.contains(line) && changed.contains(to), "{before}{changed}{errors}");
    }
    assert_eq!(after, before);
}

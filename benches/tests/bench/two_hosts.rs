//! `rialto bench headline --remote`. The hosts are two network namespaces: the node's has
//! `rialto0` for a DPDK port and 10.9.1.1 for the kernel, the brokers' 10.9.0.2 and 10.9.1.2.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

use crate::alone;
use crate::venue::assert_headline;

const BENCH: &str = env!("CARGO_BIN_EXE_rialto-bench");
const KERNEL: &str = "--address 10.9.1.1 --remote-address 10.9.1.2";
const CARD: &str = "--address 10.9.0.1 --card net_af_packet0,iface=rialto0";

/// Runs a benchmark on the node's host.
fn between_hosts(arguments: &str) -> Output {
    in_lab(r#"exec "$0" "$@""#, arguments)
}

/// `script` gets the benchmark's command line.
fn in_lab(script: &str, arguments: &str) -> Output {
    let rialto = Path::new(BENCH).with_file_name("rialto");
    let mut lab = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../hwconfig/lab.sh"));
    // The benchmark names its directories after its process, which is number 1 in every lab.
    let files = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    lab.env("TMPDIR", files.path());
    lab.args(["sh", "-c", &format!("mount -t tmpfs none /dev/shm && {script}")]);
    lab.args([BENCH, "headline", "--rounds=1", "--rates=1000", "--seconds=1"]);
    lab.arg("--durability=memory");
    lab.args(arguments.split(' '));
    lab.arg("--remote").arg(format!("ip netns exec brokers {}", rialto.display()));
    lab.output().unwrap()
}

/// The report and the text of a benchmark that must succeed.
fn report(arguments: &str) -> (Value, String) {
    let (_alone, file) = (alone(), tempfile::NamedTempFile::new().unwrap());
    let output = between_hosts(&format!("{arguments} --report {}", file.path().display()));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report = fs::read_to_string(file.path()).unwrap();
    assert!(!report.contains("10.9."), "an address in {report}");
    let report = serde_json::from_str(&report).unwrap();
    assert_headline(&report, "memory", 32);
    (report, String::from_utf8(output.stdout).unwrap())
}

#[test]
fn wrong_addresses_are_explained() {
    for (addresses, cause) in [
        ("--address 10.9.1.1 --remote-address 10.9.0.2", "only in their last number"),
        ("--address 10.9.1.7 --remote-address 10.9.1.2", "has the address 10.9.1.7: give it"),
        ("--address 10.9.1.1 --remote-address 10.9.1.7", "has the address 10.9.1.7: give it"),
        (&format!("{KERNEL} --card net_null0"), "which the DPDK port is to own"),
    ] {
        let output = between_hosts(addresses);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && said.contains(cause), "{addresses}: {said}");
    }
}

mod long {
    use super::*;

    #[test]
    fn orders_cross_the_card_and_the_report_describes_both_hosts() {
        let (report, text) = report(&format!("{CARD} --remote-address 10.9.0.2"));
        for (host, backend) in [("host", "dpdk"), ("remote_host", "kernel")] {
            let host = &report[host];
            assert!(host["cpu"].is_string() && host["rialto"].is_string(), "{host}");
            assert_eq!(host["card"]["backend"], backend, "{host}");
        }
        assert_eq!(report["remote_host"]["card"]["mtu"], "1500");
        assert!(text.contains("brokers: ") && text.contains("card: kernel over lab0"), "{text}");
    }

    #[test]
    fn both_hosts_have_kernel_sockets() {
        let (report, _) = report(KERNEL);
        assert_eq!(report["host"]["card"]["device"], "rialto1");
    }

    #[test]
    fn orders_cross_af_xdp() {
        let why = "net_af_xdp loads a program into the kernel: run this test as root";
        assert!(rialto_runtime::sys::owner::is_root(), "{why}");
        let card = CARD.replace("af_packet", "af_xdp");
        let (report, _) = report(&format!("{card} --remote-address 10.9.0.2"));
        assert_eq!(report["host"]["card"]["device"], "net_af_xdp0,iface=rialto0");
    }

    #[test]
    fn a_second_run_finds_the_node_in_the_brokers_arp_cache() {
        let (_alone, twice) = (alone(), r#""$0" "$@" && "$0" "$@""#);
        let arguments = format!("{CARD} --remote-address 10.9.0.2");
        let output = in_lab(twice, &arguments);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    #[test]
    fn a_run_with_bare_writes_leaves_no_hot_segments() {
        let _alone = alone();
        let then_list = r#""$0" "$@" >/dev/null && ls /dev/shm"#;
        let output = in_lab(then_list, &format!("{KERNEL} --durability=disk"));
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(String::from_utf8_lossy(&output.stdout), "");
    }

    #[test]
    fn the_brokers_have_a_dpdk_port_too() {
        let brokers = "--remote-address 10.9.0.3 --remote-card net_af_packet0,iface=lab0";
        let (report, _) = report(&format!("{CARD} {brokers}"));
        assert_eq!(report["remote_host"]["card"]["backend"], "dpdk");
    }
}

//! Cards and huge pages that a process uses are neither taken from it nor counted as free.

use std::fs;
use std::os::unix::fs::symlink;

use super::Copy;

const PAGES: &str = "/sys/devices/system/node/node1/hugepages/hugepages-2048kB";

/// Adds a process with huge pages.
fn start(host: &Copy, program: &str) {
    host.write("/proc/4711/cmdline", &format!("/usr/bin/{program}\0run\0"));
    host.write("/proc/4711/status", "Name:\texe\nHugetlbPages:\t  262144 kB");
}

fn apply(host: &Copy, only: &str) -> String {
    let file = crate::fixtures().join("dpdk.toml");
    let (status, said) = host.hw(&["apply", "--only", only, "--config", file.to_str().unwrap()]);
    assert_eq!(status, 0, "{said}");
    said
}

#[test]
fn a_restart_of_the_tuning_leaves_a_node_its_huge_pages() {
    let host = Copy::new("pages-in-use");
    let before = host.files();
    apply(&host, "hugepages,swap");
    start(&host, "rialto");
    let (status, said) = host.hw(&["revert"]);
    assert_eq!(status, 2, "{said}");
    assert!(said.contains("nr_hugepages: left at 128; in use by a running node"), "{said}");
    assert_eq!(host.read("/proc/sys/vm/swappiness"), "60");
    assert!(host.hw(&["status"]).1.contains("settings changed: 1;"));
    assert!(apply(&host, "hugepages,swap").contains("1 of 1 settings changed"));
    assert_eq!(host.read(&format!("{PAGES}/nr_hugepages")), "128");
    fs::remove_dir_all(host.path("/proc/4711")).unwrap();
    host.write(&format!("{PAGES}/free_hugepages"), "128");
    assert_eq!(host.hw(&["revert"]).0, 0);
    host.write(&format!("{PAGES}/free_hugepages"), "0");
    host.assert_is(&before, "the node's end");
}

#[test]
fn pages_of_other_programs_and_surplus_pages_do_not_count() {
    let host = Copy::new("pages-of-others");
    host.write(&format!("{PAGES}/nr_hugepages"), "200");
    host.write(&format!("{PAGES}/free_hugepages"), "50");
    start(&host, "postgres");
    assert!(apply(&host, "hugepages").contains("nr_hugepages: 200 -> 278"));
    start(&host, "rialto");
    assert!(apply(&host, "hugepages").contains("0 of 0 settings changed"));
    host.write(&format!("{PAGES}/nr_hugepages"), "128");
    host.write(&format!("{PAGES}/surplus_hugepages"), "128");
    assert!(apply(&host, "hugepages").contains("nr_hugepages: 128 -> 128"));
}

#[test]
fn a_card_that_a_node_has_opened_keeps_its_driver() {
    let host = Copy::of("e810-tuned", "card-in-use", str::to_owned);
    let card = "0000:ca:00.0";
    host.write(&format!("/sys/bus/pci/devices/{card}/driver_override"), "(null)");
    let bound = format!(r#"{{"place":{{"driver":"{card}"}},"before":"ice","after":"vfio-pci"}}"#);
    let journal =
        format!("{{\"boot\":\"first\"}}\n{{\"change\":{bound}}}\n{{\"taken\":\"vfio-pci\"}}");
    host.write("/var/lib/rialto-hw/journal", &journal);
    start(&host, "rialto");
    host.write("/dev/vfio/87", "");
    fs::create_dir(host.path("/proc/4711/fd")).unwrap();
    symlink("/dev/vfio/87", host.path("/proc/4711/fd/9")).unwrap();
    let before = host.files();
    for (command, expected) in [
        (&["revert"][..], 2),
        (&["revert", "--force"], 2),
        (&["nic", "unbind", card], 3),
        (&["nic", "probe", card], 2),
        (&["nic", "list"], 0),
    ] {
        let (status, said) = host.hw(command);
        assert_eq!(status, expected, "{said}");
        assert!(said.contains("in use by rialto (process 4711)"), "{said}");
    }
    assert_eq!(host.hw(&["nic", "bind", card]).0, 0);
    host.assert_is(&before, "all that");
}

//! `nic bind`, `nic probe` and `apply` on copies of the kernel's files: what is written, and which
//! cards are refused. No kernel changes the driver here.

use std::fs;
use std::os::unix::fs::symlink;

use super::Copy;

const CARD: &str = "/sys/bus/pci/devices/0000:ca:00.0";

/// The host with `vfio-pci` loaded, and with the files that change drivers.
fn host(name: &str) -> Copy {
    let host = Copy::new(name);
    for file in ["drivers/ice/unbind", "drivers/vfio-pci/unbind", "drivers_probe"] {
        host.write(&format!("/sys/bus/pci/{file}"), "");
    }
    host.write(&format!("{CARD}/driver_override"), "(null)");
    fs::remove_file(host.path(&format!("{CARD}/driver"))).unwrap();
    symlink("../../drivers/ice", host.path(&format!("{CARD}/driver"))).unwrap();
    host
}

#[test]
fn bind_writes_the_files_of_the_kernel_and_verifies_the_driver() {
    let host = host("bind");
    let (status, said) = host.hw(&["nic", "bind", "ens3f0"]);
    assert_eq!(status, 3);
    assert!(said.contains("(0000:ca:00.0) was not bound: it has no IOMMU group"), "{said}");
    symlink("../../../kernel/iommu_groups/87", host.path(&format!("{CARD}/iommu_group"))).unwrap();
    let (status, said) = host.hw(&["nic", "bind", "ens3f0"]);
    assert_eq!(status, 2);
    assert!(said.contains("FAILED: 0000:ca:00.0 is bound to ice"), "{said}");
    assert_eq!(host.read("/sys/bus/pci/drivers/ice/unbind"), "0000:ca:00.0");
    assert_eq!(host.read("/sys/bus/pci/drivers_probe"), "0000:ca:00.0");
    assert_eq!(host.read(&format!("{CARD}/driver_override")), "");
    assert_eq!(host.hw(&["revert"]).0, 0);
}

#[test]
fn cards_that_the_host_uses_are_not_bound() {
    let host = host("used");
    let routes = host.read("/proc/net/route");
    let route = "ens3f0\t0000090A\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0";
    host.write("/proc/net/route", &format!("{routes}\n{route}"));
    let before = host.files();
    for (card, reason) in [
        ("0000:04:00.0", "it carries the default route"),
        ("ens3f0", "uses it for the route to 10.9.0.0/16. Remove its addresses first"),
    ] {
        let (status, said) = host.hw(&["nic", "bind", card]);
        assert_eq!(status, 3, "{said}");
        assert!(said.contains(reason), "{said}");
    }
    host.assert_is(&before, "refusals");
}

/// In a container, a card of the host has a driver and no interface. It may carry the host's
/// network.
#[test]
fn cards_of_other_networks_are_not_bound() {
    let host = host("elsewhere");
    fs::remove_dir_all(host.path(&format!("{CARD}/net"))).unwrap();
    let before = host.files();
    for command in ["bind", "unbind"] {
        let (status, said) = host.hw(&["nic", command, "0000:ca:00.0"]);
        assert_eq!(status, 3, "{said}");
        assert!(said.contains("its driver is ice, but its interface is in the network"), "{said}");
    }
    host.assert_is(&before, "refusals");
}

/// Puts both ports of the card into one IOMMU group.
fn group(host: &Copy) {
    for port in ["0000:ca:00.0", "0000:ca:00.1"] {
        host.write(&format!("/sys/kernel/iommu_groups/87/devices/{port}"), "");
        let link = host.path(&format!("/sys/bus/pci/devices/{port}/iommu_group"));
        symlink("../../../kernel/iommu_groups/87", link).unwrap();
    }
}

/// Runs a command with a node's file that has these keys besides order entry on the first port.
fn with_file(host: &Copy, command: &str, keys: &str) -> (i32, String) {
    let base = "logs.directory = '/l'\norder_entry.backend = 'dpdk'\ndpdk.device = 'CA:00.0'";
    host.write("/node.toml", &format!("{base}\n{keys}"));
    let file = host.path("/node.toml");
    let words: Vec<_> = command.split(' ').chain(["--config", file.to_str().unwrap()]).collect();
    host.hw(&words)
}

#[test]
fn apply_binds_every_card_of_the_file_that_the_host_does_not_use() {
    let host = host("apply-binds");
    group(&host);
    let (_, said) = with_file(&host, "apply --only card-driver", "");
    assert!(said.contains("not bound: ens3f0 (0000:ca:00.0): its IOMMU group also"), "{said}");
    assert_eq!(host.read("/sys/bus/pci/drivers_probe"), "");
    for key in ["dpdk.standby", "dpdk.feed.device", "cluster.dpdk.device"] {
        let (_, said) = with_file(&host, "plan --format sh", &format!("{key} = '0000:ca:00.1'"));
        for port in ["0000:ca:00.0", "0000:ca:00.1"] {
            let undone = format!("; undo: rialto hw nic unbind {port}");
            let binds = |line: &&str| line.contains(&format!("nic bind {port}"));
            let lines: Vec<_> = said.lines().filter(binds).collect();
            assert!(matches!(lines[..], [line] if line.ends_with(&undone)), "{key}: {said}");
        }
    }
    let keys = "dpdk.standby = '0000:ca:00.1'\ncluster.dpdk.device = '0000:04:00.0'";
    let (_, said) = with_file(&host, "apply --only card-driver", keys);
    assert!(
        said.contains("not bound: eno1 (0000:04:00.0): it carries the default route"),
        "{said}"
    );
    assert_eq!(host.read("/sys/bus/pci/drivers/ice/unbind"), "0000:ca:00.0");
}

#[test]
fn a_card_keeps_its_driver_if_vfio_cannot_be_loaded() {
    let host = host("no-module");
    symlink("../../../kernel/iommu_groups/87", host.path(&format!("{CARD}/iommu_group"))).unwrap();
    fs::remove_dir_all(host.path("/sys/bus/pci/drivers/vfio-pci")).unwrap();
    let before = host.files();
    let (status, said) = host.hw(&["nic", "bind", "ens3f0"]);
    assert_eq!(status, 2, "{said}");
    assert!(said.contains("the driver vfio-pci is not loaded: modprobe vfio-pci"), "{said}");
    host.assert_is(&before, "the refusal");
}

#[test]
fn no_iommu_mode_is_used_where_the_operator_has_chosen_it() {
    let host = host("no-iommu");
    host.write("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", "Y");
    let (_, said) = with_file(&host, "check --only iommu,card-driver", "");
    assert!(said.contains("pass  iommu        not needed: VFIO is in no-IOMMU mode"), "{said}");
    assert!(said.contains("fix      rialto hw nic bind 0000:ca:00.0"), "{said}");
}

#[test]
fn probe_calls_a_card_usable_only_if_that_is_known() {
    const PMDS: &str = "/usr/lib/x86_64-linux-gnu/dpdk/pmds-23.0";
    let host = Copy::of("e810-tuned", "probe", str::to_owned);
    let pages = "/sys/devices/system/node/node1/hugepages/hugepages-2048kB";
    host.write(&format!("{pages}/free_hugepages"), "128");
    let verdict = |expected: i32, line: &str| {
        let (status, said) = host.hw(&["nic", "probe", "ca:00.0"]);
        assert_eq!((status, said.lines().last().unwrap()), (expected, line), "{said}");
    };
    verdict(0, "DPDK can use this card");
    // A Realtek card has no profile, and this DPDK has no driver for it.
    host.write(&format!("{CARD}/vendor"), "0x10ec");
    host.write(&format!("{CARD}/device"), "0x8168");
    let search = format!(r"/commands/grep -rls --include=librte_net_* \[4332,.33128, {PMDS}");
    host.write(&search, "");
    verdict(2, "fix first: dpdk-driver");
    host.write(&search, &format!("{PMDS}/librte_net_r8169.so"));
    verdict(0, "DPDK can use this card");
    fs::remove_dir_all(host.path(pages)).unwrap();
    verdict(2, "hugepages was skipped; try the card: rialto hw nic selftest");
    fs::remove_dir_all(host.path(PMDS)).unwrap();
    verdict(2, "dpdk-driver was skipped; try the card: rialto hw nic selftest");
    fs::remove_file(host.path(&format!("{CARD}/driver"))).unwrap();
    verdict(2, "fix first: card-driver");
}

#[test]
fn a_card_that_is_bound_to_uio_stays_there() {
    let host = host("uio");
    fs::remove_dir_all(host.path(&format!("{CARD}/net"))).unwrap();
    fs::remove_file(host.path(&format!("{CARD}/driver"))).unwrap();
    symlink("../../drivers/igb_uio", host.path(&format!("{CARD}/driver"))).unwrap();
    let (status, said) = with_file(&host, "check --only iommu,vfio,card-driver", "");
    assert!(status == 0 && said.contains("pass  card-driver  0000:ca:00.0: igb_uio"), "{said}");
}

#[test]
fn a_card_at_another_socket_gets_huge_pages_for_its_own_port() {
    let host = host("two-sockets");
    host.write("/sys/bus/pci/devices/0000:ca:00.1/numa_node", "0");
    let (_, said) = with_file(&host, "apply --only hugepages", "cluster.dpdk.device = 'ca:00.1'");
    for (node, pages) in [(0, "18"), (1, "64")] {
        let path = format!("/sys/devices/system/node/node{node}/hugepages/hugepages-2048kB");
        assert_eq!(host.read(&format!("{path}/nr_hugepages")), pages, "{said}");
    }
}

#[test]
fn a_virtio_card_is_bound_before_the_kernel_has_loaded_its_driver() {
    let host = host("virtio");
    fs::remove_dir_all(host.path(&format!("{CARD}/net"))).unwrap();
    fs::remove_file(host.path(&format!("{CARD}/driver"))).unwrap();
    symlink("../../drivers/virtio-pci", host.path(&format!("{CARD}/driver"))).unwrap();
    symlink("../../../kernel/iommu_groups/87", host.path(&format!("{CARD}/iommu_group"))).unwrap();
    host.write(&format!("{CARD}/virtio3/vendor"), "0x1af4");
    let (_, said) = with_file(&host, "plan --only card-driver", "");
    assert!(said.contains("driver of 0000:ca:00.0: virtio-pci -> vfio-pci"), "{said}");
    host.write(&format!("{CARD}/virtio3/driver"), "");
    let (_, said) = with_file(&host, "plan --only card-driver", "");
    assert!(said.contains("its interface is in the network of a container"), "{said}");
}

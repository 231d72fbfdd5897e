//! `rialto hw nic bind` on copies of the kernel's files: what is written, and which cards are
//! refused. No kernel changes the driver here.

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
    assert!(said.contains("0000:ca:00.0 has no IOMMU group"), "{said}");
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

//! Checks of what DPDK needs to use a card: an IOMMU, VFIO, the binding, and a driver of its own.

use super::cards::each;
use super::{Check, Finding, Skip, Weight, parameter};
use crate::cards::obstacle;
use crate::change::{Change, Place};
use crate::host::Host;
use crate::nic::Nic;
use crate::target::Target;

const GROUPS: &str = "/sys/kernel/iommu_groups";
/// Only kernels with `CONFIG_VFIO_NOIOMMU` have this file. Debian's lacks it.
const NO_IOMMU: &str = "/sys/module/vfio/parameters/enable_unsafe_noiommu_mode";
/// Where distributions and DPDK's own installation put the directory `dpdk/pmds-VERSION`.
const LIBRARIES: &[&str] = &[
    "/usr/lib/aarch64-linux-gnu",
    "/usr/lib/x86_64-linux-gnu",
    "/usr/lib64",
    "/usr/local/lib/aarch64-linux-gnu",
    "/usr/local/lib/x86_64-linux-gnu",
    "/usr/local/lib64",
];
const KERNEL_SOCKETS: &str = "or leave the card to the kernel: order_entry.backend = \"kernel\"";

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "iommu",
        weight: Weight::Fail,
        reads: "/sys/kernel/iommu_groups /sys/firmware/acpi/tables/{DMAR,IVRS} /proc/cmdline",
        wants: "on, if DPDK takes a card from the kernel",
        why: "vfio-pci requires an IOMMU. Without it DPDK reports \"No probed ethernet \
              devices\".",
        cost: "With iommu=pt there is no cost for devices that the kernel uses.",
        judge: iommu,
    },
    Check {
        id: "vfio",
        weight: Weight::Fail,
        reads: "/sys/bus/pci/drivers/vfio-pci /sys/kernel/iommu_groups/*/devices",
        wants: "vfio-pci loaded, and no driver of the kernel in the card's IOMMU group",
        why: "VFIO assigns whole IOMMU groups. If the kernel uses another device of the group, \
              DPDK reports \"group is not viable\".",
        cost: "The kernel cannot use any device of the group.",
        judge: |host, target| each(target.dpdk_cards()?, |card| vfio(host, target, card)),
    },
    Check {
        id: "card-driver",
        weight: Weight::Fail,
        reads: "/sys/bus/pci/devices/*/driver",
        wants: "the driver that DPDK needs, if the node's file assigns the card to DPDK",
        why: "DPDK finds only cards with this driver. Otherwise it reports \"No probed ethernet \
              devices\".",
        cost: "The kernel loses the interface with its addresses and routes.",
        judge: |host, target| each(&target.nics, |card| Ok(card_driver(host, target, card))),
    },
    Check {
        id: "dpdk-driver",
        weight: Weight::Fail,
        reads: "/usr/lib/*/dpdk/pmds-*/librte_net_* /usr/lib64/dpdk-pmds /lib/firmware",
        wants: "a poll-mode driver for the card, with the firmware that it loads",
        why: "vfio-pci accepts any card, but DPDK uses only those whose PCI identifier one of its \
              drivers lists.",
        cost: "None.",
        judge: |host, target| each(target.dpdk_cards()?, |card| dpdk_driver(host, target, card)),
    },
];

/// Whether VFIO is set to work without an IOMMU.
pub(crate) fn works_without_iommu(host: &Host) -> bool {
    host.read(NO_IOMMU).is_ok_and(|mode| mode == "Y")
}

fn without_vfio() -> Skip {
    Skip("DPDK uses this card without VFIO".to_owned())
}

fn iommu(host: &Host, target: &Target) -> Result<Finding, Skip> {
    if !target.dpdk_cards()?.iter().any(|card| card.needs_vfio()) {
        return Err(without_vfio());
    }
    if works_without_iommu(host) {
        return Ok(Finding::good("not needed: VFIO is in no-IOMMU mode"));
    }
    if !host.names(GROUPS).is_empty() {
        return Ok(Finding::good("on"));
    }
    let [is_intel, is_amd] =
        ["DMAR", "IVRS"].map(|table| host.has(&format!("/sys/firmware/acpi/tables/{table}")));
    if is_intel || is_amd {
        let found = Finding::wrong("enabled in the firmware, disabled in the kernel");
        let is_asked = parameter(host, "intel_iommu")?.is_some_and(|value| value.starts_with("on"));
        let found = found.boot("iommu=pt");
        return Ok(if is_intel && !is_asked { found.boot("intel_iommu=on") } else { found });
    }
    if !super::kernel::is_virtual_machine(host) {
        return Ok(Finding::wrong("disabled in the firmware")
            .by_hand("enable VT-d (Intel) or IOMMU (AMD) in the firmware setup"));
    }
    let found = Finding::wrong("none in this virtual machine")
        .by_hand("give the machine a virtual IOMMU; in a cloud, use a bare-metal instance")
        .by_hand(KERNEL_SOCKETS);
    let unprotected = format!("or let the card access all memory: echo 1 > {NO_IOMMU}");
    Ok(if host.has(NO_IOMMU) { found.by_hand(unprotected) } else { found })
}

/// Adds the binding of a card as the fix, or else the reason why `apply` does not bind it.
fn binding(found: Finding, host: &Host, target: &Target, card: &Nic) -> Finding {
    match obstacle(host, card, &target.node.ports().cards()) {
        Ok((address, driver)) => {
            found.change(Change { place: Place::Driver(address), value: driver })
        }
        Err(why) => found.by_hand(format!("{card}: {why}")),
    }
}

fn vfio(host: &Host, target: &Target, card: &Nic) -> Result<Finding, Skip> {
    let driver =
        card.profile.dpdk_driver.as_ref().filter(|_| card.needs_vfio()).ok_or_else(without_vfio)?;
    let others = card.group_members_in_use(host, &target.node.ports().cards());
    if !others.is_empty() {
        let now = format!("the group of {card} also contains {}", others.join(", "));
        return Ok(Finding::wrong(now).by_hand(
            "use another slot for the card, or unbind these devices if the host does not need them",
        ));
    }
    if host.has(&format!("/sys/bus/pci/drivers/{driver}")) {
        return Ok(Finding::good(format!("{driver} loaded, group of {card} free")));
    }
    // Binding loads the driver.
    let mut found = binding(Finding::wrong(format!("{driver} is not loaded")), host, target, card);
    found.by_hand.clear();
    Ok(found)
}

fn card_driver(host: &Host, target: &Target, card: &Nic) -> Finding {
    let driver = card.driver.as_deref().unwrap_or("no driver");
    let now = format!("{card}: {driver}");
    if !target.is_for_dpdk(card) {
        return Finding::good(now);
    }
    match &card.profile.dpdk_driver {
        Some(wanted) => {
            let found = Finding::judged(driver == wanted, now).wanted(wanted);
            binding(found, host, target, card)
        }
        None if card.interface.is_some()
            || card.profile.drivers.iter().any(|one| one == driver) =>
        {
            Finding::good(format!("{now}, which DPDK uses too"))
        }
        None => Finding::wrong(now)
            .wanted("the kernel's driver")
            .by_hand(format!("rialto hw nic unbind {}", card.pci.as_deref().unwrap_or_default())),
    }
}

/// The library that has DPDK's driver for a card. Unless the profile names it, it is searched like
/// `dpdk-pmdinfo.py` does: each library lists its cards as JSON, `[vendor, device, ..]`.
fn library(host: &Host, card: &Nic) -> Result<Option<String>, Skip> {
    let unknown = || Skip(format!("the PCI identifier of {card} is unknown"));
    let id = card.id.as_deref().ok_or_else(unknown)?;
    let numbers: Vec<_> = id.split(':').flat_map(|hex| u16::from_str_radix(hex, 16)).collect();
    let [vendor, device] = numbers[..] else { return Err(unknown()) };
    let directories = driver_directories(host);
    if directories.is_empty() {
        return Err(Skip("the directory of DPDK's drivers was not found".to_owned()));
    }
    let has_library = |directory: &str, pmd: &str| {
        let version = directory.rsplit_once("/pmds-").map(|(_, version)| version);
        version.is_some_and(|version| host.has(&format!("{directory}/librte_{pmd}.so.{version}")))
    };
    if let Some(pmd) = &card.profile.pmd
        && card.profile.ids.iter().any(|known| known == id)
        && directories.iter().any(|directory| has_library(directory, pmd))
    {
        return Ok(Some(pmd.clone()));
    }
    let (pattern, directories) = (format!(r"\[{vendor},.{device},"), directories.join(" "));
    let found =
        host.output(&format!("grep -rls --include=librte_net_* {pattern} {directories}"))?;
    let library = found.lines().min().and_then(|path| path.rsplit_once("/librte_"));
    Ok(library.and_then(|(_, name)| name.split('.').next()).map(str::to_owned))
}

fn dpdk_driver(host: &Host, target: &Target, card: &Nic) -> Result<Finding, Skip> {
    let Some(driver) = library(host, card)? else {
        let id = card.id.as_deref().unwrap_or_default();
        return Ok(Finding::wrong(format!("none for {card}, which is {id}"))
            .by_hand("install DPDK's driver for the card, if there is one")
            .by_hand(KERNEL_SOCKETS));
    };
    let is_safe_mode =
        |address: &str| target.node.ports().has_argument(address, "safe-mode-support=1");
    let is_installed = |file: &str| {
        ["", "updates/"].iter().any(|place| {
            ["", ".xz"].iter().any(|end| host.has(&format!("/lib/firmware/{place}{file}{end}")))
        })
    };
    Ok(match &card.profile.firmware {
        Some(file) if !is_installed(file) && !card.pci.as_deref().is_some_and(is_safe_mode) => {
            Finding::wrong(format!("{driver} for {card}, without /lib/firmware/{file}"))
                .by_hand("install the package of your distribution that has this file")
        }
        _ => Finding::good(format!("{driver} for {card}")),
    })
}

fn driver_directories(host: &Host) -> Vec<String> {
    const RED_HAT: &str = "/usr/lib64/dpdk-pmds";
    let of_library = |library: &&str| {
        let names = host.names(&format!("{library}/dpdk")).into_iter();
        let names = names.filter(|name| name.starts_with("pmds-"));
        names.map(|name| format!("{library}/dpdk/{name}")).collect::<Vec<_>>()
    };
    let red_hat = host.has(RED_HAT).then(|| RED_HAT.to_owned());
    LIBRARIES.iter().flat_map(of_library).chain(red_hat).collect()
}

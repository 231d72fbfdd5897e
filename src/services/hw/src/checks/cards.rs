//! Checks of network cards: drivers, bus links and settings that delay packets.

use super::{Check, Finding, Skip, Weight, parameter};
use crate::change::{Change, Place};
use crate::ethtool::{Setting, Value};
use crate::host::{Host, Unread};
use crate::nic::{NET, Nic, PCI};
use crate::target::Target;

const QUEUES: &str = "queues";
const GROUPS: &str = "/sys/kernel/iommu_groups";

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "host-network",
        weight: Weight::Fail,
        reads: "/proc/net/{route,ipv6_route,tcp,tcp6} /sys/class/net/*/upper_*",
        wants: "no default route or SSH session on cards for orders",
        why: "The host's own traffic would share queues with orders, and the host would become \
              unreachable when DPDK takes the card.",
        cost: "Needs a separate network card for the host.",
        judge: |_, target| each_card(target, host_network),
    },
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
        judge: vfio,
    },
    Check {
        id: "card-driver",
        weight: Weight::Fail,
        reads: "/sys/bus/pci/devices/*/driver",
        wants: "the driver that DPDK needs, if the node's file assigns the card to DPDK",
        why: "DPDK finds only cards with this driver. Otherwise it reports \"No probed ethernet \
              devices\".",
        cost: "The kernel loses the interface with its addresses and routes.",
        judge: card_driver,
    },
    Check {
        id: "pcie-link",
        weight: Weight::Warn,
        reads: "/sys/bus/pci/devices/*/{current,max}_link_{speed,width}",
        wants: "maximum speed and width of the card",
        why: "A card in a slot with fewer lanes, or not fully inserted, works but drops packets \
              in bursts.",
        cost: "None.",
        judge: |host, target| each_card(target, |card| pcie_link(host, card)),
    },
    Check {
        id: "rings",
        weight: Weight::Warn,
        reads: "ethtool -g",
        wants: "at most the length in the card's profile",
        why: "In a long ring, packets of a burst wait behind many others.",
        cost: "The link goes down for some seconds. Short rings drop packets of large bursts.",
        judge: |host, target| settings(host, target, &["rx-ring", "tx-ring"]),
    },
    Check {
        id: "coalescing",
        weight: Weight::Warn,
        reads: "ethtool -c",
        wants: "as in the card's profile",
        why: "The card delays an interrupt by up to 100 us to handle several packets with it.",
        cost: "More interrupts.",
        judge: |host, target| {
            settings(host, target, &["adaptive-rx", "adaptive-tx", "rx-usecs", "tx-usecs"])
        },
    },
    Check {
        id: "pause-frames",
        weight: Weight::Warn,
        reads: "ethtool -a",
        wants: "as in the card's profile",
        why: "A slow receiver can make the switch pause the port, which delays packets of all \
              others.",
        cost: "Packets are dropped instead of delayed.",
        judge: |host, target| settings(host, target, &["pause-autoneg", "pause-rx", "pause-tx"]),
    },
    Check {
        id: "offloads",
        weight: Weight::Warn,
        reads: "ethtool -k",
        wants: "as in the card's profile",
        why: "The kernel delays received packets to merge them with following ones.",
        cost: "Bulk transfers over this card need more processor time.",
        judge: |host, target| settings(host, target, &["gro", "lro"]),
    },
    Check {
        id: "queues",
        weight: Weight::Fail,
        reads: "ethtool -l",
        wants: "as many as order_entry.shards, if DPDK uses the card through AF_XDP",
        why: "An AF_XDP socket receives the packets of one queue. Those of other queues go to the \
              kernel, and the node never sees them.",
        cost: "The link can go down for some seconds.",
        judge: queues,
    },
    Check {
        id: "mtu",
        weight: Weight::Warn,
        reads: "/sys/class/net/*/mtu",
        wants: "at least cluster.mtu",
        why: "Longer messages of the cluster are fragmented or lost.",
        cost: "All hosts and switches of the network must support the MTU.",
        judge: |host, target| each_card(target, |card| mtu(host, target, card)),
    },
    Check {
        id: "timestamps",
        weight: Weight::Info,
        reads: "ethtool -T",
        wants: "hardware clock",
        why: "With a clock in the card, PTP synchronises the host to less than 1 us, and packets \
              can be timestamped on the wire.",
        cost: "Needs another network card.",
        judge: |host, target| each_card(target, |card| timestamps(host, target, card)),
    },
];

/// Combines the findings of all cards. Skips the check only if it is skipped for every card.
fn each_card(
    target: &Target,
    judge: impl Fn(&Nic) -> Result<Finding, Skip>,
) -> Result<Finding, Skip> {
    let mut found: Option<Finding> = None;
    let mut skipped = Skip("no network card for orders; choose one with --nic".to_owned());
    for card in &target.nics {
        match judge(card) {
            Ok(finding) => {
                found = Some(match found {
                    Some(others) => others.and(finding),
                    None => finding,
                });
            }
            Err(skip) => skipped = skip,
        }
    }
    found.ok_or(skipped)
}

fn host_network(card: &Nic) -> Result<Finding, Skip> {
    if card.used_elsewhere().is_some() {
        return Err(Skip(format!("the interface of {card} is in another network")));
    }
    Ok(match &card.guard {
        None => Finding::good(format!("{card} carries none")),
        Some(carries) => Finding::wrong(format!("{card} carries {carries}"))
            .by_hand("use a separate network card for orders"),
    })
}

fn iommu(host: &Host, target: &Target) -> Result<Finding, Skip> {
    if target.dpdk_card()?.profile.dpdk_driver.is_none() {
        return Err(Skip("DPDK uses this card through the kernel's driver".to_owned()));
    }
    if !host.names(GROUPS).is_empty() {
        return Ok(Finding::good("on"));
    }
    let has_table = ["DMAR", "IVRS"].map(|table| format!("/sys/firmware/acpi/tables/{table}"));
    if !has_table.iter().any(|table| host.has(table)) {
        return Ok(Finding::wrong("disabled in the firmware")
            .by_hand("enable VT-d (Intel) or IOMMU (AMD) in the firmware setup"));
    }
    let found = Finding::wrong("enabled in the firmware, disabled in the kernel").boot("iommu=pt");
    let is_intel = host.has(&has_table[0]);
    let is_asked = parameter(host, "intel_iommu")?.is_some_and(|value| value.starts_with("on"));
    Ok(if is_intel && !is_asked { found.boot("intel_iommu=on") } else { found })
}

fn vfio(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let card = target.dpdk_card()?;
    let Some(driver) = &card.profile.dpdk_driver else {
        return Err(Skip("DPDK uses this card through the kernel's driver".to_owned()));
    };
    if !host.has(&format!("/sys/bus/pci/drivers/{driver}")) {
        return Ok(Finding::wrong(format!("{driver} is not loaded")).by_hand(format!(
            "modprobe {driver}; echo {driver} > /etc/modules-load.d/{driver}.conf"
        )));
    }
    let others = card.group_members_in_use(host);
    let now = if others.is_empty() {
        format!("{driver} loaded, group of {card} free")
    } else {
        format!("the group of {card} also contains {}", others.join(", "))
    };
    Ok(Finding::judged(others.is_empty(), now).by_hand(
        "use another slot for the card, or unbind these devices if the host does not need them",
    ))
}

fn card_driver(_: &Host, target: &Target) -> Result<Finding, Skip> {
    let Ok(card) = target.dpdk_card() else {
        return each_card(target, |card| {
            let driver = card.driver.as_deref().unwrap_or("no driver");
            Ok(Finding::good(format!("{card}: {driver}")))
        });
    };
    let now = card.driver.as_deref().unwrap_or("no driver");
    let Some(wanted) = card.profile.dpdk_driver.as_deref() else {
        return Ok(Finding::good(format!("{card}: {now}, which DPDK uses too")));
    };
    let address = card.pci.as_deref().unwrap_or_default();
    Ok(Finding::judged(now == wanted, format!("{card}: {now}"))
        .wanted(wanted)
        .by_hand(format!("rialto hw nic bind {address}")))
}

fn pcie_link(host: &Host, card: &Nic) -> Result<Finding, Skip> {
    let address = card.pci.as_ref().ok_or_else(|| Skip(format!("{card} is not a PCI device")))?;
    let read = |file: &str| host.read(&format!("{PCI}/{address}/{file}"));
    let (speed, width) = (read("current_link_speed")?, read("current_link_width")?);
    let (speed_max, width_max) = (read("max_link_speed")?, read("max_link_width")?);
    if width_max == "0" || speed.starts_with("Unknown") {
        return Err(Skip(format!("{card} does not report its link")));
    }
    let link = |speed: &str, width: &str| format!("{} x{width}", speed.trim_end_matches(" PCIe"));
    let (now, best) = (link(&speed, &width), link(&speed_max, &width_max));
    Ok(Finding::judged(now == best, format!("{card} {now}"))
        .wanted(best)
        .by_hand("use a slot with enough lanes, or reinsert the card"))
}

/// Compares settings of the interfaces with those of the profiles.
fn settings(host: &Host, target: &Target, names: &[&str]) -> Result<Finding, Skip> {
    each_card(target, |card| {
        let interface = target.interface(card)?;
        let (mut now, mut good, mut changes) = (Vec::new(), Vec::new(), Vec::new());
        for name in names {
            let (Some(setting), Some(wanted)) = (Setting::named(name), card.profile.wanted(name))
            else {
                continue;
            };
            let (value, is_fixed) = match setting.read(host, interface)? {
                Value::Is(value) => (value, false),
                Value::Fixed(value) => (value, true),
                Value::None => continue,
            };
            now.push(format!("{name} {value}"));
            if is_fixed || value == wanted || is_within(name, &value, &wanted) {
                continue;
            }
            good.push(format!("{name} {wanted}"));
            let place =
                Place::Ethtool { interface: interface.to_owned(), setting: (*name).to_owned() };
            changes.push(Change { place, value: wanted });
        }
        if now.is_empty() {
            return Err(Skip(format!("{interface} or its profile does not have these settings")));
        }
        let found = Finding::judged(good.is_empty(), format!("{interface} {}", now.join(" ")));
        let found = found.change_card(card, changes);
        Ok(if good.is_empty() { found } else { found.wanted(good.join(" ")) })
    })
}

/// Whether a ring is at most as long as in the profile.
fn is_within(setting: &str, now: &str, wanted: &str) -> bool {
    let number = |text: &str| text.parse::<u32>().ok();
    setting.ends_with("-ring")
        && number(now).zip(number(wanted)).is_some_and(|(now, max)| now <= max)
}

fn queues(host: &Host, target: &Target) -> Result<Finding, Skip> {
    if !target.node.uses_af_xdp() {
        return Err(Skip("the node does not use AF_XDP".to_owned()));
    }
    let wanted = target.node.shards().to_string();
    each_card(target, |card| {
        let interface = target.interface(card)?;
        let setting = Setting::named(QUEUES).map(|setting| setting.read(host, interface));
        let Some(Value::Is(now)) = setting.transpose()? else {
            return Err(Skip(format!("{interface} does not report its queues")));
        };
        let place = Place::Ethtool { interface: interface.to_owned(), setting: QUEUES.to_owned() };
        let change = Change { place, value: wanted.clone() };
        Ok(Finding::judged(now == wanted, format!("{interface} {now}"))
            .wanted(&wanted)
            .change_card(card, vec![change]))
    })
}

fn mtu(host: &Host, target: &Target, card: &Nic) -> Result<Finding, Skip> {
    let interface = target.interface(card)?;
    let now = host.number(&format!("{NET}/{interface}/mtu"))?;
    let needed = target.node.cluster_mtu();
    Ok(Finding::judged(now >= needed, format!("{interface} {now}"))
        .wanted(format!("at least {needed}"))
        .by_hand(format!("ip link set {interface} mtu {needed}")))
}

fn timestamps(host: &Host, target: &Target, card: &Nic) -> Result<Finding, Skip> {
    let interface = target.interface(card)?;
    let text = match host.output(&format!("ethtool -T {interface}")) {
        Err(Unread::Failed(_, said)) if said.contains("not supported") => String::new(),
        text => text?,
    };
    let clock = text.lines().find_map(|line| {
        line.strip_prefix("PTP Hardware Clock: ")
            .or_else(|| line.strip_prefix("Hardware timestamp provider index: "))
    });
    let clock = clock.filter(|clock| *clock != "none");
    Ok(match clock {
        Some(clock) => Finding::good(format!("{interface} has hardware clock {clock}")),
        None => Finding::wrong(format!("{interface} has no hardware clock")),
    })
}

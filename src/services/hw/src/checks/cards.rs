//! Checks of network cards: bus links and settings that delay packets.

use super::{Check, Finding, Skip, Weight};
use crate::change::{Change, Place};
use crate::ethtool::{Setting, Value};
use crate::guard::Guards;
use crate::host::{Host, Unread};
use crate::nic::{NET, Nic, PCI};
use crate::target::Target;

const QUEUES: &str = "queues";

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "host-network",
        weight: Weight::Fail,
        reads: "/proc/net/{route,ipv6_route,tcp,tcp6} /sys/class/net/*/upper_*",
        wants: "no default route or SSH session on cards for orders",
        why: "The host's own traffic would share queues with orders, and the host would become \
              unreachable when DPDK takes the card.",
        cost: "Needs a separate network card for the host.",
        judge: |host, target| each(&target.nics, |card| host_network(host, target, card)),
    },
    Check {
        id: "pcie-link",
        weight: Weight::Warn,
        reads: "/sys/bus/pci/devices/*/{current,max}_link_{speed,width}",
        wants: "maximum speed and width of the card",
        why: "A card in a slot with fewer lanes, or not fully inserted, works but drops packets \
              in bursts.",
        cost: "None.",
        judge: |host, target| each(&target.nics, |card| pcie_link(host, card)),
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
        judge: |host, target| each(&target.nics, |card| mtu(host, target, card)),
    },
    Check {
        id: "timestamps",
        weight: Weight::Info,
        reads: "ethtool -T",
        wants: "hardware clock",
        why: "With a clock in the card, PTP synchronises the host to less than 1 us, and packets \
              can be timestamped on the wire.",
        cost: "Needs another network card.",
        judge: |host, target| each(&target.nics, |card| timestamps(host, target, card)),
    },
];

/// Combines the findings of all cards. Skips the check only if it is skipped for every card.
pub(super) fn each<'a>(
    cards: impl IntoIterator<Item = &'a Nic>,
    judge: impl Fn(&Nic) -> Result<Finding, Skip>,
) -> Result<Finding, Skip> {
    let mut found: Option<Finding> = None;
    let mut skipped = Skip("no network card for orders; choose one with --nic".to_owned());
    for card in cards {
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

fn host_network(host: &Host, target: &Target, card: &Nic) -> Result<Finding, Skip> {
    if card.used_elsewhere().is_some() {
        return Err(Skip(format!("the interface of {card} is in another network")));
    }
    // A ConnectX keeps its interface, so no binding is refused, and DPDK still takes its frames.
    let shared = target.interface(card).ok().filter(|_| target.is_for_dpdk(card));
    Ok(match &card.guard {
        None if let Some(route) = shared.and_then(|it| Guards::read(host).used(host, it)) => {
            let found = Finding::wrong(format!("{card} carries {route}, whose frames DPDK takes"));
            Finding { is_mild: true, ..found }
                .wanted("no address of the kernel on a port of DPDK")
                .by_hand("move the kernel's addresses to another port before the node starts")
        }
        None => Finding::good(format!("{card} carries none")),
        Some(carries) => Finding::wrong(format!("{card} carries {carries}"))
            .by_hand("use a separate network card for orders"),
    })
}

fn pcie_link(host: &Host, card: &Nic) -> Result<Finding, Skip> {
    let address = card.pci.as_ref().ok_or_else(|| Skip(format!("{card} is not a PCI device")))?;
    let read = |file: &str| host.read(&format!("{PCI}/{address}/{file}"));
    let speed = read("current_link_speed")?;
    let width = read("current_link_width")?;
    let speed_max = read("max_link_speed")?;
    let width_max = read("max_link_width")?;
    if width_max == "0" || speed.starts_with("Unknown") {
        return Err(Skip(format!("{card} does not report its link")));
    }
    let link = |speed: &str, width: &str| format!("{} x{width}", speed.trim_end_matches(" PCIe"));
    let now = link(&speed, &width);
    let best = link(&speed_max, &width_max);
    Ok(Finding::judged(now == best, format!("{card} {now}"))
        .wanted(best)
        .by_hand("use a slot with enough lanes, or reinsert the card"))
}

/// Compares settings of the interfaces with those of the profiles.
fn settings(host: &Host, target: &Target, names: &[&str]) -> Result<Finding, Skip> {
    each(&target.nics, |card| {
        let interface = target.interface(card)?;
        let mut now = Vec::new();
        let mut good = Vec::new();
        let mut changes = Vec::new();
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
    each(&target.nics, |card| {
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

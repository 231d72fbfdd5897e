//! Checks of the kernel's network settings.

use super::{Check, Finding, Skip, Weight};
use crate::change::Change;
use crate::host::Host;
use crate::nic::{NET, Nic};
use crate::target::Target;

/// Buffer that a node of a cluster requests for each direction.
const SOCKET_BUFFER_BYTES: i64 = 4 << 20;
/// `IFF_MULTICAST`
const MULTICAST: u32 = 0x1000;
const CONF: &str = "/proc/sys/net/ipv4/conf";

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "socket-buffers",
        weight: Weight::Fail,
        reads: "/proc/sys/net/core/{rmem_max,wmem_max}",
        wants: "at least 4 MiB, for nodes of a cluster",
        why: "Nodes of a cluster request socket buffers of 4 MiB, which the kernel silently \
              reduces to this limit. Bursts that exceed the buffer are lost and must be \
              repeated.",
        cost: "Each socket of any process can use as much memory.",
        judge: socket_buffers,
    },
    Check {
        id: "reverse-path",
        weight: Weight::Warn,
        reads: "/proc/sys/net/ipv4/conf/{all,*}/rp_filter",
        wants: "0 or 2 on cards for orders; the higher value of \"all\" and the interface \
              applies",
        why: "With 1 the kernel drops a packet, multicast included, if the route to its sender \
              uses another interface. Counters of the interface do not show it.",
        cost: "Packets with a forged sender address are dropped only if there is no route to the \
              address.",
        judge: reverse_path,
    },
    Check {
        id: "multicast",
        weight: Weight::Fail,
        reads: "/sys/class/net/*/flags /proc/sys/net/ipv4/igmp_max_memberships",
        wants: "enabled, and at least 20 groups per socket",
        why: "Market data is sent by multicast, and nodes of a cluster can use it.",
        cost: "None.",
        judge: multicast,
    },
    Check {
        id: "busy-polling",
        weight: Weight::Info,
        reads: "/proc/sys/net/core/{busy_read,busy_poll}",
        wants: "50 us, for orders over kernel sockets",
        why: "A thread that reads an empty socket polls the network card instead of waiting for \
              an interrupt.",
        cost: "All processes that wait for a socket use more processor time.",
        judge: busy_polling,
    },
];

fn socket_buffers(host: &Host, target: &Target) -> Result<Finding, Skip> {
    if target.node.is_known() && target.node.cluster.is_none() {
        return Err(Skip("the node is not part of a cluster".to_owned()));
    }
    let mut found = Finding::default();
    for file in ["rmem_max", "wmem_max"] {
        let path = format!("/proc/sys/net/core/{file}");
        let bytes = host.number(&path)?;
        found = found.and(
            Finding::judged(bytes >= SOCKET_BUFFER_BYTES, format!("{file} {bytes}"))
                .change(Change::file(path, SOCKET_BUFFER_BYTES.to_string())),
        );
    }
    Ok(found)
}

/// The cards that the kernel uses, with their interfaces.
fn cards(target: &Target) -> Result<Vec<(&Nic, &str)>, Skip> {
    let cards = target.nics.iter().filter_map(|card| Some((card, target.interface(card).ok()?)));
    let cards: Vec<_> = cards.collect();
    let none = || Skip("the kernel uses no network card for orders".to_owned());
    (!cards.is_empty()).then_some(cards).ok_or_else(none)
}

fn reverse_path(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let all = host.number(&format!("{CONF}/all/rp_filter"))?;
    let mut found = Finding::default();
    for (card, interface) in cards(target)? {
        let path = format!("{CONF}/{interface}/rp_filter");
        let now = all.max(host.number(&path)?);
        let finding = Finding::judged(now != 1, format!("{interface} {now}"));
        found = found.and(finding.change_card(card, vec![Change::file(path, "2")]));
    }
    Ok(found)
}

fn multicast(host: &Host, target: &Target) -> Result<Finding, Skip> {
    const GROUPS: &str = "/proc/sys/net/ipv4/igmp_max_memberships";
    let groups = host.number(GROUPS)?;
    let change = Change::file(GROUPS, "20");
    let mut found =
        Finding::judged(groups >= 20, format!("{groups} groups per socket")).change(change);
    for (_, interface) in cards(target)? {
        let flags = host.read(&format!("{NET}/{interface}/flags"))?;
        let flags = u32::from_str_radix(flags.trim_start_matches("0x"), 16).unwrap_or_default();
        let is_on = flags & MULTICAST != 0;
        let now = format!("{} on {interface}", if is_on { "enabled" } else { "disabled" });
        let by_hand = format!("ip link set {interface} multicast on");
        found = found.and(Finding::judged(is_on, now).by_hand(by_hand));
    }
    Ok(found)
}

fn busy_polling(host: &Host, target: &Target) -> Result<Finding, Skip> {
    cards(target)?;
    let mut found = Finding::default();
    for file in ["busy_read", "busy_poll"] {
        let path = format!("/proc/sys/net/core/{file}");
        let micros = host.number(&path)?;
        let change = Change::file(path, "50");
        found = found.and(Finding::judged(micros >= 50, format!("{file} {micros}")).change(change));
    }
    Ok(found)
}

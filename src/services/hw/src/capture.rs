//! `rialto hw snapshot`: records what the checks read, without data that identifies the host.

use crate::checks::{self, is_in_every_interrupt};
use crate::commands::{DONE, HwError};
use crate::guard::Guards;
use crate::host::Host;
use crate::nic::Nic;
use crate::say;
use crate::snapshot::Entry;
use crate::target::TargetArgs;
use crate::topo;

/// Kernel parameters that a snapshot keeps. Others can contain names of disks and hosts, or
/// passwords.
const PARAMETERS: &[&str] = &[
    "amd_iommu",
    "clocksource",
    "default_hugepagesz",
    "hugepages",
    "hugepagesz",
    "idle",
    "init_on_alloc",
    "intel_idle.max_cstate",
    "intel_iommu",
    "intel_pstate",
    "iommu",
    "irqaffinity",
    "isolcpus",
    "mitigations",
    "nohz_full",
    "nosmt",
    "processor.max_cstate",
    "rcu_nocbs",
    "transparent_hugepage",
    "tsc",
];

pub(crate) fn run(host: Host, args: &TargetArgs) -> Result<u8, HwError> {
    let host = host.remembering();
    let mut target = args.target(&host)?;
    // Runs the checks for every card, with the kernel and with DPDK, so that the snapshot also
    // serves commands with other arguments.
    let chosen = std::mem::replace(&mut target.nics, Nic::all(&host)?);
    target.nics.extend(chosen.into_iter().filter(|card| card.pci.is_none()));
    let cards: Vec<_> = target.nics.iter().map(|card| Vec::from_iter(card.pci.clone())).collect();
    for dpdk in [target.dpdk.clone(), Vec::new()].into_iter().chain(cards) {
        target.dpdk = dpdk;
        checks::all().for_each(|check| drop(check.judge(&host, &target)));
    }
    topo::text(&host, &target)?;
    let guards = Guards::read(&host);
    let mut snapshot = host.seen().filter_map(anonymous);
    for (path, text) in guards.without_addresses() {
        snapshot.insert(path, Entry::Text(text));
    }
    say("Snapshot of a host by rialto hw. Read it before you share it.");
    say(snapshot.to_string().trim_end());
    Ok(DONE)
}

/// An entry without identifying data; `None` drops it.
fn anonymous(key: &str, entry: Entry) -> Option<(String, Entry)> {
    let is_about_addresses = key.starts_with("/proc/net/");
    let is_name_of_service = key.starts_with("/sys/fs/cgroup/") && entry == Entry::Name;
    let is_idle = entry == Entry::Name && is_in_every_interrupt(key);
    if is_about_addresses || is_name_of_service || is_idle {
        return None;
    }
    let entry = match entry {
        Entry::Text(text) => Entry::Text(without_hardware_addresses(&kept(key, text))),
        Entry::Link(name) => Entry::Link(without_hardware_addresses(&name)),
        other => other,
    };
    Some((without_hardware_addresses(key), entry))
}

/// The lines and fields of a file that the checks use.
fn kept(key: &str, text: String) -> String {
    let lines = |keep: &dyn Fn(&str) -> bool| {
        text.lines().filter(|line| keep(line)).collect::<Vec<_>>().join("\n")
    };
    match key {
        "/proc/cmdline" => {
            let is_kept =
                |word: &&str| word.split('=').next().is_some_and(|name| PARAMETERS.contains(&name));
            text.split_whitespace().filter(is_kept).collect::<Vec<_>>().join(" ")
        }
        "/proc/cpuinfo" => {
            let first = text.split("\n\n").next().unwrap_or_default();
            let is_kind =
                |line: &&str| ["model name", "flags"].iter().any(|kind| line.starts_with(kind));
            first.lines().filter(is_kind).collect::<Vec<_>>().join("\n")
        }
        "/proc/stat" => text.lines().next().unwrap_or_default().to_owned(),
        "/proc/self/status" => lines(&|line| line.starts_with("CapEff:")),
        "/proc/mounts" => {
            let is_memory =
                |line: &str| line.contains(" hugetlbfs ") || line.contains(" /dev/shm ");
            without_first_fields(&lines(&is_memory), 0)
        }
        "/proc/swaps" => without_first_fields(&text, 1),
        "/etc/default/irqbalance" | "/etc/sysconfig/irqbalance" => {
            lines(&|line| line.trim_start().starts_with("IRQBALANCE_BANNED"))
        }
        // The first field can be the address of a file server.
        _ if key.starts_with("df ") => without_first_fields(&text, 1),
        _ => text,
    }
}

/// Replaces the first field, which names a disk or a server, by `-` in all lines after `heading`
/// lines.
fn without_first_fields(text: &str, heading: usize) -> String {
    let kept = text.lines().enumerate().map(|(number, line)| {
        let rest = line.split_once(char::is_whitespace).map_or("", |(_, rest)| rest);
        if number < heading { line.to_owned() } else { format!("- {rest}") }
    });
    kept.collect::<Vec<_>>().join("\n")
}

/// Replaces Ethernet addresses in names of interfaces, which consist of `enx` and twelve digits.
fn without_hardware_addresses(text: &str) -> String {
    const DIGITS: usize = 12;
    let mut parts = text.split("enx");
    let mut kept = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_address = part.len() >= DIGITS
            && part.bytes().take(DIGITS).all(|digit| digit.is_ascii_hexdigit());
        kept.push_str("enx");
        if is_address {
            kept.push_str("0000000000");
            kept.push_str(&part[DIGITS - 2..]);
        } else {
            kept.push_str(part);
        }
    }
    kept
}

//! Checks of memory: huge pages, swap space, limits, and kernel features that move or merge pages.

use std::collections::BTreeSet;

use super::{Check, Finding, Skip, Weight, parameter};
use crate::change::{Change, chosen};
use crate::host::Host;
use crate::nic::numa_node;
use crate::ports::pci_address;
use crate::target::Target;
use crate::users;

const THP: &str = "/sys/kernel/mm/transparent_hugepage";
const MIB: u64 = 1 << 20;
/// `CAP_IPC_LOCK`, which lifts the limit of locked memory.
const MAY_LOCK: u64 = 1 << 14;

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "hugepages",
        weight: Weight::Fail,
        reads: "/sys/devices/system/node/node*/hugepages/hugepages-2048kB/*_hugepages",
        wants: "enough huge pages of 2 MiB for dpdk.eal_args and the packet buffers of all \
              ports, on the NUMA nodes of the cards",
        why: "DPDK keeps its packet buffers in huge pages and does not start without them. Its \
              error is \"No free 2048 kB hugepages reported\".",
        cost: "Reserved pages are not available to other programs. If memory is fragmented, the \
              kernel reserves fewer pages than requested; reserve them at boot then.",
        judge: hugepages,
    },
    Check {
        id: "hugepages-1g",
        weight: Weight::Info,
        reads: "/sys/kernel/mm/hugepages/hugepages-1048576kB/{nr,free}_hugepages",
        wants: "no unused pages",
        why: "Rialto uses huge pages of 2 MiB. Reserved pages of 1 GiB that no program uses \
              waste memory.",
        cost: "Virtual machines and other programs may need the pages later.",
        judge: hugepages_1g,
    },
    Check {
        id: "hugetlbfs",
        weight: Weight::Fail,
        reads: "/proc/mounts",
        wants: "mounted, unless dpdk.eal_args contain --in-memory",
        why: "Without --in-memory DPDK creates files for its huge pages and needs a hugetlbfs \
              mount to start.",
        cost: "None.",
        judge: hugetlbfs,
    },
    Check {
        id: "transparent-hugepages",
        weight: Weight::Warn,
        reads: "/sys/kernel/mm/transparent_hugepage/{enabled,defrag}",
        wants: "enabled madvise; defrag madvise or defer+madvise",
        why: "The node requests huge pages for its order books and tables with madvise. With \
              \"never\" it gets small pages, which cause TLB misses for each order. With \
              \"always\" the kernel compacts memory for every process and stalls threads \
              meanwhile.",
        cost: "Programs that benefit from \"always\" without requesting huge pages get small \
              ones.",
        judge: transparent_hugepages,
    },
    Check {
        id: "ksm",
        weight: Weight::Warn,
        reads: "/sys/kernel/mm/ksm/run",
        wants: "0",
        why: "Kernel same-page merging scans memory and merges equal pages. The next write to a \
              merged page waits for a copy.",
        cost: "Hosts of virtual machines use more memory.",
        judge: |host, _| super::file(host, "/sys/kernel/mm/ksm/run", "0"),
    },
    Check {
        id: "swap",
        weight: Weight::Warn,
        reads: "/proc/swaps /proc/sys/vm/swappiness",
        wants: "no swap space, or swappiness 0 or 1",
        why: "An order that needs a page from the swap space waits for milliseconds.",
        cost: "If memory runs out, the kernel kills processes earlier.",
        judge: swap,
    },
    Check {
        id: "locked-memory",
        weight: Weight::Fail,
        reads: "/proc/self/limits /proc/self/status",
        wants: "no limit, or CAP_IPC_LOCK",
        why: "VFIO locks the memory that a network card accesses. With the usual limit of 8 MiB \
              DPDK fails with \"cannot set up DMA remapping\".",
        cost: "None.",
        judge: locked_memory,
    },
    Check {
        id: "log-space",
        weight: Weight::Fail,
        reads: "df -kP DIRECTORY",
        wants: "use of the logs' file system below logs.refuse_orders_percent",
        why: "Above this limit the node refuses new orders. The size of /dev/shm is half of the \
              memory by default.",
        cost: "None.",
        judge: log_space,
    },
    Check {
        id: "shm-hugepages",
        weight: Weight::Info,
        reads: "/proc/mounts /sys/kernel/mm/transparent_hugepage/shmem_enabled",
        wants: "huge=within_size or huge=advise for /dev/shm, if the logs are there",
        why: "With small pages the log causes a page fault for each 4 KiB.",
        cost: "Small files in /dev/shm can use more memory.",
        judge: shm_hugepages,
    },
    Check {
        id: "page-zeroing",
        weight: Weight::Info,
        reads: "/proc/cmdline",
        wants: "any value",
        why: "With init_on_alloc=1 the kernel zeroes each page that it allocates, which makes \
              allocations slower. It keeps old data from leaking to other processes.",
        cost: "init_on_alloc=0 removes this protection. Use it only if a measurement shows a \
              benefit.",
        judge: page_zeroing,
    },
    Check {
        id: "numa-balancing",
        weight: Weight::Warn,
        reads: "/proc/sys/kernel/numa_balancing",
        wants: "0",
        why: "The kernel unmaps pages to find out which NUMA node uses them, and moves them. \
              Threads that access such a page wait.",
        cost: "Programs without their own NUMA placement can become slower.",
        judge: |host, _| super::file(host, "/proc/sys/kernel/numa_balancing", "0"),
    },
];

fn hugepages(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let cards = target.dpdk_cards()?;
    let ports = target.node.ports();
    if !ports.has_huge_pages() {
        return Err(Skip("DPDK needs no huge pages with --no-huge".to_owned()));
    }
    // EAL takes its memory at the node's first card. Drivers allocate at their own card.
    let node_of = |device: &str| numa_node(host, &pci_address(device)?);
    let in_file = ports.cards();
    let is_in_file = target.dpdk.iter().all(|card| in_file.contains(card));
    let first = in_file.first().filter(|_| is_in_file).map_or(cards[0].node, |card| node_of(card));
    let nodes: BTreeSet<_> = cards.iter().map(|card| card.node).collect();
    nodes.into_iter().try_fold(Finding::default(), |found, node| {
        let is_here = |device: &str| node_of(device) == node;
        let mib = if node == first { ports.memory_mib() } else { ports.pools_mib(is_here) };
        Ok(found.and(hugepages_on(host, node, mib)?))
    })
}

fn hugepages_on(host: &Host, node: Option<u32>, mib: u64) -> Result<Finding, Skip> {
    let (place, directory) = match node {
        Some(node) => {
            (format!(" on NUMA node {node}"), format!("/sys/devices/system/node/node{node}"))
        }
        None => (String::new(), "/sys/kernel/mm".to_owned()),
    };
    let path = |file| format!("{directory}/hugepages/hugepages-2048kB/{file}");
    let all = host.number(&path("nr_hugepages"))?;
    let free = host.number(&path("free_hugepages"))?;
    // Surplus pages go back to the kernel when their process ends.
    let surplus = host.number(&path("surplus_hugepages")).unwrap_or(0);
    let own = i64::try_from(mib.div_ceil(2)).unwrap_or(i64::MAX);
    // Pages in use are not available to the node, unless it is the node that uses them.
    let may_run = host.is_snapshot() || users::rialto_has_huge_pages(host);
    let taken = if may_run { 0 } else { all.saturating_sub(free).max(0) };
    let needed = own.saturating_add(taken);
    let others = if taken > 0 { format!(", and {taken} of other programs") } else { String::new() };
    Ok(Finding::judged(all.saturating_sub(surplus) >= needed, format!("{all}, {free} free{place}"))
        .wanted(format!("at least {own} ({mib} MiB){place}{others}"))
        .change(Change::file(path("nr_hugepages"), needed.to_string())))
}

fn hugepages_1g(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let path = |file| format!("/sys/kernel/mm/hugepages/hugepages-1048576kB/{file}");
    let all = host.number(&path("nr_hugepages"))?;
    let free = host.number(&path("free_hugepages"))?;
    let release = format!("echo {} > {}", all - free, path("nr_hugepages"));
    Ok(Finding::judged(free == 0, format!("{all}, {free} free"))
        .by_hand(format!("{release}  # if no other program needs them")))
}

fn hugetlbfs(host: &Host, target: &Target) -> Result<Finding, Skip> {
    target.dpdk_cards()?;
    if target.node.ports().has_pages_without_files() {
        return Err(Skip("DPDK needs no hugetlbfs with --in-memory".to_owned()));
    }
    let mounts = host.read("/proc/mounts")?;
    let mount = mounts.lines().find(|line| line.split(' ').nth(2) == Some("hugetlbfs"));
    let place = mount.and_then(|line| line.split(' ').nth(1)).unwrap_or("not mounted");
    Ok(Finding::judged(mount.is_some(), place)
        .by_hand("mkdir -p /dev/hugepages && mount -t hugetlbfs none /dev/hugepages"))
}

fn transparent_hugepages(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let judge = |file: &str, good: &[&str]| -> Result<Finding, Skip> {
        let path = format!("{THP}/{file}");
        let text = host.read(&path)?;
        let now = chosen(&text);
        let finding = Finding::judged(good.contains(&now), format!("{file} {now}"));
        Ok(finding.change(Change::file(path, good[0])))
    };
    Ok(judge("enabled", &["madvise"])?.and(judge("defrag", &["madvise", "defer+madvise"])?))
}

fn swap(host: &Host, _: &Target) -> Result<Finding, Skip> {
    const SWAPPINESS: &str = "/proc/sys/vm/swappiness";
    // The first line is the header.
    let spaces = host.read("/proc/swaps")?.lines().count().saturating_sub(1);
    let swappiness = host.number(SWAPPINESS)?;
    if spaces == 0 {
        return Ok(Finding::good("no swap space"));
    }
    let now = format!("swap space, swappiness {swappiness}");
    Ok(Finding::judged(swappiness <= 1, now).change(Change::file(SWAPPINESS, "1")))
}

fn locked_memory(host: &Host, target: &Target) -> Result<Finding, Skip> {
    target.dpdk_cards()?;
    let limit = super::limit(host, "Max locked memory")?;
    let status = host.read("/proc/self/status")?;
    let rights = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let rights = rights.and_then(|rights| u64::from_str_radix(rights.trim(), 16).ok());
    let Some(bytes) = limit else { return Ok(Finding::good("no limit")) };
    let now = format!("{} MiB in this session", bytes / MIB);
    if rights.is_some_and(|rights| rights & MAY_LOCK != 0) {
        return Ok(Finding::good(format!("{now}, not enforced for this user")));
    }
    Ok(Finding::wrong(now)
        .by_hand("ulimit -l unlimited, or LimitMEMLOCK=infinity in the systemd unit"))
}

fn log_space(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let directory = target.node.logs_directory().ok_or_else(super::no_config)?;
    let table = host.output(&format!("df -kP {directory}"))?;
    let fields: Vec<_> = table.lines().nth(1).unwrap_or_default().split_whitespace().collect();
    let number = |index: usize| fields.get(index)?.trim_end_matches('%').parse::<u64>().ok();
    let (Some(free), Some(used)) = (number(3), number(4)) else {
        return Err(Skip(format!("unexpected output of df for {directory}: {table}")));
    };
    let limit = target.node.refuse_orders_percent();
    Ok(Finding::judged(used < limit, format!("{used} % in use, {} MiB free", free / 1024))
        .wanted(format!("less than {limit} % in use"))
        .by_hand("configure [retention], or use a larger file system"))
}

fn shm_hugepages(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let directory = target.node.logs_directory().ok_or_else(super::no_config)?;
    if !directory.starts_with("/dev/shm") {
        return Err(Skip(format!("the logs are in {directory}")));
    }
    let forced = host.read(&format!("{THP}/shmem_enabled"))?;
    let mounts = host.read("/proc/mounts")?;
    let mount = mounts.lines().find(|line| line.split(' ').nth(1) == Some("/dev/shm"));
    let options = mount.and_then(|line| line.split(' ').nth(3)).unwrap_or_default();
    let huge =
        options.split(',').find_map(|option| option.strip_prefix("huge=")).unwrap_or("never");
    let is_good = matches!(huge, "always" | "within_size" | "advise") || chosen(&forced) == "force";
    Ok(Finding::judged(is_good, format!("huge={huge}"))
        .by_hand("mount -o remount,huge=within_size /dev/shm"))
}

fn page_zeroing(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let value = parameter(host, "init_on_alloc")?;
    Ok(Finding::good(match value.as_deref() {
        Some("1") => "enabled by init_on_alloc=1",
        Some(_) => "disabled by init_on_alloc=0",
        None => "default of the kernel build",
    }))
}

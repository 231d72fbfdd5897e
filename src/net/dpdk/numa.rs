//! Chooses the NUMA node of EAL's main core.
//!
//! DPDK allocates its table of ports in that node, and aborts the process if the node has no huge
//! pages. The memory of `-m` is also taken there first.

use std::fs;
use std::path::Path;

/// The CPUs of the node for EAL's main core: that of the first PCI device in `arguments`, if it has
/// free huge pages, else the first node that has any. Empty if any CPU will do. `sys` is `/sys`.
pub(super) fn cpus(sys: &Path, arguments: &[String]) -> Vec<u32> {
    if arguments.iter().any(|argument| argument == "--no-huge") {
        return Vec::new();
    }
    let number = |path: &Path| fs::read_to_string(path).ok()?.trim().parse::<u32>().ok();
    let cards = arguments.iter().filter_map(|argument| argument.strip_prefix("--allow="));
    let cards = cards.filter_map(|card| card.split(',').next());
    let of_cards =
        cards.filter_map(|card| number(&sys.join("bus/pci/devices").join(card).join("numa_node")));
    let nodes = sys.join("devices/system/node");
    let with_pages = |node: u32| {
        let node = nodes.join(format!("node{node}"));
        let mut sizes = fs::read_dir(node.join("hugepages")).ok()?.flatten();
        sizes.find(|size| number(&size.path().join("free_hugepages")) > Some(0))?;
        Some(list(&node.join("cpulist"))).filter(|cpus| !cpus.is_empty())
    };
    of_cards.chain(list(&nodes.join("online"))).find_map(with_pages).unwrap_or_default()
}

/// The numbers in a file of the kernel such as `0-3,8`.
fn list(path: &Path) -> Vec<u32> {
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some(first.parse::<u32>().ok()?..=last.parse().ok()?)
    };
    let text = fs::read_to_string(path).unwrap_or_default();
    text.trim().split(',').filter_map(range).flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_main_core_is_at_the_card_if_huge_pages_are_there() {
        let sys = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = sys.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        };
        write("bus/pci/devices/0000:81:00.0/numa_node", "1");
        write("bus/pci/devices/0000:00:03.0/numa_node", "-1");
        write("devices/system/node/online", "0-1");
        write("devices/system/node/node0/cpulist", "0-1,4");
        write("devices/system/node/node1/cpulist", "2-3,5");
        let (first, second) = (&[0, 1, 4][..], &[2, 3, 5][..]);
        for (pages, argument, expected) in [
            ([0, 64], "--allow=0000:81:00.0,rx_vec_en=1", second),
            ([64, 64], "--allow=0000:81:00.0", second),
            ([64, 0], "--allow=0000:81:00.0", first),
            ([0, 0], "--allow=0000:81:00.0", &[]),
            ([0, 64], "--allow=0000:00:03.0", second),
            ([0, 64], "--vdev=net_af_xdp0,iface=eth1", second),
            ([0, 64], "--no-huge", &[]),
        ] {
            for (node, pages) in pages.iter().enumerate() {
                let size = format!("devices/system/node/node{node}/hugepages/hugepages-2048kB");
                write(&format!("{size}/free_hugepages"), &pages.to_string());
            }
            assert_eq!(cpus(sys.path(), &[argument.to_owned()]), expected, "{pages:?} {argument}");
        }
    }
}

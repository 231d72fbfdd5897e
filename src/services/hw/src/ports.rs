//! The DPDK ports in a node's file: their PCI cards, and the huge pages that they need.

use serde::Deserialize;

/// The least room for a frame in a packet buffer, and what a buffer takes besides: headers, padding
/// and its slot in the pool's ring.
const FRAME_BYTES: u64 = 2_048;
const HEADER_BYTES: u64 = 512;
/// Ethernet header, two VLAN tags and the checksum.
const FRAMING_BYTES: u64 = 26;
/// Descriptor rings, the drivers' memory and EAL's own.
const OVERHEAD_MIB: u64 = 16;
/// The defaults of the node: `-m`, the descriptors of a ring, the buffers of a queue for packets in
/// progress, and the size of a pool.
const MEMORY_MIB: u64 = 128;
const DESCRIPTORS: u64 = 1_024;
const BUFFERS_SPARE: u64 = 1_024;
const POOL_MIN: u64 = 8_192;

/// `[dpdk]`, `[dpdk.feed]` or `[cluster.dpdk]`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Port {
    pub(crate) device: Option<String>,
    standby: Option<String>,
    eal_args: Option<Vec<String>>,
    mbufs: Option<u32>,
    mtu: Option<u16>,
    rx_descriptors: Option<u16>,
    tx_descriptors: Option<u16>,
    pub(crate) feed: Option<Box<Port>>,
}

/// The ports that a node opens, each with its number of queues. The first gives the arguments of
/// EAL.
#[derive(Debug)]
pub(crate) struct Ports<'a>(pub(crate) Vec<(&'a Port, u64)>);

impl Port {
    fn devices(&self) -> impl Iterator<Item = &str> {
        self.device.iter().chain(&self.standby).map(String::as_str)
    }

    /// The size of the port's pool. A standby card adds buffers for its own rings.
    fn pool_bytes(&self, queues: u64) -> u64 {
        let rings = [self.rx_descriptors, self.tx_descriptors];
        let descriptors: u64 = rings.iter().map(|ring| ring.map_or(DESCRIPTORS, u64::from)).sum();
        let least = queues * (descriptors + BUFFERS_SPARE);
        let buffers = self.mbufs.map_or(least.next_power_of_two().max(POOL_MIN) - 1, u64::from);
        let standby = u64::from(self.standby.is_some()) * queues * descriptors;
        let frame = FRAME_BYTES.max(u64::from(self.mtu.unwrap_or(0)) + FRAMING_BYTES);
        (buffers + standby) * (frame + HEADER_BYTES)
    }
}

impl Ports<'_> {
    /// The PCI addresses of the cards, that of order entry first.
    pub(crate) fn cards(&self) -> Vec<String> {
        let mut cards = Vec::new();
        for card in self.0.iter().flat_map(|(port, _)| port.devices()).filter_map(pci_address) {
            if !cards.contains(&card) {
                cards.push(card);
            }
        }
        cards
    }

    /// Whether a card has this argument for its driver.
    pub(crate) fn has_argument(&self, card: &str, argument: &str) -> bool {
        let mut devices = self.0.iter().flat_map(|(port, _)| port.devices());
        devices.any(|device| {
            pci_address(device).as_deref() == Some(card)
                && device.split(',').any(|given| given == argument)
        })
    }

    /// Memory that DPDK takes: what EAL allocates at its start, or more if the pools need more.
    pub(crate) fn memory_mib(&self) -> u64 {
        let at_start = self.eal_value("--socket-mem").or_else(|| self.eal_value("-m"));
        let at_start = at_start.map_or(MEMORY_MIB, |sizes| {
            sizes.split(',').filter_map(|mib| mib.parse::<u32>().ok()).map(u64::from).sum()
        });
        at_start.max(self.pools_mib(|_| true))
    }

    /// Memory for the ports with a device for which `is_chosen` holds.
    pub(crate) fn pools_mib(&self, is_chosen: impl Fn(&str) -> bool) -> u64 {
        let chosen = self.0.iter().filter(|(port, _)| port.devices().any(&is_chosen));
        let bytes: u64 = chosen.map(|(port, queues)| port.pool_bytes(*queues)).sum();
        bytes.div_ceil(1 << 20) + OVERHEAD_MIB
    }

    /// Whether DPDK needs huge pages.
    pub(crate) fn has_huge_pages(&self) -> bool {
        !self.has_eal_flag("--no-huge")
    }

    /// Whether DPDK needs no hugetlbfs.
    pub(crate) fn has_pages_without_files(&self) -> bool {
        self.eal_args().is_none() || self.has_eal_flag("--in-memory") || !self.has_huge_pages()
    }

    fn eal_args(&self) -> Option<&[String]> {
        self.0.first()?.0.eal_args.as_deref()
    }

    fn has_eal_flag(&self, flag: &str) -> bool {
        self.eal_args().unwrap_or_default().iter().any(|argument| argument == flag)
    }

    /// The value of an option of EAL, in any form of getopt: `-m 64`, `-m64`, `--socket-mem=64`.
    fn eal_value(&self, option: &str) -> Option<&str> {
        let arguments = self.eal_args()?;
        let place = arguments.iter().rposition(|argument| argument.starts_with(option))?;
        match arguments[place][option.len()..].trim_start_matches('=') {
            "" => arguments.get(place + 1).map(String::as_str),
            value => Some(value),
        }
    }
}

/// The address of a PCI device as sysfs spells it; `None` for a virtual device or an interface.
pub(crate) fn pci_address(device: &str) -> Option<String> {
    let address = device.split(',').next()?.to_ascii_lowercase();
    match address.matches(':').count() {
        0 => None,
        1 => Some(format!("0000:{address}")),
        _ => Some(address),
    }
}

#[cfg(test)]
mod tests {
    use crate::target::NodeFile;

    fn node(text: &str) -> NodeFile {
        toml::from_str(text).unwrap()
    }

    const DPDK: &str = "order_entry.backend = 'dpdk'\ndpdk.device = '0000:03:00.0'\n";

    #[test]
    fn all_cards_of_a_file_are_found_in_any_spelling() {
        let more = "dpdk.standby = '3A:00.1,rx_vec_en=1'
            dpdk.feed = { device = '0000:04:00.0', standby = 'net_af_packet0,iface=eth1' }
            cluster.dpdk = { device = '10000:05:00.0' }";
        let all = node(&format!("{DPDK}{more}")).ports().cards();
        assert_eq!(all, ["0000:03:00.0", "0000:3a:00.1", "0000:04:00.0", "10000:05:00.0"]);
        let kernel = node(&format!("order_entry.backend = 'kernel'\n{more}")).ports().cards();
        assert_eq!(kernel, ["10000:05:00.0"]);
    }

    #[test]
    fn the_memory_covers_the_buffers_of_all_ports() {
        for (more, mib) in [
            ("", 128),
            ("dpdk.eal_args = ['-m', '256']", 256),
            ("dpdk.eal_args = ['-m300']", 300),
            ("dpdk.eal_args = ['--socket-mem=0,512']", 512),
            ("dpdk.eal_args = ['-m', '8']", 36),
            ("dpdk.mbufs = 262143", 656),
            ("dpdk.mbufs = 262143\ndpdk.feed.vlan = 7", 656),
            ("dpdk.mbufs = 262143\ndpdk.feed.device = '04:00.0'", 676),
            ("dpdk.mbufs = 262143\ncluster.dpdk = { device = '05:00.0', mbufs = 65535 }", 816),
            ("order_entry.shards = 8\ndpdk.standby = '04:00.0'", 136),
            ("dpdk.mbufs = 32767\ndpdk.mtu = 9000", 315),
        ] {
            assert_eq!(node(&format!("{DPDK}{more}")).ports().memory_mib(), mib, "{more}");
        }
    }
}

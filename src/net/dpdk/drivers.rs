//! Where DPDK's drivers differ, as pure functions. The files named here are in `drivers/net` of
//! DPDK 22.11.

use dpdk_sys as c;

/// The fields that a port's hash covers when it distributes packets over its queues (RSS).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hash {
    /// The two IPv4 addresses.
    Addresses,
    /// The addresses and the ports of TCP and UDP. With a key that ends in zeroes the ports have no
    /// effect, see `steering::ADDRESS_KEY`.
    Flows,
}

/// The hash for a port that supports these bits of `rialto_hash` with a key of this length.
///
/// i40e (`I40E_RSS_OFFLOAD_ALL`) and ENA (`ENA_ALL_RSS_HF`) lack `RTE_ETH_RSS_IPV4`.
pub(super) fn hash(queues: u16, hashes: u32, key_bytes: u16) -> Option<Hash> {
    let keys = c::RIALTO_SPREAD_KEY_BYTES_MIN..=c::RIALTO_SPREAD_KEY_BYTES;
    let kinds = [(c::RIALTO_HASH_ADDRESSES, Hash::Addresses), (c::RIALTO_HASH_FLOWS, Hash::Flows)];
    let (_, hash) = kinds.into_iter().find(|(bit, _)| hashes & bit != 0)?;
    (queues > 1 && keys.contains(&key_bytes.into())).then_some(hash)
}

/// The descriptors of a queue for which `wanted` were configured: the next power of two.
///
/// ENA refuses other numbers (`ena_ethdev.c`). ixgbe reports an alignment of 8, but refuses a
/// transmit queue that is no multiple of its threshold of 32 (`ixgbe_rxtx.c`). ixgbe, i40e and ice
/// silently leave their vector paths (`*_rxtx_vec_common.h`).
pub(crate) fn descriptors(wanted: u16) -> u16 {
    wanted.max(32).checked_next_power_of_two().unwrap_or(1 << 15)
}

/// The length of packet buffers for this MTU. Drivers want room for the Ethernet header, two VLAN
/// tags and the CRC, and ixgbe and igb use only whole KiB of a buffer.
pub(crate) fn buffer_bytes(mtu: u16) -> u16 {
    const OVERHEAD: u16 = 14 + 2 * 4 + 4;
    mtu.saturating_add(OVERHEAD).checked_next_multiple_of(1_024).unwrap_or(63 * 1_024)
}

/// Whether the driver's link is always up, so that only the kernel knows about the carrier
/// (`eth_link_update` in `rte_eth_af_packet.c` and `rte_eth_af_xdp.c`).
pub(super) fn ignores_carrier(driver: &str) -> bool {
    matches!(driver, "net_af_packet" | "net_af_xdp")
}

/// Whether the driver promises an event for each change of its link and raises none, so that a bond
/// would never leave it (`tap_nl_msg_handler` in `rte_eth_tap.c`).
pub(super) fn lacks_link_events(driver: &str) -> bool {
    driver == "net_tap"
}

/// Whether the driver drops tagged frames unless its filter names their VLAN, as virtio and virtual
/// functions do. Other cards get no filter, because the stack checks tags itself: with one, mlx5
/// drops untagged frames (`mlx5_traffic_enable`), and i40e from firmware 8.4 on wants `QinQ` first.
pub(super) fn needs_vlan_filter(driver: &str) -> bool {
    driver.starts_with("net_virtio") || driver.ends_with("vf")
}

/// The argument that names a member of a bond. DPDK 23.11 renamed it.
pub(crate) fn member_argument(version: &str) -> &'static str {
    let mut numbers = version.split([' ', '.']).filter_map(|part| part.parse::<u32>().ok());
    if (numbers.next(), numbers.next()) < (Some(23), Some(11)) { "slave" } else { "member" }
}

/// The remedy if one of DPDK's error lines says that ice found no DDP package (`ice_load_pkg`).
pub(crate) fn missing_package(errors: &[String]) -> Option<&'static str> {
    errors.iter().any(|line| line.contains("Failed to load the DDP package")).then_some(
        "the driver ice needs Intel's DDP package as /lib/firmware/intel/ice/ddp/ice.pkg, not \
         compressed: install the firmware of your distribution (Debian: firmware-misc-nonfree), \
         and unpack ice.pkg.xz or ice.pkg.zst there",
    )
}

/// The virtual device that no loaded driver knows, if one of DPDK's error lines names one
/// (`rte_devargs_parse`).
pub(crate) fn unknown_device(errors: &[String]) -> Option<&str> {
    let named = errors.iter().find_map(|line| line.split_once("failed to parse device \""));
    named?.1.split(['"', ',']).next()
}

/// The meaning of one of a driver's detailed counters (xstats).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counted {
    /// Something of the pair of queues with this number.
    Queue(usize, OfQueue),
    /// Something of the link.
    Link(OfLink),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OfQueue {
    RxPackets,
    RxDropped,
    TxPackets,
    TxDropped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OfLink {
    CrcErrors,
    PausesReceived,
    PausesSent,
}

/// Parts of the names of counters of lost and damaged frames.
const LOSSES: [&str; 6] = ["err", "drop", "miss", "discard", "no_mbuf", "nombuf"];

/// The meaning of the detailed counter with this name; `None` if it is not published.
pub(super) fn counted(driver: &str, name: &str) -> Option<Counted> {
    // Intel's names first, then those of bnxt, mlx5 and vmxnet3. ixgbe has each pause counter a
    // second time, as `rx_flow_control_xoff_packets`.
    let of_link = match name {
        "rx_crc_errors" | "rx_fcs_err_frames" | "rx_phy_crc_errors" => OfLink::CrcErrors,
        _ if name.starts_with("rx_q") && name.ends_with("_drop_fcs") => OfLink::CrcErrors,
        "rx_xoff_packets" | "rx_xon_packets" | "rx_pause_frames" => OfLink::PausesReceived,
        "tx_xoff_packets" | "tx_xon_packets" | "tx_pause_frames" => OfLink::PausesSent,
        // ice asks for the counters of queues (`RTE_ETH_DEV_AUTOFILL_QUEUE_XSTATS`) and never fills
        // them. i40e, iavf and igb have none.
        _ if driver == "net_ice" => return None,
        _ => return of_queue(name),
    };
    Some(Counted::Link(of_link))
}

/// The names of the counters of queues differ, but all begin like `rx_q0_` or `tx_q0_`.
fn of_queue(name: &str) -> Option<Counted> {
    let (direction, rest) = name.split_once("_q")?;
    let (queue, what) = rest.split_once('_')?;
    let is_packets = matches!(what, "packets" | "good_packets");
    let is_loss = LOSSES.iter().any(|loss| what.contains(loss));
    let what = match (direction, is_packets, is_loss) {
        ("rx", true, _) => OfQueue::RxPackets,
        ("tx", true, _) => OfQueue::TxPackets,
        ("rx", _, true) => OfQueue::RxDropped,
        ("tx", _, true) => OfQueue::TxDropped,
        _ => return None,
    };
    Some(Counted::Queue(queue.parse().ok()?, what))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_virtio_and_virtual_functions_filter_vlans() {
        assert_eq!(["net_virtio", "net_iavf", "net_ixgbe_vf"].map(needs_vlan_filter), [true; 3]);
        assert_eq!(["mlx5_pci", "net_i40e", "net_bonding"].map(needs_vlan_filter), [false; 3]);
    }

    #[test]
    fn ports_without_a_hash_of_addresses_use_that_of_flows() {
        let (flows, both) = (c::RIALTO_HASH_FLOWS, c::RIALTO_HASH_FLOWS | c::RIALTO_HASH_ADDRESSES);
        for (driver, hashes, key_bytes, expected) in [
            ("ixgbe", both, 40, Some(Hash::Addresses)),
            ("ice", both, 52, Some(Hash::Addresses)),
            ("i40e", flows, 52, Some(Hash::Flows)),
            ("ena", flows, 40, Some(Hash::Flows)),
            ("vmxnet3, whose key cannot be set", both, 0, None),
            ("e1000", 0, 0, None),
        ] {
            assert_eq!(hash(2, hashes, key_bytes), expected, "{driver}");
            assert_eq!(hash(1, hashes, key_bytes), None, "{driver} with one queue");
        }
    }

    #[test]
    fn every_configurable_number_of_descriptors_suits_ixgbe_and_ena() {
        for wanted in 64..=4_096 {
            let count = descriptors(wanted);
            assert!(count.is_power_of_two() && count.is_multiple_of(32), "{wanted}");
            assert!((wanted..2 * wanted).contains(&count), "{wanted}");
        }
        assert_eq!([0, 1_000, u16::MAX].map(descriptors), [32, 1_024, 32_768]);
    }

    #[test]
    fn buffers_hold_a_frame_with_two_tags() {
        assert_eq!([1_500, 2_022, 2_023, 9_000].map(buffer_bytes), [2_048, 2_048, 3_072, 9_216]);
    }

    #[test]
    fn members_of_a_bond_are_named_as_the_version_expects() {
        let versions = ["DPDK 22.11.11", "DPDK 23.07.0", "DPDK 23.11.0", "DPDK 24.03.0-rc1"];
        assert_eq!(versions.map(member_argument), ["slave", "slave", "member", "member"]);
    }

    #[test]
    fn the_missing_package_of_ice_is_recognized_by_the_drivers_line() {
        let mut errors = vec!["EAL: Requested device 0000:17:00.0 cannot be used".to_owned()];
        assert_eq!(missing_package(&errors), None);
        let line = "ice_dev_init(): Failed to load the DDP package,Use safe-mode-support=1";
        errors.insert(0, line.to_owned());
        assert!(missing_package(&errors).unwrap().contains("/intel/ice/ddp/ice.pkg"));
    }

    #[test]
    fn a_device_without_a_driver_is_recognized_by_the_line_of_eal() {
        let mut errors = vec!["EAL: Unable to parse device 'net_memif0,role=server'".to_owned()];
        assert_eq!(unknown_device(&errors), None);
        errors.push("EAL: failed to parse device \"net_memif0\"".to_owned());
        assert_eq!(unknown_device(&errors), Some("net_memif0"));
    }

    #[test]
    fn counters_are_found_by_the_names_of_several_drivers() {
        let queue = |number, what| Some(Counted::Queue(number, what));
        let link = |what| Some(Counted::Link(what));
        for (driver, name, expected) in [
            ("net_ixgbe", "rx_q0_packets", queue(0, OfQueue::RxPackets)),
            ("net_virtio", "rx_q12_good_packets", queue(12, OfQueue::RxPackets)),
            ("net_ixgbe", "rx_q3_errors", queue(3, OfQueue::RxDropped)),
            ("net_nfp", "rx_q1_dropped", queue(1, OfQueue::RxDropped)),
            ("net_ena", "tx_q1_packets", queue(1, OfQueue::TxPackets)),
            ("net_virtio", "tx_q0_errors", queue(0, OfQueue::TxDropped)),
            ("net_ixgbe", "rx_q0_bytes", None),
            ("net_ixgbe", "rx_good_packets", None),
            ("net_ixgbe", "rx_missed_errors", None),
            ("net_ixgbe", "rx_qos_errors", None),
            ("net_ice", "rx_q0_packets", None),
            ("net_ice", "rx_crc_errors", link(OfLink::CrcErrors)),
            ("mlx5_pci", "rx_phy_crc_errors", link(OfLink::CrcErrors)),
            ("net_bnxt", "rx_fcs_err_frames", link(OfLink::CrcErrors)),
            ("net_vmxnet3", "rx_q1_drop_fcs", link(OfLink::CrcErrors)),
            ("net_ixgbe", "rx_fcoe_crc_errors", None),
            ("net_i40e", "rx_xoff_packets", link(OfLink::PausesReceived)),
            ("net_ixgbe", "rx_flow_control_xoff_packets", None),
            ("net_i40e", "rx_priority0_xoff_packets", None),
            ("net_bnxt", "tx_pause_frames", link(OfLink::PausesSent)),
        ] {
            assert_eq!(counted(driver, name), expected, "{driver} {name}");
        }
    }
}

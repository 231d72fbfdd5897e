//! A DPDK port: its device and buffers, and the arguments of EAL (the environment abstraction layer
//! of DPDK). This module starts nothing.

use std::ops::RangeInclusive;

use rialto_net::device::BUFFERS_SPARE;
use rialto_net::{PortSettings, device_name};

use super::error::{ConfigError, Source};
use super::values::{in_range, quoted};

const MBUFS: RangeInclusive<u32> = 512..=1 << 20;
const MBUFS_DEFAULT: u32 = 8_192;
const DESCRIPTORS: RangeInclusive<u16> = 64..=4096;
const DESCRIPTORS_DEFAULT: u16 = 1_024;

/// Settings of the DPDK port. [`Backend::Kernel`](super::Backend::Kernel) ignores them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dpdk {
    /// Arguments of EAL, without the program's name and the device.
    pub eal_args: Vec<String>,
    /// A virtual device (`net_af_packet0,iface=rialto0`) or a PCI address (`0000:03:00.0`), either
    /// followed by a comma and arguments of its driver.
    pub device: String,
    /// Pairs of a receive queue and a transmit queue: one for each shard of order entry.
    pub queues: u16,
    /// Packet buffers, shared by receiving and sending.
    pub mbufs: u32,
    /// Descriptors of each receive ring.
    pub rx_descriptors: u16,
    /// Descriptors of each transmit ring.
    pub tx_descriptors: u16,
}

impl Dpdk {
    /// All arguments of EAL: the configured ones, then the one that names the device.
    #[must_use]
    pub fn eal_arguments(&self) -> Vec<String> {
        let flag = if is_virtual(&self.device) { "--vdev=" } else { "--allow=" };
        let mut arguments = self.eal_args.clone();
        arguments.push(format!("{flag}{}", self.device));
        arguments
    }

    /// The driver, taken from the name of a virtual device: `net_af_packet` of
    /// `net_af_packet0,iface=x`. For a PCI device its address, because the name does not tell the
    /// driver.
    #[must_use]
    pub fn driver(&self) -> &str {
        let name = device_name(&self.device);
        if is_virtual(name) { name.trim_end_matches(|c: char| c.is_ascii_digit()) } else { name }
    }

    /// The settings of the port, without a standby, VLANs or an MTU.
    #[must_use]
    pub fn port(&self) -> PortSettings {
        let &Self { ref device, queues, mbufs, rx_descriptors, tx_descriptors, .. } = self;
        let device = device.clone();
        PortSettings { device, queues, mbufs, rx_descriptors, tx_descriptors, ..Default::default() }
    }

    /// The arguments of an EAL that serves all `ports`, without their devices. The defaults for a
    /// virtual device give way to those for a PCI device.
    #[must_use]
    pub fn eal_args_for(&self, ports: &[&PortSettings]) -> Vec<String> {
        let card = ports.iter().flat_map(|port| port.devices()).find(|device| !is_virtual(device));
        let card = card.filter(|_| self.eal_args == default_eal_args(&self.device));
        card.map_or_else(|| self.eal_args.clone(), default_eal_args)
    }
}

/// The keys that every table of a port has.
#[derive(Debug, Default)]
pub(super) struct PortTable {
    /// Default: what the device needs.
    pub(super) eal_args: Option<Vec<String>>,
    pub(super) device: Option<String>,
    /// Default: enough for all queues.
    pub(super) mbufs: Option<u32>,
    pub(super) rx_descriptors: Option<u16>,
    pub(super) tx_descriptors: Option<u16>,
}

impl PortTable {
    /// Checks the keys of `table` for a port with `queues` pairs of queues.
    pub(super) fn validate(
        self,
        source: &Source,
        table: &str,
        queues: u8,
    ) -> Result<Dpdk, ConfigError> {
        let key = |key: &str| format!("{table}.{key}");
        let device = self.device.as_deref().unwrap_or("net_af_packet0,iface=rialto0");
        let device = checked_device(source, &key("device"), device, queues)?;
        let eal_args = self.eal_args.unwrap_or_else(|| default_eal_args(&device));
        let named = eal_args.iter().find(|arg| arg.contains('\0') || arg.is_empty());
        let value = format!("{eal_args:?}");
        let rule = "must not be empty or hold a zero byte";
        source.rule(named.is_none(), key("eal_args"), &value, rule)?;
        if let Some(rule) = conflict(&device, &eal_args) {
            return Err(source.broken(key("eal_args"), value, rule));
        }
        let [rx_descriptors, tx_descriptors] = [self.rx_descriptors, self.tx_descriptors]
            .map(|descriptors| descriptors.unwrap_or(DESCRIPTORS_DEFAULT));
        in_range(source, &key("rx_descriptors"), rx_descriptors, &DESCRIPTORS)?;
        in_range(source, &key("tx_descriptors"), tx_descriptors, &DESCRIPTORS)?;
        let descriptors = u32::from(rx_descriptors) + u32::from(tx_descriptors);
        let least = u32::from(queues) * (descriptors + BUFFERS_SPARE);
        let mbufs = self.mbufs.unwrap_or_else(|| least.next_power_of_two().max(MBUFS_DEFAULT) - 1);
        in_range(source, &key("mbufs"), mbufs, &MBUFS)?;
        let rule = format_args!(
            "must be at least {least}: each queue needs {descriptors} for the descriptors of its \
             two rings and {BUFFERS_SPARE} for packets in progress"
        );
        source.rule(mbufs >= least || self.mbufs.is_none(), key("mbufs"), mbufs, rule)?;
        let mbufs = mbufs.max(least);
        Ok(Dpdk { eal_args, device, queues: queues.into(), mbufs, rx_descriptors, tx_descriptors })
    }
}

/// The device that `key` names, as EAL takes it for a port with `queues` pairs of queues.
pub(super) fn checked_device(
    source: &Source,
    key: &str,
    device: &str,
    queues: u8,
) -> Result<String, ConfigError> {
    let rule = "must be a virtual device, such as net_af_packet0,iface=rialto0, or a PCI address, \
                such as 0000:03:00.0";
    let whole = canonical_device(device).ok_or_else(|| source.broken(key, quoted(device), rule))?;
    Ok(with_queues(whole, queues))
}

/// Default arguments of EAL for a device. For a virtual device: no huge pages, no shared files and
/// no PCI scan, so that it needs no privileges. For a PCI device: huge pages without a mounted file
/// system, and no access to other devices.
fn default_eal_args(device: &str) -> Vec<String> {
    let args: &[&str] = if is_virtual(device) {
        &["--no-pci", "--no-telemetry", "--no-huge", "-m", "128", "--no-shconf"]
    } else {
        &["--no-telemetry", "--in-memory", "-m", "128"]
    };
    args.iter().map(|&arg| arg.to_owned()).collect()
}

/// The device with its PCI address completed and in lower case. `None` if it is neither a virtual
/// device nor a PCI address.
fn canonical_device(device: &str) -> Option<String> {
    if device.contains(char::is_whitespace) {
        return None;
    }
    if is_virtual(device) {
        return Some(device.to_owned());
    }
    let (address, arguments) = device.split_at(device.find(',').unwrap_or(device.len()));
    let parts: Vec<_> = address.split([':', '.']).collect();
    let (domain, rest) = match parts.len() {
        4 => (parts[0], &parts[1..]),
        3 => ("0000", &parts[..]),
        _ => return None,
    };
    let hex = |part: &str, digits: usize| {
        part.len() == digits && part.bytes().all(|digit| digit.is_ascii_hexdigit())
    };
    let is_valid = hex(domain, 4) && hex(rest[0], 2) && hex(rest[1], 2) && hex(rest[2], 1);
    let whole = format!("{domain}:{}:{}.{}", rest[0], rest[1], rest[2]).to_ascii_lowercase();
    // Also checks the separators: digits of the right number with other separators are no address.
    (is_valid && whole.ends_with(&address.to_ascii_lowercase())).then(|| whole + arguments)
}

/// Appends the number of queue pairs to the arguments of drivers that need it, unless the file
/// already gives it.
fn with_queues(device: String, queues: u8) -> String {
    let argument = match device.split(char::is_numeric).next() {
        Some("net_af_packet") => "qpairs",
        Some("net_af_xdp") => "queue_count",
        _ => return device,
    };
    let is_given = device.split(',').any(|value| value.starts_with(argument));
    if queues == 1 || is_given { device } else { format!("{device},{argument}={queues}") }
}

/// The rule that `eal_args` break by themselves or together with this device.
fn conflict(device: &str, eal_args: &[String]) -> Option<&'static str> {
    let has = |wanted: &str| eal_args.iter().any(|arg| arg == wanted);
    if has("--no-huge") && has("--in-memory") {
        return Some("\"--no-huge\" and \"--in-memory\" exclude each other: remove one of them");
    }
    let blind = !is_virtual(device) && has("--no-pci");
    blind.then_some("\"--no-pci\" hides the PCI device that dpdk.device names: leave it out")
}

pub(super) fn is_virtual(device: &str) -> bool {
    device.starts_with("net_")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dpdk(device: &str) -> Dpdk {
        let device = canonical_device(device).unwrap();
        let eal_args = default_eal_args(&device);
        let (rx_descriptors, tx_descriptors) = (1_024, 1_024);
        Dpdk { eal_args, device, queues: 1, mbufs: 8_191, rx_descriptors, tx_descriptors }
    }

    #[test]
    fn drivers_that_create_queues_get_their_number() {
        for (device, queues, told) in [
            ("net_af_packet0,iface=x", 1, "net_af_packet0,iface=x"),
            ("net_af_packet0,iface=x", 2, "net_af_packet0,iface=x,qpairs=2"),
            ("net_af_packet0,qpairs=4,iface=x", 2, "net_af_packet0,qpairs=4,iface=x"),
            ("net_af_xdp0,iface=x", 3, "net_af_xdp0,iface=x,queue_count=3"),
            ("0000:03:00.0", 4, "0000:03:00.0"),
        ] {
            assert_eq!(with_queues(device.to_owned(), queues), told);
        }
    }

    #[test]
    fn a_virtual_device_needs_no_privileges_and_a_pci_device_is_the_only_one_touched() {
        let port = dpdk("net_memif0,role=server");
        assert_eq!(port.driver(), "net_memif");
        assert_eq!(
            port.eal_arguments().join(" "),
            "--no-pci --no-telemetry --no-huge -m 128 --no-shconf --vdev=net_memif0,role=server"
        );
        let port = dpdk("03:00.1,rx_vec_en=1");
        assert_eq!(port.driver(), "0000:03:00.1");
        assert_eq!(
            port.eal_arguments().join(" "),
            "--no-telemetry --in-memory -m 128 --allow=0000:03:00.1,rx_vec_en=1"
        );
    }

    #[test]
    fn only_valid_pci_addresses_are_accepted() {
        let whole = |device| canonical_device(device);
        assert_eq!(whole("0000:3A:00.0").unwrap(), "0000:3a:00.0");
        assert_eq!(whole("3a:00.0").unwrap(), "0000:3a:00.0");
        for wrong in ["", "eth0", "0000:03:00", "03.00:0", "0000:03:00.0 ", "g3:00.0", "3:0.0"] {
            assert_eq!(whole(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn conflicting_eal_arguments_are_found() {
        let args = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert!(conflict("net_ring0", &args("--no-huge --in-memory")).is_some());
        assert!(conflict("0000:03:00.0", &args("--no-pci --in-memory")).is_some());
        assert!(conflict("net_ring0", &args("--no-pci --in-memory")).is_none());
        assert!(conflict("0000:03:00.0", &default_eal_args("0000:03:00.0")).is_none());
    }
}

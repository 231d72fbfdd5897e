//! Finds the cause when EAL or a port does not start.

use std::path::Path;

use rialto_runtime::sys::network::interface::{exists, may_use_interfaces};

use super::obstacles;
use super::settings::device_name;
use crate::dpdk::{DpdkError, Eal, drivers};

/// Checks what can be known about the configured `devices` before EAL starts with `eal_args`.
/// Their pools have `buffers` in all.
pub(super) fn check(devices: &[&str], eal_args: &[String], buffers: u64) -> Result<(), DpdkError> {
    let names = devices.iter().map(|device| device_name(device));
    let cards: Vec<_> = names.filter(|name| is_pci(name)).collect();
    if let Some(card) = cards.iter().find(|card| !Path::new(PCI_DEVICES).join(card).exists()) {
        return Err(DpdkError::NoDevice { device: (*card).to_owned() });
    }
    obstacles::check(Path::new("/"), &cards, eal_args, buffers)
}

/// Replaces an error of EAL, a pool or a port by one that names its cause, if that can be found.
/// `devices` are the configured devices that the error concerns.
pub(super) fn explain(error: DpdkError, devices: &[&str]) -> DpdkError {
    let logged = Eal::errors();
    if let DpdkError::Eal { .. } = error
        && let Some(device) = drivers::unknown_device(&logged)
    {
        return without_driver(device);
    }
    let Some(device) = devices.first() else { return error };
    match (drivers::missing_package(&logged), error) {
        (Some(why), DpdkError::NoPort | DpdkError::Eal { .. }) => {
            DpdkError::NotMade { device: device_name(device).to_owned(), why: why.to_owned() }
        }
        (_, DpdkError::NoPort) => without_port(device),
        (_, error) => error,
    }
}

/// Names the driver that this DPDK lacks for a virtual device.
pub(super) fn without_driver(device: &str) -> DpdkError {
    let why = if device.starts_with("net_bonding") {
        "a standby needs the driver net_bonding, which this DPDK lacks, as Red Hat's does: \
         install a DPDK that has it, or remove the key `standby`"
            .to_owned()
    } else {
        let driver = device.trim_end_matches(|it: char| it.is_ascii_digit());
        format!(
            "this DPDK has no driver {driver}: correct the name, install a DPDK that has it (Red \
             Hat's lacks net_memif and net_af_packet), or use kernel sockets, by `--backend \
             kernel` or backend = \"kernel\""
        )
    };
    DpdkError::NotMade { device: device.to_owned(), why }
}

/// Explains why DPDK found no port for the configured device.
fn without_port(device: &str) -> DpdkError {
    let mut arguments = device.split(',');
    let name = arguments.next().unwrap_or_default().to_owned();
    if is_pci(&name) {
        return DpdkError::NotBound { device: name };
    }
    let interface = arguments.find_map(|argument| argument.strip_prefix("iface="));
    // `net_tap` creates its interface; other drivers need an existing one.
    let missing = interface.filter(|interface| !name.starts_with("net_tap") && !exists(interface));
    let why = match (missing, interface) {
        (Some(interface), _) => format!(
            "there is no interface {interface}: `ip link` lists the interfaces of this network \
             namespace; name one of them in the key `device`"
        ),
        (None, Some(interface)) if !may_use_interfaces() => format!(
            "this process may not use interface {interface}: it needs the capabilities \
             CAP_NET_ADMIN and CAP_NET_RAW (AmbientCapabilities= in a systemd unit, \
             setcap on the program, or --cap-add NET_ADMIN for a container)"
        ),
        _ => {
            "DPDK cannot create this device: see its driver's messages in the log, and correct its \
              arguments in dpdk.device"
                .to_owned()
        }
    };
    DpdkError::NotMade { device: name, why }
}

/// The directory in which the kernel lists PCI devices by address.
const PCI_DEVICES: &str = "/sys/bus/pci/devices";

pub(super) fn is_pci(device: &str) -> bool {
    device.contains(':')
}

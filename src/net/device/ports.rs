//! The DPDK ports of a process. EAL starts once, with all their devices; then each port is opened
//! by its name, in any order, and polled by a thread of its own.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use rialto_runtime::counters::CounterBlock;

use super::diagnosis::{self, is_pci};
use super::dpdk::DpdkDevice;
use super::settings::{PortSettings, device_name};
use crate::dpdk::{self, Card, DpdkError, Eal, drivers};

/// A running EAL with the devices of all ports.
#[derive(Debug)]
pub struct Ports(Arc<Eal>);

/// The EAL that [`Ports::start`] has started, while a port uses it.
static RUNNING: Mutex<Weak<Eal>> = Mutex::new(Weak::new());

impl Ports {
    /// Starts EAL with `eal_args` and the devices of `ports`, unless an earlier call has done so.
    ///
    /// # Errors
    /// A device is missing or named twice, or EAL does not start.
    pub fn start(eal_args: &[String], ports: &[&PortSettings]) -> Result<Self, DpdkError> {
        let mut running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(eal) = running.upgrade() {
            return Ok(Self(eal));
        }
        let devices: Vec<_> = ports.iter().flat_map(|port| port.devices()).collect();
        let names: Vec<_> = devices.iter().map(|device| device_name(device)).collect();
        if let Some(at) = (0..names.len()).find(|&at| names[..at].contains(&names[at])) {
            let why = "two ports name this device: give each a device of its own".to_owned();
            return Err(DpdkError::NotMade { device: names[at].to_owned(), why });
        }
        diagnosis::check(&devices, eal_args, ports.iter().map(|port| u64::from(port.mbufs)).sum())?;
        let arguments = [eal_args, &arguments(ports, &dpdk::version())].concat();
        let eal = Eal::start(&arguments).map_err(|error| diagnosis::explain(error, &devices))?;
        *running = Arc::downgrade(&eal);
        Ok(Self(eal))
    }

    /// Opens one of the ports, and returns a device for each pair of its queues. The first has the
    /// port's counters. A port can be opened only once.
    ///
    /// # Errors
    /// An error of the pool or the port.
    pub fn open(&self, settings: &PortSettings) -> Result<Vec<DpdkDevice>, DpdkError> {
        let Self(eal) = self;
        let devices: Vec<_> = settings.devices().collect();
        let find = |device: &&str| {
            let found = Card::named(eal, device_name(device));
            found.map_err(|error| diagnosis::explain(error, &[device]))
        };
        let mut cards = devices.iter().map(find).collect::<Result<Vec<_>, _>>()?;
        let port = match settings.standby {
            None => cards.remove(0),
            Some(_) => Card::bond(eal, &bond_name(settings), &cards).map_err(without_bonding)?,
        };
        DpdkDevice::start(eal, port, cards, settings, CounterBlock::none())
            .map_err(|error| diagnosis::explain(error, &devices))
    }
}

/// EAL's arguments for the devices of `ports`, for this version of DPDK.
fn arguments(ports: &[&PortSettings], version: &str) -> Vec<String> {
    let member = drivers::member_argument(version);
    let device = |device: &str| {
        format!("{}={device}", if is_pci(device_name(device)) { "--allow" } else { "--vdev" })
    };
    // Mode 1 is active-backup.
    let bond = |port: &&PortSettings| {
        let first = device_name(&port.device);
        let second = device_name(port.standby.as_ref()?);
        let name = bond_name(port);
        Some(format!("--vdev={name},mode=1,{member}={first},{member}={second},primary={first}"))
    };
    let devices = ports.iter().flat_map(|port| port.devices()).map(device);
    devices.chain(ports.iter().filter_map(bond)).collect()
}

/// The name of a port's bond. It is short, because the driver derives other names from it.
fn bond_name(port: &PortSettings) -> String {
    let name = device_name(&port.device);
    let name = name.strip_prefix("net_").unwrap_or(name).replace([':', '.'], "");
    format!("net_bonding_{name}")
}

fn without_bonding(error: DpdkError) -> DpdkError {
    let DpdkError::NoPort = error else { return error };
    diagnosis::without_driver("net_bonding")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn port(device: &str, standby: Option<&str>) -> PortSettings {
        let standby = standby.map(str::to_owned);
        PortSettings { device: device.to_owned(), standby, ..Default::default() }
    }

    #[test]
    fn eal_gets_every_device_and_then_the_bonds() {
        let brokers = port("0000:03:00.0,rx_vec_en=1", Some("0000:81:00.0"));
        let cluster = port("net_memif0,role=server", None);
        assert_eq!(
            arguments(&[&brokers, &cluster], "DPDK 22.11.11"),
            [
                "--allow=0000:03:00.0,rx_vec_en=1",
                "--allow=0000:81:00.0",
                "--vdev=net_memif0,role=server",
                "--vdev=net_bonding_000003000,mode=1,slave=0000:03:00.0,slave=0000:81:00.0,\
                 primary=0000:03:00.0",
            ]
        );
    }

    #[test]
    fn a_device_of_two_ports_is_refused_before_eal_starts() {
        let ports = [&port("net_tap0,iface=a", None), &port("net_ring0", Some("net_tap0,iface=b"))];
        assert_eq!(
            Ports::start(&[], &ports).unwrap_err().to_string(),
            "net_tap0: two ports name this device: give each a device of its own"
        );
    }
}

//! A DPDK port as a [`Device`].
//!
//! EAL's arguments select the driver, such as `net_af_packet` or that of a physical NIC.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use rialto_protocol::types::Nanos;
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::sys::interface::{exists, may_use_interfaces};

use super::clock::{DeviceClock, Reading};
use super::port_counters::PortCounters;
use super::steering::SPREAD_KEY;
#[cfg(doc)]
use super::steering::Spread;
use super::{BUFFERS_SPARE, Checksum, Device, FrameBurst, Offloads, RX_BURST_MAX};
use crate::dpdk::{
    Burst, DpdkError, Eal, FrameChecksum, Mempool, Port, PortConfig, PortStats, SPREAD_KEY_BYTES,
};
use crate::ethernet::{EthernetHeader, MacAddress};
use crate::ipv4::PROTOCOL_TCP;

/// A receive queue and a transmit queue of a DPDK port. A process can have only one port, because
/// opening it starts EAL.
pub struct DpdkDevice {
    port: Port,
    eal: Arc<Eal>,
    /// Whether the polling thread was registered with EAL, which gives it buffer caches.
    registered: bool,
    clock: DeviceClock,
    /// The counters of the port, which the first device has until somebody else takes them.
    counters: Option<PortCounters>,
}

/// Settings of a DPDK port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DpdkConfig {
    /// Arguments for EAL. For example, without hugepages and with a kernel interface: `--no-pci -l
    /// 0 --no-telemetry --no-huge -m 128 --no-shconf --vdev=net_af_packet0,iface=rialto0`.
    pub eal_arguments: Vec<String>,
    /// Number of receive and transmit queues. Each pair becomes a [`DpdkDevice`].
    pub queues: u16,
    /// Packet buffers for all queues together, some 2.3 kB each. One less than a power of two
    /// wastes no memory.
    pub mbufs: u32,
    /// Descriptors of each receive queue. `net_af_packet` ignores this and `tx_descriptors`: its
    /// rings have `framecnt` frames, a device argument that defaults to 512.
    pub rx_descriptors: u16,
    /// Descriptors of each transmit queue.
    pub tx_descriptors: u16,
}

impl DpdkConfig {
    /// Settings with sizes for a gateway, and these arguments for EAL.
    #[must_use]
    pub fn new(eal_arguments: Vec<String>) -> Self {
        Self { eal_arguments, queues: 1, mbufs: 8191, rx_descriptors: 1024, tx_descriptors: 512 }
    }

    /// The device in EAL's arguments, with its driver's arguments.
    fn device(&self) -> Option<&str> {
        self.eal_arguments.iter().find_map(|argument| {
            argument.strip_prefix("--vdev=").or_else(|| argument.strip_prefix("--allow="))
        })
    }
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
             namespace; set dpdk.device to one of them"
        ),
        (None, Some(interface)) if !may_use_interfaces() => format!(
            "this process may not use interface {interface}: it needs the capabilities \
             CAP_NET_ADMIN and CAP_NET_RAW (AmbientCapabilities= in a systemd unit, \
             or setcap on the program)"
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

fn is_pci(device: &str) -> bool {
    device.contains(':')
}

const _: () = assert!(SPREAD_KEY.len() == SPREAD_KEY_BYTES);
const _: () = assert!(Burst::MAX == RX_BURST_MAX);
const _: () = assert!(Port::OUTBOX_MAX >= 2 * RX_BURST_MAX);

impl DpdkDevice {
    /// Opens a port with one pair of queues; see [`DpdkDevice::open_queues`].
    ///
    /// # Errors
    /// An error of EAL, the pool or the port.
    ///
    /// # Panics
    /// If more than one pair of queues is configured.
    pub fn open(config: &DpdkConfig, published: CounterBlock) -> Result<Self, DpdkError> {
        assert_eq!(config.queues, 1, "use `open_queues` for several queues");
        let mut devices = Self::open_queues(config, published)?;
        Ok(devices.pop().expect("a port has a pair of queues"))
    }

    /// The names of the counters that [`DpdkDevice::open_queues`] publishes: those of the driver,
    /// and the numbers of packet buffers.
    #[must_use]
    #[doc(hidden)]
    pub fn counter_names() -> Vec<&'static str> {
        PortCounters::names()
    }

    /// Takes the counters, which the thread that polls the device publishes otherwise. Only the
    /// first device of a port has them.
    #[doc(hidden)]
    pub fn take_counters(&mut self) -> Option<PortCounters> {
        self.counters.take()
    }

    /// Starts EAL and opens the first port, which belongs to the configured device. The counters of
    /// the driver and of the buffers go to `published`.
    ///
    /// Any thread may call this. Once a device was polled, only that thread may use it, because it
    /// then has buffer caches.
    ///
    /// # Errors
    /// An error of EAL, the pool or the port, or too few buffers for the queues.
    pub fn open_queues(
        config: &DpdkConfig,
        published: CounterBlock,
    ) -> Result<Vec<Self>, DpdkError> {
        let descriptors = u32::from(config.rx_descriptors) + u32::from(config.tx_descriptors);
        let least = u32::from(config.queues) * (descriptors + BUFFERS_SPARE);
        if config.mbufs < least {
            return Err(DpdkError::PoolSize { count: config.mbufs, least });
        }
        let device = config.device();
        let name = device.and_then(|device| device.split(',').next());
        if let Some(address) = name.filter(|name| is_pci(name))
            && !Path::new(PCI_DEVICES).join(address).exists()
        {
            return Err(DpdkError::NoDevice { device: address.to_owned() });
        }
        let eal = Eal::start(&config.eal_arguments)?;
        let pool = Mempool::new(&eal, config.mbufs)?;
        let queues = PortConfig {
            queues: config.queues,
            spread_key: &SPREAD_KEY,
            rx_descriptors: config.rx_descriptors,
            tx_descriptors: config.tx_descriptors,
        };
        let ports = Port::start(&pool, queues).map_err(|error| match (error, device) {
            (DpdkError::NoPort, Some(device)) => without_port(device),
            (error, _) => error,
        })?;
        // The driver counts for the whole port, so only the first device publishes.
        let mut published = Some(published);
        let device = |port| {
            let pool = (Arc::clone(&pool), config.mbufs);
            let counters =
                published.take().map(|published| PortCounters::new(&port, pool, published));
            let (eal, clock) = (Arc::clone(&eal), DeviceClock::default());
            Self { port, eal, registered: false, clock, counters }
        };
        Ok(ports.into_iter().map(device).collect())
    }

    /// Size of the table with which the port distributes hosts over its queues, see [`Spread`]; 0
    /// if the port's distribution cannot be controlled.
    #[must_use]
    pub fn places(&self) -> u16 {
        self.port.places()
    }

    /// The driver's counters.
    #[must_use]
    pub fn stats(&self) -> PortStats {
        self.port.stats()
    }

    /// Whether the link is up.
    #[must_use]
    pub fn link_is_up(&self) -> bool {
        self.port.link_is_up()
    }
}

/// For the node's log: link state and the driver's counters.
impl fmt::Debug for DpdkDevice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DpdkDevice")
            .field("link_is_up", &self.link_is_up())
            .field("stats", &self.stats())
            .finish_non_exhaustive()
    }
}

impl Device for DpdkDevice {
    type Burst = Burst;

    fn receive(&mut self) -> Option<Burst> {
        if !self.registered {
            self.eal.register_thread();
            self.registered = true;
        }
        self.port.receive()
    }

    fn room(&mut self) -> usize {
        self.port.room()
    }

    fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R> {
        self.port.transmit(length, write)
    }

    fn flush(&mut self) -> usize {
        self.port.flush()
    }

    fn publish(&mut self, now: Nanos) {
        if let Some(counters) = &mut self.counters {
            counters.look(now);
        }
    }

    fn offloads(&self) -> Offloads {
        Offloads {
            verifies: self.port.verifies_checksums(),
            fills: self.port.fills_checksums(),
            stamps: self.port.stamps(),
        }
    }

    fn arrival(&mut self, stamp: u64) -> Option<Instant> {
        let before = Instant::now();
        let ticks = self.port.clock()?;
        // Assumes that the device read its clock in the middle of the call.
        self.clock.arrival(stamp, Reading { ticks, at: before + before.elapsed() / 2 })
    }

    fn fill_checksum(&mut self, protocol: u8) {
        self.port.fill_checksum(protocol == PROTOCOL_TCP);
    }

    fn hear_groups(&mut self, groups: &[MacAddress]) {
        let groups: Vec<_> = groups.iter().map(|group| group.0).collect();
        self.port.hear(&groups);
    }

    fn mac(&self) -> MacAddress {
        MacAddress(self.port.mac())
    }

    fn mtu(&self) -> usize {
        usize::from(self.port.mtu()).min(usize::from(Mempool::FRAME_BYTES) - EthernetHeader::LEN)
    }
}

impl FrameBurst for Burst {
    fn next_frame(&mut self) -> Option<&[u8]> {
        Self::next_frame(self)
    }

    fn next_checksum(&self) -> Checksum {
        match Self::next_checksum(self) {
            FrameChecksum::Unknown => Checksum::Unknown,
            FrameChecksum::Right => Checksum::Right,
            FrameChecksum::Wrong => Checksum::Wrong,
        }
    }

    fn next_stamp(&self) -> Option<u64> {
        Self::next_stamp(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_pci_device_is_reported_before_eal_starts() {
        let arguments = ["--in-memory", "--allow=ffff:ff:1f.7,rx_vec_en=1"].map(str::to_owned);
        let error = DpdkDevice::open(&DpdkConfig::new(arguments.to_vec()), CounterBlock::none())
            .unwrap_err()
            .to_string();
        assert_eq!(
            error,
            "this machine has no PCI device ffff:ff:1f.7: list the devices with `lspci -D`, and set \
             dpdk.device to the one to use"
        );
    }
}

//! A DPDK port as a [`Device`].
//!
//! EAL's arguments select the driver, such as `net_af_packet` or that of a physical NIC.

use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use rialto_protocol::types::Nanos;
use rialto_runtime::agent::wake;
use rialto_runtime::counters::CounterBlock;

use super::clock::{DeviceClock, Reading};
use super::link_watch::DOWN;
use super::port_counters::PortCounters;
use super::settings::PortSettings;
use super::steering::{ADDRESS_KEY, PLACES, SPREAD_KEY, Spread};
use super::{Checksum, Device, FrameBurst, Offloads, RX_BURST_MAX, diagnosis};
use crate::dpdk::drivers::{self, Hash};
use crate::dpdk::{
    Burst, Card, DpdkError, Eal, FrameChecksum, Mempool, Port, PortConfig, PortStats,
    SPREAD_KEY_BYTES, Setup,
};
use crate::ethernet::MacAddress;
use crate::ipv4::PROTOCOL_TCP;

/// A receive queue and a transmit queue of a DPDK port.
pub struct DpdkDevice {
    port: Port,
    eal: Arc<Eal>,
    /// Whether the polling thread was registered with EAL, which gives it buffer caches.
    registered: bool,
    clock: DeviceClock,
    /// The counters of the port, which the first device has until somebody else takes them.
    counters: Option<PortCounters>,
    /// Raised by the owner of the counters; see [`Device::link_epoch`].
    link_epoch: Arc<AtomicU32>,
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
    /// Descriptors of each receive queue, rounded up to a power of two. `net_af_packet` ignores
    /// this and `tx_descriptors`: its rings have `framecnt` frames, a device argument that defaults
    /// to 512.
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
    pub fn counter_names() -> Vec<&'static str> {
        PortCounters::names()
    }

    /// Takes the counters, which the thread that polls the device publishes otherwise. Only the
    /// first device of a port has them.
    pub fn take_counters(&mut self) -> Option<PortCounters> {
        self.counters.take()
    }

    /// Starts EAL and opens the first port, which belongs to the configured device. The counters of
    /// the driver and of the buffers go to `published`. A process can do this only once.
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
        let &DpdkConfig { queues, mbufs, rx_descriptors, tx_descriptors, .. } = config;
        let settings =
            PortSettings { queues, mbufs, rx_descriptors, tx_descriptors, ..Default::default() };
        let least = settings.mbufs_least();
        if mbufs < least {
            return Err(DpdkError::PoolSize { count: mbufs, least });
        }
        let devices = Vec::from_iter(config.device());
        diagnosis::check(&devices, &config.eal_arguments, mbufs.into())?;
        let open = || {
            let eal = Eal::start(&config.eal_arguments)?;
            Self::start(&eal, Card::first(&eal)?, Vec::new(), &settings, published)
        };
        open().map_err(|error| diagnosis::explain(error, &devices))
    }

    /// Starts a port, which has `members` if it is a bond, with a pool of its own.
    pub(super) fn start(
        eal: &Arc<Eal>,
        port: Card,
        members: Vec<Card>,
        settings: &PortSettings,
        published: CounterBlock,
    ) -> Result<Vec<Self>, DpdkError> {
        let [rx_descriptors, tx_descriptors] =
            [settings.rx_descriptors, settings.tx_descriptors].map(drivers::descriptors);
        let rounded = PortSettings { rx_descriptors, tx_descriptors, ..settings.clone() };
        let mbufs = settings.mbufs.max(rounded.mbufs_least());
        let bytes = settings.mtu.map_or(Mempool::FRAME_BYTES, drivers::buffer_bytes);
        let pool = Mempool::in_node(eal, mbufs, bytes, members.first().unwrap_or(&port).node(eal))?;
        let &PortSettings { queues, mtu, flow_control, ref vlans, .. } = settings;
        let config = PortConfig { queues, spread_key: &SPREAD_KEY, rx_descriptors, tx_descriptors };
        let setup = Setup { port, members, mtu, vlans, flow_control, flow_key: &ADDRESS_KEY };
        let ports = Port::start_with(&pool, config, setup)?;
        // The driver counts for the whole port, so only the first device publishes.
        let counters = PortCounters::new(&ports[0], pool, mbufs, published);
        let link_epoch = counters.link_epoch();
        let mut counters = Some(counters);
        let device = |port| Self {
            port,
            eal: Arc::clone(eal),
            registered: false,
            clock: DeviceClock::default(),
            counters: counters.take(),
            link_epoch: Arc::clone(&link_epoch),
        };
        Ok(ports.into_iter().map(device).collect())
    }

    /// The rule by which the port distributes the hosts that talk to `ours` over its queues. If the
    /// port has its own way, this is the rule by which shards pass frames on.
    #[must_use]
    pub fn spread(&self, shards: u8, ours: Ipv4Addr) -> Spread {
        match self.port.spread() {
            None => Spread::new(shards, ours, PLACES),
            Some((Hash::Addresses, places)) => Spread::new(shards, ours, places),
            Some((Hash::Flows, places)) => Spread::with_key(shards, ours, places, &ADDRESS_KEY),
        }
    }

    /// Makes the next poll register its thread, because the device moves to another one.
    pub fn leave_thread(&mut self) {
        self.registered = false;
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
        // A card raises no interrupt, so its thread must not wait for one.
        wake::by_polling();
        self.port.receive()
    }

    #[inline]
    fn room(&mut self) -> usize {
        self.port.room()
    }

    fn transmit<R>(&mut self, length: usize, write: impl FnOnce(&mut [u8]) -> R) -> Option<R> {
        self.port.transmit(length, write)
    }

    #[inline]
    fn flush(&mut self) -> usize {
        self.port.flush()
    }

    #[inline]
    fn publish(&mut self, now: Nanos) {
        if let Some(counters) = &mut self.counters {
            counters.refresh(now);
        }
    }

    #[inline]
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

    #[inline]
    fn link_epoch(&self) -> Option<u32> {
        let epoch = self.link_epoch.load(Ordering::Relaxed);
        let is_up = epoch & DOWN == 0;
        is_up.then_some(epoch)
    }

    #[inline]
    fn mac(&self) -> MacAddress {
        MacAddress(self.port.mac())
    }

    #[inline]
    fn mtu(&self) -> usize {
        self.port.mtu().into()
    }
}

impl FrameBurst for Burst {
    fn next_frame(&mut self) -> Option<&[u8]> {
        Self::next_frame(self)
    }

    #[inline]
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

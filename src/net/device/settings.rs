//! Settings of one of a process's DPDK ports.

use super::BUFFERS_SPARE;

/// The largest MTU that a port can be given.
pub const MTU_MAX: u16 = 9_000;

/// Settings of one of a process's DPDK ports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PortSettings {
    /// A PCI address or a virtual device, followed by the arguments of its driver.
    pub device: String,
    /// A second device, which takes over while the first has no link.
    pub standby: Option<String>,
    /// Number of pairs of queues.
    pub queues: u16,
    /// Packet buffers for all queues together.
    pub mbufs: u32,
    /// Descriptors of each receive queue.
    pub rx_descriptors: u16,
    /// Descriptors of each transmit queue.
    pub tx_descriptors: u16,
    /// The MTU; `None` = that of Ethernet.
    pub mtu: Option<u16>,
    /// Whether pause frames are sent and honoured; `None` = as the driver sets it.
    pub flow_control: Option<bool>,
    /// The VLANs whose frames are received; 0 stands for priority tags.
    pub vlans: Vec<u16>,
}

impl PortSettings {
    /// The device and its standby, each with the arguments of its driver.
    pub fn devices(&self) -> impl Iterator<Item = &str> {
        [Some(&self.device), self.standby.as_ref()].into_iter().flatten().map(String::as_str)
    }

    /// The fewest packet buffers with which all queues are filled and frames can still be sent.
    #[must_use]
    pub fn mbufs_least(&self) -> u32 {
        let descriptors = u32::from(self.rx_descriptors) + u32::from(self.tx_descriptors);
        let cards = 1 + u32::from(self.standby.is_some());
        u32::from(self.queues) * (cards * descriptors + BUFFERS_SPARE)
    }
}

/// The name or PCI address of a device, without the arguments of its driver.
#[must_use]
pub fn device_name(device: &str) -> &str {
    device.split(',').next().unwrap_or_default()
}

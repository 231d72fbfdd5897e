//! The counters of the network device. The main thread of the node reads them, because the driver
//! of a network card takes longer for that than an order may wait.

use rialto_protocol::types::Nanos;

/// The counters of the device that carries order entry; none if that is the kernel's.
#[derive(Debug, Default)]
pub(super) struct Devices {
    #[cfg(feature = "dpdk")]
    port: Option<rialto_net::PortCounters>,
}

impl Devices {
    /// Publishes these counters from now on.
    #[cfg(feature = "dpdk")]
    pub(super) fn watch(&mut self, port: rialto_net::PortCounters) {
        self.port = Some(port);
    }

    /// Publishes the counters if that is due; always at [`Nanos::MAX`].
    #[cfg(feature = "dpdk")]
    pub(super) fn look(&mut self, now: Nanos) {
        if let Some(port) = &mut self.port {
            port.look(now);
        }
    }

    /// Whether the device has a link.
    #[cfg(feature = "dpdk")]
    pub(super) fn has_link(&self) -> bool {
        self.port.as_ref().is_none_or(rialto_net::PortCounters::link_is_up)
    }

    /// Without DPDK, no device can lack a link.
    #[cfg(not(feature = "dpdk"))]
    #[expect(clippy::unused_self, reason = "the same function with DPDK uses it")]
    pub(super) fn has_link(&self) -> bool {
        true
    }

    /// Without DPDK, no device counts.
    #[cfg(not(feature = "dpdk"))]
    #[expect(clippy::unused_self, reason = "the same function with DPDK uses it")]
    pub(super) fn look(&self, _now: Nanos) {}
}

//! The networks over which the demo can run, and what their figures leave out.

use crate::network::site::BackendArg;

/// The network between the node and its brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Backend {
    /// Kernel sockets, in a private network.
    Kernel,
    /// DPDK on a veth pair in a private network; the brokers have kernel sockets.
    Dpdk,
    /// DPDK at both ends of shared memory, with a core for each. It needs no privileges.
    Memif,
    /// As `Dpdk`, on a tap device, whose driver offloads checksums as that of a card does. It is
    /// for the training of `make dist`.
    #[value(hide = true)]
    Tap,
}

impl Backend {
    /// The name on the command line and in the result.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Kernel => "kernel",
            Self::Dpdk => "dpdk",
            Self::Memif => "memif",
            Self::Tap => "tap",
        }
    }

    /// The node's `order_entry.backend`.
    pub(super) const fn of_node(self) -> BackendArg {
        match self {
            Self::Kernel => BackendArg::Kernel,
            Self::Dpdk | Self::Memif | Self::Tap => BackendArg::Dpdk,
        }
    }

    /// The driver that this backend needs, if the installed DPDK lacks it.
    #[cfg(feature = "dpdk")]
    pub(super) fn missing_driver(self) -> Option<&'static str> {
        let driver = self.device().strip_prefix("DPDK ")?;
        (!rialto_net::dpdk::has_driver(driver)).then_some(driver)
    }

    /// The device, for people.
    pub(super) const fn device(self) -> &'static str {
        match self {
            Self::Kernel => "kernel sockets",
            Self::Dpdk => "DPDK net_af_packet",
            Self::Memif => "DPDK net_memif",
            Self::Tap => "DPDK net_tap",
        }
    }

    /// A sentence of at most 80 columns on the path that the round trips take.
    pub(super) const fn caveat(self) -> &'static str {
        match self {
            Self::Kernel => "Frames pass through the kernel. There is no network card and no wire.",
            Self::Dpdk | Self::Tap => {
                "Frames still pass through the kernel. There is no network card and no wire."
            }
            Self::Memif => {
                "Frames cross shared memory: no kernel, but also no network card and no wire."
            }
        }
    }

    /// As [`Backend::caveat`], for 40 columns.
    pub(super) const fn short_caveat(self) -> &'static str {
        match self {
            Self::Kernel | Self::Dpdk | Self::Tap => "Through the kernel; no card, no wire.",
            Self::Memif => "Shared memory; no card, no wire.",
        }
    }
}

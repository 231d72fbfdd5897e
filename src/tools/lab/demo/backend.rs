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
}

impl Backend {
    /// The name on the command line and in the result.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Kernel => "kernel",
            Self::Dpdk => "dpdk",
            Self::Memif => "memif",
        }
    }

    /// The node's `order_entry.backend`.
    pub(super) const fn of_node(self) -> BackendArg {
        match self {
            Self::Kernel => BackendArg::Kernel,
            Self::Dpdk | Self::Memif => BackendArg::Dpdk,
        }
    }

    /// The device, for people.
    pub(super) const fn device(self) -> &'static str {
        match self {
            Self::Kernel => "kernel sockets",
            Self::Dpdk => "DPDK net_af_packet",
            Self::Memif => "DPDK net_memif",
        }
    }

    /// A sentence of at most 80 columns on the path that the round trips take.
    pub(super) const fn caveat(self) -> &'static str {
        match self {
            Self::Kernel => "Frames pass through the kernel. There is no network card and no wire.",
            Self::Dpdk => {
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
            Self::Kernel | Self::Dpdk => "Through the kernel; no card, no wire.",
            Self::Memif => "Shared memory; no card, no wire.",
        }
    }
}

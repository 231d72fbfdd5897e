//! The node's side of the network, apart from the order path: DPDK ports, access lists, the
//! service address, and the feed's recovery services.

pub(crate) mod access;
#[cfg(feature = "dpdk")]
pub(crate) mod capture;
#[cfg_attr(not(feature = "dpdk"), path = "no_devices.rs")]
pub(crate) mod devices;
pub(crate) mod recovery;
pub(crate) mod service_address;

//! DPDK: the environment (EAL), pools of packet buffers, and ports.
//!
//! Safe types over the C shim in `dpdk-sys`. A process can start EAL only once.
#![allow(unsafe_code)]

#[cfg(feature = "aeron")]
pub(crate) mod aeron;
#[cfg(feature = "aeron")]
pub(crate) mod aeron_agents;
mod card;
pub(crate) mod drivers;
mod eal;
mod mbuf;
mod mempool;
mod numa;
mod port;
mod stats;

use std::ffi::CStr;
use std::fs;

pub(crate) use card::Card;
pub use eal::Eal;
pub use mbuf::{Burst, FrameChecksum};
pub use mempool::Mempool;
pub(crate) use port::Setup;
pub use port::{Port, PortConfig, SPREAD_KEY_BYTES};
pub use stats::{PortStats, PortWatch, QueueStats};

/// Why DPDK cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DpdkError {
    /// EAL was already started in this process.
    #[error("EAL was already started in this process; DPDK allows only one start")]
    StartedBefore,
    /// An argument contains a zero byte, which C strings cannot.
    #[error("EAL argument {0:?} contains a zero byte")]
    Argument(String),
    /// EAL failed to start.
    #[error(
        "EAL does not start with arguments {arguments:?}: {reason}; see its lines in the log for \
         details (without hugepages it needs --no-huge; net_af_packet needs CAP_NET_RAW and \
         CAP_NET_ADMIN)"
    )]
    Eal {
        /// The arguments.
        arguments: Vec<String>,
        /// DPDK's error text.
        reason: String,
    },
    /// There is not enough memory for packet buffers.
    #[error(
        "cannot create {count} packet buffers: {reason}; give EAL more memory (-m, or hugepages)"
    )]
    Pool {
        /// The requested number.
        count: u32,
        /// DPDK's error text.
        reason: String,
    },
    /// There are too few packet buffers to fill the queues and still send.
    #[error("{count} packet buffers are too few for these queues; use {least} or more")]
    PoolSize {
        /// The requested number.
        count: u32,
        /// The required minimum.
        least: u32,
    },
    /// EAL found no port.
    #[error(
        "EAL found no port; name one, as in --vdev=net_af_packet0,iface=eth1 or -a 0000:03:00.0"
    )]
    NoPort,
    /// The machine does not have this PCI device.
    #[error(
        "this machine has no PCI device {device}: list the devices with `lspci -D`, and set \
         dpdk.device to the one to use"
    )]
    NoDevice {
        /// The device's PCI address.
        device: String,
    },
    /// The device exists, but DPDK finds no port in it.
    #[error(
        "DPDK finds no port in {device}: `rialto hw nic probe {device}` says what the card lacks, \
         and the log names the driver that was tried"
    )]
    NotBound {
        /// The device's PCI address.
        device: String,
    },
    /// DPDK could not create the virtual device.
    #[error("{device}: {why}")]
    NotMade {
        /// The name of the device.
        device: String,
        /// The reason, and what to do about it.
        why: String,
    },
    /// The port has fewer queues than there are shards.
    #[error(
        "port {port} supports {most} pairs of queues, but {wanted} are needed: use fewer shards, \
         or configure more queues for its driver in dpdk.device"
    )]
    Queues {
        /// The port's number.
        port: u16,
        /// The required number.
        wanted: u16,
        /// The supported number.
        most: i32,
    },
    /// An operation on a port failed.
    #[error("port {port}: cannot {action}: {reason}")]
    Port {
        /// The port's number.
        port: u16,
        /// The operation.
        action: &'static str,
        /// DPDK's error text.
        reason: String,
    },
}

/// The version of the DPDK library that is linked.
#[must_use]
pub fn version() -> String {
    // SAFETY: takes no arguments and returns a pointer to a static string.
    let text = unsafe { dpdk_sys::rialto_version() };
    // SAFETY: rte_version() returns a static, zero-terminated string.
    unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned()
}

/// Whether the library of a driver, such as `net_memif`, is among those that EAL loads. Unlike
/// EAL's start, this can be asked at any time.
#[must_use]
pub fn has_driver(name: &str) -> bool {
    // SAFETY: takes no arguments and returns a pointer to a static string.
    let directory = unsafe { dpdk_sys::rialto_driver_directory() };
    // SAFETY: the string is a literal of C, and so static and zero-terminated.
    let directory = unsafe { CStr::from_ptr(directory) }.to_string_lossy();
    let library = format!("librte_{name}.so");
    let mut files = fs::read_dir(&*directory).into_iter().flatten().flatten();
    files.any(|file| file.file_name().to_string_lossy().starts_with(&library))
}

/// DPDK's text for a negative errno value.
fn reason(error: i32) -> String {
    // SAFETY: takes an integer; rte_strerror() accepts every value.
    let text = unsafe { dpdk_sys::rialto_strerror(error) };
    // SAFETY: rte_strerror() returns a zero-terminated string that is static or belongs to this
    // thread, and it is copied before this thread calls it again.
    unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned()
}

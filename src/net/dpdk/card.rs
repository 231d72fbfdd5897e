//! A device that EAL has found: a network card or a virtual device, alone or as a member of a bond.

use std::ffi::{CStr, CString};

use dpdk_sys as c;
use tracing::{debug, warn};

use super::{DpdkError, Eal, drivers, reason};

/// The error of a driver that lacks an operation.
const NOT_SUPPORTED: i32 = -95;

/// A port of EAL that need not be started. The functions of DPDK that are called with its number
/// check that the port exists, so they only need a running EAL; its owner keeps that.
#[derive(Clone, Debug)]
pub(crate) struct Card {
    pub(super) number: u16,
    /// Its PCI address, or the name of a virtual device.
    pub(crate) name: String,
    pub(super) driver: String,
    pub(super) hashes: u32,
    pub(super) key_bytes: u16,
    pub(super) queues_max: u16,
}

impl Card {
    /// The first port that EAL found.
    pub(crate) fn first(eal: &Eal) -> Result<Self, DpdkError> {
        // SAFETY: EAL is running, since `eal` exists.
        let number = unsafe { c::rialto_port_first() };
        Self::described(eal, number, &format!("port {number}"))
    }

    /// The port of the device with this PCI address or name.
    pub(crate) fn named(eal: &Eal, name: &str) -> Result<Self, DpdkError> {
        let text = CString::new(name).map_err(|_| DpdkError::Argument(name.to_owned()))?;
        // SAFETY: EAL is running, since `eal` exists; the name is zero-terminated and only read.
        Self::described(eal, unsafe { c::rialto_port_named(text.as_ptr()) }, name)
    }

    /// The bond with this name, with the `members` that its arguments name.
    pub(crate) fn bond(eal: &Eal, name: &str, members: &[Self]) -> Result<Self, DpdkError> {
        for member in members {
            if drivers::ignores_carrier(&member.driver) {
                let why = "its driver reports a link at all times, so no standby would take over: \
                           use a bond of the kernel as its interface, and remove the standby";
                let device = member.name.clone();
                return Err(DpdkError::NotMade { device, why: why.to_owned() });
            }
            if drivers::lacks_link_events(&member.driver) {
                // SAFETY: EAL is running, since `eal` exists; the port is not started, so no other
                // thread reads its flags.
                unsafe { c::rialto_port_poll_link(member.number) };
            }
        }
        let number = Self::named(eal, name)?.number;
        // SAFETY: EAL is running, and has this port.
        check(number, "bond the device and its standby", unsafe { c::rialto_port_gather(number) })?;
        Self::described(eal, number.into(), name)
    }

    fn described(_runs: &Eal, number: i32, name: &str) -> Result<Self, DpdkError> {
        let number = u16::try_from(number).map_err(|_| DpdkError::NoPort)?;
        let mut info =
            c::rialto_port_info { driver: c"".as_ptr(), hashes: 0, key_bytes: 0, queues_max: 0 };
        // SAFETY: EAL is running, since `_runs` exists; `info` is valid during the call.
        let result = unsafe { c::rialto_port_describe(number, &raw mut info) };
        check(number, "read its capabilities", result)?;
        let c::rialto_port_info { driver, hashes, key_bytes, queues_max } = info;
        // SAFETY: the shim has stored a static, zero-terminated string.
        let driver = unsafe { CStr::from_ptr(driver) }.to_string_lossy().into_owned();
        Ok(Self { number, name: name.to_owned(), driver, hashes, key_bytes, queues_max })
    }

    /// Its NUMA node; negative if it has none.
    pub(crate) fn node(&self, _runs: &Eal) -> i32 {
        // SAFETY: EAL is running, since `_runs` exists.
        unsafe { c::rialto_port_node(self.number) }
    }

    /// The speed of its link in Mbit/s, which is 0 if the driver does not know it; `None` if the
    /// link is down.
    pub(super) fn link(&self, _runs: &Eal) -> Option<u32> {
        let asks_kernel = drivers::ignores_carrier(&self.driver);
        let mut mbps = 0;
        // SAFETY: EAL is running, since `_runs` exists; `mbps` is valid during the call.
        let result = unsafe { c::rialto_port_link(self.number, asks_kernel.into(), &raw mut mbps) };
        (result != 0).then_some(mbps)
    }

    /// Switches pause frames on or off. Orders can flow either way, so a failure is only logged.
    pub(super) fn set_flow_control(&self, _runs: &Eal, is_on: bool) {
        // SAFETY: EAL is running, since `_runs` exists.
        let result = unsafe { c::rialto_port_flow_control(self.number, is_on.into()) };
        let device = &self.name;
        let reason = reason(result);
        match result {
            0.. => debug!(target: "dpdk", device, is_on, "flow control is set"),
            NOT_SUPPORTED if !is_on => {}
            _ => warn!(
                target: "dpdk", device, reason,
                "cannot set flow control: set it at the switch, and dpdk.flow_control to \"keep\""
            ),
        }
    }
}

/// Turns the negative result of an operation on a port into an error.
pub(super) fn check(port: u16, action: &'static str, result: i32) -> Result<i32, DpdkError> {
    match result {
        0.. => Ok(result),
        _ => Err(DpdkError::Port { port, action, reason: reason(result) }),
    }
}

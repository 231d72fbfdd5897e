//! Runs the sender or the receiver of Aeron's media driver alone.
//!
//! Aeron's public step runs both, and then its conductor, which visits every stream again. An order
//! needs the sender once and the receiver once, and the rest of those two steps would be a sixth of
//! a leader's instructions for it.
//!
//! **These two functions are not Aeron's public interface,** so Cargo.toml pins its version. They
//! are the duty cycles that Aeron itself runs, independently of each other, when each agent has a
//! thread. Before another version is used, check that `aeron_driver_shared_do_work` still only
//! calls them in turn, and run the tests in `tests/pipeline/aeron_port.rs`.

use std::ffi::{c_int, c_void};
use std::mem::offset_of;

use rusteron_media_driver::AeronDriver;
use rusteron_media_driver::bindings::{self as c, aeron_driver_t};

/// Sends what the driver's publications hold. Returns the number of bytes.
///
/// The driver must have been started in the threading mode `INVOKER`, as [`crate::aeron::Driver`]
/// does.
pub(crate) fn run_sender(driver: &mut AeronDriver) -> usize {
    let sender = field(driver, offset_of!(aeron_driver_t, sender));
    // SAFETY: the driver is alive, and this is the argument that its own step passes. In that mode
    // the driver has no thread, and `&mut` excludes another step.
    bytes(unsafe { c::aeron_driver_sender_do_work(sender) })
}

/// Puts the waiting packets into the driver's images, where subscriptions find them. Returns the
/// number of bytes. The driver must have been started as for [`run_sender`].
pub(crate) fn run_receiver(driver: &mut AeronDriver) -> usize {
    let receiver = field(driver, offset_of!(aeron_driver_t, receiver));
    // SAFETY: as in `run_sender`.
    bytes(unsafe { c::aeron_driver_receiver_do_work(receiver) })
}

fn field(driver: &AeronDriver, offset: usize) -> *mut c_void {
    driver.get_inner().wrapping_byte_add(offset).cast()
}

/// Neither agent fails: each writes its errors to the driver's log.
fn bytes(work: c_int) -> usize {
    usize::try_from(work).unwrap_or(0)
}

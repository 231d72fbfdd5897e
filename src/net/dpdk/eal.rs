//! The environment abstraction layer (EAL) of DPDK: its start, its end, and its log.

use std::ffi::{CString, c_char, c_int};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use tracing::{debug, error, info, warn};

use super::{DpdkError, numa, reason};

/// A running EAL. Pools and ports share it. When the last of them is dropped, it gives up its files
/// of huge pages; if it has none, its memory stays until the process ends.
#[derive(Debug)]
pub struct Eal {
    has_files: bool,
}

static STARTED: AtomicBool = AtomicBool::new(false);
/// The first error lines of DPDK, which often name the cause of a failure.
static ERRORS: Mutex<Vec<String>> = Mutex::new(Vec::new());
const ERRORS_MAX: usize = 64;
/// The warning of `net_memif` that it cannot serve secondary processes, which we never have.
const NO_SECONDARY_PROCESSES: &str = "register mp action callback: Operation not supported";
/// The number of lcore ids.
const LCORES: i32 = 128;

impl Eal {
    /// Starts EAL with `arguments`, as DPDK's manual lists them, without the program's name.
    ///
    /// EAL gets one core, unless the arguments name cores. By default EAL would take every core of
    /// the machine; DPDK has 128 lcore ids for cores and for threads with buffer caches, so larger
    /// machines would leave none for the polling threads. The core is in the NUMA node of the first
    /// PCI device, or else in one that has huge pages.
    ///
    /// The calling thread keeps its CPU affinity. Log lines of EAL go to the node's log, target
    /// `dpdk`.
    ///
    /// # Errors
    /// [`DpdkError::StartedBefore`], [`DpdkError::Argument`], [`DpdkError::Eal`].
    ///
    /// # Panics
    /// If there are more arguments than a C integer can count.
    pub fn start(arguments: &[String]) -> Result<Arc<Self>, DpdkError> {
        let cpu =
            if arguments.iter().any(|argument| names_cores(argument)) { -1 } else { first_cpu() };
        let lcores = (cpu >= 0).then(|| {
            let main = cpu_among(&numa::cpus(Path::new("/sys"), arguments)).unwrap_or(cpu);
            // EAL takes the NUMA node of an lcore from the CPU that has the lcore's number.
            format!("--lcores={}@{main}", if main < LCORES { main } else { 0 })
        });
        let owned = std::iter::once("rialto")
            .chain(lcores.as_deref())
            .chain(arguments.iter().map(String::as_str))
            .map(|text| CString::new(text).map_err(|_| DpdkError::Argument(text.to_owned())))
            .collect::<Result<Vec<_>, _>>()?;
        let failed =
            |result| DpdkError::Eal { arguments: arguments.to_vec(), reason: reason(result) };

        if STARTED.swap(true, Ordering::AcqRel) {
            return Err(DpdkError::StartedBefore);
        }
        // SAFETY: `log_line` is a static function and accepts calls from any thread.
        let result = unsafe { dpdk_sys::rialto_log_open(Some(log_line)) };
        if result < 0 {
            return Err(failed(result));
        }

        let count = c_int::try_from(owned.len()).expect("fewer than two billion arguments");
        // EAL keeps pointers to its arguments, even after its end, so they are never freed. This
        // leak does not grow, because EAL starts only once.
        let mut pointers: Vec<*mut c_char> = owned.into_iter().map(CString::into_raw).collect();
        pointers.push(std::ptr::null_mut());
        // getopt reorders the array, which belongs to this function, and writes at most within the
        // strings, which `into_raw` has given to EAL forever.
        // SAFETY: `pointers` has `count` pointers to zero-terminated strings and a null pointer, as
        // for main(). The swap above makes this the only call in the process.
        let result = unsafe { dpdk_sys::rialto_eal_init(count, pointers.as_mut_ptr(), cpu) };
        if result < 0 {
            return Err(failed(result));
        }
        let has_files = !arguments.iter().any(|it| it == "--in-memory" || it == "--no-huge");
        Ok(Arc::new(Self { has_files }))
    }

    /// The first error lines that DPDK has logged in this process.
    pub(crate) fn errors() -> Vec<String> {
        ERRORS.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Gives the calling thread its own buffer caches in every pool, so that it rarely uses the
    /// shared rings. Buffers also work without caches, only slower, so an error is only logged.
    pub fn register_thread(&self) {
        // SAFETY: EAL is running, since `self` exists; a thread may register at any time, also
        // twice.
        let result = unsafe { dpdk_sys::rialto_thread_register() };
        if result < 0 {
            warn!(target: "dpdk", reason = reason(result), "this thread has no buffer caches");
        }
    }
}

impl Drop for Eal {
    fn drop(&mut self) {
        // The cleanup unmaps EAL's memory but leaves its interrupt thread running. That thread then
        // crashes the process if it still watches a socket, as one of `net_memif`.
        if !self.has_files {
            return;
        }
        // SAFETY: EAL is running, since `self` exists, and only this drop ends it. All pools, ports
        // and buffers hold an Arc of `self`, so none is left.
        let result = unsafe { dpdk_sys::rialto_eal_cleanup() };
        if result < 0 {
            warn!(target: "dpdk", reason = reason(result), "EAL did not end cleanly");
        }
    }
}

/// Whether an argument chooses the cores of EAL.
fn names_cores(argument: &str) -> bool {
    let short = ["-l", "-c"].iter().any(|option| argument.starts_with(option));
    short || argument.starts_with("--lcores")
}

/// The first CPU on which this thread may run; negative if it is not known.
fn first_cpu() -> i32 {
    // SAFETY: takes no arguments and only asks the kernel.
    unsafe { dpdk_sys::rialto_first_cpu() }
}

/// One of `cpus` to which this thread can be pinned.
fn cpu_among(cpus: &[u32]) -> Option<i32> {
    let count = u32::try_from(cpus.len()).ok()?;
    // SAFETY: `cpus` has `count` elements, which are only read during the call.
    let cpu = unsafe { dpdk_sys::rialto_cpu_among(cpus.as_ptr(), count) };
    (cpu >= 0).then_some(cpu)
}

/// Receives each log message from the shim.
extern "C" fn log_line(level: u32, text: *const c_char, length: usize) {
    // SAFETY: the shim passes `length` bytes that stay valid and unchanged during this call.
    let bytes = unsafe { std::slice::from_raw_parts(text.cast::<u8>(), length) };
    let text = String::from_utf8_lossy(bytes);
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        match level {
            _ if line.contains(NO_SECONDARY_PROCESSES) => debug!(target: "dpdk", "{line}"),
            0..=4 => {
                error!(target: "dpdk", "{line}");
                let mut errors = ERRORS.lock().unwrap_or_else(PoisonError::into_inner);
                if errors.len() < ERRORS_MAX {
                    errors.push(line.to_owned());
                }
            }
            5 => warn!(target: "dpdk", "{line}"),
            6 => info!(target: "dpdk", "{line}"),
            _ => debug!(target: "dpdk", "{line}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_that_choose_cores_are_recognized() {
        for argument in ["-l", "-l0", "-c", "-c3", "--lcores=0@1", "--lcores"] {
            assert!(names_cores(argument), "{argument}");
        }
        for argument in ["--log-level=7", "--no-pci", "-m", "--in-memory"] {
            assert!(!names_cores(argument), "{argument}");
        }
    }
}

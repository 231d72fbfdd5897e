//! The signals with which the supervisor, systemd or a terminal controls a program.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use rialto_runtime::agent::StopFlag;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag::register;

/// A new flag that SIGINT and SIGTERM set. They no longer end the process.
///
/// # Errors
/// The handler cannot be installed.
pub fn stop() -> io::Result<StopFlag> {
    let stop = StopFlag::default();
    register(SIGINT, stop.shared())?;
    register(SIGTERM, stop.shared())?;
    Ok(stop)
}

/// A new flag that SIGHUP sets. The supervisor passes that signal on to all companions, so one
/// without anything to reload calls this too.
///
/// # Errors
/// The handler cannot be installed.
pub fn reload() -> io::Result<Arc<AtomicBool>> {
    let flag = Arc::default();
    register(SIGHUP, Arc::clone(&flag))?;
    Ok(flag)
}

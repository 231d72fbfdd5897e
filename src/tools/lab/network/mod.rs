//! The lab: a private network for commands that demonstrate or measure a node.
//!
//! A command runs twice: the outer process makes the network, starts the inner process in it and
//! waits for its end. Nothing remains on the host.
#![expect(
    clippy::missing_errors_doc,
    clippy::must_use_candidate,
    reason = "these functions are public for `rialto-bench` alone"
)]

pub(crate) mod cluster;
mod loss;
pub(crate) mod nodes;
pub(crate) mod site;

use std::ffi::OsString;
use std::io::{self, Read};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, thread};

pub use loss::{lose_segments, tcp_counter};
use rialto_client::Credentials;
use rialto_config::secrets::PortSecrets;
use rialto_local::children::{ProcessError, indented};
use rialto_local::program;
use rialto_protocol::types::PortName;
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::LabError;

/// Script that makes the network and then runs the given command in it.
const LAB: &str = include_str!("../../../../hwconfig/lab.sh");

/// The node's end of the network, which `lab.sh` leaves without an address for a DPDK port.
pub const NODE_INTERFACE: &str = "rialto0";
/// The node's address on this network.
pub const NODE_ADDRESS: &str = "10.9.0.1";
/// Length of the network's prefix.
pub const NODE_PREFIX: u8 = 24;
/// The brokers' end of the network, and its namespace.
pub const BROKERS_ADDRESS: &str = "10.9.0.2";
const BROKERS: &str = "brokers";
/// The node's address for services that always use kernel sockets, and the brokers' address on that
/// network.
pub(super) const SERVICES_ADDRESS: &str = "10.9.1.1";
pub(super) const SUBSCRIBERS_ADDRESS: &str = "10.9.1.2";
/// Interval between two checks whether the inner process has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The layout of a lab's network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lab {
    /// One node, a veth pair, and brokers at its other end.
    Wire,
    /// A cluster of this many nodes with two switches.
    Nodes(u32),
}

/// Makes a lab and runs nothing in it. Shows whether the machine allows labs, before a failure of a
/// command could be mistaken for it.
pub fn check(lab: Lab) -> Result<(), LabError> {
    let tried = enter(lab).arg("true").stdin(Stdio::null()).output();
    let tried = tried.map_err(ProcessError::start("sh"))?;
    if tried.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&tried.stderr);
    Err(LabError::Network { said: indented(&said.lines().collect::<Vec<_>>()) })
}

/// Runs this program in a lab with `arguments` until it ends.
pub fn run(
    lab: Lab,
    arguments: impl IntoIterator<Item = impl Into<OsString>>,
) -> Result<ExitStatus, LabError> {
    run_program(lab, &program::own_path()?, arguments, Stdio::inherit())
}

/// As [`run`], for any program that stops at the end of its standard input.
pub(crate) fn run_program(
    lab: Lab,
    program: &Path,
    arguments: impl IntoIterator<Item = impl Into<OsString>>,
    output: Stdio,
) -> Result<ExitStatus, LabError> {
    let mut inside = enter(lab);
    inside.arg(program).args(arguments.into_iter().map(Into::into)).stdout(output);
    run_inner(inside)
}

/// Runs the inner process of a command until it ends. A signal to this process closes its standard
/// input.
pub(crate) fn run_inner(mut command: Command) -> Result<ExitStatus, LabError> {
    let stop = signals()?;
    let name = command.get_program().to_string_lossy().into_owned();
    let failed = |source| ProcessError::Start { name: name.clone(), source };
    let mut inside = command.stdin(Stdio::piped()).spawn().map_err(failed)?;
    loop {
        if let Some(status) = inside.try_wait().map_err(failed)? {
            return Ok(status);
        }
        if stop.load(Ordering::Relaxed) {
            // The end of its standard input tells the inner process to stop. This also happens if
            // this process is killed.
            inside.stdin = None;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// A command that makes a lab, and runs its further arguments in it.
pub(crate) fn enter(lab: Lab) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", LAB, "lab"]);
    if let Lab::Nodes(nodes) = lab {
        command.args(["--nodes", &nodes.to_string()]);
    }
    command
}

/// For the inner process: a flag that is set by a signal or by the end of standard input, which
/// means that the outer process has ended or wants to stop.
pub(super) fn stop_flag() -> Result<Arc<AtomicBool>, LabError> {
    let stop = signals()?;
    let ended = Arc::clone(&stop);
    thread::spawn(move || {
        let _any_end_is_one = io::stdin().read_to_end(&mut Vec::new());
        ended.store(true, Ordering::Relaxed);
    });
    Ok(stop)
}

/// A flag that SIGINT and SIGTERM set.
pub(crate) fn signals() -> Result<Arc<AtomicBool>, LabError> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        let registered = signal_hook::flag::register(signal, Arc::clone(&stop));
        registered.map_err(ProcessError::start("the handling of signals"))?;
    }
    Ok(stop)
}

/// The login of a port, if `secrets` has it.
pub fn credentials(secrets: &PortSecrets, port: &str) -> Option<Credentials> {
    Credentials::new(port, &secrets.get(PortName::new(port)?)?.reveal())
}

/// A command that runs `rialto` in the brokers' namespace, which reaches the node only over the
/// network.
pub fn rialto_beyond_the_wire() -> Result<Command, LabError> {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", BROKERS]).arg(program::rialto_path()?);
    Ok(command)
}

/// For the inner process: a shell command that runs this program in the brokers' namespace from
/// another terminal.
pub(super) fn way_beyond_the_wire() -> Option<String> {
    let enter = env::var("RIALTO_LAB").ok()?;
    Some(format!("{enter} ip netns exec {BROKERS} {}", program::own_path().ok()?.display()))
}

/// For the inner process: gives the kernel the node's address, which kernel sockets need.
pub(crate) fn give_address() -> Result<(), LabError> {
    ip(&["addr", "add", &format!("{NODE_ADDRESS}/{NODE_PREFIX}"), "dev", NODE_INTERFACE])
}

/// The interface that DPDK's `net_tap` makes for a node.
pub(crate) const TAP_INTERFACE: &str = "tap0";

/// For the inner process: bridges the tap interface of a running node to the wire.
pub(crate) fn connect_tap() -> Result<(), LabError> {
    const BRIDGE: &str = "wire";
    // The interface begins with the DPDK port's Ethernet address, and a bridge does not forward
    // frames to the address of one of its own interfaces.
    const OTHER_ADDRESS: &str = "02:00:00:00:00:fd";

    ip(&["link", "add", BRIDGE, "up", "type", "bridge", "mcast_snooping", "0"])?;
    ip(&["link", "set", TAP_INTERFACE, "address", OTHER_ADDRESS, "master", BRIDGE, "up"])?;
    ip(&["link", "set", NODE_INTERFACE, "master", BRIDGE])
}

/// For the inner process: runs `ip` to change the network.
fn ip(arguments: &[&str]) -> Result<(), LabError> {
    let output = Command::new("ip").args(arguments).output().map_err(ProcessError::start("ip"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(LabError::Network { said: String::from_utf8_lossy(&output.stderr).into_owned() })
}

//! The web page of the demo. The exchange is in a private network, which browsers of the host
//! cannot reach. So this process opens the page's listener on the host, and the program that serves
//! the page in the private network inherits it.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::RawFd;
use std::process::Stdio;

use rialto_runtime::sys::process;

use super::DemoError;
use super::market::DemoMarket;
use super::show::{Files, ORDER_ENTRY, START_MAX};
use crate::network;
use crate::network::{Children, LabError, ProcessId};

/// The program that serves the page.
const PROGRAM: &str = "rialto-api";
/// The message if that program is missing.
pub(super) const MISSING: &str = "demo: rialto-api is missing, so there is no web page; to build \
    it: cargo build --release --workspace --bin rialto-api";
/// The first port that is tried for the page, and how many are tried in turn. If all are taken, the
/// system chooses one.
const PORT: u16 = 8_080;
const PORTS: u16 = 20;
/// The program prints this, then the page's address, when it serves the page.
const READY: &str = "ready ";

/// On the host: opens a listener that only browsers of this machine reach.
pub(super) fn listen() -> io::Result<TcpListener> {
    let open = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    (PORT..PORT + PORTS).find_map(|port| open(port).ok()).map_or_else(|| open(0), Ok)
}

/// In the private network: serves the page through the listener with this file descriptor. Returns
/// a link that signs a browser in to the visitor's account, or `None` if the program is missing.
pub(super) fn serve(
    children: &mut Children,
    market: DemoMarket,
    files: &Files,
    listener: RawFd,
) -> Result<Option<(ProcessId, String)>, DemoError> {
    let Some(mut command) = network::neighbour_beyond_the_wire(PROGRAM)? else { return Ok(None) };
    let start = |source| LabError::Start { name: PROGRAM.to_owned(), source };
    let listener = process::inherited(listener).map_err(start)?;
    command.args(["serve", "--listen", "-"]);
    command.args(["--connect", ORDER_ENTRY, "--user", DemoMarket::VISITOR]);
    command.arg("--config").arg(&files.config_file).arg("--secrets").arg(&files.secrets);
    command.args(["--sign-in", &market.visitors_account().to_string()]);
    command.arg("--state").arg(files.dir.join("page"));
    command.arg("--host-checks");
    let process = children.start_with_input("page", command, Stdio::from(listener))?;
    let said = children.await_line(process, READY, START_MAX)?;
    Ok(Some((process, said.trim_start_matches(READY).to_owned())))
}

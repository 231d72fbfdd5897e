//! Exchanges on this machine, for tests and benches: nodes and the programs beside them are
//! processes of their own, which are gone when they are dropped. All connections stay on the
//! loopback interface.
//!
//! Tests of the services and benchmarks start a [`Venue`]. Tests of the node alone start a [`Node`]
//! at a [`Site`], which they can configure, damage and restart. Each protocol has one client:
//! [`Broker`] for OUCH, [`fix`], and [`http`] with [`websocket`]. [`pipeline`] runs the agents of
//! a node on one thread, and [`history`] an engine alone. The [`oracle`] says what a log means.
//! Nothing is shared through a static, because each test may be a process of its own. No item of
//! this crate is promised.
#![allow(
    clippy::unwrap_used,
    missing_docs,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "a harness fails its test by a panic, and tests ignore many results"
)]

mod bare;
mod broker;
mod command;
pub mod commands;
pub mod corpus;
mod deadlines;
pub mod fix;
pub mod history;
pub mod http;
pub mod oracle;
pub mod pipeline;
mod plan;
mod port;
pub mod postgresql;
pub mod process;
mod running;
mod scratch;
mod session;
mod switch;
mod venue;
mod wait;
pub mod websocket;

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::{env, io};

use rialto_client::Credentials;
use rialto_config::secrets::PortSecrets;
use rialto_event_store::Reader;
use rialto_protocol::types::{PortName, PortSecret};

pub use bare::cluster::{FAILOVER_MS, QUICK_MS, STEADY_MS, counter};
pub use bare::node::Node;
pub use bare::site::{COMPOSITE, CONNECTIONS_MAX, Logs, PLACEMENTS, Setup, Site, Small};
pub use broker::{Broker, WAYS, immediate, order, price, said};
pub use command::{
    Outcome, command, exit_of, fails, installed, must_end, must_say, output, prints, python,
    rialto, run, signal, succeeds, tied,
};
pub use deadlines::keep_users_deadlines;
pub use http::Caller;
pub use plan::{Backend, Transport, VenuePlan};
pub use port::Port;
pub use rialto_local::NodeConfig;
pub use rialto_runtime::rng::Rng;
pub use running::Running;
pub use scratch::Scratch;
pub use session::Session;
pub use switch::Switch;
pub use venue::Venue;
pub use wait::{SOON, eventually, poll, wait_for};

/// The text of `hwconfig/market-small.toml`.
pub const SMALL_MARKET: &str = include_str!("../../../hwconfig/market-small.toml");

/// The seed of this run: `RIALTO_SEED`, or 1. It is printed.
pub fn seed() -> u64 {
    let given = env::var("RIALTO_SEED").ok().and_then(|text| text.parse().ok());
    let seed = given.unwrap_or(1);
    eprintln!("RIALTO_SEED={seed}");
    seed
}

/// Has a program write checkpoints in a day as short as a test's.
pub fn checkpoint_often(command: &mut Command) -> &mut Command {
    const VARIABLE: &str = "RIALTO_CHECKPOINT_EVENTS";
    command.env(VARIABLE, env::var(VARIABLE).as_deref().unwrap_or("500"))
}

/// The secret of a port, from the file that `rialto run --secrets` has written.
pub fn secret(file: &Path, port: &str) -> io::Result<String> {
    let secrets = PortSecrets::read(file).map_err(io::Error::other)?;
    let secret = PortName::new(port).and_then(|port| secrets.get(port).map(PortSecret::reveal));
    secret.ok_or_else(|| io::Error::other(format!("no secret for {port}")))
}

/// As [`secret`], with the port's name.
pub fn credentials(file: &Path, port: &str) -> io::Result<Credentials> {
    Credentials::new(port, &secret(file, port)?).ok_or_else(|| io::Error::other("no valid secret"))
}

/// The number of the segment that a log has reached. Later files may exist, prepared ahead.
pub fn segment_reached(log: &Path) -> u64 {
    let reader = Reader::open(log).unwrap();
    reader.committed().0 / reader.segment_bytes()
}

/// A connection that sends at once, and whose reads fail after [`SOON`].
pub fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(SOON))?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

//! The process with the brokers of the rate bench. It is pinned to a core, and spins.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;

use rialto::agent::pin;
use rialto::config::secrets::PortSecrets;

use super::brokers::{Brokers, Load, Traded};
#[cfg(feature = "dpdk")]
use super::client::{FREE_PORT, stay};
use super::client::{credentials, print};
#[cfg(feature = "dpdk")]
use super::ways::{DpdkWire, open};
use super::ways::{KernelWire, Wire};
use crate::error::BenchError;

/// Arguments of `rialto bench rate-client`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// The address of the node.
    #[arg(long)]
    connect: SocketAddrV4,
    /// The file with the ports' secrets.
    #[arg(long)]
    secrets: PathBuf,
    /// Number of sessions, an even number. In each pair, one buys what the other sells.
    #[arg(long)]
    sessions: u32,
    /// Orders per second of all sessions together.
    #[arg(long)]
    rate: u64,
    /// Duration in seconds.
    #[arg(long)]
    seconds: u64,
    /// Number of orders in a TCP segment.
    #[arg(long)]
    batch: u32,
    /// The core to spin on.
    #[arg(long)]
    core: usize,
    /// The DPDK device to use instead of the kernel.
    #[arg(long, requires = "address")]
    device: Option<String>,
    /// The client's address, if it has a DPDK device.
    #[arg(long)]
    address: Option<Ipv4Addr>,
}

/// Runs the measurement, and prints the results as a line of JSON.
pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    if !pin(args.core) {
        return Err(BenchError::Core { core: args.core });
    }
    match &args.device {
        None => print(&trade(args, |port| KernelWire::connect(args.connect, port))?),
        #[cfg(feature = "dpdk")]
        Some(device) => {
            let host = open(device, args.address.expect("required with a device"), args.connect)?;
            let mut ports = FREE_PORT..;
            let connect = |_| DpdkWire::connect(&host, ports.next().expect("ports enough"));
            print(&trade(args, connect)?)?;
            stay();
            Ok(())
        }
        #[cfg(not(feature = "dpdk"))]
        Some(_) => unreachable!("only a bench with DPDK asks for a device"),
    }
}

/// Logs all brokers in, each over its own connection, and lets them trade.
fn trade<W: Wire>(
    args: &Args,
    mut connect: impl FnMut(Option<u16>) -> Result<W, BenchError>,
) -> Result<Traded, BenchError> {
    let secrets = PortSecrets::read(&args.secrets)?;
    let logins = (1..=args.sessions).map(|number| credentials(&secrets, number));
    let logins = logins.collect::<Result<_, _>>().map_err(BenchError::file(&args.secrets))?;
    let Args { rate, seconds, batch, .. } = *args;
    let load = Load::Open { rate, orders: rate * seconds, batch, behind_max: None };
    Brokers::log_in(logins, &mut connect)?.trade(load)
}

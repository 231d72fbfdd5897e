//! The broker of `rialto bench wire --loss`. It is pinned to a core, and spins.

use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::time::Instant;

use rialto::agent::pin;
use rialto::client::{ClientError, Credentials};
use rialto::config::secrets::PortSecrets;
use rialto::wire::ouch::Outbound;
use rialto::wire::soup::{self, Packet};
use rialto_lab::network::tcp_counter;
use serde::{Deserialize, Serialize};

use super::brokers::{Brokers, Load, Traded};
use super::client::{ANSWER_MAX, Session, credentials, login_from, print, silence};
use super::ways::{KernelWire, Wire as _};
use crate::error::BenchError;
use crate::harness::distribution::Distribution;
use crate::harness::nanos_since;

/// Orders per second of the busy session, each in its own segment.
pub(super) const RATE: u64 = 2_000;
/// The replayed stream has this many orders for each order of a round, up to a bound.
const REPLAYED_PER_SAMPLE: u64 = 50;
const REPLAYED_MAX: u64 = 100_000;

/// Arguments of `rialto bench loss-client`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Args {
    /// The address of the node.
    #[arg(long)]
    connect: SocketAddrV4,
    /// The file with the ports' secrets.
    #[arg(long)]
    secrets: PathBuf,
    #[arg(long)]
    rounds: u32,
    #[arg(long)]
    samples: u64,
    /// The core to spin on.
    #[arg(long)]
    core: usize,
}

/// The results. Lists have a value for each round.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Measured {
    /// p50, p90 and p99 of the time from when an order was due to its acceptance.
    pub(super) order_ns: [Vec<u64>; 3],
    pub(super) orders: Distribution,
    /// From the acceptance of the login to the last order of the stream.
    pub(super) replay_ns: Vec<u64>,
    pub(super) replayed_bytes: usize,
    /// Segments that the broker's kernel sent again, and that it received after a gap.
    pub(super) retransmitted: u64,
    pub(super) out_of_order: u64,
}

/// Runs the measurement, and prints the results as a line of JSON.
pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    if !pin(args.core) {
        return Err(BenchError::Core { core: args.core });
    }
    let secrets = PortSecrets::read(&args.secrets)?;
    let login = |number| credentials(&secrets, number).map_err(BenchError::file(&args.secrets));
    let mut connect = |port| KernelWire::connect(args.connect, port);
    let counters = || ["RetransSegs", "TCPOFOQueue"].map(|name| tcp_counter(name).unwrap_or(0));
    let (before, mut measured) = (counters(), Measured::default());

    let mut busy = Brokers::log_in(vec![login(1)?], &mut connect)?;
    for _ in 0..args.rounds {
        let times = trade(&mut busy, args.samples, 1)?.times;
        for (rounds, quantile) in measured.order_ns.iter_mut().zip([0.5, 0.9, 0.99]) {
            rounds.push(times.at(quantile));
        }
        measured.orders.add(&times);
    }

    let orders = (args.samples * REPLAYED_PER_SAMPLE).min(REPLAYED_MAX);
    let orders = trade(&mut Brokers::log_in(vec![login(2)?], &mut connect)?, orders, 25)?.accepted;
    for _ in 0..args.rounds {
        let (nanos, bytes) = replay(args.connect, login(2)?, orders)?;
        measured.replay_ns.push(nanos);
        measured.replayed_bytes = bytes;
    }
    let after = counters();
    (measured.retransmitted, measured.out_of_order) = (after[0] - before[0], after[1] - before[1]);
    print(&measured)
}

/// Enters `orders` in segments of `batch`. All must be accepted.
fn trade(brokers: &mut Brokers<KernelWire>, orders: u64, batch: u32) -> Result<Traded, BenchError> {
    let rate = RATE * u64::from(batch);
    let traded = brokers.trade(Load::Open { rate, orders, batch, behind_max: None })?;
    let Traded { entered, accepted, .. } = traded;
    if accepted < entered {
        return Err(BenchError::Answer(format!("{accepted} of {entered} orders were accepted")));
    }
    Ok(traded)
}

/// Receives a port's stream from its start until `orders` were accepted. Returns the time in
/// nanoseconds and the number of bytes.
fn replay(
    node: SocketAddrV4,
    login: Credentials,
    mut orders: u64,
) -> Result<(u64, usize), BenchError> {
    let (mut bytes, mut replayed) = (vec![0; 64 * 1_024], 0);
    let Session { mut wire, mut received, .. } =
        login_from(&mut |port| KernelWire::connect(node, port), login, 1)?;
    let start = Instant::now();
    while orders > 0 {
        if start.elapsed() > ANSWER_MAX {
            return Err(silence("end of the replay"));
        }
        let count = wire.receive(&mut bytes)?;
        received.extend_from_slice(&bytes[..count]);
        let mut taken = 0;
        while let Some((packet, size)) =
            soup::parse(&received[taken..], usize::from(u16::MAX)).map_err(ClientError::from)?
        {
            taken += size;
            if let Packet::SequencedData(message) = packet {
                orders -= u64::from(matches!(Outbound::parse(message), Ok(Outbound::Accepted(..))));
            }
        }
        received.drain(..taken);
        replayed += taken;
    }
    Ok((nanos_since(start), replayed))
}

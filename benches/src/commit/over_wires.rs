//! Measures the whole exchange with one and with three nodes: the time until an order is accepted,
//! and the throughput. Nodes and broker run in separate network namespaces.
//!
//! It runs in a lab, and passes its results in a file.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rialto::cli::CliError;
use rialto::client::{Incoming, SessionClient};
use rialto::config::secrets::PortSecrets;
use rialto::types::{Price, Quantity, SessionId, Side, Symbol, TimeInForce, UserRefNum};
use rialto::wire::ouch::{Enter, Options, Outbound};
use rialto_lab::network::cluster::Cluster;
use rialto_lab::network::site::{self, BackendArg, Setup, TransportArg};
use rialto_lab::network::{self, Lab};
use serde::{Deserialize, Serialize};

use crate::error::BenchError;
use crate::harness::nanos_since;
use crate::harness::scratch;

/// Orders that are sent one at a time, and orders that are sent concurrently, up to [`WINDOW`] at a
/// time.
const ORDERS: u32 = 4_000;
const RATE_ORDERS: u32 = 200_000;
const WINDOW: u32 = 1_024;
/// Number of orders that are sent together.
const BURST: u32 = 16;
const PATIENCE: Duration = Duration::from_secs(10);
const PORT: &str = "BRK01";

/// Arguments of the inner process.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct NodesArgs {
    /// Number of nodes.
    nodes: u32,
    /// Directories for files and for logs, and the file for the results.
    dir: PathBuf,
    logs: PathBuf,
    figures: PathBuf,
    #[arg(long)]
    shorten: u32,
}

/// The results of one round.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Served {
    /// Time of each order from sending it until it is accepted, in nanoseconds.
    pub(super) latencies: Vec<u64>,
    /// Orders accepted per second.
    pub(super) per_second: u64,
}

/// Measures a cluster of `nodes` nodes in a lab. Its logs are below `memory`, and its other files,
/// which must be on a disk, below `disk`.
pub(super) fn measure(
    memory: &Path,
    disk: &Path,
    nodes: u32,
    shorten: u32,
) -> Result<Served, BenchError> {
    let logs = scratch(memory, "wires")?;
    let files = scratch(disk, "wires")?;
    let figures = files.path().join("figures");
    let [dir, logs] = [files.path(), logs.path()];
    let paths = [dir, logs, &figures].map(|path| path.display().to_string());
    let words = ["commit-nodes".to_owned()];
    let shorten = ["--shorten".to_owned(), shorten.to_string()];
    let arguments = words.into_iter().chain([nodes.to_string()]).chain(paths).chain(shorten);
    if !network::run(Lab::Nodes(nodes), arguments)?.success() {
        return Err(BenchError::Inside);
    }
    let line = fs::read_to_string(&figures).map_err(BenchError::file(&figures))?;
    serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
}

/// The inner process.
pub(crate) fn run_nodes(args: &NodesArgs) -> Result<(), BenchError> {
    let NodesArgs { nodes, dir, logs, figures, shorten } = args;
    let (backend, transport) = (BackendArg::Kernel, TransportArg::Udp);
    let setup = Setup { nodes: *nodes, backend, transport, election_ms: 2_000, brokers: 1 };
    let mut cluster = Cluster::begin(&setup, dir, logs).map_err(Box::new)?;
    let secrets = PortSecrets::read(&site::secrets(dir))?;
    let credentials =
        network::credentials(&secrets, PORT).ok_or_else(|| Box::new(CliError::Credentials))?;
    let address = cluster.sites[0].order_entry(&setup).into();
    let client = SessionClient::login(address, credentials, SessionId::BLANK, 1, PATIENCE)?;
    let mut broker = Broker { client, sent: 0, accepted: 0 };
    let latencies = broker.one_at_a_time(ORDERS / shorten)?;
    let per_second = broker.many(RATE_ORDERS / shorten)?;
    broker.client.logout()?;
    cluster.stop().map_err(Box::new)?;
    let served = serde_json::to_string(&Served { latencies, per_second });
    let served = served.expect("figures are JSON");
    fs::write(figures, served).map_err(BenchError::file(figures))
}

/// A broker whose orders do not trade and end at once.
struct Broker {
    client: SessionClient,
    sent: u32,
    accepted: u32,
}

impl Broker {
    fn one_at_a_time(&mut self, orders: u32) -> Result<Vec<u64>, BenchError> {
        let mut latencies = Vec::new();
        for _ in 0..orders {
            let begin = Instant::now();
            self.enter()?;
            self.client.flush()?;
            while self.accepted < self.sent {
                self.hear()?;
            }
            latencies.push(nanos_since(begin));
        }
        Ok(latencies)
    }

    fn many(&mut self, orders: u32) -> Result<u64, BenchError> {
        let begin = Instant::now();
        let last = self.sent + orders;
        while self.accepted < last {
            if self.sent < last && self.sent + BURST <= self.accepted + WINDOW {
                for _ in 0..BURST.min(last - self.sent) {
                    self.enter()?;
                }
                self.client.flush()?;
            } else {
                self.hear()?;
            }
        }
        let nanos = begin.elapsed().as_nanos().max(1);
        Ok(u64::try_from(u128::from(orders) * 1_000_000_000 / nanos).unwrap_or(u64::MAX))
    }

    fn enter(&mut self) -> Result<(), BenchError> {
        self.sent += 1;
        let order = Enter::new(
            UserRefNum(self.sent),
            Side::Buy,
            Quantity(100),
            Symbol::new("ACME").expect("four letters"),
            Price(250_000),
            TimeInForce::ImmediateOrCancel,
        );
        Ok(self.client.enter(&order, &Options::default())?)
    }

    fn hear(&mut self) -> Result<(), BenchError> {
        let silence = BenchError::Silence { what: "answer", seconds: PATIENCE.as_secs() };
        match self.client.receive(PATIENCE)? {
            None | Some(Incoming::EndOfSession) => Err(silence),
            Some(Incoming::Message { message, .. }) => match Outbound::parse(message) {
                Ok(Outbound::Accepted(..)) => {
                    self.accepted += 1;
                    Ok(())
                }
                Ok(Outbound::Rejected(rejected, _)) => {
                    Err(BenchError::Answer(format!("{rejected:?}")))
                }
                // The cancel of the immediate order, and messages of the exchange.
                _ => Ok(()),
            },
        }
    }
}

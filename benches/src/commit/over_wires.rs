//! A turn of the whole exchange: its nodes and the brokers run in the network namespaces of a lab.
//!
//! The outer process passes the task as JSON, and gets the results in a file.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rialto_lab::network::{self, Lab};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::broker::ImmediateOrderSession;
use super::cost::{Calls, cpu_ns};
use super::setup::{BATCH, Exchange, SESSIONS, Setup};
use super::{echo, sustained};
use crate::error::BenchError;
use crate::harness::programs::result;
use crate::harness::scratch;
use crate::wire::brokers::{Load, Traded};

/// Orders and echoes that are sent one at a time, and orders of the single session's throughput.
const ORDERS: u32 = 4_000;
const RATE_ORDERS: u32 = 200_000;
/// Duration of the open loop and of the full load.
const TIME: Duration = Duration::from_secs(1);
const RESULTS: &str = "results";

/// The measurement of one turn.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Task {
    /// The times of echoes through three hosts.
    Echo { shorten: u32 },
    /// A [`Round`], or else the reason why the program refuses the setup.
    Round { rialto: PathBuf, setup: Setup, effort: Effort },
    /// A step at a fixed rate with a subscriber of the feed, or else that reason.
    Sustain { rialto: PathBuf, setup: Setup, rate: u64, seconds: u64 },
}

/// How much a round measures.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Effort {
    pub(super) shorten: u32,
    /// Orders a second of the open loop.
    pub(super) rate: u64,
    /// Orders in flight of each session at full load.
    pub(super) in_flight: u32,
    pub(super) load_seconds: u32,
    pub(super) counts_calls: bool,
}

/// The results of one round. Lists of nodes begin with the leader.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Round {
    /// Times of echoes by the leader and of orders, one at a time, in nanoseconds.
    pub(super) echoes: Vec<u64>,
    pub(super) latencies: Vec<u64>,
    /// Orders accepted per second over a single session.
    pub(super) per_second: u64,
    pub(super) open_loop: Traded,
    pub(super) full_load: Traded,
    /// CPU time of each node during the full load.
    pub(super) cpu_ns: Vec<u64>,
    /// System calls at full load, and with one order in flight.
    pub(super) calls: Option<[Counted; 2]>,
}

/// The system calls of each node during some orders.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Counted {
    pub(super) calls: Vec<u64>,
    pub(super) orders: u64,
}

/// Where turns keep their files.
pub(super) struct Directories<'a> {
    /// For the files that need no disk.
    pub(super) memory: &'a Path,
    /// For the other files.
    pub(super) disk: &'a Path,
}

/// Arguments of the inner process.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct NodesArgs {
    /// The task, as JSON.
    task: String,
    /// A directory on a disk, and one in memory.
    dir: PathBuf,
    memory: PathBuf,
}

impl Task {
    /// Runs the task in a lab of its own.
    pub(super) fn run<T: DeserializeOwned>(&self, at: &Directories<'_>) -> Result<T, BenchError> {
        let nodes = match self {
            Self::Echo { .. } => 3,
            Self::Round { setup, .. } | Self::Sustain { setup, .. } => setup.nodes(),
        };
        let files = scratch(at.disk, "wires")?;
        let memory = scratch(at.memory, "wires")?;
        let task = serde_json::to_string(self).expect("the program's path is text");
        let words = [Path::new("commit-nodes"), Path::new(&task), files.path(), memory.path()];
        if !network::run(Lab::Nodes(nodes), words)?.success() {
            return Err(BenchError::Inside);
        }
        let path = files.path().join(RESULTS);
        result(fs::read_to_string(&path).map_err(BenchError::file(&path))?)
    }
}

/// The inner process.
pub(crate) fn run_nodes(args: &NodesArgs) -> Result<(), BenchError> {
    let NodesArgs { task, dir, memory } = args;
    let results = match result(task.clone())? {
        Task::Echo { shorten } => json!(echo::through_three_hosts(dir, ORDERS / shorten)?),
        Task::Round { rialto, setup, effort } => {
            json!(using(setup.start(&rialto, dir, memory)?, |mut exchange| {
                let measured = round(&exchange, effort, dir)?;
                exchange.cluster.stop()?;
                Ok(measured)
            })?)
        }
        Task::Sustain { rialto, setup, rate, seconds } => {
            // These nodes are killed: an orderly stop would sync segments that the step removes.
            let step = |exchange: Exchange| sustained::step(&exchange, rate, seconds, dir);
            json!(using(setup.start(&rialto, dir, memory)?, step)?)
        }
    };
    let path = dir.join(RESULTS);
    fs::write(&path, results.to_string()).map_err(BenchError::file(&path))
}

/// Measures an exchange, if it has started.
fn using<T>(
    started: Result<Exchange, String>,
    measure: impl FnOnce(Exchange) -> Result<T, BenchError>,
) -> Result<Result<T, String>, BenchError> {
    let exchange = match started {
        Ok(exchange) => exchange,
        Err(refusal) => return Ok(Err(refusal)),
    };
    // By default a sleep ends up to 50 us late, and so would the orders of an open loop. Nodes
    // would inherit the setting, so it comes after their start. Not every kernel allows it.
    let _default_stays = fs::write("/proc/self/timerslack_ns", "1");
    measure(exchange).map(Ok)
}

fn round(exchange: &Exchange, effort: Effort, dir: &Path) -> Result<Round, BenchError> {
    let Effort { shorten, rate, in_flight, load_seconds, counts_calls } = effort;
    let (singles, time) = (ORDERS / shorten, TIME / shorten);
    let processes = exchange.processes();
    let mut brokers = exchange.brokers()?;
    let mut trade = |load| brokers.trade(load).and_then(all_accepted);
    let full = |time| Load::Closed { in_flight, time, batch: BATCH.min(in_flight) };
    let cpu = || processes.iter().map(|&process| cpu_ns(process)).collect::<Result<Vec<_>, _>>();

    // The warm-up does not count.
    trade(full(time / 5))?;
    let before = cpu()?;
    let full_load = trade(full(load_seconds * time))?;
    let cpu_ns = cpu()?.into_iter().zip(before).map(|(now, was)| now.saturating_sub(was)).collect();
    let orders = rate * TIME.as_secs() / u64::from(shorten);
    let open_loop = trade(Load::Open { rate, orders, batch: BATCH, behind_max: None })?;
    let echoes = echo::round_trips(exchange.address, singles)?;
    let mut broker =
        ImmediateOrderSession::log_in(exchange.address, exchange.login(SESSIONS + 1)?)?;
    let latencies = broker.one_at_a_time(singles)?;
    let per_second = broker.many(RATE_ORDERS / shorten)?;
    let count = |orders: &mut dyn FnMut() -> Result<u64, BenchError>| {
        let calls = Calls::count(&processes, dir)?;
        let orders = orders()?;
        Ok::<_, BenchError>(Counted { calls: calls.finish()?, orders })
    };
    let calls = if counts_calls {
        let single = count(&mut || Ok(broker.one_at_a_time(singles)?.len() as u64))?;
        Some([count(&mut || Ok(trade(full(time / 2))?.accepted))?, single])
    } else {
        None
    };
    Ok(Round { echoes, latencies, per_second, open_loop, full_load, cpu_ns, calls })
}

/// Figures of orders that were refused or never answered would mean nothing.
fn all_accepted(traded: Traded) -> Result<Traded, BenchError> {
    let Traded { entered, accepted, refused, .. } = traded;
    if accepted == entered {
        return Ok(traded);
    }
    Err(BenchError::Answer(format!("of {entered} orders, {accepted} accepted, {refused} refused")))
}

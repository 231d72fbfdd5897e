//! Figures of the exchange, each second from the counters of the node: rates, the times of an
//! order's steps, the nodes and the network port.

use std::collections::{HashMap, VecDeque};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use rialto_broker::ledger::Totals;
use rialto_runtime::agent::{STAGES, real_time};
use rialto_runtime::counters::{CounterReader, sums};
use serde_json::{Value, json};

use crate::market::State;
use crate::number::millis;

/// Seconds of the port's rates in a picture.
const HISTORY: usize = 60;
/// The percentiles that a node publishes, and their names in its counters.
const PERCENTILES: [(f64, &str); 5] =
    [(50.0, "p50"), (90.0, "p90"), (99.0, "p99"), (99.9, "p999"), (99.99, "p9999")];

/// Reads the counters of the node.
#[derive(Debug)]
pub(crate) struct Counters {
    /// The node's logs directory.
    directory: PathBuf,
    last: Mutex<Last>,
}

#[derive(Debug, Default)]
struct Last {
    at: Option<Instant>,
    totals: Totals,
    frames: [u64; 2],
    history: [VecDeque<u64>; 2],
    picture: Value,
}

/// Counters by name; what is not counted is 0.
struct Values(HashMap<String, u64>);

impl Values {
    fn get(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// The sum of a counter over all shards of order entry.
    fn order_entry(&self, name: &str) -> u64 {
        self.get(&format!("order_entry.{name}"))
    }
}

impl Counters {
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self { directory, last: Mutex::default() }
    }

    /// The figures of the last second.
    pub(super) fn picture(&self) -> Value {
        self.lock().picture.clone()
    }

    /// Reads the counters. If there are none, the figures stay as they were.
    pub(super) fn look(&self, state: &State) {
        // Opened each time: a node that starts again has a new file.
        let Ok(reader) = CounterReader::open(&self.directory) else { return };
        let mut counters: Vec<_> = reader.counters().collect();
        counters.extend(sums(&counters));
        let values = Values(counters.into_iter().collect());
        let (now, totals) = (Instant::now(), state.ledger.totals());
        let is_dpdk = values.0.contains_key("order_entry.port.rx_packets");
        let names = if is_dpdk {
            ["port.rx_packets", "port.tx_packets"]
        } else {
            ["messages_in", "messages_out"]
        };
        let frames = names.map(|name| values.order_entry(name));
        let mut last = self.lock();
        let nanos = last.at.map_or(u128::MAX, |at| now.duration_since(at).as_nanos().max(1));
        let rate = |count: u64, before: u64| {
            let rose = u128::from(count.saturating_sub(before)) * 1_000_000_000;
            u64::try_from(rose / nanos).unwrap_or(u64::MAX)
        };
        let rates = [0, 1].map(|way| rate(frames[way], last.frames[way]));
        for (history, rate) in last.history.iter_mut().zip(rates) {
            if history.len() == HISTORY {
                history.pop_front();
            }
            history.push_back(rate);
        }
        last.picture = json!({
            "time": millis(real_time()),
            "rates": {
                "orders": rate(totals.orders, last.totals.orders),
                "trades": rate(totals.trades, last.totals.trades),
            },
            "latency": latency(&values),
            "cluster": cluster(&values, reader.node()),
            "port": {
                "name": if is_dpdk { "order entry" } else { "kernel sockets" },
                "driver": if is_dpdk { "DPDK" } else { "kernel" },
                "queues": 1,
                "received": rates[0],
                "sent": rates[1],
                "history": { "received": last.history[0], "sent": last.history[1] },
                "drops": drops(&values, is_dpdk),
            },
        });
        (last.at, last.totals, last.frames) = (Some(now), totals, frames);
    }

    fn lock(&self) -> MutexGuard<'_, Last> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The steps of an order, and the curve of the whole way's percentiles since the node's start.
fn latency(values: &Values) -> Value {
    let figure =
        |step: &str, figure: &str| values.get(&format!("latency.software.{step}_{figure}_ns"));
    let times = |step: &str| {
        json!({
            "p50": figure(step, "p50"),
            "p99": figure(step, "p99"),
            "max": figure(step, "max"),
        })
    };
    let stages = STAGES.map(|stage| {
        let mut times = times(stage);
        times["stage"] = stage.into();
        times
    });
    let orders = values.get("latency.software.orders");
    let points = PERCENTILES.map(|(share, name)| json!([share, figure("whole", name)]));
    json!({
        "orders": orders,
        "stages": stages,
        "whole": times("whole"),
        "started": if orders > 0 { json!(points) } else { json!([]) },
        "recent": [],
    })
}

/// The node itself, and the leader that it follows.
fn cluster(values: &Values, node: u64) -> Value {
    let voters = values.get("replica.voters");
    if voters == 0 {
        let (term, committed) = (values.get("sequencer.term"), values.get("sequencer.frames"));
        return json!({ "quorum": 1, "nodes": [leader(node, term, committed)] });
    }
    let (term, leads) = (values.get("replica.term"), values.get("replica.leads") > 0);
    let [committed, told] =
        ["committed_index", "told_index"].map(|name| values.get(&format!("replica.{name}")));
    let role = match (leads, values.get("replica.votes") > 0) {
        (true, _) => "leader",
        (false, true) => "follower",
        (false, false) => "learner",
    };
    let mut nodes = vec![json!({
        "host": values.get("replica.host"),
        "role": role,
        "term": term,
        "committed": committed,
        "behind": told.saturating_sub(committed),
        "heard": 0,
    })];
    let leading = values.get("replica.leader");
    if !leads && leading != 0 {
        nodes.insert(0, leader(leading, term, told));
    }
    json!({ "quorum": voters / 2 + 1, "nodes": nodes })
}

fn leader(host: u64, term: u64, committed: u64) -> Value {
    json!({
        "host": host,
        "role": "leader",
        "term": term,
        "committed": committed,
        "behind": 0,
        "heard": 0,
    })
}

/// The frames that were dropped, by reason.
fn drops(values: &Values, is_dpdk: bool) -> Value {
    let port = ["rx_missed", "rx_no_mbuf", "rx_errors", "tx_errors"];
    let stack = [
        "checksum_wrong",
        "malformed",
        "fragments",
        "impostors",
        "denied",
        "source_flood",
        "passed_lost",
        "expelled",
    ];
    let of_stack = if is_dpdk { "stack" } else { "kernel" };
    let named = |part: &str, names: &[&str]| -> Vec<_> {
        let drops = names.iter().map(|&name| {
            let count = values.order_entry(&format!("{part}.{name}"));
            (name.to_owned(), Value::from(count))
        });
        drops.collect()
    };
    let drops = [named("port", &port), named(of_stack, &stack)].concat();
    Value::Object(drops.into_iter().collect())
}

//! The `stats` channel, sampled each second from the node's counters: throughput, latency by stage,
//! cluster status, network port and disk.

use std::collections::{HashMap, VecDeque};
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Instant;

use rialto_broker::ledger::Totals;
use rialto_control_plane::Role;
use rialto_runtime::agent::{STAGES, real_time};
use rialto_runtime::counters::{CounterReader, sums};
use rialto_runtime::sync::lock;
use serde_json::{Value, json};

use crate::market::books::Books;
use crate::wire::number::millis;

/// Seconds of history of the network port's rates.
const HISTORY: usize = 60;
/// The percentiles that a node publishes, and their names in its counters.
const PERCENTILES: [(f64, &str); 5] =
    [(50.0, "p50"), (90.0, "p90"), (99.0, "p99"), (99.9, "p999"), (99.99, "p9999")];

/// Reads the counters of the node.
#[derive(Debug)]
pub(crate) struct Counters {
    /// The node's logs directory.
    directory: PathBuf,
    notice: Option<PathBuf>,
    last: Mutex<Sample>,
}

#[derive(Debug, Default)]
struct Sample {
    at: Option<Instant>,
    totals: Totals,
    frames: [u64; 2],
    history: [VecDeque<u64>; 2],
    writes: Writes,
    snapshot: Value,
}

/// The journal's writes since the node started.
#[derive(Clone, Copy, Debug, Default)]
struct Writes {
    count: u64,
    commands: u64,
    nanos: u64,
}

/// Counter values by name; a missing counter reads as 0.
struct Values(HashMap<String, u64>);

impl Values {
    fn get(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    fn writes(&self) -> Writes {
        Writes {
            count: self.get("journal.writes"),
            commands: self.get("journal.commands"),
            nanos: self.get("journal.write_ns"),
        }
    }

    /// The number of shards of order entry. Each has a pair of queues of the DPDK port.
    fn shards(&self) -> usize {
        let exists = |shard: &usize| self.0.contains_key(&format!("order_entry.{shard}.logins"));
        (0..self.0.len()).take_while(exists).count().max(1)
    }

    /// The sum of a counter over all shards of order entry.
    fn order_entry(&self, name: &str) -> u64 {
        self.get(&format!("order_entry.{name}"))
    }
}

impl Counters {
    pub(crate) fn new(directory: PathBuf, notice: Option<PathBuf>) -> Self {
        Self { directory, notice, last: Mutex::default() }
    }

    /// The latest sample.
    pub(super) fn snapshot(&self) -> Value {
        lock(&self.last).snapshot.clone()
    }

    /// Samples the counters. If the counters file is missing, the previous sample stays.
    pub(super) fn sample(&self, state: &Books) {
        // Reopened each time, because a restarted node creates a new file.
        let Ok(reader) = CounterReader::open(&self.directory) else { return };
        let mut counters: Vec<_> = reader.counters().collect();
        counters.extend(sums(&counters));
        let values = Values(counters.into_iter().collect());
        let now = Instant::now();
        let totals = state.ledger.totals();
        let is_dpdk = values.0.contains_key("order_entry.port.rx_packets");
        let names = if is_dpdk {
            ["port.rx_packets", "port.tx_packets"]
        } else {
            ["messages_in", "messages_out"]
        };
        let frames = names.map(|name| values.order_entry(name));
        let writes = values.writes();
        let notice = self.notice.as_deref().and_then(|file| rialto_text::file::read(file).ok());
        let mut last = lock(&self.last);
        let nanos = last.at.map_or(u128::MAX, |at| now.duration_since(at).as_nanos().max(1));
        let rate = |count: u64, before: u64| {
            let increase = u128::from(count.saturating_sub(before)) * 1_000_000_000;
            u64::try_from(increase / nanos).unwrap_or(u64::MAX)
        };
        let rates = [0, 1].map(|direction| rate(frames[direction], last.frames[direction]));
        for (history, rate) in last.history.iter_mut().zip(rates) {
            if history.len() == HISTORY {
                history.pop_front();
            }
            history.push_back(rate);
        }
        last.snapshot = json!({
            "time": millis(real_time()),
            "notice": notice.as_deref().and_then(|text| text.lines().next()),
            "timeZone": if state.time_zone.is_empty() { "UTC" } else { &state.time_zone },
            "rates": {
                "orders": rate(totals.orders, last.totals.orders),
                "trades": rate(totals.trades, last.totals.trades),
            },
            "latency": latency(&values),
            // The counters of a node that has ended stay as they last were.
            "cluster": reader.is_running().then(|| cluster(&values, reader.node())),
            "journal": journal(&values, last.writes, rate(writes.count, last.writes.count)),
            "port": {
                "name": "order entry",
                "driver": if is_dpdk { "DPDK" } else { "kernel" },
                "queues": is_dpdk.then(|| values.shards()),
                "unit": if is_dpdk { "frames" } else { "messages" },
                "received": rates[0],
                "sent": rates[1],
                "history": { "received": last.history[0], "sent": last.history[1] },
                "drops": drops(&values, is_dpdk),
            },
        });
        last.at = Some(now);
        last.totals = totals;
        last.frames = frames;
        last.writes = writes;
    }
}

/// Latency by stage, and the percentiles of all stages together since the node started.
fn latency(values: &Values) -> Value {
    let statistic = |stage: &str, statistic: &str| {
        values.get(&format!("latency.software.{stage}_{statistic}_ns"))
    };
    let times = |stage: &str| {
        json!({
            "p50": statistic(stage, "p50"),
            "p99": statistic(stage, "p99"),
            "max": statistic(stage, "max"),
        })
    };
    let stages = STAGES.map(|stage| {
        let mut times = times(stage);
        times["stage"] = stage.into();
        times
    });
    let orders = values.get("latency.software.orders");
    let points =
        PERCENTILES.map(|(percentile, name)| json!([percentile, statistic("whole", name)]));
    json!({
        "orders": orders,
        "stages": stages,
        "whole": times("whole"),
        "started": if orders > 0 { json!(points) } else { json!([]) },
        "recent": [],
    })
}

/// The journal's writes since those `before`; null if the node has made none, as with the
/// durability "memory".
fn journal(values: &Values, before: Writes, writes_per_second: u64) -> Value {
    let now = values.writes();
    if now.count == 0 {
        return Value::Null;
    }
    let writes = now.count.saturating_sub(before.count);
    let mean = |sum: u64, before: u64| sum.saturating_sub(before).checked_div(writes).unwrap_or(0);
    json!({
        "writes": writes_per_second,
        "time": mean(now.nanos, before.nanos),
        // A write that hangs is in no other counter yet.
        "longest": values.get("journal.write_max_ns").max(values.get("journal.waiting_ns")),
        "commands": mean(now.commands, before.commands),
        "full": values.get("journal.full"),
    })
}

/// The status of this node and, if it is a follower, of its leader.
fn cluster(values: &Values, node: u64) -> Value {
    let voters = values.get("replica.voters");
    if voters == 0 {
        let term = values.get("sequencer.term");
        let committed = values.get("sequencer.applied_index");
        return json!({ "quorum": 1, "nodes": [leader(node, term, committed)] });
    }
    let term = values.get("replica.term");
    let own = Role::of(|name| values.0.get(name).copied());
    let [committed, leader_committed] =
        ["committed_index", "told_index"].map(|name| values.get(&format!("replica.{name}")));
    let role = match (own.leads(), values.get("replica.votes") > 0) {
        (true, _) => "leader",
        (false, true) => "follower",
        (false, false) => "learner",
    };
    let mut nodes = vec![json!({
        "host": values.get("replica.host"),
        "role": role,
        "term": term,
        "committed": committed,
        "behind": leader_committed.saturating_sub(committed),
    })];
    if let Role::Follower { leader: Some(host) } = own {
        nodes.insert(0, leader(host.into(), term, leader_committed));
    }
    let has =
        |set: &str, host: u64| values.get(&format!("replica.{set}_hosts")) >> (host - 1) & 1 == 1;
    let members = (1..=64).filter(|host| has("member", *host)).map(|host| {
        let [is_voter, answers] = ["voting", "answering"].map(|set| has(set, host));
        json!({ "host": host, "votes": is_voter, "answers": answers })
    });
    json!({ "quorum": voters / 2 + 1, "nodes": nodes, "members": members.collect::<Value>() })
}

fn leader(host: u64, term: u64, committed: u64) -> Value {
    json!({
        "host": host,
        "role": "leader",
        "term": term,
        "committed": committed,
        "behind": 0,
    })
}

/// Dropped frames, by those reasons that the backend counts.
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
        let drops = names.iter().filter_map(|&name| {
            let count = values.0.get(&format!("order_entry.{part}.{name}"))?;
            Some((name.to_owned(), Value::from(*count)))
        });
        drops.collect()
    };
    let drops = [named("port", &port), named(of_stack, &stack)].concat();
    Value::Object(drops.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_has_a_queue_for_each_shard_and_only_the_drops_that_are_counted() {
        let names = ["0.logins", "1.logins", "logins", "kernel.denied"];
        let values = Values(names.map(|name| (format!("order_entry.{name}"), 7)).into());
        assert_eq!(values.shards(), 2);
        assert_eq!(drops(&values, false), json!({ "denied": 7 }));
    }

    #[test]
    fn the_journal_has_the_means_of_its_recent_writes_and_shows_one_that_hangs() {
        let counters = [
            ("writes", 30),
            ("commands", 500),
            ("write_ns", 9_000),
            ("write_max_ns", 700),
            ("waiting_ns", 4_000),
        ];
        let values =
            Values(counters.map(|(name, value)| (format!("journal.{name}"), value)).into());
        let before = Writes { count: 10, commands: 100, nanos: 1_000 };
        let expected =
            json!({ "writes": 20, "time": 400, "longest": 4_000, "commands": 20, "full": 0 });
        assert_eq!(journal(&values, before, 20), expected);
        assert_eq!(journal(&values, values.writes(), 0)["time"], 0);
        assert_eq!(journal(&Values(HashMap::new()), before, 0), Value::Null);
    }
}

//! The time of each step of an order's path through the node, which the node itself measures.
//!
//! Its timestamps are taken by software. They show where the node spends time, without the network.

use std::collections::BTreeMap;
use std::path::Path;

use rialto::counters::CounterReader;

use crate::error::BenchError;

/// The steps of an order's path, in order.
pub(super) const STEPS: [&str; 8] = [
    "receive (device, TCP)",
    "parse (session, to the ring)",
    "to the sequencer",
    "sequence, append",
    "to the engine",
    "apply, append events",
    "to the tail, emit",
    "send (TCP, device)",
];

/// The median time of each step in nanoseconds, from the counters of the node with these logs.
/// `None` if it measured no order.
pub(super) fn read(logs: &Path) -> Result<Option<[u64; STEPS.len()]>, BenchError> {
    let counters: BTreeMap<String, u64> = CounterReader::open(logs)?.counters().collect();
    Ok(steps(&counters))
}

fn steps(counters: &BTreeMap<String, u64>) -> Option<[u64; STEPS.len()]> {
    let count = |name: &str| counters.get(&format!("latency.software.{name}")).copied();
    count("orders").filter(|&orders| orders > 0)?;
    let median = |step: &str| count(&format!("{step}_p50_ns"));
    let receive = median("poll")?;
    let parse = median("rx_to_parse")?.saturating_sub(receive);
    let [wait, sequence, commit] = [median("ring_wait")?, median("sequence")?, median("commit")?];
    let [apply, emit, send] = [median("match")?, median("emit")?, median("tx")?];
    Some([receive, parse, wait, sequence, commit, apply, emit, send])
}

/// The gateway's part of these times: all steps except the sequencer's and the engine's, and the
/// ways to them.
pub(super) fn gateway(steps: &[u64; STEPS.len()]) -> u64 {
    let [receive, parse, .., emit, send] = steps;
    receive + parse + emit + send
}

#[cfg(test)]
mod tests {
    use rialto::agent::STAGES;

    use super::*;

    #[test]
    fn every_stage_of_the_node_is_a_step() {
        let mut counters = BTreeMap::from([("latency.software.orders".to_owned(), 0)]);
        for (number, stage) in (1..).zip(["poll"].into_iter().chain(STAGES)) {
            counters.insert(format!("latency.software.{stage}_p50_ns"), 100 * number);
        }
        assert_eq!(steps(&counters), None, "no order was measured");
        counters.insert("latency.software.orders".to_owned(), 7);
        let steps = steps(&counters).unwrap();
        assert_eq!(steps, [100, 100, 300, 400, 500, 600, 700, 800]);
        assert_eq!(gateway(&steps), 100 + 100 + 700 + 800);
    }
}

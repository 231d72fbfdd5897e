//! The CPU time of each thread of a host, which shows the one that would limit it.

use std::collections::BTreeMap;

use rialto_harness::process;
use serde::Serialize;

/// Threads with less than this part of the fullest one's time are left out.
const SHOWN_DIVISOR: u64 = 50;

/// Nanoseconds by program, name and id.
#[derive(Debug, Default)]
pub(super) struct Threads(BTreeMap<(String, u32), u64>);

#[derive(Debug, Serialize)]
pub(super) struct Cost {
    thread: String,
    request_ns: u64,
    /// The requests a second at which it would fill a core.
    computed_per_s: u64,
}

impl Threads {
    pub(super) fn of(node: u32) -> Self {
        let mut all = BTreeMap::new();
        for (program, id) in process::companions(node).into_iter().chain([("node".into(), node)]) {
            for thread in process::threads(id) {
                all.insert((format!("{program}: {}", thread.name), thread.id), thread.cpu_ns);
            }
        }
        Self(all)
    }

    /// The costs of the `requests` since `before`, the highest first.
    pub(super) fn costs(self, before: &Self, requests: u64) -> Vec<Cost> {
        let costs = self.0.into_iter().filter_map(|(key, now)| {
            let request_ns =
                now.checked_sub(*before.0.get(&key).unwrap_or(&0))?.checked_div(requests)?;
            Some(Cost {
                thread: key.0,
                request_ns,
                computed_per_s: 1_000_000_000_u64.checked_div(request_ns)?,
            })
        });
        let mut costs: Vec<_> = costs.collect();
        costs.sort_by_key(|cost| cost.computed_per_s);
        let least = costs.first().map_or(0, |fullest| fullest.request_ns / SHOWN_DIVISOR);
        costs.retain(|cost| cost.request_ns >= least);
        costs
    }
}

pub(super) fn text(costs: &[Cost]) -> String {
    let Some(Cost { thread, computed_per_s, .. }) = costs.first() else { return String::new() };
    let rows: Vec<_> =
        costs.iter().map(|it| format!("  {:28}{:>9} ns\n", it.thread, it.request_ns)).collect();
    format!(
        "CPU time of each thread for a request, polling included:\n{}\
         Computed: \"{thread}\" would fill a core at {computed_per_s} requests a second.\n\
         A thread that spins seems too full, and one that falls behind too empty.\n",
        rows.concat()
    )
}

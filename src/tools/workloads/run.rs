//! Runs a workload on order books, and measures it.

use rialto_protocol::types::Nanos;
use rialto_runtime::sys::cpu_time::thread_cpu_time;

use super::{Matcher, Operation, Trade, TradeHash, Workload};

/// The results of a workload.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    /// CPU time for the timed operations.
    pub time: Nanos,
    /// Hash of all fills.
    pub hash: TradeHash,
    /// Number of fills.
    pub trades: u64,
}

/// Runs a workload, and measures the operations after the prefill.
pub fn run_once(matcher: &mut impl Matcher, workload: &Workload) -> Run {
    let mut run = Run { time: Nanos::ZERO, hash: TradeHash::default(), trades: 0 };
    let (prefill, timed) = workload.operations.split_at(workload.prefilled);
    execute(matcher, prefill, &mut run);
    let start = thread_cpu_time();
    execute(matcher, timed, &mut run);
    run.time = thread_cpu_time().since(start);
    run
}

/// Executes operations, and adds their fills to `run`.
pub fn execute(matcher: &mut impl Matcher, operations: &[Operation], run: &mut Run) {
    for (at, operation) in operations.iter().enumerate() {
        matcher.look_ahead(&operations[at + 1..]);
        matcher.apply(operation, &mut |trade: Trade| {
            run.hash.add(&trade);
            run.trades += 1;
        });
    }
}

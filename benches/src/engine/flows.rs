//! Measures the whole engine on the flows of real markets, in full frames and with one command in a
//! frame, as a lightly loaded venue has them.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use rialto::sys::cpu_time::thread_cpu_time;
use rialto::types::FRAME_COMMANDS_MAX;
use rialto_console::eprintln;
use rialto_workloads::{Appender, Flow, Log, TradeHash, apply};
use serde_json::{Value, json};

use crate::error::BenchError;
use crate::harness::figures::{Figure, each, float, hundredths};

/// The results of a flow.
pub(super) struct FlowTimes {
    pub(super) name: &'static str,
    commands: u64,
    instruments: u16,
    accounts: u32,
    hash: TradeHash,
    /// Commands that took the fast path.
    fast: u64,
    /// CPU time of a command in nanoseconds: in full frames, and alone in its frame.
    times: [Figure; 2],
}

/// Runs a flow in both ways. The engine must make the flow's trades.
pub(super) fn measure(
    name: &'static str,
    flow: &Flow,
    rounds: u32,
) -> Result<FlowTimes, BenchError> {
    eprintln!("bench: {name}");
    let commands = flow.commands() as u64;
    let crowd = flow.crowd();
    let mut fast = 0;
    let mut time = |batch| {
        let log = Log::of_flow(flow, crowd, batch);
        if log.trade_hash() != flow.trade_hash() {
            return Err(BenchError::Trades { workload: name });
        }
        let round = |_| {
            let mut appender = Appender::new();
            let mut engine = log.engine(&mut appender);
            let before = engine.fast_path_commands();
            let start = thread_cpu_time();
            apply(&mut engine, &log.timed, &mut appender);
            fast = engine.fast_path_commands() - before;
            thread_cpu_time().since(start).0
        };
        Ok(Figure::lower(each(&(0..rounds).map(round).collect::<Vec<_>>(), commands)))
    };
    let times = [time(FRAME_COMMANDS_MAX)?, time(1)?];
    let instruments = flow.instruments();
    let accounts = crowd.accounts;
    let hash = flow.trade_hash();
    Ok(FlowTimes { name, commands, instruments, accounts, hash, fast, times })
}

impl FlowTimes {
    pub(super) fn figures(&self) -> impl Iterator<Item = (String, Figure)> {
        ["engine_ns", "single_ns"]
            .map(|of| format!("{}.{of}", self.name))
            .into_iter()
            .zip(self.times)
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "engine_ns": self.times[0].value,
            "single_ns": self.times[1].value,
            "fast_path_percent": self.fast_percent(),
            "commands": self.commands,
            "instruments": self.instruments,
            "accounts": self.accounts,
            "trade_hash": format!("{:016x}", self.hash.0),
        })
    }

    pub(super) fn line(&self) -> String {
        let &Self { name, commands, instruments, times: [full, single], .. } = self;
        format!(
            "{name}: {:.1} ns a command in frames of {FRAME_COMMANDS_MAX}, {:.1} ns in frames of \
             1; {} % on the fast path (commands: {commands}, books: {instruments})",
            full.value,
            single.value,
            self.fast_percent(),
        )
    }

    fn fast_percent(&self) -> f64 {
        hundredths(100.0 * float(self.fast) / float(self.commands.max(1)))
    }
}

//! The cost of each rule: compares an engine with only this rule to one without rules, in turns.

use rialto::types::{FRAME_COMMANDS_MAX, Nanos};
use rialto_console::eprintln;
use rialto_workloads::{Crowd, Log, Rules, Workload};

use super::measure::engine_time;

/// The times for one rule in each round.
pub(super) struct Cost {
    pub(super) name: String,
    pub(super) without: Vec<Nanos>,
    pub(super) with: Vec<Nanos>,
}

/// Measures each limit, fees, and all rules together.
pub(super) fn costs(workload: &Workload, rounds: u32) -> Vec<Cost> {
    let log = |rules| Log::with_rules(workload, Crowd::FULL, FRAME_COMMANDS_MAX, rules);
    let none = log(Rules::None);
    let cost = |(name, rules)| {
        eprintln!("bench: {name}");
        let ruled = log(rules);
        let mut cost = Cost { name, without: Vec::new(), with: Vec::new() };
        for _ in 0..rounds {
            cost.without.push(engine_time(&none));
            cost.with.push(engine_time(&ruled));
        }
        cost
    };
    Rules::each().chain([("all".to_owned(), Rules::All)]).map(cost).collect()
}

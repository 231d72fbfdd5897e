//! The event log, to compare reports with.

use std::path::Path;

use rialto::event_store::Reader;
use rialto::types::event::Executed;
use rialto_harness::oracle::Facts;

/// An event that a broker must be told of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fact {
    pub(crate) sequence: u64,
    /// The `ExecType` of its report.
    pub(crate) kind: &'static str,
    pub(crate) order: u64,
    /// Shares and price of a trade, 0 otherwise.
    pub(crate) quantity: u32,
    pub(crate) price: u64,
}

/// The facts that a port's broker must have been told, in the order of the log.
pub(crate) fn facts(events: &Path, port: u32) -> Vec<Fact> {
    let mut oracle = Facts::default();
    oracle.follow(&mut Reader::open(events).unwrap());
    let mut facts = Vec::new();
    for order in oracle.orders.values().filter(|order| order.port.0 == port) {
        let fact =
            |sequence, kind| Fact { sequence, kind, order: order.number, quantity: 0, price: 0 };
        facts.push(fact(order.number, if order.replaces == 0 { "0" } else { "5" }));
        for fill in order.fills.iter().map(|&index| &oracle.fills[index]) {
            let Executed { quantity, price, .. } = fill.made;
            facts.push(Fact { quantity: quantity.0, price: price.0, ..fact(fill.sequence, "F") });
        }
        for &(sequence, _, action, _) in &order.steps {
            if action == "canceled" && sequence != order.number {
                facts.push(fact(sequence, "4"));
            }
        }
    }
    facts.sort_by_key(|fact| fact.sequence);
    facts
}

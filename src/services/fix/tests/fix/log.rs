//! The event log, to compare reports with.

use std::path::Path;

use rialto::event_store::Reader;
use rialto::types::event::{Event, EventHeader};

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
    let mut reader = Reader::open(events).unwrap();
    let mut facts = Vec::new();
    while let Some(frame) = reader.next_frame().unwrap() {
        for record in frame.records() {
            let record = record.unwrap();
            let header = EventHeader::view(record.lines).unwrap();
            if header.port.0 != port {
                continue;
            }
            let Ok(event) = Event::parse(record.lines) else { continue };
            let fact = |kind, order, quantity, price| Fact {
                sequence: record.sequence,
                kind,
                order,
                quantity,
                price,
            };
            facts.extend(match event {
                Event::Accepted(_) => Some(fact("0", record.sequence, 0, 0)),
                Event::Replaced(_) => Some(fact("5", record.sequence, 0, 0)),
                Event::Executed(e) => Some(fact("F", e.order.0, e.quantity.0, e.price.0)),
                Event::Canceled(e) => Some(fact("4", e.order.0, 0, 0)),
                _ => None,
            });
        }
    }
    facts
}

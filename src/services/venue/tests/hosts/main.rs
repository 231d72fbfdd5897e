//! Tests the hosts of a venue: how they are set up, and how the node keeps its companions.
#![expect(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod backup;
mod brokers;
mod capacity;
mod clock;
mod confinement;
mod crashes;
mod days;
mod init;
mod joining;
mod link;
mod members;
mod midnight;
mod namespaces;
mod old_days;
mod one_machine;
mod released;
mod reload;
mod safeguards;
mod stops;

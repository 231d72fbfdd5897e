//! Stories of the FIX gateway: a real node, `rialto-fix` beside it, and brokers who speak FIX.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod away;
mod bad_input;
mod broker;
#[path = "../../../api/tests/api/caller.rs"]
#[expect(dead_code, reason = "the tests of the API use the rest")]
mod caller;
mod client;
mod counters;
mod days;
mod dictionary;
mod documents;
mod failover;
mod fix42;
mod listing_rules;
mod log;
mod long_day;
mod market;
mod night;
mod once;
mod others;
mod pipelined;
mod recovery;
mod requests;
mod resends;
mod rights;
mod same;
mod sandbox;
mod secured;
mod sessions;
mod site;
mod takeover;
mod terms;
mod trading;
mod venue;

//! Scenarios of the FIX gateway: a venue, and brokers who speak FIX.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod away;
mod bad_input;
mod client;
mod counters;
mod days;
mod dictionary;
mod documents;
mod ends;
mod failover;
mod fix42;
mod lag;
mod listing_rules;
mod log;
mod long_day;
mod market;
mod night;
mod once;
mod others;
mod pipelined;
mod ports;
mod recovery;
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

type Broker = rialto_harness::fix::Session<dictionary::Dictionaries>;

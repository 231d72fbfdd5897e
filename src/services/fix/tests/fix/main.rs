//! Scenarios of the FIX gateway: a venue, and brokers who speak FIX.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod away;
mod bad_input;
mod client;
mod counters;
mod days;
mod dictionary;
mod documents;
mod fix42;
mod log;
mod market;
mod night;
mod orders;
mod others;
mod outages;
mod ports;
mod rights;
mod sandbox;
mod secured;
mod sessions;
mod site;
mod venue;

type Broker = rialto_harness::fix::Session<dictionary::Dictionaries>;

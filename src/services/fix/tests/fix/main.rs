//! Stories of the FIX gateway: a real node, `rialto-fix` beside it, and brokers who speak FIX.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod away;
mod bad_input;
mod broker;
mod client;
mod counters;
mod days;
mod documents;
mod log;
mod market;
mod once;
mod others;
mod secured;
mod site;
mod trading;

//! The commands of `rialto` and the recipes of the pages, run as a user runs them.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

mod archive;
mod checkout;
mod client_memory;
mod demo;
mod feed_files;
mod host_names;
mod live_strategies;
mod order_terms;
mod readme;
mod recorded_trades;
mod replay;
mod sandbox;
mod scenarios;
mod simulation;
mod strategies;
mod terminal;
mod tutorial;

//! The load [`generator`], and the simulated brokers of the demo and the sandbox: what they trade,
//! what they count, and the poll loop that runs all of them over one DPDK port.
//!
//! They are a crate of their own so that the trial build optimises them, unlike the other
//! tools: their work is part of the round trip that the demo shows.
#![expect(clippy::must_use_candidate, reason = "these functions are public for the tools alone")]

mod companies;
mod desk;
pub mod generator;
#[cfg(feature = "dpdk")]
pub mod poll_loop;
mod tally;
mod trader;
mod walk;

pub use companies::{LEADERS, company};
pub use desk::Desk;
pub use tally::{Counts, Latencies, Tally};
pub use trader::{Instrument, NewOrder, ROUND_LOT, Trader};
pub use walk::Walk;

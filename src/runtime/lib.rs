//! What every stage runs on: system calls behind safe types, rings, agents on their threads,
//! counters in shared memory, the deadlines of health, and logging.
//!
//! An inner crate of Rialto: only what the crate `rialto` re-exports is promised to stay.

pub mod agent;
pub mod counters;
pub mod deadlines;
pub mod log;
pub mod logging;
pub mod quantile;
pub mod ring;
pub mod sync;
pub mod sys;

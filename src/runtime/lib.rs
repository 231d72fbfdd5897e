//! The runtime of every stage: system calls behind safe types, rings, agents on their threads,
//! counters in shared memory, the deadlines of health, logging, and a seeded RNG for the lab.

pub mod agent;
pub mod counters;
pub mod deadlines;
pub mod logging;
pub mod quantile;
pub mod ring;
pub mod rng;
pub mod sync;
pub mod sys;

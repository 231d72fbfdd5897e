//! The lab: what demonstrates, breaks and measures the exchange.
//!
//! [`demo`], [`drill`] and [`soak`] run real processes in a private [`network`]. [`sim`] runs a
//! whole cluster in one thread from a seed. [`workloads`] are the order flows of the benchmarks.
//! [`local`] is the venue that `rialto replay` and `rialto sandbox` start on this host.
//! The harness of the tests is the crate in `harness/`.

// For `println!` and its like, which do not panic on a closed pipe.
#[macro_use]
extern crate rialto_admin;

pub mod cores;
pub mod demo;
pub mod drill;
pub mod local;
pub mod network;
pub mod scratch;
pub mod sim;
pub mod soak;
pub mod workloads;

use rialto_runtime::rng;

//! The lab: what demonstrates and breaks the exchange.
//!
//! [`demo`], [`drill`] and [`soak`] run real processes in a private [`network`]. [`sim`] runs a
//! whole cluster in one thread from a seed.
#![warn(clippy::print_stderr)]

pub mod cores;
pub mod demo;
pub mod drill;
mod error;
pub mod network;
pub mod sim;
pub mod soak;

pub use error::LabError;

//! The commands that start a node, and that operators use beside it.

pub(crate) mod client;
mod companions;
mod host;
mod pipes;
mod placement;
mod running;
mod start;
pub(crate) mod tools;
mod views;

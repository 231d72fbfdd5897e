//! Support for programs that follow a node's logs: where to resume, which frames to skip, and
//! whether the state that they have read is current.

pub mod checkpoint;
pub(crate) mod cursor;
pub(crate) mod digest;
pub mod freshness;
pub(crate) mod node_counters;
pub(crate) mod pace;
pub(crate) mod tail;

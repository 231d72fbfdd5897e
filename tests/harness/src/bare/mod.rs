//! Nodes without a venue around them, which a test can configure, damage and restart.

pub(crate) mod cluster;
mod market;
pub(crate) mod node;
pub(crate) mod site;

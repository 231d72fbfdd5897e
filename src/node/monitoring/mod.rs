//! The figures that a node publishes about itself: health, latency, duty cycles, connections and
//! the checks of its host.

pub(crate) mod connections;
pub(crate) mod duty;
pub(crate) mod graces;
pub(crate) mod health;
pub(crate) mod host;
pub(crate) mod hot;
pub(crate) mod journal;
pub(crate) mod latency;
pub(crate) mod observing;
pub(crate) mod pins;

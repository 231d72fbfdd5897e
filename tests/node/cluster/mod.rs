//! Clusters: failovers, members, health and upgrades.

mod damage;
pub(crate) mod failover;
mod group;
pub(crate) mod health;
pub(crate) mod identity;
pub(crate) mod images;
mod lagging;
mod members;
mod observe;
mod probes;
mod requests;
mod upgrade;

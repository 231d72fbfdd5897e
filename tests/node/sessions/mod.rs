//! Brokers' sessions over each protocol.

mod admission;
mod bad_input;
mod cold_history;
pub(crate) mod drop_copy;
mod lossy;
mod ouch42;
pub(crate) mod raw;
mod shards;
mod soupbintcp;
mod tcp;
#[cfg(feature = "tls")]
mod tls;
mod tshark;
mod ufo;

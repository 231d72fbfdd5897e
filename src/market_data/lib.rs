//! Market data: publishes the feed. It reads the event log and sends every event that has a feed
//! sequence number as an ITCH 5.0 message in MoldUDP64. It owns no device: datagrams leave through
//! a ring.
//!
//! An inner crate of Rialto: only what the crate `rialto` re-exports is promised to stay.

mod agent;
mod capped;
mod file;
mod firms;
mod messages;
pub mod recovery;
pub mod views;

pub use agent::{FeedCounters, HEARTBEAT_INTERVAL, MarketData, REPEAT_MAX};
#[doc(hidden)]
pub use agent::{FeedStart, MarketDataParts, Publishes};
#[doc(hidden)]
pub use file::{DayExport, FeedFile};
#[doc(hidden)]
pub use messages::Messages;

#[cfg(test)]
mod tests;

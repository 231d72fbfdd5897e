//! Market data: publishes the feed. It reads the event log and sends every event that has a feed
//! sequence number as an ITCH 5.0 message in MoldUDP64. It owns no device: datagrams leave through
//! a ring.

mod agent;
mod capped;
mod file;
mod firms;
mod messages;
pub mod recovery;
pub mod views;

pub use agent::{FeedCounters, HEARTBEAT_INTERVAL, MarketData, REPEAT_MAX};
pub use agent::{FeedStart, MarketDataParts, Publishes};
pub use file::{DayExport, FeedFile};
pub use messages::Messages;

#[cfg(test)]
mod tests;

//! Views of the market, built from the event log. They contain what subscribers of the feed can
//! know. The feed's services, the API and the commands share this code.
//!
//! [`MarketView`] has the visible orders and the trading state of each instrument. [`Trades`] has
//! the last trades and the candles. [`Follower`] applies the events of a log to both, in the node
//! that writes the log or in another process. Views never write to a log and never slow its writer.
//!
//! ```no_run
//! # mod rialto {
//! #     pub use rialto_event_store as event_store;
//! #     pub use rialto_market_data as market_data;
//! #     pub use rialto_engine::matching;
//! #     pub use rialto_protocol::types;
//! # }
//! use std::path::Path;
//!
//! use rialto::event_store::Reader;
//! use rialto::market_data::views::Follower;
//! use rialto::matching::BookSide;
//! use rialto::types::Symbol;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let events = Reader::open(Path::new("/dev/shm/rialto/events"))?;
//! let mut follower = Follower::new(events)?;
//! while follower.follow(1_024)? > 0 {}
//! let view = follower.view();
//! if let Some(acme) = Symbol::new("ACME").and_then(|symbol| view.find(symbol)) {
//!     for level in view.books().levels(acme.id(), BookSide::Bids).take(10) {
//!         println!("{} {} {}", level.price, level.quantity, level.orders);
//!     }
//! }
//! # Ok(())
//! # }
//! ```
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

mod books;
mod change;
mod checkpoints;
mod follower;
mod market;
mod order_side;
mod references;
mod trades;

pub use books::{Books, VisibleOrder};
pub use follower::{Follower, ViewError};
pub use market::{Announced, Contradiction, Day, Instrument, MarketView};
#[doc(hidden)]
pub use order_side::OrderSide;
pub use trades::{
    Amended, Candle, CandleError, Resolution, Trade, TradeSettings, Trades, UnknownResolution,
};

#[cfg(test)]
mod tests;

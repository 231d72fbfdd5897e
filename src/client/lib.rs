//! Participants' side of the protocols: blocking clients over kernel sockets. A strategy begins
//! with [`Venue`]. [`SessionClient`] and [`FeedSocket`] are the parts for a client of your own.
//!
//! No stage of the exchange imports this crate, and it uses only what participants can know.
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

mod addresses;
#[cfg(feature = "aeron")]
mod aeron;
mod book_builder;
mod drop_copy;
mod error;
mod failover;
mod feed;
#[doc(hidden)]
pub mod lockstep;
mod recovery;
mod retransmission;
mod session;
mod snapshot;
mod soup_client;
mod soup_session;
#[doc(hidden)]
pub mod source;
mod strategy;
mod ufo_client;
mod ufo_socket;
mod venue;

pub use addresses::{AddressError, Addresses};
#[cfg(feature = "aeron")]
pub use aeron::{AeronFeed, AeronNotice};
pub use book_builder::BookBuilder;
pub use drop_copy::{Copied, CopiedOrder, DropCopy};
pub use error::ClientError;
pub use feed::{FeedCounters, FeedItem, FeedOrder, FeedSocket};
pub use recovery::FeedRecovery;
#[doc(hidden)]
pub use session::Heard;
pub use session::{Incoming, Protocol, SessionClient};
pub use snapshot::{SnapshotEnd, read_snapshot};
pub use soup_client::{Credentials, SoupClient};
pub use strategy::books::{Book, Level};
pub use strategy::event::{Acceptance, Event, FeedMessage, Fill, Update};
pub use strategy::orders::Order;
pub use strategy::requests::{NewOrder, Replacement, Selection};
pub use strategy::settings::Settings;
#[doc(hidden)]
pub use strategy::terms::Terms;
pub use ufo_client::UfoClient;
pub use venue::Venue;

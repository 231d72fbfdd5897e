//! Participants' side of the protocols: blocking clients over kernel sockets. A strategy begins
//! with [`Venue`]. [`SessionClient`] and [`FeedSocket`] are the parts for a client of your own.
//!
//! No stage of the exchange imports this module, and it uses only what participants can know.
#![warn(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc)]

mod addresses;
#[cfg(feature = "aeron")]
mod aeron;
mod backlog;
mod book_builder;
mod books;
mod clock;
mod drop_copy;
mod error;
mod event;
mod failover;
mod feed;
mod live;
#[doc(hidden)]
pub mod lockstep;
mod orders;
mod port;
mod recovery;
mod requests;
mod retransmission;
mod scale;
mod session;
mod settings;
mod snapshot;
mod soup_client;
mod soup_session;
#[doc(hidden)]
pub mod source;
mod subscription;
mod terms;
mod turns;
mod ufo_client;
mod ufo_socket;
mod unanswered;
mod venue;

pub use addresses::{AddressError, Addresses};
#[cfg(feature = "aeron")]
pub use aeron::{AeronFeed, AeronNotice};
pub use book_builder::BookBuilder;
pub use books::{Book, Level};
pub use drop_copy::{Copied, CopiedOrder, DropCopy};
pub use error::ClientError;
pub use event::{Acceptance, Event, FeedMessage, Fill, Update};
pub use feed::{FeedCounters, FeedItem, FeedOrder, FeedSocket};
pub use orders::Order;
pub use recovery::FeedRecovery;
pub use requests::{NewOrder, Replacement, Selection};
#[doc(hidden)]
pub use session::Heard;
pub use session::{Incoming, Protocol, SessionClient};
pub use settings::Settings;
pub use snapshot::{SnapshotEnd, read_snapshot};
pub use soup_client::{Credentials, SoupClient};
#[doc(hidden)]
pub use terms::Terms;
pub use ufo_client::UfoClient;
pub use venue::Venue;

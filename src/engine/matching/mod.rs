//! Matching: the order books of all instruments, with price-time priority.
//!
//! This module knows orders, prices and quantities, but no accounts, participants or money.
//!
//! Three measures make the books fast: price levels near the best one are found by their number of
//! ticks, memory is in huge pages, and data that the next commands need is prefetched. Prefetching
//! and huge pages help if the orders do not fit into the CPU's cache; in a single small book they
//! may cost more than they gain.

mod auction;
mod book;
mod collecting;
mod depth;
mod ladder;
mod places;
mod restoring;
mod slab;
mod tree;
mod views;

pub use auction::{Auction, Clearing};
pub(crate) use book::{ALL_SHOWN_AS_OTHER, ladders};
pub use book::{BookSide, Books, Fill, Incoming, Section};
pub use depth::Wanted;
pub use slab::Slab;
pub use tree::Nodes;
pub use tree::Tree;
pub use tree::UNUSED;
pub use views::{LevelView, OrderView};

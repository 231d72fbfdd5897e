//! The vocabulary of the exchange: units, identifiers, and the records of its two logs.
//!
//! Nothing here reads a clock, a file or a socket. Every record is little-endian, `repr(C)`,
//! without padding, and a whole number of 64-byte [`Line`]s.

mod book_dump;
mod client_order_id;
pub mod command;
mod date;
mod enums;
pub mod event;
mod frame;
mod ids;
#[doc(hidden)]
pub mod layout;
mod market;
mod money;
mod own_ports;
mod record;
mod registry;
mod reserved;
mod resume;
mod rules;
mod secret;
mod snapshot;
#[doc(hidden)]
pub mod stored;
mod text;
mod time;
mod trade;

pub use book_dump::*;
pub use client_order_id::*;
pub use date::*;
pub use enums::*;
pub use frame::*;
pub use ids::*;
pub use market::actions::*;
pub use market::conditions::*;
pub use market::listing_rules::*;
pub use market::safeguards::*;
pub use market::suspension::*;
pub use market::ticks::*;
pub use money::*;
#[doc(hidden)]
pub use own_ports::*;
pub use record::*;
pub use registry::*;
pub use resume::*;
#[doc(hidden)]
pub use rules::Rules;
pub use secret::*;
pub use snapshot::*;
pub use text::*;
pub use time::*;
pub use trade::*;

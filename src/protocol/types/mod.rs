//! The vocabulary of the exchange: units, identifiers, and the records of its two logs.
//!
//! Nothing here reads a clock, a file or a socket. Every record is little-endian, `repr(C)`,
//! without padding, and a whole number of 64-byte [`Line`]s.

mod actions;
mod book_dump;
mod client_order_id;
pub mod command;
mod conditions;
mod date;
mod enums;
pub mod event;
mod feed_decimals;
mod frame;
mod identifiers;
mod ids;
#[doc(hidden)]
pub mod layout;
mod listing_rules;
mod money;
mod own_ports;
mod record;
mod registry;
mod reserved;
mod resume;
mod rules;
mod safeguards;
mod secret;
mod snapshot;
#[doc(hidden)]
pub mod stored;
mod suspension;
mod text;
mod ticks;
mod time;
mod trade;

pub use actions::*;
pub use book_dump::*;
pub use client_order_id::*;
pub use conditions::*;
pub use date::*;
pub use enums::*;
pub use frame::*;
pub use ids::*;
pub use listing_rules::*;
pub use money::*;
#[doc(hidden)]
pub use own_ports::*;
pub use record::*;
pub use registry::*;
pub use resume::*;
#[doc(hidden)]
pub use rules::Rules;
pub use safeguards::*;
pub use secret::*;
pub use snapshot::*;
pub use suspension::*;
pub use text::*;
pub use ticks::*;
pub use time::*;
pub use trade::*;

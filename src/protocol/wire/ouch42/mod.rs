//! OUCH 4.2: the older version of the order entry protocol. Orders have tokens instead of the
//! numbers of OUCH 5.0, prices have four bytes, lifetimes replace the time in force, and there are
//! no options.
//!
//! Messages are fixed layouts over bytes, in both directions, converted to and from the records
//! that OUCH 5.0 uses too. The caller maps tokens to numbers.
//!
//! See `docs/connecting/ouch42.md`.

mod convert;
mod inbound;
mod outbound;

pub use convert::{Stamp, emit};
pub use inbound::{Cancel, Enter, Inbound, Modify, Replace, TradeNow};
pub use outbound::{
    Accepted, AiqCanceled, BrokenTrade, CancelRejected, Canceled, Executed, Modified, OUT_MAX,
    Outbound, Rejected, Replaced, SystemEvent, TradeCorrection,
};

pub use super::ouch::OuchError;

/// The participant's name for an order: up to 14 letters and digits, unique within a day.
pub type Token = crate::types::ClOrdId;

/// Lifetimes in seconds that have a special meaning.
mod time {
    /// Until the market closes.
    pub(super) const MARKET_HOURS: u32 = 99_998;
    /// Until the system stops accepting orders, which here is when the market closes.
    pub(super) const SYSTEM_HOURS: u32 = 99_999;
}

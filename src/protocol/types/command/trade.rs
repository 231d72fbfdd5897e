//! The commands with which an operator busts or corrects a trade. Only layouts.
//!
//! Both contain the trade's full terms, which the sender reads from the event log: see
//! [`TradeSearch`](crate::types::event::TradeSearch).

use super::CommandHeader;
use crate::types::layout::record;
use crate::types::{Price, TradeTerms};

record! {
    /// Busts a trade of the current day: all its transfers are reversed.
    pub struct BustTrade {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The trade's current terms.
        pub terms: TradeTerms,
        /// A [`BustReason`](crate::types::BustReason).
        pub reason: u8 as Text,
        /// Zero.
        pub reserved: [u8; 23],
    }

    /// Corrects the price of a trade of the current day: the accounts pay or receive the
    /// difference.
    pub struct TradeCorrection {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The trade's current terms.
        pub terms: TradeTerms,
        /// The corrected price.
        pub price: Price,
        /// A [`BustReason`](crate::types::BustReason).
        pub reason: u8 as Text,
        /// Zero.
        pub reserved: [u8; 15],
    }
}

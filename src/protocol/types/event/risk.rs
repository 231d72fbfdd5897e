//! Events about risk limits and fees.

use super::EventHeader;
use crate::types::layout::record;
use crate::types::{AccountId, CurrencyCode, FirmCode, PortName, Symbol};

record! {
    /// A limit was set or lifted; see [`RiskLimit`](crate::types::command::RiskLimit).
    pub struct RiskLimitSet {
        /// Common fields. The header's instrument is the scope's, if the scope has one.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The limit, 0 = lifted.
        pub value: u64,
        /// The instrument, or blank.
        pub symbol: Symbol,
        /// The account, or none.
        pub account: AccountId,
        /// The firm, or blank.
        pub firm: FirmCode,
        /// The currency of a monetary limit whose scope has no instrument, or blank.
        pub currency: CurrencyCode,
        /// The port, or blank.
        pub port: PortName,
        /// A [`RiskScope`](crate::types::RiskScope).
        pub scope: u8 as Text,
        /// A [`RiskKey`](crate::types::RiskKey).
        pub key: u8,
        /// Zero.
        pub reserved: [u8; 44],
    }

    /// The fees of trades were set; see [`Fee`](crate::types::command::Fee).
    pub struct FeeSet {
        /// Common fields. The header's instrument is the scope's, if the scope has one.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The instrument, or blank.
        pub symbol: Symbol,
        /// The account that receives all fees, if the scope is the venue.
        pub account: AccountId,
        /// The firm, or blank.
        pub firm: FirmCode,
        /// Fee rate of resting orders, in millionths of the value; negative for a rebate.
        pub maker_rate: i32,
        /// Fee rate of incoming orders, in millionths of the value.
        pub taker_rate: i32,
        /// A [`RiskScope`](crate::types::RiskScope).
        pub scope: u8 as Text,
        /// Zero.
        pub reserved: [u8; 55],
    }
}

//! The commands that set risk limits and fees. They take effect during trading, from the next order
//! on.

use super::CommandHeader;
use crate::types::layout::record;
use crate::types::{AccountId, CurrencyCode, FirmCode, PortName, Symbol};

record! {
    /// Sets or lifts a limit. If several limits apply to an order, the lowest is decisive.
    pub struct RiskLimit {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The limit, 0 = lifted. `key` determines its unit; monetary values are in cash units of
        /// the currency.
        pub value: u64,
        /// The instrument, if the scope has one; otherwise blank.
        pub symbol: Symbol,
        /// The account, if the scope has one; otherwise none.
        pub account: AccountId,
        /// The firm, if the scope has one; otherwise blank.
        pub firm: FirmCode,
        /// The currency of a monetary limit whose scope has no instrument; otherwise blank.
        pub currency: CurrencyCode,
        /// The port, if the scope has one; otherwise blank.
        pub port: PortName,
        /// A [`RiskScope`](crate::types::RiskScope): the orders that the limit applies to.
        pub scope: u8 as Text,
        /// A [`RiskKey`](crate::types::RiskKey): what the limit restricts.
        pub key: u8,
        /// Zero.
        pub reserved: [u8; 60],
    }

    /// Sets the fees of trades, in millionths of the traded value (hundredths of a basis point).
    /// Fees set for a firm take precedence over those of a symbol, and those over the venue's.
    pub struct Fee {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument, if the scope has one; otherwise blank.
        pub symbol: Symbol,
        /// The account that receives all fees, if the scope is the venue; otherwise none.
        pub account: AccountId,
        /// The firm, if the scope has one; otherwise blank.
        pub firm: FirmCode,
        /// Fee rate of resting orders; negative for a rebate.
        pub maker_rate: i32,
        /// Fee rate of incoming orders, never negative.
        pub taker_rate: i32,
        /// A [`RiskScope`](crate::types::RiskScope): the venue, a firm or a symbol.
        pub scope: u8 as Text,
        /// Zero.
        pub reserved: [u8; 7],
    }
}

impl RiskLimit {
    /// A `key` since version 4: the shares of an instrument that each account may be short, open
    /// sales included.
    pub const SHORT_SHARES: u8 = 0x80;
}

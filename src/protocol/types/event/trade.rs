//! Events about trades that were busted or corrected. Only layouts.
//!
//! One event describes the whole change, for the operator who asked and for the feed. Each side
//! gets another event in its own streams.

use super::EventHeader;
use crate::types::layout::record;
use crate::types::{
    AccountId, ClOrdId, CurrencyId, MatchNumber, OrderRef, Price, Quantity, TradeTerms, UserRefNum,
};

/// Bits that say which balances a bust or a correction left below zero.
pub mod below_zero {
    /// The buyer's cash.
    pub const BUYER_CASH: u8 = 1;
    /// The buyer's shares.
    pub const BUYER_SHARES: u8 = 2;
    /// The seller's cash.
    pub const SELLER_CASH: u8 = 4;
    /// The seller's shares.
    pub const SELLER_SHARES: u8 = 8;
}

record! {
    /// A trade was busted: all its transfers are reversed. The feed sends that its print is broken.
    pub struct TradeBusted {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event.
        pub request: u64,
        /// The trade's terms before the bust.
        pub terms: TradeTerms,
        /// A [`BustReason`](crate::types::BustReason).
        pub reason: u8 as Text,
        /// Bits of [`below_zero`].
        pub below_zero: u8,
        /// Zero.
        pub reserved: [u8; 6],
    }

    /// A trade got another price. The feed sends that the old print is broken; the new print's
    /// number is the sequence of this event.
    pub struct TradeCorrected {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event.
        pub request: u64,
        /// The trade's terms after the correction, but with the number of the broken print.
        pub terms: TradeTerms,
        /// A [`BustReason`](crate::types::BustReason).
        pub reason: u8 as Text,
        /// Bits of [`below_zero`].
        pub below_zero: u8,
        /// Zero.
        pub reserved: [u8; 6],
    }

    /// One side of a busted trade: the account gets back what it paid or delivered.
    pub struct FillBusted {
        /// Common fields.
        pub header: EventHeader,
        /// The trade.
        pub match_number: MatchNumber,
        /// The order.
        pub order: OrderRef,
        /// The price of the fill.
        pub price: Price,
        /// Cash value of the fill, which is returned.
        pub notional: i64,
        /// Fee of the fill, which is returned.
        pub fee: i64,
        /// The account's cash after the bust.
        pub cash: i64,
        /// The account's shares after the bust.
        pub shares: i64,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares of the fill, which are returned.
        pub quantity: Quantity,
        /// The account.
        pub account: AccountId,
        /// The currency of the cash.
        pub currency: CurrencyId,
        /// The participant's text on the order.
        pub cl_ord_id: ClOrdId,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// A [`Liquidity`](crate::types::Liquidity).
        pub liquidity: u8 as Text,
        /// A [`BustReason`](crate::types::BustReason).
        pub reason: u8 as Text,
    }

    /// One side of a corrected trade: the account pays or receives the difference.
    pub struct FillCorrected {
        /// Common fields.
        pub header: EventHeader,
        /// The trade.
        pub match_number: MatchNumber,
        /// The order.
        pub order: OrderRef,
        /// Price before the correction.
        pub old_price: Price,
        /// Cash value before the correction.
        pub old_notional: i64,
        /// Fee before the correction.
        pub old_fee: i64,
        /// Price after the correction.
        pub price: Price,
        /// Cash value after the correction.
        pub notional: i64,
        /// Fee after the correction.
        pub fee: i64,
        /// The account's cash after the correction.
        pub cash: i64,
        /// The account's shares, which a correction does not change.
        pub shares: i64,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// Shares of the fill.
        pub quantity: Quantity,
        /// The account.
        pub account: AccountId,
        /// The currency of the cash.
        pub currency: CurrencyId,
        /// The participant's text on the order.
        pub cl_ord_id: ClOrdId,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](crate::types::Side).
        pub side: u8 as Text,
        /// A [`Liquidity`](crate::types::Liquidity).
        pub liquidity: u8 as Text,
        /// A [`BustReason`](crate::types::BustReason).
        pub reason: u8 as Text,
        /// Zero.
        pub reserved: [u8; 40],
    }

    /// The new print of a corrected trade. Only the feed publishes it.
    pub struct Reprinted {
        /// Common fields.
        pub header: EventHeader,
        /// The number of the print.
        pub print_number: MatchNumber,
        /// The price of the trade.
        pub price: Price,
        /// Number of shares.
        pub quantity: Quantity,
        /// Zero.
        pub reserved: [u8; 4],
    }
}

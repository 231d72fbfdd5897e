//! The full terms of a trade. An operator's command to bust or correct a trade contains them, so
//! that the engine does not have to remember trades.
//!
//! The layout is fixed, as part of commands and events.

use super::layout::layout;
use super::{
    AccountId, ClOrdId, Liquidity, MatchNumber, OrderRef, PortId, Price, Quantity, Symbol,
    UserRefNum,
};

layout! {
    /// A trade as it was made, or as it was last corrected.
    #[derive(PartialEq, Eq)]
    pub struct TradeTerms {
        /// The trade's number, the same for both sides and after corrections.
        pub match_number: MatchNumber,
        /// The number of the trade's print in the feed: the match number, or after a correction the
        /// sequence of the last [`TradeCorrected`](super::event::TradeCorrected). Numbers of broken
        /// prints are never reused.
        pub print_number: MatchNumber,
        /// The price per share.
        pub price: Price,
        /// The instrument.
        pub symbol: Symbol,
        /// Number of shares.
        pub quantity: Quantity,
        /// The trading day, YYYYMMDD.
        pub date: u32,
        /// The buying side.
        pub buyer: TradeSide,
        /// The selling side.
        pub seller: TradeSide,
    }

    /// One side of a trade, with the values of its [`Executed`](super::event::Executed).
    #[derive(PartialEq, Eq)]
    pub struct TradeSide {
        /// The order.
        pub order: OrderRef,
        /// The fee charged, in the currency's cash units; negative for a rebate.
        pub fee: i64,
        /// The port of the order.
        pub port: PortId,
        /// The account that settled.
        pub account: AccountId,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// The participant's text.
        pub cl_ord_id: ClOrdId,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// A [`Side`](super::Side).
        pub side: u8 as Text,
        /// A [`Liquidity`].
        pub liquidity: u8 as Text,
        /// Whether this side's event published the print in the feed: 0 no, 1 yes.
        pub in_feed: u8,
        /// Zero.
        pub reserved: [u8; 2],
    }
}

const _: () = assert!(size_of::<TradeSide>() == 48);
const _: () = assert!(size_of::<TradeTerms>() == 136);

impl TradeTerms {
    /// Whether the feed published a print of the trade.
    #[must_use]
    pub const fn in_feed(&self) -> bool {
        self.buyer.in_feed | self.seller.in_feed != 0
    }

    /// Whether the trade was made in an auction.
    #[must_use]
    pub fn in_auction(&self) -> bool {
        Liquidity::from_byte(self.buyer.liquidity).is_some_and(|mark| mark.cross().is_some())
    }
}

//! Auction messages: indications, executions of shown orders, and the summary of an auction.

use zerocopy::byteorder::big_endian::{U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::Header;
use crate::types::Symbol;

/// Order Executed With Price: an execution at another price than the order's own.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct OrderExecutedWithPrice {
    /// Common fields.
    pub header: Header,
    /// The resting order.
    pub order_ref: U64,
    /// Shares of the fill.
    pub shares: U32,
    /// The number of the fill, as in both sides' execution reports.
    pub match_number: U64,
    /// `N`: the shares are counted in a Cross Trade.
    pub printable: u8,
    /// The price of the fill.
    pub price: U32,
}

/// Cross Trade: the summary of all fills of an auction.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct CrossTrade {
    /// Common fields.
    pub header: Header,
    /// Shares that traded, 0 = nothing traded.
    pub shares: U64,
    /// The instrument.
    pub symbol: Symbol,
    /// The price of every fill.
    pub price: U32,
    /// The number of the auction.
    pub match_number: U64,
    /// A [`Cross`](crate::types::Cross).
    pub cross: u8,
}

/// Net Order Imbalance Indicator: the result that an auction would have now.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C)]
pub struct Imbalance {
    /// Common fields.
    pub header: Header,
    /// Shares that would trade at the near price.
    pub paired: U64,
    /// Shares that would stay unmatched.
    pub imbalance: U64,
    /// Side of the unmatched shares: `B` buy, `S` sell, `N` none; `O` = nothing would trade.
    pub direction: u8,
    /// The instrument.
    pub symbol: Symbol,
    /// The auction price from on-open, on-close or reopening orders alone, 0 = none.
    pub far: U32,
    /// The auction price from all orders, 0 = none.
    pub near: U32,
    /// The price at which the shares were counted: the near price or, if there is none, the last
    /// price. 0 = none.
    pub reference: U32,
    /// A [`Cross`](crate::types::Cross).
    pub cross: u8,
    /// Deviation of the near price from the last price: `L` below 1 %, `1` to `9` below 10 %, `A`
    /// below 20 %, `B` below 30 %, otherwise `C`; a space if there is no near price.
    pub variation: u8,
}

const _: () = assert!(size_of::<OrderExecutedWithPrice>() == 36);
const _: () = assert!(size_of::<CrossTrade>() == 40);
const _: () = assert!(size_of::<Imbalance>() == 50);

//! Events about trading phases: phases, auctions, calendars and price bands.

use super::EventHeader;
use crate::types::layout::record;
use crate::types::{Nanos, Price, Symbol, UserRefNum};

record! {
    /// The phase of the header's instrument, and the trading state that the feed publishes.
    pub struct TradingAction {
        /// Common fields.
        pub header: EventHeader,
        /// The instrument's symbol.
        pub symbol: Symbol,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// ITCH reason code.
        pub reason: [u8; 4] as Text,
        /// A [`TradingState`](crate::types::TradingState).
        pub state: u8 as Text,
        /// A [`Phase`](crate::types::Phase).
        pub phase: u8,
        /// Zero.
        pub reserved: [u8; 2],
    }

    /// The schedule of a group of instruments, valid from the next day on; see
    /// [`Calendar`](crate::types::command::Calendar).
    pub struct CalendarSet {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// When on-open orders become final.
        pub opening_auction: Nanos,
        /// When the opening auction takes place and trading starts.
        pub open: Nanos,
        /// When orders start to be collected for the closing auction.
        pub closing_auction: Nanos,
        /// When trading ends.
        pub close: Nanos,
        /// The ITCH market category of the group, 0 = all instruments whose category has no
        /// schedule.
        pub group: u8 as Text,
        /// Zero.
        pub reserved: [u8; 47],
    }

    /// The price band of the header's instrument: how far from the band's middle it may trade.
    pub struct PriceBandSet {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// How long an auction after a pause or a halt lasts, in milliseconds.
        pub auction_ms: u32,
        /// Distance from the middle to either end of the band, in basis points, 0 = no band.
        pub band_bps: u16,
        /// Zero.
        pub reserved: [u8; 10],
    }

    /// An auction of the header's instrument took place. The event summarises all its fills; its
    /// sequence is the match number that the feed publishes.
    pub struct CrossTraded {
        /// Common fields.
        pub header: EventHeader,
        /// Shares that traded, 0 = nothing traded.
        pub shares: u64,
        /// The price of every fill, 0 = nothing traded.
        pub price: Price,
        /// A [`Cross`](crate::types::Cross).
        pub cross: u8 as Text,
        /// Zero.
        pub reserved: [u8; 7],
    }

    /// The result that an auction of the header's instrument would have now.
    pub struct Indication {
        /// Common fields.
        pub header: EventHeader,
        /// The instrument's symbol.
        pub symbol: Symbol,
        /// Shares that would trade at the near price.
        pub paired: u64,
        /// Shares that would stay unmatched at the near price.
        pub imbalance: u64,
        /// The auction price from on-open, on-close or reopening orders alone, 0 = none.
        pub far: Price,
        /// The auction price from all orders, 0 = none.
        pub near: Price,
        /// The price of the last trade.
        pub reference: Price,
        /// Side of the unmatched shares: `B` buy, `S` sell, `N` none; `O` = nothing would trade.
        pub direction: u8 as Text,
        /// A [`Cross`](crate::types::Cross).
        pub cross: u8 as Text,
        /// Deviation of the near price from the last price, as an ITCH code.
        pub variation: u8 as Text,
        /// Zero.
        pub reserved: [u8; 37],
    }

    /// A cancel came too late: the order is final for its auction.
    pub struct CancelRejected {
        /// Common fields.
        pub header: EventHeader,
        /// The participant's number for the order.
        pub user_ref_num: UserRefNum,
        /// The port's channel that the number belongs to.
        pub user_ref_idx: u8,
        /// Zero.
        pub reserved: [u8; 19],
    }
}

impl CancelRejected {
    /// Marks the cancel as noted: after the auction, the rest of the order is canceled.
    #[must_use]
    pub const fn pending(self) -> Self {
        self.with_pending(true)
    }
}

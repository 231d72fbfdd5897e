//! The commands that move instruments through trading phases: the calendar, and an operator's
//! changes to it.

use super::CommandHeader;
use crate::types::layout::record;
use crate::types::{Nanos, Symbol};

record! {
    /// The schedule of a group of instruments, valid from the next day on. Times are counted from
    /// local midnight and must increase. 0 = does not take place; all 0 = no schedule.
    pub struct Calendar {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// When on-open orders become final.
        pub opening_auction: Nanos,
        /// When the opening auction takes place and trading starts. Orders are collected until
        /// then.
        pub open: Nanos,
        /// When orders start to be collected for the closing auction.
        pub closing_auction: Nanos,
        /// When trading ends, with the closing auction if there is one.
        pub close: Nanos,
        /// The ITCH market category of the group, 0 = all instruments whose category has no
        /// schedule.
        pub group: u8 as Text,
        /// Zero.
        pub reserved: [u8; 63],
    }

    /// Sets the price band of an instrument: how far from the band's middle it may trade.
    pub struct PriceBand {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument.
        pub symbol: Symbol,
        /// How long an auction after a pause or a halt lasts, in milliseconds; 0 = one minute.
        pub auction_ms: u32,
        /// Distance from the middle to either end of the band, in basis points, 0 = no band.
        pub band_bps: u16,
        /// Zero.
        pub reserved: [u8; 18],
    }

    /// Halts trading.
    pub struct Halt {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument, blank = all instruments.
        pub symbol: Symbol,
        /// ITCH reason code, padded with spaces.
        pub reason: [u8; 4] as Text,
        /// Zero.
        pub reserved: [u8; 20],
    }

    /// Ends a halt with an auction.
    pub struct Resume {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument, blank = all halted instruments.
        pub symbol: Symbol,
        /// ITCH reason code, padded with spaces.
        pub reason: [u8; 4] as Text,
        /// How long the auction lasts, in milliseconds; 0 = as set for auctions after a pause.
        pub auction_ms: u32,
        /// Zero.
        pub reserved: [u8; 16],
    }

    /// Moves instruments to a phase, regardless of the calendar.
    pub struct SetPhase {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument, blank = all instruments.
        pub symbol: Symbol,
        /// ITCH reason code, padded with spaces.
        pub reason: [u8; 4] as Text,
        /// How long the auction lasts in phases that end by themselves, in milliseconds; 0 = as set
        /// for auctions after a pause.
        pub auction_ms: u32,
        /// A [`Phase`](crate::types::Phase).
        pub phase: u8,
        /// Zero.
        pub reserved: [u8; 15],
    }
}

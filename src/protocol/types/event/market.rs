//! Events about changes to an existing market: splits, short-sale bans, the time zone, removed
//! fees, tick tables, names and corporate actions.

use std::mem::offset_of;

use super::{EventHeader, TimePassed};
use crate::types::layout::record;
use crate::types::{
    AccountId, ActionTerms, FirmCode, Isin, NAME_BYTES_MAX, Symbol, TickTable, name_in,
};

record! {
    /// The shares of the header's instrument were split. Events follow with its new definition, and
    /// with the positions and limits that changed.
    pub struct SharesSplit {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// Number of new shares that replace ...
        pub new_shares: u32,
        /// ... this number of old shares.
        pub old_shares: u32,
        /// The day that the split is for, YYYYMMDD.
        pub date: u32,
        /// Zero.
        pub reserved: [u8; 4],
    }

    /// Whether the header's instrument may be sold short. The feed publishes it at the beginning of
    /// a day and after each change; participants and operators see it in the definition.
    pub struct ShortSalesSet {
        /// Common fields.
        pub header: EventHeader,
        /// The instrument's symbol.
        pub symbol: Symbol,
        /// Whether short sales are allowed: 0 no, 1 yes.
        pub allowed: u8,
        /// Zero.
        pub reserved: [u8; 15],
    }

    /// The time zone of the market's trading days; see
    /// [`TimeZone`](crate::types::command::TimeZone).
    pub struct TimeZoneSet {
        /// Common fields.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// IANA name, padded with spaces; blank = UTC.
        pub name: [u8; 40] as Text,
        /// Zero.
        pub reserved: [u8; 40],
    }

    /// The fees set for a firm or a symbol were removed.
    pub struct FeeRemoved {
        /// Common fields. The header's instrument is the scope's, if the scope has one.
        pub header: EventHeader,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The instrument, or blank.
        pub symbol: Symbol,
        /// The firm, or blank.
        pub firm: FirmCode,
        /// A [`RiskScope`](crate::types::RiskScope).
        pub scope: u8 as Text,
        /// Zero.
        pub reserved: [u8; 3],
    }
}

record! {
    /// A tick table was defined. The start of a day repeats the tables before the instruments.
    pub struct TickTableDefined {
        /// Common fields.
        pub header: EventHeader,
        /// The current second of log time, as in [`TimePassed`].
        pub second: u64,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The steps, in price units of the instruments.
        pub steps: TickTable,
        /// The table's number.
        pub table: u8,
        /// Zero.
        pub reserved: [u8; 15],
    }

    /// The name of the header's instrument, which replaces its `display_symbol`. It directly
    /// follows every [`InstrumentDefined`](super::InstrumentDefined) of an instrument that has one.
    pub struct InstrumentNamed {
        /// Common fields.
        pub header: EventHeader,
        /// The current second of log time, as in [`TimePassed`].
        pub second: u64,
        /// UTF-8, padded with spaces.
        pub name: [u8; NAME_BYTES_MAX] as Text,
    }

    /// The state of a corporate action of the header's instrument. The start of a day repeats those
    /// that wait. Those that are due, and their effects, come before its `DayStarted`.
    pub struct ActionNoted {
        /// Common fields.
        pub header: EventHeader,
        /// The current second of log time, as in [`TimePassed`].
        pub second: u64,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The action's kind, terms and date.
        pub terms: ActionTerms,
        /// An [`ActionState`](crate::types::ActionState).
        pub state: u8 as Text,
        /// The [`Refusal`](crate::types::Refusal) of one that has failed, else 0.
        pub reason: u8,
        /// Zero.
        pub reserved: [u8; 14],
    }

    /// The issue of the header's instrument; see
    /// [`IssueDefine`](crate::types::command::IssueDefine).
    pub struct IssueDefined {
        /// Common fields.
        pub header: EventHeader,
        /// The current second of log time, as in [`TimePassed`].
        pub second: u64,
        /// The operator's request that caused the event, 0 = none.
        pub request: u64,
        /// The most shares in all accounts together; 0 = no limit.
        pub shares: u64,
        /// The account that pays dividends and fractions, or none.
        pub account: AccountId,
        /// The instrument's ISIN; blank = none.
        pub isin: Isin,
        /// Zero.
        pub reserved: [u8; 48],
    }
}

const _: () = assert!(offset_of!(ActionNoted, second) == offset_of!(TimePassed, second));
const _: () = assert!(offset_of!(IssueDefined, second) == offset_of!(TimePassed, second));
const _: () = assert!(offset_of!(TickTableDefined, second) == offset_of!(TimePassed, second));
const _: () = assert!(offset_of!(InstrumentNamed, second) == offset_of!(TimePassed, second));

impl InstrumentNamed {
    /// The name without its padding.
    #[must_use]
    pub fn text(&self) -> &str {
        name_in(&self.name).unwrap_or_default()
    }
}

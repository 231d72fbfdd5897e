//! The commands that change existing definitions: instruments, splits, port secrets, the time zone,
//! and removed fees; and those that add tick tables, names and corporate actions.

use super::CommandHeader;
use crate::types::layout::record;
use crate::types::{
    AccountId, ActionTerms, FirmCode, Isin, NAME_BYTES_MAX, Nanos, PortName, Price, Symbol,
    TickTable,
};

record! {
    /// Changes the definition of an instrument; every field is set. Symbol, lot size, tick size,
    /// reference price, market category, retirement and [listing rules](InstrumentUpdate::rules)
    /// change only while no day is open.
    pub struct InstrumentUpdate {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument's current symbol.
        pub symbol: Symbol,
        /// The symbol from now on.
        pub new_symbol: Symbol,
        /// The name to display, padded with spaces.
        pub display_symbol: [u8; 16] as Text,
        /// The smallest price step, in price units.
        pub tick_size: u64,
        /// The reference price before the next trade. If it equals the one that was set last, the
        /// price of the last trade stays the reference.
        pub reference_price: Price,
        /// Shares per lot.
        pub lot_size: u32,
        /// ITCH market category.
        pub market_category: u8 as Text,
        /// ITCH issue classification.
        pub product: u8 as Text,
        /// Whether the instrument may be sold short: 0 no, 1 yes. A ban cancels open short sales.
        pub short_allowed: u8,
        /// Whether the instrument is retired: 0 no, 1 yes. A retired instrument is not traded and
        /// not listed in the feed.
        pub retired: u8,
        /// Zero.
        pub reserved: [u8; 40],
    }

    /// Splits or consolidates the shares of an instrument, while no day is open. Positions and
    /// limits in shares are multiplied by the ratio and rounded towards zero; prices are divided by
    /// it.
    pub struct InstrumentSplit {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument.
        pub symbol: Symbol,
        /// The price step from now on, in price units; 0 = unchanged.
        pub tick_size: u64,
        /// The reference price from now on; 0 = the last price divided by the ratio.
        pub reference_price: Price,
        /// Number of new shares that replace ...
        pub new_shares: u32,
        /// ... this number of old shares.
        pub old_shares: u32,
        /// Shares per lot from now on; 0 = unchanged.
        pub lot_size: u32,
        /// The date of the split, as the decimal number YYYYMMDD. It must be later than that of the
        /// instrument's last split, so that no split is carried out twice.
        pub date: u32,
        /// Zero.
        pub reserved: [u8; 56],
    }

    /// Replaces the secret of a port. The old secret is no longer valid.
    pub struct SecretReplace {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The verifier of the new secret; see [`PortDefine`](super::PortDefine).
        pub verifier: [u8; 32],
        /// The port.
        pub port: PortName,
        /// Whether the port's current session ends, as if its connection was lost: 0 no, 1 yes.
        pub ends_session: u8,
        /// Zero.
        pub reserved: [u8; 57],
    }

    /// Sets the time zone of the market's trading days. The engine only stores it: the sender of a
    /// [`DayStart`](super::DayStart) computes the midnight, and must name the same zone.
    pub struct TimeZone {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// IANA name, padded with spaces; blank = UTC.
        pub name: [u8; Self::NAME_BYTES] as Text,
        /// Zero.
        pub reserved: [u8; 56],
    }
}

impl TimeZone {
    /// The longest name, in bytes.
    pub const NAME_BYTES: usize = 40;

    /// Whether the name stands for UTC: blank, or zeroes.
    #[must_use]
    pub fn is_utc(name: &[u8; Self::NAME_BYTES]) -> bool {
        name.iter().all(|&byte| byte == 0 || byte == b' ')
    }
}

record! {
    /// Removes the fees set for a firm or a symbol: the next general fees apply again.
    pub struct FeeRemove {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument, if the scope has one; otherwise blank.
        pub symbol: Symbol,
        /// The firm, if the scope has one; otherwise blank.
        pub firm: FirmCode,
        /// A [`RiskScope`](crate::types::RiskScope): a firm or a symbol.
        pub scope: u8 as Text,
        /// Zero.
        pub reserved: [u8; 19],
    }
}

record! {
    /// Defines a tick table, which instruments then name in their listing rules. A table never
    /// changes: instruments move to another one.
    pub struct TickTableDefine {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The steps, in price units of the instruments.
        pub steps: TickTable,
        /// The table's number: 1 for the first, then the next.
        pub table: u8,
        /// Zero.
        pub reserved: [u8; 39],
    }

    /// Gives an instrument a name that is too long for `display_symbol`, or is not ASCII.
    pub struct InstrumentName {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument.
        pub symbol: Symbol,
        /// See [`pad_name`](crate::types::pad_name); blank = `display_symbol` is the name.
        pub name: [u8; NAME_BYTES_MAX] as Text,
        /// Zero.
        pub reserved: [u8; 8],
    }
}

record! {
    /// Announces a corporate action, or revokes the waiting one of this kind and date.
    pub struct CorporateAction {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument's current symbol.
        pub symbol: Symbol,
        /// The action's kind, terms and date.
        pub terms: ActionTerms,
        /// Whether a day of its date or a later one may have started: 0 no, 1 yes.
        pub is_late: u8,
        /// Whether it is revoked: 0 no, 1 yes.
        pub revokes: u8,
        /// Zero.
        pub reserved: [u8; 30],
    }

    /// Sets the issuer's account of an instrument, its number of issued shares and its ISIN.
    pub struct IssueDefine {
        /// Common fields.
        pub header: CommandHeader,
        /// The administrative port's request number.
        pub request: u64,
        /// The instrument.
        pub symbol: Symbol,
        /// The most shares in all accounts together; 0 = no limit.
        pub shares: u64,
        /// The account that pays dividends and fractions, or none.
        pub account: AccountId,
        /// The instrument's ISIN; blank = none.
        pub isin: Isin,
    }
}

impl CorporateAction {
    /// The announcement of an action that is not late.
    #[must_use]
    pub const fn new(symbol: Symbol, terms: ActionTerms) -> Self {
        let header = CommandHeader::internal::<Self>(Nanos::ZERO);
        Self { header, request: 0, symbol, terms, is_late: 0, revokes: 0, reserved: [0; 30] }
    }

    /// The command that carries out this split at once.
    #[doc(hidden)]
    #[must_use]
    pub const fn split(&self) -> InstrumentSplit {
        let Self { symbol, terms, .. } = *self;
        InstrumentSplit {
            header: CommandHeader::internal::<InstrumentSplit>(Nanos::ZERO),
            request: 0,
            symbol,
            tick_size: terms.tick_size,
            reference_price: terms.reference_price,
            new_shares: terms.new_shares,
            old_shares: terms.old_shares,
            lot_size: terms.lot_size,
            date: terms.date,
            reserved: [0; 56],
        }
    }
}

//! Corporate actions, since version 4. They wait in the log until the first trading day on or after
//! their date starts.

use crate::types::enums::byte_enum;
use crate::types::event::BalanceChanged;
use crate::types::layout::layout;
use crate::types::{Price, Symbol};

byte_enum! {
    /// The kind of a corporate action. Actions of one date are carried out in this order.
    #[non_exhaustive]
    ActionKind {
        /// Holders get cash from the issuer's account.
        Dividend = b'D',
        /// The instrument gets another symbol.
        NewSymbol = b'N',
        /// New shares replace the old ones.
        Split = b'S',
        /// The instrument is retired.
        Delisting = b'X',
    }
}

byte_enum! {
    /// The state of a corporate action.
    #[non_exhaustive]
    ActionState {
        /// It waits for its date.
        Waiting = b'W',
        /// An operator has revoked it.
        Revoked = b'R',
        /// It was carried out.
        Done = b'D',
        /// It could not be carried out, and keeps waiting. The instrument is halted.
        Failed = b'F',
    }
}

layout! {
    /// The terms of a corporate action. Fields of other kinds are zero.
    #[derive(PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub struct ActionTerms {
        /// Of a dividend: cash units for each share.
        pub amount: u64,
        /// Of a new symbol: the symbol.
        pub new_symbol: Symbol,
        /// Of a split: the price step after it; 0 = unchanged.
        pub tick_size: u64,
        /// Of a split: the reference price after it; 0 = the last price divided by the ratio.
        pub reference_price: Price,
        /// Of a split: the number of new shares that replace ...
        pub new_shares: u32,
        /// ... this number of old shares.
        pub old_shares: u32,
        /// Of a split: shares per lot after it; 0 = unchanged.
        pub lot_size: u32,
        /// The ex-date, YYYYMMDD.
        pub date: u32,
        /// An [`ActionKind`].
        pub action: u8 as Text,
        /// Zero.
        pub reserved2: [u8; 7],
    }
}

impl ActionTerms {
    /// Whether this is a split after which a holder may have a fraction of a share.
    #[must_use]
    pub fn leaves_fractions(&self) -> bool {
        self.kind() == Some(ActionKind::Split) && !self.new_shares.is_multiple_of(self.old_shares)
    }

    /// An action of this kind and date, whose other fields are zero.
    #[must_use]
    pub fn new(kind: ActionKind, date: u32) -> Self {
        Self { action: kind.byte(), date, ..zerocopy::FromZeros::new_zeroed() }
    }

    /// Its kind, unless that is of a later version.
    #[must_use]
    pub const fn kind(&self) -> Option<ActionKind> {
        ActionKind::from_byte(self.action)
    }
}

impl BalanceChanged {
    /// The corporate action of the header's instrument that pays or takes this cash: a dividend, or
    /// a split for a fraction of a share.
    #[must_use]
    pub const fn paid_by(&self) -> Option<ActionKind> {
        ActionKind::from_byte(self.action())
    }

    /// The kind of a change in statements and archives.
    #[doc(hidden)]
    #[must_use]
    pub const fn movement(&self) -> &'static str {
        match (self.paid_by(), self.reference) {
            (Some(ActionKind::Dividend), _) => "dividend",
            (Some(_), _) => "fraction",
            (None, 0) => "split",
            (None, _) => "transfer",
        }
    }
}

//! The safeguards of halts and auctions since version 4. They are in reserved bytes of older
//! records, which earlier versions ignore.

use crate::types::command::{PriceBand, Resume, SetPhase};
use crate::types::event::{Indication, PriceBandSet, TradingAction};
use crate::types::{Nanos, Price, Symbol};

/// An instrument's volatility interruptions and random ends of auctions. Zero turns a rule off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub struct Safeguards {
    /// The corridor to either side of the last price, in basis points.
    pub dynamic_corridor_bps: u16,
    /// The corridor to either side of the last auction's price, in basis points.
    pub static_corridor_bps: u16,
    /// An auction ends up to this many milliseconds after its time.
    pub random_end_ms: u16,
}

impl Safeguards {
    /// No rule applies.
    pub const NONE: Self = Self::of([0; 3]);

    /// From its fields in their order.
    #[doc(hidden)]
    #[must_use]
    pub const fn of([dynamic_corridor_bps, static_corridor_bps, random_end_ms]: [u16; 3]) -> Self {
        Self { dynamic_corridor_bps, static_corridor_bps, random_end_ms }
    }
}

macro_rules! has_safeguards {
    ($($record:ty),+) => {$(
        impl $record {
            /// The instrument's safeguards.
            #[must_use]
            pub fn safeguards(&self) -> Safeguards {
                let near = self.dynamic_corridor_bps();
                let far = self.static_corridor_bps();
                Safeguards::of([near, far, self.random_end_ms()])
            }

            /// The record with these safeguards.
            #[must_use]
            pub fn with_safeguards(self, safeguards: Safeguards) -> Self {
                self.with_dynamic_corridor_bps(safeguards.dynamic_corridor_bps)
                    .with_static_corridor_bps(safeguards.static_corridor_bps)
                    .with_random_end_ms(safeguards.random_end_ms)
            }
        }
    )+};
}
has_safeguards!(PriceBand, PriceBandSet);

/// The prices at which an extended auction may trade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AuctionCollar {
    /// The lowest price.
    pub lowest: Price,
    /// The highest price.
    pub highest: Price,
    /// How often the auction was extended.
    pub extensions: u32,
}

impl Indication {
    /// When the phase is due to end, since version 4. An auction may go on for a random time.
    #[must_use]
    pub fn end(&self) -> Option<Nanos> {
        Some(self.due()).filter(|end| end.0 > 0)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn ending_at(self, end: Option<Nanos>) -> Self {
        self.with_due(end.unwrap_or_default())
    }

    /// The new collar, if this event extends the auction. The feed then has ITCH's Auction Collar
    /// for it, and an ordinary indication follows.
    #[must_use]
    pub fn collar(&self) -> Option<AuctionCollar> {
        let lowest = self.collar_low();
        let highest = self.collar_high();
        let extensions = self.extensions();
        (extensions > 0).then_some(AuctionCollar { lowest, highest, extensions })
    }

    /// The event that extends the auction.
    #[doc(hidden)]
    #[must_use]
    pub fn with_collar(self, (lowest, highest): (Price, Price), extensions: u32) -> Self {
        self.with_collar_low(lowest).with_collar_high(highest).with_extensions(extensions)
    }
}

/// Why an instrument is halted. It can have several causes at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HaltCause {
    /// A command that names the instrument.
    Instrument,
    /// A command for all instruments.
    Market,
    /// A restore from a backup.
    Recovery,
}

impl HaltCause {
    /// In the order of their bits.
    #[doc(hidden)]
    pub const ALL: [Self; 3] = [Self::Instrument, Self::Market, Self::Recovery];
    const RECOVERY: u8 = b'R';

    /// The cause that a command with this symbol and this letter is about.
    #[doc(hidden)]
    #[must_use]
    pub fn of(symbol: Symbol, cause: u8) -> Self {
        match cause {
            _ if symbol != Symbol::BLANK && symbol.0 != [0; 8] => Self::Instrument,
            Self::RECOVERY => Self::Recovery,
            _ => Self::Market,
        }
    }

    /// `instrument`, `market` or `recovery`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        ["instrument", "market", "recovery"][self as usize]
    }
}

impl TradingAction {
    /// The causes for which the instrument is halted, or will be when the next day starts.
    pub fn halt_causes(&self) -> impl Iterator<Item = HaltCause> + use<> {
        let bits = self.halts();
        HaltCause::ALL.into_iter().filter(move |cause| bits >> *cause as u8 & 1 == 1)
    }
}

#[doc(hidden)]
impl SetPhase {
    /// Makes a halt of all instruments that of a recovery.
    #[must_use]
    pub const fn of_recovery(self) -> Self {
        self.with_cause(HaltCause::RECOVERY)
    }
}

impl Resume {
    /// The price that takes the place of the last one, as the centre of collar, band and corridors.
    #[must_use]
    pub fn price(&self) -> Option<Price> {
        Some(self.centre()).filter(|price| price.0 != 0)
    }

    /// The command with this [`Resume::price`]; 0 = none.
    #[must_use]
    pub fn with_price(self, price: Price) -> Self {
        self.with_centre(price)
    }
}

#[doc(hidden)]
impl Resume {
    /// Whether it is about the halt of a recovery.
    #[must_use]
    pub fn ends_recovery(&self) -> bool {
        HaltCause::of(self.symbol, self.cause()) == HaltCause::Recovery
    }

    /// Makes a resumption of all instruments that of a recovery.
    #[must_use]
    pub const fn of_recovery(self) -> Self {
        self.with_cause(HaltCause::RECOVERY)
    }
}

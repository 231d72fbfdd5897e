//! What keeps halts and auctions safe since version 4. It is in reserved bytes of older records,
//! which earlier versions ignore.

use zerocopy::{FromBytes, IntoBytes as _};

use super::command::{PriceBand, Resume, SetPhase, TermStart};
use super::event::{Indication, PriceBandSet, TradingAction};
use super::{Nanos, Price, Symbol};

/// An instrument's volatility interruptions and random ends of auctions. Zero turns a rule off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub struct Safeguards {
    /// The corridor to either side of the last price, in basis points.
    pub dynamic_corridor_bps: u16,
    /// The corridor to either side of the last auction's price, in basis points.
    pub static_corridor_bps: u16,
    /// An auction ends up to so many milliseconds after its time.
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

    const fn words(self) -> [u16; 3] {
        [self.dynamic_corridor_bps, self.static_corridor_bps, self.random_end_ms]
    }
}

fn read<T: FromBytes>(reserved: &[u8]) -> T {
    T::read_from_prefix(reserved).unwrap_or_else(|_| unreachable!("the record has room")).0
}

macro_rules! has_safeguards {
    ($($record:ty),+) => {$(
        impl $record {
            /// The instrument's safeguards.
            #[must_use]
            pub fn safeguards(&self) -> Safeguards {
                Safeguards::of(read(&self.reserved))
            }

            /// The record with these safeguards.
            #[must_use]
            pub fn with_safeguards(mut self, safeguards: Safeguards) -> Self {
                self.reserved[..6].copy_from_slice(safeguards.words().as_bytes());
                self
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
        Some(Nanos(u64::from_le_bytes(*self.reserved.last_chunk()?))).filter(|end| end.0 > 0)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn ending_at(mut self, end: Option<Nanos>) -> Self {
        self.reserved[29..].copy_from_slice(&end.map_or(0, |end| end.0).to_le_bytes());
        self
    }

    /// The new collar, if this event extends the auction. The feed then has ITCH's Auction Collar
    /// for it, and an ordinary indication follows.
    #[must_use]
    pub fn collar(&self) -> Option<AuctionCollar> {
        let [lowest, highest] = read::<[u64; 2]>(&self.reserved).map(Price);
        let extensions = read(&self.reserved[16..]);
        (extensions > 0).then_some(AuctionCollar { lowest, highest, extensions })
    }

    /// The event that extends the auction.
    #[doc(hidden)]
    #[must_use]
    pub fn with_collar(mut self, (lowest, highest): (Price, Price), extensions: u32) -> Self {
        self.reserved[..24].copy_from_slice([lowest.0, highest.0, extensions.into()].as_bytes());
        self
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

    /// The cause that a command with this symbol and these reserved bytes is about.
    #[doc(hidden)]
    #[must_use]
    pub fn of(symbol: Symbol, reserved: &[u8]) -> Self {
        match reserved {
            _ if symbol != Symbol::BLANK && symbol.0 != [0; 8] => Self::Instrument,
            [Self::RECOVERY, ..] => Self::Recovery,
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
        let bits = self.reserved[0];
        HaltCause::ALL.into_iter().filter(move |cause| bits >> *cause as u8 & 1 == 1)
    }
}

#[doc(hidden)]
impl SetPhase {
    /// Makes a halt of all instruments that of a recovery.
    #[must_use]
    pub const fn of_recovery(mut self) -> Self {
        self.reserved[0] = HaltCause::RECOVERY;
        self
    }
}

impl Resume {
    /// The price that takes the place of the last one, as the centre of collar, band and corridors.
    #[must_use]
    pub fn price(&self) -> Option<Price> {
        Some(Price(read(&self.reserved[8..]))).filter(|price| price.0 != 0)
    }

    /// The command with this [`Resume::price`]; 0 = none.
    #[must_use]
    pub fn with_price(mut self, price: Price) -> Self {
        self.reserved[8..].copy_from_slice(price.as_bytes());
        self
    }
}

#[doc(hidden)]
impl Resume {
    /// Whether it is about the halt of a recovery.
    #[must_use]
    pub fn ends_recovery(&self) -> bool {
        HaltCause::of(self.symbol, &self.reserved) == HaltCause::Recovery
    }

    /// Makes a resumption of all instruments that of a recovery.
    #[must_use]
    pub const fn of_recovery(mut self) -> Self {
        self.reserved[0] = HaltCause::RECOVERY;
        self
    }
}

#[doc(hidden)]
impl TermStart {
    /// If the term ends an outage: for how long no resting order trades, in milliseconds. Else 0.
    #[must_use]
    pub fn reopening_ms(&self) -> u32 {
        read(&self.reserved)
    }

    /// The command with this [`TermStart::reopening_ms`].
    #[must_use]
    pub fn with_reopening_ms(mut self, millis: u32) -> Self {
        self.reserved[..4].copy_from_slice(millis.as_bytes());
        self
    }
}

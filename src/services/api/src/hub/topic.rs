//! The WebSocket's channels, and the topics within them.

use rialto_market_data::views::Resolution;
use rialto_protocol::types::{AccountId, Symbol};

/// A channel together with the parameters of a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    Instruments,
    /// The symbol, and the price levels per side.
    Book(Symbol, u16),
    Trades(Symbol),
    Candles(Symbol, Resolution),
    Ticker(Symbol),
    Stats,
    Host,
    Account(AccountId),
    Orders(AccountId),
    Fills(AccountId),
}

/// A channel of the WebSocket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Channel {
    Instruments,
    Book,
    Trades,
    Candles,
    Ticker,
    Stats,
    Host,
    Account,
    Orders,
    Fills,
}

impl Topic {
    pub(crate) const fn channel(self) -> Channel {
        match self {
            Self::Instruments => Channel::Instruments,
            Self::Book(..) => Channel::Book,
            Self::Trades(_) => Channel::Trades,
            Self::Candles(..) => Channel::Candles,
            Self::Ticker(_) => Channel::Ticker,
            Self::Stats => Channel::Stats,
            Self::Host => Channel::Host,
            Self::Account(_) => Channel::Account,
            Self::Orders(_) => Channel::Orders,
            Self::Fills(_) => Channel::Fills,
        }
    }
}

impl Channel {
    pub(crate) const ALL: [Self; 10] = [
        Self::Instruments,
        Self::Book,
        Self::Trades,
        Self::Candles,
        Self::Ticker,
        Self::Stats,
        Self::Host,
        Self::Account,
        Self::Orders,
        Self::Fills,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Instruments => "instruments",
            Self::Book => "book",
            Self::Trades => "trades",
            Self::Candles => "candles",
            Self::Ticker => "ticker",
            Self::Stats => "stats",
            Self::Host => "host",
            Self::Account => "account",
            Self::Orders => "orders",
            Self::Fills => "fills",
        }
    }
}
